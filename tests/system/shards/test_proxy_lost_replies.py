"""Writes that the proxy resends after a crash count once, also with TLS, snapshots, a Redis replica and maxmemory.

The proxy reaches the second shard's leader through a relay that drops the replies. Every write has therefore committed,
and is still unanswered, when that leader is killed.
"""

import contextlib
import os
import re
import signal
import socket
import socketserver
import tempfile
import threading
import unittest
from pathlib import Path

from cluster import PEER_PORT_OFFSET, SLOWDOWN, RedisServer, free_ports, wait_for
from resp import Connection, command
from shards.generated import plain_with_errors
from shards.routing import Movable, new_id, pipeline, plain, slot_of, transaction
from shards.sharded import NO_SLOTS, SLOTS, ask, call
from shards.test_proxy_retries import PEEK, Client
from tls.certificates import Authority, SecureConnection

MEGABYTE = 1 << 20
INCREMENT = "return redis.call('INCR', KEYS[#KEYS])"
INCREMENT_IF_SET = "if not redis.call('GET', KEYS[1]) then return redis.error_reply('ERR unset') end " + INCREMENT


class Relay(socketserver.ThreadingTCPServer):
    """Forwards connections to a port, and drops the replies or the requests on demand."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 64

    def __init__(self, target_port):
        self.port, self.target_port = free_ports(1)[0], target_port
        super().__init__(("127.0.0.1", self.port), None)
        self.source_ports = set()  # of the connections to the target
        self.dropping, self.dropped = set(), set()  # these hold "requests" and "replies"
        self.last_reply = None  # a pattern, after whose first match the replies are dropped
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, request, _):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target_port)) as target:
            self.source_ports.add(target.getsockname()[1])
            replies = threading.Thread(target=self.forward, args=(target, request, "replies"), daemon=True)
            replies.start()
            self.forward(request, target, "requests")
            replies.join()

    def forward(self, source, sink, direction):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if direction in self.dropping:
                    self.dropped.add(direction)
                elif direction == "replies" and self.last_reply and (last := re.search(self.last_reply, data)):
                    sink.sendall(data[:last.end()])
                    self.dropping.add(direction)
                else:
                    sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def requests_for(counters, lists):
    """Returns the requests by name. The second counter and the second list are on the shard that does not fail."""
    increments = [("INCR", key) for key in counters]
    return {
        "one write": increments[:1],
        "pipeline": increments[:1] * 5,
        "pipeline across shards": increments * 10,
        "transaction": transaction(increments[0], ("LPUSH", lists[0], b"pushed")),
        "transaction across shards": transaction(*increments, ("LPUSH", lists[1], b"pushed")),
        "script": [("EVAL", INCREMENT, 1, counters[0])],
        "script across shards": [("EVAL", INCREMENT, 2, *counters[:2])],
        "pipelined script that only reads": [increments[0], ("EVAL", PEEK, 1, counters[0])],
        "pop": [("BRPOP", lists[0], 0)],
        "pop across shards": [("BRPOP", lists[2], lists[1], 0)],
    }


class Writer(Client):
    """Repeats one request, with sending and reading as separate steps. Its thread is never started."""

    def __init__(self, connection, keys, name):
        super().__init__(connection.port, keys, 0)
        self.connection.close()
        self.connection, self.name = connection, name
        self.commands = requests_for(self.counters, self.lists)[name]
        self.send([("LPUSH", key, b"%d" % number) for key in self.lists[:2] for number in range(5)])
        self.expect_replies()

    def send(self, commands=None):
        commands = commands or self.commands
        if commands[0] == ("MULTI",):
            queued = commands[1:-1]
            self.expected = [b"OK", *[b"QUEUED"] * len(queued), [self.model(*words) for words in queued]]
        else:
            self.expected = [self.model(*words) for words in commands]
        self.connection.send_raw(b"".join(command(*words) for words in commands))

    def expect_replies(self):
        replies = [self.connection.read().plain() for _ in self.expected]
        assert replies == self.expected, (self.name, replies, self.expected)

    def data(self):
        """Returns the expected reply to a read of each key."""
        counts = {("GET", key): b"%d" % count if count else None for key, count in self.counts.items()}
        return counts | {("LRANGE", key, 0, -1): list(elements) for key, elements in self.elements.items()}


def index_of(node, name):
    with node.connect() as connection:
        return int(connection.info("raft")[f"raft_{name}_index"])


def peer_port(node, descriptor):
    """Returns the remote port of a node's socket. CLIENT LIST shows the address of the proxy's client instead."""
    inode = os.readlink(f"/proc/{node.pid}/fd/{descriptor}").removeprefix("socket:[").removesuffix("]")
    sockets = (line.split() for line in Path(f"/proc/{node.pid}/net/tcp").read_text().splitlines())
    return next((int(fields[2].split(":")[1], 16) for fields in sockets if fields[9] == inode), None)


def fill(node, key):
    wait_for(lambda: str(call(node, "RPUSH", key, "x" * (MEGABYTE // 2))).startswith("-OOM"), "full shard", step=0)


class LostReplies(unittest.TestCase):
    """The first shard is one node, which has the proxy port. The second has three nodes and loses its leader."""

    @classmethod
    def setUpClass(cls):
        options = ("--election-timeout", 1000 * SLOWDOWN, "--snapshot-tail-entries", 0)
        cluster = cls.cluster = cls.enterClassContext(Movable(0, options=options, proxy=True))
        home, cls.group = [cluster.start_group(size, *NO_SLOTS, *cls.options(), wait=False) for size in (1, 3)]
        cls.proxy = cluster.leader(home)
        ask(cls.proxy, "CLUSTER", "ADDSLOTSRANGE", 0, SLOTS // 2 - 1)
        ask(cluster.leader(cls.group), "CLUSTER", "ADDSLOTSRANGE", SLOTS // 2, SLOTS - 1)
        ask(cls.group[0], "CLUSTER", "MEET", "127.0.0.1", cls.proxy.port)

    @classmethod
    def options(cls):
        return ()

    def setUp(self):
        for node in self.group:
            if not node.alive:
                node.start()
                node.wait_ready(60)
        self.cluster.wait_agreed()
        self.leader = self.cluster.leader(self.group)
        self.followers = [node for node in self.group if node is not self.leader]

    def connect(self):
        return Connection(self.proxy.proxy_port, timeout=60 * SLOWDOWN)

    def announce_relay(self):
        relay = self.enterContext(Relay(self.leader.port))
        ask(self.leader, "CONFIG", "SET", "cluster-announce-port", relay.port,
            "cluster-announce-bus-port", self.leader.port + PEER_PORT_OFFSET)
        return relay

    def start_writers(self):
        """Connects the writers through the relay, and lets each run its request once."""
        names = [*requests_for("abc", "def"), "one write"]
        keys = [[self.cluster.new_key(position) for position in (1, 0, 1) * 2] for _ in names]
        self.on_second_shard = {key for own in keys for key in own if key not in own[1::3]}
        self.relay = self.announce_relay()

        def uses_relay():
            with self.connect() as client:
                name = self.id().rpartition(".")[2] + str(client.socket.getsockname()[1])
                client.ask("CLIENT", "SETNAME", name)
                client.ask("GET", keys[0][0])
                lines = ask(self.leader, "CLIENT", "LIST").decode().splitlines()
                return any(peer_port(self.leader, re.search(r" fd=(\d+)", line)[1]) in self.relay.source_ports
                           for line in lines if f" name={name} " in line)
        wait_for(uses_relay, "connection through the relay")
        self.writers = [Writer(self.enterContext(self.connect()), own, name) for own, name in zip(keys, names)]
        self.late_writer = self.writers.pop()
        self.repeat_requests()

    def repeat_requests(self):
        for writer in self.writers:
            writer.send()
        self.expect_replies()

    def expect_replies(self):
        for writer in self.writers:
            writer.expect_replies()

    def data(self):
        return {words: reply for writer in self.writers for words, reply in writer.data().items()}

    def differences(self, node, on_second_shard=True):
        """Reads the writers' keys of one shard, and returns the replies that differ from the model's."""
        data = {words: reply for words, reply in self.data().items()
                if (words[1] in self.on_second_shard) == on_second_shard}
        with node.connect() as connection:
            replies = map(plain, pipeline(connection, list(data)))
        return {words: (reply, data[words]) for words, reply in zip(data, replies) if reply != data[words]}

    @contextlib.contextmanager
    def writes_in_flight(self):
        """Leaves every writer's request committed and unanswered, and loses that of `late_writer` on its way. The body
        kills the leader. The proxy is paused meanwhile, so that it resends only after the body."""
        self.relay.dropping.add("replies")
        for writer in self.writers:
            writer.send()
        wait_for(lambda: not self.differences(self.leader) and not self.differences(self.proxy, False), "commits")
        self.relay.dropping.add("requests")
        self.late_writer.send()
        wait_for(lambda: "requests" in self.relay.dropped, "lost request")
        self.proxy.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.proxy.signal(signal.SIGCONT)

    def expect_data(self):
        self.assertEqual(self.differences(self.cluster.leader(self.group)), {})
        self.assertEqual(self.differences(self.proxy, False), {})

    def expect_each_write_once(self):
        self.writers.append(self.late_writer)
        self.expect_replies()
        self.expect_data()
        self.repeat_requests()


class Plain(LostReplies):
    def save(self, node, index):
        wait_for(lambda: index_of(node, "applied") >= index, "applied writes")
        ask(node, "DEBUG", "RELOAD")
        self.assertGreaterEqual(index_of(node, "snapshot"), index)

    def test_the_new_leader_has_restarted_from_a_snapshot(self):
        self.start_writers()
        with self.writes_in_flight():
            index = index_of(self.leader, "commit")
            for node in self.followers:
                self.save(node, index)
            for node in (self.leader, *self.followers):
                node.kill()
            for node in self.followers:
                node.start()
            self.cluster.leader(self.followers)
        self.expect_each_write_once()

    def test_the_new_leader_has_caught_up_by_a_snapshot(self):
        successor = self.followers[0]
        self.start_writers()
        successor.kill()
        with self.writes_in_flight():
            index = index_of(self.leader, "commit")
            self.save(self.leader, index)
            successor.start()
            wait_for(lambda: min(index_of(successor, "snapshot"), index_of(successor, "applied")) >= index,
                     "snapshot from the leader")
            self.leader.kill()

            def successor_leads():
                if self.cluster.leader(self.followers) is successor:
                    return True
                call(successor, "CLUSTER", "FAILOVER")  # a node that has just started refuses
            wait_for(successor_leads, "leadership transfer", 60, 0.1)
        self.expect_each_write_once()

    def test_a_write_does_not_overtake_one_whose_slot_has_moved(self):
        gate, moved, last = (self.cluster.new_key(1) for _ in range(3))
        self.start_writers()
        client = self.enterContext(self.connect())
        client.send_raw(command("BLPOP", gate, 0) + command("INCR", moved) + command("INCR", last))
        wait_for(lambda: b"cmd=blpop" in ask(self.leader, "CLIENT", "LIST"), "blocked pipeline")
        ask(self.leader, "CLUSTER", "SETSLOT", slot_of(moved), "NODE", self.cluster.name(0))
        wait_for(lambda: isinstance(call(self.proxy, "EXISTS", moved), int), "slot move")
        self.relay.last_reply = rb"-MISROUTED \d+ \d+\r\n"
        ask(self.leader, "RPUSH", gate, "open")
        wait_for(lambda: "replies" in self.relay.dropping, "refusal of the first write")
        self.leader.kill()
        self.assertEqual([plain_with_errors(client.read()) for _ in range(3)], [[gate, b"open"], 1, 1])

    def test_a_redis_replica_gets_each_write_once(self):
        source, marker = self.followers[0], self.cluster.new_key(1)
        options = ("--replicaof", "127.0.0.1", source.port, "--repl-diskless-load", "swapdb")
        replica = self.enterContext(RedisServer(*options))
        wait_for(lambda: b"master_link_status:up" in ask(replica, "INFO", "replication"), "replication link")
        self.start_writers()
        with self.writes_in_flight():
            self.leader.kill()
        self.expect_each_write_once()
        self.late_writer.connection.ask("SET", marker, "last")
        wait_for(lambda: ask(replica, "GET", marker), "last write at the replica")
        self.assertEqual(self.differences(replica), {})
        # A second full resync would hide a write that the replication stream has carried twice.
        self.assertEqual(replica.log.read_text().count("Full resync from master"), 1)

    def test_maxmemory_refuses_only_the_write_that_has_not_run(self):
        filler = self.cluster.new_key(1)
        ask(self.proxy, "CONFIG", "SET", "maxmemory", 4 * MEGABYTE)
        self.addCleanup(ask, self.proxy, "CONFIG", "SET", "maxmemory", 0)
        self.start_writers()
        with self.writes_in_flight():
            self.leader.kill()
            successor = self.cluster.leader(self.followers)
            fill(successor, filler)
        self.expect_replies()
        self.assertRegex(self.late_writer.connection.read().value, b"^OOM ")
        self.expect_data()
        ask(successor, "DEL", filler)
        self.assertEqual(self.late_writer.connection.ask(*self.late_writer.commands[0]), 1)
        self.repeat_requests()


class FailedWrites(LostReplies):
    """A request that has failed must not run after the later writes. The leader defers those, because the proxy cannot
    confirm the error, and the next leader gets all of them again."""

    def setUp(self):
        super().setUp()
        self.keys, self.foreign_key = [self.cluster.new_key(1) for _ in range(4)], self.cluster.new_key(0)
        self.start_writers()

    def deferrals(self):
        with self.leader.connect() as connection:
            return int(connection.info("raft")["raft_proxy_deferrals_total"])

    def lose_replies(self, pipelines, later_writes_have_run, error_is_stored=False):
        """Sends each pipeline on a connection of its own, waits for the leader, and returns the connections."""
        clients = [self.enterContext(self.connect()) for _ in pipelines]
        for client in clients:
            client.ask("GET", self.keys[0])
        self.relay.dropping.add("replies")
        deferrals = self.deferrals()
        for client, commands in zip(clients, pipelines):
            client.send_raw(b"".join(command(*words) for words in commands))
        if not error_is_stored:
            wait_for(lambda: self.deferrals() >= deferrals + len(clients), "deferred writes")
            self.assertFalse(later_writes_have_run())
        else:
            wait_for(later_writes_have_run, "later writes")
        return clients

    def expect(self, client, replies):
        for expected in replies:
            reply = client.read()
            if isinstance(expected, bytes) and expected.startswith(b"-"):
                self.assertEqual(reply.raw[:len(expected)], expected)
            else:
                self.assertEqual(plain_with_errors(reply), expected)

    def test_a_failed_script_does_not_run_after_a_later_write(self):
        self.check_failed_script("for i = 1, 100000 do end " + INCREMENT_IF_SET, error_is_stored=False)

    def test_nor_does_one_that_is_short_enough_for_the_log(self):
        self.check_failed_script(INCREMENT_IF_SET, error_is_stored=True)

    def check_failed_script(self, script, error_is_stored):
        keys = self.keys
        later = [
            ([("SET", keys[0], 1)], [b"OK"]),
            (transaction(("SET", keys[1], 1)), [b"OK", b"QUEUED", [b"OK"]]),
            ([("MSET", keys[2], 1, self.foreign_key, 1)], [b"OK"]),
            ([("CLIENT", "ONCE", new_id()), ("SET", keys[3], 1)], [b"OK", b"OK"]),
        ]
        clients = self.lose_replies([[("INCR", b"{%s}n" % key), ("EVAL", script, 2, key, b"{%s}n" % key),
                                      *commands] for key, (commands, _) in zip(keys, later)],
                                    lambda: ask(self.leader, "EXISTS", *keys) == len(keys), error_is_stored)
        self.leader.kill()
        for client, key, (_, replies) in zip(clients, keys, later):
            self.expect(client, [1, b"-ERR unset", *replies])
            self.assertEqual(client.ask("EVAL", script, 2, key, b"{%s}n" % key), 2)

    def test_a_write_that_maxmemory_refused_runs_only_if_no_later_write_has(self):
        key, last, filler = self.keys[:3]
        ask(self.proxy, "CONFIG", "SET", "maxmemory", 4 * MEGABYTE)
        self.addCleanup(ask, self.proxy, "CONFIG", "SET", "maxmemory", 0)
        ask(self.leader, "RPUSH", last, 1, 2, 3, 4)
        fill(self.leader, filler)
        client, = self.lose_replies([[("SET", key, 1), *transaction(("SET", key, 2)),
                                      ("MSET", key, 3, self.foreign_key, 3), ("DEL", key, filler)]],
                                    lambda: not ask(self.leader, "EXISTS", filler))
        self.relay.dropping.add("requests")
        client.send_raw(command("LPOP", last) * 2)
        wait_for(lambda: "requests" in self.relay.dropped, "lost requests")
        self.leader.kill()
        refused = b"-OOM "
        self.expect(client, [refused, b"OK", refused, b"-EXECABORT ", refused, 1, b"1", b"2"])
        self.assertIsNone(client.ask("GET", key))

    def test_a_denied_write_does_not_run_out_of_order_at_another_shard(self):
        first, denied, last = self.keys[:3]
        ask(self.proxy, "ACL", "SETUSER", "default", "-append")
        self.addCleanup(ask, self.proxy, "ACL", "SETUSER", "default", "+@all")
        client, = self.lose_replies([[("INCR", first), ("APPEND", denied, 1), ("INCR", last)]],
                                    lambda: ask(self.leader, "EXISTS", last))
        ask(self.proxy, "ACL", "SETUSER", "default", "+@all")
        for key in (first, denied):
            ask(self.leader, "CLUSTER", "SETSLOT", slot_of(key), "NODE", self.cluster.name(0))
            wait_for(lambda: isinstance(call(self.proxy, "EXISTS", key), int), "slot move")
        self.leader.kill()
        self.expect(client, [1, 1, 1])
        self.assertEqual(client.ask("GET", denied), b"1")


class Encrypted(LostReplies):
    """TLS is used from the clients to the proxy, from the proxy to the leaders, and between the nodes."""

    @classmethod
    def setUpClass(cls):
        cls.authority = Authority(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.context = cls.authority.context(cls.authority.sign("client"))
        cls.authority.sign("server")
        cls.proxy_port, = free_ports(1)
        super().setUpClass()
        cls.cluster.wait_agreed()
        cls.tls_ports = dict(zip(cls.cluster.nodes, free_ports(4)))
        for node, port in cls.tls_ports.items():
            ask(node, "CONFIG", "SET", "tls-port", port)
        cls.proxy.stop()
        cls.proxy.command += ["--tls-port", str(cls.tls_ports[cls.proxy]), "--tls-proxy-port", str(cls.proxy_port)]
        cls.proxy.start()
        cls.cluster.leader([cls.proxy])

    @classmethod
    def options(cls):
        return ("--tls-cluster", "yes", *cls.authority.server_options())

    def connect(self):
        return SecureConnection(self.proxy_port, self.context, timeout=60 * SLOWDOWN)

    def announce_relay(self):
        relay = self.enterContext(Relay(self.tls_ports[self.leader]))
        ask(self.leader, "CONFIG", "SET", "cluster-announce-tls-port", relay.port)
        return relay

    def test_writes_are_resent_over_tls(self):
        self.start_writers()
        with self.writes_in_flight():
            self.leader.kill()
        self.expect_each_write_once()

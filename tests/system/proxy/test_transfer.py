"""Proxied connections in a planned leadership transfer: no error, nothing lost, and the same state afterwards."""

import contextlib
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SERVER, Proxied, RedisServer, wait_for  # noqa: E402
from connection_scripts import BLOCKING  # noqa: E402
from leaders import blocked_ids, transfer  # noqa: E402
from resp import Closed, Connection, command  # noqa: E402

TRANSFERS = 50 if os.environ.get("REDRAFT_LONG") else 3


class Pipelines(threading.Thread):
    """Keeps a pipeline in flight on each connection, and records every reply that one Redis would not have given."""

    def __init__(self, connections):
        super().__init__(daemon=True)
        self.connections, self.rounds, self.wrong, self.stopping = connections, 0, [], threading.Event()

    def run(self):
        while not self.stopping.is_set() and not self.wrong:
            for number, connection in enumerate(self.connections):
                get, incr = command("GET", f"counter:{number}"), command("INCR", f"counter:{number}")
                connection.send_raw(get + incr + command("CLIENT", "REPLY", "SKIP") + incr if number % 2 else
                                    get + incr + command("MULTI") + incr + command("EXEC"))
            count = 2 * self.rounds
            for number, connection in enumerate(self.connections):
                expected = [b"%d" % count if count else None, count + 1]
                expected += [] if number % 2 else [b"OK", b"QUEUED", [count + 2]]
                replies = [connection.read().plain() for _ in expected]
                if replies != expected:
                    self.wrong.append((expected, replies))
            self.rounds += 1

    def wait_for_a_round(self):
        target = self.rounds + 2
        wait_for(lambda: self.rounds >= target or not self.is_alive(), "progress of the writers", 60)


class Transfer(unittest.TestCase):
    """`near` is the follower through which clients connect, and `far` is the other one."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Proxied())

    def setUp(self):
        self.cluster.start()
        self.leader = self.cluster.wait_leader()
        self.near, self.far = self.cluster.followers()
        self.client, self.other = self.connect(), self.connect(self.far)
        self.other.ask("FLUSHALL")

    def connect(self, node=None, **options):
        return self.enterContext(Connection((node or self.near).proxy_port, timeout=30, **options))

    def block(self, connection, *words):
        count = len(blocked_ids(self.other))
        connection.send(*words)
        wait_for(lambda: len(blocked_ids(self.other)) > count, "blocked client", step=0.002)

    @contextlib.contextmanager
    def before_clients_follow(self):
        """The body runs when `far` leads, and no connection of `near` has moved there yet."""
        self.near.signal(signal.SIGSTOP)
        try:
            transfer(self.cluster, self.far)
            yield
        finally:
            self.near.signal(signal.SIGCONT)

    def test_100_blocked_and_100_writing_clients(self):
        nodes = self.cluster.nodes
        waiters = [self.connect(nodes[number % 3]) for number in range(100)]
        writers = Pipelines([self.connect(nodes[number % 3]) for number in range(100)])
        writers.start()
        self.addCleanup(writers.join, 60)
        self.addCleanup(writers.stopping.set)
        for _ in range(TRANSFERS):
            for waiter in waiters:
                waiter.send("BLPOP", "queue", 0)
            wait_for(lambda: len(blocked_ids(self.other)) == 100, "100 blocked clients")
            self.cluster.hand_over(nodes[(nodes.index(self.cluster.wait_leader()) + 1) % 3], timeout=200)
            writers.wait_for_a_round()
            self.other.ask("BLPOP", "nothing", 0.7)  # longer than the proxy waits for a leader that it takes for hung
            self.other.ask("RPUSH", "queue", *range(100))
            replies = [waiter.read().plain() for waiter in waiters]
            self.assertEqual([reply for reply in replies if not isinstance(reply, list)], [])
            self.assertCountEqual(replies, [[b"queue", b"%d" % number] for number in range(100)])
            self.assertEqual((writers.wrong, writers.is_alive()), ([], True))

    def test_a_leader_that_shuts_down_lets_blocked_clients_move(self):
        waiters = [self.connect() for _ in range(20)]
        for waiter in waiters:
            self.block(waiter, "BLPOP", "queue", 0)
        self.assertEqual(self.leader.stop(), 0)
        self.other.ask("RPUSH", "queue", *range(20))
        self.assertCountEqual([waiter.read().plain()[1] for waiter in waiters], [b"%d" % i for i in range(20)])

    def test_blocked_clients_keep_their_order(self):
        """A new leader waits at least half a second for the clients. A slower attempt may lose the order, and is then
        repeated."""
        waiters = [self.connect() for _ in range(10)][::-1]
        for successor in (self.far, self.leader) * 10:
            for waiter in waiters:
                self.block(waiter, "BLPOP", "queue", 0)
            began = time.monotonic()
            transfer(self.cluster, successor)
            wait_for(lambda: len(blocked_ids(self.other)) == 10, "blocked clients")
            was_in_time = time.monotonic() - began < 0.5
            self.other.ask("RPUSH", "queue", *range(10))
            order = [int(waiter.read().plain()[1]) for waiter in waiters]
            if was_in_time or order == sorted(order):
                break
        self.assertEqual(order, list(range(10)))

    def test_timeouts_do_not_start_again(self):
        self.other.ask("XGROUP", "CREATE", "@g", "g", "$", "MKSTREAM")
        waiters = {text: self.connect() for text in [*BLOCKING, "WAITAOF 0 5 {ms}"]}
        for text, waiter in waiters.items():
            waiter.send(*text.format(s=2, ms=2000).split())
        wait_for(lambda: len(blocked_ids(self.other)) == len(waiters), "blocked clients")
        self.other.ask("BLPOP", "nothing", 1.2)
        transfer(self.cluster, self.far)
        self.client.ask("BLPOP", "nothing", 1.4)  # ends after the first deadlines, and before any that started again
        for text, waiter in waiters.items():
            with self.subTest(text):
                self.assertTrue(select.select([waiter.socket], [], [], 0)[0])
                self.assertFalse(waiter.read().is_error)

    def test_xread_gets_what_is_added_while_it_moves(self):
        self.other.ask("XADD", "stream", "1-1", "f", "old")
        self.block(self.client, "XREAD", "BLOCK", 5000, "STREAMS", "stream", "$")
        with self.before_clients_follow():
            self.other.ask("XADD", "stream", "2-1", "f", "new")
        self.assertEqual(self.client.read().plain(), [[b"stream", [[b"2-1", [b"f", b"new"]]]]])

    def test_wait_counts_only_nodes_that_have_the_earlier_writes(self):
        self.far.kill()
        self.client.ask("SET", "k", "v")
        transfer(self.cluster, self.near)
        self.assertEqual(self.client.ask("WAIT", 1, 0), 1)
        self.assertEqual(self.client.ask("WAIT", 2, 50), 1)

    def test_writes_without_replies(self):
        self.client.send_raw(command("CLIENT", "REPLY", "OFF"))
        for number in range(3000):
            self.client.send("INCR", "n")
            if number == 1000:
                self.other.ask("FAILOVER")
        self.client.ask("CLIENT", "REPLY", "ON")
        self.assertEqual(self.client.ask("GET", "n"), b"3000")
        wait_for(lambda: self.cluster.wait_leader() is not self.leader, "transfer")

    def test_a_client_that_closes_right_after_its_writes(self):
        self.client.ask("PING")
        with self.leader.connect() as direct, self.far.connect() as far:
            direct.ask("CLIENT", "PAUSE", 60000, "WRITE")
            self.near.signal(signal.SIGSTOP)  # so that it reads the requests and their end at once
            self.client.send_raw(command("INCR", "n") * 100)
            self.client.socket.shutdown(socket.SHUT_WR)
            self.near.signal(signal.SIGCONT)
            wait_for(lambda: direct.info("clients")["blocked_clients"] == "1", "paused writer")
            far.ask("CLUSTER", "FAILOVER")
        self.assertEqual([self.client.read().plain() for _ in range(100)], list(range(1, 101)))

    def test_a_write_without_reply_continues_after_a_crash(self):
        self.client.send_raw(command("CLIENT", "REPLY", "OFF"))
        self.block(self.client, "BLPOP", "queue", 0)
        self.leader.kill()
        self.assertEqual(self.other.ask("RPUSH", "queue", "first", "second"), 2)
        self.assertEqual(self.client.ask("CLIENT", "REPLY", "ON"), b"OK")
        self.assertEqual(self.client.ask("LRANGE", "queue", 0, -1), [b"second"])

    def test_without_retries_a_write_without_reply_that_is_in_doubt_closes_the_connection(self):
        with self.near.connect() as direct:
            direct.ask("CONFIG", "SET", "proxy-retry-writes", "no")
        client = self.connect()
        client.send_raw(command("CLIENT", "REPLY", "OFF"))
        self.block(client, "BLPOP", "queue", 0)
        self.leader.kill()
        self.assertTrue(client.at_end())

    def test_a_refused_client_reply_changes_nothing(self):
        self.client.ask("ACL", "SETUSER", "loud", "reset", "on", "nopass", "+@all", "-client|reply", "~*")
        self.client.ask("AUTH", "loud", "")
        self.assertIn(b"NOPERM", self.client.call("CLIENT", "REPLY", "OFF").value)
        self.assertEqual(self.client.ask("INCR", "n"), 1)
        self.block(self.client, "BLPOP", "queue", 0)
        transfer(self.cluster, self.far)
        self.other.ask("RPUSH", "queue", "x")
        self.assertEqual(self.client.read().plain(), [b"queue", b"x"])

    def test_a_subscription_made_in_a_transaction(self):
        for words in ("MULTI",), ("SUBSCRIBE", "news"), ("EXEC",):
            self.client.ask(*words)
        transfer(self.cluster, self.far)
        wait_for(lambda: self.other.ask("PUBSUB", "NUMSUB", "news")[1] == 1, "subscription at the new leader")
        self.other.ask("PUBLISH", "news", "hello")
        self.assertEqual(self.client.read().plain(), [b"message", b"news", b"hello"])

    def test_a_subscriber_gets_a_stream_of_messages_without_a_gap(self):
        self.client.ask("SUBSCRIBE", "news")
        with contextlib.suppress(Closed):
            for number in range(300):
                if number == 100:
                    self.other.ask("FAILOVER")
                self.other.ask("PUBLISH", "news", number)
                self.assertEqual(self.client.read().plain(), [b"message", b"news", b"%d" % number])
        self.assertGreaterEqual(number, 100)
        wait_for(lambda: self.cluster.wait_leader() is not self.leader, "transfer")

    def test_a_subscriber_is_closed_only_if_it_may_have_missed_a_relayed_message(self):
        for node in self.cluster.nodes:
            with node.connect() as direct:
                direct.ask("CONFIG", "SET", "proxy-publish", "relay")
        by_pattern, unaffected = self.connect(), self.connect()
        self.client.ask("SUBSCRIBE", "news")
        by_pattern.ask("PSUBSCRIBE", "n*")
        unaffected.ask("SUBSCRIBE", "sport")
        self.near.signal(signal.SIGSTOP)
        transfer(self.cluster, self.far)
        self.leader.signal(signal.SIGSTOP)  # or it would pass the message on
        with self.far.connect() as direct:
            direct.ask("PUBLISH", "news", "missed")
        self.leader.kill()
        self.near.signal(signal.SIGCONT)
        self.assertTrue(self.client.at_end() and by_pattern.at_end())
        wait_for(lambda: self.other.ask("PUBLISH", "sport", "goal") == 1, "subscription at the new leader")
        self.assertEqual(unaffected.read().plain(), [b"message", b"sport", b"goal"])

    def test_a_watch_continues(self):
        self.other.ask("MSET", "same", 1, "written", 1, "deleted", 1, "expired", 1)
        watchers = {key: self.connect() for key in ("same", "absent", "written", "deleted", "expired")}
        self.other.ask("PEXPIRE", "expired", 300)
        for key, watcher in watchers.items():
            watcher.ask("WATCH", key)
            watcher.ask("MULTI")
            watcher.ask("INCR", "n")
        expired_early = not self.other.ask("EXISTS", "expired")
        with self.before_clients_follow():
            self.other.ask("SET", "written", 1)
            self.other.ask("DEL", "deleted")
            wait_for(lambda: not self.other.ask("EXISTS", "expired"), "expiry")
        wait_for(lambda: self.other.ask("CLIENT", "LIST").count(b" multi=1 ") == 5, "transactions at the new leader")
        ran = {key for key, watcher in watchers.items() if watcher.ask("EXEC") is not None}
        self.assertEqual(ran - {"expired"} if expired_early else ran, {"same", "absent"})

    def test_a_client_keeps_its_id(self):
        for _ in range(5):  # the nodes' own counters differ
            self.far.connect().close()
        receiver, victim = self.connect(), self.connect()
        ids = [connection.ask("CLIENT", "ID") for connection in (self.client, receiver, victim)]
        receiver.ask("SUBSCRIBE", "__redis__:invalidate")
        transfer(self.cluster, self.far)
        self.assertEqual(self.client.ask("CLIENT", "ID"), ids[0])
        self.assertEqual(self.client.ask("HELLO", 3)[b"id"], ids[0])
        wait_for(lambda: self.other.ask("CLIENT", "LIST", "ID", *ids).count(b"\n") == 3, "connections at the leader")
        self.client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", ids[1])
        self.client.ask("GET", "k")
        self.other.ask("SET", "k", "v")
        self.assertEqual(receiver.read().plain(), [b"message", b"__redis__:invalidate", [b"k"]])
        self.assertEqual(self.other.ask("CLIENT", "KILL", "ID", ids[2]), 1)
        self.assertTrue(victim.at_end())

    def test_the_target_of_tracking_learns_of_a_crash(self):
        for protocol, flush in (2, [b"message", b"__redis__:invalidate", None]), (3, [b"invalidate", None]):
            self.setUp()
            receiver = self.connect(protocol=protocol)
            self.client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", receiver.ask("CLIENT", "ID"))
            receiver.ask(*(["SUBSCRIBE", "__redis__:invalidate"] if protocol == 2 else ["PING"]))
            self.leader.kill()
            self.assertEqual(receiver.read().plain(), flush)
            self.assertTrue(self.client.at_end())

    def test_a_monitor_is_closed(self):
        self.client.ask("MONITOR")
        transfer(self.cluster, self.far)
        self.assertTrue(all(line.startswith(b"+") for line in self.client.file.readlines()))

    def test_a_client_that_needed_no_password_stays_logged_in(self):
        self.client.ask("PING")
        self.other.ask("CONFIG", "SET", "requirepass", "secret")
        try:
            self.other.ask("AUTH", "secret")
            for node in self.near, self.far:
                wait_for(lambda: not node.answers(), "password at a follower")
            self.other.ask("FAILOVER")
            self.assertEqual(self.client.ask("INCR", "after the password"), 1)
        finally:
            self.other.ask("CONFIG", "SET", "requirepass", "")

    def test_a_replica_keeps_its_stream(self):
        def in_step():
            value = b"%d" % self.other.ask("INCR", "n")
            wait_for(lambda: copy.ask("GET", "n") == value, "write at the replica")

        with RedisServer("--replicaof", self.near.host, self.near.proxy_port) as replica, replica.connect() as copy:
            in_step()
            transfer(self.cluster, self.far)
            self.client.ask("BLPOP", "nothing", 1.1)  # the replica sends REPLCONF ACK once a second
            in_step()
            self.assertEqual(replica.log.read_text().count("REPLICA sync started"), 1)
            self.assertEqual(copy.info("errorstats"), {})

    def test_replconf_before_the_transfer_counts_for_sync_after_it(self):
        self.client.ask("REPLCONF", "capa", "eof", "rdb-only", 1)
        transfer(self.cluster, self.far)
        self.client.send("SYNC")
        mark = self.client.file.read().lstrip(b"\n").removeprefix(b"$EOF:")
        self.assertEqual((mark[40:47], mark[-40:]), (b"\r\nREDIS", mark[:40]))

    def test_tools_that_start_during_a_transfer(self):
        self.other.ask("SET", "k", "v")
        backup, dump = self.cluster.directory / "backup", self.cluster.directory / "dump.rdb"
        with self.leader.connect() as direct:
            direct.ask("CLIENT", "PAUSE", 60000, "ALL")
            tools = [subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                     for words in ([SERVER, "--backup", f"{self.near.host}:{self.near.proxy_port}", backup],
                                   ["redis-cli", "-p", self.near.proxy_port, "--rdb", dump])]
            self.client.send("PSYNC", "?", -1)
            with self.far.connect() as far:
                far.ask("CLUSTER", "FAILOVER")
        for tool in tools:
            output = tool.communicate(timeout=60)[0]
            self.assertEqual(tool.returncode, 0, output)
        self.assertIn(b"RDB looks OK", subprocess.run(["redis-check-rdb", dump], capture_output=True).stdout)
        self.assertTrue(next(line for line in self.client.file if line != b"\n").startswith(b"+FULLRESYNC "))


if __name__ == "__main__":
    unittest.main()

"""A shard that is down, or a link between two leaders that is cut, harms only the keys of that shard."""

import contextlib
import json
import signal
import socket
import threading
import unittest

from cluster import PEER_PORT_OFFSET, free_ports, wait_for
from faults.proxy import Proxy, inode_of, owner_of
from http_port import get
from resp import Connection
from shards.routing import Movable, pipeline, slot_of, transaction
from shards.sharded import SLOTS, ask, call, cluster_info, listed

CREATE_INDEX = ("FT.CREATE", "index", "PREFIX", 1, "doc:", "SCHEMA", "title", "TEXT")
LOAD_LIBRARY = ("FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('answer', function() return 42 end)")


def raft_number(node, field):
    with node.connect() as connection:
        return int(connection.info("raft")[field])


def lock_count(node):
    with node.connect() as connection:
        info = connection.info("shards")
    return int(dict(part.split("=") for part in info["shard" + info["shard_id"]].split(","))["locks"])


def scan(connection):
    cursor, keys = connection.ask("SCAN", 0)
    while cursor != b"0":
        cursor, more = connection.ask("SCAN", cursor)
        keys += more
    return keys


class OutageTest(unittest.TestCase):
    def client(self, port, **options):
        return self.enterContext(Connection(port, timeout=30, **options))

    def assert_no_lock_is_taken(self, nodes, requests):
        """Sends each (port, command) twice, and checks that it fails and that the nodes log next to nothing."""
        before = [raft_number(node, "raft_last_index") for node in nodes]
        clients = [(self.client(port), words) for port, words in requests for _ in range(2)]
        for client, words in clients:
            client.send(*words)
        for client, words in clients:
            self.assertRegex(client.read().value, b"^(CLUSTERDOWN|TRYAGAIN)", words)
        for node, index in zip(nodes, before):
            self.assertLess(raft_number(node, "raft_last_index") - index, 8)


class ShardDown(OutageTest):
    def test_a_library_can_check_its_scripts(self):
        with Movable(2, proxy=True) as cluster:
            home, lost = cluster.leaders()
            client, key = self.client(home.proxy_port), cluster.new_key(0)
            script = "return redis.call('incr', KEYS[1])"
            digest = client.ask("SCRIPT", "LOAD", script)
            lost.kill()
            self.assertEqual(client.ask("SCRIPT", "EXISTS", digest, "0" * 40), [1, 0])
            self.assertEqual(client.ask("SCRIPT", "LOAD", script), digest)
            self.assertEqual(client.ask("EVALSHA", digest, 1, key), 1)

    def test_an_outage_is_reported_and_spares_the_other_shards(self):
        with Movable(2, proxy=True, options=("--notify-keyspace-events", "E$")) as cluster:
            home, lost = cluster.leaders()
            http_port, = free_ports(1)
            healthy = cluster.add_shard(2)
            follower = next(node for node in healthy if node is not cluster.leader(healthy))
            follower.stop()
            follower.command += ["--http-port", str(http_port)]
            follower.http_port = http_port
            follower.start()
            follower.wait_ready()
            here, there, gone = cluster.new_key(0), cluster.new_key(0), cluster.new_key(1)
            cluster.move(there, 2)
            for node in (home, follower):
                wait_for(lambda: cluster_info(node)["cluster_state"] == "ok", "healthy cluster")
            lost.kill()

            proxy = home.proxy_port
            subscriber, monitor, tracker = self.client(proxy), self.client(proxy), self.client(proxy, protocol=3)
            receiver, redirector = self.client(proxy), self.client(proxy)
            target = receiver.ask("CLIENT", "ID")
            receiver.ask("SUBSCRIBE", "__redis__:invalidate")
            requests = ((subscriber, ("PSUBSCRIBE", "*")), (tracker, ("CLIENT", "TRACKING", "ON", "BCAST")),
                        (redirector, ("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", target)),
                        (monitor, ("MONITOR",)))
            for client, words in requests:
                client.send(*words)
            for client, words in requests:
                self.assertFalse(client.read().is_error, words)

            self.assert_no_lock_is_taken([home, cluster.leader(healthy)], [
                (proxy, CREATE_INDEX), (proxy, LOAD_LIBRARY), (proxy, ("FLUSHALL",)),
                (home.port, ("MSET", here, 1, there, 1, gone, 1))])
            self.assertEqual(ask(home, "MSET", here, 1, there, 1), b"OK")
            self.assertCountEqual([subscriber.read().plain()[-1] for _ in range(2)], [here, there])
            for client in (tracker, receiver):
                self.assertCountEqual([client.read().plain()[-1] for _ in range(2)], [[here], [there]])

            self.check_reports(home, follower, lost)
            lost.start()
            for node in (home, follower):
                wait_for(lambda: "reachable again" in node.log_tail(), "log line about the return")
                self.assertEqual(cluster_info(node)["cluster_state"], "ok")
                self.assertEqual(listed(node)[lost.port].flags, {"master"})
            wait_for(lambda: any("Shard 2 is reachable again" in text for text in self.events(follower)), "event")

            for client in (tracker, receiver):  # they may have missed invalidations
                self.assertIsNone(client.read().plain()[-1])
            ask(lost, "SET", gone, 1)
            self.assertEqual(subscriber.read().plain()[-1], gone)
            for client in (tracker, receiver):
                self.assertEqual(client.read().plain()[-1], [gone])
            wait_for(lambda: b'"SET" "%s"' % gone in monitor.read().value, "line of MONITOR", step=0)

    @staticmethod
    def events(node):
        return [event["text"] for event in json.loads(get(node, "/status.json")[1])["events"]]

    def check_reports(self, home, follower, lost):
        for node in (home, follower):
            wait_for(lambda: "Shard 2 is down" in node.log_tail(), "log line about the outage", 30, 0.1)
            info = cluster_info(node)
            self.assertEqual([info["cluster_" + name] for name in ("state", "slots_ok", "slots_pfail", "slots_fail")],
                             ["fail", str(SLOTS // 2), "0", str(SLOTS // 2)])
            self.assertRegex(ask(node, "CLUSTER", "NODES"), rb":%d@\d+ master,fail - 0 0 \d+ disconnected" % lost.port)
            health = [member[-1] for shard in ask(node, "CLUSTER", "SHARDS") for member in shard[3]]
            self.assertEqual(health, [b"online", b"fail", b"online", b"online"])
        wait_for(lambda: any("Shard 2 is down" in text for text in self.events(follower)), "event")
        self.assertEqual(get(follower, "/readyz")[0], 200)
        ask(home, "CONFIG", "SET", "cluster-require-full-coverage", "no")
        self.assertEqual(cluster_info(home)["cluster_state"], "ok")
        ask(home, "CONFIG", "SET", "cluster-require-full-coverage", "yes")


class StuckLocks(OutageTest):
    """The home shard is killed after it has asked `holder` for a lock."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, proxy=True))
        cls.home, cls.other, cls.holder = cls.cluster.leaders()

    def restart_home(self):
        self.home.start()
        self.cluster.leader([self.home])

    def kill_home_after_request(self, port, words, round_trips):
        """Returns false if home was killed before it had asked for the lock."""
        wait_for(lambda: call(self.home, "MSET", *(word for position in range(3)
                                                   for word in (self.cluster.new_key(position), 1))) == b"OK", "links")
        wait_for(lambda: lock_count(self.holder) + lock_count(self.other) == 0, "end of the locks")
        self.holder.signal(signal.SIGSTOP)
        self.client(port).send(*words)
        for _ in range(round_trips):  # in which the request goes out
            raft_number(self.home, "raft_last_index")
            raft_number(self.other, "raft_last_index")
        self.home.kill()
        self.holder.signal(signal.SIGCONT)
        try:
            return wait_for(lambda: lock_count(self.holder) == 1, "lock", 2, step=0.001)
        except TimeoutError:
            return False

    @contextlib.contextmanager
    def stuck(self, port, *words):
        for round_trips in (30, 15, 60, 8, 30, 15, 60, 4):
            if self.kill_home_after_request(port, words, round_trips):
                break
            self.restart_home()
        else:
            self.fail("no lock got stuck")
        try:
            yield
        finally:
            self.restart_home()
        wait_for(lambda: lock_count(self.holder) + lock_count(self.other) == 0, "end of the locks")

    def test_a_key_lock_stops_no_scan_no_move_and_no_other_key(self):
        cluster, holder = self.cluster, self.holder
        first, locked, free, near = cluster.new_key(0), cluster.new_key(2), cluster.new_key(2), cluster.new_key(1)
        ask(holder, "MSET", free, 1, locked, 1)
        target = cluster.name(1)
        with self.stuck(self.home.port, "MSET", first, 2, locked, 2), holder.connect() as connection:
            keys = scan(connection)
            self.assertLessEqual({free, locked}, set(keys))
            self.assertCountEqual(connection.ask("KEYS", "*"), keys)
            self.assertIn(connection.ask("RANDOMKEY"), keys)
            self.assertEqual(pipeline(connection, transaction(("SET", free, 3), ("DBSIZE",)))[-1].plain(),
                             [b"OK", len(keys)])

            slot = slot_of(locked)
            lowest = min(max(slot - 5, 2 * SLOTS // 3), SLOTS - 11)
            ask(holder, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", lowest, lowest + 10, "NODE", target)
            wait_for(lambda: cluster_info(holder)["cluster_slots_moving"] == "1", "move of the other slots")
            ask(holder, "CLUSTER", "CANCELSLOTMIGRATIONS")
            wait_for(lambda: cluster_info(self.other)["cluster_slots_moving"] == "0", "end of the job")
            self.assert_no_lock_is_taken([self.other], [(self.other.port, ("MSET", near, 1, locked, 1))])

    def test_a_write_that_creates_a_key_is_acknowledged_when_dbsize_counts_it(self):
        """DBSIZE would miss an acknowledged key if its lock got stuck."""
        with self.home.connect() as writer, self.holder.connect() as reader:
            for _ in range(10):
                first, second, third = self.cluster.new_key(0), self.cluster.new_key(2), self.cluster.new_key(2)
                for words in (("MSET", first, 1, second, 1), ("COPY", first, third)):
                    writer.ask(*words)
                    self.assertIn("locks=0", reader.info("shards")["shard3"])

    def test_a_large_write_is_acknowledged_when_dbsize_counts_it(self):
        with self.home.connect() as writer, self.holder.connect() as reader:
            for _ in range(3):
                first, second = self.cluster.new_key(0), self.cluster.new_key(2)
                writer.ask("MSET", first, 1, second, b"x" * (3 << 20))
                self.assertIn("locks=0", reader.info("shards")["shard3"])
                reader.ask("DEL", second)

    def test_a_change_of_definitions_locks_no_key(self):
        for port, words in ((self.home.port, CREATE_INDEX), (self.home.proxy_port, LOAD_LIBRARY)):
            key = self.cluster.new_key(2)
            with self.subTest(words[0]), self.stuck(port, *words):
                self.assertEqual(call(self.holder, "SET", key, 1), b"OK")
                self.assertEqual(call(self.holder, "EVAL", "return redis.call('GET', KEYS[1])", 1, key), b"1")
                self.assertEqual(call(self.holder, "FLUSHALL"), b"OK")
                self.assertEqual(call(self.holder, "DBSIZE"), 0)

    def test_the_locks_of_a_backup_end_without_their_coordinator(self):
        key = self.cluster.new_key(2)
        with self.stuck(self.home.port, "REPLCONF", "shards", "lock"):
            self.assertEqual(call(self.holder, "SET", key, 1), b"OK")


class DroppingProxy(Proxy):
    """Silently drops the bytes from one process to another while `blocked(sender, receiver)` holds."""

    def __init__(self, port, node, pids, blocked):
        self.node = node
        super().__init__(port, node.port + PEER_PORT_OFFSET, pids, blocked)

    def carry(self, client, port):
        pid = owner_of(inode_of(port, client.getsockname()[1]), self.pids())
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target)) as server:
            back = threading.Thread(target=self.pump, args=(server, client, (self.node.pid, pid)), daemon=True)
            back.start()
            self.pump(client, server, (pid, self.node.pid))
            back.join()

    def pump(self, source, sink, pids):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if not self.blocked(*pids):
                    sink.sendall(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class CuttableShards(Movable):
    """Packets between the peer ports are dropped for each (sender's pid, receiver's pid) in `cuts`."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.cuts, self.proxies = set(), []

    def start_group(self, size=1, *options, wait=True, **more):
        group = super().start_group(size, *options, wait=False, **more)
        fronts = free_ports(size)
        for node in group:
            node.kill()
        for node, front in zip(group, fronts):
            if size > 1:
                node.command[node.command.index("--initial-cluster") + 1] = ",".join(
                    f"{i + 1}=127.0.0.1:{other.port}@{other.port + PEER_PORT_OFFSET if other is node else fronts[i]}"
                    for i, other in enumerate(group))
            node.command += ["--cluster-announce-bus-port", str(front)]
            self.proxies.append(DroppingProxy(front, node, lambda: [one.pid for one in self.started if one.alive],
                                              lambda *pids: pids in self.cuts))
            node.start()
        return group

    def __exit__(self, *error):
        super().__exit__(*error)
        for proxy in self.proxies:
            proxy.close()


class CutLinks(OutageTest):
    def check_shards_work_together(self, cluster):
        here, there = cluster.new_key(0), cluster.new_key(1)
        for first, second in ((here, there), (there, here)):
            wait_for(lambda: cluster.call("MSET", first, 1, second, 1) == b"OK", "write across the cut", 15)
        wait_for(lambda: call(cluster.groups[1][0], *CREATE_INDEX) == b"OK", "request across the cut", 15)
        cluster.move(here, 1)
        self.assertEqual(cluster.call("GET", here), b"1")

    def test_two_leaders_go_through_a_follower_and_then_step_down(self):
        with CuttableShards(2, 2) as cluster:
            one, other = cluster.leaders()
            cluster.cuts = {(one.pid, other.pid), (other.pid, one.pid)}
            self.check_shards_work_together(cluster)
            wait_for(lambda: not {one, other} & set(cluster.leaders()), "transfer of both leaderships", 30, 0.1)

    def test_shards_without_followers_go_through_a_third_when_one_direction_is_cut(self):
        with CuttableShards(3) as cluster:
            one, other, _ = cluster.leaders()
            cluster.cuts = {(one.pid, other.pid)}
            self.check_shards_work_together(cluster)
            self.assertEqual([cluster_info(node)["cluster_slots_ok"] for node in (one, other)], [str(SLOTS)] * 2)

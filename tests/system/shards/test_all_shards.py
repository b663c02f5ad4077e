"""The commands without keys that a leader runs on all shards for a client of the proxy port."""

import itertools
import unittest

from cluster import wait_for
from resp import Connection
from shards.routing import Movable, new_id, pipeline, transaction
from shards.sharded import ask, cluster_info
from shards.workloads import Workload

LIBRARY = "#!lua name=library\nredis.register_function('answer', function() return 42 end)"


class Relay(Workload):
    """Creates a key on the next shard and then deletes the previous one, so one or two of its keys always exist."""

    def __init__(self, cluster, seed):
        super().__init__(cluster, seed, 0)
        self.keys, self.client.timeout = [cluster.new_key(position) for position in range(3)], 20
        self.client.ask("SET", self.keys[0], 1)

    def step(self):
        self.client.ask("SET", self.keys[(self.steps + 1) % 3], 1)
        self.client.ask("DEL", self.keys[self.steps % 3])


class AllShards(unittest.TestCase):
    """`proxied` is connected to the second shard's proxy port. Each shard has one of `keys`, but the last one has no
    slots."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, proxy=True))
        cls.cluster.add_shard()
        cls.leaders = cls.cluster.leaders()

    def setUp(self):
        self.proxied = self.enterContext(Connection(self.leaders[1].proxy_port, timeout=20))
        self.proxied.ask("FLUSHALL")
        self.keys = [self.cluster.new_key(position) for position in range(3)]
        for key, leader in zip(self.keys, self.leaders):
            ask(leader, "SET", key, "value")

    def sizes(self):
        return [ask(leader, "DBSIZE") for leader in self.leaders]

    def test_reads_cover_all_shards_and_log_nothing(self):
        ask(self.leaders[0], "EXPIRE", self.keys[0], 1000)
        self.assertEqual(self.proxied.ask("DBSIZE"), 3)
        self.assertCountEqual(self.proxied.ask("KEYS", "*"), self.keys)
        self.assertEqual(self.proxied.ask("KEYS", "nothing*"), [])
        self.assertEqual({self.proxied.ask("RANDOMKEY") for _ in range(100)}, set(self.keys))
        self.assertEqual(self.proxied.ask("INFO", "keyspace"), b"# Keyspace\r\ndb0:keys=3,expires=1,avg_ttl=0\r\n")
        self.assertIn(b"\r\n\r\n# Keyspace\r\ndb0:keys=3,expires=1,avg_ttl=0\r\n\r\n# Raft", self.proxied.ask("INFO"))
        self.assertEqual(self.sizes(), [1, 1, 1, 0])

        def index():
            return int(self.proxied.info("raft")["raft_last_index"])
        before = index()
        pipeline(self.proxied, [("DBSIZE",)] * 100)
        self.assertLess(index() - before, 50)

    def test_flush_and_swap(self):
        self.proxied.ask("SWAPDB", 0, 1)
        self.assertEqual(self.sizes(), [0] * 4)
        self.assertIsNone(self.proxied.ask("RANDOMKEY"))
        self.assertRegex(self.proxied.call("SWAPDB", 0, 99).value, b"^ERR DB index")
        self.assertRegex(self.proxied.call("FLUSHALL", "nonsense").value, b"^ERR syntax")
        self.proxied.ask("FLUSHDB")
        self.proxied.ask("SELECT", 1)
        self.assertEqual(self.proxied.ask("DBSIZE"), 3)
        self.proxied.ask("FLUSHDB")
        self.assertEqual(self.proxied.ask("DBSIZE"), 0)

    def test_scripts_and_functions(self):
        sha = self.proxied.ask("SCRIPT", "LOAD", "return 1")
        self.assertEqual(self.proxied.ask("FUNCTION", "LOAD", LIBRARY), b"library")
        self.assertRegex(self.proxied.call("FUNCTION", "LOAD", LIBRARY).value, b"already exists")
        for leader in self.leaders:
            self.assertEqual([ask(leader, "EVALSHA", sha, 0), ask(leader, "FCALL", "answer", 0)], [1, 42])
        on_one_shard = ask(self.leaders[1], "SCRIPT", "LOAD", "return 2")
        self.assertEqual(self.proxied.ask("SCRIPT", "EXISTS", sha, on_one_shard), [1, 1])
        self.proxied.ask("SCRIPT", "FLUSH")
        self.proxied.ask("FUNCTION", "DELETE", "library")
        for leader in self.leaders:
            self.assertEqual([ask(leader, "SCRIPT", "EXISTS", sha), ask(leader, "FUNCTION", "LIST")], [[0], []])

    def test_transactions(self):
        there, here, _ = self.keys
        commands = (("GET", here), ("DBSIZE",), ("FLUSHDB",), ("SET", there, 1), ("KEYS", "*"), ("RANDOMKEY",))
        self.assertEqual(pipeline(self.proxied, transaction(*commands))[-1].plain(),
                         [b"value", 3, b"OK", b"OK", [there], there])
        for commands in (transaction(("FLUSHALL",), ("RENAME", here, there)), transaction(("INFO",)),
                         [("CLIENT", "ONCE", new_id()), ("FLUSHALL",)]):
            self.assertRegex(pipeline(self.proxied, commands)[-1].value, b"^CROSSSLOT A command for all shards")
        self.assertEqual(self.sizes(), [1, 0, 0, 0])

    def test_counts_miss_no_write_that_precedes_one_that_they_see(self):
        relays = [Relay(self.cluster, seed) for seed in range(3)]
        for relay in relays:
            relay.start()
            self.addCleanup(relay.stop)
        for count in itertools.count():
            self.assertGreaterEqual(self.proxied.ask("DBSIZE"), len(self.keys) + len(relays))
            found = set(self.proxied.ask("KEYS", "*"))
            for relay in relays:
                self.assertIsNone(relay.error)
                self.assertIn(len(found.intersection(relay.keys)), (1, 2))
            if count >= 100 and all(relay.steps >= 30 for relay in relays):
                break
            self.assertLess(count, 100_000, "the counts starve the writes")

    def test_counts_and_flushes_are_exact_while_slots_move(self):
        pairs = [word for number in range(300) for word in (f"moving{number}", "x" * 200)]
        for leader in self.leaders:
            ask(leader, "CONFIG", "SET", "slot-migration-rate", 50_000)
        ask(self.leaders[0], "MSET", self.keys[0], 1, *pairs)
        ask(self.leaders[0], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4000, "NODE", self.cluster.name(2))

        def has_moved():
            self.assertEqual(self.proxied.call("DBSIZE").plain(), 303)
            self.assertEqual(len(self.proxied.call("KEYS", "*").value), 303)
            return cluster_info(self.leaders[0])["cluster_slots_moving"] == "0"
        wait_for(has_moved, "end of the move", step=0.001)
        self.cluster.wait_until_moved()
        ask(self.leaders[2], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4000, "NODE", self.cluster.name(0))
        self.proxied.ask("FLUSHALL")
        self.cluster.wait_until_moved()
        self.assertEqual(self.sizes(), [0] * 4)

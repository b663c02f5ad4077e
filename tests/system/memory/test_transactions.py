"""A transaction that lacks memory is refused whole, whatever else it does and wherever its commands run."""

import itertools
import random
import tempfile
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from cluster import RedisServer, StandaloneProxy, wait_for
from memory.machines import (MB, all_at_once, assert_alive, fill_list, lacks_memory, machine, needs_small_process,
                             pipeline, small_cluster, transaction)
from shards.routing import Movable
from shards.sharded import ask
from sync_gate import SyncGate
from tls.certificates import Authority, SecureCluster, SecureConnection

LIBRARY = "#!lua name=lib\nredis.register_function('read', function(keys) return redis.call('get', keys[1]) end)"


def run(client, *requests):
    return pipeline(client, transaction(*requests))[-1]


@needs_small_process
class OneShard(unittest.TestCase):
    def test_changes_outside_the_keyspace(self):
        with small_cluster(sizes=[256] * 3) as (cluster, other):
            other.ask("SET", "large", b"x" * MB)
            sha = other.ask("SCRIPT", "LOAD", "return 1")
            checks = {("FUNCTION", "LOAD", LIBRARY): ("FUNCTION", "LIST"),
                      ("FUNCTION", "FLUSH"): ("FUNCTION", "LIST"),
                      ("SCRIPT", "FLUSH"): ("SCRIPT", "EXISTS", sha),
                      ("ACL", "SETUSER", "new"): ("ACL", "USERS"),
                      ("CONFIG", "SET", "maxmemory-policy", "volatile-ttl"): ("CONFIG", "GET", "maxmemory-policy"),
                      ("CLIENT", "SETNAME", "name"): ("CLIENT", "GETNAME"),
                      ("HELLO", 3): ("GET", "missing"),
                      ("SUBSCRIBE", "news"): ("PING",)}
            excesses = [[("GET", "large")] * 400, [("SETRANGE", "new", 400 * MB, "x")],
                        [("EVAL", "return redis.call('get', KEYS[1])", 1, "large")] * 400]
            for count, (change, check) in enumerate(checks.items()):
                with self.subTest(change), cluster.connect() as client:
                    before = pipeline(client, [check])[0].raw
                    for excess in excesses:
                        self.assertTrue(lacks_memory(run(client, ("INCR", "n"), change, *excess, ("INCR", "n"))))
                        self.assertTrue(lacks_memory(run(client, change, *excess)))
                        self.assertEqual(pipeline(client, [check])[0].raw, before)
                    replies = run(client, change, ("GET", "large"), ("INCR", "n")).plain()
                    self.assertEqual((len(replies[1]), replies[2]), (MB, count + 1))
                    self.assertNotEqual(pipeline(client, [check])[0].raw, before)
            calls = [("FUNCTION", "LOAD", LIBRARY), *[("FCALL", "read", 1, "large")] * 400]
            self.assertTrue(lacks_memory(run(other, *calls)))
            self.assertEqual(run(other, *calls[:2]).plain(), [b"lib", b"x" * MB])
            cluster.wait_equal()

    def test_a_tls_client_and_a_redis_replica_through_failovers(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("server")
        cluster = SecureCluster(authority, options=("--election-timeout", "2000"))
        for node in cluster.nodes:
            node.environment = machine(256)
        with cluster, RedisServer("--repl-diskless-load", "swapdb") as redis, redis.connect() as replica:
            for count in (1, 2, 3):
                leader, source = cluster.wait_leader(), cluster.followers()[0]
                replica.ask("REPLICAOF", "NO", "ONE")
                replica.ask("REPLICAOF", source.host, source.port)
                wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "an online replica")
                with SecureConnection(leader.tls_port, authority.context("server")) as client:
                    client.ask("SET", "large", b"x" * MB)
                    load = ("FUNCTION", "LOAD", "REPLACE", LIBRARY)
                    self.assertEqual(run(client, ("INCR", "n"), load, ("GET", "large")).plain()[0], count)
                    refused = run(client, ("INCR", "n"), ("FUNCTION", "FLUSH"), *[("GET", "large")] * 400)
                    self.assertTrue(lacks_memory(refused))
                    client.ask("SET", "mark", count)
                wait_for(lambda: replica.ask("GET", "mark") == b"%d" % count, "the last write at the replica")
                self.assertEqual((int(replica.ask("GET", "n")), len(replica.ask("FUNCTION", "LIST"))), (count, 1))
                assert_alive(cluster.nodes)
                leader.kill()
                leader.start()
                cluster.wait_equal()


@needs_small_process
class TwoShards(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Movable(2, 1, environments=[machine(256)] * 2))
        self.addCleanup(assert_alive, self.cluster.nodes)
        self.client = self.enterContext(self.cluster.nodes[0].connect())
        self.counters = [("INCR", self.cluster.new_key(shard)) for shard in (0, 1)]

    def digests(self):
        nodes = self.cluster.nodes
        return {key: ask(node, "DEBUG", "DIGEST-VALUE", key) for node in nodes for key in ask(node, "KEYS", "*")}

    def new_list(self, shard, megabytes):
        key = self.cluster.new_key(shard)
        with self.cluster.nodes[shard].connect() as client:
            fill_list(client, key, megabytes)
        return key

    def test_the_other_shard_lacks_memory(self):
        here, there, huge, new = self.new_list(0, 2), self.new_list(1, 2), self.new_list(1, 90), self.cluster.new_key(1)
        element = self.cluster.new_key(0)
        self.client.ask("RPUSH", element, b"x" * MB)
        move = ("LMOVE", here, there, "LEFT", "LEFT")
        before = self.digests()
        for requests in ([("LRANGE", huge, 0, -1)],
                         [move, ("LRANGE", huge, 0, -1), ("DEL", huge)],
                         [move, ("SETRANGE", new, 400 * MB, "x")],
                         [("LMPOP", 2, self.cluster.new_key(0), huge, "LEFT", "COUNT", 10_000)],
                         [("RENAME", here, new), *[("LRANGE", new, 0, -1)] * 200],
                         [("RENAME", here, new), *[("COPY", new, self.cluster.new_key(1)) for _ in range(60)]],
                         [("RENAME", there, here), ("COPY", huge, there)],
                         [("RPOPLPUSH", element, new), *[("LINDEX", new, 0)] * 400],
                         [("SUBSCRIBE", "news"), move, ("SETRANGE", new, 400 * MB, "x")]):
            with self.subTest(requests[:2]):
                self.assertTrue(lacks_memory(run(self.client, *self.counters, *requests)))
                self.assertEqual(self.digests(), before)
        replies = run(self.client, *self.counters, ("RENAME", here, new), *[("LINDEX", new, 0)] * 200).plain()
        self.assertEqual((replies[:2], len(replies[-1])), ([1, 1], 10_000))

    def new_values(self, count, megabytes, shard=1):
        values = [self.cluster.new_key(shard) for _ in range(count)]
        for key in values:
            ask(self.cluster.nodes[shard], "SETRANGE", key, megabytes * MB, "x")
        return values

    def assert_replies(self, port, requests, size):
        """Sends all requests at once, each on its own connection."""
        with ThreadPoolExecutor(len(requests)) as pool:
            replies = pool.map(lambda words: all_at_once(port, 1, [words])[0], requests)
        self.assertEqual(Counter(replies), {size: len(requests)})

    def test_many_replies_of_the_other_shard_wait_for_memory(self):
        self.new_list(0, 100)
        value, = self.new_values(1, 8)
        with StandaloneProxy(self.cluster.nodes) as proxy:
            replies = all_at_once(proxy.port, 100, transaction(self.counters[0], ("GET", value)))
        self.assertEqual(Counter(reply for reply in replies if isinstance(reply, bytes) or reply < 8 * MB), {})
        self.assertEqual(int(self.client.ask("GET", self.counters[0][1])), 100)
        self.assertNotIn("Evicting client", self.cluster.nodes[0].log.read_text())

    def test_scripts_wait_to_fetch_values_in_both_directions(self):
        script = "redis.call('incr', KEYS[1]) return #redis.call('get', KEYS[2])"
        requests = [("EVAL", script, 2, self.cluster.new_key(1 - shard), value)
                    for shard in (0, 1) for value in self.new_values(7, 7, shard) * 3]
        with StandaloneProxy(self.cluster.nodes) as proxy:
            self.assert_replies(proxy.port, requests, len(b":%d\r\n" % (7 * MB + 1)))

    def test_reads_wait_for_the_other_shard(self):
        requests = [("MGET", self.cluster.new_key(0), value) for value in self.new_values(14, 7) * 3]
        self.assert_replies(self.cluster.nodes[0].port, requests, len(b"*2\r\n$-1\r\n$7340033\r\n\r\n") + 7 * MB + 1)

    def test_writes_wait_to_send_values(self):
        pairs = list(zip(self.new_values(6, 7, shard=0), self.new_values(6, 0))) * 5
        port, value = self.cluster.nodes[0].port, b"x" * 4 * MB
        self.assert_replies(port, [("COPY", here, there, "REPLACE") for here, there in pairs], len(b":1\r\n"))
        self.assert_replies(port, [("MSET", here, 1, there, value) for here, there in pairs * 2], len(b"+OK\r\n"))

    def test_a_command_for_all_shards(self):
        lists = [self.new_list(shard, 1) for shard in (0, 1)]
        before = self.digests()
        changes = [("FUNCTION", "LOAD", LIBRARY), ("SCRIPT", "FLUSH"), ("SWAPDB", 1, 2), ("FLUSHALL",)]
        with StandaloneProxy(self.cluster.nodes) as proxy, proxy.connect() as client:
            for change, key in itertools.product(changes, lists):
                reply = run(client, *self.counters, change, ("RPUSH", key, b"x" * MB), *[("LRANGE", key, 0, -1)] * 400)
                self.assertTrue(lacks_memory(reply), (change, reply.raw[:200]))
                self.assertEqual(self.digests(), before)
                self.assertEqual([ask(node, "FUNCTION", "LIST") for node in self.cluster.nodes], [[], []])
            for count, change in enumerate(changes):
                replies = run(client, *self.counters, change, *[("LINDEX", key, 0) for key in lists]).plain()
                self.assertEqual(replies[:2], [count + 1] * 2)
            self.assertEqual(client.ask("DBSIZE"), 0)

    def test_xreadgroup_reads_all_streams_or_none(self):
        for large in (0, 1):
            keys = [self.cluster.new_key(shard) for shard in (0, 1)]
            for shard, (node, key) in enumerate(zip(self.cluster.nodes, keys)):
                ask(node, "XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
                for _ in range(40 if shard == large else 1):
                    ask(node, "XADD", key, "*", "f", b"x" * MB)
            read = ("XREADGROUP", "GROUP", "g", "c", "COUNT")
            self.assertRegex(pipeline(self.client, [(*read, 40, "STREAMS", *keys, ">", ">")])[0].raw, b"^-OOM ")
            for node, key in zip(self.cluster.nodes, keys):
                self.assertEqual(ask(node, "XPENDING", key, "g")[0], 0)
            self.assertEqual(len(self.client.ask(*read, 1, "STREAMS", *keys, ">", ">")), 2)

    def test_generated_transactions_run_whole_or_not_at_all(self):
        keys = [self.new_list(shard, 1) for shard in (0, 1) * 3]
        rng = random.Random(82)
        committed = 0
        for _ in range(100):
            requests = []
            for _ in range(rng.randint(2, 5)):
                a, b = rng.sample(keys, 2)
                requests += rng.choice([[("RPOPLPUSH", a, b)], [("RENAME", a, b)], [("COPY", a, b)],
                                        [("LMPOP", 2, a, b, "LEFT")], [("DEL", a), ("RPUSH", a, b"x" * MB)],
                                        [("LRANGE", a, 0, -1)] * rng.choice([1, 300]),
                                        [("SETRANGE", a, 400 * MB, "x")]])
            reply = run(self.client, *self.counters, *requests)
            if not lacks_memory(reply):
                committed += 1
                self.assertFalse(reply.is_error or any(map(lacks_memory, reply.value)), reply.raw[:200])
                self.assertEqual([one.plain() for one in reply.value[:2]], [committed] * 2)
        self.assertTrue(20 < committed < 95, committed)


class SlowDisk(unittest.TestCase):
    def test_the_reply_of_another_shard_is_logged_once(self):
        gate = SyncGate()
        self.addCleanup(gate.close)
        cluster = self.enterContext(Movable(2, 1, environments=[gate.environment]))
        counter, value = cluster.new_key(0), cluster.new_key(1)
        ask(cluster.nodes[1], "SET", value, random.Random(1).randbytes(2 * MB))
        client = self.enterContext(self.enterContext(StandaloneProxy(cluster.nodes)).connect())
        coordinator = self.enterContext(cluster.nodes[0].connect())

        def count_entries():
            before = int(coordinator.info("raft")["raft_commit_index"])
            self.assertEqual(len(run(client, ("INCR", counter), ("GET", value)).plain()[1]), 2 * MB)
            coordinator.ask("INCR", counter)
            return int(coordinator.info("raft")["raft_commit_index"]) - before
        usual = count_entries()
        gate.slow_down(700)
        self.assertLess(count_entries(), 2 * usual + 2)

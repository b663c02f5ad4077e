"""A full memory costs an error, and never a node."""

import subprocess
import unittest

from cluster import ADMIN, SERVER, RedisServer, wait_for
from memory.machines import (ELEMENT, MB, fill, fill_list, lacks_memory, machine, needs_small_process, peak,
                             pipeline, small_cluster, transaction)
from sessions.failures import raft_info
from shards.routing import Movable
from shards.sharded import ask

ZADDS = "for i = 1, 20000 do redis.call('zadd', KEYS[1], i, i) end"


def status_of(node):
    return subprocess.run([ADMIN, "-p", str(node.port), "status"], capture_output=True, text=True).stdout


@needs_small_process
class Data(unittest.TestCase):
    def test_without_maxmemory_writes_are_refused_and_the_cluster_comes_back(self):
        with small_cluster() as (cluster, client):
            leader = cluster.wait_leader()
            keys = fill(client, count=int(raft_info(leader)["raft_data_memory_max"]) // 12_000)
            while "more than 90 % of the memory" not in status_of(leader):
                self.assertEqual(len(fill(client, count=1000)), 1000, "the warning comes before the first refusal")
            fill(client)
            self.assertGreater(client.ask("DBSIZE") * 10_000, 320 * MB)
            self.assertIn("data-memory-max is reached", status_of(leader))
            self.assertEqual(client.ask("CONFIG", "GET", "maxmemory"), [b"maxmemory", b"0"])
            self.assertTrue(lacks_memory(client.call("SET", "large", b"x" * 150 * MB)))
            for node in cluster.nodes:
                self.assertTrue(node.alive)
                node.kill()
            cluster.start()
            self.assertEqual(client.ask("GET", keys[-1]), b"x" * 10_000)
            self.assertEqual(client.ask("DEL", *keys[::4]), len(keys[::4]))
            self.assertEqual(len(fill(client, count=3000)), 3000)

    def test_each_kind_of_growth_ends_with_an_error(self):
        writes = [lambda key: ("SETRANGE", key, 30 * MB, "x"), lambda key: ("COPY", "zset", key),
                  lambda key: ("ZUNIONSTORE", key, 1, "zset"), lambda key: ("EVAL", ZADDS, 1, key),
                  lambda key: ("RESTORE", key, 0, payload), lambda key: ("BF.RESERVE", key, 0.001, 10_000_000),
                  lambda key: ("SADD", key, *range(1000)), lambda key: ("SET", key, b"x" * 2600)]
        with small_cluster(sizes=[256]) as (cluster, client):
            for write in writes:
                pipeline(client, [("FLUSHALL",), ("EVAL", ZADDS, 1, "zset"), ("SETRANGE", "zeros", 4 * MB, "x")])
                payload = client.ask("DUMP", "zeros")
                accepted = fill(client, write)
                self.assertEqual(client.ask("DBSIZE"), len(accepted) + 2)
                self.assertGreater(int(client.info("memory")["used_memory"]), 60 * MB, write("key")[0])

    def test_an_operator_sets_or_removes_the_limit(self):
        with small_cluster("--data-memory-max", "20mb", sizes=[256]) as (_, client):
            self.assertAlmostEqual(len(fill(client)), 2000, delta=150)
            client.ask("CONFIG", "SET", "data-memory-max", 0)
            self.assertEqual(len(fill(client, count=13_000)), 13_000)
            client.ask("CONFIG", "SET", "data-memory-max", -1)
            self.assertEqual(fill(client), [])

    def test_only_maxmemory_evicts(self):
        with small_cluster("--maxmemory-policy", "allkeys-lru", sizes=[256]) as (_, client):
            self.assertEqual(len(fill(client)), client.ask("DBSIZE"))
            client.ask("CONFIG", "SET", "maxmemory", "1gb")
            self.assertEqual(len(fill(client, count=20_000)), 20_000)

    def test_the_leader_and_a_quorum_decide(self):
        with small_cluster(sizes=(1024, 512, 256)) as (cluster, _):
            leader = cluster.hand_over(cluster.nodes[0])
            wait_for(lambda: 300 * MB < int(raft_info(leader)["raft_data_memory_max"]) < 400 * MB, "limit of a quorum")

    def test_replicaof_waits_for_memory_and_leaves_nothing_out(self):
        for is_in_dump in (True, False):
            with RedisServer("--repl-diskless-sync-delay", "0") as source, source.connect() as writer, \
                    small_cluster("--data-memory-max", "40mb", sizes=[512]) as (cluster, _):
                node, = cluster.nodes
                if not is_in_dump:
                    ask(node, "REPLICAOF", source.host, source.port)
                    self.assertEqual(pipeline(writer, [("SET", "n", 0), ("WAIT", 1, 0)])[1].plain(), 1)
                keys = [f"key{number}" for number in range(10)]
                pipeline(writer, [words for key in keys for words in (("INCR", "n"), ("SETRANGE", key, 10 * MB, "x"))])
                if is_in_dump:
                    ask(node, "REPLICAOF", source.host, source.port)
                wait_for(lambda: "OOM" in node.log_tail(), "refusal")
                self.assertLess(peak(node), 140 * MB)
                ask(node, "CONFIG", "SET", "data-memory-max", -1)
                wait_for(lambda: ask(node, "EXISTS", *keys) == len(keys), "all keys")
                self.assertEqual(ask(node, "GET", "n"), b"10")
                self.assertIn(b"master_left_out:0", ask(node, "INFO", "replication"))

    def test_a_full_follower_loads_a_snapshot(self):
        options = ("--snapshot-tail-entries", "1", "--snapshot-tail-bytes", "1mb", "--snapshot-log-bytes", "32mb")
        with small_cluster(*options, sizes=(320, 320, 320)) as (cluster, client):
            keys = fill(client)
            cluster.wait_equal()
            follower = cluster.followers()[0]
            follower.kill()
            client.ask("DEL", *keys[1:])
            fill(client)
            ask(cluster.wait_leader(), "DEBUG", "RELOAD")
            follower.start()
            follower.wait_ready()
            with follower.connect() as reader:
                wait_for(lambda: reader.ask("READONLY"), "end of the start")
                self.assertEqual(wait_for(lambda: [reader.ask("EXISTS", *keys[:2])], "answer", 60), [1])
            cluster.wait_equal()
            self.assertIn("Dropping this node's old keys", follower.log_tail(100))

    def test_a_follower_receives_the_log_no_faster_than_it_applies(self):
        slow_write = ("EVAL", "redis.call('incr', KEYS[1]) for i = 1, 500000 do end", 1, "n", b"x" * 500_000)
        with small_cluster("--snapshot-log-bytes", "4gb", sizes=(256, 256, 256)) as (cluster, client):
            fill(client, count=10_000)
            follower = cluster.followers()[0]
            follower.kill()
            for _ in range(600):
                client.ask(*slow_write)
            follower.start()
            cluster.wait_equal(60)
            self.assertNotIn("Installed the snapshot", follower.log_tail(100))

    def test_nothing_copies_a_value_that_fills_the_machine(self):
        def in_script(*words):
            return ("EVAL", "return redis.call(unpack(ARGV))", 0, *words)
        on_string = [("INCRBYFLOAT", "k", 1), ("INCREX", "k", "BYFLOAT", 1), ("LCS", "k", "k"), ("GETDEL", "k"),
                     ("SORT", "names", "BY", "*"), in_script("BITOP", "NOT", "k", "k")]
        with small_cluster(sizes=[384]) as (cluster, client):
            pipeline(client, [("RPUSH", "names", "k"), ("SETRANGE", "k", 220 * MB, "x")])
            self.assertEqual([words for words in on_string if not client.call(*words).is_error], [])
            export = [SERVER, "--export", f"127.0.0.1:{cluster.nodes[0].port}", cluster.directory / "dump.rdb"]
            self.assertEqual(subprocess.run(export, capture_output=True).returncode, 1)
            self.assertEqual(client.ask("DEL", "k"), 1)
            fill_list(client, "k", 220)
            replies = pipeline(client, transaction(("LTRIM", "k", 0, 9), ("LRANGE", "k", 0, -1)))
            self.assertEqual(replies[-1].plain(), [b"OK", [ELEMENT] * 10])

    def test_the_backlog_for_a_redis_replica_that_has_left_stays_small(self):
        with small_cluster(sizes=[384]) as (cluster, client), RedisServer() as redis:
            ask(redis, "REPLICAOF", "127.0.0.1", cluster.nodes[0].port)
            wait_for(lambda: b"state=online" in client.ask("INFO", "replication"), "replica")
            redis.kill()
            allocated = []
            for _ in range(100):
                pipeline(client, [("SET", "k", ELEMENT)] * 100)
                allocated.append(int(client.info("memory")["allocator_allocated"]))
            self.assertLess(max(allocated) - min(allocated), 25 * MB)

    def test_a_slot_move_fits_both_machines(self):
        with Movable(2, 1, environments=[machine(384)] * 2) as cluster, cluster.nodes[0].connect() as client:
            key = cluster.new_key(0)
            fill_list(client, key, 220)
            cluster.move(key, 1)
            self.assertEqual(ask(cluster.nodes[1], "LLEN", key), 22_000)

    def test_there_is_room_to_copy_the_longest_element(self):
        long = b"e" * 150 * MB
        cases = [(("RPUSH", "k", long, "a"), ("LSET", "k", 0, "b")), (("SADD", "k", long), ("SRANDMEMBER", "k", -2)),
                 (("HSET", "k", "f", long), ("HEXPIRE", "k", 9999, "FIELDS", 1, "f")),
                 (("HSET", "k", "f", long), ("SORT", "names", "BY", "*->f", "ALPHA")),
                 (("ZADD", "k", 1, long, 2, "a"), ("ZREMRANGEBYRANK", "k", 0, 0)),
                 (("XADD", "k", "1-1", "f", long), ("XDEL", "k", "1-1")), (("ARSET", "k", 0, long), ("ARDEL", "k", 0))]
        for add, copying in cases:
            with self.subTest(copying), small_cluster(sizes=[640]) as (cluster, client):
                client.ask(*add)
                client.ask("RPUSH", "names", "k")
                client.ask("DEL", *fill(client)[:500])
                limit = int(raft_info(cluster.nodes[0])["raft_data_memory_max"])
                for requests in (transaction(copying, ("GET", "other")), [copying]):
                    errors = [reply for reply in pipeline(client, requests) if reply.is_error]
                    self.assertTrue(not errors or lacks_memory(errors[0]), [error.raw[:100] for error in errors])
                client.ask("DEL", "k")
                wait_for(lambda: client.ask("DEBUG", "RELOAD") and
                         int(raft_info(cluster.nodes[0])["raft_data_memory_max"]) > limit + 100 * MB, "higher limit")

    def test_changes_during_a_snapshot_fit(self):
        with small_cluster("--snapshot-rate", "1mb", sizes=[512]) as (cluster, client):
            fill_list(client, "list", 300)
            for requests in ([("LREM", "list", -29_000, ELEMENT)], [("DEL", "list")]):
                client.call("BGSAVE")
                wait_for(lambda: client.info("persistence")["rdb_bgsave_in_progress"] == "1", "snapshot")
                self.assertFalse(pipeline(client, requests)[0].is_error)
                fill_list(client, "list", 300)
                wait_for(lambda: client.ask("DEBUG", "RELOAD"), "end of the snapshot", 60)

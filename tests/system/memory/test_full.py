"""A full memory costs an error, and never a node."""

import contextlib
import subprocess
import unittest

from cluster import ADMIN, Cluster, RedisServer, wait_for
from faults.supervisor import Supervisor
from memory.machines import (ELEMENT, MB, all_at_once, assert_alive, fill, fill_list, lacks_memory, machine,
                             needs_small_process, peak, pipeline, small_cluster, transaction)
from released.test_released import unpack_server
from resp import Closed, Connection, command
from sessions.failures import raft_info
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
            ask(cluster.wait_leader(), "SAVE")
            follower.start()
            follower.wait_ready()
            with follower.connect() as reader:
                wait_for(lambda: reader.ask("READONLY"), "end of the start")
                self.assertEqual(wait_for(lambda: [reader.ask("EXISTS", *keys[:2])], "answer", 60), [1])
            cluster.wait_equal()
            self.assertIn("Dropping this node's old keys", follower.log_tail(100))

    def test_changes_during_a_snapshot_fit(self):
        with small_cluster("--snapshot-rate", "1mb", sizes=[512]) as (cluster, client):
            fill_list(client, "list", 300)
            for requests in ([("LREM", "list", -29_000, ELEMENT)], [("DEL", "list")]):
                client.call("BGSAVE")
                wait_for(lambda: client.info("persistence")["rdb_bgsave_in_progress"] == "1", "snapshot")
                self.assertFalse(pipeline(client, requests)[0].is_error)
                fill_list(client, "list", 300)
                wait_for(lambda: client.ask("SAVE"), "end of the snapshot", 60)


@needs_small_process
class Upgrades(unittest.TestCase):
    @contextlib.contextmanager
    def old_cluster(self):
        cluster = Cluster(3, ("--election-timeout", "2000"), [machine(512)] * 3)
        self.commands = [node.command for node in cluster.nodes]
        server = unpack_server("09372d40", cluster.directory)
        for node in cluster.nodes:
            node.command = [str(server), *node.command[1:]]
        with cluster:
            yield cluster
            assert_alive(cluster.nodes)

    def test_a_fuller_cluster_keeps_its_size(self):
        with self.old_cluster() as cluster:
            with cluster.connect() as client:
                keys = fill(client, count=40_000)
            for node, new in [*zip(cluster.nodes, self.commands)] * 2:
                self.assertEqual(node.stop(), 0)
                node.command = new
                cluster.start()
                with cluster.connect() as client:
                    client.ask("DEL", *keys[:500])
                    keys = keys[500:] + fill(client, count=500)
                self.assertEqual(len(keys), 40_000)
            with cluster.connect() as client:
                self.assertLess(len(fill(client)), 4000)

    def test_a_cluster_that_was_left_full_comes_back(self):
        def write_until_dead():
            with contextlib.suppress(AssertionError), cluster.connect(timeout=5) as client:
                for _ in range(1000):
                    keys.extend(fill(client, count=100))
        keys = []
        with self.old_cluster() as cluster:
            with Supervisor(cluster.nodes) as supervisor:
                wait_for(lambda: supervisor.statuses.total() >= 9 or write_until_dead(), "repeated deaths", 120)
            for node, new in zip(cluster.nodes, self.commands):
                node.kill()
                node.command = new
            cluster.start()
            with cluster.connect() as client:
                self.assertEqual(sum(client.ask("DEL", *keys[i::50]) for i in range(50)), len(keys))
                self.assertEqual(len(fill(client, count=1000)), 1000)


@needs_small_process
class Replies(unittest.TestCase):
    def test_a_write_whose_reply_does_not_fit_changes_nothing(self):
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            keys = fill(client, lambda key: ("SET", key, b"x" * MB), 230, 10)
            gets = [("GET", keys[i % 230]) for i in range(400)]
            with cluster.connect(protocol=3) as direct:
                for connection in (client, direct):
                    for requests in ([*gets, ("INCR", "n")], [("INCR", "n"), ("DEL", keys[0]), *gets], gets):
                        self.assertTrue(lacks_memory(pipeline(connection, transaction(*requests))[-1]))
            self.assertEqual(client.ask("DBSIZE"), 230)
            cluster.wait_equal()

    def test_only_the_leader_builds_a_large_reply(self):
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            fill_list(client, "q", 200)
            elements, deleted = pipeline(client, transaction(("LRANGE", "q", 0, -1), ("DEL", "q")))[-1].value
            self.assertEqual((len(elements.value), deleted.plain()), (20_000, 1))
            cluster.wait_equal()
            self.assertLess(max(map(peak, cluster.followers())), 330 * MB)


@needs_small_process
class Clients(unittest.TestCase):
    def test_prompt_clients_take_turns(self):
        read = ("LRANGE", "list", 0, -1)
        with small_cluster("--maxmemory", "256mb") as (cluster, client):
            fill_list(client, "list", 10)
            fill_list(client, "rest", 194)
            for port in (cluster.proxy.port, cluster.wait_leader().port, cluster.followers()[0].proxy_port):
                for requests in ([read], transaction(("INCR", "n"), read)):
                    sizes = all_at_once(port, 50, requests)
                    self.assertEqual([size for size in sizes if not isinstance(size, int) or size < 10_000_000], [])
            self.assertEqual(client.ask("GET", "n"), b"150")

    def test_large_requests_take_turns(self):
        with small_cluster(sizes=[256]) as (cluster, client):
            fill_list(client, "rest", 80)
            for port in (cluster.proxy.port, cluster.nodes[0].port):
                self.assertEqual(set(all_at_once(port, 50, [("SET", "k", b"x" * 8 * MB)])), {5})
                self.assertEqual(set(all_at_once(port, 50, transaction(*[("SET", "k", b"x" * 10_000)] * 500))), {2506})

    def test_stalled_clients_are_closed_for_the_others(self):
        name = b"n" * MB
        hoards = [lambda i: [("LRANGE", "list", 0, -1)], lambda i: [("MULTI",), *[("GET", name)] * 10],
                  lambda i: [("WATCH", b"%d %d" % (i, j) + name) for j in range(5)], lambda i: [("SUBSCRIBE", "news")]]
        with small_cluster(sizes=[256]) as (cluster, client):
            fill_list(client, "list", 20)
            fill(client)
            for hoard in hoards:
                with contextlib.ExitStack() as stack:
                    for i in range(10):
                        stalled = stack.enter_context(Connection(cluster.nodes[0].port, timeout=0.1))
                        with contextlib.suppress(OSError, Closed):
                            stalled.send_raw(b"".join(command(*words) for words in hoard(i)))
                    for _ in range(25):
                        client.ask("PUBLISH", "news", name)
                    self.assertEqual(len(client.ask("LRANGE", "list", 0, -1)), 2000)
            self.assertGreater(int(client.info("stats")["evicted_clients"]), 0)

"""Bounds on memory with real processes: commands that are too large, failed allocations, and eviction under load."""

import resource
import signal
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster, wait_for

MB = 1 << 20
OVER_BUDGET = b"-OOM command not allowed when used memory would exceed 'maxmemory'."
FILL = "local v = string.rep('x', 2^20) for i = 1, ARGV[1] do %s end return 1"


def limit_data(node, size):
    """As `prlimit --data`."""
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (size, size))


def data_segment(node):
    lines = Path(f"/proc/{node.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith("VmData"))


def data_set(connection):
    memory = connection.info("memory")
    return int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])


class Bounds(unittest.TestCase):
    def test_commands_that_are_too_large_leave_all_nodes_up_and_equal(self):
        with Cluster(3, ["--maxmemory", "100mb"]) as cluster, cluster.connect(timeout=60) as client:
            for node in cluster.nodes:
                limit_data(node, 512 * MB)
            self.assertEqual(client.call("SETBIT", "k", 4294967295, 1).raw, OVER_BUDGET + b"\r\n")
            self.assertTrue(client.call("SET", "k", b"x" * 70 * MB).raw.startswith(b"-OOM the request is larger"))
            self.assertEqual(client.call("DEBUG", "POPULATE", 3, "k", 500 * MB).raw, OVER_BUDGET + b"\r\n")
            reply = client.call("EVAL", FILL % "redis.call('set', i, v)", 0, 1000)
            self.assertTrue(reply.raw.startswith(OVER_BUDGET), reply.raw)
            self.assertLess(data_set(client), (127 + 64) * MB)
            digest = cluster.wait_equal()

            # The node replays all of that, and refuses the same writes.
            follower = cluster.followers()[0]
            follower.kill()
            follower.start()
            limit_data(follower, 512 * MB)
            self.assertEqual(cluster.wait_equal(), digest)

    def test_a_script_that_overwrites_a_value_reuses_its_memory(self):
        with Cluster(1, ["--maxmemory", "100mb"]) as cluster, cluster.connect(timeout=60) as client:
            limit_data(cluster.nodes[0], data_segment(cluster.nodes[0]) + 64 * MB)
            self.assertEqual(client.ask("EVAL", FILL % "redis.call('set', 'k', v)", 0, 600), 1)

    def test_a_reply_that_is_too_large_leaves_all_nodes_up_and_equal(self):
        with Cluster(3, ["--maxmemory", "100mb"]) as cluster, cluster.connect(timeout=60) as client:
            for node in cluster.nodes:
                limit_data(node, 512 * MB)
            client.ask("SADD", "set", "x" * MB)
            for words in (("MULTI",), ("INCR", "n"), ("SRANDMEMBER", "set", -1000)):
                client.ask(*words)
            self.assertTrue(client.call("EXEC").raw.startswith(b"-EXECABORT Transaction discarded because of: OOM "))
            self.assertEqual(client.ask("EXISTS", "n"), 0)
            cluster.wait_equal()

    def test_a_node_without_memory_aborts_instead_of_diverging(self):
        """Lua's pcall must not catch a failed allocation: the script would continue on one node without its write."""
        with Cluster(3) as cluster, cluster.connect(timeout=60) as client:
            client.ask("EVAL", "redis.call('set', 'k', string.rep('x', 2^20))", 0)
            cluster.wait_equal()
            poor = cluster.followers()[0]
            limit_data(poor, data_segment(poor) + 16 * MB)
            self.assertEqual(client.ask("EVAL", FILL % "pcall(redis.call, 'copy', 'k', i)", 0, 100), 1)
            self.assertEqual(poor.process.wait(60), -signal.SIGABRT)
            self.assertIn("memory", poor.log_tail(100))
            poor.start()
            cluster.wait_equal()
            self.assertEqual(client.ask("DBSIZE"), 101)

    def test_eviction_keeps_up_with_redis_benchmark(self):
        options = ["--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru", "--snapshot-log-entries", "100"]
        with Cluster(3, options) as cluster, cluster.connect() as client:
            for size, requests in ((100, 40_000), (100_000, 600)):
                load = subprocess.Popen(["redis-benchmark", "-p", str(client.port), "-t", "set", "-c", "20", "-P",
                                         "100" if size == 100 else "10", "-d", str(size), "-r", "1000000000", "-n",
                                         str(requests), "-q"], stdout=subprocess.DEVNULL)
                self.addCleanup(load.kill)
                sizes = []
                wait_for(lambda: sizes.append(data_set(client)) or load.poll() is not None, "end of the load", 120)
                self.assertEqual(load.returncode, 0)
                self.assertLessEqual(max(sizes), 2.5 * MB)
            self.assertNotIn("errorstat_OOM", client.info("errorstats"))
            self.assertGreater(int(client.info("stats")["evicted_keys"]), 20_000)
            cluster.wait_equal()

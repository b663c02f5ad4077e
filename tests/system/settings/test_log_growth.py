"""Tests that the Raft log grows with the data by default, and that a long log is replayed from disk."""

import random
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import wait_for  # noqa: E402
from configured import Configured  # noqa: E402

MB = 1 << 20


def write(node, keys, value=b"v" * MB):
    with node.connect() as connection:
        for key in keys:
            connection.ask("SET", key, value)


def raft(node, name):
    with node.connect() as connection:
        return int(connection.info("raft")[name])


class LogGrowth(unittest.TestCase):
    def test_the_default_limit_grows_and_an_explicit_one_does_not(self):
        with Configured(1, ["snapshot-rate 0", "snapshot-tail-bytes 0"]) as cluster:
            node, = cluster.nodes
            write(node, range(300))  # the values compress well, so the snapshot is small
            node.ask("DEBUG", "RELOAD")
            snapshot = raft(node, "raft_snapshot_index")
            write(node, [0] * 200)  # a fixed limit of 256 MB takes a snapshot before 128 MB
            self.assertEqual(raft(node, "raft_snapshot_index"), snapshot)

            node.ask("CONFIG", "SET", "snapshot-log-bytes", node.value("snapshot-log-bytes"))
            wait_for(lambda: raft(node, "raft_snapshot_index") > snapshot, "a snapshot", 120)
            wait_for(lambda: raft(node, "raft_log_bytes") <= 256 * MB, "compaction", 60)
            node.ask("CONFIG", "REWRITE")
            self.assertIn("snapshot-log-bytes", node.file.read_text())

    def test_a_snapshot_waits_under_heavy_writes_until_the_log_is_nearly_full(self):
        with Configured(1, ["snapshot-rate 1", "log-segment-size 16mb"]) as cluster:  # at this rate, any load is heavy
            node, = cluster.nodes
            write(node, range(100))
            node.ask("DEBUG", "RELOAD")
            snapshot = raft(node, "raft_snapshot_index")
            with node.connect() as connection:
                limit = 5.5 * int(connection.info("memory")["used_memory_dataset"])
            write(node, [0] * 300)
            self.assertEqual(raft(node, "raft_snapshot_index"), snapshot)
            for _ in range(20):
                write(node, [0] * 20)
                self.assertLessEqual(raft(node, "raft_log_bytes"), limit)
            self.assertGreater(raft(node, "raft_snapshot_index"), snapshot)

    def test_a_log_that_exceeds_the_memory_limit_is_replayed(self):
        """Scripts are replayed too, and the evictions that the leader has chosen."""
        generator, model = random.Random(33), {}
        lines = ["client-memory-max 1mb", "election-timeout 1000", "maxmemory-policy volatile-random"]
        append = "redis.call('set', KEYS[2], ARGV[1], 'ex', 9999) return redis.call('append', KEYS[1], ARGV[1])"
        with Configured(3, lines) as cluster:
            for _ in range(2):
                with cluster.connect() as connection:
                    connection.ask("CONFIG", "SET", "maxmemory", "10mb")
                    for _ in range(200):
                        key, piece = f"k{generator.randrange(20)}", generator.randbytes(generator.randrange(40_000))
                        connection.ask("EVAL", append, 2, key, generator.random(), piece)
                        model[key] = model.get(key, b"") + piece
                    connection.ask("CONFIG", "SET", "maxmemory", 0)
                    # The leader may have logged another eviction before it applied the setting.
                    connection.ask("DEL", "barrier")
                digest = cluster.wait_equal()
                for node in cluster.nodes:
                    node.kill()
                cluster.start()
                with cluster.connect() as connection:
                    self.assertTrue(model == {key: connection.ask("GET", key) for key in model})
                    keys = connection.ask("DBSIZE")
                self.assertEqual(cluster.wait_equal(), digest)
            self.assertLess(keys, 400, "nothing was evicted")

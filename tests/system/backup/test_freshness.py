"""A backup, an export and a Redis replica get every write that was acknowledged before they asked, or nothing."""

import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

from cluster import SERVER, Cluster, RedisServer, wait_for  # noqa: E402
from kit import Restored, tool  # noqa: E402


def address(node):
    return f"127.0.0.1:{node.port}"


class Freshness(unittest.TestCase):
    def keys_in_backup(self, cluster, node, *options):
        done = tool("--backup", address(node), cluster.directory / "backup", *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        with Restored(cluster.directory / "backup") as restored, restored.connect() as connection:
            return connection.ask("DBSIZE")

    def assert_refuses(self, cluster, node):
        """Both tools fail and leave the previous file alone."""
        file = cluster.directory / "last-night"
        file.write_bytes(b"previous")
        tools = [subprocess.Popen([SERVER, name, address(node), file], stderr=subprocess.PIPE)
                 for name in ("--backup", "--export")]
        for process in tools:
            self.assertRegex(process.communicate(timeout=100)[1], b"(?s)NOMASTERLINK.*--allow-stale")
            self.assertEqual(process.returncode, 1)
        self.assertEqual(file.read_bytes(), b"previous")

    def test_a_follower_that_has_missed_writes(self):
        with Cluster(3, options=("--read-mode", "stale"), short_timeout=True) as cluster, RedisServer() as redis:
            stale = cluster.followers()[0]
            others = [node for node in cluster.nodes if node is not stale]
            stale.kill()
            with cluster.connect(timeout=60) as connection:
                connection.ask("DEBUG", "POPULATE", 60000)
            for node in others:
                node.signal(signal.SIGSTOP)
            stale.start()
            stale.wait_ready()
            with redis.connect() as replica:
                replica.ask("SET", "own", "data")
                replica.ask("REPLICAOF", "127.0.0.1", stale.port)
                self.assert_refuses(cluster, stale)
                self.assertEqual(replica.ask("GET", "own"), b"data")
                self.assertEqual(self.keys_in_backup(cluster, stale, "--allow-stale"), 0)
                for node in others:
                    node.signal(signal.SIGCONT)
                cluster.wait_leader(60)
                self.assertEqual(self.keys_in_backup(cluster, stale), 60000)
                wait_for(lambda: replica.ask("DBSIZE") == 60000, "the replica's full resync", 60)

    def test_a_leader_that_has_lost_its_followers(self):
        with Cluster(3, short_timeout=True) as cluster:
            leader = cluster.wait_leader()
            for node in cluster.nodes:
                if node is not leader:
                    node.kill()
            self.assert_refuses(cluster, leader)


if __name__ == "__main__":
    unittest.main()

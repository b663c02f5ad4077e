"""A command's stored result changes only once all members support the new feature level. Until then, nodes of both
versions store the same."""

import shutil
import signal
import tempfile
import unittest
from pathlib import Path

from admin.admin_tool import ask
from cluster import SERVER, Cluster, wait_for
from released.test_released import RELEASES, follows, setUpModule, unpack_server  # noqa: F401

# Each case has a command, a command that reads its result, and that result in 76a1af7 and in later versions.
CHANGED = [
    (["EVAL", "redis.call('set', KEYS[1], 19.99)", "1", "number"], ["GET", "number"], b"19.989999999999998", b"19.99"),
    (["BITFIELD", "bit", "OVERFLOW", "SAT", "INCRBY", "i1", "0", "0"], ["BITCOUNT", "bit"], 1, 0),
    (["EVAL", "#!lua \nredis.call('set', KEYS[1], 1)", "1", "blank"], ["EXISTS", "blank"], 0, 1),
    (["EVAL", "for _, m in ipairs(redis.call('sort', 'set', 'by', '_')) do redis.call('rpush', KEYS[1], m) end", "1",
      "sorted"], ["LINDEX", "sorted", "0"], b"b", b"aa"),
    (["DELIFEQ", "lock", "mine"], ["EXISTS", "lock"], 1, 0),
    (["EVAL", "redis.call('delifeq', KEYS[1], 'mine')", "1", "other"], ["EXISTS", "other"], 1, 0),
    (["SET", "third", "yours", "IFEQ", "mine"], ["GET", "third"], b"mine", b"yours"),
]


class Levels(unittest.TestCase):
    def store(self, cluster, since):
        """Runs all cases on the current leader. `since` is true if no node runs 76a1af7."""
        with cluster.connect() as leader:
            leader.ask("FLUSHALL")
            leader.ask("SADD", "set", "b", "aa", "c")
            leader.ask("MSET", "lock", "mine", "other", "mine", "third", "mine")
            for command, look, before, after in CHANGED:
                leader.call(*command)
                self.assertEqual(leader.ask(*look), after if since else before, command)
        cluster.wait_equal()

    def test_nodes_of_two_versions_store_the_same(self):
        directory = Path(tempfile.mkdtemp(prefix="levels-"))
        self.addCleanup(shutil.rmtree, directory, ignore_errors=True)
        for release, (_, level) in RELEASES.items():
            with self.subTest(release), Cluster(server=unpack_server(release, directory)) as cluster:
                for node in [*cluster.followers(), cluster.wait_leader()]:
                    self.store(cluster, level > 1)
                    node.signal(signal.SIGTERM)
                    node.process.wait(30)
                    node.command[0] = str(SERVER)
                    node.start()
                    wait_for(lambda: follows(node), f"port {node.port} as a member again", 60)
                self.store(cluster, True)
                self.check_defaults(cluster)

    def test_the_admin_tool_names_old_nodes_and_finalizes_only_after_them(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="levels-")))
        for release, (version, level) in RELEASES.items():
            with self.subTest(release), Cluster(server=unpack_server(release, directory)) as cluster:
                first = cluster.nodes[0]
                self.assertFalse(ask("upgrade", "status", at=first)["complete"])
                for upgraded, node in enumerate(cluster.nodes, 1):
                    ask("drain", upgraded, at=first)
                    self.assertIn("is drained", ask("drain", upgraded % 3 + 1, at=first, status=1)["error"])
                    node.stop()
                    node.command = [str(SERVER), *node.command[1:], "--feature-level-max", str(level)]
                    cluster.start()
                    nodes = ask("upgrade", "status", at=first)["nodes"]
                    self.assertEqual([one["version"] for one in nodes if one["old"]], [version] * (3 - upgraded))
                    if upgraded < 3:
                        self.assertIn("Node 3 is old", ask("upgrade", "finalize", "--yes", at=node, status=1)["error"])
                        with node.connect() as connection:
                            wait_for(lambda: f"version={version}," in connection.info("nodes")["node3"], "its version")
                self.assertIn("--yes", ask("upgrade", "finalize", at=first, status=1)["error"])
                status = ask("upgrade", "status", at=first)
                self.assertEqual((status["cluster_level"], status["complete"]), (level, False))
                finalized = ask("upgrade", "finalize", "--yes", "--timeout", 20, at=first)
                self.assertGreater(finalized["cluster_level"], level)
                self.assertTrue(ask("upgrade", "status", at=first)["complete"])

    def check_defaults(self, cluster):
        """Checks that this version's defaults replace those of the release that bootstrapped the cluster."""
        with cluster.connect() as leader:
            wait_for(lambda: leader.ask("CONFIG", "GET", "script-steps-max")[1] == b"-1", "the new default")
        cluster.wait_equal()
        for node in cluster.nodes:
            with node.connect() as connection:
                raft = connection.info("raft")
                self.assertEqual(raft["raft_cluster_level"], raft["raft_level"])


if __name__ == "__main__":
    unittest.main()

"""An upgrade keeps what earlier entries have stored, and later entries get today's results and defaults."""

import tempfile
import unittest
from pathlib import Path

from admin.admin_tool import ask
from cluster import SERVER, Cluster, wait_for
from released.test_released import FLOOR, HELD, PREVIOUS, RELEASES, setUpModule, unpack_server  # noqa: F401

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
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="levels-")))

    def store(self, cluster, since):
        """Runs all cases. `since` is true unless the cluster runs 0.1.0."""
        with cluster.connect() as leader:
            leader.ask("FLUSHALL")
            leader.ask("SADD", "set", "b", "aa", "c")
            leader.ask("MSET", "lock", "mine", "other", "mine", "third", "mine")
            for command, _, _, _ in CHANGED:
                leader.call(*command)
        self.check_stored(cluster, since)

    def check_stored(self, cluster, since):
        with cluster.connect() as leader:
            for command, look, before, after in CHANGED:
                self.assertEqual(leader.ask(*look), after if since else before, command)

    @staticmethod
    def upgrade(cluster):
        for node in cluster.nodes:
            node.kill()
            node.command[0] = str(SERVER)
        cluster.start()

    def test_old_entries_keep_their_results_and_new_ones_get_todays(self):
        for release, (_, level) in RELEASES.items():
            with self.subTest(release), Cluster(1, server=unpack_server(release, self.directory)) as cluster:
                self.store(cluster, level > 1)
                self.upgrade(cluster)
                self.check_stored(cluster, level > 1)
                self.store(cluster, True)
                self.check_defaults(cluster)

    def test_a_library_keeps_its_lua_environment_until_it_is_replaced(self):
        library = "#!lua name=l\nredis.register_function('f', function() return redis.REDIS_VERSION end)"
        with Cluster(1, server=unpack_server("e6c4ab9", self.directory)) as cluster:
            with cluster.connect() as client:
                client.ask("FUNCTION", "LOAD", library)
            self.upgrade(cluster)
            with cluster.connect() as client:
                self.assertEqual(client.ask("EVAL", "return redis.REDIS_VERSION", 0), b"8.2.0")
                self.assertEqual(client.ask("FCALL", "f", 0), b"7.2.5")
                client.ask("FUNCTION", "LOAD", "REPLACE", library)
                self.assertEqual(client.ask("FCALL", "f", 0), b"8.2.0")

    def test_the_admin_tool_names_old_nodes_and_finalizes_only_after_them(self):
        version, _ = RELEASES[PREVIOUS]
        with Cluster(server=unpack_server(PREVIOUS, self.directory)) as cluster:
            first = cluster.nodes[0]
            self.assertFalse(ask("upgrade", "status", at=first)["complete"])
            for upgraded, node in enumerate(cluster.nodes, 1):
                ask("drain", upgraded, at=first)
                self.assertIn("is drained", ask("drain", upgraded % 3 + 1, at=first, status=1)["error"])
                node.stop()
                node.command = [str(SERVER), *node.command[1:], *HELD]
                cluster.start()
                nodes = ask("upgrade", "status", at=first)["nodes"]
                self.assertEqual([one["version"] for one in nodes if one["old"]], [version] * (3 - upgraded))
                if upgraded < 3:
                    self.assertIn("Node 3 is old", ask("upgrade", "finalize", "--yes", at=node, status=1)["error"])
                    with node.connect() as connection:
                        wait_for(lambda: f"version={version}," in connection.info("nodes")["node3"], "its version")
            self.assertIn("--yes", ask("upgrade", "finalize", at=first, status=1)["error"])
            status = ask("upgrade", "status", at=first)
            self.assertEqual((status["cluster_level"], status["complete"]), (FLOOR, False))
            finalized = ask("upgrade", "finalize", "--yes", "--timeout", 20, at=first)
            self.assertGreater(finalized["cluster_level"], FLOOR)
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

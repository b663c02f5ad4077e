"""A line of a replicated setting or of a user that is added, changed or removed between two starts."""

import platform
import random
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SERVER, wait_for  # noqa: E402
from configured import Configured  # noqa: E402
from released.test_released import FLOOR, LONG, RELEASES, unpack_server  # noqa: E402

ALL = "~* &* +@all"
LOGINS = [("one",), ("two",), ("admin", "root")]
PORTS = ("main", "unix", "proxy", "proxy unix")


class Case(unittest.TestCase):
    def cluster(self, size=1, lines=(), **options):
        return self.enterContext(Configured(size, lines, LOGINS, **options))

    def assert_never_open(self, cluster, node, *lines):
        """Starts the node while strangers try all its ports, until each of them demands a password."""
        node.stop()
        node.write(*lines)
        node.start()

        def locked():
            replies = [node.unauthenticated_replies(kind) for kind in PORTS]
            self.assertEqual([reply for pair in replies for reply in pair if not reply.is_error], [])
            return all(pair and pair[0].value.startswith(b"NOAUTH") for pair in replies)
        wait_for(locked, "NOAUTH at every port", 60, step=0)
        wait_for(lambda: not any(other.admits() for other in cluster.nodes), "a password on all nodes")


class OneNode(Case):
    def test_a_password_is_added_changed_and_removed(self):
        cluster = self.cluster()
        node, = cluster.nodes
        self.assert_never_open(cluster, node, "requirepass one")
        self.assertTrue(node.admits("one"))
        cluster.restart(node, "requirepass two")
        self.assertEqual((node.admits("one"), node.admits("two"), node.value("requirepass")), (False, True, "two"))
        cluster.restart(node)
        node.wait_log('CONFIG SET requirepass ""')
        self.assertFalse(node.admits())
        self.assertNotRegex(node.log.read_text(), r"requirepass'? (one|two)")

    def test_config_set_outlasts_a_restart_with_the_same_file(self):
        lines = ("requirepass one", "maxmemory 100mb")
        cluster = self.cluster(lines=lines)
        node, = cluster.nodes
        node.ask("CONFIG", "SET", "requirepass", "two", "maxmemory", "200mb", "maxmemory-policy", "allkeys-lru")
        for _ in range(2):
            cluster.restart(node, *lines)
            node.wait_log("CONFIG SET maxmemory 104857600")
            node.wait_log("CONFIG SET requirepass <password>")
            self.assertEqual((node.admits("one"), node.value("maxmemory")), (False, "209715200"))
            self.assertEqual(node.value("maxmemory-policy"), "allkeys-lru")
            node.ask("SAVE")

    def test_a_cleared_password_returns_unless_the_file_was_rewritten(self):
        cluster = self.cluster(lines=["requirepass one"])
        node, = cluster.nodes
        node.ask("CONFIG", "SET", "requirepass", "")
        self.assert_never_open(cluster, node, "requirepass one")
        node.ask("CONFIG", "SET", "requirepass", "")
        node.ask("CONFIG", "REWRITE")
        node.stop()
        cluster.start()
        self.assertTrue(node.admits())

    def test_a_rewritten_line_is_no_change(self):
        cluster = self.cluster(lines=["maxmemory 100mb", "hll-sparse-max-bytes 1"])
        node, = cluster.nodes
        node.command += ["--hll-sparse-max-bytes", "2"]
        node.stop()
        cluster.start()
        self.assertEqual(node.value("hll-sparse-max-bytes"), "2")
        node.ask("CONFIG", "SET", "maxmemory", "200000000", "hll-sparse-max-bytes", "3")
        node.ask("CONFIG", "REWRITE")
        self.assertIn("\nmaxmemory 200000000\n", node.file.read_text())
        node.ask("CONFIG", "SET", "maxmemory", "300000000")
        node.kill()
        cluster.start()
        self.assertEqual((node.value("maxmemory"), node.value("hll-sparse-max-bytes")), ("300000000", "3"))

    def test_user_lines(self):
        cluster = self.cluster(lines=["user kept on >a +ping", "user edited on >a +ping", "user gone on >a +ping"])
        node, = cluster.nodes
        node.ask("ACL", "SETUSER", "kept", ">b")
        node.ask("ACL", "SETUSER", "unlisted", "on", ">a")
        lines = ["user kept on >a +ping", "user edited on >b +ping", f"user admin on >root {ALL}"]
        self.assert_never_open(cluster, node, *lines, "user default off")
        logins = [("kept", "b"), ("unlisted", "a"), ("edited", "b"), ("admin", "root"), ("edited", "a"), ("gone", "a")]
        self.assertEqual([node.admits(*login) for login in logins], [True] * 4 + [False] * 2)
        node.wait_log("ACL SETUSER kept reset")
        cluster.restart(node, *lines)
        node.wait_log("ACL SETUSER default on nopass")
        self.assertFalse(node.admits())
        cluster.restart(node, *lines, f"user default on >one {ALL}")
        cluster.restart(node, *lines, "requirepass two")
        self.assertEqual((node.admits("one"), node.admits("two")), (False, True))

    def test_an_acl_file(self):
        cluster = self.cluster()
        node, = cluster.nodes
        users = node.directory / "users.acl"
        users.write_text("user app on >a +ping\n")
        cluster.restart(node, "aclfile users.acl")
        self.assertTrue(node.admits("app", "a"))
        for command, password in (("LOAD", "c"), ("SAVE", "d")):  # neither makes the file count as changed
            users.write_text("user app on >b +ping\n")
            node.ask("ACL", command)
            node.ask("ACL", "SETUSER", "app", "resetpass", f">{password}")
            cluster.restart(node, "aclfile users.acl")
            self.assertTrue(node.admits("app", password))
        self.assertIn("user default on nopass", users.read_text())
        self.assert_never_open(cluster, node, "aclfile users.acl", "requirepass one")
        for text in (users.read_text(), ""):
            users.write_text(text)
            node.ask("ACL", "LOAD")
            self.assertEqual((node.admits(), node.admits("one")), (False, True))
        node.ask("ACL", "SAVE")
        cluster.restart(node, "aclfile users.acl", "requirepass two")
        node.wait_log("the line 'user default' takes precedence")

    def test_lines_that_a_restart_cannot_apply(self):
        cluster = self.cluster()
        node, = cluster.nodes
        with node.connect() as connection:
            connection.ask("SELECT", 15)
            connection.ask("SET", "k", "v")
        for count in (2, 64):
            cluster.restart(node, f"databases {count}", f"replicaof 127.0.0.1 {node.port}")
            node.wait_log("'databases' in this node's configuration is not in force: the cluster has 16")
            node.wait_log(f"run REPLICAOF 127.0.0.1 {node.port}")
            with node.connect() as connection:
                self.assertTrue(connection.call("SELECT", 16).is_error)
                self.assertTrue(connection.call("SWAPDB", 0, 16).is_error)
                connection.ask("SELECT", 15)
                self.assertEqual(connection.ask("GETSET", "k", "v"), b"v")

    def test_a_corrupt_record_changes_nothing(self):
        cluster = self.cluster(lines=["maxmemory 100mb"])
        node, = cluster.nodes
        node.ask("CONFIG", "SET", "maxmemory", "1")
        record = node.directory / "config-record"
        record.write_text(record.read_text().replace("maxmemory", "maxmemorz"))
        cluster.restart(node, "maxmemory 100mb")
        node.wait_log("config-record is corrupt")
        self.assertEqual(node.value("maxmemory"), "1")


class ThreeNodes(Case):
    def test_a_password_on_one_follower_then_a_rolling_change(self):
        cluster = self.cluster(3)
        self.assert_never_open(cluster, cluster.followers()[0], "requirepass one", "maxmemory 100mb")
        cluster.wait_value("maxmemory", "104857600")
        cluster.restart_all("requirepass two")
        cluster.wait_value("requirepass", "two")
        cluster.wait_value("maxmemory", "0")
        cluster.wait_equal()

    def test_a_change_waits_for_a_quorum(self):
        cluster = self.cluster(3, ["requirepass one", "election-timeout 1000"])
        node = cluster.followers()[0]
        for other in (node, *cluster.nodes):
            other.kill()
        node.write("requirepass two", "maxmemory 100mb", "election-timeout 1000", "leaderless-wait 50")
        for _ in range(2):  # the first start must not use the change up
            node.kill()
            node.start()
            wait_for(lambda: node.admits("two"), "the new password")
            self.assertFalse(node.admits("one"))
        cluster.start()
        cluster.wait_value("requirepass", "two")
        cluster.wait_value("maxmemory", "104857600")

    def test_a_joining_node(self):
        cluster = self.cluster(lines=["maxmemory 100mb"])
        with cluster.connect() as leader:
            leader.ask("SELECT", 15)
            leader.ask("SET", "k", "v")
        lines = ["maxmemory 1mb", "databases 2", "user default off", f"user admin on >root {ALL}"]
        node = cluster.joining_node()
        self.assert_never_open(cluster, node, *lines)
        node.wait_log("CONFIG SET maxmemory 1048576")
        cluster.wait_value("maxmemory", "104857600")
        cluster.wait_equal()

    def test_seeded_edits_against_a_model(self):
        """A changed line wins, a removed line takes back its own value, and otherwise the cluster's value stays."""
        defaults = {"hll-sparse-max-bytes": "3000", "stream-node-max-entries": "100", "set-max-intset-entries": "512"}
        dice, cluster = random.Random(31), self.cluster(3)
        values, files = dict(defaults), {node: {} for node in cluster.nodes}
        for _ in range(150 if LONG else 6):
            node, name = dice.choice(cluster.nodes), dice.choice(list(defaults))
            values[name] = dice.choice("123")
            node.ask("CONFIG", "SET", name, values[name])
            if dice.random() < 0.3:
                node.ask("SAVE")
            before = files[node]
            files[node] = {name: dice.choice("123") for name in defaults if dice.random() < 0.6}
            for name, default in defaults.items():
                if name in files[node] and files[node][name] != before.get(name):
                    values[name] = files[node][name]
                elif name not in files[node] and before.get(name) == values[name]:
                    values[name] = default
            cluster.restart(node, *(f"{name} {value}" for name, value in files[node].items()))
            record = node.directory / "config-record"
            wait_for(lambda: [line.split()[1] for line in record.read_text().splitlines()[1:-1]] == sorted(files[node]),
                     "the record of the lines")
            for name, value in values.items():
                cluster.wait_value(name, value)
        cluster.wait_equal()


@unittest.skipUnless(platform.machine() == "x86_64", "the released servers are for x86-64")
class Upgrade(Case):
    @classmethod
    def setUpClass(cls):
        directory = Path(tempfile.mkdtemp(prefix="released-"))
        cls.addClassCleanup(shutil.rmtree, directory)
        cls.servers = [unpack_server(release, directory) for release in RELEASES]

    def test_an_old_directory_has_no_record(self):
        for old in self.servers[:2]:  # 0.3.0 is the first release that keeps a record
            cluster = self.cluster(lines=["requirepass one"], server=old)
            node, = cluster.nodes
            cluster.restart(node, "requirepass two", "maxmemory 100mb", server=SERVER)
            node.wait_log("CONFIG SET requirepass <password>")
            node.wait_log("CONFIG SET maxmemory 104857600")
            self.assertEqual((node.admits("one"), node.value("maxmemory")), (True, "0"))

    def test_changes_reach_an_old_leader(self):
        cluster = self.cluster(3, server=self.servers[-1])
        node = cluster.followers()[0]
        node.command[0] = str(SERVER)
        self.assert_never_open(cluster, node, "requirepass one")
        wait_for(lambda: node.ask("CONFIG", "SET", "maxmemory", "1"), "CONFIG SET")
        cluster.restart(node, "requirepass two", "maxmemory 100mb", "user app on >a +ping")
        cluster.wait_value("maxmemory", "104857600")
        wait_for(lambda: all(one.admits("two") and one.admits("app", "a") for one in cluster.nodes), "both logins")
        cluster.wait_equal()

    def test_feature_level_max_allows_a_downgrade(self):
        manual = (Path(__file__).parents[3] / "docs/operate/upgrade.md").read_text()
        example, = (line.strip() for line in manual.splitlines() if line.startswith("    ") and "feature-level" in line)
        old = self.servers[-1]
        for line in example, "#! " + example:  # the second form is from the manual of 0.6.0
            cluster = self.cluster(lines=[line], server=old)
            node, = cluster.nodes
            node.stop()
            node.command[0] = str(SERVER)
            cluster.start()
            node.ask("SET", "k", "v")
            with node.connect() as connection:
                self.assertEqual(connection.info("raft")["raft_cluster_level"], str(FLOOR))
            node.ask("CONFIG", "REWRITE")
            lines = [one for one in node.file.read_text().splitlines() if "feature" in one]
            self.assertIn(lines, ([line], [example]))
            node.stop()
            node.command[0] = str(old)
            cluster.start()
            self.assertEqual(node.ask("GET", "k"), b"v")

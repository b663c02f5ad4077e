"""The import of a real Redis Cluster, whose dumps must cover all slots."""

import json
import shutil
import subprocess
import unittest

from admin.admin_tool import ask, run
from cluster import SERVER, Cluster, RedisServer, wait_for
from shards import sharded
from shards.routing import pipeline, slot_of

KEYS = 3000
RANGES = ((0, 5460), (5461, 10922), (10923, 16383))


class RedisCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        options = ("--cluster-enabled", "yes", "--repl-diskless-sync-delay", 0)
        cls.masters = [cls.enterClassContext(RedisServer(*options)) for _ in RANGES]
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.node, = cls.cluster.nodes
        for epoch, (master, slots) in enumerate(zip(cls.masters, RANGES), 1):
            sharded.ask(master, "CLUSTER", "SET-CONFIG-EPOCH", epoch)
            sharded.ask(master, "CLUSTER", "ADDSLOTSRANGE", *slots)
        for i, master in enumerate(cls.masters):
            sharded.ask(master, "CLUSTER", "MEET", "127.0.0.1", cls.masters[i - 1].port)
        for master in cls.masters:
            wait_for(lambda: sharded.cluster_info(master)["cluster_state"] == "ok", "a Redis Cluster")
        cls.small = cls.back_up("small", ["a", "b"])
        cls.large = cls.back_up("large", [f"key:{number}" for number in range(KEYS - 2)])
        cls.changed = cls.back_up("changed", ["another"])

    @classmethod
    def back_up(cls, name, keys):
        """Adds the keys, and returns the dumps that redis-cli then fetches, in the order of the masters."""
        for master, (first, last) in zip(cls.masters, RANGES):
            with master.connect() as connection:
                pipeline(connection, [("SET", key, 1) for key in keys if first <= slot_of(key) <= last])
        directory = cls.cluster.directory / name
        directory.mkdir()
        subprocess.run(["redis-cli", "--cluster", "backup", f"127.0.0.1:{cls.masters[0].port}", directory],
                       check=True, capture_output=True, timeout=60)
        return [next(directory.glob(f"*-{master.port}-*.rdb")) for master in cls.masters]

    def setUp(self):
        sharded.ask(self.node, "FLUSHALL")
        self.directory = self.cluster.directory / self.id()
        self.directory.mkdir()

    def renamed(self, *dumps):
        return [shutil.copy(dump, self.directory / f"{i}.rdb") for i, dump in enumerate(dumps)]

    def assert_refused(self, reason, *files):
        self.assertIn(reason, ask("import", *files, at=self.node, status=1)["error"])
        self.assertEqual(sharded.ask(self.node, "DBSIZE"), 0)

    def assert_imported(self, keys, *words):
        self.assertEqual(ask("import", *words, at=self.node)["keys"], keys)
        self.assertEqual(sharded.ask(self.node, "DBSIZE"), keys)
        sharded.ask(self.node, "FLUSHALL")

    def test_the_list_of_nodes_reveals_a_missing_dump_however_few_keys_there_are(self):
        for dumps, keys in ((self.large, KEYS), (self.small, 2)):
            self.assert_imported(keys, dumps[0].parent)
            self.assert_refused(f"127.0.0.1:{self.masters[1].port} (slots 5461-10922)", dumps[0], dumps[2])
        shutil.copy(self.small[0].with_name("nodes.json"), self.directory)
        self.renamed(*self.small[1:])
        self.assert_refused("there is no dump of the master", self.directory)  # the empty dump may be of either
        self.renamed(*self.small)
        self.assert_imported(2, self.directory)

    def test_a_master_that_was_down_during_the_backup_is_missing(self):
        nodes = json.loads(self.small[0].with_name("nodes.json").read_text())
        (self.directory / "nodes.json").write_text(json.dumps([one for one in nodes if one["slots"][0][0] != 0]))
        self.renamed(*self.small[1:])
        self.assert_refused("lists no master for the slots 0-5460", self.directory)

    def test_without_the_list_the_keys_reveal_it(self):
        first, second, third = self.renamed(*self.large)
        for files in ((first, third), (second,), (first, second, second)):
            self.assert_refused("a master's dump is missing", *files)
        old_form = [SERVER, "--import", first, f"127.0.0.1:{self.node.port}"]
        self.assertEqual(subprocess.run(old_form, capture_output=True, timeout=60).returncode, 1)
        self.assert_imported(KEYS, first, second, third)
        self.assert_imported(2, *self.renamed(*self.small))
        self.assertIn("too few keys", run("import", *self.renamed(*self.small[1:]), at=self.node)[1])

    def test_a_partial_import_must_be_asked_for(self):
        for dump in self.large:
            ask("import", dump, "--partial", "--yes", at=self.node)
        self.assertEqual(sharded.ask(self.node, "DBSIZE"), KEYS)

    def test_two_dumps_of_one_master_must_be_equal(self):
        self.assert_imported(KEYS, *self.renamed(*self.large, self.large[1]))
        changed = next(dump for dump, (first, last) in zip(self.changed, RANGES) if first <= slot_of("another") <= last)
        self.assert_refused("different dumps of the same master", *self.renamed(*self.large, changed))

    def test_migrate_refuses_one_node(self):
        error = ask("migrate", f"127.0.0.1:{self.masters[0].port}", "--yes", at=self.node, status=1)["error"]
        self.assertIn("redraft-admin import", error)
        self.assertEqual(sharded.ask(self.node, "SET", "still", "writable"), b"OK")


if __name__ == "__main__":
    unittest.main()

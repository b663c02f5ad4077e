"""Clusters that were restored or recovered from each other, beside their sources in one archive and one backup file."""

import platform
import re
import shutil
import subprocess
import unittest

from backup.kit import tool
from cluster import SERVER, wait_for
from disasters.archived import Archiving, WithRestores, clock_ms
from disasters.waiting_groups import WAIT, addresses
from released.test_released import unpack_server
from shards.sharded import ask


class Generations(WithRestores):
    def setUp(self):
        self.cluster = self.enterContext(Archiving(0))
        self.node, = self.cluster.start_group()
        self.archive = self.cluster.archive

    def write(self, value):
        """Returns a time at which the key has this value, and later writes have not begun."""
        ask(self.node, "SET", "key", value)
        moment = clock_ms(self.node) + 5
        wait_for(lambda: clock_ms(self.node) > moment + 5, "later time")
        return moment

    def restore(self, *words):
        """Replaces the cluster by one that is restored from `words`."""
        self.node.stop()
        shutil.rmtree(self.node.directory)
        self.admin("restore", *words, "--dir", self.node.directory)
        self.start()

    def recover(self):
        self.node.stop()
        self.admin("recover", self.node.directory, "--yes")
        self.start()

    def start(self):
        self.node.start()
        self.cluster.leader([self.node])

    def value_in(self, *words):
        with self.restored(*words) as cluster:
            return cluster.call("GET", "key").decode()

    def index_of(self, value):
        return re.search(rf"(?m)^(\d+) .* SET key {value}$", self.admin("log", self.archive))[1]


class OneArchive(Generations):
    def test_each_tool_chooses_the_newest_of_several_restores(self):
        first, second = self.write("first"), self.write("second")
        self.write("third")
        self.restore(self.archive, "--to-time", first)
        self.write("abandoned")
        self.restore(self.archive, "--to-time", first)
        self.admin("-p", self.node.port, "backup", backup := self.new_path())
        self.restore(backup)
        for value in ("one", "two", "newest", "mistake"):
            self.write(value)
        self.node.stop()
        self.assertEqual(self.admin("verify", "--restore", self.archive).count("need --cluster"), 3)
        self.assertEqual(tool("--check", self.archive).returncode, 0)
        self.assertIn(b"SET key newest", tool("--dump-log", self.archive).stdout)
        self.assertEqual(self.value_in(self.archive), "mistake")
        self.assertEqual(self.value_in(self.archive, "--to-index", self.index_of("newest")), "newest")
        self.assertEqual(self.value_in(self.archive, "--to-time", first), "first")
        # At that time, the first cluster had another state than the restored ones.
        listed = self.assert_refused("several clusters", self.archive, "--to-time", second, status=2)
        oldest = min(re.findall(r"Cluster (\w+)\n.*until (\S+)", listed), key=lambda found: found[1])[0]
        self.assertEqual(self.value_in(self.archive, "--to-time", second, "--cluster", oldest), "second")

    def test_a_recovered_group_wins_although_the_old_one_returns(self):
        before = self.write("before")
        self.node.stop()
        old = shutil.copytree(self.node.directory, self.new_path())
        self.recover()
        after = self.write("after")
        self.write("newest")
        self.node.stop()
        shutil.rmtree(self.node.directory)
        old.rename(self.node.directory)
        self.start()
        self.write("stale")
        self.node.stop()
        self.assertEqual([self.value_in(self.archive, *target) for target in
                          ((), ("--to-time", before), ("--to-time", after))], ["newest", "before", "after"])

    def test_an_unrelated_cluster_must_be_chosen(self):
        self.write("first")
        self.node.stop()
        shutil.rmtree(self.node.directory)
        self.start()
        self.node.stop()
        self.assert_refused("several clusters", self.archive, status=2)

    def test_a_copy_that_runs_beside_its_source_must_be_chosen(self):
        self.node.stop()
        self.node.command += ["--archive-interval", "3600"]
        self.start()
        self.admin("-p", self.node.port, "backup", backup := self.new_path())
        with self.restored(backup, options=("--archive-dir", self.archive)) as copy:
            self.write("original")
            self.node.stop()
            copy.call("SET", "key", "copy")
            copy.nodes[0].stop()
        self.assert_refused("several clusters", self.archive, status=2)

    def test_a_cluster_that_has_shrunk_to_one_shard(self):
        other, = self.cluster.add_shard()
        self.admin("-p", self.node.port, "shard", "remove", 2, "--yes")
        other.stop()
        self.admin("-p", self.node.port, "backup", backup := self.new_path(".backup"))
        for replace, value in ((lambda: self.restore(backup), "restored"), (self.recover, "recovered")):
            replace()
            self.write(value)
            self.node.stop()
            self.assertEqual(self.value_in(self.archive), value)
        node, = self.cluster.start_group(1, *WAIT, wait=False)
        self.admin("restore", backup, "--nodes", addresses(node), "--yes", "--timeout", 20)


class OneBackupFile(Generations):
    def back_up(self, path, *words, node=None):
        self.admin("-p", (node or self.node).port, "backup", path, *words)

    def assert_kept(self, path, node):
        """An empty cluster is refused. Another one's backup leaves the old one beside it."""
        def contents(folder):
            return {file.relative_to(folder): file.read_bytes()
                    for file in (folder.iterdir() if folder.is_dir() else [folder])}

        def namesakes():
            return set(path.parent.glob(f"*{path.name}*"))
        before, names = contents(path), namesakes()
        if not any(ask(leader, "DBSIZE") for leader in (self.cluster.leaders() if node is self.node else [node])):
            self.assertRegex(self.admin("-p", node.port, "backup", path, "--yes", status=1),
                             "another cluster.*--replace")
            self.assertEqual(tool("--backup", f"127.0.0.1:{node.port}", path).returncode, 1)
            self.assertEqual((contents(path), namesakes()), (before, names))
            return
        output = self.admin("-p", node.port, "backup", path)
        kept, = namesakes() - names
        self.assertIn(str(kept), output)
        self.assertEqual(contents(kept), before)
        self.assertNotEqual(contents(path), before)
        self.admin("verify", kept)

    def test_no_form_of_backup_is_replaced_by_another_cluster(self):
        single, stream, directory = self.new_path(".one"), self.new_path(".stream"), self.new_path("-shards")
        self.back_up(single)
        shutil.copy(single, stream)
        self.cluster.add_shard()
        for path in (stream, stream, directory, directory):
            self.back_up(path)
        (link := self.new_path(".link")).symlink_to(single)
        with Archiving(0) as other:
            node, = other.start_group()
            for path in (single, link, stream):
                self.assert_kept(path, node)
            other.add_shard()
            for path in (single, stream, directory):
                self.assert_kept(path, node)
            self.back_up(directory, "--replace", node=node)
            self.assertEqual(tool("--backup", f"127.0.0.1:{node.port}", single, "--replace").returncode, 0)
        for path in (single, directory):
            self.assert_kept(path, self.node)

    @unittest.skipUnless(platform.machine() == "x86_64", "the released servers are for x86-64")
    def test_the_backups_of_earlier_releases(self):
        for release in ("e6c4ab9", "80f68a09"):
            with self.subTest(release), Archiving(0) as old:
                node, = old.start_group(server=unpack_server(release, old.directory))
                subprocess.run([node.command[0], "--backup", f"127.0.0.1:{node.port}", path := self.new_path(".old")],
                               check=True, capture_output=True)
                self.assert_kept(path, self.node)
                node.stop()
                node.command[0] = str(SERVER)
                node.start()
                self.back_up(path, node=old.leader([node]))

    def test_a_file_that_is_no_backup_is_replaced(self):
        self.back_up(path := self.new_path())
        for content in (b"", b"notes", path.read_bytes()[:-9]):
            path.write_bytes(content)
            self.back_up(path)

    def test_a_successor_replaces_the_backups_whose_data_it_has(self):
        older, source, newer = (self.new_path(".backup") for _ in range(3))
        for path in (older, source, newer):
            self.write(path.name)
            self.back_up(path)
        self.restore(source)
        self.assert_kept(newer, self.node)
        for path in (older, source):
            self.back_up(path)
        self.recover()
        self.back_up(source)

    def test_a_cluster_with_keys_keeps_each_form_of_backup_beside_its_own(self):
        single, stream, directory = self.new_path(".one"), self.new_path(".stream"), self.new_path("-shards")
        with Archiving(0) as other:
            node, = other.start_group()
            self.back_up(single, node=node)
            other.add_shard()
            for path in (stream, directory):
                self.back_up(path, node=node)
        self.write("value")
        self.assert_kept(single, self.node)
        self.cluster.add_shard()
        for path in (stream, directory):
            self.assert_kept(path, self.node)

    def test_restored_shards_replace_their_source(self):
        self.cluster.add_shard()
        self.back_up(backup := self.new_path())
        with self.restored(backup) as restored:
            self.back_up(backup, node=restored.nodes[0])
        self.assert_kept(backup, self.node)

"""The verdicts of backup, restore and verify on the archives and backups of several shards, whole and damaged."""

import json
import os
import re
import shutil
import subprocess
import unittest

from cluster import ADMIN, SERVER, SLOWDOWN, wait_for
from disasters.archived import Archiving, WithRestores, archived_until_ms, clock_ms, cut_archive, time_ms
from shards.sharded import ask, call

LARGE = bytes(range(256)) * 6000  # more than one log entry holds


def flip(content, position):
    return content[:position] + bytes([content[position] ^ 1]) + content[position + 1:]


class Sources(WithRestores):
    """One history: a cluster grows from one shard to three, and the keys `keys`, one on each, get the values "old",
    "new" and none. `early` has copies of the archive folders from the time of "old"."""

    @classmethod
    def setUpClass(cls):
        cluster = cls.cluster = cls.enterClassContext(Archiving(0))
        first, = cluster.start_group(1, "--cluster-enabled", "yes")
        ask(first, "SET", "first", "alone")
        cls.alone_ms = cls.moment()
        cls.cron_file = cluster.directory / "nightly"
        subprocess.run([ADMIN, "-p", str(first.port), "backup", cls.cron_file], check=True, capture_output=True)
        cluster.add_shard()
        cluster.add_shard()
        ask(first, "CLUSTER", "REBALANCE")
        cluster.wait_until_moved()
        cls.keys = [cluster.new_key(position) for position in range(3)]
        cls.set_all("old")
        cls.old_ms = cls.moment()
        cluster.wait_archived()
        cls.early = [cluster.copy_folder(node, cluster.directory / "early") for node in cluster.nodes]
        wait_for(lambda: clock_ms(first) > archived_until_ms(cls.early[2]) + 50, "later time")
        ask(first, "ACL", "SETUSER", "later")
        cls.set_all("new")
        ask(cluster.nodes[1], "SAVE")
        cls.stream = subprocess.run([ADMIN, "-p", str(first.port), "backup", "-"], check=True,
                                    capture_output=True).stdout
        cls.new_ms = cls.moment()
        cluster.call("DEL", *cls.keys)
        cls.late_ms = cls.moment()
        cluster.wait_archived()
        cls.folders = [cluster.copy_folder(node, cluster.directory / "whole") for node in cluster.nodes]
        cls.whole = cluster.directory / "whole"

    @classmethod
    def set_all(cls, value):
        cls.cluster.call("MSET", *(word for key in cls.keys for word in (key, value)))
        cls.cluster.call("MGET", *cls.keys)

    @classmethod
    def moment(cls):
        """Returns a time that is well apart from all earlier and later writes."""
        node = cls.cluster.nodes[0]
        moment = clock_ms(node) + 50
        wait_for(lambda: clock_ms(node) > moment + 50, "later time")
        return moment

    def assert_values(self, cluster, value):
        self.assertEqual(cluster.call("MGET", *self.keys), [value] * 3, getattr(cluster, "plan", ""))

    def assert_damaged(self, message, *paths, stdin=b""):
        self.assertRegex(self.admin("verify", *paths, status=4, stdin=stdin), f"(?s)DAMAGED .*{message}.*\nDamaged")

    def damaged_copy(self):
        """Returns a copy of all archives, and the folder of shard 3 in it."""
        copy = shutil.copytree(self.whole, self.new_path())
        return copy, copy / self.folders[2].name

    # ---- Archives

    def test_folders_name_their_shard_and_one_alone_is_not_the_cluster(self):
        for number, folder in enumerate(self.folders, 1):
            self.assertEqual([path.name for path in folder.glob("shard*")], [f"shard-{number}.txt"])
        self.assertIn("only shard 2 of", self.admin("verify", self.folders[1]))
        self.assertIn("Warning: this is only shard 2 of",
                      self.admin("restore", self.folders[1], "--dir", self.new_path()))
        self.assert_refused("only shard 2 of", self.folders[1], "--shard", 2, status=2)

    def test_a_missing_shard(self):
        for lacking in range(3):
            others = [folder for folder in self.folders if folder != self.folders[lacking]]
            self.assert_refused(f"archive of shard {lacking + 1} is missing", *others, status=4)
            self.assert_damaged(f"archive of shard {lacking + 1} is missing", *others)

    def test_an_archive_that_ends_early_takes_all_shards_back(self):
        for stale in (0, 2):
            folders = [self.early[shard] if shard == stale else self.folders[shard] for shard in range(3)]
            with self.restored(*folders) as cluster:
                self.assert_values(cluster, b"old")
                self.assertRegex(cluster.plan, f"(?s)archive of shard {stale + 1} ends there.*entries are left out")
                self.assertEqual([ask(node, "ACL", "USERS") for node in cluster.nodes], [[b"default"]] * 3)
        self.assert_refused("shard 3 cannot be restored to that point", *folders, "--to-time", self.late_ms, status=2)

    def test_archives_whose_ends_are_far_apart_are_damaged(self):
        copy, folder = self.damaged_copy()
        cut_archive(folder, b"no entry has this", archived_until_ms(folder) + 60_000)
        self.assert_damaged("cannot be restored beyond", copy)

    def test_the_longest_archive_of_a_shard_is_used(self):
        with self.restored(self.early[0].parent, self.whole, "--to-time", self.new_ms) as cluster:
            self.assert_values(cluster, b"new")

    def test_the_verified_range_is_restorable_and_nothing_beyond_it(self):
        (first, last), = re.findall(r"All shards together: restorable from (\S+) to (\S+)",
                                    self.admin("verify", self.whole))
        for moment in (first, last):
            self.admin("restore", self.whole, "--to-time", moment, "--dir", self.new_path())
        self.assert_refused("no instant", self.whole, "--to-time", time_ms(first) - 5000, status=2)
        self.assert_refused("cannot be restored", self.whole, "--to-time", time_ms(last) + 60_000, status=2)
        self.assertIn("The restored nodes have 1 key", self.admin("verify", "--restore", self.whole))

    def test_a_time_before_the_first_shard_joined(self):
        with self.restored(self.whole, "--to-time", self.alone_ms) as cluster:
            self.assertEqual((len(cluster.nodes), cluster.call("GET", "first")), (1, b"alone"))

    def test_the_instant_before_a_mistake_in_any_shards_log(self):
        found = json.loads(self.admin("log", self.whole, "--command", "del", "--json"))["entries"]
        for entry in found:
            with self.restored(self.whole, "--to-index", f"{entry['shard']}:{entry['index'] - 1}") as cluster:
                self.assert_values(cluster, b"new")
        self.assertEqual([entry["shard"] for entry in found], [1, 2, 3])
        self.assert_refused("SHARD:INDEX", self.whole, "--to-index", 5, status=2)

    def test_each_machine_restores_its_shard_of_the_same_instant(self):
        directories = [self.new_path() for _ in range(4)]
        for shard, directory in zip((1, 2, 3), directories):
            self.admin("restore", self.whole, "--to-time", self.old_ms, "--shard", shard, "--dir", directory)
        self.admin("restore", self.whole, "--shard", 3, "--dir", directories[3])
        with self.started(directories[:3]) as cluster, self.started(directories[3:], whole=False) as other:
            self.assert_values(cluster, b"old")
            self.assertRegex(call(other.nodes[0], "CLUSTER", "MEET", "127.0.0.1", cluster.nodes[0].port), "^-ERR")

    def test_a_lost_or_corrupt_file_is_not_passed_over(self):
        for spoil in (lambda file: file.unlink(), lambda file: file.write_bytes(flip(file.read_bytes(), 30))):
            copy, folder = self.damaged_copy()
            spoil(max(folder.glob("*.wal")))
            self.assert_damaged(folder.name, copy)
            advice = re.search(r"--to-time (\S+)", self.assert_refused(folder.name, copy, status=4))[1]
            self.admin("restore", copy, "--to-time", advice, "--dir", self.new_path())
            self.assertIn("Warning: ", self.admin("restore", copy, self.folders[2], "--dir", self.new_path()))

    def test_a_gap_in_one_shard_is_a_gap_of_the_cluster(self):
        copy, _ = self.damaged_copy()
        folder = copy / self.folders[1].name
        for file in folder.glob("*.wal"):
            if (self.early[1] / file.name).exists():
                file.unlink()
        self.assert_refused("shard 2 had slots .* begins later", copy, "--to-time", self.old_ms, status=2)
        (first, last), = re.findall(r"together: restorable from (\S+) to (\S+)", self.admin("verify", copy, status=4))
        self.assertTrue(self.old_ms < time_ms(first) and self.late_ms <= time_ms(last), (first, last))
        self.admin("restore", copy, "--to-time", first, "--dir", self.new_path())

    def test_a_restored_cluster_in_the_same_archive_directory(self):
        copy, _ = self.damaged_copy()
        options = ("--archive-dir", copy, "--archive-interval", 1)
        with self.restored(copy, "--to-time", self.old_ms, options=options) as cluster:
            cluster.call("MSET", *(word for key in self.keys for word in (key, "again")))
            cluster.wait_archived()
        old_id = re.search(r"Archives of cluster (\w+)", cluster.plan)[1]
        with self.restored(copy) as cluster:
            self.assert_values(cluster, b"again")
        self.assert_refused(f"(?s)several clusters.*Cluster {old_id}\n  shard 1", copy, "--to-time", self.new_ms,
                            status=2)
        with self.restored(copy, "--to-time", self.new_ms, "--cluster", old_id) as cluster:
            self.assert_values(cluster, b"new")

    def test_two_restores_of_one_instant_in_the_same_archive_directory(self):
        archive, moments = self.new_path(), []
        options = ("--archive-dir", archive, "--archive-interval", 1)
        for _ in range(2):
            with self.restored(self.whole, "--to-time", self.old_ms, options=options) as cluster:
                moments.append(clock_ms(cluster.nodes[0]))
                cluster.wait_archived()
        self.assert_refused("two histories", archive, "--to-time", moments[0], status=2)
        self.admin("restore", archive, "--dir", self.new_path())

    def test_a_restore_is_repeated_after_an_interruption_but_replaces_nothing(self):
        target = self.new_path()
        (target / "shard-2.restoring/wal").mkdir(parents=True)
        self.admin("restore", self.whole, "--dir", target)
        self.assertEqual(sorted(path.name for path in target.iterdir()), ["shard-1", "shard-2", "shard-3"])
        self.assertIn("already has shard-1", self.admin("restore", self.whole, "--dir", target, status=2))

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_root_gives_each_shard_to_the_owner_of_its_directory(self):
        target = self.new_path()
        (target / "shard-2").mkdir(parents=True)
        os.chown(target, 1234, 1234)
        os.chown(target / "shard-2", 1235, 1235)
        self.admin("restore", self.whole, "--dir", target)
        owners = [{path.stat().st_uid for path in (shard, *shard.rglob("*"))} for shard in sorted(target.iterdir())]
        self.assertEqual(owners, [{1234}, {1235}, {1234}])

    # ---- One stream

    def test_the_backup_file_from_before_the_shards_gets_all_of_them(self):
        self.assertIn("3 shards", self.admin("-p", self.cluster.nodes[1].port, "backup", self.cron_file))
        self.assertTrue(self.cron_file.is_file())
        self.assertRegex(self.admin("verify", "--restore", self.cron_file), "(?s)3 shards.*Sound.*have 1 key")

    def test_a_stream_is_restored_and_verified_from_standard_input(self):
        self.assertRegex(self.admin("verify", "--restore", "-", stdin=self.stream), "(?s)Sound.*have 4 keys")
        with self.restored("-", stdin=self.stream) as cluster:
            self.assert_values(cluster, b"new")

    def test_a_truncated_or_corrupt_stream(self):
        stream = self.stream
        boundaries = [found.start() for found in re.finditer(rb"RDRFTSNP|redraft-backup 1\n|end 0", stream)]
        self.assertEqual(len(boundaries), 5)
        for broken in (*(stream[:size] for size in (0, 10, *boundaries, len(stream) - 1)), stream + b"\n", stream * 2,
                       stream[:boundaries[1]] + stream[boundaries[2]:], stream[boundaries[0]:], flip(stream, 23),
                       *(flip(stream, position + 9) for position in boundaries), flip(stream, boundaries[3] - 70)):
            self.assert_damaged("", "-", stdin=broken)
            self.assert_refused("Restore failed", "-", stdin=broken, status=4)

    def test_a_backup_that_cannot_be_written_fails(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([SERVER, "--backup", f"127.0.0.1:{self.cluster.nodes[0].port}", "-"], stdout=full,
                                  stderr=subprocess.PIPE, text=True, timeout=60 * SLOWDOWN)
        self.assertEqual(done.returncode, 1)
        self.assertNotIn("complete", done.stderr)

    def test_the_backup_of_one_shard_says_so(self):
        file = self.new_path()
        self.admin("-p", self.cluster.nodes[2].port, "backup", file, "--single-shard")
        self.assertIn("only shard 3 of", self.admin("verify", file))
        self.assertIn("Warning: this is only shard 3 of", self.admin("restore", file, "--dir", self.new_path()))


class InFlight(WithRestores):
    def test_decided_commands_and_moves_are_completed_and_others_dropped(self):
        """The participant's archive ends before its Lock or Unlock, but claims to be as new as the coordinator's."""
        cluster = self.cluster = self.enterContext(Archiving(2))
        source, target, moved = cluster.new_key(0), cluster.new_key(1), cluster.new_key(0)
        cluster.call("MSET", source, LARGE, moved, "moved")
        cluster.wait_archived()
        cluster.call("RENAME", source, target)
        cluster.move(moved, 1)
        cluster.wait_archived()
        folders = [cluster.folder(node) for node in cluster.nodes]
        cluster.destroy()
        for step, number, renamed, owner in ((b"\x04lock", 0, False, 0), (b"\x06unlock", 0, True, 0),
                                             (b"\x06import", -1, True, 0), (b"\x06unlock", -1, True, 1)):
            copy = shutil.copytree(folders[1], self.new_path())
            cut_archive(copy, step, archived_until_ms(folders[0]), number)
            with self.subTest(step=step, number=number), self.restored(folders[0], copy) as restored:
                self.assertTrue("are completed: 1" in restored.plan or step != b"\x06unlock", restored.plan)
                values = restored.call("MGET", source, target, moved)
                self.assertTrue(values == [*((None, LARGE) if renamed else (LARGE, None)), b"moved"], restored.plan)
                self.assertTrue(owner == 0 or restored.position_of(moved) == 1)


class Reattached(WithRestores):
    @unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "the cluster waits for the lost shard")
    def test_a_shard_that_went_back_alone_is_taken_from_the_group_of_that_time(self):
        cluster = self.cluster = self.enterContext(Archiving(2))
        first, second = cluster.nodes
        keys, backup = [cluster.new_key(0), cluster.new_key(1)], self.new_path()
        self.admin("-p", first.port, "backup", backup)
        cluster.call("MSET", keys[0], "lost", keys[1], "lost")
        cluster.call("MGET", *keys)
        before_ms = clock_ms(first) + 100
        wait_for(lambda: all(archived_until_ms(cluster.folder(node)) > before_ms + 100 for node in cluster.nodes),
                 "archives")
        second.kill()
        shutil.rmtree(second.directory)
        self.admin("restore", backup / "shard-2", "--dir", second.directory)
        second.start()
        wait_for(lambda: ask(second, "CLUSTER", "MEET", "127.0.0.1", first.port), "reattachment", 60)
        wait_for(lambda: cluster.call("MSET", keys[0], "after", keys[1], "after") == b"OK", "write", 60)
        cluster.call("MGET", *keys)
        cluster.wait_archived()
        cluster.destroy()
        for target, value in (((), b"after"), (("--to-time", before_ms), b"lost")):
            with self.restored(cluster.archive, *target) as restored:
                self.assertEqual(restored.call("MGET", *keys), [value] * 2, restored.plan)

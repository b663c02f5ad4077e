"""Restores random points in time of a busy cluster from a node's archive, and checks that corrupt or missing files are
named."""

import os
import random
import shutil
import sys
import tempfile
import unittest
from datetime import datetime, timezone
from pathlib import Path

from cluster import Cluster, fresh_seed, wait_for

sys.path.insert(0, str(Path(__file__).resolve().parent))

from kit import Load, Restored, archive_info, tool  # noqa: E402

LONG = bool(os.environ.get("REDRAFT_LONG"))
SMALL_LOG = ("--snapshot-log-bytes", "1mb", "--snapshot-tail-bytes", "1mb", "--log-segment-size", "2mb",
             "--snapshot-log-entries", "3000", "--archive-interval", "1")


class Archive(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """Creates one archive with several snapshots and many log files, and records points in time for the tests."""
        cls.folder = Path(tempfile.mkdtemp(prefix="redraft-archive-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.whole = cls.folder / "archive"
        with Cluster(3, options=SMALL_LOG) as cluster:
            cls.archiving = cluster.nodes[1]
            cls.archiving.stop()
            cls.archiving.command += ["--archive-dir", str(cls.whole)]
            cluster.start()
            cls.moments = cls.write(cluster)
            cls.end = cluster.wait_equal()
            cls.archiving.wait_archived()
            cls.archiving.stop()  # the cluster's teardown sends a second signal, which aborts the last pass

    @classmethod
    def write(cls, cluster):
        moments = []
        with Load(cluster) as load:
            def more(before):
                return load.moment()[0] > before + 1500
            for _ in range(30 if LONG else 8):
                wait_for(lambda before=load.moment()[0]: more(before), "writes", 60)
                moments.append(load.moment())
                if len(moments) == 4:
                    cls.time_ms, cls.then = load.time()
                if len(moments) % 3 == 0:
                    load.hand_over(cluster)
        return moments

    def setUp(self):
        self.archive = self.folder / "damaged"
        self.directory = self.folder / "data"
        for path in (self.archive, self.directory):
            self.addCleanup(shutil.rmtree, path, True)

    def files(self, pattern):
        return sorted(self.archive.glob("*/" + pattern))

    def test_archive_is_sound_and_has_several_snapshots_and_log_files(self):
        done = tool("--check", self.whole)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertGreater(done.stdout.count(b"Snapshot"), 1)
        self.assertGreater(len(list(self.whole.glob("*/*.wal"))), 3)
        self.assertEqual(list(self.whole.glob("*/*.tmp")), [])

    def test_restore_to_an_index(self):
        for index, digest in random.Random(fresh_seed()).sample(self.moments, 4):
            with self.subTest(index=index), Restored(self.whole, "--to-index", str(index)) as restored:
                self.assertEqual(restored.digest(), digest)
        with Restored(self.whole) as restored:
            self.assertEqual(restored.digest(), self.end)

    def test_restore_to_a_time(self):
        for time_ms in (self.time_ms, datetime.fromtimestamp(self.time_ms // 1000, timezone.utc)):
            text = time_ms.strftime("%Y-%m-%dT%H:%M:%SZ") if isinstance(time_ms, datetime) else str(time_ms)
            with Restored(self.whole, "--to-time", text) as restored:
                if text == str(self.time_ms):
                    self.assertEqual(restored.digest(), self.then)
        for early in ("5", "1970-01-01T00:00:05Z"):
            done = tool("--restore", self.whole, "--dir", self.directory, "--to-time", early)
            self.assertNotEqual(done.returncode, 0, done.stdout)

    def test_corrupt_or_missing_files_are_named(self):
        choose = random.Random(3)
        for change in ("flip", "cut", "remove"):
            for pattern in ("*.wal", "*.rsnap"):
                shutil.copytree(self.whole, self.archive)
                victim = choose.choice(self.files(pattern)[1:])
                whole = bytearray(victim.read_bytes())
                if change == "flip":
                    whole[choose.randrange(len(whole))] ^= 16
                    victim.write_bytes(whole)
                elif change == "cut":
                    victim.write_bytes(whole[:-choose.randrange(8, len(whole))])
                else:
                    victim.unlink()
                done = tool("--check", self.archive)
                # Only a missing newest snapshot is an error. Any other snapshot can be replaced by an older one.
                spare = change == "remove" and victim.name not in self.files("newest")[0].read_text()
                if pattern == "*.wal" or not spare:
                    self.assertEqual(done.returncode, 4, (change, victim, done.stdout))
                    self.assertIn(self.name_in_messages(victim), done.stdout)
                self.check_restores(victim)
                shutil.rmtree(self.archive)

    @staticmethod
    def name_in_messages(victim):
        """Returns the text by which messages name the file: its name or, for a log file, its first index."""
        return (victim.name if victim.suffix == ".rsnap" else victim.name[:16]).encode()

    def check_restores(self, victim):
        """Checks that each restore is either correct or refused with the file's name."""
        for index, digest in self.moments if LONG else random.sample(self.moments, 1):
            done = tool("--restore", self.archive, "--dir", self.directory, "--to-index", index)
            if done.returncode != 0:
                self.assertIn(self.name_in_messages(victim), done.stderr)
                self.assertFalse((self.directory / "identity").exists())
                continue
            shutil.rmtree(self.directory)
            with Restored(self.archive, "--to-index", str(index)) as restored:
                self.assertEqual(restored.digest(), digest, (victim, index))


class Formats(unittest.TestCase):
    def test_recorded_archives_restore(self):
        """Each has SET before 1, a snapshot, and SET after 2. Format 1 was written by release e6c4ab9."""
        for archive in (Path(__file__).resolve().parent / name for name in ("format1", "format2")):
            with self.subTest(archive.name):
                self.assertRegex(tool("--check", archive).stdout, rb"Restorable from .* \(index 1\) to .*\nSound")
                with Restored(archive) as restored, restored.connect() as node:
                    self.assertEqual(node.ask("MGET", "before", "after"), [b"1", b"2"])


class FailingArchive(unittest.TestCase):
    def test_an_unwritable_archive_is_reported_and_catches_up(self):
        """The log is kept for a failing archive up to archive-backlog. INFO and the server log report that, and the
        archive catches up later."""
        with tempfile.TemporaryDirectory() as folder:
            archive = Path(folder) / "archive"
            archive.write_text("in the way")
            options = [*SMALL_LOG, "--archive-dir", str(archive), "--archive-backlog", "200mb"]
            with Cluster(1, options=options) as cluster, cluster.connect() as node:
                for i in range(500):
                    node.ask("SET", f"k{i % 100}", os.urandom(100000))
                wait_for(lambda: int(archive_info(cluster.nodes[0])["archive_behind_bytes"]) > 45 << 20, "its backlog")
                info = archive_info(cluster.nodes[0])
                self.assertEqual(info["archive_status"], "err")
                self.assertEqual(info["archive_lost_segments"], "0")
                self.assertIn("Archiving has failed", cluster.nodes[0].log_tail(100))
                archive.unlink()
                cluster.nodes[0].wait_archived()
                digest = node.ask("DEBUG", "DIGEST")
                self.assertEqual(archive_info(cluster.nodes[0])["archive_status"], "ok")
            self.assertEqual(tool("--check", archive).returncode, 0)
            with Restored(archive) as restored:
                self.assertEqual(restored.digest(), digest)


if __name__ == "__main__":
    unittest.main()

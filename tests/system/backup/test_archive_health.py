"""An archive is healthy only if it can be restored: real nodes whose data directory or archive is tampered with."""

import errno
import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

from cluster import BUILD, ROOT, SANITIZED, SERVER, Cluster, free_ports, wait_for
from sync_gate import SyncGate

sys.path.insert(0, str(Path(__file__).resolve().parent))

from kit import Restored, archive_info, tool  # noqa: E402


class ArchivingNode(unittest.TestCase):
    """The last node of a cluster has an archive."""

    def start(self, size, *options, environment=None):
        self.cluster = Cluster(size, options=("--log-segment-size", "2mb", *options))
        self.cluster.nodes[-1].environment |= environment or {}
        self.node, self.archive = self.cluster.nodes[-1], self.cluster.directory / "archive"
        self.http_port = free_ports(1)[0]
        self.node.command += ["--archive-dir", str(self.archive), "--archive-interval", "1", "--http-port",
                              str(self.http_port)]
        self.enterContext(self.cluster)

    def write(self, prefix, count=20, size=100):
        with self.cluster.connect() as connection:
            for i in range(count):
                connection.ask("SET", f"{prefix}{i}", os.urandom(size))

    def wait_archived(self):
        """Returns the digest of the archived state."""
        digest = self.cluster.wait_equal()
        self.node.wait_archived()
        return digest

    def wait_idle_second(self):
        """Returns a restorable time after the last write."""
        later = int(archive_info(self.node)["archive_restorable_to"]) + 1
        wait_for(lambda: int(archive_info(self.node)["archive_restorable_to"]) >= later, "a later restorable time")
        return later

    def assert_restores(self):
        digest = self.wait_archived()
        checked = tool("--check", self.archive)
        self.assertEqual(checked.returncode, 0, checked.stdout)
        with Restored(self.archive) as restored:
            self.assertEqual(restored.digest(), digest)
        return checked.stdout.decode()

    def copy_directory(self):
        self.node.stop()
        shutil.copytree(self.node.directory, self.cluster.directory / "copy")
        self.cluster.start()

    def put_directory_back(self):
        self.node.stop()
        shutil.rmtree(self.node.directory)
        (self.cluster.directory / "copy").rename(self.node.directory)
        self.cluster.start()

    def get(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}", timeout=20) as reply:
            return reply.read().decode()

    def wait_problem(self, text):
        wait_for(lambda: any(text in one["what"] for one in json.loads(self.get("/status.json"))["problems"]), text)


class OneNode(ArchivingNode):
    def setUp(self):
        self.start(1)

    def test_a_rolled_back_directory_begins_a_new_timeline(self):
        self.write("a")
        self.copy_directory()
        self.write("b")
        abandoned = self.wait_archived()
        abandoned_folder = next(self.archive.iterdir())
        then_ms = self.wait_idle_second() * 1000
        self.put_directory_back()
        self.write("c")
        self.assertIn(f"{abandoned_folder}-timeline2", self.assert_restores())
        with Restored(self.archive, "--to-time", then_ms) as restored:
            self.assertEqual(restored.digest(), abandoned)

    def test_an_emptied_volume_is_filled_again(self):
        self.write("a", 30, 100_000)  # more than one segment
        with self.cluster.connect() as connection:
            connection.ask("SAVE")
        self.wait_archived()
        for path in list(self.archive.glob("*/*")):
            path.unlink(missing_ok=True)
        self.write("b")
        self.assert_restores()
        self.assertNotEqual(archive_info(self.node)["archive_lost_files"], "0")
        self.wait_problem("of the archive became missing or corrupt")

    def test_a_small_write_adds_a_small_file_and_idle_time_is_restorable(self):
        self.write("a", 5, 100_000)
        self.wait_archived()
        before = set(self.archive.glob("*/*.wal"))
        self.write("b", 1)
        digest = self.wait_archived()
        self.assertLess(sum(path.stat().st_size for path in set(self.archive.glob("*/*.wal")) - before), 1000)
        self.assertLessEqual(before, set(self.archive.glob("*/*.wal")))
        with Restored(self.archive, "--to-time", self.wait_idle_second() * 1000) as restored:
            self.assertEqual(restored.digest(), digest)

    def test_a_failing_archive_is_in_the_metrics_and_on_the_page(self):
        self.wait_archived()
        self.assertIn("\nredraft_archive_failing 0\n", self.get("/metrics"))
        self.archive.rename(self.cluster.directory / "unmounted")
        wait_for(lambda: self.archive.is_file() or shutil.rmtree(self.archive, True) or self.archive.touch(), "a file")
        wait_for(lambda: "\nredraft_archive_failing 1\n" in self.get("/metrics"), "the metric")
        self.wait_problem("The archive is failing")
        self.assertEqual(json.loads(self.get("/status.json"))["archive"], {"status": "err", "ranges": []})


class ThreeNodes(ArchivingNode):
    def setUp(self):
        self.start(3, "--snapshot-tail-entries", "1", "--snapshot-tail-bytes", "1mb", "--snapshot-log-bytes", "1mb")
        if self.cluster.wait_leader() is self.node:
            self.cluster.hand_over()

    def test_a_repaired_log_and_a_rolled_back_directory_leave_no_gap(self):
        self.write("a")
        with self.cluster.connect() as connection:
            connection.ask("SET", "marker", "a byte of this is flipped")
        self.write("b")
        self.wait_archived()
        self.node.stop()
        segment = next(path for path in self.node.directory.glob("wal/*.wal") if b"is flipped" in path.read_bytes())
        segment.write_bytes(segment.read_bytes().replace(b"is flipped", b"is flopped"))
        self.cluster.start()
        self.write("c")
        self.assertNotIn("Gap", self.assert_restores())

        self.copy_directory()
        self.write("d")
        self.wait_archived()
        self.put_directory_back()
        self.write("e")
        self.assertNotIn("Gap", self.assert_restores())
        self.assertEqual(archive_info(self.node)["archive_timeline"], "1")

    def test_catching_up_by_snapshot_is_reported_as_a_gap(self):
        self.write("a")
        self.wait_archived()
        self.node.stop()
        for _ in range(3):
            self.write("b", 20, 100_000)
            with self.cluster.connect() as connection:
                wait_for(lambda c=connection: not c.call("SAVE").is_error, "a snapshot")
        self.cluster.start()
        self.write("c")
        self.assertRegex(self.assert_restores(), r"Restorable from .*\nGap: .*\nRestorable from .*\nSound")
        self.assertEqual(archive_info(self.node)["archive_gaps"], "1")
        self.assertIn("The archive has a gap", self.node.log_tail(200))
        self.assertIn("\nredraft_archive_gaps 1\n", self.get("/metrics"))
        self.wait_problem("The archive has 1 gap")


class SlowDisk(ArchivingNode):
    def test_a_follower_archives_an_applied_entry_once_it_is_durable_there(self):
        gate = SyncGate()
        self.addCleanup(gate.close)
        self.start(3, environment=gate.environment)
        if self.cluster.wait_leader() is self.node:
            self.cluster.hand_over()
        self.write("a")
        self.wait_archived()
        gate.hold()
        self.write("b", 1)
        self.cluster.wait_equal()
        with self.node.connect() as connection:
            self.assertLess(self.node.archived_index(), int(connection.info("raft")["raft_applied_index"]))
        gate.release()
        self.assert_restores()


class Tools(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def test_a_folder_with_nothing_to_restore_is_not_sound(self):
        for name in ("", "lost+found", "cluster-1-incarnation"):
            (self.folder / name).mkdir(exist_ok=True)
            checked = tool("--check", self.folder)
            self.assertEqual((checked.returncode, checked.stdout.split()[-1]), (4, b"Damaged"))

    @unittest.skipIf(SANITIZED, "a sanitizer's library has to be loaded first")
    def test_a_read_only_directory_names_the_drop_in(self):
        target = self.folder / "read-only"
        environment = {"LD_PRELOAD": str(BUILD / "libfailing_calls.so"), "FAILING_DIRECTORY": str(target),
                       "FAILING_CALL": f"mkdir . 1 {errno.EROFS}"}
        advice = "'systemctl edit redraft-server' and add a drop-in with "
        with Cluster(1, options=("--archive-dir", target), environments=[environment]) as cluster:
            wait_for(lambda: advice + "'ProtectSystem=full'" in cluster.nodes[0].log_tail(), "advice about archive-dir")
            wait_for(lambda: archive_info(cluster.nodes[0])["archive_status"] == "ok", "a retry")
        environment["FAILING_CALL"] = f"create ./lock 1 {errno.EROFS}"
        refused = subprocess.run([SERVER, "--port", str(free_ports(1)[0]), "--bind", "127.0.0.1", "--dir", target],
                                 env={**os.environ, **environment}, capture_output=True, text=True, timeout=60)
        self.assertIn(f"{advice}'ReadWritePaths={target}'", refused.stdout + refused.stderr)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    def test_the_alerts_fire(self):
        cases = [("Failing", {"failing": "1x20"}), ("Behind", {"lag_seconds": "500x20", "interval_seconds": "60x20"}),
                 ("Gap", {"gaps": "0x10 1x10"}), ("Gap", {"timeline": "1x10 2x10"}),
                 ("Gap", {"lost_files_total": "0x10 3x10"}), (None, {"gaps": "2x10 1x10", "timeline": "0x10 1x10"})]
        tests = [{"interval": "1m",
                  "input_series": [{"series": "redraft_archive_" + name, "values": values}
                                   for name, values in series.items()],
                  "promql_expr_test": [{
                      "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "15m",
                      "exp_samples": [{"labels": f'{{alertname="RedraftArchive{alert}"}}', "value": 1}] * bool(alert)}]}
                 for alert, series in cases]
        path = self.folder / "tests.json"
        path.write_text(json.dumps({"rule_files": [str(ROOT / "docs/operate/monitoring/alerts.yml")], "tests": tests}))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()

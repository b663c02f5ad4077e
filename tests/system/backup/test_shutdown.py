"""A clean shutdown archives the last acknowledged writes, and a hanging archive volume cannot block the exit."""

import os
import sys
import unittest
from pathlib import Path

from cluster import Cluster, wait_for

sys.path.insert(0, str(Path(__file__).resolve().parent))

from kit import Restored, archive_info  # noqa: E402


class Shutdown(unittest.TestCase):
    def start(self, size, *options):
        """Starts a cluster in which no archiving pass is due after the first."""
        self.cluster = Cluster(size, options=("--archive-interval", "3600", *options))
        self.node, self.archive = self.cluster.nodes[0], self.cluster.directory / "archive"
        self.node.command += ["--archive-dir", str(self.archive)]
        self.enterContext(self.cluster)
        self.write("early")
        wait_for(lambda: archive_info(self.node)["archive_status"] == "ok", "a healthy archive", 60)

    def write(self, value):
        with self.cluster.connect() as connection:
            connection.ask("SET", "key", value)

    def archived_value(self):
        with Restored(self.archive) as restored, restored.connect() as connection:
            return connection.ask("GET", "key")

    def shut_down(self, *words):
        with self.node.connect() as connection:
            connection.send("SHUTDOWN", *words)
            self.assertEqual(self.node.process.wait(60), 0)

    def test_sigterm_archives_the_last_write(self):
        self.start(1, "--shutdown-timeout", "600")
        self.write("last")
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(self.archived_value(), b"last")

    def test_shutdown_of_a_member_archives_writes_that_were_not_synced(self):
        self.start(3, "--shutdown-timeout", "600", "--appendfsync", "no")
        self.write("last")
        self.cluster.wait_equal()
        self.shut_down()
        self.assertEqual(self.archived_value(), b"last")

    def test_shutdown_now_skips_the_pass(self):
        self.start(1)
        self.write("last")
        self.shut_down("NOW")
        self.assertNotEqual(self.archived_value(), b"last")

    def test_a_hanging_volume_does_not_block_the_exit(self):
        self.start(1, "--shutdown-timeout", "1")
        self.node.kill()
        manifest, = self.archive.glob("*/newest")
        manifest.unlink()
        os.mkfifo(manifest)  # opening it blocks, since nothing writes to it
        self.cluster.start()
        self.assertEqual(self.node.stop(), 0)
        self.assertIn("Archiving did not finish within shutdown-timeout", self.node.log_tail())


if __name__ == "__main__":
    unittest.main()

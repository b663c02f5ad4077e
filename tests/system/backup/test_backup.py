"""Tests backups from a follower under load, and new clusters that are restored from them."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
COMPAT = HERE.parents[2] / "redis-compat"
sys.path[:0] = [str(HERE), str(COMPAT / "differential"), str(COMPAT / "serialization")]

from cluster import SERVER, Cluster, wait_for  # noqa: E402
from fuzz import offered  # noqa: E402
from kit import Load, Restored, tool  # noqa: E402
from test_values import fill  # noqa: E402


class Backup(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3)
        cls.addClassCleanup(cls.cluster.__exit__, None)
        cls.cluster.__enter__()
        cls.follower = f"127.0.0.1:{cls.cluster.followers()[0].port}"

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.file = self.folder / "backup"
        self.node = self.cluster.connect()
        self.addCleanup(self.node.close)

    def back_up(self, *options):
        done = tool("--backup", self.follower, self.file, *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return int(done.stderr.split(b"index ")[1].split(b",")[0])

    def test_a_cluster_restored_from_a_backup_can_add_members(self):
        fill(self.node, offered(self.node))
        self.node.ask("ACL", "SETUSER", "somebody", "on", ">secret", "+@all", "~*")
        digest = self.cluster.wait_equal()
        self.back_up()
        ids = {tool("--restore", self.file, "--dir", self.folder / name).stdout.split(b" new cluster ")[1][:40]
               for name in ("one", "two")}
        self.assertEqual(len(ids), 2)
        with Restored(self.file) as restored, restored.connect() as node:
            self.assertEqual(restored.digest(), digest)
            self.assertEqual(node.ask("AUTH", "somebody", "secret"), b"OK")
            node.ask("SET", "new", "life")
            restored.join()
            restored.join()
            self.assertNotEqual(restored.wait_equal(), digest)
            restored.nodes[0].stop()
            with restored.connect() as other:
                self.assertEqual(other.ask("GET", "new"), b"life")

    def test_a_backup_under_load_is_one_point_in_time(self):
        with Load(self.cluster) as load:
            for _ in range(3):
                wait_for(lambda before=load.moment()[0]: load.moment()[0] > before + 50, "writes")
                with load.lock:
                    self.cluster.wait_equal()
                    digest = self.node.ask("DEBUG", "DIGEST")
                    at = self.back_up("--rate", "1000")
                    self.assertLessEqual(at, int(self.node.info("raft")["raft_applied_index"]))
                with Restored(self.file) as restored:
                    self.assertEqual(restored.digest(), digest)
                self.file.unlink()
            self.back_up()  # while writes continue
            self.assertEqual(tool("--check", self.file).returncode, 0)

    def test_backup_to_a_pipe(self):
        self.node.ask("SET", "k", "v")
        digest = self.cluster.wait_equal()
        done = tool("--backup", self.follower, "-")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.file.write_bytes(done.stdout)
        with Restored(self.file) as restored:
            self.assertEqual(restored.digest(), digest)

    def test_links_pipes_and_devices_are_written_to_and_not_replaced(self):
        self.node.ask("SET", "k", "v")
        link, fifo = self.folder / "link", self.folder / "fifo"
        link.symlink_to(self.file.name)
        os.mkfifo(fifo)
        for name, magic in (("--backup", b"RDRFT"), ("--export", b"REDIS")):
            self.assertEqual(tool(name, self.follower, link).returncode, 0)
            self.assertTrue(link.is_symlink() and self.file.read_bytes().startswith(magic))
            with subprocess.Popen([SERVER, name, self.follower, fifo], stderr=subprocess.DEVNULL) as process:
                self.assertTrue(subprocess.run(["cat", fifo], capture_output=True, timeout=60).stdout.startswith(magic))
            self.assertTrue(process.returncode == 0 and fifo.is_fifo())
            with open("/dev/full", "wb") as full:
                done = subprocess.run([SERVER, name, self.follower, "-"], stdout=full, stderr=subprocess.PIPE)
            self.assertEqual(done.returncode, 1)
            self.assertIn(b"No space left on device", done.stderr)
            self.assertEqual(tool(name, self.follower, self.folder).returncode, 1)

    def test_corruption_is_reported_and_nothing_is_restored(self):
        self.node.ask("SET", "k", "v" * 10000)
        self.cluster.wait_equal()
        self.back_up()
        whole = self.file.read_bytes()
        flipped = bytearray(whole)
        flipped[len(whole) // 2] ^= 1
        for damaged in (whole[:-100], whole[:100], bytes(flipped), b"", whole + b"x"):
            self.file.write_bytes(damaged)
            directory = self.folder / "data"
            for done in (tool("--restore", self.file, "--dir", directory), tool("--check", self.file)):
                self.assertEqual(done.returncode, 4, done.stderr)
                self.assertIn(str(self.file).encode(), done.stderr + done.stdout)
            self.assertLessEqual({path.name for path in directory.rglob("*") if path.is_file()}, {"lock"})

    def test_invalid_requests_are_refused(self):
        self.back_up()
        with tempfile.TemporaryDirectory() as directory:
            self.assertEqual(tool("--restore", self.file, "--dir", directory).returncode, 0)
            done = tool("--restore", self.file, "--dir", directory)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(b"has a node's data", done.stderr)
            self.assertEqual(tool("--check", directory).returncode, 0)
        for arguments in (("--backup", "nowhere"), ("--backup", self.follower, self.file, "--rate", "x"),
                          ("--restore", self.file), ("--restore", self.folder / "none", "--dir", self.folder / "d")):
            self.assertNotEqual(tool(*arguments).returncode, 0, arguments)
        self.assertEqual([path.name for path in self.folder.iterdir()], ["backup"])

    def test_an_interrupted_backup_does_not_create_the_target(self):
        for i in range(50):
            self.node.ask("SET", f"random{i}", os.urandom(100000))
        self.cluster.wait_equal()
        process = subprocess.Popen([SERVER, "--backup", self.follower, self.file, "--rate", "1"],
                                   stderr=subprocess.DEVNULL)
        with process:
            wait_for(lambda: any(self.folder.iterdir()), "its beginning")
            process.kill()
        self.assertFalse(self.file.exists())


if __name__ == "__main__":
    unittest.main()

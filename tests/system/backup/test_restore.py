"""The offline tools --recover, --restore and --dump-log, and the clusters that grow from their results."""

import os
import platform
import resource
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from datetime import datetime, timedelta, timezone
from pathlib import Path

from backup.kit import Restored, tool
from cluster import SERVER, Cluster, Growing, wait_for
from released.test_released import unpack_server

CONFIRMATION = "--yes-abandon-the-lost-majority"
NOBODY = 65534


def lose_all_but(cluster, survivor):
    """Returns the digest of the data."""
    digest = cluster.wait_equal()
    for node in cluster.nodes:
        node.kill()
        if node is not survivor:
            shutil.rmtree(node.directory)
    return digest


class Growth(unittest.TestCase):
    def assert_grows(self, cluster, first, digest):
        """The other nodes start with empty directories and unchanged options."""
        first.start()
        first.wait_ready()
        for node in cluster.nodes:
            if node is not first:
                node.start()
        for node in cluster.nodes:
            cluster.wait_role(node, "voter")
        self.assertEqual(cluster.wait_equal(), digest)
        first.stop()
        with cluster.connect() as connection:
            connection.ask("SET", "without", "the first node")

    def recover_and_grow(self, server, snapshot):
        with Growing(3, ("--snapshot-tail-entries", "1")) as cluster:
            with cluster.connect() as connection:
                for _ in range(1 if snapshot else 20):  # the log is sent in several messages
                    connection.ask("SET", "k", "v" * 500_000)
            cluster.wait_equal()
            survivor = cluster.nodes[2]
            if snapshot:
                with survivor.connect() as connection:
                    connection.ask("SAVE")
            digest = lose_all_but(cluster, survivor)
            subprocess.run([server, "--recover", survivor.directory, CONFIRMATION], check=True, capture_output=True)
            self.assert_grows(cluster, survivor, digest)
            return sorted(member["id"] for member in cluster.listed().values())

    def test_recovered_with_a_snapshot_of_the_old_members(self):
        self.assertEqual(self.recover_and_grow(SERVER, snapshot=True), ["3", "4", "5"])

    def test_recovered_with_a_long_log_of_the_old_members(self):
        self.recover_and_grow(SERVER, snapshot=False)

    @unittest.skipUnless(platform.machine() == "x86_64", "the released server is for x86-64")
    def test_recovered_by_an_earlier_release(self):
        with tempfile.TemporaryDirectory() as folder:
            self.recover_and_grow(unpack_server("76a1af7", Path(folder)), snapshot=True)

    def test_restored_as_node_3(self):
        with Growing(3) as cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")
            backup, third = cluster.directory / "backup", cluster.nodes[2]
            self.assertEqual(tool("--backup", f"127.0.0.1:{third.port}", backup).returncode, 0)
            digest = lose_all_but(cluster, None)
            self.assertEqual(tool("--restore", backup, "--dir", third.directory).returncode, 0)
            self.assertIn(b"repeat the restore with --node-id 3", tool(*third.command[1:]).stdout)
            shutil.rmtree(third.directory)
            self.assertEqual(tool("--restore", backup, "--dir", third.directory, "--node-id", 3).returncode, 0)
            self.assert_grows(cluster, third, digest)


class Tools(unittest.TestCase):
    """One node with more databases than the default and an archive without a snapshot. It is idle after the setup."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1, ("--databases", "32", "--archive-interval", "1"))
        cls.node, cls.archive = cls.cluster.nodes[0], cls.cluster.directory / "archive"
        cls.node.command += ["--archive-dir", str(cls.archive)]
        cls.addClassCleanup(cls.cluster.__exit__, None)
        cls.cluster.__enter__()
        with cls.cluster.connect() as connection:
            for command in (("SET", "two words", b"\xff\n"), ("SET", "large", os.urandom(2_500_000).hex()),
                            ("CONFIG", "SET", "masterauth", "hidden"), ("ACL", "SETUSER", "alice", ">hidden"),
                            ("MULTI",), ("SELECT", 20), ("SET", "far", 1), ("ACL", "SETUSER", "bob", ">hidden"),
                            ("EXEC",), ("CLIENT", "ONCE", f"{time.time_ns() // 1_000_000}-1"), ("INCR", "far")):
                connection.ask(*command)
            cls.digest = connection.ask("DEBUG", "DIGEST")
        cls.node.wait_archived()
        cls.without_snapshot = shutil.copytree(cls.archive, cls.cluster.directory / "copy",
                                               ignore=shutil.ignore_patterns("*.tmp"))
        cls.backup = tool("--backup", f"127.0.0.1:{cls.node.port}", "-", check=True).stdout

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.directory = self.folder / "data"

    def restore(self, source, *arguments, **options):
        return tool("--restore", source, "--dir", self.directory, *arguments, **options)

    def assert_restored(self, done):
        self.assertEqual(done.returncode, 0, done.stderr)
        with Cluster(1, Cluster.sizes, directories=[self.directory]) as restored:
            self.assertEqual(restored.wait_equal(), self.digest)
        self.assertEqual(list(self.directory.glob("*.tmp")), [])
        shutil.rmtree(self.directory)

    def assert_nothing_restored(self, done, message):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(message, done.stderr)
        self.assertLessEqual({path.name for path in self.directory.rglob("*") if path.is_file()}, {"lock"})

    def test_streams_and_links(self):
        self.assert_restored(self.restore("-", input=self.backup))
        self.assert_restored(self.restore("/dev/stdin", input=self.backup))
        (self.folder / "file").write_bytes(self.backup)
        (self.folder / "link").symlink_to("file")
        self.assert_restored(self.restore(self.folder / "link"))

    def test_truncated_or_corrupt_stream(self):
        flipped = bytearray(self.backup)
        flipped[len(flipped) // 2] ^= 1
        for stream in (b"", self.backup[:1000], self.backup[:-1], self.backup + b"\n", self.backup * 2, flipped):
            self.assert_nothing_restored(self.restore("-", input=stream), b"truncated or corrupt")

    def test_write_error(self):
        def limit_file_size():
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (4_500_000, 4_500_000))  # a log segment fits, the input does not
        self.assert_nothing_restored(self.restore("-", input=self.backup * 2, preexec_fn=limit_file_size), b"too large")

    def test_no_node_starts_on_an_interrupted_restore(self):
        with subprocess.Popen([SERVER, "--restore", "-", "--dir", self.directory], stdin=subprocess.PIPE) as process:
            process.stdin.write(self.backup[:-1])  # more than a pipe holds, so the tool has begun
            process.kill()
        started = tool("--dir", self.directory, "--port", 0, "--unixsocket", self.folder / "socket")
        self.assertEqual(started.returncode, 4, started.stdout)

    def test_leftovers_of_a_node_are_refused(self):
        self.directory.mkdir()
        shutil.copy(self.node.directory / "extent", self.directory)
        self.assertIn(b"has a node's data", self.restore(self.archive).stderr)

    def test_more_databases_than_the_default(self):
        with Restored(self.without_snapshot) as restored, restored.connect() as connection:
            self.assertIn("db20", connection.info("keyspace"))
            self.assertEqual(restored.digest(), self.digest)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_files_belong_to_the_owner_of_the_directory(self):
        self.directory.mkdir()
        os.chown(self.directory, NOBODY, NOBODY)
        (self.directory / "lost+found").mkdir()
        self.assertNotEqual(self.restore("-", input=b"").returncode, 0)
        self.assertEqual(self.restore("-", input=self.backup).returncode, 0)
        self.assertEqual(tool("--recover", self.directory, CONFIRMATION).returncode, 0)
        others = [path.name for path in self.directory.rglob("*") if path.stat()[4:6] != (NOBODY, NOBODY)]
        self.assertEqual(others, ["lost+found"])

    def test_recover_refuses_directories_that_cannot_be_compared(self):
        one, other = self.folder / "one", self.folder / "other"
        for directory in (one, other):
            tool("--restore", self.archive, "--dir", directory, check=True)
        for directories, message in (([one, other], b"different clusters"), ([self.folder], b"not the data directory")):
            done = tool("--recover", *directories)
            self.assertEqual((done.returncode, message in done.stderr), (2, True), done.stderr)

    def test_output_that_cannot_be_written(self):
        self.assertEqual(self.restore(self.archive).returncode, 0)
        reader, closed_pipe = os.pipe()
        os.close(reader)
        with open("/dev/full", "wb") as full, open(closed_pipe, "wb") as pipe:
            for arguments in (("--dump-log", self.directory), ("--dump-log", self.archive), ("--check", self.directory),
                              ("--recover", self.directory)):
                for output in (full, pipe):
                    done = subprocess.run([SERVER, *arguments], stdout=output, stderr=subprocess.PIPE,
                                          restore_signals=False)  # SIGPIPE stays ignored
                    self.assertEqual(done.returncode, 1, arguments)
                    self.assertIn(b"cannot write to standard output", done.stderr)

    def test_dump_of_an_archive(self):
        output = tool("--dump-log", self.archive, check=True, text=True).stdout
        lines = [line.split(" ", 2) for line in output.splitlines()]
        commands = [command for _, _, command in lines]
        for expected in ('db0 SET "two words" "\\xff\\n"', "db0 MULTI", "db20 SET far 1", "db20 INCR far",
                         "acl setuser alice"):
            self.assertIn(expected, commands)
        self.assertRegex(output, r"db0 SET large \w{128}\.\.\.\(5000000 bytes\)\n")
        self.assertNotRegex(output, "hidden|#[0-9a-f]{64}")
        index, moment, _ = lines[commands.index("db20 INCR far")]
        self.assertIn(f"index {index}, {moment}", self.restore(self.archive, "--to-index", index, text=True).stdout)

    def test_dump_of_a_corrupt_archive(self):
        copy = shutil.copytree(self.without_snapshot, self.folder / "copy")
        piece = max(copy.glob("*/*.wal"), key=lambda path: path.stat().st_size)
        piece.write_bytes(piece.read_bytes()[:-1000])
        done = tool("--dump-log", copy, text=True)
        self.assertEqual(done.returncode, 4)
        self.assertIn(piece.name, done.stderr)

    def test_times_after_the_last_write(self):
        now = datetime.now(timezone.utc)
        self.assert_restored(self.restore(self.archive, "--to-time", now.isoformat()))  # waits for the archive
        for text in (now.astimezone(timezone(timedelta(hours=-5))).isoformat(" "),
                     now.isoformat(timespec="milliseconds").replace("+00:00", "Z"), int(now.timestamp() * 1000)):
            done = self.restore(self.archive, "--to-time", text)
            self.assertEqual(done.returncode, 0, done.stderr)
            shutil.rmtree(self.directory)
        self.assert_nothing_restored(self.restore(self.archive, "--to-time", now.replace(tzinfo=None).isoformat()),
                                     b"no time zone")
        self.assert_nothing_restored(self.restore(self.archive, "--to-time", (now + timedelta(hours=1)).isoformat()),
                                     b"Leave out --to-time")


class StaleArchive(unittest.TestCase):
    def test_times_at_which_the_node_was_partitioned_are_refused(self):
        """The archiving node runs on, idle, while the others accept a write that it does not get."""
        with Growing(1) as cluster:
            archive = cluster.directory / "archive"
            node = cluster.new_node("--join", f"127.0.0.1:{cluster.nodes[0].port}", "--archive-dir", archive,
                                    "--archive-interval", 1)
            cluster.nodes.append(node)
            cluster.wait_role(node, "voter")

            def restore(name, time_ms):
                return tool("--restore", archive, "--dir", cluster.directory / name, "--to-time", time_ms)
            cluster.wait_equal()
            connected_ms = time.time_ns() // 1_000_000
            wait_for(lambda: restore("connected", connected_ms).returncode == 0, "restorable time", step=0.2)
            cluster.forget(node)
            with cluster.connect() as connection:
                connection.ask("SET", "missed", 1)
            done = restore("cut-off", time.time_ns() // 1_000_000 + 100)
            self.assertEqual((done.returncode, b"Leave out --to-time" in done.stderr), (2, True), done.stderr)

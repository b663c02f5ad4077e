"""Sharded clusters that archive, and the clusters that are restored from their archives and backups."""

import contextlib
import itertools
import re
import shutil
import struct
import subprocess
import unittest
from datetime import datetime
from pathlib import Path

from cluster import ADMIN, SERVER, SLOWDOWN, Process, free_ports, wait_for
from shards.routing import Movable
from shards.sharded import ask, cluster_info


def time_ms(text):
    return round(datetime.fromisoformat(text).timestamp() * 1000)


def persistence(node):
    with node.connect() as connection:
        return connection.info("persistence")


def clock_ms(node):
    seconds, microseconds = ask(node, "TIME")
    return int(seconds) * 1000 + int(microseconds) // 1000


def archived_until_ms(folder):
    if not (folder / "newest").exists():
        return 0
    return max(map(int, re.findall(r"(?m)^idle \d+ (\d+)$", (folder / "newest").read_text())), default=0)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def cut_archive(folder, word, idle_ms, number=0):
    """Drops the entries from the `number`-th that contains `word`, if any does, and all snapshots. The manifest then
    says that nothing else was written until `idle_ms` (docs/internals/wal-format.md)."""
    records = {}
    for file in folder.glob("*.wal"):
        content, offset = file.read_bytes(), 16
        header = content[:offset]
        while offset < len(content):
            size, index = struct.unpack_from("<IQ", content, offset + 4)
            records[index] = content[offset:offset + 40 + size]
            offset += 40 + size
    found = [index for index in sorted(records) if word in records[index]]
    last = found[number] - 1 if found else max(records)
    for file in [*folder.glob("*.wal"), *folder.glob("*.rsnap")]:
        file.unlink()
    last_ms, = struct.unpack_from("<Q", records[last], 42)
    (folder / f"{1:016x}-{last:016x}-{last_ms:016x}.wal").write_bytes(
        header + b"".join(records[index] for index in range(1, last + 1)))
    text = f"redraft archive format 2\nentries 1 {last}\nidle {last} {idle_ms}\ninterval 1000\n"
    (folder / "newest").write_text(f"{text}crc32c {crc32c(text.encode())}\n")


class Archiving(Movable):
    """All nodes archive into the directory `archive`."""

    def start_group(self, size=1, *options, **others):
        self.archive = self.directory / "archive"
        return super().start_group(size, "--archive-dir", self.archive, "--archive-interval", 1, *options, **others)

    def folder(self, node):
        return Path(wait_for(lambda: persistence(node).get("archive_folder"), "archive folder"))

    def wait_archived(self, *nodes):
        """Waits until the archives reach the present, by each node's own clock."""
        def reaches(node, present_ms):
            return archived_until_ms(self.folder(node)) > present_ms + 50
        for node, present_ms in [(node, clock_ms(node)) for node in nodes or self.nodes]:
            wait_for(lambda: reaches(node, present_ms), "archive of the present", 60)

    def copy_folder(self, node, target):
        """Copies the archive folder of a running node, whose manifest must not be newer than the other files."""
        folder = self.folder(node)
        manifest = (folder / "newest").read_bytes()
        copy = shutil.copytree(folder, target / folder.name, ignore=shutil.ignore_patterns("*.tmp", "newest"))
        (copy / "newest").write_bytes(manifest)
        return copy

    def destroy(self):
        for node in self.started:
            node.kill()
        for node in self.started:
            shutil.rmtree(node.directory)


class WithRestores(unittest.TestCase):
    """The class needs the attribute `cluster`."""

    names = itertools.count()

    def new_path(self, suffix=""):
        return self.cluster.directory / f"path{next(self.names)}{suffix}"

    def admin(self, *words, status=0, stdin=b""):
        """Returns standard output followed by standard error."""
        done = subprocess.run([ADMIN, *map(str, words)], input=stdin, capture_output=True, timeout=120 * SLOWDOWN)
        output = (done.stdout + done.stderr).decode(errors="replace")
        self.assertEqual(done.returncode, status, output)
        return output

    def assert_refused(self, message, *words, status, stdin=b""):
        """The restore fails and leaves no data directory."""
        target = self.new_path()
        output = self.admin("restore", *words, "--dir", target, status=status, stdin=stdin)
        self.assertRegex(output, message)
        self.assertEqual(list(target.rglob("identity")), [])
        return output

    @contextlib.contextmanager
    def started(self, directories, *options, whole=True):
        """Starts a node on each directory, and yields the cluster once its shards have met."""
        with Archiving(0) as cluster:
            ports = free_ports(len(directories))
            meet = ("--meet", f"127.0.0.1:{ports[0]}") if directories[1:] else ()
            for port, directory in zip(ports, directories):
                node = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory,
                                                 "--cluster-enabled", "yes", *meet, *options])
                node.start()
                cluster.groups.append([node])
                cluster.started.append(node)
            cluster.leaders()
            cluster.wait_agreed()
            for node in cluster.nodes if whole else ():
                wait_for(lambda: cluster_info(node)["cluster_state"] == "ok", "all slots")
            yield cluster

    @contextlib.contextmanager
    def restored(self, *words, stdin=b"", options=()):
        """Yields the restored cluster, which has the output of the restore as `plan`."""
        target = self.new_path()
        plan = self.admin("restore", *words, "--dir", target, stdin=stdin)
        with self.started(sorted(target.glob("shard-*")) or [target], *options) as cluster:
            cluster.plan = plan
            yield cluster
        shutil.rmtree(target)

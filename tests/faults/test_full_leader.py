"""The leader's disk is full but the followers' disks are not (storage-faults row 7). A follower must take over, and
writes must continue."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster, wait_for
from damage import said


class LeadersDiskIsFull(unittest.TestCase):
    def small_disk(self, megabytes):
        directory = Path(tempfile.mkdtemp(prefix="full-disk-"))
        done = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", directory],
                              stderr=subprocess.PIPE)
        if done.returncode != 0:
            directory.rmdir()
            self.skipTest(f"cannot mount a tmpfs: {done.stderr.decode()}")
        self.addCleanup(directory.rmdir)
        self.addCleanup(subprocess.run, ["umount", "-l", directory])
        return directory

    def test_a_follower_with_free_space_becomes_leader(self):
        disks = [self.small_disk(size) for size in (48, 512, 512)]
        options = ["--log-segment-size", "4mb", "--disk-reserve", "2mb"]
        with Cluster(options=options, directories=[disk / "data" for disk in disks], short_timeout=True) as cluster:
            full = cluster.hand_over(cluster.nodes[0])
            subprocess.run(["sh", "-c", f"cat /dev/zero > {disks[0] / 'filler'} 2>/dev/null"])

            def write(number):
                with cluster.connect(timeout=10) as connection:
                    return connection.call("SET", f"k{number % 50}", "x" * 500_000).value == b"OK"
            for number in range(40):
                wait_for(lambda: write(number), f"write {number}", 30)
            self.assertTrue(said(full, "No space left on device"))
            self.assertIsNot(cluster.wait_leader(), full)
            (disks[0] / "filler").unlink()
            wait_for(lambda: said(full, "The disk has free space again"), "room", 30)
            cluster.wait_equal(60)

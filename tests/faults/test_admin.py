"""redraft-admin does not count on a follower that is up, but of no use to a quorum."""

import contextlib
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "system"))

from admin.admin_tool import ask, run  # noqa: E402
from cluster import Cluster, wait_for  # noqa: E402
from proxy import CuttableCluster  # noqa: E402


class UselessFollowers(unittest.TestCase):
    def test_a_full_disk(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="full-disk-")))
        disk = directory / "disk"
        disk.mkdir()
        mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", disk], capture_output=True)
        if mounted.returncode != 0:
            self.skipTest(f"cannot mount a tmpfs: {mounted.stderr.decode()}")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        options = ["--log-segment-size", "4mb", "--disk-reserve", "2mb"]
        with Cluster(options=options, directories=[directory / "1", directory / "2", disk / "3"]) as cluster:
            leader = cluster.hand_over(cluster.nodes[0])

            def fill():
                # The node deletes files to recover from a full disk. Open files keep their space.
                for path in filter(Path.is_file, (disk / "3").rglob("*")):
                    with contextlib.suppress(FileNotFoundError):
                        self.enterContext(open(path, "rb"))
                with contextlib.suppress(OSError), open(disk / "filler", "ab", buffering=0) as filler:
                    filler.write(bytes(32 << 20))
                with leader.connect() as connection:
                    connection.call("SET", "key", "x" * 2_000_000)
                return "Node 3's disk is full" in run("status", at=leader)[1]
            wait_for(fill, "a full disk")
            self.assertEqual(ask("status", at=leader, status=1)["spare_voters"], 0)
            self.assertIn("Node 3 is not healthy", ask("drain", 2, at=leader, status=1)["error"])
            (disk / "filler").unlink()

    def test_no_link_between_the_followers(self):
        with CuttableCluster() as cluster:
            leader = cluster.wait_leader()
            cluster.cut(*cluster.followers())
            wait_for(lambda: "has no link to node" in run("status", "-t", 1, at=leader)[1], "the warning", 60)
            self.assertEqual(ask("status", "-t", 1, at=leader, status=1)["spare_voters"], 0)
            error = ask("drain", cluster.nodes.index(leader) + 1, at=leader, status=1)["error"]
            self.assertIn("would lose quorum", error)
            cluster.heal()


if __name__ == "__main__":
    unittest.main()

"""Restores a follower's data directory from a copy that lacks entries it has acknowledged since (storage-faults row
16)."""

import shutil
import unittest

from cluster import Cluster, wait_for
from damage import said
from load import Load


class EarlierCopyOfAFollower(unittest.TestCase):
    def test_it_is_repaired_and_then_counts_toward_quorum(self):
        with Cluster() as cluster:
            leader, (victim, other) = cluster.wait_leader(), cluster.followers()
            victim.kill()
            copy = cluster.directory / "copy"
            shutil.copytree(victim.directory, copy)
            victim.start()
            victim.wait_ready()
            with Load(cluster, 2) as load:
                wait_for(lambda: said(victim, "is the leader"), "leader known again")
                load.grow()
                before = cluster.term_and_leader()
                victim.kill()
                shutil.rmtree(victim.directory)
                shutil.copytree(copy, victim.directory)
                victim.start()
                wait_for(lambda: said(leader, "has lost entries"), "word of what was forgotten")
                wait_for(lambda: said(victim, "it votes and counts"), "end of the repair")
                other.kill()
                load.grow()
                self.assertEqual(cluster.term_and_leader(), before, "nobody else was disturbed")
            cluster.start()
            cluster.wait_equal()

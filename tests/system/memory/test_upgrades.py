"""Clusters that release 0.5.0 has filled beyond today's limit."""

import contextlib
import unittest

from cluster import Cluster, wait_for
from faults.supervisor import Supervisor
from memory.machines import assert_alive, fill, machine, needs_small_process
from released.test_released import unpack_server


@needs_small_process
class Upgrades(unittest.TestCase):
    @contextlib.contextmanager
    def old_cluster(self):
        cluster = Cluster(3, ("--election-timeout", "2000"), [machine(512)] * 3)
        self.commands = [node.command for node in cluster.nodes]
        server = unpack_server("09372d40", cluster.directory)
        for node in cluster.nodes:
            node.command = [str(server), *node.command[1:]]
        with cluster:
            yield cluster
            assert_alive(cluster.nodes)

    def test_a_fuller_cluster_keeps_its_size(self):
        with self.old_cluster() as cluster:
            with cluster.connect() as client:
                keys = fill(client, count=40_000)
            for node, new in zip(cluster.nodes, self.commands):
                self.assertEqual(node.stop(), 0)
                node.command = new
            for node in cluster.nodes * 2:
                self.assertEqual(node.stop(), 0)
                cluster.start()
                with cluster.connect() as client:
                    client.ask("DEL", *keys[:500])
                    keys = keys[500:] + fill(client, count=500)
                self.assertEqual(len(keys), 40_000)
            with cluster.connect() as client:
                self.assertLess(len(fill(client)), 4000)

    def test_a_cluster_that_was_left_full_comes_back(self):
        def write_until_dead():
            with contextlib.suppress(AssertionError), cluster.connect(timeout=5) as client:
                for _ in range(1000):
                    keys.extend(fill(client, count=100))
        keys = []
        with self.old_cluster() as cluster:
            with Supervisor(cluster.nodes) as supervisor:
                wait_for(lambda: supervisor.statuses.total() >= 9 or write_until_dead(), "repeated deaths", 120)
            for node, new in zip(cluster.nodes, self.commands):
                node.kill()
                node.command = new
            cluster.start()
            with cluster.connect() as client:
                self.assertEqual(sum(client.ask("DEL", *keys[i::50]) for i in range(50)), len(keys))
                self.assertEqual(len(fill(client, count=1000)), 1000)

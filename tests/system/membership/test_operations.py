"""Tests the procedures in docs/operate that no other test runs."""

import shutil
import subprocess
import unittest

from cluster import SERVER, Growing


class Recipes(unittest.TestCase):
    def test_a_lost_machine_is_replaced_by_another(self):
        with Growing(3) as cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")
            lost = cluster.followers()[0]
            lost.kill()
            shutil.rmtree(lost.directory)
            cluster.join(through=cluster.wait_leader())
            cluster.forget(lost)
            self.assertEqual({fields["role"] for fields in cluster.listed().values()}, {"voter"})
            self.assertEqual(len(cluster.listed()), 3)
            cluster.wait_equal()

    def test_a_cluster_grows_again_from_its_survivor(self):
        with Growing(3, short_timeout=True) as cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")
            cluster.wait_equal()
            for node in cluster.nodes:
                node.kill()
            survivor, *lost = cluster.nodes
            cluster.nodes = [survivor]
            for node in lost:
                shutil.rmtree(node.directory)
            subprocess.run([SERVER, "--recover", survivor.directory, "--yes-abandon-the-lost-majority"], check=True,
                           stdout=subprocess.DEVNULL)
            survivor.start()
            cluster.wait_leader()
            for _ in lost:
                cluster.join(through=survivor)
            self.assertEqual(len(cluster.listed()), 3)
            survivor.kill()
            cluster.nodes.remove(survivor)
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("GET", "k"), b"v")

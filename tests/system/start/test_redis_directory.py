"""A new cluster does not begin in a directory that has the files of a Redis."""

import shutil
import subprocess
import unittest

from cluster import ADMIN, Cluster, RedisServer, wait_for

REFUSAL = "does not bootstrap an empty cluster"


def admin(node, *words):
    return subprocess.run([ADMIN, "-p", str(node.port), *map(str, words)], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)


def reply(node, *command):
    with node.connect() as connection:
        return connection.call(*command)


class RedisDirectory(unittest.TestCase):
    def stopped_cluster(self, size, *options):
        cluster = Cluster(size, options=options, short_timeout=True)
        Cluster.live.append(cluster)
        self.addCleanup(cluster.__exit__, None)
        return cluster

    def test_a_single_node_names_the_import_which_then_works(self):
        for name, options, save in (("dump.rdb", (), "SAVE"), ("shop.rdb", ("--dbfilename", "shop.rdb"), "SAVE"),
                                    ("appendonlydir", ("--appendonly", "yes"), "PING"),
                                    ("logs", ("--appendonly", "yes", "--appenddirname", "logs"), "PING")):
            with self.subTest(name), RedisServer(*options) as redis:
                reply(redis, "SET", "key", "of Redis")
                reply(redis, save)
                redis.stop()
                cluster = self.stopped_cluster(1, *options)
                node = cluster.nodes[0]
                shutil.move(redis.directory / name, node.directory)
                for _ in range(2):
                    node.start()
                    self.assertEqual(node.process.wait(30), 1)
                self.assertIn(f"redraft-admin import {node.directory / name}", node.log_tail())
                self.assertEqual([path.name for path in node.directory.iterdir()], [name])
                moved = shutil.move(node.directory / name, cluster.directory)
                cluster.start()
                imported = admin(node, "import", moved)
                self.assertEqual(imported.returncode, 0, imported.stdout)
                self.assertEqual(reply(node, "GET", "key").value, b"of Redis")

    def test_any_member_with_the_files_holds_up_the_bootstrap(self):
        for place in (0, 2):
            with self.subTest(place):
                cluster = self.stopped_cluster(3)
                holder = cluster.nodes[place]
                (holder.directory / "appendonly.aof").touch()
                for node in cluster.nodes:
                    node.start()
                wait_for(lambda: holder.log.read_text().count("takes no part in a bootstrap") >= 2, "refused links")
                self.assertIn(REFUSAL, reply(holder, "SET", "key", "value").value.decode())
                for node in cluster.nodes:
                    wait_for(lambda node=node: not node.loads(), "end of the start")
                    self.assertNotIn(b"state:member", reply(node, "CLUSTER", "BOOTSTRAP", "STATUS").value)
                holder.stop()
                (holder.directory / "appendonly.aof").unlink()
                cluster.start()

    def test_an_explicit_bootstrap_is_refused_too(self):
        node = self.stopped_cluster(1, "--bootstrap", "no").nodes[0]
        (node.directory / "dump.rdb").touch()
        node.start()
        wait_for(lambda: REFUSAL in reply(node, "CLUSTER", "BOOTSTRAP", "EMPTY").value.decode(), "the refusal")

    def test_members_restart_and_rejoin_beside_a_dump(self):
        with Cluster(short_timeout=True) as cluster:
            reply(cluster.wait_leader(), "SET", "key", "value")
            emptied, restarted = cluster.nodes[:2]
            for node in (restarted, emptied):
                node.stop()
                if node is emptied:
                    shutil.rmtree(node.directory)
                    node.directory.mkdir()
                (node.directory / "dump.rdb").touch()
                cluster.start()
            wait_for(lambda: reply(emptied, "INFO", "keyspace").value.count(b"keys=1"), "the data")

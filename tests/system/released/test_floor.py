"""A cluster serves at the previous release's feature level or above, and its level never falls. An older cluster is
upgraded all at once, and loses nothing if it is upgraded node by node."""

import tempfile
import unittest
from pathlib import Path

from admin import admin_tool
from cluster import PEER_PORT_OFFSET, SERVER, Cluster, Process, StandaloneProxy, free_ports, wait_for
from recorder import Recording
from released.test_released import (FLOOR, OLDER, PREVIOUS, RELEASES, follows, level_of, setUpModule,  # noqa: F401
                                    unpack_server)
from resp import Closed

# The releases and options with which a cluster is below the floor.
BELOW_FLOOR = [*((release, ()) for release in OLDER), (PREVIOUS, ("--feature-level-max", str(FLOOR - 1)))]


def restart_as(node, server):
    node.kill()
    node.command[0] = str(server)
    node.start()


def wait_logged(node, text):
    wait_for(lambda: text in node.log.read_text(), f"'{text}' in the server log of port {node.port}", 30)


def wait_diagnosed(node, text):
    wait_for(lambda: text in admin_tool.run("status", at=node)[1], f"'{text}' in the status", 30)


class Floor(unittest.TestCase):
    def server_of(self, release):
        return unpack_server(release, Path(self.enterContext(tempfile.TemporaryDirectory(prefix="released-"))))

    def test_two_of_three_nodes_serve_after_an_upgrade_all_at_once(self):
        for release, options in BELOW_FLOOR:
            old = self.server_of(release)
            with self.subTest(release), Cluster(options=options, server=old, short_timeout=True) as cluster:
                with cluster.connect() as client:
                    client.ask("EVAL", "redis.call('incr', 'n')", 0)
                cluster.wait_equal()
                *present, absent = cluster.nodes
                for node in cluster.nodes:
                    node.kill()
                for node in present:
                    restart_as(node, SERVER)
                with StandaloneProxy(cluster.nodes) as proxy, proxy.connect() as client:
                    self.assertEqual(client.ask("INCR", "n"), 2)
                self.assertEqual(level_of(cluster.wait_leader()), FLOOR)
                restart_as(absent, SERVER)
                cluster.start()
                if options:
                    self.assertIn(f"counts as {FLOOR}", absent.log.read_text())
                    admin_tool.ask("upgrade", "finalize", "--yes", at=absent)
                wait_for(lambda: level_of(absent) > FLOOR, "the newest level")
                cluster.wait_equal()

    def test_an_upgrade_node_by_node_loses_nothing(self):
        for release, options in BELOW_FLOOR:
            old, level = self.server_of(release), RELEASES[release][1]
            with self.subTest(release), Cluster(options=options, server=old, short_timeout=True) as cluster:
                first, second, third = cluster.nodes
                with Recording(cluster) as recording:
                    recording.grow(100)
                    restart_as(first, SERVER)
                    if level < FLOOR:
                        wait_logged(first, f"node 2 must be upgraded: its release has feature level {level}")
                        wait_diagnosed(first, f"refuses node 2 (127.0.0.1:{second.port})")
                    for node in second, third:
                        recording.grow(100)
                        restart_as(node, SERVER)
                    cluster.start()
                    recording.grow(100)
                self.assertEqual(recording.check(), [])
                cluster.wait_equal()

    def test_no_earlier_release_joins_a_cluster_at_the_newest_level(self):
        with Cluster(1) as cluster, cluster.connect() as client:
            leader, = cluster.nodes
            client.ask("EVAL", "redis.call('incr', 'n')", 0)
            newest = level_of(leader)
            for release, (_, level) in RELEASES.items():
                (port,), directory = free_ports(1), cluster.directory / release
                joiner = Process(directory, port, [self.server_of(release), "--port", port, "--bind", "127.0.0.1",
                                                   "--dir", directory, "--join", f"127.0.0.1:{leader.port}"])
                joiner.start()
                self.addCleanup(joiner.kill)
                reason = f"must be upgraded: its release has feature level {level}, and level {newest} is required"
                wait_logged(leader, f"the node at 127.0.0.1:{port}@{port + PEER_PORT_OFFSET} {reason}")
                if level > 1:  # 0.1.0 logs no refusal
                    wait_logged(joiner, reason)
                client.ask("INCR", "n")
                self.assertEqual((level_of(leader), client.info("raft")["raft_nodes"]), (newest, "1"))
                self.assertTrue(joiner.alive)
                joiner.kill()

    def test_a_member_that_is_downgraded_too_late_is_refused(self):
        with Cluster(short_timeout=True) as cluster:
            leader, (other, late) = cluster.wait_leader(), cluster.followers()
            wait_for(lambda: level_of(late) > FLOOR, "the newest level")
            restart_as(late, self.server_of(PREVIOUS))
            wait_diagnosed(leader, f"(127.0.0.1:{late.port}), whose release has feature level {FLOOR}")
            for node in leader, other:  # their next leader has applied nothing when it meets the old node
                node.kill()
            for node in leader, other:
                node.start()
            with cluster.connect() as client:
                client.ask("SET", "k", "v")
                self.assertGreater(int(client.info("raft")["raft_cluster_level"]), FLOOR)
            restart_as(late, SERVER)
            wait_for(lambda: follows(late), "a member again", 60)
            cluster.wait_equal()

    def test_an_older_proxy_is_refused_before_any_request_runs(self):
        with Cluster(1) as cluster, cluster.connect() as direct:
            proxy = StandaloneProxy(cluster.nodes)
            proxy.command[0] = str(self.server_of(OLDER[-1]))
            with proxy, proxy.connect() as client, self.assertRaises(Closed):
                client.ask("INCR", "n")
            self.assertIn("is refused: its release is too old", admin_tool.run("status", at=cluster.nodes[0])[1])
            self.assertEqual(direct.ask("EXISTS", "n"), 0)

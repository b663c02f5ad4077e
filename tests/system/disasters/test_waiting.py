"""`bootstrap no`: a group without data waits and says why, and redraft-admin bootstrap founds it once."""

import os
import unittest

from admin import admin_tool as admin
from cluster import free_ports, wait_for
from disasters.waiting_groups import Waiting, addresses, info, lose_disks, wait_until_waiting
from http_port import get
from resp import Connection
from shards.sharded import NO_SLOTS, ask, call, cluster_info

REASON = "'bootstrap no' keeps it from starting an empty cluster"


class FoundsItselfOnce(unittest.TestCase):
    def assert_waits(self, nodes):
        wait_until_waiting(nodes)
        for node in nodes:
            self.assertIn(REASON, info(node)["raft_waiting_reason"])
            self.assertIn(REASON, node.log.read_text())
            with node.connect() as connection:
                connection.call("READONLY")
                for words in (("GET", "k"), ("SET", "k", 1), ("DBSIZE",), ("EVAL", "return 1", 0), ("SCAN", 0)):
                    self.assertRegex(connection.call(*words).value.decode(), f"^CLUSTERDOWN .*{REASON}", words)
        status, output = admin.run("status", at=nodes[-1])
        self.assertEqual((status, REASON in output, "redraft-admin restore" in output), (2, True, True), output)

    def test_a_single_node(self):
        with Waiting("--read-mode", "stale") as cluster:
            port, proxy_port = free_ports(2)
            node, = cluster.group(1, "--http-port", port, "--proxy-port", proxy_port)
            node.http_port = port
            self.assert_waits([node])
            wait_for(lambda: REASON in get(node, "/readyz")[1], "reason in the readiness probe")
            self.assertEqual((get(node, "/readyz")[0], get(node, "/livez")[0]), (503, 200))
            if os.environ.get("REDRAFT_LONG"):  # a proxy port looks for a leader for five seconds
                with Connection(proxy_port) as proxied:
                    self.assertRegex(proxied.call("GET", "k").value.decode(), f"^CLUSTERDOWN .*{REASON}")
            self.assertEqual(admin.ask("bootstrap", at=node)["bootstrapped"], [addresses(node)])
            ask(node, "SET", "k", "kept")
            node.kill()
            node.start()
            self.assertEqual(admin.ask("bootstrap", at=node)["bootstrapped"], [])
            self.assertEqual(ask(node, "GET", "k"), b"kept")
            lose_disks([node])
            self.assert_waits([node])

    def test_a_group_of_three(self):
        with Waiting() as cluster:
            nodes = cluster.group(3)
            self.assert_waits(nodes)
            self.assertIn("node 1, which bootstraps", wait_for(
                lambda: "which" in (reply := call(nodes[1], "CLUSTER", "BOOTSTRAP", "EMPTY")) and reply, "links"))
            nodes[2].kill()
            wait_for(lambda: b"node 3 at" in ask(nodes[0], "CLUSTER", "BOOTSTRAP", "STATUS"), "lost link")
            self.assertIn("node 3 at", admin.ask("bootstrap", "--timeout", 0, at=nodes[0], status=1)["error"])
            nodes[2].start()
            admin.ask("bootstrap", "--nodes", addresses(nodes[1]))
            self.assertEqual(cluster.call("SET", "k", "kept"), b"OK")

            # The member that has founded the group comes back empty, and joins it.
            lose_disks(nodes[:1])
            self.assertEqual(admin.ask("bootstrap", "--nodes", addresses(*nodes))["bootstrapped"], [])
            wait_for(lambda: info(nodes[0]).get("raft_node_id") == "4" and admin.run("status", at=nodes[0])[0] == 0,
                     "replaced member")
            self.assertEqual(cluster.call("GET", "k"), b"kept")
            lose_disks(nodes)
            self.assert_waits(nodes)

    def test_shards_as_a_chart_creates_them(self):
        with Waiting() as cluster:
            first, = cluster.group(1, "--cluster-enabled", "yes")
            joins = (*NO_SLOTS, "--meet", addresses(first))
            second, = cluster.group(1, *joins)
            both = ("bootstrap", "--nodes", addresses(second, first))
            self.assertEqual(admin.ask(*both, "--new-shards")["bootstrapped"], [])
            self.assertEqual(len(admin.ask(*both)["bootstrapped"]), 2)
            third, = cluster.group(1, *joins)
            every = ("bootstrap", "--nodes", addresses(first, second, third))
            self.assertEqual(admin.ask(*every, "--new-shards")["bootstrapped"], [addresses(third)])
            cluster.wait_agreed()
            self.assertEqual(cluster_info(first)["cluster_known_nodes"], "3")

            lose_disks([second])
            self.assertIn("shard restore", admin.ask(*every, status=1)["error"])
            self.assertEqual(admin.ask(*every, "--new-shards")["bootstrapped"], [])
            self.assert_waits([second])

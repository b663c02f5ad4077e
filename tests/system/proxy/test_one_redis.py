"""A proxied client hears nothing of the cluster: no address of another node, and no CLUSTERDOWN while a node leads."""

import contextlib
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import Proxied, StandaloneProxy, wait_for  # noqa: E402
from leaders import blocked_ids, transfer  # noqa: E402
from resp import Connection  # noqa: E402


class OneRedis(unittest.TestCase):
    def test_followers_are_counted_for_wait_but_not_named(self):
        """Lettuce sends reads to each slaveN of INFO, and Redisson passes connected_slaves to WAIT."""
        cluster = self.enterContext(Proxied())
        proxy, leader = self.enterContext(StandaloneProxy(cluster.nodes)), cluster.wait_leader()
        for port in (proxy.port, leader.proxy_port, cluster.followers()[0].proxy_port):
            with Connection(port) as client:
                client.ask("MULTI")
                for words in ("INFO", "replication"), ("ROLE",), ("SET", "key", 1):
                    client.ask(*words)
                info, role, _ = client.ask("EXEC")
                for text in info, client.ask("INFO"), client.ask("INFO", "everything"):
                    self.assertIn(b"\nrole:master\r\nconnected_slaves:2\r\n", text)
                    self.assertNotRegex(text, rb"\nslave\d")
                self.assertEqual([role[2], client.ask("ROLE")[2], client.ask("SENTINEL", "REPLICAS", "any")], [[]] * 3)
                self.assertEqual(client.ask("WAIT", 2, 0), 2)
        with leader.connect() as direct:
            self.assertIn("slave1", direct.info("replication"))

    def test_no_maintenance_notifications(self):
        for enabled in "yes", "no":
            with Proxied(options=["--cluster-enabled", enabled]) as cluster:
                near, far = cluster.followers()
                with Connection(near.proxy_port, protocol=3) as client:
                    client.ask("CLIENT", "MAINT_NOTIFICATIONS", "ON")
                    transfer(cluster, far)
                    self.assertEqual(client.call("PING").raw, b"+PONG\r\n")

    def test_a_blocked_client_outlasts_the_removal_of_the_leader(self):
        with Proxied() as cluster, cluster.connect() as admin:
            port = cluster.followers()[0].proxy_port
            with Connection(port) as waiter, Connection(port) as other:
                waiter.send("BLPOP", "queue", 0)
                wait_for(lambda: blocked_ids(other), "blocked client")
                removed = other.info("raft")["raft_leader_id"]
                admin.ask("CLUSTER", "FORGET", admin.ask("CLUSTER", "MYID"))
                wait_for(lambda: other.info("raft")["raft_leader_id"] != removed, "new leader")
                other.ask("RPUSH", "queue", "x")
                self.assertEqual(waiter.read().plain(), [b"queue", b"x"])

    def test_a_new_client_waits_for_a_paused_or_busy_leader(self):
        with contextlib.ExitStack() as stack:
            clients = []
            for words in ("CLIENT", "PAUSE", 6000, "ALL"), ("DEBUG", "SLEEP", 6):
                cluster = stack.enter_context(Proxied())
                admin = stack.enter_context(cluster.connect())
                admin.send(*words)
                wait_for(lambda: self.is_stalled(admin.port), "stalled leader")
                for node in cluster.nodes:
                    clients.append(stack.enter_context(Connection(node.proxy_port)))
                    clients[-1].send("SET", "k", "v")
            self.assertEqual([client.read().raw for client in clients], [b"+OK\r\n"] * 6)

    def test_a_new_client_waits_for_a_node_that_is_busy_from_the_moment_it_leads(self):
        with Proxied() as cluster:
            node = cluster.followers()[0]
            with node.connect() as admin:
                admin.ask("CLUSTER", "FAILOVER")
                wait_for(lambda: admin.ask("ROLE")[0] == b"master", "new leader", step=0.001)
                admin.send("DEBUG", "SLEEP", 6)
                with Connection(node.proxy_port, timeout=30) as client:
                    self.assertEqual(client.call("SET", "k", "v").raw, b"+OK\r\n")

    @staticmethod
    def is_stalled(port):
        with Connection(port, timeout=0.1) as probe:
            try:
                return not probe.call("PING")
            except TimeoutError:
                return True


if __name__ == "__main__":
    unittest.main()

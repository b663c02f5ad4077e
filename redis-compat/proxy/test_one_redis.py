"""A proxied client hears nothing of the cluster: no address of another node, and no CLUSTERDOWN while a node leads."""

import contextlib
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import Proxied, wait_for  # noqa: E402
from leaders import transfer  # noqa: E402
from resp import Connection  # noqa: E402


class OneRedis(unittest.TestCase):
    def test_no_maintenance_notifications(self):
        for enabled in "yes", "no":
            with Proxied(options=["--cluster-enabled", enabled]) as cluster:
                near, far = cluster.followers()
                with Connection(near.proxy_port, protocol=3) as client:
                    client.ask("CLIENT", "MAINT_NOTIFICATIONS", "ON")
                    transfer(cluster, far)
                    self.assertEqual(client.call("PING").raw, b"+PONG\r\n")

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

    @staticmethod
    def is_stalled(port):
        with Connection(port, timeout=0.1) as probe:
            try:
                return not probe.call("PING")
            except TimeoutError:
                return True


if __name__ == "__main__":
    unittest.main()

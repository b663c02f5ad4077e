"""Tests HAProxy in front of a cluster with a password, set up as in docs/reference/clients.md. Clients that know one
address must continue when a node is killed or paused, and must stay connected while a command is slow."""

import signal
import unittest

from cluster import wait_for
from libraries.haproxy import Balanced, needs_haproxy
from resp import Connection


@needs_haproxy
class HaProxy(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Balanced(["--cluster-enabled", "no"]))
        self.admin = self.enterContext(Connection(self.cluster.followers()[0].proxy_port))
        self.admin.ask("CONFIG", "SET", "requirepass", "password")

    def connect(self, port, timeout=2):
        client = Connection(port, timeout=timeout)
        client.ask("AUTH", "password")
        return client

    def role(self, port):
        with self.connect(port) as client:
            return client.ask("ROLE")[0]

    def wait_for_roles(self):
        """HAProxy treats a node as healthy until its first checks."""
        cluster = self.cluster
        for port, role in ((cluster.any_port, b"master"), (cluster.leader_port, b"master"),
                           (cluster.followers_port, b"slave")):
            wait_for(lambda: all(self.role(port) == role for _ in range(6)), f"{role} only through port {port}", 60)

    def writes(self, port):
        with self.connect(port, timeout=1) as client:
            return client.call("INCR", "n").raw.startswith(b":")

    def test_clients_with_one_address_survive_a_failover(self):
        for lose in (lambda node: node.kill(), lambda node: node.signal(signal.SIGSTOP)):
            self.wait_for_roles()
            leader, = (node for node in self.cluster.nodes if self.role(node.port) == b"master")
            lose(leader)
            for port in (self.cluster.any_port, self.cluster.leader_port):
                wait_for(lambda: all(self.writes(port) for _ in range(6)), f"writes through port {port}", 60)
            self.wait_for_roles()
            leader.signal(signal.SIGCONT) if leader.alive else leader.start()
            wait_for(lambda: self.role(leader.port) == b"slave", "return of the node")

    def test_a_slow_command_closes_no_client(self):
        self.wait_for_roles()
        ports = (self.cluster.any_port, self.cluster.leader_port, self.cluster.followers_port)
        clients = [self.enterContext(self.connect(port, timeout=60)) for port in ports * 3]
        self.admin.ask("DEBUG", "SLEEP", 4)
        self.assertEqual([client.ask("PING") for client in clients], [b"PONG"] * len(clients))


if __name__ == "__main__":
    unittest.main()

"""With `redirect-mode proxy`, the plain and TLS main ports act as proxy ports. The unix socket still reaches the node
itself."""

import os
import shutil
import socket
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "tls"))

from certificates import Authority, SecureConnection  # noqa: E402
from cluster import THREADS, Cluster, free_ports, wait_for  # noqa: E402
from resp import command  # noqa: E402


def own_role(node):
    return subprocess.run(["redis-cli", "-s", node.directory / "own.sock", "-a", "secret", "ROLE"],
                          capture_output=True, text=True, timeout=30).stdout.split("\n")[0]


def local_port(node, descriptor):
    """Returns the local port of one of the node's TCP sockets."""
    inode = os.readlink(f"/proc/{node.pid}/fd/{descriptor}").removeprefix("socket:[").removesuffix("]")
    with open(f"/proc/{node.pid}/net/tcp") as table:
        return next(int(row[1].split(":")[1], 16) for row in map(str.split, table) if row[9] == inode)


class RedirectMode(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(options=["--redirect-mode", "proxy", "--requirepass", "secret", "--unixsocket", "own.sock",
                                   "--tls-cluster", "yes", *THREADS])
        self.addCleanup(shutil.rmtree, cluster.directory, ignore_errors=True)
        self.nodes, self.authority = cluster.nodes, Authority(cluster.directory)
        for name in ("server", "client"):
            self.authority.sign(name)
        for node, port in zip(self.nodes, free_ports(3)):
            node.tls_port = port
            node.command += [*map(str, self.authority.server_options()), "--tls-port", str(port)]
            node.start()
            self.addCleanup(node.stop)
        wait_for(lambda: sorted(map(own_role, self.nodes)) == ["master", "slave", "slave"], "leader", 60)

    def test_every_node_serves_through_a_failover(self):
        leader = next(node for node in self.nodes if own_role(node) == "master")
        clients = {}
        for node in self.nodes:
            clients[self.enterContext(node.connect(timeout=30))] = node
            secure = SecureConnection(node.tls_port, self.authority.context("client"), timeout=30)
            clients[self.enterContext(secure)] = node
        for count, client in enumerate(clients, 1):
            self.assertIn(b"NOAUTH", client.call("INCR", "n").value)
            client.ask("AUTH", "secret")
            self.assertEqual(client.ask("INCR", "n"), count)
            self.assertEqual(client.info("cluster")["cluster_enabled"], "0")
            fields = dict(word.split("=", 1) for word in client.ask("CLIENT", "INFO").decode().split())
            self.assertEqual(fields["addr"], "%s:%d" % client.socket.getsockname())
            if clients[client] is not leader:
                self.assertEqual(local_port(leader, fields["fd"]), leader.tls_port)
        leader.kill()
        for client, node in clients.items():
            if node is not leader:
                self.assertEqual(client.ask("MGET", *["n"] * 20), [b"6"] * 20)

    def test_requests_pipelined_with_the_first_one_run(self):
        for node in self.nodes:
            with node.connect(timeout=30) as client:
                client.send_raw(command("AUTH", "secret") + command("INCR", node.port) * 5000)
                self.assertEqual(client.read().plain(), b"OK")
                client.socket.shutdown(socket.SHUT_WR)
                self.assertEqual([client.read().plain() for _ in range(5000)], list(range(1, 5001)))
                self.assertTrue(client.at_end())


if __name__ == "__main__":
    unittest.main()

"""Tests the proxy port over TLS and as a unix socket, on nodes that have no plain port at all."""

import shutil
import socket
import ssl
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureConnection  # noqa: E402
from cluster import Cluster, free_ports, wait_for  # noqa: E402
from resp import Closed  # noqa: E402


class Proxy(unittest.TestCase):
    def setUp(self):
        directory = Path(tempfile.mkdtemp(prefix="tls-"))
        self.addCleanup(shutil.rmtree, directory, ignore_errors=True)
        self.authority = Authority(directory)
        for name in ("server", "client"):
            self.authority.sign(name)
        self.cluster = Cluster(options=[*self.authority.server_options(), "--tls-cluster", "yes"])
        self.addCleanup(shutil.rmtree, self.cluster.directory, ignore_errors=True)
        for node, port in zip(self.cluster.nodes, free_ports(3)):
            node.proxy_port, node.socket_path = port, directory / f"{port}.sock"
            node.command += ["--tls-port", str(node.port), "--port", "0", "--tls-proxy-port", str(port),
                             "--proxy-unixsocket", str(node.socket_path)]
            node.start()
            self.addCleanup(node.stop)

    def connect(self, node, client="client"):
        return self.enterContext(SecureConnection(node.proxy_port, self.authority.context(client), timeout=30))

    def count(self, connection):
        reply = connection.call("INCR", "x")
        return None if reply.is_error else int(reply.value)

    def test_tls_to_the_client_and_to_the_leader(self):
        def listens(node):
            with socket.socket() as tried:
                return tried.connect_ex(("127.0.0.1", node.proxy_port)) == 0

        wait_for(lambda: all(listens(node) for node in self.cluster.nodes), "proxy ports")
        clients = [self.connect(node) for node in self.cluster.nodes]
        for client in clients:
            wait_for(lambda: self.count(client), "a leader that this node knows")
            self.assertIn(b" addr=127.0.0.1:%d " % client.socket.getsockname()[1], client.ask("CLIENT", "INFO"))
        first = self.count(clients[0])
        self.assertEqual([self.count(client) for client in clients], [first + 1, first + 2, first + 3])
        for client in clients:
            large = b"x" * 3_000_000
            self.assertEqual(client.ask("SET", "large", large), b"OK")
            self.assertEqual(client.ask("GET", "large"), large)
        with socket.socket(socket.AF_UNIX) as plain:
            plain.connect(str(self.cluster.nodes[0].socket_path))
            plain.sendall(b"GET x\r\n")
            self.assertEqual(plain.recv(100), b"$%d\r\n%d\r\n" % (len(str(first + 3)), first + 3))
        with self.assertRaises((ssl.SSLError, OSError, Closed)):
            self.connect(self.cluster.nodes[0], client=None).call("PING")


if __name__ == "__main__":
    unittest.main()

"""Tests changing `port` and `tls-port` at run time, and that MIGRATE uses TLS according to `tls-cluster`."""

import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureConnection  # noqa: E402
from cluster import Cluster, RedisServer, free_ports, wait_for  # noqa: E402
from resp import Connection  # noqa: E402


def setUpModule():
    global directory, authority
    directory = Path(tempfile.mkdtemp(prefix="tls-"))
    authority = Authority(directory)
    authority.sign("server")


def tearDownModule():
    shutil.rmtree(directory, ignore_errors=True)


class Ports(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(1, ["--tls-auth-clients", "no"])
        self.cluster.__enter__()
        self.addCleanup(self.cluster.__exit__, None)
        self.node = self.cluster.nodes[0]
        self.connection = self.node.connect()
        self.addCleanup(self.connection.close)

    def set(self, *words):
        return self.connection.call("CONFIG", "SET", *words)

    def ports(self):
        return self.connection.ask("CONFIG", "GET", "port")[1], self.connection.ask("CONFIG", "GET", "tls-port")[1]

    def secure(self, port):
        with SecureConnection(port, authority.context()) as connection:
            return connection.ask("PING")

    def closed(self, port):
        self.assertRaises(ConnectionRefusedError, Connection, port)

    def test_opened_moved_and_closed(self):
        first, second = free_ports(2)
        refusal = self.set("tls-port", first)
        self.assertIn(b"No tls-cert-file", refusal.value)
        self.closed(first)
        certificates = [str(word).removeprefix("--") for word in authority.server_options()]
        self.assertFalse(self.set("tls-port", first, *certificates).is_error)
        self.assertEqual(self.secure(first), b"PONG")
        self.assertFalse(self.set("tls-port", second).is_error)
        self.assertEqual(self.secure(second), b"PONG")
        self.closed(first)
        with SecureConnection(second, authority.context()) as stays:
            self.assertFalse(self.set("tls-port", "0").is_error)
            self.closed(second)
            self.assertEqual(stays.ask("PING"), b"PONG")

    def test_port_and_tls_port_are_swapped(self):
        certificates = [str(word).removeprefix("--") for word in authority.server_options()]
        plain, encrypted = self.node.port, free_ports(1)[0]
        self.assertFalse(self.set("tls-port", encrypted, *certificates).is_error)
        self.assertFalse(self.set("port", encrypted, "tls-port", plain).is_error)
        self.assertEqual(self.secure(plain), b"PONG")
        with Connection(encrypted) as connection:
            self.assertEqual(connection.ask("PING"), b"PONG")

    def test_a_failed_change_is_rolled_back(self):
        before, free = self.ports(), free_ports(1)[0]
        with RedisServer() as other:
            refusal = self.set("port", free, "tls-port", other.port)
        self.assertIn(b"Unable to listen on this port", refusal.value)
        self.closed(free)
        self.assertIn(b"no client could connect", self.set("port", "0").value)
        self.assertEqual(self.ports(), before)
        with self.node.connect() as connection:
            self.assertEqual(connection.ask("PING"), b"PONG")


class Member(unittest.TestCase):
    def test_peers_learn_the_new_port(self):
        with Cluster() as cluster:
            node, port = cluster.followers()[0], free_ports(1)[0]
            with node.connect() as connection:
                connection.ask("CONFIG", "SET", "cluster-announce-port", port, "port", port)
            node.port = port
            with cluster.connect() as connection:
                wait_for(lambda: b":%d@" % port in connection.ask("CLUSTER", "NODES"), "the new port")
            cluster.hand_over(node)


class Migrate(unittest.TestCase):
    def test_encrypted(self):
        """Migrates to a redis-server that accepts only TLS clients. A second call reuses the connection."""
        secure = free_ports(1)[0]
        options = [*authority.server_options(), "--tls-port", secure]
        cluster = Cluster(1, [*authority.server_options(), "--tls-cluster", "yes"])
        with cluster, RedisServer(*options) as target:
            with cluster.connect() as source, target.connect() as arrived:
                large = "x" * 5_000_000
                for key, value in (("small", "1"), ("large", large)):
                    source.ask("SET", key, value)
                    self.assertEqual(source.ask("MIGRATE", "127.0.0.1", secure, key, 0, 10_000), b"OK")
                    self.assertEqual(arrived.ask("GET", key).decode(), value)
                    self.assertEqual(source.ask("EXISTS", key), 0)
                self.assertEqual(source.info("stats")["migrate_cached_sockets"], "1")
                source.ask("SET", "k", "v")
                plain = source.call("MIGRATE", "127.0.0.1", target.port, "k", 0, 2_000)
                self.assertEqual(plain.value, b"IOERR error or timeout connecting to the client")
                source.ask("CONFIG", "SET", "tls-cluster", "no")
                self.assertEqual(source.ask("MIGRATE", "127.0.0.1", target.port, "k", 0, 10_000), b"OK")

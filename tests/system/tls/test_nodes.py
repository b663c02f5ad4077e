"""Tests operator tasks: replacing certificates at run time, and enabling TLS between nodes one node at a time."""

import shutil
import socket
import ssl
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureCluster, SecureConnection  # noqa: E402
from cluster import wait_for  # noqa: E402


def setUpModule():
    global directory, authority, cluster
    directory = Path(tempfile.mkdtemp(prefix="tls-"))
    authority = Authority(directory)
    for name in ("server", "client", "newer", "newest"):
        authority.sign(name)
    authority.sign("expired", days=-1)
    cluster = SecureCluster(authority, short_timeout=True)
    cluster.__enter__()


def tearDownModule():
    cluster.__exit__(None)
    shutil.rmtree(directory, ignore_errors=True)


def serial(node):
    """Returns the serial number of the certificate that the node presents, in hexadecimal."""
    context = authority.context("client")
    with SecureConnection(node.tls_port, context) as connection:
        connection.call("PING")
        return connection.socket.getpeercert()["serialNumber"]


class Certificates(unittest.TestCase):
    def setUp(self):
        self.node = cluster.nodes[0]
        self.connection = self.node.connect()
        self.addCleanup(self.connection.close)
        self.assertFalse(self.set("server", "server").is_error)

    def set(self, certificate, key):
        return self.connection.call("CONFIG", "SET", "tls-cert-file", authority.certificate(certificate),
                                    "tls-key-file", authority.key(key))

    def test_set_together(self):
        before = serial(self.node)
        info = self.connection.info("tls")
        self.assertEqual(info["tls_server_cert_serial"], before)
        self.assertTrue(29 * 86400 < int(info["tls_server_cert_expires_in_seconds"]) <= 30 * 86400)
        self.assertNotEqual(info["tls_ca_cert_serial"], "none")
        self.assertEqual((info["tls_client_cert_serial"], info["tls_client_cert_expires_in_seconds"]), ("none", "0"))
        for certificate, key, why in (("newer", "server", "mismatch"), ("expired", "expired", "has expired"),
                                      ("missing", "server", "No such file")):
            with self.subTest(certificate):
                refusal = self.set(certificate, key)
                self.assertTrue(refusal.is_error)
                self.assertIn(why, refusal.value.decode())
                self.assertEqual(serial(self.node), before)
        self.assertEqual(self.connection.ask("CONFIG", "GET", "tls-cert-file")[1].decode(),
                         str(authority.certificate("server")))
        with SecureConnection(self.node.tls_port, authority.context("client")) as old:
            old.ask("PING")
            self.assertFalse(self.set("newer", "newer").is_error)
            self.assertEqual(old.ask("PING"), b"PONG")  # existing connections stay open
        self.assertNotEqual(serial(self.node), before)
        self.assertEqual(self.connection.info("tls")["tls_server_cert_serial"], serial(self.node))

    def test_files_are_watched(self):
        for kind in (authority.certificate, authority.key):
            shutil.copy(kind("newer"), kind("watched"))
        self.assertFalse(self.set("watched", "watched").is_error)
        self.connection.ask("CONFIG", "SET", "tls-auto-reload-interval", "1")
        before = serial(self.node)
        shutil.copy(authority.certificate("expired"), authority.certificate("watched"))
        wait_for(lambda: "keeping the old ones" in self.node.log_tail(), "word of certificates that do not fit")
        self.assertEqual(serial(self.node), before)
        shutil.copy(authority.key("newest"), authority.key("watched"))
        shutil.copy(authority.certificate("newest"), authority.certificate("watched"))
        wait_for(lambda: serial(self.node) != before, "new certificate")
        self.connection.ask("CONFIG", "SET", "tls-auto-reload-interval", "0")


class Peers(unittest.TestCase):
    def refused(self, port, context=None):
        """Returns whether the peer port closes a connection that presents no certificate from the cluster's CA."""
        try:
            with socket.create_connection(("127.0.0.1", port), 10) as plain:
                client = context.wrap_socket(plain, server_hostname="127.0.0.1") if context else plain
                client.sendall(b"\x05\0\0\0hello")
                return client.recv(100) == b""
        except (ConnectionResetError, ssl.SSLError):
            return True

    def test_rolling_switch_to_tls(self):
        """`tls-cluster yes` is set on one node after the other while a client writes: no write is lost or late."""
        before = cluster.term_and_leader()
        written, stop = [], threading.Event()

        def write():
            with cluster.wait_leader().connect() as connection:
                while not stop.is_set():
                    written.append(connection.ask("RPUSH", "numbers", len(written)))
        writer = threading.Thread(target=write)
        writer.start()
        for value in ("yes", "no", "yes"):
            for node in cluster.nodes:
                with node.connect() as connection:
                    connection.ask("CONFIG", "SET", "tls-cluster", value)
                count = len(written)
                wait_for(cluster._connected, "links between all nodes")
                wait_for(lambda: len(written) > count + 10, "writes after the change")
        stop.set()
        writer.join()
        self.assertEqual(written, list(range(1, len(written) + 1)))
        self.assertEqual(cluster.term_and_leader(), before)
        self.assertTrue(self.refused(cluster.nodes[0].port + 10000))
        self.assertTrue(self.refused(cluster.nodes[0].port + 10000, authority.context()))

    def test_a_node_of_another_ca_is_reported(self):
        """A node whose certificate is from another CA cannot connect, and logs the reason."""
        (directory / "other").mkdir()
        other = Authority(directory / "other")
        other.sign("server")
        for node in cluster.nodes:
            with node.connect() as connection:
                connection.ask("CONFIG", "SET", "tls-cluster", "yes")
        node = cluster.followers()[0]
        node.stop()
        command = list(node.command)
        node.command += ["--tls-cluster", "yes", *map(str, other.server_options())]
        node.start()
        wait_for(lambda: "certificate verify failed" in node.log_tail(100), "word of the certificate")
        node.stop()
        node.command = [*command, "--tls-cluster", "yes"]
        cluster.start()

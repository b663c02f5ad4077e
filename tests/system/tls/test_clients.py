"""Tests TLS clients. They are admitted by the same rules as in redis-server, and notice no other difference."""

import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import redis
from redis.cluster import RedisCluster
from redis.sentinel import Sentinel

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureCluster, SecureConnection  # noqa: E402
from cluster import SANITIZED, SERVER, RedisServer, free_ports, wait_for  # noqa: E402
from npm import install  # noqa: E402
from resp import Closed, command  # noqa: E402


def setUpModule():
    global directory, authority, other_ca, cluster
    directory = Path(tempfile.mkdtemp(prefix="tls-"))
    authority = Authority(directory)
    (directory / "other").mkdir()
    other_ca = Authority(directory / "other")
    authority.sign("server")
    authority.sign("client")
    authority.sign("expired", days=-1)
    other_ca.sign("client")
    cluster = SecureCluster(authority)
    cluster.__enter__()


def tearDownModule():
    cluster.__exit__(None)
    shutil.rmtree(directory, ignore_errors=True)


def connect(node=None, client="client", **options):
    return SecureConnection((node or cluster.wait_leader()).tls_port, authority.context(client), **options)


def gets_in(port, context):
    """Returns whether a PING is answered. With TLS 1.3, a client learns that it was refused only when it reads."""
    try:
        with SecureConnection(port, context) as connection:
            return connection.call("PING").value == b"PONG"
    except (ssl.SSLError, Closed, OSError):
        return False


def cli(port, *words, client="client"):
    done = subprocess.run(
        ["redis-cli", "--tls", "--cacert", authority.certificate(), "--cert", authority.certificate(client), "--key",
         authority.key(client), "-p", str(port), *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=60)
    return done.stdout.strip()


class Admission(unittest.TestCase):
    """Tests each kind of certificate under each setting, against redis-server with the same files."""

    def contexts(self):
        untrusted = authority.context()
        untrusted.load_cert_chain(other_ca.certificate("client"), other_ca.key("client"))
        old = authority.context()
        old.minimum_version = old.maximum_version = ssl.TLSVersion.TLSv1_2
        old.load_cert_chain(authority.certificate("client"), authority.key("client"))
        return {"ours": authority.context("client"), "none": authority.context(),
                "expired": authority.context("expired"), "of another authority": untrusted, "TLS 1.2": old}

    def test_matches_redis_server(self):
        tls_port = free_ports(1)[0]
        node = cluster.wait_leader()
        with RedisServer("--tls-port", tls_port, *authority.server_options()) as oracle, \
                oracle.connect() as theirs, node.connect() as ours:
            for settings in (("tls-auth-clients", "yes"), ("tls-auth-clients", "optional"), ("tls-auth-clients", "no"),
                             ("tls-protocols", "TLSv1.3", "tls-auth-clients", "yes"), ("tls-protocols", "")):
                for connection in (theirs, ours):
                    connection.ask("CONFIG", "SET", *settings)
                for kind, context in self.contexts().items():
                    with self.subTest(settings=settings, certificate=kind):
                        self.assertEqual(gets_in(node.tls_port, context), gets_in(tls_port, context))

    def test_plain_text_and_garbage(self):
        node = cluster.wait_leader()
        for garbage in (b"PING\r\n", b"\x16\x03\x01\xff\xff" + b"x" * 70000, b"\x16\x03\x01\x00\x05\x01\0\0\x01\0"):
            with socket.create_connection(("127.0.0.1", node.tls_port), 10) as client:
                received = b""
                try:
                    client.sendall(garbage)
                    client.shutdown(socket.SHUT_WR)
                    while more := client.recv(4096):
                        received += more
                except OSError:  # the server closed the connection with input unread
                    pass
                self.assertNotIn(b"PONG", received)
        with connect(node) as connection:
            self.assertEqual(connection.ask("PING"), b"PONG")

    def test_s_client(self):
        node = cluster.wait_leader()
        words = ["openssl", "s_client", "-quiet", "-connect", f"127.0.0.1:{node.tls_port}", "-CAfile",
                 authority.certificate(), "-verify_return_error"]
        certificate = ["-cert", authority.certificate("client"), "-key", authority.key("client")]
        for more, answered in ((certificate, True), ([], False)):
            done = subprocess.run([*map(str, words + more)], input=b"PING\r\nQUIT\r\n", stdout=subprocess.PIPE,
                                  stderr=subprocess.DEVNULL, timeout=30)
            self.assertEqual(b"+PONG" in done.stdout, answered)


class Users(unittest.TestCase):
    def setUp(self):
        for node in cluster.nodes:
            with node.connect() as connection:
                connection.ask("CONFIG", "SET", "tls-auth-clients-user", "CN")
        with cluster.connect() as connection:
            connection.ask("ACL", "SETUSER", "alice", "on", ">secret", "~*", "+@all")
            connection.ask("ACL", "SETUSER", "bob", "off", ">secret", "~*", "+@all")
            connection.ask("ACL", "SETUSER", "spiffe://shop/cart", "on", "~*", "+@all")

    def tearDown(self):
        for node in cluster.nodes:
            with node.connect() as connection:
                connection.ask("CONFIG", "SET", "tls-auth-clients-user", "off")

    def test_fields(self):
        for name in ("alice", "bob", "nobody"):
            authority.sign(name)
        authority.sign("cart", alternatives="IP:127.0.0.1,URI:http://nobody,URI:spiffe://shop/cart")
        for name, user in (("alice", b"alice"), ("bob", b"default"), ("nobody", b"default"), ("cart", b"default")):
            with self.subTest(name), connect(client=name) as connection:
                self.assertEqual(connection.ask("ACL", "WHOAMI"), user)
        with connect() as connection:
            connection.ask("CONFIG", "SET", "tls-auth-clients-user", "URI")
        for name, user in (("alice", b"default"), ("cart", b"spiffe://shop/cart")):
            with self.subTest(name), connect(client=name) as connection:
                self.assertEqual(connection.ask("ACL", "WHOAMI"), user)


class Traffic(unittest.TestCase):
    def test_large_values_and_pipelines(self):
        value = b"x" * (100 << 20)
        # Use a single node. In a cluster, the leader would transfer leadership if a shared disk is slow for this write.
        with SecureCluster(authority, 1) as alone, connect(alone.nodes[0], timeout=60) as connection:
            self.assertEqual(connection.ask("SET", "large", value), b"OK")
            self.assertEqual(connection.ask("GET", "large"), value)
            connection.ask("DEL", "large")
            count = 20000
            connection.send_raw(command("ECHO", "e" * 100) * count)
            for _ in range(count):
                self.assertEqual(connection.read().value, b"e" * 100)

    def test_half_closed(self):
        """Every complete request is answered. TLS's close_notify is tested in tests/net."""
        with connect() as connection:
            connection.send_raw(command("SET", "half", "closed") + command("GET", "half") + b"*2\r\n$3\r\nGE")
            socket.socket.shutdown(connection.socket, socket.SHUT_WR)  # SSLSocket.shutdown would end TLS first
            self.assertEqual([connection.read().value for _ in range(2)], [b"OK", b"closed"])
            self.assertTrue(connection.at_end())

    def test_slow_reader_is_bounded(self):
        """A client that sends requests without reading is paused, and gets all replies in the end."""
        with connect() as setter:
            setter.ask("SET", "block", b"b" * (1 << 20))
        count = 60
        with connect() as connection:
            connection.send_raw(command("GET", "block") * count)
            with connect() as other:
                self.assertEqual(other.ask("PING"), b"PONG")
            for _ in range(count):
                self.assertEqual(len(connection.read().value), 1 << 20)

    def test_during_a_busy_script(self):
        node = cluster.wait_leader()
        with node.connect() as connection:
            connection.ask("CONFIG", "SET", "busy-reply-threshold", "50")
        with connect(node, timeout=60) as busy:
            busy.send("EVAL", "while true do end", "0")

            def kill():
                with connect(node) as other:
                    return other.call("SCRIPT", "KILL").value == b"OK"
            wait_for(kill, "SCRIPT KILL")
            self.assertTrue(busy.read().is_error)


class Import(unittest.TestCase):
    KEYS = 2000 if SANITIZED else 20000

    def load(self, *options):
        keys = b"".join(b"\0\x08%08d\x05value" % number for number in range(self.KEYS))
        dump = directory / "dump.rdb"
        dump.write_bytes(b"REDIS0009" + keys + b"\xff" + bytes(8))
        return subprocess.run([SERVER, "--import", dump, f"127.0.0.1:{cluster.followers()[0].tls_port}",
                               *map(str, options)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=90)

    def test_over_tls(self):
        certificate = ["--cert", authority.certificate("client"), "--key", authority.key("client")]
        done = self.load("--tls", "--cacert", authority.certificate(), *certificate)
        self.assertEqual(done.returncode, 0, done.stdout)
        with connect() as connection:
            self.assertEqual(connection.ask("GET", f"{self.KEYS - 1:08}"), b"value")
        done = self.load("--tls", "--cacert", other_ca.certificate(), *certificate)
        self.assertEqual(done.returncode, 1)
        self.assertIn("certificate verify failed", done.stdout)


class ReplicaOf(unittest.TestCase):
    def test_over_tls(self):
        port = free_ports(1)[0]
        with RedisServer("--tls-port", port, *authority.server_options()) as source, \
                SecureCluster(authority, 1, ["--tls-replication", "yes"]) as follower:
            with source.connect() as there, follower.connect() as node:
                there.ask("SET", "big", "x" * 3000000)
                node.ask("REPLICAOF", "127.0.0.1", port)
                wait_for(lambda: node.info("replication").get("master_link_status") == "up", "link")
                there.ask("APPEND", "big", "y" * 3000000)
                wait_for(lambda: node.ask("STRLEN", "big") == 6000000, "stream")


class Libraries(unittest.TestCase):
    def options(self):
        return {"ssl": True, "ssl_ca_certs": str(authority.certificate()),
                "ssl_certfile": str(authority.certificate("client")), "ssl_keyfile": str(authority.key("client"))}

    def test_redis_cli(self):
        self.assertEqual(cli(cluster.followers()[0].tls_port, "-c", "SET", "by-cli", "1").splitlines()[-1], "OK")
        follower = cluster.followers()[0]
        self.assertRegex(cli(follower.tls_port, "GET", "by-cli"),
                         rf"MOVED \d+ 127.0.0.1:{cluster.wait_leader().tls_port}")
        self.assertIn("[OK] All 16384 slots covered", cli(follower.tls_port, "--cluster", "check",
                                                          f"127.0.0.1:{follower.tls_port}"))

    def test_cluster_client(self):
        client = RedisCluster(host="127.0.0.1", port=cluster.followers()[0].tls_port, **self.options())
        self.assertTrue(client.set("by-cluster", "1"))
        self.assertEqual({node.port for node in client.get_nodes()}, {node.tls_port for node in cluster.nodes})
        with client.pipeline() as pipeline:
            self.assertEqual(pipeline.set("a", "1").get("a").execute(), [True, b"1"])
        client.close()

    def test_sentinel_client(self):
        sentinel = Sentinel([("127.0.0.1", node.tls_port) for node in cluster.nodes], sentinel_kwargs=self.options(),
                            **self.options())
        self.assertEqual(sentinel.discover_master("mymaster"), ("127.0.0.1", cluster.wait_leader().tls_port))
        self.assertTrue(sentinel.master_for("mymaster", redis.Redis).set("by-sentinel", "1"))

    def test_node_clients_while_a_leader_is_killed(self):
        install()
        script = Path(__file__).with_name("increments.mjs")
        ports = [str(node.tls_port) for node in cluster.nodes]
        processes = {library: subprocess.Popen(["node", script, library, directory, *ports], stdin=subprocess.PIPE,
                                               stdout=subprocess.PIPE, text=True) for library in ("ioredis", "redis")}
        for process in processes.values():
            self.addCleanup(process.kill)
            self.assertEqual(process.stdout.readline(), "acknowledged\n")
        cluster.wait_leader().kill()
        cluster.start()  # node-redis waits indefinitely for a node that it knows
        with cluster.connect() as connection:
            for library, process in processes.items():
                before = int(connection.ask("GET", library))
                wait_for(lambda: int(connection.ask("GET", library)) > before, f"writes of {library} after it fell")
                output, _ = process.communicate("stop\n", timeout=30)
                # These libraries resend unanswered commands, so the counter may be higher.
                self.assertGreaterEqual(int(connection.ask("GET", library)), int(output))

    def test_leader_killed(self):
        """The client finds the new leader over TLS, and acknowledged writes are still there."""
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        with connect(leader) as connection:
            connection.ask("SET", "before", "1")
        self.addCleanup(cluster.start)
        leader.kill()
        wait_for(lambda: cli(follower.tls_port, "-c", "SET", "after", "2").endswith("OK"), "write after it fell")
        self.assertEqual(cli(follower.tls_port, "-c", "MGET", "before", "after").splitlines()[-2:], ["1", "2"])

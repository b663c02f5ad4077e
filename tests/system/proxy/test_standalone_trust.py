"""The test plays a standalone proxy that has the proxy-secret, and tries to do more with it than serve its own clients
(docs/internals/proxy-protocol.md#trust)."""

import contextlib
import hashlib
import hmac
import socket
import struct
import threading
import unittest

from cluster import Cluster, StandaloneProxy
from resp import Connection

OPEN, DATA = 1, 2
SECRET = "of the proxies"


def prove(connection, *purpose, secret=SECRET):
    challenge = connection.ask("CLIENT", "PROXIED", "LOCAL", "CHALLENGE").split()[1].decode()
    signature = hmac.new(f"redraft proxy port {secret}".encode(), f"proxy {challenge} n - -".encode(), hashlib.sha256)
    return connection.call("CLIENT", "PROXIED", "LOCAL", *purpose, "PROOF", "n - -", signature.hexdigest())


class Stream(Connection):
    """The only stream of a new link, as a connection. Two threads translate between frames and bytes."""

    count = 0

    def __init__(self, node, secret=SECRET):
        Stream.count += 1
        self.link = node.connect()
        assert prove(self.link, "LINK", f"link{Stream.count}", secret=secret).value.startswith(b"LINK")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            super().__init__(listener.getsockname()[1], timeout=20)
            self.inner, _ = listener.accept()
        self.link.send_raw(struct.pack("<II", OPEN, 1))
        for work in (self.send_frames, self.receive_frames):
            threading.Thread(target=work, daemon=True).start()

    def send_frames(self):
        with self.inner, self.link, contextlib.suppress(OSError):
            while data := self.inner.recv(4096):
                self.link.send_raw(struct.pack("<II", DATA | len(data) << 8, 1) + data)
            self.link.socket.shutdown(socket.SHUT_RDWR)

    def receive_frames(self):
        with contextlib.suppress(OSError):  # the test closes the stream at any time
            while len(header := self.link.socket.recv(8, socket.MSG_WAITALL)) == 8:
                word, _ = struct.unpack("<II", header)
                if word & 0xff == DATA:
                    self.inner.sendall(self.link.socket.recv(word >> 8, socket.MSG_WAITALL))

    def read(self):
        """Skips the ticket that follows each login."""
        reply = super().read()
        return self.read() if reply.kind == b">" and reply.plain()[1] == b"login" else reply

    def proxied(self, *words):
        return self.call("CLIENT", "PROXIED", *words)

    def greet(self):
        """Returns the client's id and the ticket for it."""
        words = self.proxied("LOCAL", 0, 0, 0).value.split()
        return words[1], words[5]


class Trust(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # The long election timeout lets a link live without heartbeats.
        cluster = cls.enterClassContext(Cluster(1, [
            "--cluster-secret", "of the nodes", "--proxy-secret", SECRET, "--election-timeout", "600000",
            "--enable-debug-command", "local"]))
        cls.node, = cluster.nodes
        cls.admin = cls.enterClassContext(cls.node.connect())
        cls.admin.ask("CONFIG", "SET", "requirepass", "password")
        cls.addClassCleanup(cls.admin.ask, "CONFIG", "SET", "requirepass", "")

    def stream(self):
        return self.enterContext(Stream(self.node))

    def test_clients_log_in_themselves_and_are_not_local(self):
        with StandaloneProxy([self.node], "--proxy-secret", SECRET) as proxy, proxy.connect() as client:
            self.assertRegex(client.call("GET", "k").value, b"^NOAUTH")
            client.ask("AUTH", "password")
            self.assertIn(f" addr=127.0.0.1:{client.socket.getsockname()[1]} ".encode(), client.ask("CLIENT", "INFO"))
            self.assertRegex(client.call("DEBUG", "SLEEP", 0).value, b"^ERR DEBUG command not allowed")
        self.admin.ask("DEBUG", "SLEEP", 0)

    def test_the_secret_opens_only_a_link_or_a_watch(self):
        with self.node.connect() as connection:
            self.assertRegex(prove(connection, 0, 0, 0).value, b"^CLUSTERDOWN This proxy is too old")
            self.assertEqual(prove(connection, "WATCH", secret="of the nodes").value, b"WRONGNODE secret")
            self.assertTrue(connection.call("CLIENT", "PROXIED", "VIEW").is_error)
            self.assertRegex(prove(connection, "WATCH").value, b"^WATCH")
            self.assertEqual(len(connection.ask("CLIENT", "PROXIED", "VIEW")), 11)
            self.assertTrue(connection.call("CLIENT", "PROXIED", "MISMATCH", "a", "b", "c").is_error)
            self.assertRegex(connection.call("GET", "k").value, b"^NOAUTH")

    def test_a_session_needs_its_ticket(self):
        victim = self.stream()
        victim.greet()
        victim.ask("AUTH", "password")
        _, term, connection, number, _, _, ticket, _ = victim.proxied("SESSION", 2, 0, 0, 0, 0, 0).value.split()
        self.assertEqual(victim.ask("INCR", "session"), 1)
        thief = self.stream()
        thief.greet()
        own_ticket = thief.proxied("SESSION", 2, 0, 0, 0, 0, 0).value.split()[-2]
        thief.proxied("SESSION", 2, term, connection, 0, own_ticket, 0)
        thief.proxied("SESSION", 2, term, connection, 0, 0, 0)
        for words in ((), (0,), (own_ticket,)):
            thief = self.stream()
            thief.greet()
            self.assertTrue(thief.proxied("OUTCOME", term, connection, number, *words).is_error)
        self.assertEqual(victim.ask("INCR", "session"), 2)
        owner = self.stream()
        owner.greet()
        self.assertEqual(owner.proxied("OUTCOME", term, connection, number, ticket).plain(), [b":1\r\n", b":2\r\n"])

    def test_a_client_id_needs_its_ticket(self):
        victim = self.stream()
        client_id, ticket = victim.greet()
        self.admin.ask("CLIENT", "KILL", "ID", client_id)
        _, own_ticket = self.stream().greet()
        for words in ((), (0, own_ticket)):
            self.assertEqual(self.stream().proxied("LOCAL", client_id, 0, 0, *words).value,
                             b"ERR The client id is not available")
        self.assertEqual(self.stream().proxied("LOCAL", client_id, 0, 0, 0, ticket).value.split()[1], client_id)

    def test_watched_keys_need_their_ticket_and_a_login(self):
        first = self.stream()
        first.greet()
        first.ask("AUTH", "password")
        first.send("WATCH", "mine")
        while (note := first.read().plain())[1] != b"watches":
            pass
        second = self.stream()
        second.greet()
        self.assertTrue(second.proxied("WATCHES", note[2], 0).is_error)
        second.ask("AUTH", "password")
        self.assertTrue(second.proxied("WATCHES", note[2].replace(b"mine", b"your"), 0).is_error)
        self.assertEqual(second.proxied("WATCHES", note[2], 0).plain(), 0)

    def test_it_speaks_for_no_other_host(self):
        stream = self.stream()
        stream.greet()
        stream.proxied("ADDRESS", "192.0.2.1:5 user=root", "x")
        stream.ask("AUTH", "password")
        self.assertRegex(stream.ask("CLIENT", "INFO"), rb" addr=127.0.0.1:0 laddr=127.0.0.1:\d+ ")


class Relays(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(options=["--cluster-secret", "of the nodes", "--proxy-secret", SECRET]))
        cls.leader, (cls.follower, cls.other) = cluster.wait_leader(), cluster.followers()

    def relay(self, node, port, **options):
        connection = self.enterContext(node.connect())
        return connection, prove(connection, "RELAY", f"127.0.0.1:{port}", **options).value

    def test_a_follower_relays_only_to_its_leader_and_only_for_a_proxy(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            for node, port in ((self.follower, listener.getsockname()[1]), (self.follower, self.other.port),
                               (self.leader, self.leader.port)):
                self.assertRegex(self.relay(node, port)[1], b"^CLUSTERDOWN This node does not relay")
        self.assertEqual(self.relay(self.follower, self.leader.port, secret="wrong")[1], b"WRONGNODE secret")
        with self.follower.connect() as connection:
            unproven = connection.call("CLIENT", "PROXIED", "LOCAL", "RELAY", f"127.0.0.1:{self.leader.port}")
            self.assertTrue(unproven.is_error)

    def test_the_proxy_proves_itself_to_the_leader_and_is_not_logged_in(self):
        connection, reply = self.relay(self.follower, self.leader.port)
        self.assertRegex(reply, b"^RELAY")
        for words in (("GET", "k"), ("RESET",), ("AUTH", "default", "any"), ("HELLO", 3, "AUTH", "default", "any"),
                      ("GET", "k")):
            self.assertRegex(connection.call(*words).value, b"^NOAUTH")
        self.assertTrue(connection.call("CLIENT", "PROXIED", "VIEW").is_error)
        self.assertRegex(prove(connection, "WATCH").value, b"^WATCH")
        self.assertEqual(connection.ask("CLIENT", "PROXIED", "VIEW")[0].split()[1], b"1")

    def test_only_a_node_can_name_another_address(self):
        with self.leader.connect() as connection:
            self.assertTrue(connection.call("CLIENT", "PROXIED", "REMOTE", "RELAYED", "192.0.2.1:1", "00").is_error)
            with self.leader.connect() as admin:
                self.assertNotIn(b"192.0.2.1", admin.ask("CLIENT", "LIST"))

    def test_the_directive_turns_relays_off(self):
        with self.other.connect() as admin:
            admin.ask("CONFIG", "SET", "leader-health-checks", "no")
        self.assertRegex(self.relay(self.other, self.leader.port)[1], b"^CLUSTERDOWN This node does not relay")

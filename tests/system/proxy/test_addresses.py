"""A client of a proxy port is known by its own address, and no client can choose another."""

import re
import signal
import unittest

from cluster import Proxied, wait_for
from resp import Connection, command
from shards.routing import Movable
from shards.sharded import NO_SLOTS, ask


def address(connection):
    return "%s:%d" % connection.socket.getsockname()


def field(line, name):
    return re.search(rf"\b{name}=(\S*)", line.decode()).group(1)


class OneGroup(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Proxied(options=["--cluster-secret", "of-the-nodes"]))

    def setUp(self):
        self.admin = self.enterContext(self.cluster.connect())
        self.nodes = [self.cluster.wait_leader(), self.cluster.followers()[0]]

    def connect(self, node):
        client = self.enterContext(Connection(node.proxy_port, timeout=30))
        client.ask("PING")
        return client

    def test_list_info_and_every_form_of_kill(self):
        for node in self.nodes:
            clients = [self.connect(node) for _ in range(5)]
            listed = self.admin.ask("CLIENT", "LIST")
            self.assertNotIn(b"proxy:0", listed)
            self.assertLessEqual({address(one) for one in clients}, {field(one, "addr") for one in listed.splitlines()})
            line, laddr = clients[0].ask("CLIENT", "INFO"), f"127.0.0.1:{node.proxy_port}"
            self.assertEqual([field(line, name) for name in ("addr", "laddr", "flags")],
                             [address(clients[0]), laddr, "N"])
            self.assertEqual(clients[4].ask("CLIENT", "KILL", "ADDR", address(clients[0])), 1)
            self.assertEqual(self.admin.ask("CLIENT", "KILL", address(clients[1])), b"OK")
            self.assertEqual(self.admin.ask("CLIENT", "KILL", "ID", clients[2].ask("CLIENT", "ID")), 1)
            self.assertTrue(all(one.at_end() for one in clients[:3]))
            self.assertEqual([one.ask("PING") for one in clients[3:]], [b"PONG"] * 2)
            self.assertEqual(self.admin.ask("CLIENT", "KILL", "LADDR", laddr), 2)

    def test_the_address_stays_after_a_change_of_leader(self):
        clients = [self.connect(node) for node in self.cluster.nodes]
        self.cluster.hand_over()
        for client in clients:
            self.assertEqual(field(client.ask("CLIENT", "INFO"), "addr"), address(client))

    def test_acl_log(self):
        self.admin.ask("ACL", "SETUSER", "ada", "on", "nopass", "+@all", "~ada:*")
        for node in self.nodes:
            client = self.connect(node)
            client.ask("AUTH", "ada", "any")
            self.assertTrue(client.call("GET", "other").is_error)
            entry = self.admin.ask("ACL", "LOG", 1)[0]
            self.assertEqual(field(entry[entry.index(b"client-info") + 1], "addr"), address(client))

    def test_monitor_and_the_slow_log_name_the_client_of_a_multiplexed_read(self):
        self.admin.ask("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 1000)
        self.addCleanup(self.admin.ask, "CONFIG", "SET", "slowlog-log-slower-than", 10000)
        for node in self.nodes:
            clients = [self.connect(node) for _ in range(24)]
            monitor = self.enterContext(self.cluster.connect())
            monitor.ask("MONITOR")

            def read_and_check():
                """Each client reads the key that is named like its address, once or several times."""
                self.admin.ask("SLOWLOG", "RESET")
                counts = [1 + number % 3 for number in range(len(clients))]
                node.signal(signal.SIGSTOP)
                for client, count in zip(clients, counts):
                    client.send_raw(command("GET", address(client)) * count)
                node.signal(signal.SIGCONT)
                for client, count in zip(clients, counts):
                    for _ in range(count):
                        client.read()
                for _ in range(sum(counts)):
                    self.assertRegex(monitor.read().value, rb'\[0 (\S+)\] "GET" "\1"$')
                reads = [entry for entry in self.admin.ask("SLOWLOG", "GET", -1) if entry[3][0] == b"GET"]
                self.assertEqual(len(reads), sum(counts))
                self.assertEqual([entry[4] for entry in reads], [entry[3][1] for entry in reads])
            read_and_check()
            self.admin.ask("CLIENT", "KILL", "TYPE", "normal")

    def test_a_client_cannot_forge_its_address(self):
        for port in self.nodes[0].port, *(node.proxy_port for node in self.nodes):
            for handshake in (), (("CLIENT", "PROXIED", "LOCAL", 0, 0, 0),):
                with Connection(port) as client:
                    for words in *handshake, ("CLIENT", "PROXIED", "ADDRESS", "192.0.2.1:1", "192.0.2.2:2"):
                        self.assertTrue(client.call(*words).is_error)
                    self.assertEqual(field(client.ask("CLIENT", "INFO"), "addr"), address(client))


class Shards(unittest.TestCase):
    def test_every_shard_knows_the_address(self):
        with Movable(2, 1, proxy=True) as cluster:
            victim, other = [self.enterContext(Connection(cluster.nodes[0].proxy_port)) for _ in range(2)]
            keys = [cluster.new_key(position) for position in range(2)]
            for client in (victim, other):
                for key in keys:
                    client.ask("SET", key, "v")
            for node in cluster.nodes:
                with node.connect() as connection:
                    self.assertIn(f" addr={address(victim)} ".encode(), connection.ask("CLIENT", "LIST"))
            with Connection(cluster.nodes[1].proxy_port) as admin:
                self.assertEqual(admin.ask("CLIENT", "KILL", "ADDR", address(victim)), 1)
                self.assertTrue(victim.at_end())
                self.assertEqual([other.ask("GET", key) for key in keys], [b"v", b"v"])
                self.assertEqual(admin.ask("CLIENT", "KILL", address(other)), b"OK")
                self.assertTrue(other.at_end())

    def test_a_client_stays_listed_when_its_node_knows_a_new_shard_before_the_proxy(self):
        with Movable(0, proxy=True) as cluster:
            (first,), (second,) = (cluster.start_group(1, *NO_SLOTS) for _ in range(2))
            ask(first, "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
            ask(second, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
            client, admin = self.enterContext(Connection(first.proxy_port)), self.enterContext(first.connect())
            ask(second, "CLUSTER", "MEET", "127.0.0.1", first.port)
            wait_for(lambda: not client.call("SET", "foo", "v").is_error, "write to the second shard", step=0.001)
            self.assertIn(f" addr={address(client)} ".encode(), admin.ask("CLIENT", "LIST"))

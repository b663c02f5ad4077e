"""How a standalone proxy starts, dials and waits, and what it lets an application shut down."""

import contextlib
import socket
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from admin.admin_tool import run
from cluster import BUILD, SERVER, Cluster, Process, StandaloneProxy, free_ports, wait_for
from proxy.test_standalone import tcp_counters
from resp import Closed
from shards.routing import Movable
from tls.certificates import Authority

MISSING_ADDRESS = "192.0.2.1"  # reserved for documentation, and only bound to


class Configuration(unittest.TestCase):
    def setUp(self):
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "proxy.conf"

    def start(self, text, *options):
        self.file.write_text(text)
        done = subprocess.run([SERVER, "proxy", self.file, *options], capture_output=True, text=True, timeout=60)
        return done.returncode, done.stdout + done.stderr

    def test_config_check_refuses_what_the_proxy_refuses(self):
        nodes = "nodes 127.0.0.1:1\n"
        for text, reason in (
                ("nodes a:1;b:2", "separate the addresses with commas"), ("nodes a:1:2", "not HOST:PORT"),
                ("nodes redis://a:1", "not HOST:PORT"), ("nodes a", "not HOST:PORT"),
                (nodes + "requirepass p", "directive of a node"), (nodes + "cluster-secret s", "must not have"),
                (nodes + "port 0", "not listen anywhere"), (nodes + "maxmemory 1mb", "at least 32mb"),
                (nodes + "port 0\ntls-port 1", "No tls-cert-file")):
            for status, said in (self.start(text), run("config", "check", self.file)):
                self.assertNotEqual(status, 0, text)
                self.assertIn(reason, said)
        self.file.write_text(nodes + "proxy-secret s\nmaxmemory 128mb\n")
        self.assertEqual(run("config", "check", self.file), (0, f"{self.file} is valid\n"))

    def test_a_late_address_ends_it_with_the_status_after_which_its_unit_restarts_it(self):
        for lines in (f"bind {MISSING_ADDRESS}", f"http-port {free_ports(1)[0]}\nhttp-bind {MISSING_ADDRESS}"):
            text = f"nodes 127.0.0.1:1\nport {free_ports(1)[0]}\n{lines}"
            status, said = self.start(text, "--supervised", "systemd")
            self.assertEqual(status, 7)
            self.assertIn("does not have that address", said)
            self.assertEqual(self.start(text)[0], 1)

    def test_several_nodes_lines_add_up_and_the_command_line_replaces_them(self):
        cluster, (port, unused) = self.enterContext(Cluster(1)), free_ports(2)
        self.file.write_text(f"nodes 127.0.0.1:{cluster.nodes[0].port}\nnodes [::1]:{unused}\nport {port}\n")
        proxy = Process(self.file.parent / "proxy", port, [SERVER, "proxy", self.file])
        proxy.start()
        self.addCleanup(proxy.kill)
        self.assertEqual(self.enterContext(wait_for(proxy.connect, "open port")).ask("INCR", "n"), 1)
        # The port is taken, so this one ends after it has named its nodes.
        _, said = self.start(self.file.read_text(), "--nodes", "127.0.0.1:1", "--nodes", "127.0.0.1:2")
        self.assertIn("as a proxy for 127.0.0.1:1, 127.0.0.1:2\n", said)


class Dialing(unittest.TestCase):
    def test_the_second_address_of_a_name_is_tried_if_the_first_is_silent(self):
        node = self.enterContext(Cluster(1)).nodes[0]
        for accepts in (True, False):
            with contextlib.ExitStack() as stack:
                stack.enter_context(socket.create_server(("127.0.0.2", node.port), backlog=100 if accepts else 0))
                if not accepts:  # the full queue makes the kernel drop further attempts
                    stack.enter_context(socket.create_connection(("127.0.0.2", node.port)))
                proxy = StandaloneProxy([], "--nodes", f"two.test:{node.port}")
                proxy.environment = {"LD_PRELOAD": str(BUILD / "libfailing_lookups.so")}
                with proxy, proxy.connect() as client:
                    self.assertEqual(client.ask("PING"), b"PONG")

    def test_a_secret_that_is_refused_over_tls_is_reported_like_any_outage(self):
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory())))
        authority.sign("server")
        secrets, ports = ("--cluster-secret", "nodes", "--proxy-secret", "old"), free_ports(3)
        cluster = Cluster(options=(*authority.server_options(), *secrets), short_timeout=True)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port)]
        self.enterContext(cluster)
        proxy = self.enterContext(
            StandaloneProxy(ports, "--tls-cluster", "yes", *secrets[2:], *authority.server_options()))
        for node in cluster.nodes:
            node.kill()
            node.command += ["--proxy-secret", "new"]
        cluster.start()
        # The other proxy has no node, so it answers after the usual time. Twice that is too long.
        with StandaloneProxy(free_ports(1), waits=False) as other, proxy.connect() as client:
            client.send("PING")
            for _ in range(2):
                with other.connect() as reference:
                    self.assertRegex(reference.call("PING").value, b"^CLUSTERDOWN .*connection refused")
            client.set_timeout(0.01)
            self.assertRegex(client.read().value, b"^CLUSTERDOWN .*needs the same proxy-secret")


class LongCommand(unittest.TestCase):
    @staticmethod
    def is_busy(node):
        try:
            with node.connect(timeout=0.2) as probe:
                probe.ask("PING")
        except TimeoutError:
            return True
        return False

    def test_an_idle_proxy_waits_for_it(self):
        cluster = self.enterContext(Movable(2, 1, ["--election-timeout", "500"], short_timeout=True))
        proxy, keys = self.enterContext(StandaloneProxy(cluster.nodes)), [cluster.new_key(0), cluster.new_key(1)]
        clients = [self.enterContext(proxy.connect()) for _ in keys]
        for client, key in zip(clients, keys):
            client.ask("INCR", key)
        wait_for(lambda: all(min(tcp_counters(proxy, node, "lastsnd")) > 500 for node in cluster.nodes), "pause")
        for node in cluster.nodes:
            self.enterContext(node.connect()).send("DEBUG", "SLEEP", 8)
            wait_for(lambda: self.is_busy(node), "long command")
        for client, key in zip(clients, keys):
            client.send("INCR", key)
        self.assertEqual([client.read().plain() for client in clients], [2, 2])


class Shutdown(unittest.TestCase):
    @staticmethod
    def shut_down(proxy, *options):
        with proxy.connect() as client, contextlib.suppress(Closed):
            return client.call("SHUTDOWN", *options).value

    def test_it_does_not_end_a_quorum_without_force(self):
        for options in ((), ("NOSAVE", "NOW")):
            with Cluster(short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy:
                if options:
                    self.assertIsNone(self.shut_down(proxy, *options))
                else:
                    with ThreadPoolExecutor(8) as pool:
                        list(pool.map(lambda _: self.shut_down(proxy), range(8)))
                wait_for(lambda: sum(node.alive for node in cluster.nodes) == 2, "one stopped node")
                self.assertRegex(self.shut_down(proxy, *options), b"^ERR .*lose quorum.*FORCE")
                with proxy.connect() as client:
                    self.assertEqual(client.ask("INCR", "n"), 1)
                self.assertIsNone(self.shut_down(proxy, "FORCE"))
                wait_for(lambda: sum(node.alive for node in cluster.nodes) == 1, "two stopped nodes")

    def test_a_single_node_stops_as_redis_does(self):
        with Cluster(1) as cluster, StandaloneProxy(cluster.nodes) as proxy:
            self.assertIsNone(self.shut_down(proxy))
            wait_for(lambda: not cluster.nodes[0].alive, "stopped node")

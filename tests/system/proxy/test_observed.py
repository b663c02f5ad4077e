"""What the log and the metrics of a standalone proxy say, and what the cluster knows of its proxies."""

import contextlib
import json
import signal
import tempfile
import unittest
import urllib.request
from pathlib import Path

from admin import admin_tool
from cluster import Cluster, Proxied, StandaloneProxy, free_ports, wait_for
from proxy.link_relay import LinkRelay
from proxy.test_standalone_trust import SECRET, prove
from released.test_released import PREVIOUS, unpack_server
from resp import Closed, Connection
from sessions.clients import Clients
from sessions.failures import wait_until_whole
from shards.routing import Movable
from shards.sharded import ask
from tls.certificates import Authority


def wait_for_log(proxy, text):
    wait_for(lambda: text in proxy.log.read_text(), f"'{text}' in the log", 30)


def wait_for_metric(proxy, series, value):
    wait_for(lambda: proxy.metrics()[f"redraft_proxy_{series}"] == value, f"{series} of {value}")


def wait_for_problem(node, *parts):
    def shown():
        status = admin_tool.ask("status", at=node, status=None)
        return any(all(part in one["what"] for part in parts) for one in status["problems"]) and status
    return wait_for(shown, f"problem with {parts}", 40, 0.2)


def wait_until_healthy(node):
    wait_for(lambda: admin_tool.ask("status", at=node, status=None)["problems"] == [], "no problem", 40, 0.2)


class LogAndMetrics(unittest.TestCase):
    def test_leaders_outages_and_errors(self):
        cluster = self.enterContext(Cluster(short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        client = self.enterContext(proxy.connect())
        for _ in range(2):
            wait_for_log(proxy, f"The leader is the node at 127.0.0.1:{cluster.wait_leader().port}, in term")
            cluster.hand_over()
        for node in cluster.followers():
            node.kill()
        wait_for_log(proxy, "Outage: The proxy knows no leader")
        self.assertRegex(client.call("GET", "k").value, b"^CLUSTERDOWN The cluster has no leader")
        wait_for_metric(proxy, 'errors_total{reason="no_leader"}', 1)
        cluster.start()
        wait_for_log(proxy, "The outage has ended after")

    def test_each_close_has_its_reason_and_blocking_commands_have_no_latency(self):
        for cluster in (Cluster(1), Movable(2, 1)):
            with cluster, StandaloneProxy(cluster.nodes, "--loglevel", "verbose", "--maxclients", 3) as proxy:
                quits, killed, admin = clients = [self.enterContext(proxy.connect()) for _ in range(3)]
                addresses = ["%s:%d" % client.socket.getsockname() for client in clients]
                killed_id = killed.ask("CLIENT", "ID")
                with proxy.connect() as refused:
                    self.assertRegex(refused.read().value, b"^ERR max number of clients")
                wait_for_metric(proxy, "request_duration_seconds_count", 1)
                self.assertIsNone(admin.ask("BLPOP", "list", 0.01))
                self.assertEqual((admin.ask("CLIENT", "KILL", "ID", killed_id), quits.ask("QUIT")), (1, b"OK"))
                self.assertRaises(Closed, killed.read)
                for reason in ("client_left", "closed_by_node", "maxclients"):
                    wait_for_metric(proxy, f'closed_clients_total{{reason="{reason}"}}', 1)
                wait_for_metric(proxy, "request_duration_seconds_count", 3)
                self.assertEqual(proxy.stop(), 0)
                for address, reason in zip(addresses, ("client_left", "closed_by_node", "proxy_stopping")):
                    self.assertIn(f"Closing client addr={address} ({reason}): ", proxy.log.read_text())

    def test_the_error_for_a_cut_path_names_it(self):
        # With the health checks, this leader would hand over before the error is due.
        cluster = Proxied(options=("--leader-health-checks", "no"), short_timeout=True)
        relay = self.enterContext(LinkRelay(cluster.nodes[0]))
        self.enterContext(cluster)
        if cluster.wait_leader() is not cluster.nodes[0]:
            cluster.hand_over(cluster.nodes[0])
        proxy = self.enterContext(StandaloneProxy(cluster.nodes[1:]))
        clients = [self.enterContext(Connection(port)) for port in (proxy.port, cluster.nodes[1].proxy_port)]
        for client in clients:
            client.ask("PING")
        relay.flowing.clear()
        for client in clients:
            client.send("GET", "k")
        for client in clients:
            self.assertRegex(client.read().value, b"^CLUSTERDOWN The proxy cannot reach the leader .*:%d" % relay.port)
        wait_for_metric(proxy, 'errors_total{reason="unreachable"}', 1)
        wait_for_problem(cluster.nodes[1], f"127.0.0.1:{proxy.port} cannot reach the leader")

    def test_the_error_for_a_refused_certificate_names_it(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        authority, other = Authority(directory), Authority(directory, "other")
        authority.sign("server")
        cluster, ports = Cluster(options=authority.server_options(), short_timeout=True), free_ports(3)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port)]
        self.enterContext(cluster)
        other.sign("stranger")
        with Connection(cluster.wait_leader().port) as admin:
            admin.ask("CONFIG", "SET", "tls-cert-file", other.certificate("stranger"),
                      "tls-key-file", other.key("stranger"))
        proxy = self.enterContext(
            StandaloneProxy(ports, "--tls-cluster", "yes", *authority.server_options(), waits=False))
        with proxy.connect() as client:
            error = client.call("PING").value
        self.assertRegex(error, b"^CLUSTERDOWN The proxy cannot reach the leader .*TLS: .*refuses the node's cert")
        wait_for_metric(proxy, 'errors_total{reason="refused"}', 1)
        options = (*other.server_options("stranger"), "--tls-ca-cert-file", authority.certificate())
        with StandaloneProxy([ports[cluster.nodes.index(cluster.followers()[0])]], "--tls-cluster", "yes", *options,
                             waits=False) as stranger:
            wait_for_log(stranger, "the node refuses this proxy's certificate")


class Status(unittest.TestCase):
    def test_the_tool_and_the_page_list_each_proxy_once(self):
        cluster, (http_port,) = Cluster(), free_ports(1)
        node = cluster.nodes[0]
        node.command += ["--http-port", str(http_port)]
        self.enterContext(cluster)
        proxy = self.enterContext(StandaloneProxy(cluster.nodes, "--nodes", f"localhost:{node.port}"))
        self.enterContext(proxy.connect()).ask("PING")

        def from_page():
            with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/status.json", timeout=20) as response:
                return json.load(response)
        for source in (lambda: admin_tool.ask("status", at=node), lambda: admin_tool.ask("upgrade", "status", at=node),
                       from_page):
            def listed():
                return [(one["address"], one["state"], one.get("clients")) for one in source()["proxies"]]
            wait_for(lambda: listed() == [(f"127.0.0.1:{proxy.port}", "ok", 1)], "listed proxy", step=0.2)
        self.assertRegex(admin_tool.run("status", at=node)[1], rf"\n127.0.0.1:{proxy.port} +ok +\d+\.\d+\.\d+ +1 ")
        proxy.stop()
        wait_for(lambda: admin_tool.ask("status", at=node)["proxies"] == [], "no proxy")

    def test_the_first_report_of_a_proxy_names_its_port(self):
        cluster = self.enterContext(Cluster(1))
        connection = self.enterContext(cluster.connect())
        for number in range(5):
            proxy = self.enterContext(StandaloneProxy(cluster.nodes, waits=False))
            wait_for(lambda count=number: connection.ask("INFO", "proxies").count(b",clients=") > count, "the report")
            self.assertIn(b"port=%d," % proxy.port, connection.ask("INFO", "proxies"))

    def test_the_problems_of_a_proxy(self):
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory())))
        authority.sign("server", days=3)
        secrets = ("--cluster-secret", "nodes", "--proxy-secret", "proxies")
        node = self.enterContext(Cluster(1, secrets)).nodes[0]
        with contextlib.ExitStack() as stack:
            def start(*options):
                return stack.enter_context(StandaloneProxy([node], *secrets[2:], *options, waits=False))
            start("--proxy-secret", "wrong")
            full, hung = start("--maxclients", 1), start()
            expiring = start("--tls-port", free_ports(1)[0], *authority.server_options())
            stack.enter_context(full.connect()).ask("PING")
            wait_for_problem(node, f":{full.port} has reached maxclients")
            wait_for_problem(node, "A proxy at 127.0.0.1 is refused", "proxy-secret")
            wait_for_problem(node, f":{expiring.port} has a certificate that expires in")
            left_s = expiring.metrics()['redraft_proxy_certificate_expires_in_seconds{certificate="server"}']
            self.assertEqual(round(left_s / 86400), 3)
            wait_for(lambda: len(admin_tool.ask("status", at=node, status=1)["proxies"]) == 4, "all proxies")
            hung.signal(signal.SIGSTOP)
            self.assertEqual(wait_for_problem(node, f":{hung.port} has been silent")["state"], "degraded")
        wait_until_healthy(node)

    def test_a_follower_that_only_the_proxy_cannot_use_is_reported_and_one_that_is_down_is_not(self):
        secrets = ("--cluster-secret", "nodes", "--proxy-secret", "proxies")
        cluster = self.enterContext(Movable(2, 3, ("--leader-spread", "no", *secrets)))
        proxy = self.enterContext(StandaloneProxy(cluster.groups[0], *secrets[2:]))
        followers = [next(node for node in group if node is not cluster.leader(group)) for group in cluster.groups]
        for follower in followers:
            follower.kill()
            follower.command += ["--proxy-secret", "other"]
            follower.start()
        for follower in followers:
            wait_for_log(proxy, f"The proxy cannot reach the node at 127.0.0.1:{follower.port}, although its peers can")
        wait_for_problem(cluster.nodes[0], "cannot reach the node at", "and 1 other", "proxy-secret")
        for follower in followers:
            follower.kill()
        wait_for_metric(proxy, "unreachable_nodes", 0)

    def test_a_proxy_cannot_add_lines_to_info(self):
        node = self.enterContext(Cluster(1, ("--cluster-secret", "nodes", "--proxy-secret", SECRET))).nodes[0]
        with node.connect() as forger:
            prove(forger, "WATCH")
            forger.ask("CLIENT", "PROXIED", "VIEW", "host=other,error=\xe9\r\nraft_role:removed\r\n" + "x" * 10_000)
            lines = ask(node, "INFO", "proxies").splitlines()
            self.assertEqual([line[:30] for line in lines], [b"# Proxies", b"proxy0:id=n,host=127.0.0.1,sil"])
            self.assertEqual(admin_tool.ask("status", at=node, status=1)["proxies"][0]["address"], "127.0.0.1")


class RollingUpgrade(unittest.TestCase):
    def test_old_and_new_proxies_serve_their_clients_while_the_nodes_are_upgraded(self):
        old = unpack_server(PREVIOUS, Path(self.enterContext(tempfile.TemporaryDirectory())))
        for cluster in (Cluster(server=old, short_timeout=True), Movable(2, 3, server=old, short_timeout=True)):
            with cluster, contextlib.ExitStack() as stack:
                proxies = [StandaloneProxy(cluster.nodes), StandaloneProxy(cluster.nodes)]
                new, proxies[0].command[0] = proxies[0].command[0], str(old)
                for proxy in proxies:
                    stack.enter_context(proxy)
                turns = iter(range(1000))
                clients = stack.enter_context(Clients(lambda **options: proxies[next(turns) % 2].connect(**options)))
                for group in getattr(cluster, "groups", [cluster.nodes]):
                    for node in group:
                        clients.resume()
                        self.assertEqual(node.stop(), 0)
                        node.command[0] = new
                        node.start()
                        clients.advance()
                        wait_until_whole(group)
                wait_for(lambda: len(admin_tool.ask("upgrade", "status", at=node)["proxies"]) == 2, "both proxies")
                self.assertEqual(admin_tool.ask("upgrade", "status", at=node)["old_proxies"], 1)

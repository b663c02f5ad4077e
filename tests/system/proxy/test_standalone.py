"""`redraft-server proxy`: its options, its probes, and clients whose replies must be those of one Redis while any node
fails or is replaced. REDRAFT_SEED seeds the clients."""

import contextlib
import itertools
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cluster import SANITIZED, SERVER, Cluster, Growing, Process, StandaloneProxy, free_ports, wait_for
from faults.proxy import CuttableCluster
from released.test_released import unpack_server
from resp import Closed, Connection
from sessions.clients import DEPTHS, SEED, USER, Clients
from sessions.failures import KILL, PARTITION, PAUSE, TERMINATE, fail_leader, leader_of, raft_info, wait_until_whole
from shards.routing import Movable
from shards.sharded import ask
from tls.certificates import Authority, SecureConnection

SECRETS = ("--cluster-secret", "of the nodes", "--proxy-secret", "of the proxies")


def tcp_counters(proxy, node, name):
    """Returns one of the kernel's TCP counters for each connection from the proxy to the node."""
    text = subprocess.check_output(["ss", "-HOtinp", f"dport = :{node.port}"], text=True)
    found = [re.search(rf" {name}:(\d+)", line) for line in text.splitlines() if f"pid={proxy.pid}," in line]
    return [int(match[1]) if match else 0 for match in found]


class Faults(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(SEED)

    def survive(self, clients, cluster, group, fault):
        clients.resume()
        time.sleep(self.rng.uniform(0.03, 0.15))  # varies the moment of the fault within the pipelines
        fail_leader(cluster, group, None, fault)
        clients.advance()
        wait_until_whole(group)

    def test_every_kind_of_fault_is_a_pause(self):
        cluster = self.enterContext(CuttableCluster(options=SECRETS))
        ask(leader_of(cluster.nodes), "ACL", "SETUSER", *USER)
        proxy = self.enterContext(StandaloneProxy([leader_of(cluster.nodes)], *SECRETS[2:]))
        with Clients(proxy.connect, user=True) as clients:
            for fault in (KILL, PAUSE, PARTITION, TERMINATE, KILL):
                self.survive(clients, cluster, cluster.nodes, fault)

    def test_three_shards_with_slot_moves(self):
        cluster = self.enterContext(Movable(3, 3, ("--leader-spread", "no"), short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.groups[2][:1]))
        with Clients(proxy.connect, (400, *DEPTHS[2:]), loses_watches=True) as clients:
            for group, fault in zip(itertools.cycle(cluster.groups), (KILL, PAUSE, TERMINATE, PAUSE, KILL, KILL)):
                client = self.rng.choice(clients.all)
                key = self.rng.choice([*client.counters, *client.lists, client.inbox])
                cluster.move(key, (cluster.position_of(key) + 1) % 3)
                self.survive(clients, cluster, group, fault)
                cluster.wait_agreed()

    def test_all_nodes_are_replaced(self):
        cluster = self.enterContext(Growing(3, short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        with Clients(proxy.connect) as clients:
            for old in list(cluster.nodes):
                clients.resume()
                new = cluster.join()
                cluster.hand_over(new)
                cluster.forget(old)
                old.kill()
                clients.advance()
            self.survive(clients, cluster, cluster.nodes, KILL)

    def test_an_idle_proxy_finds_the_nodes_that_have_replaced_all_others_at_once(self):
        cluster = self.enterContext(Growing(3, short_timeout=True))
        old, proxy = list(cluster.nodes), self.enterContext(StandaloneProxy(cluster.nodes))
        client = self.enterContext(proxy.connect())
        client.ask("INCR", "n")
        cluster.hand_over([cluster.join() for _ in old][0])
        cluster.forget(*old)
        for node in old:
            node.kill()
        self.assertEqual(client.ask("INCR", "n"), 2)

    def test_the_workers_of_a_proxy_that_hangs_after_an_idle_time_take_no_job(self):
        cluster = self.enterContext(Cluster(1, short_timeout=True))
        proxy, admin = self.enterContext(StandaloneProxy(cluster.nodes)), self.enterContext(cluster.connect())
        worker = self.enterContext(proxy.connect())
        worker.ask("PING")
        wait_for(lambda: min(tcp_counters(proxy, cluster.nodes[0], "lastsnd")) > 500, "paused heartbeats")
        worker.send("BLPOP", "queue", 0)
        wait_for(lambda: admin.info("clients")["blocked_clients"] == "1", "blocked worker")
        proxy.signal(signal.SIGSTOP)
        wait_for(lambda: admin.info("clients")["blocked_clients"] == "0", "unblocked worker")
        self.assertEqual((admin.ask("RPUSH", "queue", "job"), admin.ask("LLEN", "queue")), (1, 1))
        proxy.signal(signal.SIGCONT)
        self.assertEqual(worker.read().plain(), [b"queue", b"job"])

    def test_a_subscriber_stays_if_a_hung_leader_wakes_as_it_is_replaced(self):
        cluster = self.enterContext(Cluster(short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        subscriber, publisher = self.enterContext(proxy.connect()), self.enterContext(proxy.connect())
        subscriber.ask("SUBSCRIBE", "news")
        for number in range(3):
            publisher.ask("PUBLISH", "news", number)
            self.assertEqual(subscriber.read().plain(), [b"message", b"news", b"%d" % number])
            fail_leader(cluster, cluster.nodes, None, PAUSE)
            self.assertEqual(subscriber.ask("PING"), [b"pong", b""])

    def test_a_node_that_comes_back_as_a_cluster_of_its_own_gets_no_client(self):
        cluster = self.enterContext(Cluster(short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        client = self.enterContext(proxy.connect())
        client.ask("INCR", "n")
        node = cluster.wait_leader()
        node.kill()
        shutil.rmtree(node.directory)
        node.command = node.command[:node.command.index("--node-id")]
        node.start()
        node.wait_ready()
        self.assertEqual(client.ask("INCR", "n"), 2)
        with StandaloneProxy([node, *cluster.nodes]) as second, second.connect() as other:
            self.assertEqual(other.ask("INCR", "n"), 3)

    def test_after_a_recovery_writes_in_flight_are_in_doubt_and_clients_are_closed(self):
        cluster = self.enterContext(Cluster())
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        writer, idle = self.enterContext(proxy.connect()), self.enterContext(proxy.connect())
        self.assertEqual((idle.ask("PING"), writer.ask("INCR", "n")), (b"PONG", 1))
        leader, (survivor, other) = cluster.wait_leader(), cluster.followers()
        cluster.wait_equal()
        survivor.stop()
        other.kill()
        written = raft_info(leader)["raft_last_index"]
        writer.send("INCR", "n")
        wait_for(lambda: raft_info(leader)["raft_last_index"] != written, "write in the log")
        leader.kill()
        subprocess.run([SERVER, "--recover", survivor.directory, "--yes-abandon-the-lost-majority"], check=True,
                       capture_output=True)
        survivor.start()
        self.assertRegex(writer.read().value, b"^INDOUBT")
        for client in (writer, idle):
            self.assertRaises(Closed, client.read)
        with proxy.connect() as client:
            self.assertEqual(client.ask("GET", "n"), b"1")


class Options(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_bad_options_are_refused(self):
        nodes = ("--nodes", "127.0.0.1:1")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            for words, reason in (
                    ((), "needs --nodes"), (("--nodes", "host"), "not HOST:PORT"), (("--nodes", ":1"), "not HOST:PORT"),
                    (("--nodes", "a:1,b:70000"), "'b:70000'"), (("--nodes", "1=a:1"), "not HOST:PORT"),
                    ((*nodes, "--cluster-secret", "s"), "must not have the cluster-secret"),
                    ((*nodes, "--requirepass", "p"), "'requirepass' is a directive of a node"),
                    ((*nodes, "--user", "u", "on"), "'user' is a directive of a node"),
                    ((*nodes, "--port", "0"), "not listen anywhere"),
                    ((*nodes, "--port", "0", "--tls-port", "1"), "No tls-cert-file"),
                    ((*nodes, "--port", str(taken.getsockname()[1])), "address already in use")):
                done = subprocess.run([SERVER, "proxy", *words], capture_output=True, text=True, timeout=60)
                self.assertEqual(done.returncode, 1, words)
                self.assertIn(reason, done.stdout + done.stderr)
        for words, reason in ((nodes, "directive of a proxy"), (("--proxy-secret", "s"), "needs a cluster-secret"),
                              (("--proxy-secret", "s", "--cluster-secret", "s"), "must differ")):
            done = subprocess.run([SERVER, "--dir", self.directory, *words], capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 1, words)
            self.assertIn(reason, done.stderr)

    def test_it_starts_before_the_cluster_from_a_file_and_listens_on_loopback_and_a_unix_socket(self):
        cluster, (port,) = Cluster(), free_ports(1)
        file, path = self.directory / "proxy.conf", self.directory / "proxy.sock"
        file.write_text(f"nodes 127.0.0.1:{cluster.nodes[0].port} localhost:{cluster.nodes[1].port}\n"
                        f"port {port}\nunixsocket {path}\n")
        proxy = Process(self.directory / "proxy", port, [SERVER, "proxy", file])
        proxy.start()
        self.addCleanup(proxy.kill)
        client = self.enterContext(wait_for(proxy.connect, "open port"))
        self.assertRaises(ConnectionRefusedError, Connection, port, "127.0.0.2")
        self.enterContext(cluster)
        wait_for(proxy.answers, "answer")
        self.assertEqual(client.ask("INCR", "n"), 1)
        reply = subprocess.run(["redis-cli", "-s", path, "INCR", "n"], capture_output=True, timeout=60).stdout
        self.assertEqual(reply, b"2\n")
        self.assertEqual((proxy.stop(), path.exists()), (0, False))

    def test_probes_and_metrics_follow_the_cluster(self):
        cluster = self.enterContext(Cluster(1))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        self.enterContext(proxy.connect()).ask("PING")
        wait_for(lambda: "\nredraft_proxy_connected_clients 1\n" in proxy.get("/metrics")[1], "counted client")
        self.assertIn("\nredraft_proxy_ready 1\n", proxy.get("/metrics")[1])
        if shutil.which("promtool"):
            subprocess.run(["promtool", "check", "metrics"], input=proxy.get("/metrics")[1], text=True, check=True)
        cluster.nodes[0].kill()
        wait_for(lambda: proxy.get("/readyz")[0] == 503, "failing probe")
        self.assertEqual((proxy.get("/livez")[0], proxy.get("/other")[0]), (200, 404))
        cluster.start()
        wait_for(lambda: proxy.get("/readyz")[0] == 200, "passing probe")

    def test_tls_on_both_sides(self):
        authority = Authority(self.directory)
        for name in ("server", "client"):
            authority.sign(name)
        cluster, (own, *ports) = Cluster(options=authority.server_options(), short_timeout=True), free_ports(4)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port), "--tls-auth-clients", "optional"]
        self.enterContext(cluster)
        both = self.enterContext(StandaloneProxy(ports[:1], "--tls-cluster", "yes", "--tls-port", own,
                                                 *authority.server_options()))
        without_certificate = self.enterContext(
            StandaloneProxy(ports[:1], "--tls-cluster", "yes", "--tls-ca-cert-file", authority.certificate()))
        clients = [self.enterContext(SecureConnection(own, authority.context("client"))),
                   self.enterContext(without_certificate.connect())]
        self.assertEqual([client.ask("INCR", "n") for client in clients], [1, 2])
        cluster.wait_leader().kill()
        self.assertEqual([client.ask("INCR", "n") for client in clients], [3, 4])
        self.assertIn(int(clients[1].ask("CLIENT", "INFO").split(b"laddr=127.0.0.1:")[1].split()[0]), ports)
        if not SANITIZED:
            self.assertLess(both.rss(), 20_000_000)
        self.assertEqual(both.stop(), 0)

    def test_it_says_why_it_is_refused(self):
        old, previous = (unpack_server(release, self.directory) for release in ("80f68a09", "d6df3cc9"))
        with contextlib.ExitStack() as stack:
            cases = [(stack.enter_context(StandaloneProxy(stack.enter_context(cluster).nodes, *own, waits=False)), why)
                     for cluster, own, why in (
                         (Cluster(1, SECRETS), ("--proxy-secret", "wrong"), "needs the same proxy-secret"),
                         (Cluster(1, SECRETS[:2]), (), "needs the same proxy-secret"),
                         (Cluster(1, ["--feature-level-max", "4"], server=previous), (), "below feature level 6"),
                         (Cluster(1, server=old), (), "release before 0.6.0"))]
            clients = [stack.enter_context(proxy.connect()) for proxy, _ in cases]
            for client in clients:
                client.send("SET", "k", "v")
            for (proxy, why), client in zip(cases, clients):
                self.assertRegex(client.read().value.decode(), f"^CLUSTERDOWN The proxy cannot use the node .*{why}")
                self.assertIn(why, proxy.get("/readyz")[1])
                self.assertIn(why, proxy.log_tail())

    @unittest.skipIf(SANITIZED, "a sanitizer needs more memory")
    def test_an_idle_proxy_is_small(self):
        cluster = self.enterContext(Movable(3, 1))
        proxy = self.enterContext(StandaloneProxy(cluster.groups[0]))
        self.enterContext(proxy.connect()).ask("MSET", "a", 1, "b", 2, "c", 3)
        self.assertLess(proxy.rss(), 20_000_000)

    def test_a_second_signal_ends_the_wait_for_a_client(self):
        cluster = self.enterContext(Cluster(1))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes, "--shutdown-timeout", 600))
        client = self.enterContext(proxy.connect())
        client.ask("SET", "large", "x" * 1_000_000)
        client.send_raw(b"GET large\r\n" * 100)
        client.read()
        proxy.signal(signal.SIGTERM)
        wait_for(lambda: "shutting down" in proxy.get("/readyz")[1], "failing probe")
        self.assertEqual(proxy.stop(), 0)

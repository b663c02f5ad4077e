"""One machine or one path is slow or lossy. The clients of a standalone proxy check every reply, and must get no error.
tests/bench/degraded measures how soon their rate is back. REDRAFT_SEED seeds the clients."""

import contextlib
import os
import random
import tempfile
import time
import unittest
import urllib.request

from admin import admin_tool
from cluster import SANITIZED, Cluster, RedisServer, StandaloneProxy, wait_for
from degraded.hosts import MACHINE_FAULTS, PATH_FAULTS, Hosts, can_make_hosts, starve, throttle
from sessions.clients import LARGE, SEED, Clients
from sessions.failures import leader_of, raft_info
from shards.sharded import ask
from tls.certificates import Authority

HTTP = ("--http-port", "8080", "--http-bind", "0.0.0.0")
CUT = PATH_FAULTS["is cut off from the proxy"]


def page(node, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{node.host}:8080{path}", timeout=20) as response:
        return response.read().decode()


def wait_for_log(process, text):
    wait_for(lambda: text in process.log.read_text(), f"'{text}' in the log", 40)


def wait_for_detours(proxy, count):
    wait_for(lambda: proxy.metrics()["redraft_proxy_detours"] == count, f"{count} detours", 60)


def term_of(group):
    return raft_info(group[0])["raft_term"]


def status_at(node):
    return admin_tool.run("-h", node.host, "status", at=node)[1]


def observe(node, seconds):
    """Lets the node make so many of its checks, which come once a second."""
    def uptime():
        with node.connect() as connection:
            return int(connection.info("server")["uptime_in_seconds"])

    began = uptime()
    wait_for(lambda: uptime() >= began + seconds, "checks", 4 * seconds, 0.5)


@unittest.skipUnless(can_make_hosts(), "network namespaces need root")
class OnHosts(unittest.TestCase):
    size, shards = 3, 1

    def start(self, stack, large=LARGE, **options):
        hosts = stack.enter_context(Hosts(self.size, self.shards, **options))
        group = hosts.groups[-1]
        leader = leader_of(group)
        clients = stack.enter_context(Clients(hosts.proxy.connect, (1, 1, 3, 10), large=large))
        clients.advance()
        clients.resume()
        return hosts, group, leader, [node for node in group if node is not leader], clients

    def check_machine_fault(self, name):
        """Hits a follower, which changes nothing, and then the leader, which hands over."""
        with self.subTest(name), contextlib.ExitStack() as stack:
            hosts, group, leader, followers, clients = self.start(stack)
            term = term_of(followers)
            with MACHINE_FAULTS[name](hosts, followers[-1]):
                observe(followers[0], 5)
                clients.advance()
                self.assertEqual(term_of(followers), term)
            clients.resume()
            with MACHINE_FAULTS[name](hosts, leader):
                wait_for(lambda: term_of(followers) != term, "transfer", 40)
                clients.advance()
            for other in followers[:-1]:
                self.assertNotIn("This node is degraded", other.log.read_text())

    def check_path_fault(self, name):
        with self.subTest(name), contextlib.ExitStack() as stack:
            hosts, group, leader, followers, clients = self.start(stack)
            term, large = term_of(followers), stack.enter_context(hosts.proxy.connect())
            with PATH_FAULTS[name](hosts, followers[-1]):
                clients.advance()
            clients.resume()
            with PATH_FAULTS[name](hosts, leader):
                for key in "ab":  # one on each shard
                    self.assertEqual(large.ask("APPEND", key * 2 + "{" + key + "}", "v" * 5000), 5000)
                wait_for_detours(hosts.proxy, 1)
                clients.advance()
            self.assertEqual(term_of(followers), term)


class ThreeNodes(OnHosts):
    def test_each_fault_of_a_machine(self):
        for name in MACHINE_FAULTS:
            self.check_machine_fault(name)

    def test_each_fault_of_a_path(self):
        for name in PATH_FAULTS:
            self.check_path_fault(name)

    def test_a_detour_survives_its_relay_and_ends_with_the_fault(self):
        with contextlib.ExitStack() as stack:
            hosts, group, leader, followers, clients = self.start(stack, options=HTTP)
            term = term_of(followers)
            with CUT(hosts, leader):
                wait_for_detours(hosts.proxy, 1)
                text = f"reaches the leader at {leader.host}:{leader.port} through the node at "
                wait_for_log(hosts.proxy, text)
                wait_for(lambda: text in status_at(followers[0]), "report")
                wait_for(lambda: text in page(followers[0], "/status.json"), "report on the page")
                with hosts.proxy.connect() as client:
                    self.assertIn(f" addr=10.78.0.{hosts.proxy.number}:".encode(), client.ask("CLIENT", "INFO"))
                    self.assertEqual(hosts.proxy.get("/readyz")[0], 200)
                    client.ask("DEBUG", "SLEEP", 2)
                for follower in followers:
                    follower.kill()
                    clients.advance()
                    clients.resume()
                    follower.start()
                    follower.wait_ready()
                    observe(follower, 2)
            wait_for_log(hosts.proxy, "directly again")
            clients.advance()
            self.assertEqual(term_of(followers), term)

    def test_a_detour_with_tls_and_snapshots(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("server", alternatives=",".join(f"IP:10.78.0.{number}" for number in range(1, 5)))
        tls = [*authority.server_options(), "--tls-cluster", "yes"]
        with contextlib.ExitStack() as stack:
            options = [*tls, "--tls-port", "7443", "--snapshot-log-entries", "500"]
            hosts, group, leader, followers, clients = self.start(stack, options=options, proxy_options=tls, port=7443)
            with CUT(hosts, leader):
                wait_for_detours(hosts.proxy, 1)
                clients.advance()
                with hosts.proxy.connect() as client:
                    client.ask("SET", "large", b"v" * 20_000_000)
                    self.assertEqual(len(client.ask("GET", "large")), 20_000_000)

    def test_the_reports_name_a_delayed_node_and_a_delayed_path(self):
        with Hosts(options=HTTP) as hosts:
            leader = leader_of(hosts.nodes)
            first, second = [node for node in hosts.nodes if node is not leader]
            observe(leader, 2)
            with hosts.impair(first, delay_ms=50):
                text = f"Node {first.number} ({first.host}:{first.port}) is degraded: its round trips take "
                wait_for(lambda: text in status_at(leader) and text in page(leader, "/status.json"), "report")
                wait_for(lambda: 'redraft_degraded{cause="delay"} 1' in page(first, "/metrics"), "metric")
            wait_for_log(first, "This node is no longer degraded")
            with hosts.impair(second, [leader], delay_ms=50):
                wait_for_log(leader, f"The path to node {second.number} is degraded: its round trips take ")
                wait_for(lambda: f"has a degraded path to node {second.number}" in status_at(leader), "report")
            self.assertIs(leader_of(hosts.nodes), leader)

    def test_a_proxy_with_a_fault_of_its_own_keeps_the_leader(self):
        for name, fault in {"delay": lambda hosts: hosts.impair(hosts.proxy, hosts.nodes, delay_ms=50),
                            "loss": lambda hosts: hosts.impair(hosts.proxy, hosts.nodes, loss_percent=5),
                            "pauses": lambda hosts: throttle(hosts.proxy, 100, 1400)}.items():
            with self.subTest(name), contextlib.ExitStack() as stack:
                # Each pause ends the link. A value that needs more than 100 ms on this machine would never pass.
                large = (100, 1000) if name == "pauses" else LARGE
                hosts, group, leader, followers, clients = self.start(stack, large)
                term = term_of(group)
                with fault(hosts):
                    observe(leader, 12)
                self.assertEqual(term_of(group), term)

    def test_a_replica_and_eviction_continue_on_a_detour(self):
        with contextlib.ExitStack() as stack:
            hosts = stack.enter_context(Hosts(options=("--maxmemory", "5mb", "--maxmemory-policy", "allkeys-lru")))
            replica = stack.enter_context(RedisServer("--replicaof", "127.0.0.1", hosts.proxy.port))
            client, copy = stack.enter_context(hosts.proxy.connect()), stack.enter_context(replica.connect())
            wait_for(lambda: copy.info("replication")["master_link_status"] == "up", "replica")
            with CUT(hosts, leader_of(hosts.nodes)):
                for number in range(200):
                    client.ask("SET", number, b"v" * 100_000)
                client.ask("SET", "last", 1)
                wait_for_detours(hosts.proxy, 1)
                wait_for(lambda: copy.ask("GET", "last") == b"1", "write at the replica", 40)
                keys = sorted(client.ask("KEYS", "*"))
                self.assertLess(len(keys), 60)
                self.assertEqual(sorted(copy.ask("KEYS", "*")), keys)

    def test_equally_distant_and_lossy_nodes_keep_their_leader(self):
        with contextlib.ExitStack() as stack:
            hosts, group, leader, followers, clients = self.start(stack)
            term = term_of(group)
            for node in group:
                stack.enter_context(hosts.impair(node, delay_ms=20, loss_percent=2, only_outbound=True))
            observe(leader, 12)
            self.assertEqual(term_of(group), term)


class FiveNodes(OnHosts):
    size = 5

    def test_a_fault_of_a_machine_and_one_of_a_path(self):
        rng = random.Random(SEED)
        self.check_machine_fault(rng.choice(list(MACHINE_FAULTS)))
        self.check_path_fault(rng.choice(list(PATH_FAULTS)))


class TwoShards(FiveNodes):
    size, shards = 3, 2


@unittest.skipIf(SANITIZED, "a sanitizer leaves no CPU time to compare")
class Throttled(unittest.TestCase):
    def start(self, *options):
        cluster = self.enterContext(Cluster(options=options, short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        clients = self.enterContext(Clients(proxy.connect, (1, 3)))
        clients.resume()
        return cluster, cluster.wait_leader(), cluster.followers(), clients

    def test_the_leader_hands_over_despite_its_priority(self):
        cluster, leader, followers, clients = self.start()
        ask(leader, "CONFIG", "SET", "leader-priority", 10)
        with throttle(leader):
            wait_for_log(leader, "because this node is degraded: its process is kept from running")
            successor = leader_of(followers)
            clients.advance()
            wait_for(lambda: "is degraded: its process is kept from running" in status_at(successor), "report")
            with successor.connect() as connection:
                self.assertIn(",leader_priority=0,", connection.info("nodes")[f"node{cluster.nodes.index(leader) + 1}"])

    def test_equally_slow_machines_keep_their_leader(self):
        cluster, leader, followers, clients = self.start()
        term = term_of(followers)
        with throttle(leader, 20), throttle(followers[0], 20), throttle(followers[1], 20):
            observe(leader, 12)
        self.assertEqual(term_of(followers), term)

    @unittest.skipUnless(os.geteuid() == 0, "only root can give a process its priority back")
    def test_nodes_on_one_machine_do_not_compare_their_waits_for_a_cpu(self):
        cluster = self.enterContext(Cluster())
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        with leader.connect() as client, starve(leader, spared="keepalive"):  # its late timers would count instead
            client.send("DEBUG", "POPULATE", 100_000)
            observe(follower, 10)
        for node in cluster.nodes:
            self.assertNotIn("waits for a CPU", node.log.read_text())

    def test_long_commands_and_snapshots_keep_the_leader(self):
        cluster, leader, followers, clients = self.start()
        term, began = term_of(followers), time.monotonic()
        ask(leader, "DEBUG", "POPULATE", 300_000)
        while time.monotonic() < began + 10:
            ask(leader, "DEBUG", "SLEEP", 0.4)
            ask(leader, "KEYS", "nothing*")
            ask(leader, "SAVE")
        self.assertEqual(term_of(followers), term)

    def test_a_blocked_event_loop_and_paused_clients_keep_the_leader(self):
        cluster, leader, followers, clients = self.start()
        term = term_of(followers)
        with leader.connect() as first, leader.connect() as second:
            for _ in range(25):
                first.send("DEBUG", "SLEEP", 0.2)
                second.send("DEBUG", "SLEEP", 0.2)
            for _ in range(25):
                first.read(), second.read()
            first.ask("CLIENT", "PAUSE", 9000, "ALL")
        observe(followers[0], 12)
        self.assertEqual(term_of(followers), term)

    def test_a_long_script_causes_no_detour(self):
        cluster = self.enterContext(Cluster(options=("--busy-reply-threshold", "200"), short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        script = "for i = 1, 2500000 do redis.call('SET', 'k', i) for _ = 1, 4 do redis.call('GET', 'k') end end"
        with proxy.connect(timeout=300) as client:
            client.ask("EVAL", script, 0)
            self.assertEqual(client.ask("GET", "k"), b"2500000")
        self.assertNotIn("through the node", proxy.log.read_text())

    def test_with_the_checks_off_the_leader_only_reports(self):
        cluster, leader, followers, clients = self.start("--leader-health-checks", "no")
        term = term_of(followers)
        with throttle(leader):
            wait_for_log(leader, "This node is degraded")
            observe(leader, 3)
            self.assertEqual(term_of(followers), term)
            ask(leader, "CONFIG", "SET", "leader-health-checks", "yes")
            wait_for(lambda: term_of(followers) != term, "transfer")


@unittest.skipUnless(can_make_hosts(), "network namespaces need root")
class Outcomes(unittest.TestCase):
    def test_workers_get_their_jobs_after_other_requests_have_been_refused(self):
        with Hosts(proxy_options=("--proxy-indoubt-timeout", "6000")) as hosts, contextlib.ExitStack() as stack:
            leader = leader_of(hosts.nodes)
            writer, late, *workers = [stack.enter_context(hosts.proxy.connect()) for _ in range(12)]
            for worker in workers:
                worker.send("BLPOP", "queue", 0)
            writer.ask("INCR", "n")
            admin = stack.enter_context(leader.connect())
            wait_for(lambda: admin.info("clients")["blocked_clients"] == "10", "blocked workers")
            # The proxy hears nothing, but the test's own requests still arrive.
            with contextlib.ExitStack() as cuts:
                for node in hosts.nodes:
                    cuts.enter_context(hosts.impair(node, [hosts.proxy], loss_percent=100, only_outbound=True))
                admin.send("RPUSH", "queue", *range(10))
                writer.send("INCR", "n")
                self.assertRegex(writer.read().value, b"^INDOUBT")
                self.assertRegex(late.call("SET", "late", 1).value, b"^CLUSTERDOWN")
            self.assertEqual(sorted(int(worker.read().plain()[1]) for worker in workers), list(range(10)))

    def test_a_write_outlasts_a_restart_of_all_nodes_that_outlasts_other_requests(self):
        cluster = self.enterContext(Cluster(short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes, "--proxy-indoubt-timeout", "50000"))
        writer, late = self.enterContext(proxy.connect()), self.enterContext(proxy.connect())
        writer.ask("INCR", "n")
        leader = cluster.wait_leader()
        for follower in cluster.followers():
            follower.kill()
        written = raft_info(leader)["raft_last_index"]
        writer.send("INCR", "n")
        wait_for(lambda: raft_info(leader)["raft_last_index"] != written, "logged write")
        leader.kill()
        self.assertRegex(late.call("GET", "n").value, b"^CLUSTERDOWN")
        cluster.start()
        self.assertEqual((writer.read().plain(), late.ask("GET", "n")), (2, b"2"))

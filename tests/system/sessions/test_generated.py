"""Plain clients at a proxy port send generated pipelines while leaders fail. Every reply must be that of one Redis
without failures. REDRAFT_SEED seeds the clients and the faults."""

import contextlib
import itertools
import os
import random
import tempfile
import time
import unittest
from pathlib import Path

from cluster import SERVER, Cluster, free_ports, wait_for
from released.test_released import FLOOR, PREVIOUS, unpack_server
from resp import Closed, Connection
from sessions.clients import CHANNEL, DEPTHS, SEED, USER, Clients
from sessions.failures import (KILL, PARTITION, PAUSE, CuttableProxied, fail_leader, leader_of, other_leader, raft_info,
                               transfer, wait_until_whole)
from shards.routing import Movable
from shards.sharded import ask
from tls.certificates import Authority, SecureConnection

LONG = bool(os.environ.get("REDRAFT_LONG"))
REPEATS = 10 if LONG else 1
SNAPSHOTS = ("--snapshot-log-entries", 50, "--snapshot-tail-entries", 10)


class Generated(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(SEED)

    def survive(self, clients, cluster, group, home, fault):
        other_leader(group, home)
        with self.no_message_twice(home):
            clients.resume()
            time.sleep(self.rng.uniform(0.03, 0.15))  # varies the moment of the fault within the pipelines
            fail_leader(cluster, group, home, fault)
            clients.advance()
        wait_until_whole(group)

    @contextlib.contextmanager
    def no_message_twice(self, node):
        messages = []
        with node.connect() as subscriber:
            subscriber.ask("SUBSCRIBE", CHANNEL)
            yield
            with contextlib.suppress(Closed, ConnectionError):  # a node closes subscribers that may have missed one
                subscriber.send("PING")
                while (push := subscriber.read().plain())[0] == b"message":
                    messages.append(push[2])
        self.assertEqual(len(messages), len(set(messages)))

    def run_on_one_shard(self, cluster, faults, connect=None, until=lambda clients: True, **options):
        with Clients(connect or (lambda: Connection(cluster.port)), **options) as clients:
            wait_for(lambda: clients.advance() or until(clients), "load that the test needs", 60)
            for fault in faults * REPEATS:
                self.survive(clients, cluster, cluster.nodes, cluster.home, fault)
        cluster.wait_equal()

    def test_crashes_pauses_and_partitions(self):
        self.run_on_one_shard(self.enterContext(CuttableProxied()), [KILL, PAUSE, PARTITION, KILL])

    def test_with_tls_a_user_and_frequent_snapshots(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory(prefix="tls-")))
        for name in ("server", "client"):
            authority.sign(name)
        cluster = CuttableProxied([*authority.server_options(), "--tls-cluster", "yes", *SNAPSHOTS])
        proxy_port, *ports = free_ports(4)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port)]
        cluster.home.command += ["--tls-proxy-port", str(proxy_port)]
        self.enterContext(cluster)
        ask(leader_of(cluster.nodes), "ACL", "SETUSER", *USER)

        def all_have_snapshots(_):
            return all(int(raft_info(node)["raft_snapshot_index"]) > 0 for node in cluster.nodes)
        self.run_on_one_shard(cluster, [KILL, KILL, PAUSE], user=True, until=all_have_snapshots,
                              connect=lambda: SecureConnection(proxy_port, authority.context("client")))

    def test_at_maxmemory(self):
        cluster = self.enterContext(CuttableProxied(["--maxmemory", "2mb", "--maxmemory-policy", "noeviction"]))

        def some_writes_are_refused(clients):
            return clients.seen("out of memory") and clients.seen("growing writes")
        self.run_on_one_shard(cluster, [KILL, PARTITION, KILL], maxmemory=True, until=some_writes_are_refused)

    def test_three_shards_with_slot_moves(self):
        cluster = self.enterContext(Movable(3, 3, ("--leader-spread", "no"), short_timeout=True, proxy=True))
        home = cluster.groups[0][-1]
        ask(cluster.leader(cluster.groups[0]), "ACL", "SETUSER", *USER)
        wait_for(lambda: all(b"app" in ask(node, "ACL", "USERS") for node in cluster.nodes), "user on all nodes")
        depths = DEPTHS if LONG else (400, *DEPTHS[2:])  # a pipeline across shards is slow
        with Clients(lambda: Connection(home.proxy_port), depths, user=True, loses_watches=True) as clients:
            for group, fault in zip(itertools.cycle(cluster.groups), [KILL, KILL, PAUSE, KILL, KILL] * REPEATS):
                clients.resume()
                for client in self.rng.sample(clients.all, 2):
                    key = self.rng.choice([*client.counters, *client.lists, client.inbox, client.large])
                    cluster.move(key, (cluster.position_of(key) + self.rng.randint(1, 2)) % 3)
                self.survive(clients, cluster, group, home, fault)
                cluster.wait_agreed()

    def test_old_and_new_proxies_serve_during_an_upgrade(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="released-")))
        cluster, ports = Cluster(server=unpack_server(PREVIOUS, directory), short_timeout=True), free_ports(3)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--proxy-port", str(port)]
        nodes = self.enterContext(cluster).nodes
        for node in nodes:
            ask(leader_of(nodes), "FLUSHALL")
            others = itertools.cycle(port for other, port in zip(nodes, ports) if other is not node
                                     for _ in ("connection", "feeder"))
            with Clients(lambda: Connection(next(others))) as clients:
                transfer(nodes, node)
                clients.resume()
                self.assertEqual(node.stop(), 0)
                node.command[0] = str(SERVER)
                node.start()
                wait_until_whole(nodes)
                for leader in nodes:
                    clients.resume()
                    transfer(nodes, leader)
                    clients.advance()
        cluster.wait_equal()

    def test_connections_from_a_rolling_upgrade(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="released-")))
        cluster = self.enterContext(Cluster(server=unpack_server(PREVIOUS, directory), short_timeout=True))
        (home, *others), (port,) = cluster.nodes, free_ports(1)

        def upgrade(node, *options):
            self.assertEqual(node.stop(), 0)
            node.command = [str(SERVER), *node.command[1:], *options]
            node.start()
            wait_until_whole(cluster.nodes)

        def levels():
            return {int(raft_info(node)["raft_cluster_level"]) for node in cluster.nodes}
        upgrade(home, "--proxy-port", str(port))
        other_leader(cluster.nodes, home)
        with Clients(lambda: Connection(port)) as clients:
            for node in others:
                clients.advance()
                self.assertEqual(levels(), {FLOOR})
                upgrade(node)
            wait_for(lambda: min(levels()) > FLOOR, "the newest feature level")
            for _ in range(2 * REPEATS):
                self.survive(clients, cluster, cluster.nodes, home, KILL)
        cluster.wait_equal()

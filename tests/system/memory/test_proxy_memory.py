"""A standalone proxy on a machine of 128 MB, and the memory that it takes on a large one."""

import contextlib
import random
import socket
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster, StandaloneProxy, fresh_seed, free_ports, wait_for
from memory.machines import (KB, MB, all_at_once, assert_alive, machine, needs_small_process, peak, skim, skim_pipeline,
                             transaction)
from resp import Closed, Connection, command
from shards.routing import Movable
from tls.certificates import Authority, SecureConnection


def bulk_size(size):
    return len(b"$%d\r\n\r\n" % size) + size


@needs_small_process
class OneShard(unittest.TestCase):
    @classmethod
    def new_cluster(cls):
        return Cluster(1)

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cls.new_cluster())

    def start_proxy(self, *options, megabytes=128):
        proxy = StandaloneProxy(self.cluster.nodes, *options)
        if megabytes:
            proxy.environment = machine(megabytes)
        self.enterContext(proxy)
        self.addCleanup(assert_alive, [proxy])
        self.client = self.enterContext(proxy.connect())
        self.client.ask("FLUSHALL")
        return proxy

    def store(self, size):
        self.client.ask("SETRANGE", "value", size - 1, "x")

    def pile_up(self, proxy, count, requests):
        """Returns the results of `all_at_once`. No write runs until all clients have connected."""
        series = "redraft_proxy_connections_received_total"
        expected = proxy.metrics()[series] + count
        self.client.ask("CLIENT", "PAUSE", 60_000, "WRITE")
        with ThreadPoolExecutor(1) as pool:
            results = pool.submit(all_at_once, proxy.port, count, requests)
            wait_for(lambda: proxy.metrics()[series] >= expected, "all clients")
            self.client.ask("CLIENT", "UNPAUSE")
        return set(results.result())

    def test_pooled_connections_keep_no_reply(self):
        proxy = self.start_proxy(megabytes=None)
        for size, count in ((2 * MB, 100), (60 * KB, 900)):
            self.client.ask("DEL", "value")
            self.store(size)
            before = peak(proxy)
            for client in [self.enterContext(proxy.connect()) for _ in range(count)]:
                self.assertEqual(skim_pipeline(client, [("GET", "value")]).size, bulk_size(size))
            self.assertLess(peak(proxy) - before, 40 * MB)

    def test_concurrent_replies_take_little_also_on_a_large_machine(self):
        proxy = self.start_proxy(megabytes=None)
        before = peak(proxy)
        for size in (MB, 10 * MB):
            self.store(size)
            self.assertEqual(set(all_at_once(proxy.port, 200, [("GET", "value")])), {bulk_size(size)})
        self.assertLess(peak(proxy) - before, 100 * MB)

    def test_a_reply_counts_whole_until_it_is_read(self):
        proxy = self.start_proxy(megabytes=None)
        self.store(30 * MB)
        with proxy.connect() as client:
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 * KB)
            client.send("GET", "value")
            client.file.read(10 * MB)
            wait_for(lambda: proxy.metrics()["redraft_proxy_buffered_bytes"] >= 30 * MB, "the whole reply")

    def test_clients_that_are_read_one_after_another_are_all_answered(self):
        proxy = self.start_proxy()
        self.store(MB)
        clients = [self.enterContext(proxy.connect()) for _ in range(200)]
        for client in clients:
            client.send("GET", "value")
        self.assertEqual({skim(client).size for client in reversed(clients)}, {bulk_size(MB)})

    def test_many_long_requests_and_pipelines(self):
        proxy = self.start_proxy()
        for count, requests in ((200, [("SET", "value", b"v" * 2 * MB)]), (8, [("SET", "value", b"v" * 25 * MB)]),
                                (300, [("SET", "value", b"v" * 10 * KB)] * 100),
                                (100, transaction(*[("SET", "value", b"v" * 100 * KB)] * 2)[:-1] + [("DISCARD",)])):
            self.assertEqual(set(all_at_once(proxy.port, count, requests)), {len(b"+OK\r\n")})

    def test_pipelines_of_long_requests(self):
        """While a client waits for its next turn, it must not keep the memory of its previous request."""
        proxy = self.start_proxy()
        for count, size, length in ((400, 100 * KB, 6), (300, 500 * KB, 2), (100, 1500 * KB, 2)):
            requests = [("SET", "value", b"v" * size)] * length
            self.assertEqual(self.pile_up(proxy, count, requests), {len(b"+OK\r\n")})

    def test_open_transactions_get_their_turns_before_new_ones(self):
        proxy = self.start_proxy()
        requests = transaction(*[("SET", "value", b"v" * 300 * KB)] * 2) * 2
        self.assertEqual(self.pile_up(proxy, 200, requests), {len(b"*2\r\n+OK\r\n+OK\r\n")})

    def test_maxmemory_takes_the_place_of_the_machine_and_a_longer_request_is_refused(self):
        proxy = self.start_proxy("--maxmemory", "64mb", megabytes=None)
        self.assertEqual(proxy.metrics()["redraft_proxy_memory_max_bytes"], 64 * MB)
        with proxy.connect() as client:
            client.send("SET", "value", b"v" * 100 * MB)
            self.assertRegex(client.read().value, b"^OOM .*proxy")
        self.assertEqual(self.client.ask("EXISTS", "value"), 0)
        self.assertLess(peak(proxy), 64 * MB)
        wait_for(lambda: proxy.metrics()['redraft_proxy_closed_clients_total{reason="out_of_memory"}'] == 1, "count")

    def test_clients_that_never_read_or_never_finish_cost_the_others_nothing(self):
        proxy = self.start_proxy()
        self.store(8 * MB)
        for _ in range(30):
            self.enterContext(proxy.connect()).send_raw(command("GET", "value") * 3)
        for _ in range(3):
            self.enterContext(proxy.connect()).send_raw(command("SET", "other", b"v" * MB)[:-10])
        requests = [("SET", "other", b"v" * 4 * MB), ("GET", "value")]
        self.assertEqual(set(all_at_once(proxy.port, 10, requests)), {bulk_size(8 * MB)})

    def test_tls(self):
        authority, (port,) = Authority(Path(self.enterContext(tempfile.TemporaryDirectory()))), free_ports(1)
        authority.sign("server")
        self.start_proxy("--tls-port", port, "--tls-auth-clients", "no", *authority.server_options())
        self.store(40 * MB)

        def read(_):
            with SecureConnection(port, authority.context()) as client:
                return skim_pipeline(client, [("GET", "value")]).size
        with ThreadPoolExecutor(6) as pool:
            self.assertEqual(set(pool.map(read, range(6))), {bulk_size(40 * MB)})

    def test_no_generated_load_ends_it(self):
        seed = fresh_seed()
        proxy, rng = self.start_proxy(), random.Random(seed)
        sizes = [100, 30 * KB, 300 * KB, 3 * MB, 15 * MB]
        for size in sizes:
            self.client.ask("SETRANGE", size, size - 1, "x")
        text = b"v" * max(sizes)

        def run(own):
            with contextlib.suppress(Closed, OSError), Connection(proxy.port, timeout=3) as client:
                size = own.choices(sizes, [20, 20, 10, 3, 1])[0]
                request = own.choice([("GET", size), ("SET", "value", text[:size]), ("ECHO", text[:size])])
                requests = [request] * min(own.choice([1, 3, 100]), max(1, 6 * MB // size))
                requests = own.choice([requests, transaction(*requests)])
                client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, own.choice([256 * KB, MB]))
                client.send_raw(b"".join(command(*words) for words in requests))
                for _ in range(own.choice([len(requests), own.randrange(len(requests))])):
                    skim(client)
        with ThreadPoolExecutor(200) as pool:
            list(pool.map(run, [random.Random(rng.random()) for _ in range(400)]))
        self.assertEqual(self.client.ask("PING"), b"PONG", f"seed {seed}")


class TwoShards(OneShard):
    @classmethod
    def new_cluster(cls):
        return Movable(2, 1)


@needs_small_process
class WithoutALeader(unittest.TestCase):
    def test_requests_that_do_not_fit_at_once_all_get_their_error(self):
        requests = [command("SET", "k", b"v" * 3 * MB), command("RPUSH", "k", *[b"v" * KB] * 500),
                    command("SET", "k", b"v" * 30 * KB)]

        def error_code(request):
            with proxy.connect(timeout=60) as client:
                client.send_raw(request)
                return client.read().value.split()[0]
        for cluster in (Cluster(1), Movable(2, 1)):
            with cluster:
                proxy = StandaloneProxy(cluster.nodes)
                proxy.environment = machine(128)
                with proxy, ThreadPoolExecutor(180) as pool:
                    for node in cluster.nodes:
                        node.kill()
                    self.assertEqual(set(pool.map(error_code, requests * 60)), {b"CLUSTERDOWN"})


@needs_small_process
class LongerThanTheProxy(unittest.TestCase):
    def test_a_reply_is_passed_on_as_it_arrives(self):
        cluster = self.enterContext(Cluster(1))
        proxy = StandaloneProxy(cluster.nodes)
        proxy.environment = machine(64)
        with proxy, proxy.connect() as client:
            client.ask("SETRANGE", "value", 200 * MB - 1, "x")
            self.assertEqual(skim_pipeline(client, [("GET", "value")]).size, bulk_size(200 * MB))

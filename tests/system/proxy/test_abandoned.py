"""A request whose client has given up must not run later, when that client or another may have written again."""

import contextlib
import fcntl
import itertools
import signal
import socket
import struct
import tempfile
import termios
import time
import unittest
from pathlib import Path

from cluster import Cluster, Proxied, RedisServer, StandaloneProxy, free_ports, wait_for
from proxy.link_relay import LinkRelay
from proxy.test_standalone import tcp_counters
from resp import Connection, command
from shards.routing import Movable
from shards.sharded import ask
from tls.certificates import Authority

# Nodes and proxies usually stop reading a waiting client after 1 MiB, and would then not notice its disconnect.
LONG = b"x" * 3_000_000
WRITES = {
    "command": [("RPUSH", "jobs", 1)],
    "pipeline": [("GET", "{jobs}x"), ("RPUSH", "jobs", 1), ("GET", "{jobs}x")],
    "transaction": [("MULTI",), ("RPUSH", "jobs", 1), ("EXEC",)],
    "script": [("EVAL", "return redis.call('rpush', KEYS[1], 1)", 1, "jobs")],
}
LONG_WRITES = {
    "long command": [("RPUSH", "jobs", LONG)],
    "long pipeline": [("RPUSH", "jobs", 1), *[("SET", "{jobs}y", LONG[:10_000])] * 300],
    "long transaction": [("MULTI",), ("RPUSH", "jobs", 1), ("SET", "{jobs}y", LONG), ("EXEC",)],
}


def abandoned_clients(proxy):
    return proxy.metrics()['redraft_proxy_closed_clients_total{reason="abandoned"}']


def clients_of(proxy):
    return int(proxy.metrics()["redraft_proxy_connected_clients"])


class DuringClientPause(unittest.TestCase):
    writes, timeouts = WRITES, (0.05, 0.05, 0.05)

    def queued_jobs(self, port, leader, requests):
        """The first attempts time out during the pause, and the last one waits for its end."""
        def wait_for_paused(count):
            wait_for(lambda: admin.info("clients")["blocked_clients"] == str(count), f"{count} paused clients")
        with leader.connect() as admin:
            admin.ask("DEL", "jobs")
            admin.ask("CLIENT", "PAUSE", 600_000, "WRITE")
            for timeout in (*self.timeouts, None):
                with Connection(port) as client:
                    client.send_raw(b"".join(command(*words) for words in requests))
                    wait_for_paused(1)
                    if timeout is None:
                        admin.ask("CLIENT", "UNPAUSE")
                        self.assertFalse(any([client.read().is_error for _ in requests]))
                    else:
                        client.set_timeout(timeout)
                        self.assertRaises(TimeoutError, lambda: [client.read() for _ in requests])
                wait_for_paused(0)
            return admin.ask("LLEN", "jobs")

    def test_every_port_runs_only_the_last_attempt_as_redis_does(self):
        cluster, redis = self.enterContext(Proxied()), self.enterContext(RedisServer())
        proxy, leader = self.enterContext(StandaloneProxy(cluster.nodes)), cluster.wait_leader()
        for name, requests in self.writes.items():
            self.assertEqual(self.queued_jobs(redis.port, redis, requests), 1)
            for port in (leader.port, leader.proxy_port, cluster.followers()[0].proxy_port, proxy.port):
                self.assertEqual(self.queued_jobs(port, leader, requests), 1, (name, port))

    def test_with_shards(self):
        cluster = self.enterContext(Movable(2, 1))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        for position, (leader,) in enumerate(cluster.groups):
            if cluster.position_of(b"jobs") != position:
                cluster.move(b"jobs", position)
            for name, requests in self.writes.items():
                self.assertEqual(self.queued_jobs(proxy.port, leader, requests), 1, name)


class LongRequestsDuringClientPause(DuringClientPause):
    writes, timeouts = LONG_WRITES, (1,)


class DuringACut(unittest.TestCase):
    def check(self, node, relay, proxy, key):
        def abandon(client, *requests):
            client.send_raw(b"".join(command(*words) for words in requests))
            client.close()
        for is_idle in (True, False):
            pooled, waiting = proxy.connect(), self.enterContext(proxy.connect())
            for client in (pooled, waiting):
                client.ask("SET", key, "old")
            if is_idle:  # the node does not notice that a paused link is cut
                wait_for(lambda: min(tcp_counters(proxy, relay, "lastsnd")) > 500, "paused heartbeats")
            relay.flowing.clear()
            abandon(pooled, ("SET", key, "abandoned"))
            waiting.send("GET", key)
            wait_for(lambda: "silent" in proxy.log_tail(1) or "no reply" in proxy.log_tail(1), "noticed cut")
            before = abandoned_clients(proxy)
            abandon(proxy.connect(), ("SET", key, "abandoned"))
            abandon(proxy.connect(), *[("SET", key, LONG[:10_000])] * 300)
            abandon(proxy.connect(), ("SET", key, LONG))
            abandon(proxy.connect(), ("MULTI",), ("GET", key), ("SET", key, LONG), ("EXEC",))
            wait_for(lambda: abandoned_clients(proxy) >= before + 4 and clients_of(proxy) == 1, "closed clients")
            ask(node, "SET", key, "new")
            relay.flowing.set()
            self.assertEqual(waiting.read().value, b"new")
            waiting.ask("INCR", b"{%s}later" % key)
            self.assertEqual(ask(node, "GET", key), b"new")
            waiting.close()
            wait_for(lambda: "has ended" in proxy.log_tail(1), "end of the outage")

    def test_one_shard(self):
        cluster = Cluster(1, ["--election-timeout", "500"], short_timeout=True)
        relay = self.enterContext(LinkRelay(cluster.nodes[0]))
        self.enterContext(cluster)
        self.check(cluster.nodes[0], relay, self.enterContext(StandaloneProxy([relay.port])), b"key")

    def test_another_shard_than_the_home_shard(self):
        cluster = self.enterContext(Movable(2, 1, ["--election-timeout", "500"], short_timeout=True))
        (node,), key = cluster.groups[1], cluster.new_key(1)
        node.stop()
        relay = self.enterContext(LinkRelay(node))
        node.start()
        wait_for(lambda: b":%d@" % relay.port in ask(cluster.nodes[0], "CLUSTER", "NODES"), "new address")
        self.check(node, relay, self.enterContext(StandaloneProxy(cluster.groups[0])), key)


class DuringAnElection(unittest.TestCase):
    def test_a_node_that_wins_does_not_run_the_writes_that_timed_out_at_its_main_port(self):
        cluster = self.enterContext(Cluster(2, ["--leaderless-wait", "60000"], short_timeout=True))
        node, other = cluster.wait_leader(), cluster.followers()[0]
        other.signal(signal.SIGSTOP)
        with node.connect() as admin:
            admin.send("SET", "ahead", 1)  # with the longer log, only this node can win
            self.assertTrue(admin.read().is_error)
            other.kill()
            for job in (1, 1, LONG):
                with node.connect(timeout=1) as client:
                    self.assertRaises(TimeoutError, client.call, "RPUSH", "jobs", job)
            other.start()
            self.assertEqual(admin.ask("RPUSH", "jobs", 1), 1)
            self.assertEqual(admin.ask("LLEN", "jobs"), 1)


class PipelinesOfShortRequests(unittest.TestCase):
    """Each client increments a counter of its own, whose name says how it has connected and closed."""

    def start(self, *options):
        """Returns a cluster of two voters, and a function that connects for each kind of port."""
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        authority = Authority(directory)
        for name in ("server", "client"):
            authority.sign(name)
        cluster = Proxied(2, ["--leaderless-wait", 60000, *authority.server_options(), *options], short_timeout=True)
        for node, port in zip(cluster.nodes, free_ports(2)):
            node.tls_port, node.path = port, str(directory / f"{port}.sock")
            node.command += ["--tls-port", str(port), "--unixsocket", node.path]
        self.enterContext(cluster)
        leader, (tls_port,), path = cluster.wait_leader(), free_ports(1), str(directory / "proxy.sock")
        proxy = self.enterContext(
            StandaloneProxy(cluster.nodes, "--unixsocket", path, "--tls-port", tls_port, *authority.server_options()))

        def tcp(port):
            return lambda: socket.create_connection(("127.0.0.1", port), 30)

        def tls(port):
            return lambda: authority.context("client").wrap_socket(tcp(port)(), server_hostname="127.0.0.1")

        def unix(address):
            def connect():
                client = socket.socket(socket.AF_UNIX)
                client.settimeout(30)
                client.connect(address)
                return client
            return connect
        return cluster, {"main": tcp(leader.port), "main tls": tls(leader.tls_port), "main unix": unix(leader.path),
                         "port": tcp(leader.proxy_port), "proxy": tcp(proxy.port), "proxy tls": tls(tls_port),
                         "proxy unix": unix(path)}

    def send(self, client, key, size):
        request = command("INCR", key)
        client.sendall(request * (size // len(request)))
        return size // len(request)

    def fill(self, client, key):
        """Sends until the server stops reading."""
        client.settimeout(0.3)
        with self.assertRaises(TimeoutError):
            for _ in range(100):
                self.send(client, key, 1 << 20)

    def reset(self, client):
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()

    def close(self, client):
        """Closes once the server's kernel has all requests, so that the close does not wait behind them."""
        wait_for(lambda: fcntl.ioctl(client, termios.TIOCOUTQ, bytes(4)) == bytes(4), "delivery", step=0.001)
        client.close()

    def during_an_election(self, abandon, *options):
        cluster, ports = self.start(*options)
        node, other = cluster.wait_leader(), cluster.followers()[0]
        pooled = {name: connect() for name, connect in ports.items()}
        for client in pooled.values():
            client.sendall(command("PING"))
            self.assertEqual(client.recv(100), b"+PONG\r\n")
        other.signal(signal.SIGSTOP)
        with node.connect() as admin:
            self.assertTrue(admin.call("SET", "ahead", 1).is_error)  # with the longer log, only this node can win
            other.kill()
            for name, connect in ports.items():
                abandon(pooled[name], f"pooled {name}")
                abandon(connect(), f"new {name}")
            time.sleep(0.7)  # a client that closes at once may be `nc`, whose requests wait for a short election
            other.start()
            self.assertEqual(admin.ask("INCR", "ahead"), 2)
            for connect in ports.values():
                with connect() as client:
                    client.sendall(command("SET", "ahead", 1))
                    self.assertEqual(client.recv(100), b"+OK\r\n")
            self.assertEqual(admin.ask("KEYS", "*"), [b"ahead"])

    def test_none_runs_after_an_election_if_its_client_has_closed(self):
        def abandon(client, key):
            self.send(client, key, 2 << 20)
            self.close(client)
        self.during_an_election(abandon)

    def test_nor_does_a_short_one_whose_client_has_not_waited(self):
        def abandon(client, key):
            self.send(client, key, 100)
            client.close()
        self.during_an_election(abandon)

    def test_nor_does_one_that_is_no_longer_read_when_its_client_resets(self):
        def abandon(client, key):
            self.fill(client, key)
            self.reset(client)
        self.during_an_election(abandon, "--io-threads", 2, "--events-per-io-thread", 0, "--client-memory-max", "1mb")

    def test_after_client_pause_only_those_of_half_closed_clients_run(self):
        cluster, ports = self.start()
        with cluster.connect() as admin, contextlib.ExitStack() as stack:
            admin.ask("CLIENT", "PAUSE", 600_000, "WRITE")
            for name, connect in ports.items():
                client = connect()
                self.fill(client, f"reset {name}")
                self.reset(client)
                wait_for(lambda: admin.info("clients")["blocked_clients"] == "0", f"dropped client at {name}")
            waiting = {name: stack.enter_context(ports[name]()) for name in ("main unix", "proxy unix")}
            counts = {}
            for name, client in waiting.items():
                counts[name] = self.send(client, name, 10_000)
                client.shutdown(socket.SHUT_WR)
            wait_for(lambda: admin.info("clients")["blocked_clients"] == "2", "paused clients")
            admin.ask("CLIENT", "UNPAUSE")
            for name, client in waiting.items():
                self.assertEqual(client.makefile("rb").read().split()[-1], b":%d" % counts[name])
            self.assertEqual(sorted(admin.ask("KEYS", "*")), [name.encode() for name in waiting])

    def test_with_shards(self):
        cluster = self.enterContext(Movable(2, 2, ("--leaderless-wait", 60000), short_timeout=True, proxy=True))
        proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        for position, group in enumerate(cluster.groups):
            key, node = cluster.new_key(position), cluster.leader(group)
            (other,) = set(group) - {node}
            ports = (proxy.port, node.proxy_port, cluster.groups[1 - position][0].proxy_port)
            other.signal(signal.SIGSTOP)
            with node.connect() as admin:
                self.assertTrue(admin.call("SET", b"{%s}ahead" % key, 1).is_error)
            other.kill()
            for port, size in itertools.product(ports, (100, 2 << 20)):
                client = socket.create_connection(("127.0.0.1", port), 30)
                self.send(client, key, size)
                self.close(client)
            time.sleep(0.7)
            other.start()
            cluster.leader(group)
            for port in ports:
                with Connection(port) as client:
                    wait_for(lambda: client.ask("SET", b"{%s}later" % key, 1), "write")
            self.assertIsNone(ask(proxy, "GET", key))

"""A request whose client has given up must not run later, when that client or another may have written again."""

import signal
import unittest

from cluster import Cluster, Proxied, RedisServer, StandaloneProxy, wait_for
from proxy.link_relay import LinkRelay
from proxy.test_standalone import tcp_counters
from resp import Connection, command
from shards.routing import Movable
from shards.sharded import ask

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

"""Tests the addresses that clients are sent to, with cluster-announce-hostname, cluster-preferred-endpoint-type and
IPv6. Where one node is enough, the replies are compared with those of redis-server."""

import contextlib
import itertools
import unittest

from cluster import Cluster, RedisServer, wait_for
from membership.machines import OwnNetwork, permitted


def plain(value, node):
    """Normalizes a reply by replacing ports and node ids, which differ between any two nodes."""
    if isinstance(value, list):
        return [plain(one, node) for one in value]
    if value == node.port:
        return "port"
    return "id" if isinstance(value, bytes) and len(value) == 40 else value


def told(node):
    with node.connect() as connection:
        slots = connection.ask("CLUSTER", "SLOTS")
        shards = dict(zip(*[iter(connection.ask("CLUSTER", "SHARDS")[0])] * 2))
        fields = dict(zip(*[iter(shards[b"nodes"][0])] * 2))
    fields.pop(b"replication-offset")
    return plain(slots, node), {name: plain(value, node) for name, value in fields.items()}


class Endpoints(unittest.TestCase):
    def test_a_single_node_reports_the_same_endpoints_as_redis(self):
        with Cluster(1, ["--cluster-enabled", "yes"]) as cluster, RedisServer("--cluster-enabled", "yes") as redis:
            nodes = [cluster.nodes[0], redis]
            with redis.connect() as connection:
                connection.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
                connection.ask("CONFIG", "SET", "cluster-announce-ip", "127.0.0.1")
            for hostname, kind in itertools.product(("", "here.example"), ("ip", "hostname", "unknown-endpoint")):
                with self.subTest(hostname=hostname, kind=kind):
                    for node in nodes:
                        with node.connect() as connection:
                            connection.ask("CONFIG", "SET", "cluster-announce-hostname", hostname)
                            connection.ask("CONFIG", "SET", "cluster-preferred-endpoint-type", kind)
                    wait_for(lambda: told(nodes[0]) == told(nodes[1]), f"{told(nodes[1])} but {told(nodes[0])}", 5)

    def test_a_redirect_names_the_preferred_endpoint(self):
        with Cluster(3) as cluster:
            leader, follower = cluster.wait_leader(), cluster.followers()[0]
            with leader.connect() as connection:
                connection.ask("CONFIG", "SET", "cluster-announce-hostname", "leader.example")
            with follower.connect() as connection:
                for kind, host in (("hostname", "leader.example"), ("unknown-endpoint", ""), ("ip", "127.0.0.1")):
                    connection.ask("CONFIG", "SET", "cluster-preferred-endpoint-type", kind)
                    moved = f"MOVED 12182 {host}:{leader.port}".encode()
                    wait_for(lambda: connection.call("GET", "foo").value == moved, moved, 5)

    @unittest.skipUnless(permitted(), "needs root for a network of its own")
    def test_nodes_with_only_ipv6(self):
        with contextlib.ExitStack() as stack:
            stack.enter_context(OwnNetwork())
            cluster = Cluster(3)
            for node in cluster.nodes:
                node.host = "::1"
                words = [word.replace("=127.0.0.1", "=[::1]") for word in node.command]
                node.command = [word.replace("127.0.0.1", "::1") for word in words]
            stack.enter_context(cluster)
            leader, follower = cluster.wait_leader(), cluster.followers()[0]
            with follower.connect() as connection:
                self.assertEqual(connection.call("GET", "foo").value, f"MOVED 12182 ::1:{leader.port}".encode())
                for node in cluster.nodes:
                    self.assertIn(f" ::1:{node.port}@{node.port + 10000} ", connection.ask("CLUSTER", "NODES").decode())


if __name__ == "__main__":
    unittest.main()

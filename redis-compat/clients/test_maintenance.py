"""Clients that ask for maintenance notifications are told when their node transfers leadership or shuts down, in the
formats that client libraries understand."""

import signal
import unittest

from cluster import Cluster, wait_for
from resp import Closed


def read_pushes(connection, last):
    """Returns the push messages as plain values, up to one of the type `last` or the end of the connection."""
    pushes = []
    while not pushes or pushes[-1][0] != last:
        try:
            pushes.append(connection.read().plain())
        except Closed:
            break
    return pushes


def transfer(cluster, old, new):
    with old.connect() as connection:
        connection.ask("FAILOVER", "TO", "127.0.0.1", new.port)
    wait_for(lambda: cluster.wait_leader() is new, "the new leader")


class Maintenance(unittest.TestCase):
    def listen(self, node, *words):
        connection = node.connect(protocol=3, timeout=30)
        self.addCleanup(connection.close)
        self.assertEqual(connection.ask("CLIENT", "MAINT_NOTIFICATIONS", "ON", *words), b"OK")
        return connection

    def test_invalid_requests_are_refused(self):
        with Cluster(1) as cluster, cluster.connect() as connection:
            ask = ("CLIENT", "MAINT_NOTIFICATIONS")
            self.assertIn(b"HELLO 3", connection.call(*ask, "ON").value)
            self.assertEqual(connection.ask(*ask, "OFF"), b"OK")
            connection.ask("HELLO", "3")
            for words in (["MAYBE"], ["ON", "moving-endpoint-type"], ["ON", "moving-endpoint-type", "there"],
                          ["ON", "type", "none"], ["ON", "moving-endpoint-type", "none", "none"]):
                with self.subTest(words):
                    self.assertEqual(connection.call(*ask, *words).value, b"ERR syntax error")

    def test_redis_cluster(self):
        with Cluster() as cluster:
            old = cluster.wait_leader()
            connection, silent = self.listen(old, "moving-endpoint-type", "internal-ip"), old.connect(protocol=3)
            self.addCleanup(silent.close)
            new = cluster.hand_over()
            (begins, before, slots), (ends, after, moved) = read_pushes(connection, b"SMIGRATED")
            self.assertEqual((begins, slots, ends), (b"SMIGRATING", b"0-16383", b"SMIGRATED"))
            self.assertLess(before, after)
            self.assertEqual(moved, [[b"127.0.0.1:%d" % old.port, b"127.0.0.1:%d" % new.port, b"0-16383"]])
            self.assertEqual(connection.ask("PING"), b"PONG")
            self.assertEqual(silent.ask("PING"), b"PONG")

    def test_fixed_address(self):
        """A leader that shuts down announces that in advance, with the address to move to. So does a follower."""
        with Cluster(options=["--cluster-enabled", "no"]) as cluster:
            old = cluster.wait_leader()
            named = self.listen(old, "moving-endpoint-type", "external-ip")
            unnamed = self.listen(old, "moving-endpoint-type", "none")
            self.assertEqual(old.stop(), 0)
            new = cluster.wait_leader()
            address = b"127.0.0.1:%d" % new.port
            for connection, endpoint in ((named, address), (unnamed, None)):
                begins, moves, ends = read_pushes(connection, b"FAILED_OVER")
                self.assertEqual((begins[0], begins[3]), (b"FAILING_OVER", b"1"))
                self.assertEqual((moves[0], moves[3]), (b"MOVING", endpoint))
                self.assertEqual(ends, [b"FAILED_OVER", moves[1], b"1"])
                self.assertTrue(begins[1] < moves[1] and begins[2] > 0 and moves[2] > 0)
            cluster.start()
            follower = cluster.followers()[0]
            reader = self.listen(follower)
            follower.signal(signal.SIGTERM)
            (moves,) = read_pushes(reader, b"MOVING")
            self.assertEqual(moves[3], b"127.0.0.1:%d" % cluster.wait_leader().port)

    def test_a_client_that_does_not_move_is_closed(self):
        """As a Sentinel client, ioredis 6 asks for notifications, ignores MOVING and waits for this close."""
        with Cluster(options=["--cluster-enabled", "no"]) as cluster:
            old = cluster.wait_leader()
            named, unnamed = self.listen(old), self.listen(old, "moving-endpoint-type", "none")
            reader, sentinel = self.listen(old), self.listen(old)
            self.assertEqual(reader.ask("READONLY"), b"OK")
            sentinel.ask("SUBSCRIBE", "+switch-master")
            transfer(cluster, old, cluster.followers()[0])
            for connection in (reader, sentinel):
                read_pushes(connection, b"FAILED_OVER")
            later = self.listen(old)
            for connection in (named, unnamed):
                pushes = read_pushes(connection, None)
                self.assertEqual([push[0] for push in pushes], [b"FAILING_OVER", b"MOVING", b"FAILED_OVER"])
            for connection in (reader, sentinel, later):
                self.assertEqual(connection.ask("PING"), b"PONG")

    def test_a_leader_without_a_successor_closes_its_clients(self):
        with Cluster(options=["--cluster-enabled", "no"], short_timeout=True) as cluster:
            connection = self.listen(cluster.wait_leader())
            for follower in cluster.followers():
                follower.kill()
            self.assertEqual(read_pushes(connection, None), [])

    def test_a_node_that_leads_again_keeps_its_clients(self):
        with Cluster(options=["--cluster-enabled", "no"]) as cluster:
            first = cluster.wait_leader()
            stays = self.listen(first, "moving-endpoint-type", "none")
            second = cluster.followers()[0]
            transfer(cluster, first, second)
            leaves = self.listen(second, "moving-endpoint-type", "none")
            transfer(cluster, second, first)
            read_pushes(leaves, None)  # its time ends later than that of `stays`
            read_pushes(stays, b"FAILED_OVER")
            self.assertEqual(stays.ask("SET", "k", "v"), b"OK")

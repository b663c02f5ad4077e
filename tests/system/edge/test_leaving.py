"""Tests clients that half-close their connection or read nothing. Every complete command is run and answered, and no
client can exhaust the memory."""

import os
import socket
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

import misbehaving  # noqa: E402
from cluster import SANITIZED, Cluster, RedisServer, wait_for  # noqa: E402
from resp import command  # noqa: E402

LONG = bool(os.environ.get("REDRAFT_LONG"))
MIB = 1 << 20
INCREMENTS = 50


def setUpModule():
    global cluster, leader
    cluster = Cluster()
    cluster.__enter__()
    leader = cluster.wait_leader()


def tearDownModule():
    cluster.__exit__(None)


class Edge(unittest.TestCase):
    def setUp(self):
        self.connection = leader.connect(timeout=60)
        self.connection.ask("FLUSHALL")
        self.before = cluster.term_and_leader()

    def tearDown(self):
        self.connection.close()
        self.assertTrue(all(node.alive for node in cluster.nodes))
        self.assertEqual(cluster.term_and_leader(), self.before)


class HalfClosed(Edge):
    """The client half-closes after a request that is answered later, and that delays the requests after it."""

    def answers(self, *first):
        """Returns the replies to the commands `first` and the increments after them, for a client that half-closes at
        once."""
        with misbehaving.connect(("127.0.0.1", leader.port)) as client:
            client.sendall(b"".join(command(*words) for words in first) + command("INCR", "n") * INCREMENTS)
            client.shutdown(socket.SHUT_WR)
            return misbehaving.read_until(client, b"")

    def check(self, answers, *first):
        expected = b"".join(first) + b"".join(b":%d\r\n" % number for number in range(1, INCREMENTS + 1))
        self.assertEqual(answers, expected)

    def test_after_save(self):
        self.check(self.answers(["SAVE"]), b"+OK\r\n")

    def test_after_watch(self):
        answers = self.answers(["WATCH", "a"], ["MULTI"], ["SET", "a", 1], ["EXEC"])
        self.check(answers, b"+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")

    def test_after_publish(self):
        self.check(self.answers(["PUBLISH", "channel", "message"]), b":0\r\n")

    def test_after_migrate(self):
        with RedisServer() as target:
            self.connection.ask("SET", "moves", "x" * MIB)
            self.check(self.answers(["MIGRATE", "127.0.0.1", target.port, "moves", 0, 10000]), b"+OK\r\n")
            with target.connect() as there:
                self.assertEqual(there.ask("STRLEN", "moves"), MIB)

    def test_after_a_blocking_pop_that_does_not_block(self):
        self.check(self.answers(["RPUSH", "list", "x"], ["BLPOP", "list", 0]), b":1\r\n*2\r\n$4\r\nlist\r\n$1\r\nx\r\n")

    def test_the_client_never_reads(self):
        with misbehaving.connect(("127.0.0.1", leader.port)) as client:
            client.sendall(command("SAVE") + command("INCR", "n") * INCREMENTS)
            client.shutdown(socket.SHUT_WR)
            wait_for(lambda: self.connection.ask("GET", "n") == b"%d" % INCREMENTS, "every increment")

    def test_the_client_has_closed(self):
        with misbehaving.connect(("127.0.0.1", leader.port)) as client:
            client.sendall(b"PING\r\n")
            client.recv(1, socket.MSG_PEEK)
            client.sendall(command("SAVE") + command("INCR", "n") * INCREMENTS)
        wait_for(lambda: self.connection.ask("GET", "n") == b"%d" % INCREMENTS, "every increment")

    def test_a_blocked_client_is_closed(self):
        for waits in (["BLPOP", "list", 0], ["XREAD", "BLOCK", 0, "STREAMS", "stream", "$"], ["WAIT", 9, 0]):
            for late in (False, True):  # whether the command blocks only after the half-close has arrived
                address = ("127.0.0.1", leader.port)
                with self.subTest(command=waits[0], late=late), misbehaving.connect(address) as client:
                    client.sendall((command("SAVE") if late else b"") + command(*waits))
                    if not late:
                        wait_for(lambda: self.connection.info("clients")["blocked_clients"] == "1", "a blocked client")
                    client.shutdown(socket.SHUT_WR)
                    self.assertEqual(misbehaving.read_until(client, b""), b"+OK\r\n" if late else b"")
        self.connection.ask("RPUSH", "list", "x")
        self.assertEqual(self.connection.ask("LLEN", "list"), 1)


class Unread(Edge):
    """Tests replies that the client has not read yet."""

    CLIENTS, REQUESTS = (20, 5000) if LONG else (20, 200)

    def test_many_large_replies(self):
        """Other clients are unaffected, memory use is bounded, and a client that finally reads gets its replies."""
        self.connection.ask("SET", "large", "x" * MIB)
        before = leader.rss()
        clients = [misbehaving.connect(("127.0.0.1", leader.port)) for _ in range(self.CLIENTS)]
        ways = (command("GET", "large"), command("INCR", "n") + command("GET", "large"),
                command("EVAL", "return redis.call('get', 'large')", "0"),
                command("EVAL", "redis.call('incr', 'n') return redis.call('get', 'large')", "0"))
        for number, client in enumerate(clients):
            client.sendall(ways[number % len(ways)] * self.REQUESTS)
        highest = 0
        for _ in range(100):
            self.connection.ask("SET", "small", "value")
            highest = max(highest, leader.rss() - before)
            time.sleep(0.02)
        print(f"  {self.CLIENTS} clients asked for {self.REQUESTS} MB each: {highest / MIB:.0f} MB", flush=True)
        if not SANITIZED:  # shadow memory and quarantined blocks are resident too
            self.assertLess(highest, 600 * MIB)
        reply = len(b"$%d\r\n" % MIB) + MIB + 2
        left = 20 * reply
        while left > 0:
            left -= len(clients[0].recv(min(left, MIB)))
        for client in clients:
            client.close()
        wait_for(lambda: self.connection.info("clients")["connected_clients"] == "1", "everybody to be gone", 120)

    def test_a_pipeline_that_is_written_before_anything_is_read(self):
        """Libraries do this. Both the replies and the requests are larger than the limit on unread replies."""
        count = 20_000 if SANITIZED else 400_000
        with misbehaving.connect(("127.0.0.1", leader.port)) as client:
            client.settimeout(60)
            client.sendall(b"".join(command("SET", f"key{i % 1000}", "x" * 50) for i in range(count)))
            client.sendall(command("GET", "key1") * count)
            left = count * 5 + count * 57
            while left > 0:
                got = len(client.recv(MIB))
                self.assertGreater(got, 0)
                left -= got

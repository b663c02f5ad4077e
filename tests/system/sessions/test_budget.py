"""No pipeline at a proxy port makes a node hold many replies, or makes the followers run expensive reads."""

import socket
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import SANITIZED, Proxied, wait_for
from resp import Connection, command
from sessions.failures import KILL, fail_leader, other_leader, raft_info
from shards.routing import pipeline, plain, transaction
from shards.sharded import ask

MB = 1 << 20


def peak_bytes(node):
    status = dict(line.split(":", 1) for line in Path(f"/proc/{node.pid}/status").read_text().splitlines())
    return int(status["VmHWM"].split()[0]) << 10


class Budget(unittest.TestCase):
    def setUp(self):
        options = ("--appendfsync", "no")
        self.cluster = self.enterContext(Proxied(3, options, short_timeout="crash" in self.id()))
        self.home = self.cluster.nodes[-1]
        self.leader = other_leader(self.cluster.nodes, self.home)
        self.bystander, = set(self.cluster.nodes) - {self.home, self.leader}
        self.client = self.connect()

    def connect(self):
        return self.enterContext(Connection(self.home.proxy_port, timeout=60))

    def assert_bounded(self, commands, replies):
        """The replies are together far larger than the growth that is allowed."""
        self.cluster.wait_equal()
        before = {node: peak_bytes(node) for node in self.cluster.nodes}
        self.client.send_raw(b"".join(command(*words) for words in commands))
        for position, expected in enumerate(replies):
            self.assertTrue(plain(self.client.read()) == expected, f"reply {position}")
        self.cluster.wait_equal()
        for node in () if SANITIZED else self.cluster.nodes:
            self.assertLess(peak_bytes(node) - before[node], 80 * MB, f"port {node.port}")

    def test_large_reads_before_a_write(self):
        self.client.ask("SET", "large", b"x" * MB)
        self.assert_bounded([("GET", "large")] * 400 + [("INCR", "n")], [b"x" * MB] * 400 + [1])

    def test_reads_that_become_large_within_the_pipeline(self):
        commands = [("SETRANGE", "large", MB - 1, "x")] + [("GET", "large"), ("INCR", "n")] * 200
        value = bytes(MB - 1) + b"x"
        self.assert_bounded(commands, [MB] + [reply for n in range(200) for reply in (value, n + 1)])

    def test_large_replies_of_writes(self):
        self.client.ask("SET", "large", b"x" * MB)
        commands = transaction(("GETEX", "large", "PERSIST"), ("INCR", "n")) * 200
        self.assert_bounded(commands, [reply for n in range(200)
                                       for reply in (b"OK", b"QUEUED", b"QUEUED", [b"x" * MB, n + 1])])

    def test_expensive_reads_are_logged_ever_more_rarely(self):
        """The nodes abandon each logged attempt, and the proxy then sends 1, 4 and 16 of these reads unlogged."""
        self.client.ask("SADD", "members-of-a-large-set", *range(20_000))
        for n in range(20):
            replies = pipeline(self.client, [("SINTERCARD", 1, "members-of-a-large-set"), ("INCR", "n")])
            self.assertEqual([plain(reply) for reply in replies], [20_000, n + 1])
        self.assertLessEqual(self.log_of_leader().count(b"members-of-a-large-set"), 1 + 3)

    def test_replies_from_the_state_of_the_leader_are_not_logged(self):
        ask(self.leader, "CONFIG", "SET", "masterauth", "a-secret-of-the-source")
        replies = pipeline(self.client, [*transaction(("CONFIG", "GET", "masterauth")), ("INCR", "n")])
        self.assertEqual([plain(reply) for reply in replies[2:]], [[[b"masterauth", b"a-secret-of-the-source"]], 1])
        self.assertEqual(self.log_of_leader().count(b"a-secret-of-the-source"), 0)

    def log_of_leader(self):
        self.assertEqual(self.leader.stop(), 0)
        return b"".join(path.read_bytes() for path in self.leader.directory.glob("wal/*.wal"))

    def test_clients_that_do_not_read_delay_nobody(self):
        self.client.ask("SET", "large", b"x" * MB)
        idle = [self.connect() for _ in range(24)]
        for client in idle:
            client.send_raw(command("GETEX", "large", "PERSIST") * 12 + command("INCR", "late"))
        for n in range(50):
            self.assertEqual(self.client.ask("INCR", "n"), n + 1)
            self.assertLess(int(raft_info(self.bystander)["raft_proxy_session_bytes"]), 34 * MB)
        for client in idle:
            self.assertTrue(all(len(client.read().value) == MB for _ in range(12)))
            client.read()
        self.assertEqual(self.client.ask("GET", "late"), b"24")

    def test_a_half_closed_pipeline_runs_to_its_end(self):
        self.client.ask("SET", "large", b"x" * 100_000)
        self.client.send_raw((command("GETEX", "large", "PERSIST") + command("INCR", "n")) * 100)
        self.client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual([plain(self.client.read()) for _ in range(200)][1::2], list(range(1, 101)))

    def test_each_write_runs_once_through_crashes(self):
        def work(number):
            with Connection(self.home.proxy_port, timeout=60) as client:
                count, counter = 0, f"n{number}"
                step = [("GET", "large"), ("PFADD", "hll", number), ("GET", counter), ("PFCOUNT", "hll"),
                        ("GETEX", "large", "PERSIST"), ("INCR", counter)]
                while not done:
                    replies = [plain(reply) for reply in pipeline(client, step * 10)]
                    self.assertEqual(replies[5::6], list(range(count + 1, count + 11)))
                    self.assertEqual([int(value or 0) for value in replies[2::6]], list(range(count, count + 10)))
                    count += 10
        done = False
        self.client.ask("SET", "large", b"x" * 100_000)
        with ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(work, number) for number in range(4)]
            try:
                for _ in range(3):
                    count = self.client.ask("GET", "n0")
                    wait_for(lambda count=count: self.client.ask("GET", "n0") != count or workers[0].done(), "writes")
                    fail_leader(self.cluster, self.cluster.nodes, self.home, KILL)
            finally:
                done = True
            for worker in workers:
                worker.result()

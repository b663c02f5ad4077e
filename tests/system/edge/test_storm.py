"""Runs many misbehaving clients against three nodes under load: eight at a time, and 100,000 in total with `--long`.

Each client pushes numbers onto its own list and disconnects in one of the ways in `misbehaving`. No process may exit,
term and leader must not change, and every complete command must have run once and in order.
"""

import contextlib
import multiprocessing
import os
import random
import socket
import struct
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

import misbehaving  # noqa: E402
from cluster import THREADS, Cluster  # noqa: E402
from resp import Connection, command  # noqa: E402

CLIENTS = 100_000 if os.environ.get("REDRAFT_LONG") else 2_000
AT_A_TIME = 8
GROUP = 50  # the number of clients that a process runs between two checks of their lists
PASSWORD = "open sesame"


class MisbehavingClient:
    """One client: the bytes that it sends, and the expected content of its list."""

    def __init__(self, rng, name, leads, password):
        self.name, self.ending = name, rng.choice(misbehaving.ENDINGS)
        self.pings_first, self.closes_early = rng.random() < 0.5, rng.random() < 0.7
        has_password = not password or rng.random() < 0.8
        pushes = rng.choice((1, 2, 5, 20, 100))
        parts = [command("AUTH", PASSWORD)] if password and has_password else []
        for number in range(pushes):
            parts.append(command("RPUSH", name, number))
            if rng.random() < 0.2:
                parts.append(rng.choice((b"PING\r\n", command("LRANGE", name, 0, -1), command("ECHO", "x" * 2000))))
        last = command("RPUSH", name, "never")
        self.stream = b"".join(parts) + last[:rng.randrange(len(last))]
        self.cut = rng.randrange(len(self.stream))
        self.pause = rng.choice((0, 0, 0.0005, 0.002))
        self.expected = [str(number).encode() for number in range(pushes)] if leads and has_password else []

    def play(self, port):
        """Runs the client. Returns its socket if that stays open."""
        connection = misbehaving.connect(("127.0.0.1", port))
        if self.pings_first:
            connection.sendall(b"PING\r\n")
            connection.recv(1, socket.MSG_PEEK)
        connection.sendall(self.stream[:self.cut])
        if self.pause:
            time.sleep(self.pause)
        connection.sendall(self.stream[self.cut:])
        if self.ending in (misbehaving.READS, misbehaving.HALF_CLOSES, misbehaving.NEVER_READS):
            connection.shutdown(socket.SHUT_WR)
            if self.ending == misbehaving.NEVER_READS:
                return connection
            misbehaving.read_until(connection, b"")
        elif not self.closes_early:
            connection.recv(1, socket.MSG_PEEK)
        misbehaving.wait_until_sent(connection)
        if self.ending == misbehaving.RESETS:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.close()
        return None


def what_differs(connection, group):
    """Returns the clients whose lists do not match, or do not match yet, what they pushed."""
    connection.send_raw(b"".join(command("LRANGE", client.name, 0, -1) for client in group))
    return [(client, got) for client in group if (got := connection.read().plain()) != client.expected]


def play_many(seed, count, leader, followers, password, wrong):
    """Runs in its own process. Puts error messages into the queue `wrong`, and None at the end."""
    rng = random.Random(seed)
    try:
        with Connection(leader, timeout=60) as checker:
            if password:
                checker.ask("AUTH", PASSWORD)
            for begin in range(0, count, GROUP):
                group, staying = [], []
                for number in range(begin, min(begin + GROUP, count)):
                    leads = rng.random() < 0.9
                    client = MisbehavingClient(rng, f"misbehaving:{seed}:{number}", leads, password)
                    staying.append(client.play(leader if leads else rng.choice(followers)))
                    group.append(client)
                deadline = time.monotonic() + 30
                while (different := what_differs(checker, group)) and time.monotonic() < deadline:
                    time.sleep(0.01)
                for client, got in different:
                    wrong.put(f"seed {seed}, {client.name}, {client.ending}: {got} instead of {client.expected}")
                checker.ask("DEL", *(client.name for client in group))
                for connection in filter(None, staying):
                    connection.close()
    except Exception as error:
        wrong.put(f"seed {seed}: {error!r}")
    wrong.put(None)


@contextlib.contextmanager
def load(port, password):
    """Runs ordinary clients that write continuously."""
    process = subprocess.Popen(
        ["redis-benchmark", "-p", str(port), "-n", "1000000000", "-c", "10", "-P", "4", "-r", "10000", "-q",
         *(["-a", PASSWORD] if password else []), "SET", "load:__rand_int__", "value"],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.kill()
        process.wait()


class Storm(unittest.TestCase):
    def storm(self, password, options=()):
        with Cluster(options=options, short_timeout=True) as cluster, cluster.connect() as operator:
            before, pids = cluster.term_and_leader(), [node.pid for node in cluster.nodes]
            leader = cluster.wait_leader()
            followers = [node.port for node in cluster.nodes if node is not leader]
            if password:
                operator.ask("CONFIG", "SET", "requirepass", PASSWORD)
            count, begin = CLIENTS // 2 // AT_A_TIME, time.monotonic()
            with load(leader.port, password):
                wrong = self.play(count, leader.port, followers, password)
            seconds = time.monotonic() - begin
            self.assertTrue(all(node.alive for node in cluster.nodes))
            self.assertEqual([node.pid for node in cluster.nodes], pids)
            self.assertEqual(wrong[:5], [], f"{len(wrong)} clients")
            operator.ask("CONFIG", "SET", "requirepass", "")
            self.assertEqual(cluster.term_and_leader(), before, "term or leader changed")
            clients = count * AT_A_TIME
            print(f"  {clients} misbehaving clients in {seconds:.1f} s, {clients / seconds:.0f}/s", flush=True)

    def play(self, count, leader, followers, password):
        """Returns an error message for each client that failed."""
        found, wrong = multiprocessing.Queue(), []
        players = [multiprocessing.Process(target=play_many, args=(seed, count, leader, followers, password, found))
                   for seed in range(AT_A_TIME)]
        for player in players:
            player.start()
        for _ in players:
            wrong += iter(found.get, None)
        for player in players:
            player.join()
        return wrong

    def test_without_a_password(self):
        self.storm(password=False)

    def test_with_a_password(self):
        self.storm(password=True)

    def test_with_io_threads(self):
        self.storm(password=False, options=THREADS)

"""The differential scripts and the differential fuzzer, against redis-server and the proxy port of three shards whose
slots keep moving. The suite runs only with --long. REDRAFT_SEED repeats a failure of the fuzzer."""

import contextlib
import functools
import itertools
import os
import threading
import unittest
from unittest import mock

import fuzz
import run as differential
from cluster import RedisServer, oracle_differs
from resp import Connection
from shards.routing import Movable
from shards.sharded import ask

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", 1))

# The other scripts are about one node's users, statistics and settings, or have scripts with undeclared keys.
SCRIPTS = ("bitmaps", "functions", "generic", "geo", "hashes", "hyperloglog", "lists", "pubsub", "serialization",
           "sets", "sort", "sorted_sets", "streams", "strings", "tracking", "transactions")
# These cases show a difference that docs/operate/shards.md lists.
DIFFERENT = {
    "functions.txt: functions inside MULTI",
    "generic.txt: KEYS does not show expired ones",
    "generic.txt: SCAN",
    "pubsub.txt: Inside MULTI",
    "pubsub.txt: PUBLISH in MULTI reaches subscribers",
    "serialization.txt: MIGRATE where nobody listens, and what is no MIGRATE",
    "sort.txt: SORT of a list and a set",
    "streams.txt: keys and types",
    "tracking.txt: REDIRECT to a client that is gone",
    "tracking.txt: Reads inside scripts and transactions",
    "transactions.txt: Connection and server commands inside MULTI",
    "transactions.txt: FLUSHALL, RENAME and expiry inside MULTI",
    "transactions.txt: Users and the server's settings inside MULTI",
    "transactions.txt: What goes wrong with transactions is counted",
}
# Most transactions with these get -CROSSSLOT, and a watched key may count as changed when it has not.
NOT_FUZZED = ("DBSIZE", "FLUSHALL", "FLUSHDB", "KEYS", "SWAPDB", "WATCH")
# A move counts as a change for these commands, or ends their subscription.
NEED_FIXED_SLOTS = ("WATCH", "TRACKING", "SSUBSCRIBE")


class Rebalancer(threading.Thread):
    """Moves a third of the slots again and again, except inside `paused`."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.lock, self.wanted = cluster, threading.Lock(), threading.Event()
        self.stopping, self.rounds, self.error = False, 0, None

    def run(self):
        try:
            for weights in itertools.cycle(((1, 2, 4), (4, 1, 2), (2, 4, 1))):
                self.wanted.wait()
                if self.stopping:
                    return
                words = [word for i, weight in enumerate(weights) for word in (self.cluster.name(i), weight)]
                with self.lock:
                    ask(self.cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", *words)
                    self.cluster.wait_until_moved()
                self.rounds += 1
        except Exception as error:
            self.error = error

    @contextlib.contextmanager
    def paused(self):
        self.wanted.clear()
        with self.lock:
            yield
        self.wanted.set()

    def __enter__(self):
        self.wanted.set()
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        self.wanted.set()
        self.join()
        assert self.error is None and self.rounds > 0, self.error


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "it takes minutes")
@unittest.skipIf(oracle_differs(), oracle_differs())
class Compatibility(unittest.TestCase):
    def setUp(self):
        self.oracle = self.enterContext(RedisServer())
        self.cluster = self.enterContext(Movable(3, 1, ("--appendfsync", "no"), proxy=True))
        self.port = self.cluster.nodes[1].proxy_port
        self.rebalancer = self.enterContext(Rebalancer(self.cluster))

    def blocked_clients(self):
        """Returns the number on the oracle and on all shards. INFO at a proxy port has that of one shard."""
        return sum(int(connection.info("clients")["blocked_clients"]) for connection in self.observers)

    def test_scripts(self):
        self.observers = [self.enterContext(server.connect()) for server in (self.oracle, *self.cluster.nodes)]
        self.enterContext(mock.patch.object(differential.Player, "blocked", self.blocked_clients))
        oracle, subject = (functools.partial(Connection, port, timeout=15) for port in (self.oracle.port, self.port))
        for case in (case for name in SCRIPTS for case in differential.load(differential.HERE / f"{name}.txt")):
            if case.oracle != "plain" or case.name in DIFFERENT:
                continue
            fixed = any(word in line.text.upper() for line in case.lines for word in NEED_FIXED_SLOTS)
            with self.subTest(case.name), self.rebalancer.paused() if fixed else contextlib.nullcontext():
                differences = []
                differential.play_all({"plain": oracle}, subject, [case], lambda _, found: differences.extend(found))
                if differences:
                    self.fail("\n" + "\n".join(differences[:6]))

    def test_fuzzer(self):
        for seed in range(FIRST_SEED, FIRST_SEED + 10):
            with self.subTest(seed=seed):
                fuzz.play([self.oracle.port, self.port], seed, 3000, without=NOT_FUZZED)

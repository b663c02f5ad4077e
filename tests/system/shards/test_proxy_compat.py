"""The differential scripts and the differential fuzzer, against redis-server and the proxy port of three shards whose
slots keep moving. The suite runs only with --long. REDRAFT_SEED repeats a failure of the fuzzer."""

import contextlib
import functools
import itertools
import os
import random
import threading
import unittest
from unittest import mock

import fuzz
import run as differential
from cluster import RedisServer, oracle_differs, wait_for
from resp import Connection
from shards.routing import Movable
from shards.sharded import ask

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", 1))


def names(script, *titles):
    return {f"{script}.txt: {title}" for title in titles}


# The keys of the next three tables are differences that docs/reference/differences.md lists.
# These cases show the difference wherever the slots are.
SKIPPED = {
    "the patterns of SORT": names("acl", "SORT's patterns name keys of others")
    | names("sort", "SORT of a list and a set"),
    "no changes of users and settings in MULTI": names("transactions", "Users and the server's settings inside MULTI"),
    "a transaction with a command for all shards": names("functions", "functions inside MULTI")
    | names("scripting", "scripts inside MULTI") | names("transactions", "Connection and server commands inside MULTI"),
    "EVAL caches a script on one shard": names("scripting", "numbers of keys and EVALSHA"),
    "CONFIG SET refuses what each node has for itself": names(
        "operators", "Passwords are not in the SLOWLOG", "Passwords are not in MONITOR"),
    "no command for every leader in MULTI": names("server", "EXEC of a DEBUG and CONFIG")
    | names("operators", "SLOWLOG shows who waited when he is served"),
    "every leader logs SLOWLOG itself": names(
        "operators", "SLOWLOG has a length", "SLOWLOG shows commands as they came",
        "Slow commands inside transactions and scripts are in the SLOWLOG"),
}
# These cases run while the shard of the proxy's node has all slots.
ON_ONE_SHARD = {
    "scripts with undeclared keys": names(
        "scripting", "what a script sees", "errors of commands", "databases", "changes of every type",
        "what may replicate is no read", "scripts without memory", "SORT in scripts gives sets an order",
        "numbers as arguments", "read-only scripts and flags", "the first line of a script")
    | names("operators", "INFO counts the errors that a script catches"),
    "a transaction with a command for all shards": names("transactions", "FLUSHALL, RENAME and expiry inside MULTI"),
    "rights and memory between MULTI and EXEC": names("acl", "Rights that change between MULTI and EXEC")
    | names("maxmemory", "Transactions without memory"),
    "RENAME across shards needs memory": names("maxmemory", "What frees memory or only reads goes on"),
    "pub/sub in a transaction": names("pubsub", "Inside MULTI", "PUBLISH in MULTI reaches subscribers"),
    "the events of different shards arrive in any order": names("pubsub", "Keyspace events"),
    "MIGRATE across shards": names("serialization", "MIGRATE where nobody listens, and what is no MIGRATE"),
    "reads across shards are invalidated at once": names(
        "tracking", "Invalidations by push", "CACHING before MULTI", "Reads inside scripts and transactions"),
    "REDIRECT needs a subscriber": names("tracking", "REDIRECT to a client that is gone"),
    "MONITOR shows each shard's part": names("operators", "MONITOR shows what was refused, and what waits"),
    "reports on one node are refused": names("acl", "MEMORY and LOLWUT")
    | names("server", "SLOWLOG and LATENCY with nothing recorded", "DEBUG POPULATE and what it looks at"),
    "statistics and logs have each shard's part": names(
        "acl", "ACL LOG has every kind of refusal", "ACL LOG names the refused command")
    | names("transactions", "What goes wrong with transactions is counted")
    | names("operators", "Commands inside transactions and scripts are counted",
            "Errors of commands that had waited are counted", "RESETSTAT and latency-tracking",
            "Percentiles of latency", "INFO knows scripts, functions and who waits",
            "Every kind of refusal is counted"),
}
# These cases run on three shards whose slots stay.
WITH_FIXED_SLOTS = {
    "a move chooses the encoding again": names("sets", "Encodings as sets grow")
    | names("hashes", "HSCAN, and encodings") | names("sorted_sets", "ZRANDMEMBER ZSCAN, and encodings")
    | names("generic", "Encodings of lists") | names("server", "CONFIG limits decide encodings"),
    "a move resets the access time and frequency": names("generic", "OBJECT")
    | names("maxmemory", "Access clocks belong to their policies") | names("serialization", "IDLETIME and FREQ"),
}
# So do the cases with these commands. A move counts as a change for the first two and ends the third. MONITOR would
# show the commands that move the slots, and CLIENT PAUSE would hold them up.
NEED_FIXED_SLOTS = ("WATCH", "CLIENT TRACKING", "SSUBSCRIBE", "MONITOR", "CLIENT PAUSE")


def all_cases():
    scripts = sorted(path for path in differential.HERE.glob("*.txt") if path.name != "exceptions.txt")
    return [case for script in scripts for case in differential.load(script) if case.oracle == "plain"]


def mode_of(case):
    for mode, table in ("skipped", SKIPPED), ("one shard", ON_ONE_SHARD), ("fixed", WITH_FIXED_SLOTS):
        if any(case.name in cases for cases in table.values()):
            return mode
    if any(word in line.text.upper() for line in case.lines for word in NEED_FIXED_SLOTS):
        return "fixed"
    return "blocking" if any(line.mode == "block" for line in case.lines) else "moving"


class ShardedCommands:
    """Adds FLUSHALL, FLUSHDB and SWAPDB to the fuzzer's commands, and drops those that would show a difference."""

    FLUSHES = (["FLUSHALL"], ["FLUSHDB"], ["SWAPDB", "0", "1"], ["SWAPDB", "1", "0"])
    FOR_ALL_SHARDS = {"DBSIZE", "FLUSHALL", "FLUSHDB", "KEYS", "SWAPDB"}

    def __init__(self, oracle, seed, watches):
        self.rng, self.watches = random.Random(seed), watches
        self.splittable = {"DEL", "MSET", "UNLINK", "SELECT", "MULTI", "WATCH", "EXEC", "DISCARD"} | {
            name.decode().upper() for name, _, flags, first, last, *_ in ask(oracle, "COMMAND")
            if first == last == 1 and b"movablekeys" not in flags}
        self.queued = None  # the names of the commands in the open transaction
        self.watched = set()

    def __call__(self, commands):
        for words in commands:
            # A flush counts as a change of a missing key that is watched at another shard than the first.
            if self.rng.random() < 0.005 and len(self.watched) < 2:
                yield from self.admit(self.rng.choice(self.FLUSHES))
            yield from self.admit(words)

    def admit(self, words):
        name, is_open = words[0], self.queued is not None
        if name == "WATCH" and not self.watches:
            return
        if is_open:
            queued = self.queued | {name}
            if queued & self.FOR_ALL_SHARDS and queued - self.FOR_ALL_SHARDS - self.splittable:
                return  # it would get -CROSSSLOT
            self.queued = queued
        if name == "EXEC" and (is_open or len(words) > 1) or words == ["DISCARD" if is_open else "UNWATCH"]:
            self.queued, self.watched = None, set()
        elif words == ["MULTI"] and not is_open:
            self.queued = set()
        elif name == "WATCH" and not is_open:
            self.watched.update(words[1:])
        yield words


class Rebalancer(threading.Thread):
    """Moves a third of the slots again and again. It keeps one connection, which outlasts a new password."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.names = [cluster.name(position) for position in range(3)]
        self.connection = cluster.nodes[0].connect(timeout=60)
        self.stopping, self.rounds, self.error = False, 0, None

    def rebalance(self, weights):
        self.connection.ask("CLUSTER", "REBALANCE", "WEIGHT", *itertools.chain(*zip(self.names, weights)))
        wait_for(lambda: b"cluster_slots_moving:0\r" in self.connection.ask("CLUSTER", "INFO"), "end of the moves", 60)

    def run(self):
        try:
            for weights in itertools.cycle(((1, 2, 4), (4, 1, 2), (2, 4, 1))):
                if self.stopping:
                    return
                self.rebalance(weights)
                self.rounds += 1
        except Exception as error:
            self.error = error

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        self.join()
        self.connection.close()
        assert self.error is None and self.rounds > 0, self.error


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "it takes minutes")
@unittest.skipIf(oracle_differs(), oracle_differs())
class Compatibility(unittest.TestCase):
    def setUp(self):
        self.oracle = self.enterContext(RedisServer())
        self.cluster = self.enterContext(Movable(3, 1, ("--appendfsync", "no"), proxy=True))
        self.port = self.cluster.nodes[1].proxy_port

    @contextlib.contextmanager
    def moving_slots(self):
        with Rebalancer(self.cluster) as rebalancer:
            yield
        print(f"  {rebalancer.rounds} rebalances")

    def blocked_clients(self):
        return sum(int(observer.info("clients")["blocked_clients"]) for observer in self.observers)

    def count_blocked_clients_everywhere(self):
        """Makes the scripts count those of the oracle and all shards, without using the proxy port."""
        self.observers = [self.enterContext(server.connect()) for server in (self.oracle, *self.cluster.nodes)]
        self.enterContext(mock.patch.object(differential.Player, "blocked", self.blocked_clients))

    def play(self, mode):
        oracle, subject = (functools.partial(Connection, port, timeout=15) for port in (self.oracle.port, self.port))
        cases = [case for case in all_cases() if mode_of(case) == mode]
        for case in cases:
            with self.subTest(case.name):
                differences = []
                differential.play_all({"plain": oracle}, subject, [case], lambda _, found: differences.extend(found))
                if differences:
                    self.fail("\n" + "\n".join(differences[:6]))
        print(f"  {len(cases)} cases")

    def test_the_tables_name_existing_cases(self):
        listed = set().union(*SKIPPED.values(), *ON_ONE_SHARD.values(), *WITH_FIXED_SLOTS.values())
        self.assertEqual(listed - {case.name for case in all_cases()}, set())

    def test_scripts_while_slots_move(self):
        with self.moving_slots():
            self.play("moving")

    def test_scripts_whose_keys_move_while_a_client_is_blocked(self):
        """A move sends blocked commands again, which can change their order or find a key of another type. The keys
        therefore move at a defined point: right after a client has blocked, if it is the only one."""
        step, moved = differential.Player.step, []

        def step_and_move(player, line):
            replies = step(player, line)
            if line.mode == "block" and player.connect.args == (self.port,) and self.blocked_clients() == 1:
                for key in ask(self.oracle, "COMMAND", "GETKEYS", *line.arguments):
                    self.cluster.move(key, (self.cluster.position_of(key) + 1) % 3)
                    wait_for(self.blocked_clients, "client that has blocked again")
                    moved.append(key)
            return replies

        self.count_blocked_clients_everywhere()
        with mock.patch.object(differential.Player, "step", step_and_move):
            self.play("blocking")
        self.assertTrue(moved)
        print(f"  {len(moved)} moves")

    def test_scripts_with_fixed_slots(self):
        self.count_blocked_clients_everywhere()
        self.play("fixed")

    def test_scripts_with_all_slots_on_one_shard(self):
        home = self.cluster.nodes[0]
        ask(home, "CLUSTER", "REBALANCE", "WEIGHT", self.cluster.name(1), 0, self.cluster.name(2), 0)
        self.cluster.wait_until_moved()
        self.port = home.proxy_port
        self.play("one shard")

    def fuzz(self, watches):
        for seed in range(FIRST_SEED, FIRST_SEED + 10):
            with self.subTest(seed=seed):
                fuzz.play([self.oracle.port, self.port], seed, 3000, ShardedCommands(self.oracle, seed, watches))

    def test_fuzzer_while_slots_move(self):
        with self.moving_slots():
            self.fuzz(watches=False)

    def test_fuzzer_with_fixed_slots(self):
        self.fuzz(watches=True)

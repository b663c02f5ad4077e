"""Commands from redraft-generate run on three shards while slots move, and on one node without shards. Both must give
the same replies, raise the same keyspace events and hold the same data.

REDRAFT_SEED is the first seed, and REDRAFT_SEEDS their number.
"""

import collections
import contextlib
import itertools
import os
import random
import threading
import unittest

from cluster import SANITIZED, Cluster, wait_for
from resp import Connection
from shards.generated import FOR_ALL_KEYS, Adapter, Request, are_equivalent, plain_with_errors, script_request
from shards.routing import Movable, RoutingClient, new_id, pipeline, redirect_in, transaction
from shards.sharded import ask

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", 1))
LONG = bool(os.environ.get("REDRAFT_LONG"))
SEEDS = int(os.environ.get("REDRAFT_SEEDS", 100 if LONG else 1 if SANITIZED else 3))
REQUESTS_PER_SEED = None if LONG else 400
REQUESTS_PER_MOVE = 40
REQUESTS_PER_CHECK = 250
DATABASES = 3
OPTIONS = ("--cluster-enabled", "yes", "--appendfsync", "no", "--notify-keyspace-events", "EAn",
           "--stream-idmp-duration", "86400")
# Runs its arguments as commands. Each command follows its number of words.
SCRIPT = """
local at, replies = 1, {}
while at <= #ARGV do
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end
return replies
"""
LIBRARY = f"#!lua name=calls\nredis.register_function('calls', function(KEYS, ARGV) {SCRIPT} end)"
READS = {b"string": [(b"get", None)], b"list": [(b"lrange", None, 0, -1)], b"set": [(b"smembers", None)],
         b"zset": [(b"zrange", None, 0, -1, b"withscores")], b"hash": [(b"hgetall", None)],
         b"stream": [(b"xinfo", b"stream", None, b"full", b"count", 0)],
         b"array": [(b"arscan", None, 0, 2**64 - 2), (b"arnext", None)],
         b"ReJSON-RL": [(b"json.get", None)], b"MBbloom--": [(b"bf.scandump", None, 0), (b"bf.scandump", None, 1)]}


class Mover(threading.Thread):
    """Moves the slot of a recently used key each time `due` is released, but not while another thread holds `lock`."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.keys = cluster, collections.deque([b"key"], maxlen=20)
        self.lock, self.due = threading.Lock(), threading.Semaphore(0)
        self.stopping, self.moves, self.error = False, 0, None

    def run(self):
        rng = random.Random(FIRST_SEED)
        try:
            while self.due.acquire() and not self.stopping:
                key = self.keys[rng.randrange(len(self.keys))]
                with self.lock:
                    self.cluster.move(key, (self.cluster.position_of(key) + rng.randint(1, 2)) % 3)
                self.moves += 1
        except Exception as error:
            self.error = error

    def stop(self):
        self.stopping = True
        self.due.release()
        self.join()


def pending_events(subscribers):
    events = collections.Counter()
    for subscriber in subscribers:
        subscriber.send("PING")
        while (message := subscriber.read().plain())[0] != b"pong":
            events[message[2], message[3]] += not message[2].endswith(b"expired")
    return +events


class Generated(unittest.TestCase):
    def setUp(self):
        self.sharded = self.enterContext(Movable(3, 1, OPTIONS, proxy=True))
        single = self.enterContext(Cluster(1, OPTIONS))
        self.client, self.reference = self.enterContext(RoutingClient(self.sharded)), self.connect(single.nodes[0])
        self.watchers = {node.port: self.connect(node) for node in (*single.nodes, *self.sharded.nodes)}
        self.subscribers = [self.connect(node) for node in (*single.nodes, *self.sharded.nodes)]
        for subscriber in self.subscribers:
            subscriber.ask("PSUBSCRIBE", "__keyevent@*")
        for node in (*single.nodes, *self.sharded.nodes):
            ask(node, "FUNCTION", "LOAD", LIBRARY)
        self.mover = Mover(self.sharded)
        self.mover.start()
        self.addCleanup(self.mover.stop)
        self.history, self.count = collections.deque(maxlen=8), 0

    def connect(self, node):
        return self.enterContext(node.connect())

    def keys_of(self, commands):
        replies = pipeline(self.reference, [("COMMAND", "GETKEYS", *words) for words in commands])
        return [key for reply in replies if not reply.is_error for key in reply.plain()]

    def may_write(self, commands):
        replies = pipeline(self.reference, [("COMMAND", "GETKEYSANDFLAGS", *words) for words in commands])
        return any(flag in (b"insert", b"update", b"delete") for reply in replies if not reply.is_error
                   for _, flags in reply.plain() for flag in flags)

    def assert_equivalent(self, request, ours, expected):
        self.count += len(request.commands)
        self.history.append(f"{str(request)[:1500]} -> {str(expected)[:200]}")
        if request.kind == "command":
            ours, expected = [ours], [expected]
        if isinstance(ours, list) and isinstance(expected, list) and len(ours) == len(expected):
            replies = zip(reversed(request.commands), reversed(ours), reversed(expected))  # CLIENT ONCE may be first
            differences = [(words, *pair) for words, *pair in replies if not are_equivalent(words, *pair)]
        else:
            differences = [] if ours == expected else [(request.kind, ours, expected)]
        for words, sharded, single in differences:
            self.fail("\n".join([str(words)[:300], f"shards: {str(sharded)[:2000]}", f"one node: {str(single)[:2000]}",
                                 "The latest requests, oldest first:", *self.history]))

    def run_request(self, request, once_id=None):
        keys = self.keys_of(request.commands)
        self.mover.keys.extend(keys)
        commands = request.commands
        if request.kind == "script":
            arguments = [word for words in commands for word in (len(words), *words)]
            commands = [(*self.rng.choice((("EVAL", SCRIPT), ("FCALL", "calls"))), len(keys), *keys, *arguments)]
        elif request.kind == "transaction":
            commands = transaction(*([("CLIENT", "ONCE", once_id)] if once_id else []), *commands)
        commands = [("SELECT", request.database), *commands]
        self.send(request, keys, commands)

    def send(self, request, keys, commands):
        expected = pipeline(self.reference, commands)[-1]
        ours = self.client.run(keys[0] if keys else "", commands)[-1]
        self.assert_equivalent(request, plain_with_errors(ours), plain_with_errors(expected))

    def watcher_of(self, key):
        return self.watchers[self.sharded.nodes[self.sharded.position_of(key)].port]

    def run_watching(self, request, intruder):
        """Runs `intruder` between WATCH and EXEC. No slot moves, because that would count as a change."""
        with self.mover.lock:
            watchers = [self.watcher_of(request.watched[0]), self.watchers[self.reference.port]]
            for watcher in watchers:
                replies = pipeline(watcher, [("SELECT", request.database), ("WATCH", *request.watched)])
                self.assertIsNone(redirect_in(replies))
            self.run_request(intruder)
            replies = [pipeline(watcher, transaction(*request.commands))[-1] for watcher in watchers]
        self.assert_equivalent(request, *map(plain_with_errors, replies))

    def run_on_all_shards(self, database, words):
        """Returns the reply of the single node."""
        commands = [("SELECT", database), words]
        with self.mover.lock:
            replies = [plain_with_errors(pipeline(self.client.connection(node.port), commands)[-1])
                       for node in self.sharded.nodes]
        ours = replies[0] if isinstance(replies[0], bytes) else sum(replies[1:], replies[0])
        expected = plain_with_errors(pipeline(self.reference, commands)[-1])
        self.assert_equivalent(Request("command", database, [words], []), ours, expected)
        return expected

    def compare_data(self):
        for database in range(DATABASES):
            for key in self.run_on_all_shards(database, (b"keys", b"*")):
                kind = self.reference.ask("TYPE", key)
                reads = [[key if word is None else word for word in words] for words in READS[kind]]
                if kind == b"hash":
                    fields = self.reference.ask("HKEYS", key)
                    reads.append((b"hpexpiretime", key, b"fields", len(fields), *fields))
                self.run_request(Request("transaction", database, [(b"pexpiretime", key), *reads], []))
        expected = pending_events(self.subscribers[:1])
        ours = self.events_of_shards(expected)
        self.assertEqual((ours - expected, expected - ours), ({}, {}), "additional and missing keyspace events")
        self.assertIsNone(self.mover.error)

    def events_of_shards(self, _expected):
        return pending_events(self.subscribers[1:])

    def run_seed(self, seed):
        self.rng, with_ids, previous = random.Random(seed), [], Request("script", 0, [], [])
        self.run_on_all_shards(0, (b"flushall",))
        self.events_of_shards(pending_events(self.subscribers[:1]))
        for number, request in enumerate(itertools.islice(Adapter(self.rng).requests(seed), REQUESTS_PER_SEED), 1):
            if request.kind == "command" and request.commands[0][0] in FOR_ALL_KEYS:
                self.run_on_all_shards(request.database, request.commands[0])
            elif request.watched:
                self.run_watching(request, previous)
            # A repeated transaction that only reads may get its stored reply or a new one.
            elif request.kind == "transaction" and self.may_write(request.commands) and self.rng.random() < 0.3:
                with_ids.append((request, new_id()))
                self.run_request(*with_ids[-1])
                self.run_request(*self.rng.choice(with_ids))
            else:
                is_transaction = request.kind == "transaction"
                previous = script_request(request.database, request.commands) if is_transaction else request
                self.run_request(request)
            if number % REQUESTS_PER_MOVE == 0:
                self.mover.due.release()
            if number % REQUESTS_PER_CHECK == 0:
                self.compare_data()
        self.compare_data()

    def test_shards_behave_like_one_node(self):
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            with self.subTest(seed=seed):
                self.run_seed(seed)
        self.assertGreater(self.mover.moves, SEEDS)
        print(f"    {self.count} commands, {self.mover.moves} moves", flush=True)


class ThroughProxy(Generated):
    """One plain client sends everything to a proxy port, in pipelines of random length."""

    def setUp(self):
        super().setUp()
        self.proxied, self.watcher, self.subscriber = (self.enterContext(Connection(node.proxy_port))
                                                       for node in self.sharded.nodes)
        self.subscriber.ask("PSUBSCRIBE", "__keyevent@*")
        self.queued, self.database, self.pipelines = [], None, True

    def send(self, request, keys, commands):
        if request.database == self.database:
            commands = commands[1:]  # a SELECT would end the proxy's batch
        self.database = request.database
        self.queued.append((request, commands))
        if not self.pipelines or self.rng.random() < 0.03:
            self.flush()

    def flush(self):
        queued, self.queued = self.queued, []
        everything = [words for _, commands in queued for words in commands]
        pairs = zip(pipeline(self.proxied, everything), pipeline(self.reference, everything))
        for request, commands in queued:
            *_, last = itertools.islice(pairs, len(commands))
            self.assert_equivalent(request, *map(plain_with_errors, last))

    def watcher_of(self, key):
        return self.watcher

    def run_watching(self, request, intruder):
        self.flush()
        self.pipelines = False
        super().run_watching(request, intruder)
        self.pipelines = True

    def run_on_all_shards(self, database, words):
        self.flush()
        self.database, commands = database, [("SELECT", database), words]
        ours, expected = (plain_with_errors(pipeline(side, commands)[-1]) for side in (self.proxied, self.reference))
        self.assert_equivalent(Request("command", database, [words], []), ours, expected)
        return expected

    def compare_data(self):
        self.pipelines = False
        super().compare_data()
        self.pipelines = True

    def events_of_shards(self, expected):
        """The subscriber's PING says nothing about the other shards, so this waits for the expected number."""
        pending_events(self.subscribers[1:])
        events = collections.Counter()

        def complete():
            events.update(pending_events([self.subscriber]))
            return events.total() >= expected.total()
        with contextlib.suppress(TimeoutError):
            wait_for(complete, "keyspace events", 10)
        return events

"""Commands from redraft-generate run on three shards with different clocks while slots move, and on a reference: one
node without shards, or a real Redis. Both must give the same replies, raise the same keyspace events and hold the same
data.

REDRAFT_SEED is the first seed, and REDRAFT_SEEDS their number.
"""

import collections
import contextlib
import itertools
import os
import random
import threading
import unittest

from clocks.test_clocks import WallShift
from cluster import SANITIZED, Cluster, RedisServer, oracle_differs, wait_for
from resp import Connection
from shards import large_requests
from shards.generated import (FOR_ALL_KEYS, Adapter, RedisAdapter, Request, are_equivalent, plain_with_errors,
                              script_request, without_versions)
from shards.routing import Movable, RoutingClient, new_id, pipeline, redirect_in, slot_of, transaction
from shards.sharded import ask

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", 1))
LONG = bool(os.environ.get("REDRAFT_LONG"))
SEEDS = int(os.environ.get("REDRAFT_SEEDS", 100 if LONG else 1 if SANITIZED else 3))
ABORTED = b"-EXECABORT Transaction discarded because of: "
REQUESTS_PER_SEED = None if LONG else 400
REQUESTS_PER_MOVE = 40
REQUESTS_PER_CHECK = 250
DATABASES = 3
CLOCK_ERRORS_S = (0, 0.15, -0.05)  # of the three shards
# These commands may give a key the expiry time that it has already.
COPIES_EXPIRY = {b"copy", b"rename", b"renamenx", b"move", b"select"}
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
    share_with_ids = 0.3  # of the transactions

    def setUp(self):
        clocks = [self.enterContext(contextlib.closing(WallShift())) for _ in CLOCK_ERRORS_S]
        for clock, error in zip(clocks, CLOCK_ERRORS_S):
            clock.set(error)
        environments = [] if SANITIZED else [clock.environment for clock in clocks]  # ASan must be loaded first
        self.sharded = self.enterContext(Movable(3, 1, OPTIONS, proxy=True, environments=environments))
        single = self.start_reference()
        self.client, self.reference = self.enterContext(RoutingClient(self.sharded)), self.connect(single)
        self.watchers = {node.port: self.connect(node) for node in (single, *self.sharded.nodes)}
        self.subscribers = [self.connect(node) for node in (single, *self.sharded.nodes)]
        for subscriber in self.subscribers:
            subscriber.ask("PSUBSCRIBE", "__keyevent@*")
        for node in (single, *self.sharded.nodes):
            ask(node, "FUNCTION", "LOAD", LIBRARY)
        self.mover = Mover(self.sharded)
        self.mover.start()
        self.addCleanup(self.mover.stop)
        self.history, self.count = collections.deque(maxlen=8), 0

    def start_reference(self):
        return self.enterContext(Cluster(1, OPTIONS)).nodes[0]

    def adapter(self):
        return Adapter(self.rng)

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
        # A refusal undoes a transaction only if it is logged, which one that only reads is across shards.
        is_undone = isinstance(ours, bytes) and ours.startswith(ABORTED)
        if is_undone and isinstance(expected, list) and b"-" + ours.removeprefix(ABORTED) in expected:
            return
        if request.kind == "command":
            ours, expected = [ours], [expected]
        if isinstance(ours, list) and isinstance(expected, list) and len(ours) == len(expected):
            replies = zip(reversed(request.commands), reversed(ours), reversed(expected))  # CLIENT ONCE may be first
            # A move keeps the TTL, so it changes the expiry time by the difference between the clocks.
            shrink_ms = (self.mover.moves + 2) * 1000 * (max(CLOCK_ERRORS_S) - min(CLOCK_ERRORS_S))
            differences = [(words, *pair) for words, *pair in replies if not are_equivalent(words, *pair, shrink_ms)]
        else:
            differences = [] if ours == expected else [(request.kind, ours, expected)]
        for words, sharded, single in differences:
            self.fail("\n".join([str(words)[:300], f"shards: {str(sharded)[:2000]}", f"reference: {str(single)[:2000]}",
                                 "The latest requests, oldest first:", *self.history]))

    def run_request(self, request, once_id=None):
        keys = self.keys_of(request.commands)
        self.mover.keys.extend(keys)
        commands = request.commands
        if request.kind == "script":
            commands = [self.script_call(commands, keys)]
        elif request.kind == "scripts":
            return self.run_scripts(request)
        elif request.kind == "transaction":
            commands = transaction(*([("CLIENT", "ONCE", once_id)] if once_id else []), *commands)
        commands = [("SELECT", request.database), *commands]
        self.send(request, keys, commands)

    def script_call(self, commands, keys):
        arguments = [word for words in commands for word in (len(words), *words)]
        return *self.rng.choice((("EVAL", SCRIPT), ("FCALL", "calls"))), len(keys), *keys, *arguments

    def run_scripts(self, request):
        """Runs each command in a script of its own, and all in one transaction. Some scripts declare only another key
        with the same hash tag as the key that they use. Such a transaction may be refused, but only as a whole."""
        calls, declared, derives = [], [], False
        for words in request.commands:
            keys = self.keys_of([words])
            if len(keys) == 1 and slot_of(b"{%s}" % keys[0]) == slot_of(keys[0]) and self.rng.random() < 0.3:
                keys, derives = [b"{%s}" % keys[0]], True
            calls.append(self.script_call([words], keys))
            declared += keys
        commands = [("SELECT", request.database), *transaction(*calls)]
        ours = plain_with_errors(self.ask_shards(declared, commands)[-1])
        if derives and isinstance(ours, bytes) and ours.startswith(b"-EXECABORT") and b"non local key" in ours:
            return
        expected = plain_with_errors(pipeline(self.reference, commands)[-1])
        self.assert_equivalent(request, *([reply for replies in side for reply in replies] if isinstance(side, list)
                                          else side for side in (ours, expected)))

    def run_keeping_expiry_times(self, request):
        """Checks that every expiry time which the request leaves alone in the reference stays exactly the same."""
        keys = self.keys_of(request.commands)

        def expiry_times():
            reads = [("SELECT", request.database), *(("PEXPIRETIME", key) for key in keys)]
            ours = [self.ask_shards([key], [reads[0], read])[-1].value for key, read in zip(keys, reads[1:])]
            return list(zip(ours, (reply.value for reply in pipeline(self.reference, reads)[1:])))
        with self.mover.lock:
            for key in keys:
                expire = (b"pexpire", key, self.rng.randrange(1, 1000) * 10**7, b"nx")
                self.run_request(Request("command", request.database, [expire], []))
            before = expiry_times()
            self.run_request(request)
            for key, old, new in zip(keys, before, expiry_times()):
                self.assertTrue(old[1] != new[1] or old[0] == new[0], f"{request} moves the expiry time of {key}")

    def ask_shards(self, keys, commands):
        return self.client.run(keys[0] if keys else "", commands)

    def send(self, request, keys, commands):
        expected = pipeline(self.reference, commands)[-1]
        ours = self.ask_shards(keys, commands)[-1]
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

    def reads_of(self, key, kind):
        reads = [[key if word is None else word for word in words] for words in READS[kind]]
        if kind == b"hash":
            fields = self.reference.ask("HKEYS", key)
            reads.append((b"hpexpiretime", key, b"fields", len(fields), *fields))
        return reads

    def compare_data(self):
        for database in range(DATABASES):
            for key in self.run_on_all_shards(database, (b"keys", b"*")):
                reads = self.reads_of(key, self.reference.ask("TYPE", key))
                self.run_request(Request("transaction", database, [(b"pexpiretime", key), *reads], []))
        expected = pending_events(self.subscribers[:1])
        ours = self.events_of_shards(expected)
        self.assertEqual((ours - expected, expected - ours), ({}, {}), "additional and missing keyspace events")
        self.assertIsNone(self.mover.error)

    def events_of_shards(self, _expected):
        return pending_events(self.subscribers[1:])

    def uses_keys_in_place(self, request):
        return (not any(words[0].lower() in COPIES_EXPIRY for words in request.commands)
                and len(set(self.keys_of(request.commands))) > 1)

    def run_seed(self, seed):
        self.rng, with_ids, previous = random.Random(seed), [], Request("script", 0, [], [])
        self.run_on_all_shards(0, (b"flushall",))
        self.events_of_shards(pending_events(self.subscribers[:1]))
        for number, request in enumerate(itertools.islice(self.adapter().requests(seed), REQUESTS_PER_SEED), 1):
            if request.kind == "command" and request.commands[0][0] in FOR_ALL_KEYS:
                self.run_on_all_shards(request.database, request.commands[0])
            elif request.watched:
                self.run_watching(request, previous)
            # A repeated transaction that only reads may get its stored reply or a new one.
            elif (request.kind == "transaction" and self.rng.random() < self.share_with_ids
                  and self.may_write(request.commands)):
                with_ids.append((request, new_id()))
                self.run_request(*with_ids[-1])
                self.run_request(*self.rng.choice(with_ids))
            elif request.kind != "command" and self.rng.random() < 0.4:
                commands = [words for words in request.commands if words[0] != b"select"]
                self.run_request(script_request(request.database, commands, "scripts"))
            elif self.uses_keys_in_place(request) and self.rng.random() < 0.3:
                self.run_keeping_expiry_times(request)
            else:
                is_transaction = request.kind == "transaction"
                previous = script_request(request.database, request.commands) if is_transaction else request
                self.run_request(request)
            if number % REQUESTS_PER_MOVE == 0:
                self.mover.due.release()
            if number % REQUESTS_PER_CHECK == 0:
                self.compare_data()
        self.compare_data()

    def test_shards_behave_like_the_reference(self):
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

    def ask_shards(self, keys, commands):
        self.flush()
        self.database = commands[0][1]
        return pipeline(self.proxied, commands)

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


@unittest.skipIf(oracle_differs(), oracle_differs())
class AgainstRedis(ThroughProxy):
    share_with_ids = 0

    def start_reference(self):
        return self.enterContext(RedisServer("--notify-keyspace-events", "EAn"))

    def adapter(self):
        return RedisAdapter(self.rng, set(self.reference.ask("COMMAND", "LIST")))

    def assert_equivalent(self, request, ours, expected):
        super().assert_equivalent(request, without_versions(ours), without_versions(expected))

    def reads_of(self, key, kind):
        if kind == b"stream":
            return [(b"xrange", key, b"-", b"+")]
        return [(b"hgetall", key)] if kind == b"hash" else super().reads_of(key, kind)

    @unittest.skipIf(SANITIZED, "it takes too long, and test_partial_values runs the same code")
    def test_commands_that_need_a_part_of_a_large_value(self):
        for seed in range(FIRST_SEED, FIRST_SEED + (10 if LONG else 1)):
            self.rng = random.Random(seed)
            self.run_on_all_shards(0, (b"flushall",))
            for kind in large_requests.KINDS:
                with self.subTest(seed=seed, kind=kind):
                    self.run_with_large_value(kind)

    def run_with_large_value(self, kind):
        large, *small = (self.sharded.new_key(position) for position in self.rng.sample(range(3), 3))
        for words in large_requests.fill(kind, large, small):
            self.run_request(Request("command", 0, [words], []))
        for number in range(30):
            commands = [large_requests.draw(self.rng, kind, large, small) for _ in range(self.rng.choice((1, 1, 3)))]
            self.run_request(Request("transaction" if commands[1:] else "command", 0, commands, []))
            if number == 15:
                with self.mover.lock:
                    self.sharded.move(large, self.sharded.position_of(small[0]))
                    self.sharded.move(small[0], (self.sharded.position_of(small[0]) + 1) % 3)
        self.compare_data()
        self.run_request(Request("command", 0, [(b"unlink", large, *small)], []))

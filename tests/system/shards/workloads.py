"""Clients that check their own results while slots move and leaders fail. Each runs in a thread."""

import collections
import contextlib
import itertools
import random
import threading
import time

from cluster import wait_for
from resp import Closed, Connection
from shards.routing import InDoubt, RoutingClient, new_id, pipeline, plain, transaction

KEYS = 50  # of each workload
REPLY_TIMEOUT = 1.0  # seconds; then a client leaves a paused node


def expect(condition, *what):
    if not condition:
        raise AssertionError(what)


class Workload(threading.Thread):
    def __init__(self, cluster, seed, pause):
        super().__init__(daemon=True, name=type(self).__name__)
        self.client, self.rng, self.pause = RoutingClient(cluster, REPLY_TIMEOUT), random.Random(seed), pause
        self.keys = [f"{self.name}:{number}" for number in range(KEYS)]
        self.stopping, self.steps, self.error = threading.Event(), 0, None

    def run(self):
        try:
            with self.client:
                while not self.stopping.wait(self.pause):
                    self.step()
                    self.steps += 1
                self.finish()
        except Exception as error:
            self.error = error

    def stop(self):
        self.stopping.set()
        self.join()

    def finish(self):
        pass


class Counters(Workload):
    """Increments one or several counters with an idempotency key, so it always knows their exact values."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.values = dict.fromkeys(self.keys, 0)

    def step(self):
        keys = self.rng.sample(self.keys, self.rng.choice((1, 1, 3)))
        replies = self.client.once(keys[0], *(("INCR", key) for key in keys))
        expect(replies == [self.values[key] + 1 for key in keys], "lost or doubled", keys, replies, self.values)
        self.values.update(zip(keys, replies))

    def finish(self):
        found = [int(value or 0) for value in self.client.ask("MGET", *self.keys, idempotent=True)]
        expect(found == list(self.values.values()), "wrong counters", found, self.values)


class ProxiedCounters(Counters):
    """Like Counters, but sends each transaction to the proxy port of any node, until one of them has answered it."""

    def step(self):
        keys = self.rng.sample(self.keys, self.rng.choice((1, 3)))
        commands = transaction(("CLIENT", "ONCE", new_id()), *(("INCR", key) for key in keys))
        replies = wait_for(lambda: self.attempt(commands), "answer at a proxy port", 60)[1:]
        expect(replies == [self.values[key] + 1 for key in keys], "lost or doubled", keys, replies, self.values)
        self.values.update(zip(keys, replies))

    def attempt(self, commands):
        port = self.rng.choice(self.client.cluster.nodes).proxy_port
        with contextlib.suppress(OSError, Closed), Connection(port, timeout=REPLY_TIMEOUT) as connection:
            reply = pipeline(connection, commands)[-1]
            return None if reply.is_error else reply.plain()


class Reader(Workload):
    """Reads the counters from any node, also from followers and from a leader that was paused and replaced."""

    def __init__(self, counters, *arguments):
        super().__init__(*arguments)
        self.counters = counters

    def step(self):
        keys = self.rng.sample(self.counters.keys, self.rng.choice((1, 1, 3)))
        with contextlib.suppress(OSError, Closed), Connection(self.rng.choice(self.client.cluster.nodes).port,
                                                              timeout=0.3) as connection:
            before = [self.counters.values[key] for key in keys]
            reply = pipeline(connection, [("READONLY",), ("MGET", *keys)])[1]
            for key, least, value in zip(keys, before, [] if reply.is_error else reply.plain()):
                expect(int(value or 0) >= least, "stale read", connection.port, key, value, least)


class Appender(Workload):
    """Appends numbers to one or two lists without an idempotency key. It repeats only what certainly has not run."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.acknowledged, self.in_doubt = collections.defaultdict(list), {}

    def step(self):
        keys = self.rng.sample(self.keys, self.rng.randint(1, 2))
        pushes = [("RPUSH", key, self.steps) for key in keys]
        try:
            plain(self.client.run(keys[0], transaction(*pushes) if keys[1:] else pushes)[-1])
        except InDoubt:
            self.in_doubt[self.steps] = keys
        else:
            for key in keys:
                self.acknowledged[key].append(self.steps)

    def finish(self):
        # One transaction reads all lists, because a write in doubt can still commit between two reads.
        reads = transaction(*(("LRANGE", key, 0, -1) for key in self.keys))
        replies = plain(self.client.run(self.keys[0], reads, idempotent=True)[-1])
        lists = {key: [*map(int, reply)] for key, reply in zip(self.keys, replies, strict=True)}
        for key, numbers in lists.items():
            certain = [number for number in numbers if number not in self.in_doubt]
            expect(certain == self.acknowledged[key], "lost or doubled", key, certain, self.acknowledged[key])
        for number, keys in self.in_doubt.items():
            counts = [lists[key].count(number) for key in keys]
            expect(set(counts) in ({0}, {1}), "not atomic", number, keys, counts, self.steps)


class Bank(Workload):
    """Transfers amounts between accounts, whose sum must always be 0. Several banks share the accounts."""

    TRANSFER = "redis.call('DECRBY', KEYS[1], ARGV[1]) redis.call('INCRBY', KEYS[2], ARGV[1])"

    def step(self):
        (source, target), amount = self.rng.sample(self.keys[:8], 2), self.rng.randint(1, 1000)
        self.client.run(source, self.rng.choice((transaction(("DECRBY", source, amount), ("INCRBY", target, amount)),
                                                 [("EVAL", self.TRANSFER, 2, source, target, amount)])), True)
        self.finish()

    def finish(self):
        balances = self.client.ask("MGET", *self.rng.sample(self.keys[:8], 8), idempotent=True)
        expect(sum(int(balance or 0) for balance in balances) == 0, "not atomic", balances)


class Expirer(Workload):
    """Keeps keys with short TTLs. None may expire early, return after it has expired, or stay."""

    CLOCK_ERROR_S = 0.02
    GRACE_S = 30  # a TTL may grow by the time that its shard is without a leader

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.names = (f"{self.name}:{number}" for number in itertools.count())
        self.living, self.expired = {}, collections.deque(maxlen=KEYS)

    def step(self):
        if len(self.living) < 10:
            key, ttl_ms, now = next(self.names), self.rng.randint(100, 3000), time.monotonic()
            self.client.once(key, ("SET", key, "v", "PX", ttl_ms))
            self.living[key] = now + ttl_ms / 1000
        key = self.rng.choice([*self.living])
        if self.rng.random() < 0.1:
            self.rename(key)
        elif not self.client.ask("EXISTS", key, idempotent=True):
            self.note_expired(key)
        else:
            expect(time.monotonic() < self.living[key] + self.GRACE_S, "has not expired", key)
        for key in self.rng.sample(self.expired, min(len(self.expired), 1)):
            expect(not self.client.ask("EXISTS", key, idempotent=True), "has returned", key)

    def rename(self, key):
        name = next(self.names)
        if self.client.once(key, ("RENAME", key, name)) == [b"OK"]:
            self.living[name] = self.living.pop(key)
        else:
            self.note_expired(key)

    def note_expired(self, key):
        early = self.living.pop(key) - time.monotonic()
        expect(early < self.CLOCK_ERROR_S, "has expired early", key, early)
        self.expired.append(key)

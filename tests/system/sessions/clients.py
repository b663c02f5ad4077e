"""Clients that send generated pipelines on keys of their own, and compare every reply with a model."""

import collections
import io
import math
import os
import random
import reprlib
import select
import ssl
import threading
import time

from cluster import SLOWDOWN, wait_for
from resp import command, to_bytes
from sessions.model import (FAIL, OK, QUEUED, READ, WRITE, WRITE_AND_FAIL, Error, Model, may_run_out_of_memory, refusal,
                            value_of)

SEED = int(os.environ.get("REDRAFT_SEED", 1))
# The deepest pipeline of each client. A fault nearly always finds a client in one of its deeper pipelines.
DEPTHS = (3000, 500, 100, 20, 3)
LARGE = 100_000, 3_000_000
DATABASES = (0, 5)
CHANNEL = "news"
USER = ("app", "on", ">secret", "~*", "&*", "+@all", "-append")
FEED_AT_MAXMEMORY = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
OUT_OF_MEMORY = Error(b"OOM")


class Duplex(io.RawIOBase):
    """Sends queued bytes while it waits for replies, so that a pipeline may exceed the socket's buffers. Two threads
    cannot do that, because they must not share a TLS socket."""

    def __init__(self, socket):
        self.socket, self.unsent = socket, bytearray()
        socket.setblocking(False)

    def readable(self):
        return True

    def readinto(self, buffer):
        busy = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
        while True:
            try:
                while self.unsent:
                    del self.unsent[:self.socket.send(self.unsent[:1 << 18])]
            except busy:
                pass
            try:
                return self.socket.recv_into(buffer)
            except busy:
                if not any(select.select([self.socket], [self.socket] if self.unsent else [], [], 60 * SLOWDOWN)):
                    raise TimeoutError("no reply") from None


class Client(threading.Thread):
    """A pipeline is a list of steps. A step is a method that checks replies, and the commands that it sends."""

    def __init__(self, connect, number, depth, user=False, maxmemory=False, loses_watches=False, large=LARGE):
        super().__init__(daemon=True)
        self.rng, self.depth, self.user, self.maxmemory = random.Random(f"{SEED} {number}"), depth, user, maxmemory
        self.loses_watches = loses_watches  # slots move
        self.large_sizes = large
        self.number, self.model = number, Model(protocol=2 + number % 2)
        self.counters = [b"%d:counter%d" % (number, index) for index in range(3)]
        self.lists = [b"%d:list%d" % (number, index) for index in range(2)]
        self.large, self.scores, self.inbox, self.empty = (
            b"%d:%b" % (number, name) for name in (b"large", b"scores", b"inbox", b"empty"))
        self.connection, self.feeder = connect(), connect()
        for connection in (self.connection, self.feeder) if user else ():
            connection.ask("AUTH", "app", "secret")
        self.connection.ask("HELLO", self.model.protocol)
        self.wire = Duplex(self.connection.socket)
        self.connection.file.close()
        self.connection.file = io.BufferedReader(self.wire, 1 << 16)
        self.rounds, self.serial, self.stopping, self.error = 0, 0, False, None
        self.goal, self.changed = 0, threading.Condition()
        self.one_by_one, self.recent, self.seen = False, collections.deque(maxlen=8), collections.Counter()

    def unique(self):
        self.serial += 1
        return b"%d-%d" % (self.number, self.serial)

    def log_uniform(self, low, high):
        return round(low * (high / low) ** self.rng.random())

    def new_write(self):
        rng = self.rng
        (first, second), (source, target) = rng.sample(self.counters, 2), rng.sample(self.lists, 2)
        return rng.choice([
            ("INCR", first), ("INCR", first), ("INCR", first), ("SET", first, rng.randrange(1000), "GET"),
            ("MSET", first, rng.randrange(1000), second, rng.randrange(1000)), ("DEL", first, second),
            ("RPUSH", source, self.unique()), ("LPOP", source), ("LMOVE", source, target, "LEFT", "RIGHT"),
            ("ZINCRBY", self.scores, 1, "member"), ("EVAL", WRITE, 2, first, second)])

    def new_command(self):
        """Returns a command that a transaction accepts."""
        rng = self.rng
        if rng.random() < 0.6:
            return self.new_write()
        counter, key = rng.choice(self.counters), rng.choice(self.lists)
        return rng.choice([
            ("GET", counter), ("GET", counter), ("MGET", *self.counters), ("LRANGE", key, 0, 3),
            ("EVAL", READ, 1, counter), ("EVAL", FAIL, 1, counter), ("EVAL", WRITE_AND_FAIL, 1, counter),
            ("INCR", self.empty + b":list"), ("PING", self.unique())])

    def new_refused(self):
        return self.rng.choice([("NOSUCHCOMMAND", "x"), ("INCR",)] + [("APPEND", self.counters[0], 1)] * self.user)

    def new_transaction(self):
        rng = self.rng
        queued = [self.new_command() for _ in range(rng.randint(1, 5))]
        if rng.random() < 0.15:
            queued.insert(rng.randint(0, len(queued)), self.new_refused())
        watch = [("WATCH", self.counters[0])]
        before = rng.choice([[], [], watch + [("GET", self.counters[0])], watch + [("INCR", self.counters[0])]])
        return self.check_transaction, [*before, ("MULTI",), *queued, ("DISCARD" if rng.random() < 0.1 else "EXEC",)]

    def new_silence(self):
        # A hidden -OOM would leave the model guessing.
        writes = [("LPOP", self.rng.choice(self.lists)) if self.maxmemory else self.new_write()
                  for _ in range(self.rng.randint(1, 5))]
        if self.rng.random() < 0.5:
            return self.check_silence, [("CLIENT", "REPLY", "SKIP"), writes[0], ("PING", self.unique())]
        return self.check_silence, [("CLIENT", "REPLY", "OFF"), *writes, ("CLIENT", "REPLY", "ON")]

    def new_step(self):
        rng = self.rng
        kind = rng.choices(("command", "transaction", "refused", "select", "silence", "publish"), (85, 6, 3, 2, 3, 1))
        match kind[0]:
            case "transaction":
                return self.new_transaction()
            case "silence":
                return self.new_silence()
            case "refused":
                return self.check_commands, [self.new_refused()]
            case "select":
                return self.check_commands, [("SELECT", rng.choice(DATABASES))]
            case "publish":
                return self.check_commands, [("PUBLISH", CHANNEL, self.unique())]
        return self.check_commands, [self.new_command()]

    def new_pipeline(self):
        rng, steps = self.rng, []
        left, only_writes = self.log_uniform(1, self.depth), rng.random() < 0.2
        while left > 0:
            steps.append((self.check_commands, [self.new_write()]) if only_writes else self.new_step())
            left -= len(steps[-1][1])
        extra = []
        if rng.random() < 0.25:
            value = rng.randbytes(self.log_uniform(*self.large_sizes))
            extra += [(self.check_commands, [("SET", self.large, value, "GET")]),
                      (self.check_commands, [(rng.choice(("GET", "GETDEL")), self.large)])]
        if rng.random() < 0.3:
            extra.append((self.check_blocking_pop, [("BLPOP", *rng.choice([(), (self.empty,)]), self.inbox, 0)]))
        for step in extra:
            steps.insert(rng.randint(0, len(steps)), step)
        return steps

    def send(self, commands):
        self.wire.unsent += b"".join(command(*words) for words in commands)

    def reply_to(self, words):
        if self.one_by_one:
            self.send([words])
        self.recent.append((words, "no reply"))
        reply = self.connection.read()
        self.recent[-1] = (words, reply.raw)
        return value_of(reply, self.model.protocol)

    def expect(self, value, *allowed):
        if not any(value == one and type(value) is type(one) for one in allowed):
            raise AssertionError(f"expected {' or '.join(map(reprlib.repr, allowed))}, got {reprlib.repr(value)}")

    def is_out_of_memory(self, value):
        refused = self.maxmemory and value == OUT_OF_MEMORY
        self.seen["out of memory"] += refused
        return refused

    def check_command(self, words):
        """Returns whether the command ran."""
        value = self.reply_to(words)
        if may_run_out_of_memory(words) and self.is_out_of_memory(value):
            return False
        self.seen["growing writes"] += may_run_out_of_memory(words)
        # The one subscriber counts only while its node leads. The session has no record of a PUBLISH.
        self.expect(value, self.model.run(words), *[1, Error(b"INDOUBT")] * (words[0] == "PUBLISH"))
        return True

    def check_commands(self, commands):
        for words in commands:
            self.check_command(words)

    def check_transaction(self, commands):
        start = commands.index(("MULTI",))
        queued, watched, changed, refused = commands[start + 1:-1], start > 0, False, False
        if watched:
            self.expect(self.reply_to(commands[0]), OK)
            changed = self.check_command(commands[1]) and commands[1][0] == "INCR"
        self.expect(self.reply_to(("MULTI",)), OK)
        for words in queued:
            value = self.reply_to(words)
            if not self.is_out_of_memory(value):
                self.expect(value, refusal(words) or QUEUED)
            refused |= value != QUEUED
        value = self.reply_to(commands[-1])
        if commands[-1] == ("DISCARD",):
            self.expect(value, OK)
        elif refused:
            self.expect(value, Error(b"EXECABORT"))
        elif self.maxmemory and value in (OUT_OF_MEMORY, Error(b"EXECABORT")) and b"OOM" in self.recent[-1][1]:
            self.expect(any(map(may_run_out_of_memory, queued)), True)
        elif watched and b"not known whether a watched key" in self.recent[-1][1]:
            self.expect(self.loses_watches, True)
        elif changed:
            self.expect(value, None)
        else:
            if not isinstance(value, list) or len(value) != len(queued):
                raise AssertionError(f"expected {len(queued)} replies, got {reprlib.repr(value)}")
            for words, item in zip(queued, value):
                if not (may_run_out_of_memory(words) and self.is_out_of_memory(item)):
                    self.expect(item, self.model.run(words))

    def check_silence(self, commands):
        if self.one_by_one:
            self.send(commands[:-1])
        for words in commands[1:-1]:
            self.model.run(words)
        self.expect(self.reply_to(commands[-1]), OK if commands[-1][0] == "CLIENT" else commands[-1][1])

    def check_blocking_pop(self, commands):
        """Serves the pop from a second connection, now that all earlier commands are answered."""
        element = self.unique()
        time.sleep(0.01)  # the pop spends some time blocked
        push = ("EVAL", FEED_AT_MAXMEMORY, 1) if self.maxmemory else ("RPUSH",)
        self.expect(self.feeder.ask("SELECT", self.model.database), OK)
        self.expect(self.feeder.ask(*push, self.inbox, element), 1)
        self.expect(self.reply_to(commands[0]), [self.inbox, element])

    def play(self, steps, one_by_one=False):
        self.one_by_one = one_by_one
        if not one_by_one:
            self.send(words for _, commands in steps for words in commands)
        for check, commands in steps:
            check(commands)
            self.seen["commands"] += len(commands)

    def prepare(self):
        """Creates the list whose INCR gets -WRONGTYPE."""
        for database in DATABASES:
            self.play([(self.check_commands, [("SELECT", database), ("RPUSH", self.empty + b":list", "x")])])

    def check_data(self):
        for database in DATABASES:
            reads = [("MGET", *self.counters, self.large), *(("LRANGE", key, 0, 1 << 30) for key in self.lists),
                     ("LRANGE", self.inbox, 0, 1 << 30), ("ZINCRBY", self.scores, 0, "member")]
            self.play([(self.check_commands, [("SELECT", database), *reads])])

    def allow(self, rounds, stopping=False):
        with self.changed:
            self.goal, self.stopping = self.rounds + rounds, stopping
            self.changed.notify()

    def wait_for_permission(self):
        with self.changed:
            self.changed.wait_for(lambda: self.stopping or self.rounds < self.goal)
            return not self.stopping

    def run(self):
        try:
            while self.wait_for_permission():
                steps = self.new_pipeline()
                self.play(steps, one_by_one=self.rng.random() < 0.3 and len(steps) < 30)
                self.rounds += 1
            self.check_data()
        except Exception as error:
            history = "".join(f"\n  {reprlib.repr(tuple(map(to_bytes, words)))} -> {raw[:120]!r}"
                              for words, raw in self.recent)
            self.error = f"client {self.number}, pipeline {self.rounds}: {error!r}, after{history}"


class Clients:
    """Several clients, which are idle unless `resume` or `advance` lets them send. Use as a context manager."""

    def __init__(self, connect, depths=DEPTHS, **options):
        self.all = [Client(connect, number, depth, **options) for number, depth in enumerate(depths)]

    def __enter__(self):
        for client in self.all:
            client.prepare()
            client.start()
        return self

    def __exit__(self, kind, *_):
        for client in self.all:
            client.allow(0, stopping=True)
        for client in self.all:
            client.join(1 if kind else None)
            if not client.is_alive():
                client.connection.close()
                client.feeder.close()
        if kind is None:
            self.check()

    def check(self):
        if errors := [client.error for client in self.all if client.error]:
            raise AssertionError("\n".join([f"REDRAFT_SEED={SEED}", *errors]))

    def resume(self):
        for client in self.all:
            client.allow(math.inf)

    def advance(self, rounds=2):
        """Waits until each client has completed that many more pipelines, after which it is idle."""
        for client in self.all:
            client.allow(rounds)
        wait_for(lambda: any(client.error for client in self.all)
                 or all(client.rounds >= client.goal for client in self.all), "progress of the clients", 120)
        self.check()

    def seen(self, what):
        return sum(client.seen[what] for client in self.all)

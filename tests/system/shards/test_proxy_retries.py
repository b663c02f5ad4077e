"""With several shards, the proxy resends the writes that were in flight when a leader failed."""

import collections
import itertools
import os
import random
import signal
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import SLOWDOWN, free_ports, wait_for
from resp import Connection, command
from shards.routing import NOT_RUN, Movable, new_id, pipeline, plain, transaction
from shards.sharded import ask

SEED = int(os.environ.get("REDRAFT_SEED", 1))
FAILURES = 30 if os.environ.get("REDRAFT_LONG") else 3
PEEK = "return tonumber(redis.call('GET', KEYS[1]) or 0)"


class Client(threading.Thread):
    """Sends random writes to keys of its own on every shard, and compares each reply with a model."""

    def __init__(self, port, keys, seed):
        super().__init__()
        self.connection, self.rng = Connection(port, timeout=60 * SLOWDOWN), random.Random(seed)
        self.counters, self.lists = keys[:3], keys[3:]
        self.counts = dict.fromkeys(self.counters, 0)
        self.elements = {key: collections.deque() for key in self.lists}
        self.rounds, self.stopping, self.error = 0, False, None

    def request(self):
        rng, increments = self.rng, [("INCR", key) for key in self.rng.sample(self.counters, 3)]
        push = ("LPUSH", rng.choice(self.lists), b"%d" % self.rounds)
        pop = ("BRPOP", *rng.sample(self.lists, 3), 0) if any(self.elements.values()) else push
        return rng.choice([increments[:1], increments[:1] * 5, increments * 10, [push], [pop],
                           [("EVAL", PEEK, 1, increments[0][1]), increments[0]] * 3,
                           transaction(*increments, push), [("DEL", *self.counters)],
                           [("EVAL", "return redis.call('INCR', KEYS[2])", 2, *rng.sample(self.counters, 2))]])

    def model(self, name, *words):
        if words[0] == PEEK:
            return self.counts[words[-1]]
        if name in ("INCR", "EVAL"):
            self.counts[words[-1]] += 1
            return self.counts[words[-1]]
        if name == "LPUSH":
            self.elements[words[0]].appendleft(words[1])
            return len(self.elements[words[0]])
        if name == "BRPOP":
            key = next(key for key in words[:-1] if self.elements[key])
            return [key, self.elements[key].pop()]
        deleted = sum(count != 0 for count in self.counts.values())
        self.counts = dict.fromkeys(self.counters, 0)
        return deleted

    def check(self, commands, replies):
        if commands[0] == ("MULTI",):
            commands, replies = [commands[1:-1]], replies[-1:]
        for words, reply in zip(commands, replies):
            if reply.is_error and reply.value.startswith(NOT_RUN):
                continue
            expected = [self.model(*one) for one in words] if isinstance(words, list) else self.model(*words)
            assert plain(reply) == expected, (words, reply.plain(), expected)

    def run(self):
        try:
            for key in self.counters:  # a client's first request to a shard must not be a script
                self.connection.ask("GET", key)
            while not self.stopping:
                commands = self.request()
                self.check(commands, pipeline(self.connection, commands))
                self.rounds += 1
        except Exception as error:
            self.error = error
        finally:
            self.connection.close()


class Failovers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        options = ("--election-timeout", 1000 * SLOWDOWN, "--leader-priority", 1)
        cluster = cls.cluster = cls.enterClassContext(Movable(3, 3, options))
        cls.port, = free_ports(1)
        cls.node = cluster.add_lasting_proxy(cls.port)

    def fail_leader(self, position, number=signal.SIGKILL):
        group = self.cluster.groups[position]
        self.cluster.spare(self.node)
        self.cluster.fail_leader(group, number)
        self.cluster.wait_agreed()

    def test_every_write_runs_once_and_gets_its_reply(self):
        rng = random.Random(SEED)
        clients = [Client(self.port, [self.cluster.new_key(position % 3) for position in range(6)], rng.random())
                   for _ in range(8)]

        def wait_for_progress():
            goals = {client: client.rounds + 20 for client in clients}
            wait_for(lambda: all(client.error or client.rounds >= goal for client, goal in goals.items()), "rounds", 60)
            self.assertEqual([client.error for client in clients if client.error], [], f"REDRAFT_SEED={SEED}")
        for client in clients:
            client.start()
            self.addCleanup(client.join)
            self.addCleanup(setattr, client, "stopping", True)
        for position in itertools.islice(itertools.cycle(range(3)), FAILURES):
            wait_for_progress()
            self.cluster.move(rng.choice(rng.choice(clients).counters), rng.randrange(3))
            self.fail_leader(position, rng.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGSTOP]))
        wait_for_progress()

    def blocked_pop(self, *keys):
        """Blocks a client, which must become the shard's first with one key and its second with two."""
        waiter = self.enterContext(Connection(self.port, timeout=60 * SLOWDOWN))
        waiter.send("BLPOP", *keys, 0)
        leader = self.cluster.leader(self.cluster.groups[self.cluster.position_of(keys[0])])
        wait_for(lambda: ask(leader, "CLIENT", "LIST", "FLAGS", "b").count(b"cmd=blpop") == len(keys), "blocked client")
        return waiter

    def test_blocked_pops_survive_a_crash_unless_retries_are_off(self):
        first, second, third, fourth = (self.cluster.new_key(position) for position in (1, 1, 2, 1))
        on_one_shard, on_two_shards = self.blocked_pop(first), self.blocked_pop(second, third)
        self.fail_leader(1)
        with Connection(self.port) as client:
            pipeline(client, [("RPUSH", first, "a"), ("RPUSH", third, "b")])
        self.assertEqual([plain(on_one_shard.read()), plain(on_two_shards.read())], [[first, b"a"], [third, b"b"]])

        ask(self.node, "CONFIG", "SET", "proxy-retry-writes", "no")
        self.addCleanup(ask, self.node, "CONFIG", "SET", "proxy-retry-writes", "yes")
        self.fail_leader(2)  # the proxy learns of the next leader together with the setting, or later
        with Connection(self.port, timeout=60 * SLOWDOWN) as client:
            client.ask("GET", third)
        unprotected = self.blocked_pop(fourth)
        self.fail_leader(1)
        self.assertRegex(unprotected.read().value, b"^INDOUBT")

    def test_a_subscriber_outlasts_crashes_while_other_channels_are_busy(self):
        subscriber, client = (self.enterContext(Connection(self.port, timeout=60 * SLOWDOWN)) for _ in range(2))
        subscriber.ask("SUBSCRIBE", "quiet")
        keys = [self.cluster.new_key(position) for position in (1, 2)]
        stopping = threading.Event()

        def publish():
            while not stopping.is_set():
                for key in keys:
                    pipeline(client, transaction(("INCR", key), ("PUBLISH", "busy", "x")))
        with ThreadPoolExecutor() as pool:
            publishing = pool.submit(publish)
            try:
                for position in itertools.islice(itertools.cycle((0, 1)), FAILURES - 1):
                    self.fail_leader(position)
            finally:
                stopping.set()
        publishing.result()
        for key in keys:
            pipeline(client, transaction(("INCR", key), ("PUBLISH", "quiet", key)))
            self.assertEqual(subscriber.read().plain(), [b"message", b"quiet", key])


class Ids(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(2, 1, ("--appendfsync", "no"), proxy=True))

    def test_the_ids_of_the_proxy_need_no_permission_and_are_not_shown(self):
        node, key = self.cluster.nodes[0], self.cluster.new_key(0)
        ask(node, "ACL", "SETUSER", "app", "on", ">secret", "~*", "+incr")
        with Connection(node.proxy_port) as client, node.connect() as monitor:
            client.ask("AUTH", "app", "secret")
            monitor.ask("MONITOR")
            self.assertEqual(client.ask("INCR", key), 1)
            lines = (monitor.read().value.lower() for _ in itertools.count())
            self.assertIn(b'"incr"', next(line for line in lines if b'"incr"' in line or b'"once"' in line))

    def test_the_id_of_a_client_is_not_mistaken_for_one_of_the_proxy(self):
        node = self.cluster.nodes[0]
        ask(node, "ACL", "SETUSER", "counter", "on", ">secret", "~*", "+incr")
        with Connection(node.proxy_port) as client:
            client.ask("AUTH", "counter", "secret")
            request = [("CLIENT", "ONCE", new_id() + "-web-proxy:1"), ("INCR", self.cluster.new_key(0))]
            self.assertRegex(pipeline(client, request)[0].value, b"^NOPERM ")

    def test_a_retry_repeats_its_select_before_the_first_attempt_is_applied(self):
        node, key = self.cluster.nodes[0], self.cluster.new_key(0)
        request = [("CLIENT", "ONCE", new_id()), *transaction(("SELECT", 3), ("INCR", key))]
        with node.connect() as first, node.connect() as second:
            for client in (first, second):
                client.ask("PING")
            node.signal(signal.SIGSTOP)  # the node then reads both attempts in one event loop iteration
            try:
                for client in (first, second):
                    client.send_raw(b"".join(command(*words) for words in request))
            finally:
                node.signal(signal.SIGCONT)
            for client in (first, second):
                self.assertEqual([plain(client.read()) for _ in request][-1], [b"OK", 1])
                self.assertEqual(client.ask("GET", key), b"1")

    def test_a_retry_repeats_its_select_at_maxmemory(self):
        node, key = self.cluster.nodes[0], self.cluster.new_key(0)
        request = [("CLIENT", "ONCE", new_id()), *transaction(("SELECT", 3), ("INCR", key))]
        with node.connect() as first, node.connect() as second:
            self.assertEqual(plain(pipeline(first, request)[-1]), [b"OK", 1])
            self.addCleanup(ask, node, "CONFIG", "SET", "maxmemory", 0)
            ask(node, "CONFIG", "SET", "maxmemory", 1)
            wait_for(lambda: first.call("SET", b"{%s}other" % key, 1).raw.startswith(b"-OOM"), "full shard")
            self.assertEqual(plain(pipeline(second, request)[-1]), [b"OK", 1])
            self.assertEqual(second.ask("GET", key), b"1")

    def test_a_request_with_an_id_does_not_fetch_values(self):
        node, here, there = self.cluster.nodes[0], self.cluster.new_key(0), self.cluster.new_key(1)
        ask(self.cluster.nodes[1], "RPUSH", there, *["x" * 1_000_000] * 9, "a", "b")
        with node.connect() as client:
            for commands, expected in ((transaction(("INCR", b"{%s}n" % here), ("RPOP", there)), [1, b"b"]),
                                       ([("BRPOP", here, there, 0)], [there, b"a"]), ([("DEL", here, there)], 1)):
                request = [("CLIENT", "ONCE", new_id()), *commands]
                self.assertEqual([plain(pipeline(client, request)[-1]) for _ in range(2)], [expected] * 2)

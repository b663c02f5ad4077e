"""A request across shards runs whole and once, changes no other expiry times, and respects every shard's limits."""

import collections
import contextlib
import hashlib
import itertools
import random
import resource
import unittest

from clocks.test_clocks import WallShift
from cluster import SANITIZED, wait_for
from resp import Closed, Connection
from shards.routing import Movable, new_id, pipeline, transaction
from shards.sharded import ask
from sync_gate import SyncGate

MEGABYTE = 1 << 20
FUTURE_MS = 4_102_444_800_000
# Runs its arguments as one command.
CALL = "return redis.call(unpack(ARGV))"
# Uses a key with the hash tag of its first one.
DERIVE = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[1] .. ':derived')"


class ThreeShards(unittest.TestCase):
    """Each test has the unused keys `a`, `b` and `c`, with hash tags, on shards whose clocks differ."""

    @classmethod
    def setUpClass(cls):
        clocks = [cls.enterClassContext(contextlib.closing(WallShift())) for _ in range(3)]
        for clock, error in zip(clocks, (0, -0.05, 0.2)):
            clock.set(error)
        environments = [] if SANITIZED else [clock.environment for clock in clocks]  # ASan must be loaded first
        options = ("--notify-keyspace-events", "EA", "--appendfsync", "no")
        cls.cluster = cls.enterClassContext(Movable(3, 1, options, proxy=True, environments=environments))

    def setUp(self):
        self.a, self.b, self.c = map(self.new_key, range(3))
        self.ports = [self.enterContext(node.connect(timeout=20)) for node in self.cluster.nodes]
        self.proxy = self.connect_proxy(0)

    def new_key(self, position):
        return b"{%b}" % self.cluster.new_key(position)

    def connect_proxy(self, position):
        return self.enterContext(Connection(self.cluster.nodes[position].proxy_port, timeout=20))

    def run_all(self, *commands, connection=None):
        return pipeline(connection or self.proxy, transaction(*commands))[-1]

    def subscribe(self, *channels):
        """Returns a function that returns the messages which have been published on any shard so far."""
        subscribers = [self.enterContext(node.connect(timeout=20)) for node in self.cluster.nodes]
        for subscriber, channel in itertools.product(subscribers, channels):
            subscriber.ask("SUBSCRIBE", channel)

        def take_messages():
            messages = []
            for subscriber in subscribers:
                subscriber.send("PING")
                while (reply := subscriber.read().plain())[0] == b"message":
                    messages.append(reply[2])
            return messages
        return take_messages


class Expiry(ThreeShards):
    def script(self, keys, *words):
        return self.proxy.ask("EVAL", CALL, len(keys), *keys, *words)

    def expiry_times(self, key):
        return [self.proxy.ask("PEXPIRETIME", key), *self.proxy.ask("HPEXPIRETIME", key, "FIELDS", 2, "f", "g")]

    def test_a_rate_limiter_keeps_its_window(self):
        limiter = """for _, key in ipairs(KEYS) do
                       if redis.call('INCR', key) == 1 then redis.call('PEXPIRE', key, 90000) end
                     end"""
        keys = self.a, self.b, self.c
        self.proxy.ask("EVAL", limiter, 3, *keys)
        for key in keys:
            self.assertLessEqual(self.proxy.ask("PTTL", key), 90_001)
        times = [self.proxy.ask("PEXPIRETIME", key) for key in keys]
        for order in itertools.permutations(keys):
            self.proxy.ask("EVAL", limiter, 3, *order)
        self.assertEqual([self.proxy.ask("PEXPIRETIME", key) for key in keys], times)

    def test_generated_commands_keep_and_set_exact_times(self):
        keys, generator = (self.a, self.b, self.c), random.Random(52)
        for key in keys:
            self.proxy.ask("HSET", key, "f", 0, "g", 0)
        model = {key: [-1, -1, -1] for key in keys}
        for step in range(120):
            key, other, _ = generator.sample(keys, 3)
            declared, at = generator.sample(keys, 3), FUTURE_MS + generator.randrange(10 ** 9)
            choice = generator.randrange(7)
            if choice == 0:
                self.script(declared, "PEXPIREAT", key, at)
                model[key][0] = at
            elif choice == 1:
                self.script(declared, "HPEXPIREAT", key, at, "FIELDS", 1, "f")
                model[key][1] = at
            elif choice == 2:
                self.script(declared, "HINCRBY", key, "f", 1)
            elif choice == 3:
                self.assertEqual(self.script(declared, "PEXPIRETIME", key), model[key][0], step)
            else:
                copy = ("COPY", key, other, "REPLACE")
                if choice == 4:
                    self.proxy.ask(*copy)
                elif choice == 5:
                    self.script(declared, *copy)
                else:
                    self.run_all(("EXISTS", declared[0]), ("RENAME", key, other), ("COPY", other, key))
                model[other] = list(model[key])
            self.assertEqual({key: self.expiry_times(key) for key in keys}, model, (step, choice))

    def test_a_copy_does_not_shorten_a_short_ttl(self):
        """The clock of `c` is 250 ms ahead of that of `b`, and PEXPIRETIME uses the clock of the key's shard."""
        for copy in ("RENAME", self.b, self.c), ("COPY", self.b, self.c, "REPLACE"):
            self.proxy.ask("SET", self.b, 1, "PX", 90_000)
            before = self.proxy.ask("PEXPIRETIME", self.b)
            self.proxy.ask(*copy)
            self.assertGreaterEqual(self.proxy.ask("PEXPIRETIME", self.c) - before, 0 if SANITIZED else 150)

    def test_msetex_gives_all_keys_the_same_time(self):
        self.script((self.b, self.a, self.c), "MSETEX", 3, self.a, 1, self.b, 1, self.c, 1, "PXAT", FUTURE_MS)
        self.assertEqual([self.proxy.ask("PEXPIRETIME", key) for key in (self.a, self.b, self.c)], [FUTURE_MS] * 3)

    def test_moves_do_not_add_up_the_difference_of_the_clocks(self):
        self.proxy.ask("SET", self.a, 1, "PXAT", FUTURE_MS)
        for position in (2, 0) * 5:
            self.cluster.move(self.a, position)
        self.assertIn(self.proxy.ask("PEXPIRETIME", self.a) - FUTURE_MS, range(-10, 600))

    def test_what_expires_during_moves_raises_one_event(self):
        take_messages = self.subscribe("__keyevent@0__:expired", "__keyevent@0__:hexpired")
        keys = [self.a + b"%d" % number for number in range(1000)]
        commands = []
        for number, key in enumerate(keys):
            commands += ([("SET", key, 1, "PX", 100 + number)] if number % 3 else
                         [("HSET", key, "f", 1, "g", 1), ("HPEXPIRE", key, 100 + number, "FIELDS", 1, "f")])
        self.run_all(*commands)
        positions, events = itertools.cycle((2, 1, 0)), collections.Counter()

        def have_expired():
            self.cluster.move(self.a, next(positions))
            events.update(take_messages())
            return len(events) == len(keys)
        wait_for(have_expired, "event for each key", 30, 0)
        have_expired()
        self.assertEqual(events, collections.Counter(keys))

    def test_a_key_that_expires_while_it_is_lent_raises_one_event(self):
        take_messages = self.subscribe("__keyevent@0__:expired")
        increment = "return redis.call('EXISTS', KEYS[2]) == 1 and redis.call('INCR', KEYS[2])"
        keys = [self.b + b"%d" % number for number in range(20)]
        for key in keys:
            self.proxy.ask("SET", key, 0, "PX", 15)
            wait_for(lambda: self.ports[0].ask("EVAL", increment, 2, self.a, key) is None, "expiry", step=0)
        self.assertEqual(self.proxy.ask("EXISTS", *keys), 0)
        self.assertEqual(sorted(take_messages()), sorted(keys))


class Ids(ThreeShards):
    def attempt(self, request, watched, proxied, spoiled=False):
        position = self.cluster.position_of(watched or self.a)
        connection = self.connect_proxy((position + 1) % 3) if proxied else self.ports[position]
        if watched:
            connection.ask("WATCH", watched)
        if spoiled:
            self.proxy.ask("INCRBY", watched, 0)
        reply = self.run_all(*request, connection=connection)
        self.assertFalse(reply.is_error, reply)
        return reply.plain()

    def test_an_id_runs_once_whatever_is_watched(self):
        generator = random.Random(52)
        for round_ in range(24):
            self.a, self.b, self.c = keys = [self.new_key(position) for position in range(3)]
            others = ([("DECR", self.b)], [("DECR", self.b), ("INCR", self.c)], [("COPY", self.a, self.b)], [])
            request = [("CLIENT", "ONCE", new_id()), ("INCR", self.a), *others[round_ % 4]]
            spoiled = round_ % 3 == 0
            first = self.attempt(request, generator.choice(keys), generator.random() < 0.5, spoiled)
            self.assertEqual(first is None, spoiled, round_)
            for watched in generator.sample([None, *keys], 4):
                self.assertEqual(self.attempt(request, watched, generator.random() < 0.5), first, (round_, watched))
            self.assertEqual(self.proxy.ask("INCRBY", self.a, 0), 0 if spoiled else 1, round_)

    def test_a_retry_may_add_a_watch(self):
        request = [("CLIENT", "ONCE", new_id()), ("INCR", self.a), ("DECR", self.b)]
        for watched in None, self.b, self.c:
            self.assertEqual(self.attempt(request, watched, False, watched == self.c), [b"OK", 1, -1])

    def test_a_request_without_keys_runs_once_at_all_ports(self):
        channel = self.a
        subscriber = self.enterContext(self.cluster.nodes[1].connect(timeout=20))
        subscriber.ask("SUBSCRIBE", channel)
        connections = [self.ports[2], self.ports[0], *map(self.connect_proxy, range(3))]
        script = ("EVAL", "redis.call('PUBLISH', ARGV[1], 'script') return redis.call('TIME')", 0, channel)
        for request in [script], transaction(("PUBLISH", channel, "transaction")):
            once = ("CLIENT", "ONCE", new_id())
            replies = [pipeline(connection, [once, *request])[-1].plain() for connection in connections]
            self.assertEqual(replies, replies[:1] * len(connections))
        self.ports[2].ask("PUBLISH", channel, "end")
        self.assertEqual([subscriber.read().plain()[2] for _ in range(3)], [b"script", b"transaction", b"end"])


class Scripts(ThreeShards):
    def counters(self, *keys):
        return self.proxy.ask("MGET", *(name for key in keys for name in (key, key + b":derived")))

    def test_each_script_runs_with_the_keys_of_its_shard(self):
        script = DERIVE + " -- " + self.a.decode()
        digest = hashlib.sha1(script.encode()).hexdigest()
        self.proxy.ask("FUNCTION", "LOAD", "REPLACE",
                       f"#!lua name=derive\nredis.register_function('derive', function(KEYS) {DERIVE} end)")
        for count, connection in enumerate((self.ports[0], self.proxy), 1):
            reply = self.run_all(("GET", self.a + b"none"), ("EVAL", script, 1, self.b), ("EVALSHA", digest, 1, self.c),
                                 ("FCALL", "derive", 1, self.a), connection=connection)
            self.assertEqual(reply.plain(), [None, count, count, count])
        self.assertEqual(self.counters(self.a, self.b, self.c), [b"2"] * 6)
        self.assertEqual(self.ports[0].ask("EVALSHA", digest, 1, self.a), 3)

    def test_a_script_that_only_a_participant_has_cached_runs_nowhere(self):
        script = DERIVE + " -- " + self.b.decode()
        digest = hashlib.sha1(script.encode()).hexdigest()
        self.ports[1].ask("EVAL", script, 1, self.b)
        reply = self.run_all(("EVALSHA", digest, 1, self.a), ("EVALSHA", digest, 1, self.b), connection=self.ports[0])
        self.assertEqual([one.raw[:9] for one in reply.value], [b"-NOSCRIPT"] * 2)
        self.assertEqual(self.counters(self.a, self.b), [None, None, b"1", b"1"])

    def test_a_function_that_only_the_coordinator_has_still_runs(self):
        self.ports[0].ask("FUNCTION", "LOAD", "#!lua name=own\nredis.register_function('own', function(KEYS) "
                                              "return redis.call('INCR', KEYS[1]) end)")
        reply = self.run_all(("FCALL", "own", 1, self.a), ("FCALL", "own", 1, self.b), connection=self.ports[0])
        self.assertEqual(reply.plain(), [1, 1])

    def test_a_script_on_another_shard_has_the_permissions_of_its_user(self):
        self.proxy.ask("ACL", "SETUSER", "narrow", "on", ">password", "+@all", b"~" + self.a + b"*", b"~" + self.b)
        self.ports[0].ask("AUTH", "narrow", "password")
        own, other = self.run_all(("EVAL", DERIVE, 1, self.a), ("EVAL", DERIVE, 1, self.b),
                                  connection=self.ports[0]).value
        self.assertEqual(own.plain(), 1)
        self.assertIn(b"ACL failure", other.raw)

    def test_a_script_that_misses_a_key_undoes_the_whole_request(self):
        queue, added = self.a + b"queue", self.a + b"added"
        self.run_all(("RPUSH", queue, 1, 2, 3), ("PEXPIREAT", queue, FUTURE_MS))
        take_messages = self.subscribe("channel", *(f"__keyevent@0__:{name}" for name in ("incrby", "lpop", "rpush")))
        waiting = self.enterContext(self.cluster.nodes[0].connect(timeout=20))
        waiting.send("BLPOP", added, 0)
        wait_for(lambda: self.ports[0].info("clients")["blocked_clients"] != "0", "blocked client")
        spanning = ("EVAL", """redis.call('LPOP', KEYS[1]) redis.call('PERSIST', KEYS[1])
                               redis.call('PUBLISH', 'channel', 1) redis.call('RPUSH', KEYS[3], 1)
                               redis.call('INCR', KEYS[2]) redis.call('INCR', KEYS[2] .. ':derived')""",
                    3, queue, self.b, added)
        both = ("EVAL", DERIVE, 1, self.a), ("EVAL", DERIVE, 1, self.b)
        child = ("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', ARGV[1])", 1, self.b, self.a + b":derived")
        for commands in ([spanning], transaction(("INCR", self.a), spanning, ("INCR", self.c)),
                         transaction(*both, ("COPY", self.a, self.c)), transaction(*both, child)):
            self.assertRegex(pipeline(self.proxy, commands)[-1].raw, b"^-(ERR|EXECABORT) .*was not declared")
            self.assertEqual(self.counters(self.a, self.b, self.c), [None] * 6)
            self.assertEqual(self.run_all(("LRANGE", queue, 0, -1), ("PEXPIRETIME", queue)).plain(),
                             [[b"1", b"2", b"3"], FUTURE_MS])
        self.assertEqual(take_messages(), [])
        self.proxy.ask("EVAL", "redis.call('RPUSH', KEYS[1], 'kept')", 2, added, self.b)
        self.assertEqual(waiting.read().plain(), [added, b"kept"])
        self.assertEqual(take_messages(), [added, added])

    def test_the_main_port_undoes_such_a_script_too(self):
        script = ("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', ARGV[1])", 1, self.a, self.b)
        for commands in ([script], transaction(("INCR", self.a), script, ("INCR", self.a)),
                         transaction(("CLIENT", "SETNAME", "undone"), ("INCR", self.a), script)):
            self.assertRegex(pipeline(self.ports[0], commands)[-1].raw, b"^-(ERR|EXECABORT) .*was not declared")
            self.assertEqual(self.counters(self.a, self.b), [None] * 4)
        self.assertIsNone(self.ports[0].ask("CLIENT", "GETNAME"))

    def test_a_transaction_is_also_undone_after_a_message_or_with_large_values(self):
        large = self.a + b"large"
        self.addCleanup(self.proxy.ask, "DEL", large)
        take_messages = self.subscribe("channel")
        counting = "EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", 2, self.a, self.b
        missing = "EVAL", DERIVE, 2, self.b, self.a
        self.proxy.ask("SETRANGE", large, 2 * MEGABYTE - 1, "x")
        for first in ("APPEND", large, "x"), ("PUBLISH", "channel", "undone"), ("SCRIPT", "LOAD", "return 1"):
            with self.subTest(first[0]):
                reply = self.run_all(first, counting, missing, connection=self.ports[0])
                self.assertRegex(reply.raw, b"^-EXECABORT .*was not declared")
                self.assertEqual(self.counters(self.a, self.b), [None] * 4)
        reply = self.run_all(("APPEND", large, "x"), ("PUBLISH", "channel", "kept"), counting, connection=self.ports[0])
        self.assertEqual(reply.plain(), [2 * MEGABYTE + 1, 1, 1])
        self.assertEqual(take_messages()[:1], [b"kept"])

        self.proxy.ask("SETRANGE", large, 65 * MEGABYTE - 1, "x")
        self.assertRegex(self.run_all(("APPEND", large, "x"), counting, missing).raw, b"^-EXECABORT .*was not declared")
        self.assertEqual(self.run_all(("APPEND", large, "x"), counting).plain(), [65 * MEGABYTE + 1, 2])

    def test_a_script_that_fails_at_another_shard_leaves_large_values_as_they_were(self):
        keys = [self.b + name for name in (b"text", b"list", b"hash", b"sorted", b"stream")]
        text, queue, fields, scores, events = keys
        self.addCleanup(self.proxy.ask, "DEL", *keys)
        pairs = [word for number in range(300) for word in (number, f"{number:030}")]
        self.run_all(("SETRANGE", text, 2 * MEGABYTE, "x"), ("RPUSH", queue, *pairs), ("HSET", fields, *pairs),
                     ("ZADD", scores, *pairs), *[("XADD", events, "*", "f", "x" * 50)] * 300)
        script = """redis.call('APPEND', KEYS[1], 'x') redis.call('LTRIM', KEYS[2], 5, -5)
            redis.call('HDEL', KEYS[3], 1) redis.call('UNLINK', KEYS[3]) redis.call('ZPOPMIN', KEYS[4])
            redis.call('XADD', KEYS[5], 'MAXLEN', 10, '*', 'f', 1) redis.call('PUBLISH', 'channel', 1)
            redis.call('RENAME', KEYS[4], KEYS[3]) return redis.pcall('GET', ARGV[1]:reverse())"""
        alone, gathered = (("EVAL", script, len(some), *some, self.c[::-1]) for some in (keys, [*keys, self.a]))
        take_messages = self.subscribe("channel", "__keyevent@0__:append")
        before = self.ports[1].ask("DEBUG", "DIGEST-VALUE", *keys)
        for commands in ([alone], [gathered], transaction(("INCR", self.b), alone),
                         transaction(("INCR", self.a), alone), transaction(alone, ("INCR", self.a))):
            self.assertRegex(pipeline(self.proxy, commands)[-1].raw, b"^-(ERR|EXECABORT) .*was not declared")
            self.assertEqual(self.ports[1].ask("DEBUG", "DIGEST-VALUE", *keys), before)
            self.assertEqual(self.proxy.ask("EXISTS", self.a, self.b), 0)
        self.assertEqual(take_messages(), [])

    def test_a_rehearsed_script_runs_once(self):
        take_messages = self.subscribe("channel", "__keyevent@0__:set")
        script = "redis.call('PUBLISH', 'channel', 'sent') return redis.call('SET', KEYS[1], math.random(1000))"
        self.ports[0].ask("WATCH", self.a, self.b)
        reply = self.run_all(("INCR", self.a), ("EVAL", script, 1, self.b), connection=self.ports[0])
        self.assertEqual(reply.plain(), [1, b"OK"])
        messages = []
        wait_for(lambda: messages.extend(take_messages()) or len(messages) >= 4, "message on every shard")
        self.assertEqual(sorted(messages), [b"sent"] * 3 + [self.b])

    def test_a_script_cannot_follow_a_command_that_cannot_be_undone(self):
        load = "FUNCTION", "LOAD", "#!lua name=late\nredis.register_function('late', function() end)"
        reply = self.run_all(("INCR", self.a), load, ("EVAL", DERIVE, 2, self.b, self.a), connection=self.ports[0])
        self.assertRegex(reply.raw, b"^-EXECABORT .*cannot follow")
        self.assertEqual(self.ports[0].ask("FUNCTION", "LIST", "LIBRARYNAME", "late"), [])


class Limits(ThreeShards):
    def configure(self, connection, name, value, usual):
        connection.ask("CONFIG", "SET", name, value)
        self.addCleanup(connection.ask, "CONFIG", "SET", name, usual)

    def used_memory(self, position):
        return sum(self.ports[position].ask("STRLEN", key) for key in self.ports[position].ask("KEYS", "*"))

    def test_values_that_arrive_stay_within_maxmemory(self):
        self.configure(self.ports[0], "maxmemory", 2 * MEGABYTE, 0)
        rename = "return redis.call('RENAME', KEYS[1], KEYS[2])"
        forms = (lambda key: [("RENAME", self.a, key)], lambda key: transaction(("RENAMENX", self.a, key)),
                 lambda key: [("EVAL", rename, 2, self.a, key)],
                 lambda key: transaction(("EXISTS", self.c), ("RENAME", self.a, key)),
                 lambda key: transaction(("EXISTS", key), ("RENAME", self.a, key)))
        for form in forms:
            self.proxy.ask("FLUSHALL")
            for number in range(20):
                self.ports[0].ask("SETRANGE", self.a, MEGABYTE // 2, "x")
                commands = form(self.b + b"%d" % number)
                if errors := [reply.value for reply in pipeline(self.proxy, commands) if reply.is_error]:
                    break
            self.assertIn(b"OOM", b"".join(errors), commands)
            self.assertEqual(self.ports[0].ask("EXISTS", self.a), 1)
            self.assertIn(self.used_memory(1), range(MEGABYTE, 3 * MEGABYTE), commands)
        self.proxy.ask("RENAME", self.b + b"0", self.c)  # a full shard can give keys away
        self.proxy.ask("FLUSHALL")

    def test_a_participant_checks_the_size_of_its_part(self):
        self.configure(self.ports[0], "maxmemory", 4 * MEGABYTE, 0)
        self.addCleanup(self.proxy.ask, "FLUSHALL")
        self.ports[1].ask("SETRANGE", self.b + b"filler", 7 * MEGABYTE // 2, "x")
        self.ports[0].ask("SETRANGE", self.a, 3 * MEGABYTE, "x")
        for words in (("MSET", self.c, 1, self.b, b"x" * 3 * MEGABYTE), ("COPY", self.a, self.b),
                      ("EVAL", CALL, 2, self.c, self.b, "SETRANGE", self.b, 3 * MEGABYTE, "x")):
            self.assertRegex(self.proxy.call(*words).raw, b"^-OOM", words[0])
            self.assertEqual(self.proxy.ask("EXISTS", self.b, self.c), 0)

    def test_moved_elements_and_json_assignments_stay_within_maxmemory(self):
        self.configure(self.ports[0], "maxmemory", 4 * MEGABYTE, 0)
        self.addCleanup(self.proxy.ask, "FLUSHALL")
        self.ports[1].ask("SETRANGE", self.b + b"filler", 7 * MEGABYTE // 2, "x")
        self.ports[0].ask("RPUSH", self.a, b"x" * 3 * MEGABYTE)
        for words in (("LMOVE", self.a, self.b, "LEFT", "LEFT"), ("BRPOPLPUSH", self.a, self.b, 1)):
            self.assertRegex(self.proxy.call(*words).raw[:80], b"^-OOM", words[0])
        self.assertEqual(self.proxy.ask("LLEN", self.a), 1)
        self.ports[1].ask("JSON.SET", self.b, "$", str([0] * 300))
        grow, other = (self.b, "$[*]", '"%s"' % ("x" * 10_000)), (self.c, "$", 1)
        for words in ((*grow, *other), (*other, *grow)):
            self.assertRegex(self.proxy.call("JSON.MSET", *words).raw, b"^-OOM", words[0])
            self.assertEqual(self.proxy.ask("EXISTS", self.c), 0)

    def test_a_key_of_another_shard_is_redirected_before_the_replicas_are_checked(self):
        self.configure(self.ports[1], "min-replicas-to-write", 1, 0)
        self.assertRegex(self.ports[1].call("SET", self.a, 1).raw, b"^-MOVED")
        self.assertRegex(pipeline(self.ports[1], transaction(("SET", self.a, 1)))[1].raw, b"^-MOVED")
        self.assertRegex(self.ports[1].call("SET", self.b, 1).raw, b"^-NOREPLICAS")
        proxy = self.connect_proxy(1)
        for key, expected in (self.a, b"[*]1"), (self.b, b"-(NOREPLICAS|EXECABORT)"):
            replies = [proxy.call(*words) for words in transaction(("SET", key, 1))]
            self.assertRegex(replies[-1].raw, b"^" + expected)

    def test_a_participant_checks_its_replicas(self):
        self.ports[0].ask("SET", self.a, 1)
        self.configure(self.ports[1], "min-replicas-to-write", 1, 0)
        for commands in ([("MSET", self.a, 2, self.b, 2)], [("RENAME", self.a, self.b)], [("DEL", self.a, self.b)],
                         [("EVAL", DERIVE, 2, self.a, self.b)],
                         transaction(("EVAL", DERIVE, 1, self.a), ("EVAL", DERIVE, 1, self.b))):
            self.assertRegex(pipeline(self.ports[0], commands)[-1].raw, b"^-NOREPLICAS", commands)
        self.assertEqual(self.run_all(("INCR", self.a), ("GET", self.b), connection=self.ports[0]).plain(), [2, None])

    def test_a_paused_participant_is_not_written_to(self):
        self.ports[1].ask("CLIENT", "PAUSE", 60_000, "WRITE")
        self.addCleanup(self.ports[1].ask, "CLIENT", "UNPAUSE")
        self.ports[0].send("MSET", self.a, 1, self.b, 1)
        for _ in range(20):
            self.assertEqual(self.ports[2].ask("MGET", self.c, self.b), [None, None])
        self.ports[1].ask("CLIENT", "UNPAUSE")
        self.assertEqual(self.ports[0].read().plain(), b"OK")


class CrashingShards(unittest.TestCase):
    environments = ()

    def setUp(self):
        self.cluster = self.enterContext(Movable(2, 1, proxy=True, environments=self.environments))
        self.here, self.there = self.cluster.new_key(0), self.cluster.new_key(1)

    def send(self, *commands):
        with self.cluster.nodes[0].connect(timeout=20) as connection:
            return pipeline(connection, transaction(*commands))[-1]

    def await_info(self, node, field, value):
        def has_value():
            if not node.alive:
                node.start()
            with node.connect() as connection:
                return connection.info("raft").get(field) == value
        wait_for(has_value, f"{field}:{value}", 60)

    def crash_participant(self, commands, until=("raft_halted_waits_for", "operator"), meanwhile=lambda: None):
        node = self.cluster.nodes[1]
        ask(node, "CONFIG", "SET", "data-memory-max", 0)  # the limit would prevent the crash
        node.command[:0] = ["prlimit", f"--data={200 * MEGABYTE}"]
        resource.prlimit(node.pid, resource.RLIMIT_DATA, (200 * MEGABYTE,) * 2)
        with self.cluster.nodes[0].connect() as connection:
            for words in transaction(*commands):
                connection.send(*words)
            meanwhile()
            self.await_info(node, *until)
        del node.command[:2]
        return node


class Crashes(CrashingShards):
    def test_a_transaction_that_crashed_the_coordinator_is_refused(self):
        commands = ("INCR", self.here), ("INCR", self.there), ("DEBUG", "POISON", "KILL")
        with self.assertRaises((OSError, Closed)):
            self.send(*commands)
        self.await_info(self.cluster.nodes[0], "raft_refused_commands", "1")
        self.cluster.leaders()
        for _ in range(2):
            self.assertRegex(self.send(*commands).raw, b"^-POISON")
        self.assertEqual(self.send(*commands[:2]).plain(), [1, 1])

    def test_an_abort_after_a_failover_is_stored_under_its_id(self):
        request = transaction(("CLIENT", "ONCE", new_id()), ("INCR", self.here), ("INCR", self.there))
        client = self.enterContext(Connection(self.cluster.nodes[0].proxy_port, timeout=20))
        client.ask("WATCH", self.there)
        self.cluster.nodes[1].kill()
        self.cluster.nodes[1].start()
        self.cluster.leaders()
        client.ask("INCR", self.there)
        for attempt in range(2):
            self.assertIsNone(pipeline(client, request)[-1].value, attempt)

    @unittest.skipIf(SANITIZED, "a sanitizer needs more address space")
    def test_a_crash_in_a_rehearsal_changes_no_shard(self):
        commands = ("INCR", self.here), ("SETRANGE", self.there, 210 * MEGABYTE, "x")
        self.crash_participant(commands, until=("raft_refused_commands", "1"))
        self.assertRegex(self.send(*commands).raw, b"^-POISON")
        self.assertEqual(self.send(("EXISTS", self.here), ("EXISTS", self.there)).plain(), [0, 0])


@unittest.skipIf(SANITIZED, "a sanitizer needs more address space")
class CrashesAfterTheDecision(CrashingShards):
    """A part fits into memory in its rehearsal, but another write takes that memory before the Unlock."""

    def setUp(self):
        self.gate = SyncGate()
        self.addCleanup(self.gate.close)
        self.environments = [self.gate.environment]
        super().setUp()
        self.grow = ("SETRANGE", self.there, 100 * MEGABYTE, "x")

    def crash_in_part(self, commands):
        def fill_participant():
            wait_for(lambda: b",locks=1," in ask(self.cluster.nodes[1], "INFO", "shards"), "the participant's lock")
            ask(self.cluster.nodes[1], "SETRANGE", self.cluster.new_key(1), 50 * MEGABYTE, "x")
            self.gate.release()
        self.gate.hold()  # the coordinator cannot log its decision
        return self.crash_participant(commands, meanwhile=fill_participant)

    def test_a_committed_part_waits_for_the_operator(self):
        node = self.crash_in_part([("SET", self.here, 1), self.grow])
        node.stop()
        node.start()
        self.cluster.leaders()
        self.assertEqual(self.send(("GET", self.here), ("STRLEN", self.there)).plain(), [b"1", 100 * MEGABYTE + 1])

    def test_a_request_whose_part_was_skipped_is_refused(self):
        commands = ("INCR", self.here), self.grow
        node = self.crash_in_part(commands)
        loss = ask(node, "CLUSTER", "POISON", "SHOW").decode()
        self.assertIn("another shard has committed", loss)
        ask(node, "CLUSTER", "POISON", "SKIP", loss.split()[-1])
        self.await_info(node, "raft_refused_commands", "1")
        self.assertRegex(self.send(*commands).raw, b"^-POISON")
        self.assertEqual(self.send(("GET", self.here), ("EXISTS", self.there)).plain(), [b"1", 0])

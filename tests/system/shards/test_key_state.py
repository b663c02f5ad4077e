"""What belongs to a key besides its value, when its slot moves or a command from another shard changes it."""

import time
import unittest

from cluster import RedisServer, wait_for
from shards.routing import Movable, RoutingClient, new_id, pipeline, redirect_in, slot_of, transaction
from shards.sharded import ask

WATCH_LOST = b"^-EXECABORT .* not known whether a watched key has changed"


class KeyState(unittest.TestCase):
    """Each test has the unused keys `here` on the first shard, and `there` and `third` on the others."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, 2, ("--notify-keyspace-events", "KA")))
        cls.leaders = cls.cluster.leaders()
        cls.followers = [node for node in cls.cluster.nodes if node not in cls.leaders]

    def setUp(self):
        self.here, self.there, self.third = map(self.cluster.new_key, range(3))
        self.client = self.enterContext(RoutingClient(self.cluster))
        self.first, self.second = map(self.connect, self.leaders[:2])

    def connect(self, node, protocol=2):
        return self.enterContext(node.connect(timeout=20, protocol=protocol))

    def assert_redirects(self, reply, key, position):
        self.assertEqual(reply.value, b"MOVED %d 127.0.0.1:%d" % (slot_of(key), self.leaders[position].port))

    def test_an_idempotency_key_moves_with_its_reply_and_token(self):
        request = [("CLIENT", "ONCE", new_id()), ("INCR", self.here), ("CLIENT", "LASTINDEX")]
        before = [reply.plain() for reply in pipeline(self.first, request)]
        for position in (1, 2, 0, 2):
            self.cluster.move(self.here, position)
            self.assertEqual([reply.plain() for reply in pipeline(self.connect(self.leaders[position]), request)],
                             before)
        self.assertEqual(pipeline(self.first, request)[1].value.split()[0], b"INDOUBT")
        self.assertEqual(self.client.ask("GET", self.here), b"1")

    def test_an_idempotency_key_covers_a_command_over_shards(self):
        self.client.ask("RPUSH", self.here, "a", "b", "c")
        request = [("CLIENT", "ONCE", new_id()), ("LMOVE", self.here, self.there, "LEFT", "RIGHT")]
        for position in (0, 0, 2, 1):
            self.cluster.move(self.here, position)
            self.assertEqual(pipeline(self.connect(self.leaders[position]), request)[1].value, b"a")
        self.assertEqual(self.client.ask("LRANGE", self.there, 0, -1), [b"a"])

    def test_a_stream_remembers_its_idempotency_keys(self):
        add = ("IDMP", "producer", "order", "*", "field", "value")
        entry = self.client.ask("XADD", self.here, *add)
        self.cluster.move(self.here, 2)
        self.assertEqual(self.client.ask("XADD", self.here, *add), entry)
        self.client.ask("RENAME", self.here, self.there)
        self.assertEqual(self.client.ask("XADD", self.there, *add), entry)
        self.assertEqual(self.client.ask("XLEN", self.there), 1)

    def test_fencing_tokens_grow(self):
        def token_of(*words):
            return self.client.run(words[1], [words, ("CLIENT", "LASTINDEX")])[1].plain()
        tokens = []
        for position in (1, 2, 0, 2):
            for _ in range(100):  # so that the owner's log is ahead of the next owner's
                tokens.append(token_of("SET", self.here, "owner"))
            tokens.append(token_of("MSET", self.there, "other", self.here, "owner"))
            tokens.append(token_of("SET", self.here, "owner"))
            self.cluster.move(self.here, position)
        tokens.append(token_of("SET", self.here, "owner"))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_watch_sees_changes_on_other_shards(self):
        changes = {"nothing": lambda: None, "write": lambda: self.client.ask("SET", self.there, 1),
                   "split": lambda: self.client.ask("MSET", self.third, 2, self.there, 2),
                   "gather": lambda: self.client.ask("COPY", self.third, self.there, "REPLACE"),
                   "deletion": lambda: self.client.ask("DEL", self.third, self.there),
                   "move": lambda: self.cluster.move(self.there, 2),
                   "arrival": lambda: self.cluster.move(self.there, 0),
                   "departure": lambda: self.cluster.move(self.there, 1)}
        for name, change in changes.items():
            self.first.ask("WATCH", self.here, self.there)
            change()
            reply = pipeline(self.first, transaction(("INCR", self.here)))[-1]
            if name in ("move", "arrival", "departure"):
                self.assertRegex(reply.raw, WATCH_LOST, name)
            else:
                self.assertEqual(reply.plain(), [1] if name == "nothing" else None, name)

    def test_exec_fails_if_a_watched_slot_was_away(self):
        self.first.ask("WATCH", self.here)
        self.cluster.move(self.here, 1)
        self.client.ask("SET", self.here, 1)
        self.client.ask("DEL", self.here)
        self.cluster.move(self.here, 0)
        self.assertRegex(pipeline(self.first, transaction(("INCR", self.here)))[-1].raw, WATCH_LOST)

    def tracking_reader(self, node, *read):
        reader = self.connect(node, 3)
        for words in (("READONLY",), ("CLIENT", "TRACKING", "ON"), read):
            reader.ask(*words)
        return reader

    def assert_invalidated(self, reader, key):
        self.assertIn(reader.read().plain(), ([b"invalidate", [key]], [b"invalidate", None]))

    def test_tracking_clients_drop_a_key_that_moves(self):
        readers = [self.tracking_reader(node, "GET", self.here) for node in (self.leaders[0], self.followers[0])]
        self.cluster.move(self.here, 1)
        for reader in readers:
            self.assert_invalidated(reader, self.here)

    def test_tracking_clients_hear_of_writes_from_other_shards(self):
        for write in (("MSET", self.here, 1, self.there, 1), ("RENAME", self.here, self.there)):
            readers = [self.tracking_reader(node, "GET", self.there) for node in (self.leaders[1], self.followers[1])]
            self.first.ask(*write)
            for reader in readers:
                self.assert_invalidated(reader, self.there)

    def test_tracking_clients_do_not_keep_keys_of_other_shards(self):
        reader = self.tracking_reader(self.leaders[0], "MGET", self.here, self.there)
        self.second.ask("SET", self.there, 1)
        self.assert_invalidated(reader, self.there)

    def block(self, node, *words):
        connection, observer = self.connect(node), self.connect(node)
        blocked = observer.info("clients")["blocked_clients"]
        connection.ask("READONLY")
        connection.send(*words)
        wait_for(lambda: observer.info("clients")["blocked_clients"] != blocked, "blocked client")
        return connection

    def test_blocked_clients_are_redirected(self):
        stream, staying = b"{%b}stream" % self.here, self.cluster.new_key(0)
        self.first.ask("XGROUP", "CREATE", stream, "group", "$", "MKSTREAM")
        unaffected = self.block(self.leaders[0], "BLPOP", staying, 0)
        blocked = [self.block(self.leaders[0], *words) for words in (
            ("BLPOP", self.here, 0), ("BZPOPMIN", self.here, 0), ("XREAD", "BLOCK", 0, "STREAMS", stream, "$"),
            ("XREADGROUP", "GROUP", "group", "consumer", "BLOCK", 0, "STREAMS", stream, ">"))]
        blocked.append(self.block(self.followers[0], "XREAD", "BLOCK", 0, "STREAMS", stream, "$"))
        self.cluster.move(self.here, 1)
        for connection in blocked:
            self.assert_redirects(connection.read(), self.here, 1)
        self.first.ask("RPUSH", staying, "element")
        self.assertEqual(unaffected.read().plain(), [staying, b"element"])

    def test_a_client_that_blocks_on_two_keys_learns_that_they_were_separated(self):
        other = self.cluster.new_key(0)
        blocked = self.block(self.leaders[0], "BLPOP", self.here, other, 0)
        self.cluster.move(other, 1)
        self.assertEqual(redirect_in([blocked.read()]), self.leaders[0].port)
        self.second.ask("RPUSH", other, "element")
        self.assertEqual(blocked.ask("BLPOP", self.here, other, 0), [other, b"element"])

    def test_writes_from_other_shards_unblock_clients(self):
        self.first.ask("RPUSH", self.here, "gathered")
        for element, write in ((b"gathered", [("LMOVE", self.here, self.there, "LEFT", "LEFT")]),
                               (b"split", transaction(("DEL", self.here), ("RPUSH", self.there, "split")))):
            blocked = self.block(self.leaders[1], "BLPOP", self.there, 0)
            pipeline(self.first, write)
            self.assertEqual(blocked.read().plain(), [self.there, element])
        reader = self.block(self.followers[1], "XREAD", "BLOCK", 0, "STREAMS", self.there, "$")
        self.first.ask("EVAL", "redis.call('XADD', KEYS[2], '1-1', 'f', 'v')", 2, self.here, self.there)
        self.assertEqual(reader.read().plain(), [[self.there, [[b"1-1", [b"f", b"v"]]]]])

    def test_shard_channels_follow_their_slot(self):
        staying = self.cluster.new_key(0)
        subscribers = [self.connect(node) for node in (self.leaders[0], self.followers[0])]
        for subscriber in subscribers:
            pipeline(subscriber, [("SSUBSCRIBE", self.here), ("SSUBSCRIBE", staying)])
        self.cluster.move(self.here, 1)
        self.first.ask("SPUBLISH", staying, "message")
        for subscriber in subscribers:
            self.assertEqual(subscriber.read().plain(), [b"sunsubscribe", self.here, 1])
            self.assertEqual(subscriber.read().plain(), [b"smessage", staying, b"message"])
            self.assert_redirects(subscriber.call("SSUBSCRIBE", self.here), self.here, 1)
        self.assert_redirects(self.first.call("SPUBLISH", self.here, "message"), self.here, 1)
        subscriber = self.connect(self.followers[1])
        subscriber.ask("SSUBSCRIBE", self.here)
        self.second.ask("SPUBLISH", self.here, "message")
        self.assertEqual(subscriber.read().plain(), [b"smessage", self.here, b"message"])

    def test_keyspace_events_are_raised_by_the_owner_and_not_by_moves(self):
        subscribers = [self.connect(node) for node in (*self.leaders, *self.followers)]
        channels = {key: b"__keyspace@0__:" + key for key in (self.here, self.there)}
        for subscriber in subscribers:
            for channel in channels.values():
                subscriber.ask("SUBSCRIBE", channel)
        self.first.ask("MSET", self.here, 1, self.there, 2)
        self.first.ask("RENAME", self.here, self.there)
        self.cluster.move(self.there, 2)
        self.client.ask("PEXPIRE", self.there, 1)
        events = [(self.here, b"set", b"rename_from"), (self.there, b"set", b"rename_to"),
                  (self.there, b"expire", b"expired")]
        for subscriber, (key, *names) in zip(subscribers, events * 2):
            for name in names:
                self.assertEqual(subscriber.read().plain(), [b"message", channels[key], name])
            self.assertEqual(subscriber.ask("PING"), [b"pong", b""])

    def test_a_redis_replica_has_the_keys_of_its_shard(self):
        options = ("--replicaof", "127.0.0.1", self.leaders[1].port, "--repl-diskless-load", "swapdb")
        replica = self.enterContext(RedisServer(*options))

        def wait_for_values(*values):
            wait_for(lambda: ask(replica, "MGET", self.here, self.there) == list(values), f"{values} in the replica")
        wait_for(lambda: b"master_link_status:up" in ask(replica, "INFO", "replication"), "replication link")
        self.first.ask("MSET", self.here, 1, self.there, 2)
        wait_for_values(None, b"2")
        self.first.ask("COPY", self.here, self.there, "REPLACE")
        wait_for_values(None, b"1")
        self.second.ask("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCRBY', KEYS[2], 2)", 2, self.there,
                        self.here)
        wait_for_values(None, b"2")
        self.cluster.move(self.here, 1)
        wait_for_values(b"3", b"2")
        self.cluster.move(self.there, 2)
        wait_for_values(b"3", None)


class EqualClocks(unittest.TestCase):
    def test_expiry_times_never_shrink_and_grow_little(self):
        """The shards have one node each. A larger group takes its first clock from a peer's message, so its clock can
        lag by milliseconds, and PEXPIRETIME shows that difference."""
        cluster = self.enterContext(Movable(3, 1))
        client, here, there = self.enterContext(RoutingClient(cluster)), cluster.new_key(0), cluster.new_key(1)
        cluster.move(cluster.new_key(0), 2)  # the first message between new shards is slow
        at = time.time_ns() // 1_000_000 + 3_600_000
        client.ask("HSET", here, "expiring", 1, "lasting", 2)
        client.ask("HPEXPIREAT", here, at, "FIELDS", 1, "expiring")
        client.ask("PEXPIREAT", here, at + 5000)
        cluster.move(here, 2)
        client.ask("RENAME", here, there)
        expiring, lasting = client.ask("HPEXPIRETIME", there, "FIELDS", 2, "expiring", "lasting")
        self.assertEqual(lasting, -1)
        for growth in (expiring - at, client.ask("PEXPIRETIME", there) - at - 5000):
            self.assertIn(growth, range(1000))

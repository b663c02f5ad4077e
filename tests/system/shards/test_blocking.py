"""Blocking commands whose keys lie on several shards."""

import unittest

from cluster import wait_for
from shards.routing import Movable, new_id, pipeline, redirect_in
from shards.sharded import ask


class Blocking(unittest.TestCase):
    """Each test has the unused keys `here` on the first shard, and `there` and `third` on the others."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, options=("--cross-shard-max-bytes", "1000")))
        cls.leaders = cls.cluster.leaders()

    def setUp(self):
        self.keys = self.here, self.there, self.third = [self.cluster.new_key(position) for position in range(3)]
        self.first, self.second, self.last = (self.enterContext(node.connect(timeout=20)) for node in self.leaders)

    def blocked_count(self):
        return int(self.first.info("clients")["blocked_clients"])

    def block(self, *words, protocol=2, before=()):
        connection = self.enterContext(self.leaders[0].connect(timeout=20, protocol=protocol))
        count = self.blocked_count()
        pipeline(connection, before)
        connection.send(*words)
        wait_for(lambda: self.blocked_count() > count, "blocked client", step=0.002)
        return connection

    def test_pops_take_the_first_key_with_elements_however_large(self):
        self.second.ask("RPUSH", self.there, "a", "x" * 5000, "b")
        self.last.ask("RPUSH", self.third, "c", "d")
        self.assertEqual(self.first.ask("BRPOP", *self.keys, 0.001), [self.there, b"b"])
        self.assertEqual(self.first.ask("BLMPOP", 0, 3, self.here, self.third, self.there, "LEFT", "COUNT", 5),
                         [self.third, [b"c", b"d"]])
        self.assertRegex(self.first.call("BZPOPMIN", *self.keys, 0).value, b"^WRONGTYPE")
        self.assertIsNone(self.first.ask("BLPOP", self.here, self.third, 0.01))

    def test_errors(self):
        for error, words in ((b"ERR timeout is neg", ("BLPOP", *self.keys, -1)),
                             (b"ERR syntax", ("BLMPOP", 0, 3, *self.keys, "UP")),
                             (b"ERR Invalid stream ID", ("XREAD", "BLOCK", 0, "STREAMS", *self.keys, 0, 0, "x")),
                             (b"NOGROUP", ("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", *self.keys,
                                           *">>>"))):
            self.assertRegex(self.first.call(*words).value, b"^" + error)

    def test_idle_clients_log_nothing(self):
        def indexes():
            return sum(int(one.info("raft")["raft_last_index"]) for one in (self.first, self.second, self.last))
        before = indexes()
        for reply in pipeline(self.first, [("BRPOP", *self.keys, 0.001)] * 100):
            self.assertIsNone(reply.plain())
        self.assertLess(indexes() - before, 50)

    def test_blocked_clients_are_served_in_order(self):
        gone, *clients = [self.block("BLPOP", *self.keys, 0) for _ in range(4)]
        gone.close()
        wait_for(lambda: self.blocked_count() == 3, "closed client")
        self.second.ask("SET", self.there, "another type unblocks nobody")
        self.last.ask("RPUSH", self.third, 0, 1, 2, 3)
        self.assertEqual([client.read().plain() for client in clients], [[self.third, b"%d" % i] for i in range(3)])
        self.assertEqual(self.last.ask("LRANGE", self.third, 0, -1), [b"3"])

    def test_sorted_sets_and_moves(self):
        popper = self.block("BZPOPMAX", self.here, self.third, 0)
        mover = self.block("BLMOVE", self.here, self.there, "LEFT", "LEFT", 0)
        self.last.ask("ZADD", self.third, 1, "low", 2, "high")
        self.assertEqual(popper.read().plain(), [self.third, b"high", b"2"])
        self.first.ask("RPUSH", self.here, "element")
        self.assertEqual(mover.read().plain(), b"element")
        self.assertEqual(self.second.ask("LRANGE", self.there, 0, -1), [b"element"])

    def test_streams(self):
        for connection, key in zip((self.first, self.second, self.last), self.keys):
            connection.ask("XADD", key, "1-1", "old", "x" * 5000)
            connection.ask("XGROUP", "CREATE", key, "group", "$")
        reader = self.block("XREAD", "BLOCK", 0, "STREAMS", *self.keys, *"$$$")
        consumer = self.block("XREADGROUP", "GROUP", "group", "c", "BLOCK", 0, "STREAMS", *self.keys, *">>>",
                              protocol=3)
        self.second.ask("XADD", self.there, "2-1", "f", "v")
        self.assertEqual(reader.read().plain(), [[self.there, [[b"2-1", [b"f", b"v"]]]]])
        self.assertRegex(consumer.read().raw, b"(?s)^%1\r\n.*2-1")
        self.assertEqual(self.second.ask("XPENDING", self.there, "group")[0], 1)
        streams = self.first.ask("XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", *self.keys, 0, "$", "+")
        self.assertEqual([key for key, _ in streams], [self.here, self.third])

    def test_client_unblock_and_pipelined_commands(self):
        client = self.block("BLPOP", *self.keys, 0, before=[("CLIENT", "SETNAME", "blocked")])
        client.send("PING")
        line, = (line for line in self.first.ask("CLIENT", "LIST").split(b"\n") if b"name=blocked" in line)
        self.assertEqual(self.first.ask("CLIENT", "UNBLOCK", line.split()[0][3:], "ERROR"), 1)
        self.assertRegex(client.read().value, b"^UNBLOCKED")
        self.assertEqual(client.read().plain(), b"PONG")

    def test_an_idempotency_key_covers_the_pop(self):
        request = [("CLIENT", "ONCE", new_id()), ("BLPOP", *self.keys, 0)]
        client = self.block(*request[1], before=request[:1])
        self.second.ask("RPUSH", self.there, "a", "b")
        self.assertEqual(client.read().plain(), [self.there, b"a"])
        self.assertEqual(pipeline(self.first, request)[1].plain(), [self.there, b"a"])

    def test_a_retry_replaces_the_attempt_that_still_waits(self):
        request = [("CLIENT", "ONCE", new_id()), ("BLPOP", *self.keys, 0)]
        earlier = self.block(*request[1], before=request[:1])
        self.first.ask(*request[0])
        self.first.send(*request[1])
        self.assertRegex(earlier.read().value, b"^UNBLOCKED")
        self.second.ask("RPUSH", self.there, "a", "b")
        self.assertEqual(self.first.read().plain(), [self.there, b"a"])

    def test_a_pop_with_an_idempotency_key_follows_its_first_key(self):
        request = [("CLIENT", "ONCE", new_id()), ("BLPOP", self.here, self.third, 0)]
        earlier = self.block(*request[1], before=request[:1])
        self.cluster.move(self.here, 1)
        self.last.ask("RPUSH", self.third, "a", "b")
        self.assertRegex(earlier.read().value, b"^INDOUBT")
        self.assertEqual(pipeline(self.second, request)[1].plain(), [self.third, b"a"])

    def test_limits_on_writes_do_not_end_a_wait(self):
        first, second = (self.block("BLPOP", *self.keys, 0) for _ in range(2))
        self.first.ask("CONFIG", "SET", "min-replicas-to-write", 1)
        self.addCleanup(self.first.ask, "CONFIG", "SET", "min-replicas-to-write", 0)
        first.close()  # which makes the second client renew its wait
        wait_for(lambda: self.blocked_count() == 1, "closed client")
        self.first.ask("CONFIG", "SET", "min-replicas-to-write", 0)
        self.second.ask("RPUSH", self.there, "element")
        self.assertEqual(second.read().plain(), [self.there, b"element"])

    def test_a_slow_reader_holds_up_nobody(self):
        slow = self.block("BLPOP", *self.keys, 0, before=[("CLIENT", "TRACKING", "ON", "BCAST")], protocol=3)
        client = self.block("BLPOP", *self.keys, 0)
        for number in range(20):  # each invalidation repeats the key's name
            self.first.ask("SET", b"{%s}%d" % (self.here, number) + b"x" * (1 << 20), "", "PX", 1000)
        self.second.ask("RPUSH", self.there, "a", "b")
        self.assertEqual(client.read().plain(), [self.there, b"a"])
        while (reply := slow.read()).raw.startswith(b">"):
            pass
        self.assertEqual(reply.plain(), [self.there, b"b"])

    def test_a_client_stays_blocked_while_its_keys_move(self):
        client = self.block("BLPOP", self.here, self.there, 0)
        self.cluster.move(self.there, 2)
        self.cluster.move(self.here, 1)
        self.last.ask("RPUSH", self.there, "element")
        self.assertEqual(client.read().plain(), [self.there, b"element"])


class Failover(unittest.TestCase):
    def test_blocked_clients_outlast_changes_of_leader(self):
        cluster = self.enterContext(Movable(2, 2))
        here, there = cluster.new_key(0), cluster.new_key(1)

        def block(node):
            client, observer = (self.enterContext(node.connect(timeout=20)) for _ in range(2))
            count = observer.info("clients")["blocked_clients"]
            client.send("BLPOP", here, there, 0)
            wait_for(lambda: observer.info("clients")["blocked_clients"] != count, "blocked client")
            return client

        def change_leader(group):
            follower, = (node for node in group if node is not cluster.leader(group))
            ask(follower, "CLUSTER", "FAILOVER")
            return cluster.leader([follower])

        served, *redirected = [block(cluster.leaders()[0]) for _ in range(3)]
        ask(change_leader(cluster.groups[1]), "RPUSH", there, "element")
        self.assertEqual(served.read().plain(), [there, b"element"])
        leader = change_leader(cluster.groups[0])
        self.assertEqual([redirect_in([client.read()]) for client in redirected], [leader.port] * 2)

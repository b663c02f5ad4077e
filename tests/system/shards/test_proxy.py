"""Plain clients at the proxy port of a sharded cluster."""

import itertools
import random
import signal
import socket
import threading
import unittest

from cluster import wait_for
from resp import Connection, command
from shards.routing import Movable, new_id, pipeline, plain, transaction
from shards.sharded import ask

OPTIONS = ("--appendfsync", "no")


def plain_replies(connection, commands):
    return [plain(reply) for reply in pipeline(connection, commands)]


def blocked_clients(node):
    with node.connect() as connection:
        return int(connection.info("clients")["blocked_clients"])


class ThreeShards(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, 1, OPTIONS, proxy=True))

    def setUp(self):
        self.keys = [self.cluster.new_key(position) for position in range(3)]

    def connect(self, position=1, protocol=2):
        return self.enterContext(Connection(self.cluster.nodes[position].proxy_port, protocol=protocol))

    def configure(self, name, value, default):
        for node in self.cluster.nodes:
            ask(node, "CONFIG", "SET", name, value)
            self.addCleanup(ask, node, "CONFIG", "SET", name, default)

    def transactions_run(self):
        with self.cluster.nodes[0].connect() as connection:
            return int(connection.info("commandstats").get("cmdstat_multi", "calls=0,").split(",")[0][6:])

    def test_a_mixed_pipeline_is_batched_and_keeps_each_reply(self):
        client, before = self.connect(), self.transactions_run()
        replies = pipeline(client, [words for key in self.keys * 100 for words in (("INCR", key), ("LPOP", key))])
        self.assertEqual([reply.value for reply in replies[::2]], [b"%d" % (i // 3 + 1) for i in range(300)])
        self.assertTrue(all(reply.value.startswith(b"WRONGTYPE") for reply in replies[1::2]))
        self.assertGreater(self.transactions_run(), before)

    def test_users_who_may_not_run_a_batch(self):
        for rules in ("-multi", "~*"), ("-exec", "~*"), ("~" + self.keys[0].decode(), "~" + self.keys[1].decode()):
            admin, client = self.connect(), self.connect()
            admin.ask("ACL", "SETUSER", "app", "reset", "on", ">secret", "+@all", *rules)
            admin.ask("DEL", *self.keys)
            client.ask("AUTH", "app", "secret")
            replies = [reply.value[:6] for reply in pipeline(client, [("INCR", key) for key in self.keys * 20])]
            expected = [b"NOPERM" if i % 3 == 2 and "~*" not in rules else b"%d" % (i // 3 + 1) for i in range(60)]
            self.assertEqual(replies, expected)

    def test_order_within_each_shard(self):
        self.configure("proxy-pipeline-order", "shard", "all")
        client = self.connect()

        def is_in_force():
            before = self.transactions_run()
            pipeline(client, [("GET", key) for key in self.keys * 20])
            return self.transactions_run() == before
        wait_for(is_in_force, "new setting")
        for number in range(1, 10):
            self.cluster.move(self.keys[0], number % 3)
            replies = plain_replies(client, [*(("INCR", key) for key in self.keys * 10), ("MGET", *self.keys)])
            self.assertEqual(replies, [*(10 * number - 9 + i // 3 for i in range(30)), [b"%d" % (10 * number)] * 3])

    def test_no_script_overtakes_one_whose_slot_moves_while_both_are_pending(self):
        client, moving, staying = self.connect(), self.keys[0], self.cluster.new_key(0)
        calls = [("EVAL", "return redis.call('INCR', KEYS[1])", 1, key) for key in (moving, staying) * 500]
        for number in range(3):
            client.send_raw(b"".join(command(*words) for words in calls))
            replies = [client.read()]
            self.cluster.move(moving, 1)
            replies += [client.read() for _ in calls[1:]]
            self.assertEqual([plain(reply) for reply in replies], [500 * number + 1 + i // 2 for i in range(1000)])
            self.cluster.move(moving, 0)

    def test_a_transaction_goes_to_the_shard_of_its_first_key(self):
        client, script = self.connect(), "return redis.call('INCR', '{' .. KEYS[1] .. '}undeclared')"
        for key in self.keys:
            once = ("CLIENT", "ONCE", new_id())
            for _ in range(2):
                replies = [client.ask(*words) for words in transaction(once, ("EVAL", script, 1, key))]
                self.assertEqual(replies, [b"OK", b"QUEUED", b"QUEUED", [b"OK", 1]])
            once = ("CLIENT", "ONCE", new_id())
            self.assertEqual([client.ask(*words) for words in (once, ("INCR", key)) * 2], [b"OK", 1] * 2)

    def test_evalsha_finds_a_script_that_ran_on_another_shard(self):
        client, script = self.connect(), "return KEYS[1] -- only sent with EVAL"
        client.ask("EVAL", script, 1, self.keys[0])
        sha = client.ask("EVAL", "return redis.sha1hex(ARGV[1])", 0, script)
        self.assertEqual(plain_replies(client, [("EVALSHA", sha, 1, key) for key in self.keys]), self.keys)

    def test_scan_misses_no_key_while_slots_move(self):
        client, rng = self.connect(), random.Random(1)
        client.ask("SELECT", 5)
        keys = [b"scanned:%d" % number for number in range(300)]
        pipeline(client, [("SET", key, 1) for key in keys])
        seen, cursor = [], None
        while cursor != b"0":
            cursor, page = client.ask("SCAN", cursor or 0, "COUNT", 7)
            seen += page
            self.cluster.move(rng.choice(keys), rng.randrange(3))
        self.assertEqual(sorted(seen), sorted(keys))

    def test_a_blocked_client_follows_its_key(self):
        waiter, reader, client, (queue, stream, _) = self.connect(), self.connect(), self.connect(2), self.keys
        client.ask("XADD", stream, "1-1", "old", "entry")
        waiter.send("BLPOP", queue, 0)
        reader.send("XREAD", "BLOCK", 0, "STREAMS", stream, "$")
        wait_for(lambda: sum(map(blocked_clients, self.cluster.nodes)) == 2, "blocked clients")
        for key in queue, stream:
            self.cluster.move(key, 2)
        pipeline(client, [("RPUSH", queue, "job"), ("XADD", stream, "2-2", "new", "entry")])
        self.assertEqual(waiter.read().plain(), [queue, b"job"])
        self.assertEqual(reader.read().plain(), [[stream, [[b"2-2", [b"new", b"entry"]]]]])

    def test_a_blocked_client_that_leaves_pops_nothing(self):
        with Connection(self.cluster.nodes[1].proxy_port) as waiter:
            waiter.send("BLPOP", self.keys[2], 0)
            wait_for(lambda: blocked_clients(self.cluster.nodes[2]), "blocked client")
        wait_for(lambda: not blocked_clients(self.cluster.nodes[2]), "end of the wait")
        commands = [("RPUSH", self.keys[2], "job"), ("LLEN", self.keys[2])]
        self.assertEqual(plain_replies(self.connect(), commands), [1, 1])

    def test_requests_before_a_half_close_are_answered(self):
        client = self.connect()
        client.send_raw(b"".join(command("INCR", key) for key in self.keys * 50))
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual([client.read().plain() for _ in range(150)][-3:], [50] * 3)
        self.assertTrue(client.at_end())

    def test_a_pop_before_a_half_close_follows_its_key(self):
        for position in 0, 1, 2, 0:
            client, queue = self.connect(), self.keys[2]
            client.ask("RPUSH", queue, "job")
            self.cluster.move(queue, position)
            client.send("BLPOP", queue, 0)
            client.socket.shutdown(socket.SHUT_WR)
            self.assertEqual(client.read().plain(), [queue, b"job"])
            self.assertTrue(client.at_end())

    def test_exec_with_an_argument_ends_a_watch(self):
        client = self.connect()
        for key in self.keys:
            replies = pipeline(client, [("WATCH", key), ("EXEC", "now"), ("SET", key, 1), *transaction(("INCR", key))])
            self.assertEqual(replies[-1].plain(), [2])

    def test_a_client_that_deletes_its_own_user_gets_the_reply(self):
        for port in (port for node in self.cluster.nodes for port in (node.port, node.proxy_port)):
            with Connection(port) as client:
                client.ask("ACL", "SETUSER", "leaving", "on", ">secret", "+@all", "~*")
                client.ask("AUTH", "leaving", "secret")
                for key in self.keys:
                    client.call("GET", key)
                self.assertEqual(client.ask("ACL", "DELUSER", "leaving"), 1)
                self.assertTrue(client.at_end())

    def test_each_message_and_keyspace_event_arrives_once(self):
        subscriber, client = self.connect(2), self.connect()
        self.configure("notify-keyspace-events", "", "")
        client.ask("CONFIG", "SET", "notify-keyspace-events", "E$")
        subscriber.ask("PSUBSCRIBE", "*")
        self.assertEqual(client.ask("PUBLISH", "news", "hello"), 1)
        client.ask("MSET", *(word for key in self.keys for word in (key, 1)))
        self.assertCountEqual([subscriber.read().plain()[3] for _ in range(4)], [b"hello", *self.keys])
        self.assertEqual(subscriber.ask("PUNSUBSCRIBE"), [b"punsubscribe", b"*", 0])
        client.ask("SET", self.keys[1], 2)
        self.assertEqual(subscriber.ask("GET", self.keys[1]), b"2")

    def test_no_message_follows_the_end_of_a_subscription(self):
        subscriber, publisher = self.connect(), self.connect(0)
        for _ in range(30):
            subscriber.ask("SUBSCRIBE", "busy")
            publisher.send_raw(command("PUBLISH", "busy", "x") * 200)
            subscriber.read()
            subscriber.send("UNSUBSCRIBE")
            while subscriber.read().plain()[0] != b"unsubscribe":
                pass
            self.assertEqual(subscriber.ask("ECHO", "next"), b"next")
            self.assertTrue(all(not publisher.read().is_error for _ in range(200)))

    def test_messages_do_not_hold_up_a_subscription_on_a_slow_shard(self):
        subscriber, publisher, slow = self.connect(0), self.connect(0), self.cluster.nodes[2]
        slow.signal(signal.SIGSTOP)
        try:
            subscriber.send("PSUBSCRIBE", "*")
            wait_for(lambda: publisher.ask("PUBSUB", "NUMPAT") == 1, "subscription")
            for _ in range(3):
                publisher.ask("PUBLISH", "large", b"x" * 1_000_000)
        finally:
            slow.signal(signal.SIGCONT)
        self.assertEqual([subscriber.read().plain()[0] for _ in range(4)], [b"psubscribe"] + [b"pmessage"] * 3)

    def test_a_client_has_one_id_on_all_shards(self):
        operator = self.connect()
        for _ in range(10):
            client = self.connect()
            client.send_raw(command("GET", self.keys[2]) + command("CLIENT", "ID") + command("BLPOP", self.keys[2], 0))
            client.read()
            number = client.read().plain()
            wait_for(lambda: operator.ask("CLIENT", "UNBLOCK", number) == 1, "blocked client")
            self.assertIsNone(client.read().plain())

    def test_a_transaction_that_is_too_long_to_repeat(self):
        client, value = self.connect(), b"x" * 900_000
        client.ask("MULTI")
        for _ in range(20):
            client.ask("SET", self.keys[2], value)
        self.assertEqual(client.ask("EXEC"), [b"OK"] * 20)

    def test_invalidations_come_from_every_shard(self):
        tracker, receiver, redirecting, writer = (self.connect(protocol=protocol) for protocol in (3, 2, 2, 2))
        receiver_id = receiver.ask("CLIENT", "ID")
        receiver.ask("SUBSCRIBE", "__redis__:invalidate")
        tracker.ask("CLIENT", "TRACKING", "ON")
        redirecting.ask("CLIENT", "TRACKING", "ON", "REDIRECT", receiver_id)
        for key in self.keys:
            for reader in tracker, redirecting:
                self.assertIsNone(reader.ask("GET", key))
            writer.ask("SET", key, 1)
            self.assertEqual(tracker.read().plain(), [b"invalidate", [key]])
            self.assertEqual(receiver.read().plain()[2], [key])

    def test_reads_of_a_transaction_across_shards_are_invalidated(self):
        for options, before in ((), ()), (("OPTIN",), (("CLIENT", "CACHING", "YES"),)):
            tracker = self.connect(protocol=3)
            for key in self.keys:
                tracker.ask("SET", key, 0)
            tracker.ask("CLIENT", "TRACKING", "ON", *options)
            replies = plain_replies(tracker, [*before, *transaction(*(("EXISTS", key) for key in self.keys))])
            self.assertEqual(replies[-1], [1, 1, 1])
            for key in self.keys:
                self.connect().ask("SET", key, 1)
            self.assertCountEqual([tracker.read().plain() for _ in self.keys],
                                  [[b"invalidate", [key]] for key in self.keys])

    def test_client_kill_reaches_a_client_of_another_proxy(self):
        victim = self.connect(2)
        self.assertEqual(self.connect(0).ask("CLIENT", "KILL", "ID", victim.ask("CLIENT", "ID")), 1)
        self.assertTrue(victim.at_end())

    def test_large_and_malformed_requests(self):
        client, value = self.connect(), random.Random(1).randbytes(3 << 20)
        for key in self.keys:
            client.ask("SET", key, value)
            script = "return #ARGV[1] + redis.call('STRLEN', KEYS[1])"
            self.assertEqual(client.ask("EVAL", script, 1, key, value), 6 << 20)
            self.assertEqual(client.ask("GET", key), value)
        for text in b"*2\r\n$3\r\nGET\r\n$x\r\n", b"*2\r\n$3\r\nGET\r\n$9999999999\r\n":
            client = self.connect()
            client.send_raw(command("STRLEN", self.keys[2]) + text)
            self.assertEqual(client.read().plain(), len(value))
            self.assertEqual(client.read().value, b"ERR Protocol error: invalid bulk length")
            self.assertTrue(client.at_end())

    def test_the_idle_timeout_counts_requests_to_any_shard(self):
        self.configure("timeout", 1, 0)
        busy, idle = self.connect(), self.connect()
        pipeline(busy, [("GET", key) for key in self.keys])
        idle.ask("GET", self.keys[0])
        closed = threading.Thread(target=idle.at_end)
        closed.start()
        wait_for(lambda: busy.ask("INCR", self.keys[2]) and not closed.is_alive(), "end of the idle client")
        self.assertEqual(busy.ask("EXISTS", *self.keys), 1)

    def test_replication_is_refused(self):
        self.assertIn(b"cannot replicate several shards", self.connect().call("PSYNC", "?", -1).value)


class Writer(threading.Thread):
    """Sets each key in turn to the round's number, in pipelines. A key can never be ahead of the one before it."""

    def __init__(self, port, keys):
        super().__init__(daemon=True)
        self.client, self.keys = Connection(port), keys
        self.stopping, self.rounds, self.errors, self.failure = False, 0, [], None

    def run(self):
        rng = random.Random(1)
        try:
            with self.client:
                while not self.stopping:
                    self.write(rng.choice((1, 1, 20)))
        except Exception as error:
            self.failure = error

    def write(self, rounds):
        commands = [words for number in range(self.rounds + 1, self.rounds + 1 + rounds) for key in self.keys
                    for words in (("SET", key, number), ("GET", key))]
        replies = pipeline(self.client, commands)
        for (_, _, number), written, read in zip(commands[::2], replies[::2], replies[1::2]):
            if written.is_error or read.is_error:
                self.errors.append((written.value, read.value))
            elif read.value != b"%d" % number:
                raise AssertionError(f"read {read.value} after writing {number}")
        self.rounds += rounds


class Changes(unittest.TestCase):
    def start_writer(self, node):
        self.writer = Writer(node.proxy_port, [b"ordered:%d" % number for number in range(6)])
        self.writer.start()
        self.addCleanup(self.stop_writer)

    def stop_writer(self):
        self.writer.stopping = True
        self.writer.join()
        self.assertIsNone(self.writer.failure)

    def check_order(self, reader):
        values = [int(value or 0) for value in reader.ask("MGET", *self.writer.keys)]
        self.assertEqual(values, sorted(values, reverse=True))

    def await_progress(self):
        rounds = self.writer.rounds + 25
        wait_for(lambda: self.writer.rounds > rounds or self.writer.failure, "more writes", 60)

    def test_clients_stay_connected_while_a_cluster_grows_and_shrinks(self):
        cluster = self.enterContext(Movable(0, 1, (*OPTIONS, "--notify-keyspace-events", "El"), proxy=True))
        node, = cluster.start_group()
        reader, waiter, subscriber, queuing = (self.enterContext(Connection(node.proxy_port)) for _ in range(4))
        subscriber.ask("SUBSCRIBE", "__keyevent@0__:rpush")
        waiter.send("BLPOP", "queue", 0)
        pipeline(queuing, [("MULTI",), ("RPUSH", "queue", "job")])
        self.start_writer(node)
        for _ in range(2):
            cluster.add_shard()
        for weights in (1, 1, 1), (0, 1, 1):
            ask(node, "CLUSTER", "REBALANCE", "WEIGHT", *itertools.chain(*zip(map(cluster.name, range(3)), weights)))
            wait_for(lambda: self.check_order(reader) or b"slots_moving:0" in ask(node, "CLUSTER", "INFO"), "moves", 60)
            self.await_progress()
        self.assertEqual(queuing.ask("EXEC"), [1])
        self.assertEqual(waiter.read().plain(), [b"queue", b"job"])
        self.assertEqual(subscriber.read().plain()[2], b"queue")
        ask(node, "CLUSTER", "REBALANCE", "WEIGHT", cluster.name(1), 0, cluster.name(2), 0)
        cluster.wait_until_moved()
        for position in 2, 1:
            ask(node, "CLUSTER", "FORGET", cluster.name(position))
            cluster.groups[position][0].kill()
            self.await_progress()
        self.check_order(reader)
        self.assertEqual(self.writer.errors, [])

    def test_a_client_outlasts_the_leaders_of_all_shards(self):
        cluster = self.enterContext(Movable(2, 3, OPTIONS, short_timeout=True, proxy=True))
        node, = cluster.add_shard()
        self.start_writer(node)
        for group, number in zip(cluster.groups, (signal.SIGKILL, signal.SIGSTOP)):
            self.await_progress()
            cluster.fail_leader(group, number)
        self.await_progress()
        for pair in self.writer.errors:
            self.assertTrue(any(value.startswith((b"INDOUBT", b"CLUSTERDOWN", b"TRYAGAIN")) for value in pair), pair)

    def test_a_shard_that_is_down_fails_only_its_own_keys(self):
        cluster = self.enterContext(Movable(3, 1, OPTIONS, proxy=True))
        keys = [cluster.new_key(position) for position in range(3)]
        client = self.enterContext(Connection(cluster.nodes[1].proxy_port))
        client.ask("MSET", *(word for key in keys for word in (key, 1)))
        cluster.nodes[2].kill()
        client.ask("CLIENT", "SETNAME", "survivor")
        replies = pipeline(client, [("GET", key) for key in keys])
        self.assertEqual([reply.value[:11] for reply in replies], [b"1", b"1", b"CLUSTERDOWN"])
        cluster.nodes[2].start()
        wait_for(lambda: client.call("GET", keys[2]).value == b"1", "restarted shard")

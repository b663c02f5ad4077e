"""Publishers and subscribers at a standalone proxy, while nodes fail. Each subscriber must get each message once, in
the order of its publisher. REDRAFT_SEED seeds the requests and the moments of the faults."""

import collections
import concurrent.futures
import itertools
import random
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

from cluster import Cluster, RedisServer, StandaloneProxy, free_ports, wait_for
from faults.proxy import CuttableCluster
from released.test_released import PREVIOUS, unpack_server
from resp import Closed, command
from sessions.clients import SEED
from sessions.failures import KILL, PARTITION, PAUSE, TERMINATE, fail_leader, leader_of, transfer, wait_until_whole
from shards.routing import Movable, pipeline, transaction
from shards.sharded import ask
from tls.certificates import Authority, SecureConnection

EVENTS = ("--notify-keyspace-events", "E$")
SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', ARGV[1], ARGV[2])"
TRANSFER = "CLUSTER FAILOVER"


def last_index(node):
    with node.connect() as connection:
        return int(connection.info("raft")["raft_commit_index"])


def backlog_bytes(node):
    with node.connect() as connection:
        return int(connection.info("memory")["mem_pubsub_backlog"])


def next_text(subscriber):
    return subscriber.read().plain()[-1]


class Traffic:
    """Three publishers use every form of PUBLISH until the block ends, and four kinds of subscriber listen."""

    def __init__(self, connect):
        self.connect, self.stops, self.sent = connect, threading.Event(), collections.Counter()
        self.keys = [set() for _ in range(3)]
        self.subscriptions = [[("SUBSCRIBE", "news")], [("HELLO", 3), ("PSUBSCRIBE", "n*", "ne*")],
                              [("SSUBSCRIBE", "{s}news")], [("SUBSCRIBE", "__keyevent@0__:set")]]
        self.received = [collections.defaultdict(list) for _ in self.subscriptions]

    def __enter__(self):
        self.pool = concurrent.futures.ThreadPoolExecutor(8)
        self.subscribers = [self.connect() for _ in self.subscriptions]
        for subscriber, requests in zip(self.subscribers, self.subscriptions):
            pipeline(subscriber, requests)
        self.subscribers[1].read()  # the second pattern
        self.listeners = [self.pool.submit(self.listen, *pair) for pair in zip(self.subscribers, self.received)]
        self.publishers = [self.pool.submit(self.publish, number) for number in range(3)]
        return self

    def __exit__(self, kind, *_):
        self.stops.set()
        try:
            if kind is None:
                self.check()
        finally:
            for subscriber in self.subscribers:
                subscriber.socket.shutdown(socket.SHUT_RDWR)
            self.pool.shutdown()
            for subscriber in self.subscribers:
                subscriber.close()

    def raise_failures(self):
        for ended in filter(concurrent.futures.Future.done, self.publishers + self.listeners):
            ended.result()

    def advance(self):
        """Returns when every publisher has got further replies."""
        def has_advanced():
            self.raise_failures()
            return all(self.sent[number, "news"] > before[number, "news"] + 20 for number in range(3))
        before = self.sent.copy()
        wait_for(has_advanced, "progress of the publishers", 60)

    def publish(self, number):
        rng, names = random.Random(SEED + number), itertools.count()

        def text(channel):
            self.sent[number, channel] += 1
            return f"{number} {self.sent[number, channel]} " + "x" * rng.choice((0,) * 50 + (100_000,))

        def write():
            self.keys[number].add(key := b"{%d}%d:%d" % (rng.randrange(20), number, next(names)))
            return "SET", key, 1

        def script():
            return "EVAL", SCRIPT, 1, f"{{{rng.randrange(20)}}}count", "news", text("news")
        forms = (lambda: [("PUBLISH", "news", text("news"))], lambda: [("SPUBLISH", "{s}news", text("{s}news"))],
                 lambda: [script()], lambda: transaction(write(), ("PUBLISH", "news", text("news"))),
                 lambda: transaction(write(), script()), lambda: [write()])
        with self.connect() as connection:
            while not self.stops.wait(0.002):  # paces the load
                requests = [request for _ in range(rng.randint(1, 4)) for request in rng.choice(forms)()]
                for request, reply in zip(requests, pipeline(connection, requests)):
                    assert not reply.is_error, (request[0], reply)

    @staticmethod
    def listen(subscriber, received):
        while True:
            message = subscriber.read().plain()
            received[message[1]].append(message[-1][:40])

    def check(self):
        for publisher in self.publishers:
            publisher.result()
        channels, patterns, shard_channels, events = self.received
        keys = sorted(set().union(*self.keys))
        with self.connect() as connection:
            pipeline(connection, [("PUBLISH", "news", "end"), ("SPUBLISH", "{s}news", "end")])
        lists = channels[b"news"], patterns[b"n*"], patterns[b"ne*"], shard_channels[b"{s}news"]

        def has_all():
            self.raise_failures()
            return all(texts[-1:] == [b"end"] for texts in lists) and len(events[b"__keyevent@0__:set"]) >= len(keys)
        wait_for(has_all, "last messages")
        assert lists[0] == lists[1] == lists[2], "the subscribers differ"
        for number, (channel, texts) in itertools.product(range(3), (("news", lists[0]), ("{s}news", lists[3]))):
            got = [int(text.split()[1]) for text in texts[:-1] if int(text.split()[0]) == number]
            assert got == list(range(1, self.sent[number, channel] + 1)), (number, channel, got)
        assert sorted(events[b"__keyevent@0__:set"]) == keys, "an event is missing or repeated"


class Faults(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(SEED)

    def survive(self, traffic, cluster, group, fault):
        time.sleep(self.rng.uniform(0.01, 0.1))  # varies the moment of the fault
        if fault == TRANSFER:
            leader = leader_of(group)
            transfer(group, self.rng.choice([node for node in group if node is not leader]))
        else:
            fail_leader(cluster, group, None, fault)
        traffic.advance()
        wait_until_whole(group)

    def test_every_kind_of_fault_is_a_pause(self):
        cluster = self.enterContext(CuttableCluster(options=EVENTS))
        proxy = self.enterContext(StandaloneProxy([leader_of(cluster.nodes)]))
        with Traffic(proxy.connect) as traffic:
            for fault in (KILL, TRANSFER, PAUSE, TRANSFER, PARTITION, TERMINATE, TRANSFER):
                self.survive(traffic, cluster, cluster.nodes, fault)

    def test_three_shards_with_slot_moves(self):
        cluster = self.enterContext(Movable(3, 3, ("--leader-spread", "no", *EVENTS), short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(cluster.groups[2][:1]))
        with Traffic(proxy.connect) as traffic:
            for group, fault in zip(itertools.cycle(cluster.groups), (KILL, PAUSE, TERMINATE, PAUSE, KILL, TRANSFER)):
                tag = f"{{{self.rng.randrange(20)}}}"
                cluster.move(tag, (cluster.position_of(tag) + 1) % 3)
                self.survive(traffic, cluster, group, fault)
                cluster.wait_agreed()

    def test_all_nodes_crash_at_once(self):
        cluster = self.enterContext(Cluster(options=EVENTS, short_timeout=True))
        with Traffic(self.enterContext(StandaloneProxy(cluster.nodes)).connect) as traffic:
            traffic.advance()
            for node in cluster.nodes:
                node.kill()
            cluster.start()
            traffic.advance()

    def test_with_tls_snapshots_and_eviction(self):
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory())))
        authority.sign("server")
        options = (*authority.server_options(), "--tls-auth-clients", "optional")
        cluster = Cluster(options=(*EVENTS, *options, "--snapshot-log-entries", 200, "--maxmemory", "20mb",
                                   "--maxmemory-policy", "allkeys-random"), short_timeout=True)
        own, *ports = free_ports(4)
        for node, port in zip(cluster.nodes, ports):
            node.command += ["--tls-port", str(port)]
        self.enterContext(cluster)
        with cluster.connect() as connection:
            pipeline(connection, [("SET", number, "x" * 10_000) for number in range(2500)])
        self.enterContext(StandaloneProxy(ports, "--tls-cluster", "yes", "--tls-port", own, *options))
        with Traffic(lambda: SecureConnection(own, authority.context())) as traffic:
            for fault in (TRANSFER, KILL):
                self.survive(traffic, cluster, cluster.nodes, fault)


class OneSubscriber(unittest.TestCase):
    def start(self, cluster, channel="news"):
        self.cluster = self.enterContext(cluster)
        self.proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        self.subscriber, self.publisher = (self.enterContext(self.proxy.connect()) for _ in range(2))
        self.subscriber.ask("SUBSCRIBE", channel)

    def assert_delivers(self, text):
        self.assertEqual(self.publisher.ask("PUBLISH", "news", text), 1)
        self.assertEqual(next_text(self.subscriber), text)


class Backlog(OneSubscriber):
    def fall_behind(self, *options):
        """Publishes 20 MB that the subscriber does not read, and crashes the leader that holds most of it."""
        self.start(Cluster(options=("--client-output-buffer-limit", "pubsub 0 0 0", *options), short_timeout=True))
        self.subscriber.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        texts = [b"%d " % number + b"x" * 10_000 for number in range(2000)]
        pipeline(self.publisher, [("PUBLISH", "news", text) for text in texts])
        fail_leader(self.cluster, self.cluster.nodes, None, KILL)
        return texts

    def test_a_lagging_subscriber_gets_the_rest_from_the_next_leader(self):
        for text in self.fall_behind():
            self.assertEqual(next_text(self.subscriber), text)
        self.assertEqual(self.subscriber.ask("PING"), [b"pong", b""])
        self.assertGreater(backlog_bytes(leader_of(self.cluster.nodes)), 20_000_000)

    def test_a_subscriber_beyond_the_backlog_is_closed_without_a_gap(self):
        texts = self.fall_behind("--pubsub-backlog-size", "1mb")
        with self.assertRaises(Closed):
            for text in texts:
                self.assertEqual(next_text(self.subscriber), text)
        self.assertLessEqual(backlog_bytes(leader_of(self.cluster.nodes)), 1 << 20)
        self.assertIn("pubsub-backlog-size", self.cluster.log_tails())
        wait_for(lambda: any(count for name, count in self.proxy.metrics().items() if "missed_message" in name),
                 "the metric")

    def test_a_quiet_subscriber_stays_while_others_fill_the_backlog(self):
        self.start(Cluster(options=("--pubsub-backlog-size", "1mb"), short_timeout=True))
        pipeline(self.publisher, [("PUBLISH", "other", "x" * 10_000)] * 500)
        self.subscriber.ask("PING")
        fail_leader(self.cluster, self.cluster.nodes, None, KILL)
        self.assert_delivers(b"first")

    def test_the_reply_counts_a_subscriber_that_has_not_returned_yet(self):
        self.start(Cluster(short_timeout=True))
        other = self.enterContext(StandaloneProxy(self.cluster.nodes))
        publisher = self.enterContext(other.connect())
        wait_for(lambda: self.publisher.ask("PUBSUB", "NUMPAT") == 0, "end of the first term's wait")
        self.assert_delivers(b"first")
        leader = self.cluster.wait_leader()
        self.proxy.signal(signal.SIGSTOP)
        leader.signal(signal.SIGSTOP)
        publisher.send("PUBLISH", "news", "second")
        leader.kill()
        self.assertEqual(publisher.read().plain(), 1)
        self.proxy.signal(signal.SIGCONT)
        self.assertEqual(next_text(self.subscriber), b"second")

    def test_a_restart_delivers_no_old_message(self):
        self.start(Cluster(1))
        node, = self.cluster.nodes
        self.assert_delivers(b"old")
        node.kill()
        newcomer = self.enterContext(self.proxy.connect())
        newcomer.send("SUBSCRIBE", "news")
        node.start()
        self.assertEqual(newcomer.read().plain(), [b"subscribe", b"news", 1])
        self.publisher.ask("PUBLISH", "news", "new")
        self.assertEqual([next_text(self.subscriber), next_text(newcomer)], [b"new", b"new"])

    def test_an_expired_key_in_import_mode_does_not_hold_a_subscriber(self):
        self.start(Cluster(options=("--notify-keyspace-events", "Ex"), short_timeout=True))
        self.publisher.ask("CONFIG", "SET", "import-mode", "yes")
        self.publisher.ask("SET", "key", 1, "PX", 1)
        fail_leader(self.cluster, self.cluster.nodes, None, KILL)
        self.assert_delivers(b"first")

    def test_an_expiry_is_announced_at_most_once(self):
        self.start(Cluster(options=("--notify-keyspace-events", "Ex"), short_timeout=True), "__keyevent@0__:expired")
        for number in range(5):
            self.publisher.ask("SET", number, 1, "PX", 1)
            self.assertEqual(next_text(self.subscriber), b"%d" % number)
            fail_leader(self.cluster, self.cluster.nodes, None, KILL)
            self.assertEqual(self.subscriber.ask("PING"), [b"pong", b""])
            wait_until_whole(self.cluster.nodes)


class ChangingSubscriptions(OneSubscriber):
    def change_after_a_waiting_subscribe(self, key):
        """The changes that follow a confirmation must take effect after the messages that are acknowledged by then."""
        node = self.cluster.nodes[0]
        for number in range(3):
            node.kill()
            self.subscriber.send("SUBSCRIBE", "left")
            node.start()
            self.assertEqual(self.subscriber.read().plain()[:2], [b"subscribe", b"left"])
            with node.connect() as direct:
                pipeline(direct, transaction(("SET", key, number), ("PUBLISH", "left", "kept"),
                                             ("PUBLISH", "joined", "too early")))
            self.subscriber.send_raw(command("UNSUBSCRIBE", "left") + command("SUBSCRIBE", "joined") + command("PING"))
            self.assertEqual([self.subscriber.read().plain()[0] for _ in range(4)],
                             [b"message", b"unsubscribe", b"subscribe", b"pong"])
            self.subscriber.ask("UNSUBSCRIBE", "joined")

    def test_one_shard(self):
        self.start(Cluster(1))
        self.change_after_a_waiting_subscribe("key")

    def test_two_shards(self):
        self.start(Movable(2))
        self.change_after_a_waiting_subscribe(self.cluster.new_key(0))


class WhereWritesAreRefused(OneSubscriber):
    def test_maxmemory_min_replicas_replicaof_and_a_user_who_may_not_write(self):
        self.start(Cluster(1))
        admin = self.enterContext(self.cluster.connect())
        admin.ask("ACL", "SETUSER", "publisher", "on", ">password", "+publish", "&news")
        self.publisher.ask("AUTH", "publisher", "password")
        self.assert_delivers(b"as a user")
        self.assertTrue(self.publisher.call("PUBLISH", "other", 1).value.startswith(b"NOPERM"))
        admin.ask("SET", "key", "x" * 100_000)
        for name, value in (("maxmemory", 1), ("min-replicas-to-write", 2)):
            admin.ask("CONFIG", "SET", name, value)
            self.assertTrue(admin.call("SET", "key", 1).is_error)
            self.assert_delivers(name.encode())
            self.assert_delivers(b"x" * 3_000_000)
            admin.ask("CONFIG", "SET", name, 0)
        admin.ask("FLUSHALL")
        admin.ask("REPLICAOF", "127.0.0.1", self.enterContext(RedisServer()).port)
        self.assertTrue(admin.call("SET", "key", 1).value.startswith(b"READONLY"))
        self.assert_delivers(b"as a replica")

    def test_all_disks_fill_up_and_get_free_space_again(self):
        self.fill_disks(lambda cluster: cluster.nodes)

    def test_the_disks_of_the_followers_fill_up(self):
        self.fill_disks(Cluster.followers)

    def mount_disk(self):
        disk = Path(self.enterContext(tempfile.TemporaryDirectory()))
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=120m", "tmpfs", disk]).returncode != 0:
            self.skipTest("a tmpfs needs root")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        return disk

    def fill_disks(self, choose_nodes):
        disks = [self.mount_disk() for _ in range(3)]
        self.start(Cluster(options=("--log-segment-size", "4mb"), directories=[disk / "data" for disk in disks]))
        reserves = [disk / "data/reserve" for disk in disks]
        wait_for(lambda: all(file.exists() and file.stat().st_size == 16 << 20 for file in reserves), "the reserves")
        fillers = [disks[self.cluster.nodes.index(node)] / "filler" for node in choose_nodes(self.cluster)]
        for filler in fillers:
            subprocess.run(["dd", "if=/dev/zero", f"of={filler}", "bs=64k"], stderr=subprocess.DEVNULL)
        for number in range(400):  # the log would take 40 MB
            self.assert_delivers(b"%d " % number + b"x" * 100_000)
        leader = self.cluster.wait_leader()
        self.assertLess(last_index(leader), 400)
        for filler in fillers:
            filler.unlink()

        def messages_are_logged():
            before = last_index(leader)
            for _ in range(20):
                self.assert_delivers(b"with free space")
            return last_index(leader) >= before + 20

        wait_for(messages_are_logged, "logged messages", 30)


class Relay(OneSubscriber):
    def count_entries(self, connection):
        leader = self.cluster.wait_leader()
        before = last_index(leader)
        for number in range(50):
            connection.ask("PUBLISH", "news", number)
            self.assertEqual(next_text(self.subscriber), b"%d" % number)
        return last_index(leader) - before

    def test_only_a_proxied_publish_is_logged_and_only_by_default(self):
        self.start(Cluster())
        self.assertGreaterEqual(self.count_entries(self.publisher), 50)
        self.assertLess(self.count_entries(self.enterContext(self.cluster.followers()[0].connect())), 10)
        self.publisher.ask("CONFIG", "SET", "proxy-publish", "relay")
        self.assertLess(self.count_entries(self.publisher), 10)
        self.publisher.ask("CONFIG", "SET", "proxy-publish", "log")
        self.assertGreaterEqual(self.count_entries(self.publisher), 50)

    def miss_a_relayed_message(self, mode):
        self.start(Cluster(options=("--proxy-publish", mode), short_timeout=True))
        self.proxy.signal(signal.SIGSTOP)
        fail_leader(self.cluster, self.cluster.nodes, None, KILL)
        ask(leader_of(self.cluster.nodes), "PUBLISH", "news", "missed")
        self.proxy.signal(signal.SIGCONT)

    def test_the_relay_closes_a_subscriber_that_has_missed_a_message(self):
        self.miss_a_relayed_message("relay")
        self.assertRaises(Closed, self.subscriber.read)

    def test_a_message_of_a_main_port_closes_no_subscriber(self):
        self.miss_a_relayed_message("log")
        self.assertEqual(self.subscriber.ask("PING"), [b"pong", b""])

    def test_a_proxy_of_the_last_release_gets_logged_messages(self):
        self.start(Cluster(1))
        old = StandaloneProxy(self.cluster.nodes)
        old.command[0] = str(unpack_server(PREVIOUS, Path(self.enterContext(tempfile.TemporaryDirectory()))))
        subscriber, publisher = (self.enterContext(proxy.connect()) for proxy in [self.enterContext(old)] * 2)
        subscriber.ask("SUBSCRIBE", "news")
        for sender in (publisher, self.publisher):
            self.assertEqual(sender.ask("PUBLISH", "news", "text"), 2)
            self.assertEqual([next_text(subscriber), next_text(self.subscriber)], [b"text", b"text"])


class Shards(OneSubscriber):
    def publish_at(self, position, text):
        key = self.cluster.new_key(position)
        return pipeline(self.publisher, transaction(("INCR", key), ("PUBLISH", "news", text)))[-1].plain()

    def test_every_main_port_gets_a_forwarded_message_once(self):
        self.start(Movable(3))
        direct = [self.enterContext(node.connect()) for node in self.cluster.nodes]
        for subscriber in direct:
            subscriber.ask("SUBSCRIBE", "news")
        for position in (1, 1, 2, 0):
            self.publish_at(position, position)
            for subscriber in (self.subscriber, *direct):
                self.assertEqual(next_text(subscriber), b"%d" % position)

    def test_a_message_waits_in_its_shard_while_the_home_shard_is_down(self):
        self.start(Movable(2, short_timeout=True))
        key, (home,) = self.cluster.new_key(1), self.cluster.groups[0]
        for number in range(4):
            if number == 1:
                home.kill()
            self.assertEqual(self.publisher.ask("EVAL", SCRIPT, 1, key, "news", number), 1)
        home.start()
        self.assertEqual([next_text(self.subscriber) for _ in range(4)], [b"0", b"1", b"2", b"3"])

    def test_a_subscription_that_waits_for_the_home_shard_gets_the_messages_of_that_time(self):
        self.start(Movable(2))
        key, (home,) = self.cluster.new_key(1), self.cluster.groups[0]
        newcomer = self.enterContext(self.proxy.connect())
        newcomer.ask("PING")
        self.publisher.ask("EVAL", SCRIPT, 1, key, "result", "old")
        home.kill()
        self.subscriber.send_raw(command("UNSUBSCRIBE", "other") * 100 + command("SUBSCRIBE", "result"))
        newcomer.send("SUBSCRIBE", "result")
        self.publisher.send("EVAL", SCRIPT, 1, key, "result", "new")
        wait_for(lambda: ask(self.cluster.groups[1][0], "GET", key) == b"2", "script")
        waiting = backlog_bytes(self.cluster.groups[1][0])
        self.proxy.signal(signal.SIGSTOP)
        home.start()
        wait_for(lambda: backlog_bytes(self.cluster.groups[1][0]) < waiting, "empty outbox")
        self.proxy.signal(signal.SIGCONT)
        self.assertEqual([self.subscriber.read().plain()[0] for _ in range(101)][-1], b"subscribe")
        self.assertEqual(newcomer.read().plain()[0], b"subscribe")
        self.assertEqual([next_text(self.subscriber), next_text(newcomer)], [b"new", b"new"])

    def test_a_subscriber_gets_the_events_of_a_shard_that_its_proxy_learns_of_late(self):
        self.start(Movable(2, options=EVENTS), "__keyevent@0__:set")
        key = self.cluster.new_key(1)
        self.proxy.signal(signal.SIGSTOP)
        added, = self.cluster.add_shard()
        self.cluster.move(key, 2)
        ask(added, "SET", key, 1)
        self.proxy.signal(signal.SIGCONT)
        self.assertEqual(next_text(self.subscriber), key)

    def test_a_subscriber_is_closed_if_such_a_shard_has_dropped_its_events(self):
        self.start(Movable(2, options=(*EVENTS, "--pubsub-backlog-size", "64kb")), "__keyevent@0__:set")
        key = self.cluster.new_key(1)
        self.proxy.signal(signal.SIGSTOP)
        added, = self.cluster.add_shard()
        self.cluster.move(key, 2)
        with added.connect() as connection:
            pipeline(connection, [("SET", key, number) for number in range(5000)])
        self.proxy.signal(signal.SIGCONT)
        self.assertRaises(Closed, self.subscriber.read)

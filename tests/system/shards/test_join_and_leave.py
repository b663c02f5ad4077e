"""Commands that concern the whole cluster, while shards join and after a shard has left."""

import itertools
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from cluster import StandaloneProxy, wait_for
from resp import Connection
from shards.routing import Movable, new_id, pipeline, transaction
from shards.sharded import NO_SLOTS, ask, call, node_id
from shards.test_backup import WithTools, address

REMOVED = b"CLUSTERDOWN The shard of this node was removed from the cluster"


def definitions_of(node):
    return sorted(library[1] for library in ask(node, "FUNCTION", "LIST")), sorted(ask(node, "FT._LIST"))


def load_library(number):
    return "FUNCTION", "LOAD", f"#!lua name=lib{number}\nredis.register_function('f{number}', function() end)"


def create_index(number):
    return "FT.CREATE", f"index{number}", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC"


class Joining(unittest.TestCase):
    def keep_defining(self, port, define, undefine, stop):
        """Keeps the number of definitions small, and removes each one late enough that a missed one shows."""
        with Connection(port, timeout=30) as connection:
            for number in itertools.takewhile(lambda _: not stop.is_set(), range(10**6)):
                for words in [define(number)] + [undefine(number - 5)] * (number >= 5):
                    reply = connection.call(*words)
                    while reply.is_error and reply.value.startswith((b"TRYAGAIN", b"CLUSTERDOWN")):
                        reply = connection.call(*words)
                    self.assertFalse(reply.is_error, (words, reply.value))

    def check_joins(self, shards, define, undefine):
        cluster, stop = self.enterContext(Movable(shards, proxy=True)), Event()
        with ThreadPoolExecutor(1) as pool:
            changes = pool.submit(self.keep_defining, cluster.nodes[-1].proxy_port, define, undefine, stop)
            try:
                for _ in range(4):
                    cluster.add_shard()
            finally:
                stop.set()
            changes.result()
        for node in cluster.nodes[1:]:
            self.assertEqual(definitions_of(node), definitions_of(cluster.nodes[0]))

    def test_new_shards_miss_no_change_of_functions(self):
        for shards in 1, 2:
            with self.subTest(shards=shards):
                self.check_joins(shards, load_library, lambda number: ("FUNCTION", "DELETE", f"lib{number}"))

    def test_new_shards_miss_no_change_of_indexes(self):
        for shards in 1, 2:
            with self.subTest(shards=shards):
                self.check_joins(shards, create_index, lambda number: ("FT.DROPINDEX", f"index{number}"))

    def test_a_group_that_waits_to_join_does_not_answer_for_the_cluster(self):
        cluster = self.enterContext(Movable(1, proxy=True))
        first, = cluster.nodes
        ask(first, "SET", "key", 1)
        first.signal(signal.SIGSTOP)
        waiting, = cluster.start_group(1, *NO_SLOTS, "--meet", address(first))
        client = self.enterContext(Connection(waiting.proxy_port))
        for words in ("DBSIZE",), ("FLUSHALL",), ("ACL", "DELUSER", "app"), load_library(0), create_index(0):
            self.assertRegex(client.call(*words).value, b"^CLUSTERDOWN .* not joined", words)
        first.signal(signal.SIGCONT)
        wait_for(lambda: client.call("DBSIZE").value == b"1", "count of the cluster's keys")


class Left(WithTools):
    def test_a_change_at_a_leaving_shard_reaches_all_shards_or_none(self):
        cluster = self.enterContext(Movable(2, proxy=True))
        home, other = cluster.nodes
        leaving, = cluster.add_shard()
        operator, client = self.enterContext(leaving.connect()), self.enterContext(Connection(leaving.proxy_port))
        client.ask(*load_library(0))
        name, index = node_id(leaving), operator.info("raft")["raft_applied_index"]
        home.signal(signal.SIGSTOP)
        operator.send("CLUSTER", "FORGET", name)
        with leaving.connect() as observer:
            wait_for(lambda: observer.info("raft")["raft_applied_index"] != index, "start of the removal")
        client.send(*load_library(1))
        home.signal(signal.SIGCONT)
        self.assertEqual(operator.read().value, b"OK")
        reply = client.read()
        self.assertRegex(reply.value, b"^(CLUSTERDOWN|lib1)")
        expected = [b"lib0"] if reply.is_error else [b"lib0", b"lib1"]
        self.assertEqual([definitions_of(node)[0] for node in (home, other)], [expected, expected])

    def test_a_removed_shard_does_not_answer_for_the_cluster(self):
        cluster = self.enterContext(Movable(3, proxy=True))
        first, _, removed = cluster.nodes
        earlier = self.enterContext(Connection(removed.proxy_port))
        earlier.ask(*create_index(0))
        earlier.ask("HSET", "doc:1", "n", 1)
        writer = self.enterContext(Connection(first.proxy_port))
        for position in 0, 2:
            writer.ask("SET", cluster.new_key(position), 1)
        ask(first, "CLUSTER", "REBALANCE", "WEIGHT", node_id(removed), 0)
        cluster.wait_until_moved()
        ask(first, "CLUSTER", "FORGET", node_id(removed))
        direct, proxied = self.enterContext(removed.connect()), self.enterContext(Connection(removed.proxy_port))
        for connection in earlier, proxied:
            wait_for(lambda: connection.call("SCAN", 0).value == REMOVED, "news of the removal")
        # The token of the last write has gone with its shard, and that of the write before must not replace it.
        wait_for(lambda: writer.ask("CLIENT", "LASTINDEX") == 0, "loss of the token")

        searches = [("FT.SEARCH", "index0", "*"), ("FT.INFO", "index0"), ("FT._LIST",), create_index(1)]
        everything = [*searches, ("DBSIZE",), ("KEYS", "*"), ("SCAN", 0), ("FLUSHALL",), load_library(0),
                      ("PUBLISH", "a", "b"), ("ACL", "DELUSER", "app"), ("CONFIG", "SET", "maxmemory", "1gb")]
        for connection, commands in (direct, searches), (earlier, everything), (proxied, everything):
            for words in commands:
                self.assertEqual(connection.call(*words).value, REMOVED, words)
                self.assertTrue(pipeline(connection, transaction(words))[-1].is_error, words)
        self.assertIn(b"was removed", direct.call("EVAL_RO", "return redis.call('FT._LIST')", 0).value)
        self.assertEqual(direct.call("ACL", "DELUSER", "app").value, REMOVED)
        for tool in "--backup", "--export":
            self.assertIn("was removed", self.tool(tool, address(removed), cluster.directory / "file", status=1))
            self.assertFalse((cluster.directory / "file").exists())
        self.assertEqual(ask(first, "FT.SEARCH", "index0", "*", "NOCONTENT"), [1, b"doc:1"])

        ask(removed, "CLUSTER", "MEET", "127.0.0.1", first.port)
        wait_for(lambda: direct.call("FT.SEARCH", "index0", "*", "NOCONTENT").raw.endswith(b"doc:1\r\n"), "new join")

    def remove_shard(self, cluster, group):
        first = cluster.nodes[0]
        ask(first, "CLUSTER", "REBALANCE", "WEIGHT", node_id(group[0]), 0)
        cluster.wait_until_moved()
        ask(first, "CLUSTER", "FORGET", *map(node_id, group))
        for node in group:
            wait_for(lambda: "was removed" in call(node, "FT._LIST"), "news of the removal")

    def test_the_proxy_ports_of_a_removed_shard_refuse_commands_with_keys(self):
        cluster = self.enterContext(Movable(2, proxy=True))
        group, one, two = cluster.add_shard(3), cluster.new_key(0), cluster.new_key(1)
        earlier = [self.enterContext(Connection(node.proxy_port)) for node in group]
        for connection in earlier:
            connection.ask("MSET", one, 1, two, 2)
        self.remove_shard(cluster, group)

        commands = [("GET", one), ("MGET", one, two), ("INCR", one), ("DEL", one, two), ("BLPOP", "list", 0),
                    ("EVAL", "return redis.call('INCR', KEYS[1])", 1, two), ("SET", one, "x" * (3 << 20))]
        for connection in [self.enterContext(Connection(node.proxy_port)) for node in group] + earlier:
            wait_for(lambda: connection.call("GET", one).value == REMOVED, "news of the removal at the proxy")
            self.assertEqual({reply.value for reply in pipeline(connection, [*commands, ("WATCH", one)])}, {REMOVED})
            for words in commands:
                for request in transaction(words), [("CLIENT", "ONCE", new_id()), words]:
                    self.assertIn(REMOVED, pipeline(connection, request)[-1].value, words[0])
        self.assertEqual(cluster.call("MGET", one, two), [b"1", b"2"])

    def test_a_proxy_that_has_missed_the_removal_finds_the_new_owner(self):
        cluster = self.enterContext(Movable(3, options=("--election-timeout", "60000")))  # the links outlast the pause
        proxy, key = self.enterContext(StandaloneProxy(cluster.groups[0])), cluster.new_key(2)
        client = self.enterContext(proxy.connect())
        client.ask("INCR", key)
        proxy.signal(signal.SIGSTOP)
        self.remove_shard(cluster, cluster.groups[2])
        client.send("INCR", key)
        proxy.signal(signal.SIGCONT)
        self.assertEqual(client.read().value, b"2")

    def test_blocked_clients_outlast_the_removal_of_their_shard(self):
        cluster = self.enterContext(Movable(3, proxy=True))
        first, _, removed = cluster.nodes
        waits = []
        for positions in (2,), (2, 1), (1, 2):
            client, keys = self.enterContext(Connection(first.proxy_port)), list(map(cluster.new_key, positions))
            client.send("BLPOP", *keys, 0)
            waits.append((client, keys[-1]))
        observer = self.enterContext(Connection(first.proxy_port))
        wait_for(lambda: int(observer.info("clients")["blocked_clients"]) == len(waits), "blocked clients")
        self.remove_shard(cluster, [removed])
        removed.kill()
        for client, key in waits:
            self.assertEqual(cluster.call("RPUSH", key, "job"), 1)
            reply = client.read()
            self.assertEqual(reply.plain(), [key, b"job"], reply.raw)

"""search-memory-max, and the lazy indexing of followers."""

import json
import unittest

from cluster import Cluster, free_ports, wait_for
from http_port import get
from resp import Connection
from shards.routing import Movable, pipeline, plain, transaction
from shards.sharded import ask

FULL = b"OOM command not allowed when the memory of search indexes > 'search-memory-max'."
CREATE = ("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", "t", "TEXT")
WRITE = "return redis.call('HSET', KEYS[1], 't', 'x')"


def text(number):
    return " ".join(f"w{number}x{word}" for word in range(50))


def count(client, query="*"):
    return client.ask("FT.SEARCH", "i", query, "LIMIT", 0, 0)[0]


def fill(client, prefix="d:"):
    """Adds documents until one is refused, and returns their number."""
    for number in range(5000):
        if (reply := client.call("HSET", f"{prefix}{number}", "t", text(number))).is_error:
            assert reply.value == FULL, reply.value
            return number
    raise AssertionError("no write was refused")


class Limit(unittest.TestCase):
    def test_only_writes_that_add_to_an_index_are_refused(self):
        http_port, = free_ports(1)
        with Cluster(1, ("--search-memory-max", "300kb", "--http-port", http_port)) as cluster:
            node, client = cluster.nodes[0], self.enterContext(cluster.connect())
            node.http_port = http_port
            client.ask(*CREATE)
            client.ask("FT.CREATE", "j", "ON", "JSON", "PREFIX", 1, "j:", "SCHEMA", "$.t", "TAG")
            added, dump = fill(client), client.ask("DUMP", "d:0")
            info = client.info("search")
            self.assertEqual(int(info["search_memory_max"]), 300 << 10)
            self.assertLess(int(info["search_used_memory_indexes"]), 600 << 10)
            for words in [("HSETNX", "d:0", "u", 1), ("JSON.MSET", "a", "$", 1, "j:1", "$", "{}"),
                          ("COPY", "d:0", "d:copy"), ("RESTORE", "d:copy", 0, dump), ("EVAL", WRITE, 1, "d:new"),
                          ("FT.CREATE", "k", "SCHEMA", "t", "TAG"), ("FT.ALTER", "i", "SCHEMA", "ADD", "u", "TAG")]:
                with self.subTest(words[0]):
                    self.assertEqual(client.call(*words).value, FULL)
                    _, queued, executed = pipeline(client, transaction(words))
                    self.assertEqual((queued.value, executed.value[:9]), (FULL, b"EXECABORT"))
            self.assertIn(b"already exists", client.call(*CREATE).value)
            for words in [("HSET", "other", "t", "x"), ("SET", "d:string", 1), ("HSET", "j:hash", "t", "x"),
                          ("COPY", "d:0", "copy"), ("EVAL", WRITE, 1, "other"), ("EVAL", "return 1", 1, "d:string"),
                          ("EVAL_RO", "return 1", 1, "d:0"), ("EVAL", "#!lua flags=allow-oom\nreturn 1", 1, "d:0")]:
                client.ask(*words)
            replies = pipeline(client, transaction(("SELECT", 1), ("HSET", "d:new", "t", "x"), ("SELECT", 0)))
            self.assertEqual(plain(replies[-1]), [b"OK", 1, b"OK"])
            self.assertEqual(count(client), added)

            wait_for(lambda: "have reached search-memory-max" in node.log.read_text(), "warning in the log")
            wait_for(lambda: "search-memory-max is reached" in get(node, "/status.json")[1], "problem on the page")
            self.assertEqual(json.loads(get(node, "/status.json")[1])["memory"]["index_max_bytes"], 300 << 10)
            self.assertIn(f"\nredraft_search_memory_max_bytes {300 << 10}\n", get(node, "/metrics")[1])
            self.assertEqual(get(node, "/readyz")[0], 200)

            client.ask("DEL", *(f"d:{number}" for number in range(added)))
            self.assertGreater(fill(client), 0)
            client.ask("CONFIG", "SET", "search-memory-max", 0)
            client.ask("HSET", "d:new", "t", "x")

    def test_each_shard_limits_its_own_indexes(self):
        with Movable(2, 1, proxy=True) as cluster, Connection(cluster.nodes[0].proxy_port) as client:
            client.ask(*CREATE)
            client.ask("CONFIG", "SET", "search-memory-max", "300kb")
            for node in cluster.nodes:
                wait_for(lambda: ask(node, "CONFIG", "GET", "search-memory-max")[1] != b"0", "limit on each shard")
            roomy, full = (f"d:{{{cluster.new_key(position).decode()}}}" for position in range(2))
            fill(client, full)
            client.ask("HSET", roomy, "t", "x")
            self.assertEqual(client.call("COPY", roomy, full).value, FULL)
            replies = pipeline(client, transaction(("HSET", roomy, "t", "y"), ("HSET", full, "t", "y")))
            self.assertIn(FULL, replies[-1].value)
            self.assertEqual([client.ask("HGET", key, "t") for key in (roomy, full)], [b"x", None])
            self.assertEqual(client.ask("DEL", roomy, full + "0"), 2)

    def test_the_log_warns_of_memory_that_nothing_limits_or_that_the_machine_lacks(self):
        with Cluster(1, ("--maxmemory", "1mb")) as cluster, cluster.connect() as client:
            node = cluster.nodes[0]
            client.ask(*CREATE)
            for number in range(2000):
                client.ask("HSET", f"d:{number}", "t", text(number))
                if int(client.info("search")["search_used_memory_indexes"]) > 1 << 20:
                    break
            wait_for(lambda: "which maxmemory (1.0 MB) does not count" in node.log.read_text(), "first warning")
            client.ask("CONFIG", "SET", "search-memory-max", client.info("raft")["raft_usable_memory_bytes"])
            wait_for(lambda: "but this node can use only" in node.log.read_text(), "second warning")


class LazyFollowers(unittest.TestCase):
    def test_a_follower_and_a_new_leader_find_every_acknowledged_write(self):
        with Cluster(3) as cluster:
            leader = cluster.wait_leader()
            searched, successor = cluster.followers()
            client = self.enterContext(leader.connect())
            client.ask(*CREATE)

            def rewrite(word):
                writes = [("HSET", f"d:{number}", "t", f"{word} {text(number)}") for number in range(100)]
                pipeline(client, [*writes, ("DEL", "d:0")])
            rewrite("first")
            with searched.connect() as reader:
                self.assertEqual(count(reader, "first"), 99)
            rewrite("second")
            cluster.hand_over(successor)
            with successor.connect() as reader:
                self.assertEqual([count(reader, word) for word in ("first", "second")], [0, 99])

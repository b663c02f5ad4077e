"""The SCAN commands honour COUNT, have small cursors and miss nothing, with one shard and with several. REDRAFT_SEED
seeds the changes between their calls."""

import random
import unittest

from cluster import Cluster, StandaloneProxy, fresh_seed
from resp import Connection
from shards.routing import Movable, pipeline, plain, transaction
from shards.sharded import ask

SMALL = 2**31
READ = "return redis.call(unpack(ARGV))"
LOGGED = "redis.call('DEL', KEYS[1]) return redis.call(unpack(ARGV))"
WAYS = {
    "direct": lambda client, words: client.ask(*words),
    "reading transaction": lambda client, words: plain(pipeline(client, transaction(words))[-1])[0],
    "logged transaction": lambda client, words: plain(pipeline(client, transaction(words, ("DEL", "none")))[-1])[0],
    "reading script": lambda client, words: client.ask("EVAL_RO", READ, 0, *words),
    "logged script": lambda client, words: client.ask("EVAL", LOGGED, 1, "none", *words),
}
WAYS_WITH_SHARDS = ("direct", "reading transaction", "logged transaction")


class Scanned:
    """The keys of the database, or the elements of one collection, with the commands that change them."""

    def __init__(self, client, kind, prefix=b"p"):
        self.client, self.kind, self.prefix = client, kind, prefix
        self.scan = {"keys": ("SCAN",), "set": ("SSCAN", kind), "zset": ("ZSCAN", kind)}.get(kind, ("HSCAN", kind))
        self.names, self.made = set(), 0

    def add(self, count):
        names = [self.prefix + b"%d" % number for number in range(self.made, self.made + count)]
        self.made += count
        self.names.update(names)
        pairs = [word for name in names for word in (name, 1)]
        self.client.ask(*{"keys": ("MSET", *pairs), "set": ("SADD", "set", *names),
                          "zset": ("ZADD", "zset", *pairs[::-1])}.get(self.kind, ("HSET", self.kind, *pairs)))
        if self.kind == "expiring":
            self.client.ask("HEXPIRE", self.kind, 90000, "FIELDS", len(names[::2]), *names[::2])

    def remove(self, names):
        self.names.difference_update(names)
        self.client.ask(*{"keys": ("DEL",), "set": ("SREM", "set"), "zset": ("ZREM", "zset")}.get(
            self.kind, ("HDEL", self.kind)), b"absent", *names)

    def page(self, way, cursor, *options):
        cursor, found = WAYS[way](self.client, (*self.scan, cursor, "MATCH", self.prefix + b"*", *options))
        return int(cursor), found if self.kind in ("keys", "set") else found[::2]


KINDS = ("keys", "set", "zset", "hash", "expiring")


class Scans(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(fresh_seed())

    def scan_through_changes(self, scanned, ways, event=lambda: None):
        """Each call takes a random way and COUNT, and the elements grow and shrink between the calls."""
        lasting, ever, seen, cursor = set(scanned.names), set(scanned.names), set(), 0
        for calls in range(1, 2000):
            count = self.rng.choice((1, 10, 70, 300))
            cursor, found = scanned.page(self.rng.choice(ways), cursor, "COUNT", count)
            self.assertLess(cursor, SMALL)
            self.assertLess(len(found), 4 * count + 200)
            seen.update(found)
            if cursor == 0:
                break
            if calls == 3:
                event()
            if self.rng.random() < 0.3:
                scanned.add(self.rng.randrange(1, 300))
            elif self.rng.random() < 0.4:
                scanned.remove(self.rng.sample(sorted(scanned.names), len(scanned.names) // 8))
            lasting &= scanned.names
            ever |= scanned.names
        self.assertEqual((cursor, lasting - seen, seen - ever), (0, set(), set()), scanned.kind)

    def assert_whole(self, scanned, ways, *options):
        for way in ways:
            cursor, found = scanned.page(way, 0, *options)
            self.assertEqual((cursor, len(found), set(found) ^ scanned.names), (0, len(scanned.names), set()),
                             (scanned.kind, way))

    def test_one_call_with_a_large_count_returns_everything(self):
        with Cluster(1) as cluster, cluster.connect() as client:
            for kind in KINDS:
                scanned = Scanned(client, kind)
                scanned.add(11111)
                self.assert_whole(scanned, WAYS, "COUNT", 1000000)

    def test_a_compact_collection_is_returned_whole(self):
        with Cluster(1) as cluster, cluster.connect() as client:
            for kind, size in (("set", 128), ("zset", 128), ("hash", 512), ("expiring", 512)):
                scanned = Scanned(client, kind, b"p" * 61)
                scanned.add(size)
                self.assert_whole(scanned, WAYS, "COUNT", 1)

    def test_nothing_is_missed_through_changes_and_a_failover(self):
        with Cluster(short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy, proxy.connect() as client:
            def fail_over():
                cluster.wait_leader().kill()
                cluster.start()
            cases = [Scanned(client, kind) for kind in KINDS] + [Scanned(client, "keys", b"{tag}")]
            interrupted = self.rng.choice(cases)
            for scanned in cases:
                scanned.add(2000)
                self.scan_through_changes(scanned, list(WAYS), fail_over if scanned is interrupted else lambda: None)
            cluster.wait_equal()

    def test_at_a_proxy_with_shards(self):
        with Movable(3, 1, proxy=True) as cluster, Connection(cluster.nodes[1].proxy_port) as client:
            scanned, tagged = Scanned(client, "keys"), Scanned(client, "keys", b"{tag}")
            for one in (scanned, tagged):
                one.add(1500)
                self.assert_whole(one, WAYS_WITH_SHARDS, "COUNT", 1000000)

            def scatter_slots():
                for key in (b"{tag}", *self.rng.sample(sorted(scanned.names), 6)):
                    cluster.move(key, (cluster.position_of(key) + 1) % 3)
            for one in (scanned, tagged):
                self.scan_through_changes(one, WAYS_WITH_SHARDS, scatter_slots)
                self.assert_whole(one, WAYS_WITH_SHARDS, "COUNT", 1000000)

    def test_the_cursors_of_aggregations_are_small(self):
        for shards in (1, 2):
            with Movable(shards, 1, proxy=True) as cluster, Connection(cluster.nodes[-1].proxy_port) as client:
                ask(cluster.nodes[0], "FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
                pipeline(client, [("HSET", f"k{number}", "n", number) for number in range(5)])
                for _ in range(20):
                    _, cursor = client.ask("FT.AGGREGATE", "index", "*", "WITHCURSOR", "COUNT", 3)
                    self.assertTrue(0 < cursor < SMALL, cursor)
                    with Connection(cluster.nodes[0].proxy_port) as other:
                        self.assertEqual(other.ask("FT.CURSOR", "READ", "index", cursor)[1], 0)


if __name__ == "__main__":
    unittest.main()

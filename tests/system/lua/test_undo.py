"""A script, function or transaction that the server ends has changed nothing. REDRAFT_SEED seeds the requests."""

import random
import unittest

from cluster import Cluster, Proxied, RedisServer, StandaloneProxy, fresh_seed, wait_for
from resp import Connection
from shards.sharded import Sharded, ask

# K stands for a key's prefix, and N for a number.
WRITES = [line.split() for line in """\
SET Kstring N PX 9000000
APPEND Kstring N
SETRANGE Klong N000 x
INCR Kcounter
PFADD Khll N
RPUSH Klist N N N
LPOP Klist
SADD Kset mN N
SREM Kset mN
HSET Khash fN N n N
HDEL Khash fN
ZADD Kzset N mN N mN
ZPOPMIN Kzset
XGROUP CREATE Kstream g 0 MKSTREAM
XADD Kstream MAXLEN 20 * f N
XREADGROUP GROUP g c COUNT 2 STREAMS Kstream >
EXPIRE Klist 90000N
DEL Kstring
COPY Khash Kother REPLACE
RENAME Kset Kother
PUBLISH channel N""".splitlines()]
# Debian's Redis cannot replicate these.
NEWER_WRITES = [line.split() for line in """\
HEXPIRE Khash 9000 FIELDS 1 fN
JSON.SET Kjson $ [N]
JSON.ARRAPPEND Kjson $ N
BF.ADD Kbloom N
ARSET Karray N N""".splitlines()]
WHOLE_KEYSPACE = [["FLUSHALL"], ["SWAPDB", "0", "1"], ["FT.DROPINDEX", "index", "DD"]]
NAMES = sorted({word[1:] for words in WRITES + NEWER_WRITES for word in words if word.startswith("K")} | {"awaited"})

RUN = """for i = 2, #ARGV do
  local words = {}
  for word in ARGV[i]:gmatch('%S+') do words[#words + 1] = word end
  redis.pcall(unpack(words))
end
loadstring('local KEYS = ... ' .. ARGV[1])(KEYS)"""
ENDINGS = {
    "while true do end": b"script-steps-max",
    "while true do pcall(redis.call, 'RPUSH', KEYS[1], 'x') end": b"script-steps-max",
    "local t = {} while true do t[#t + 1] = ('x'):rep(50000) .. #t end": b"script-memory-max",
    "pcall(string.rep, 'x', 3e6)": b"script-memory-max",
    "redis.call('DEL', KEYS[1]) redis.pcall('SETRANGE', KEYS[1], '400000000', 'x')": b"maxmemory",
    "redis.call('INFO')": b"not allowed from script",
}
LIMITS = ("--script-steps-max", "600000", "--script-memory-max", "1mb", "--maxmemory", "100mb",
          "--notify-keyspace-events", "KA")


class Generated(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(fresh_seed())

    def draw(self, writes, prefixes):
        prefix = self.rng.choice(prefixes)
        name, *words = self.rng.choice(writes)
        number = lambda word: word.replace("N", str(self.rng.randrange(1, 30)))  # noqa: E731
        return [name, *(prefix + word[1:] if word.startswith("K") else word if word in ("COUNT", "MAXLEN") else
                        number(word) for word in words)]

    def request(self, client, writes, prefixes, ending):
        """Runs a script with this ending in one of its forms, and returns the reply."""
        own = prefixes if self.rng.random() < 0.5 else [self.rng.choice(prefixes)]
        keys = [prefix + name for prefix in own for name in ("awaited", *NAMES)]
        calls = [" ".join(self.draw(writes, own)) for _ in range(self.rng.randrange(1, 30))]
        first = f"RPUSH {keys[0]} job" if ending else "PING"
        call = (*self.rng.choice((("EVAL", RUN), ("FCALL", "run"))), len(keys), *keys, ending, first, *calls)
        if self.rng.random() < 0.5:
            return client.call(*call)
        for words in (["MULTI"], self.draw(WRITES, prefixes), call, self.draw(WRITES, prefixes)):
            client.ask(*words)
        return client.call("EXEC")

    @staticmethod
    def contents(client, prefixes):
        keys = [prefix + name for prefix in prefixes for name in NAMES]
        found = client.call("FT.SEARCH", "index", "@n:[0 99]", "SORTBY", "n", "LIMIT", 0, 0).plain()
        return client.ask("DBSIZE"), found, [(client.ask("DUMP", key), client.ask("PEXPIRETIME", key)) for key in keys]

    def run_round(self, connect, writes, prefixes, doomed_writes=()):
        with connect() as client, connect() as subscriber, connect() as blocked, connect(protocol=3) as watcher:
            client.ask("FUNCTION", "LOAD", "REPLACE",
                       f"#!lua name=lib\nredis.register_function('run', function(KEYS, ARGV) {RUN} end)")
            for _ in range(5):
                reply = self.request(client, [words for words in writes if words[0] != "PUBLISH"], prefixes, "")
                self.assertFalse(reply.is_error, reply)
            before = self.contents(client, prefixes)
            subscriber.ask("PSUBSCRIBE", "*")
            self.read_until_marker(client, subscriber, prefixes)
            blocked.send("BLPOP", prefixes[0] + "awaited", 0)
            watcher.ask("CLIENT", "TRACKING", "ON", "BCAST")
            watcher.ask("WATCH", *(prefix + name for prefix in prefixes for name in NAMES))
            for ending, setting in self.rng.sample(sorted(ENDINGS.items()) * 3, 12):
                reply = self.request(client, [*writes, *doomed_writes], prefixes, ending)
                self.assertTrue(reply.is_error and setting in reply.value, (ending, reply))
            self.assertEqual(self.contents(client, prefixes), before)
            self.assertEqual([watcher.ask("MULTI"), watcher.ask("EXEC")], [b"OK", []])
            self.assertEqual(self.read_until_marker(client, subscriber, prefixes), [])
            client.ask("RPUSH", prefixes[0] + "awaited", "real")
            self.assertEqual(blocked.read().plain()[1], b"real")
            return before

    @staticmethod
    def read_until_marker(client, subscriber, prefixes):
        """Returns the messages that the subscriber gets before a marker from each shard."""
        messages = []
        for prefix in prefixes:
            client.ask("EVAL", "redis.call('PUBLISH', 'marker', '')", 1, prefix)
            while (message := subscriber.read().plain())[2] != b"marker":
                messages.append(message)
        return messages

    def test_through_snapshots_failovers_and_restarts(self):
        with Cluster(options=LIMITS, short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy:
            ask(proxy, "FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
            for _ in range(3):
                ask(self.rng.choice(cluster.nodes), "BGSAVE")
                before = self.run_round(proxy.connect, WRITES + NEWER_WRITES, ["k:"], WHOLE_KEYSPACE)
                leader = cluster.wait_leader()
                self.assertIn("A script has reached a limit and has changed nothing", leader.log.read_text())
                leader.kill()
                cluster.start()
                cluster.wait_equal()
                with proxy.connect() as client:
                    self.assertEqual(self.contents(client, ["k:"]), before)

    def test_with_shards(self):
        with Sharded(3, 1, LIMITS, proxy=True) as cluster:
            port = cluster.nodes[1].proxy_port
            ask(cluster.nodes[0], "FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
            for _ in range(3):
                self.run_round(lambda **options: Connection(port, **options), WRITES + NEWER_WRITES,
                               ["{a}", "{b}", "{c}"])

    def test_a_redis_replica_receives_nothing(self):
        with Cluster(1, LIMITS) as cluster, RedisServer("--replicaof", "127.0.0.1", cluster.nodes[0].port) as redis:
            with cluster.connect() as client, redis.connect() as replica:
                wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "replication link")
                self.run_round(cluster.connect, WRITES, ["k:"])

                def changes_until(marker):
                    client.ask("SET", "marker", marker)
                    wait_for(lambda: replica.ask("GET", "marker") == marker, "marker at the replica")
                    return int(replica.info("persistence")["rdb_changes_since_last_save"])
                before = changes_until(b"first")
                for ending in ENDINGS:
                    self.assertTrue(self.request(client, WRITES + WHOLE_KEYSPACE, ["k:"], ending).is_error)
                self.assertEqual(changes_until(b"second"), before + 1)


class Cases(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Proxied(options=LIMITS))

    def setUp(self):
        self.client = self.enterContext(self.cluster.connect())
        self.client.ask("FLUSHALL")

    def execute(self, client, *commands):
        for words in (["MULTI"], *commands):
            client.ask(*words)
        return client.call("EXEC")

    def test_a_scripts_own_error_keeps_its_writes(self):
        errors = ("error('mine')", "redis.call('LPOP', 'n')", "redis.call('CONFIG', 'GET', 'x')",
                  "return redis.error_reply('OOM Script ended')")
        for count, ending in enumerate(errors, 1):
            self.assertTrue(self.client.call("EVAL", "redis.call('INCR', 'n') " + ending, 0).is_error)
            self.assertEqual(int(self.client.ask("GET", "n")), count)

    def test_a_transaction_without_a_script_is_undone_at_maxmemory(self):
        commands = [("SET", "{a}", 1), ("SELECT", 1), ("SETRANGE", "{b}", 400_000_000, "x"), ("SET", "{c}", 1)]
        with Sharded(3, 1, LIMITS, proxy=True) as sharded, Connection(sharded.nodes[0].proxy_port) as proxied:
            for client in self.client, proxied:
                client.ask("SET", "{a}", 0)
                self.assertRegex(self.execute(client, *commands).value, b"^EXECABORT .*maxmemory")
                self.assertEqual((client.ask("GET", "{a}"), list(client.info("keyspace"))), (b"0", ["db0"]))

    def test_a_transaction_is_undone_with_its_change_of_functions_or_users(self):
        doomed = ("EVAL", "redis.call('INCR', 'n') while true do end", 0)
        library = "#!lua name=undone\nredis.register_function('undone', function() end)"
        for change in ("FUNCTION", "LOAD", library), ("ACL", "SETUSER", "undone"):
            self.assertRegex(self.execute(self.client, ("INCR", "n"), change, doomed).value, b"^EXECABORT .*steps")
        self.assertIsNone(self.client.ask("GET", "n"))
        self.assertEqual(self.client.ask("FUNCTION", "LIST", "LIBRARYNAME", "undone"), [])
        self.assertNotIn(b"undone", self.client.ask("ACL", "USERS"))

    def test_the_size_of_a_reply_counts_alike_in_both_protocols(self):
        self.client.ask("CONFIG", "SET", "script-steps-max", -1)
        self.addCleanup(self.client.ask, "CONFIG", "SET", "script-steps-max", LIMITS[1])
        script = ("redis.call('INCR', 'n') local row, rows = {}, {} for i = 1, 1000 do row[i] = false end "
                  "for i = 1, ARGV[1] do rows[i] = row end return rows")
        with self.cluster.connect(protocol=3) as client:  # a null has 3 bytes here, and 5 on the followers
            self.assertEqual([client.call("EVAL", script, 0, rows).is_error for rows in (230, 400)], [False, True])
        self.cluster.wait_equal()
        self.assertEqual(self.client.ask("GET", "n"), b"1")

"""A replica keeps the data that Redis 7.0 lacks if it can hold it, and works without it otherwise.

Debian's redis-server is the old replica, and a second cluster the new one. REDRAFT_REPLICAS names more programs, such
as Redis 8 or Valkey, separated by spaces. REDRAFT_SEED repeats a failure."""

import contextlib
import os
import random
import time
import unittest

from cluster import Cluster, RedisServer, fresh_seed, wait_for

PROGRAMS = ["redis-server", *os.environ.get("REDRAFT_REPLICAS", "").split()]
HASHES, FIELDS, STREAMS = "abc", "fgh", "xy"
# H and K stand for hashes, F for a field, T for a time in the future, S for a stream, and N for a number.
WRITES = """\
HSET H F N F N
HSETEX H PXAT T FIELDS 2 F N F N
HSETEX H KEEPTTL FIELDS 1 F N
HSETEX H FIELDS 1 F N
HSETNX H F N
HEXPIRE H 5000 NX FIELDS 2 F F
HPEXPIREAT H T GT FIELDS 2 F F
HPEXPIREAT H T FIELDS 1 F
HPEXPIREAT H 1 FIELDS 1 F
HPERSIST H FIELDS 1 F
HGETEX H PXAT T FIELDS 1 F
HGETEX H PERSIST FIELDS 1 F
HGETDEL H FIELDS 1 F
HINCRBY H F 1
HINCRBYFLOAT H F 1
COPY H K REPLACE
RENAME H K
XADD S IDMP p N * f N
XADD S IDMPAUTO q MAXLEN 20 * f N
XREADGROUP GROUP g c COUNT 2 STREAMS S >
XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS S >
NACK S
NACK S
RELOAD H K
RELOAD S S"""


def knows(connection, name):
    return connection.ask("COMMAND", "INFO", name) != [None]


def pairs(reply):
    return dict(zip(reply[::2], reply[1::2]))


def state(connection, abilities):
    """Returns what a server with these commands must have in common with the cluster."""
    found = {}
    for key in HASHES:
        found[key] = pairs(connection.ask("HGETALL", key))
        if found[key] and "HPEXPIRETIME" in abilities:
            found[key, "TTLs"] = connection.ask("HPEXPIRETIME", key, "FIELDS", len(FIELDS), *FIELDS)
    for key in STREAMS:
        found[key] = connection.ask("XRANGE", key, "-", "+")
        found[key, "pending"] = [(id_, owner, count)
                                 for id_, owner, _, count in connection.ask("XPENDING", key, "g", "-", "+", 1000)]
        if "XNACK" in abilities:
            info = pairs(connection.ask("XINFO", "STREAM", key))
            found[key, "IDMP"] = [info[name] for name in (b"idmp-duration", b"idmp-maxsize", b"iids-tracked")]
            found[key, "consumers"] = [pairs(one)[b"name"] for one in connection.ask("XINFO", "CONSUMERS", key, "g")]
    return found


class NewerData(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1, ["--stream-idmp-duration", "3000"]))
        self.node = self.enterContext(self.cluster.connect())

    def attach(self, replica):
        replica.ask("REPLICAOF", "127.0.0.1", self.cluster.nodes[0].port)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "a replica that is online")

    def catch_up(self, replica):
        mark = self.node.ask("INCR", "mark")
        wait_for(lambda: replica.ask("GET", "mark") == b"%d" % mark, "the last write at the replica")

    def write(self, rng, count):
        later_ms = int(time.time() * 1000) + 4_000_000
        choices = {"H": HASHES, "K": HASHES, "F": FIELDS, "S": STREAMS, "N": range(50),
                   "T": range(later_ms, later_ms + 2_000_000)}
        for line in rng.choices(WRITES.splitlines(), k=count):
            words = [rng.choice(choices[word]) if word in choices else word for word in line.split()]
            if words[0] == "NACK":
                pending = self.node.ask("XPENDING", words[1], "g", "-", "+", 1000) or [["1-1"]]
                words = ["XNACK", words[1], "g", rng.choice(("FAIL", "SILENT")), "IDS", 1, rng.choice(pending)[0]]
            if words[0] == "RELOAD":
                words = ["RESTORE", words[2], 0, self.node.ask("DUMP", words[1]) or "", "REPLACE"]
            in_script = rng.random() < 0.2
            self.node.call(*(["EVAL", "redis.call('incr', 'n') redis.call(unpack(ARGV))", 0] * in_script), *words)

    def compare(self, server, replica):
        rng = random.Random(fresh_seed())
        abilities = [name for name in ("HPEXPIRETIME", "XNACK") if knows(replica, name)]
        for key in STREAMS:
            self.node.ask("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
        self.write(rng, 100)
        self.node.ask("HSETEX", "a", "EX", 4000, "FIELDS", 1, "f", 1)
        self.attach(replica)
        for turn in range(12):
            self.catch_up(replica)
            self.assertEqual(state(replica, abilities), state(self.node, abilities))
            if turn == 6:
                self.node.ask("XCFGSET", "x", "IDMP-MAXSIZE", 7)
            self.write(rng, 30)
        self.assertNotIn("CRITICAL", server.log.read_text(errors="replace"))

    def test_generated_writes_reach_redis(self):
        for program in PROGRAMS:
            with self.subTest(program), RedisServer(program=program) as redis, redis.connect() as replica:
                self.setUp()
                self.compare(redis, replica)

    def test_generated_writes_reach_another_cluster(self):
        with Cluster(1) as other, other.connect() as replica:
            self.compare(other.nodes[0], replica)
            self.assertEqual(replica.info("replication")["master_left_out"], "0")

    @contextlib.contextmanager
    def mock_replica(self, *options):
        """Yields the RDB file, and a function that returns the commands of the stream so far."""
        def commands():
            self.node.ask("SET", "end", 1)
            return list(iter(lambda: link.read().plain(), [b"SET", b"end", b"1"]))

        with self.cluster.connect() as link:
            link.ask("REPLCONF", "listening-port", 1, *options)
            link.send("SYNC")
            size = next(line for line in link.file if line.strip())  # empty lines are keepalives
            yield link.file.read(int(size[1:])), commands

    def test_the_handshake_chooses_the_format(self):
        for options, header in (["capa", "rdb-channel-repl"], b"REDIS0012"), (["version", "9.0.1"], b"VALKEY080"):
            self.setUp()
            self.node.ask("HSETEX", "h", "EX", 4000, "FIELDS", 1, "f", 1)
            with self.mock_replica(*options) as (dump, commands):
                self.assertEqual(dump[:9], header)
                self.node.ask("HPEXPIREAT", "h", 5_000_000_000_000, "FIELDS", 1, "f")
                self.assertIn(b"HPEXPIREAT h 5000000000000 FIELDS 1 f".split(), commands())

    def test_an_unknown_replica_gets_ttls_and_indexes_after_its_file(self):
        self.node.ask("HSETEX", "h", "PXAT", 5_000_000_000_000, "FIELDS", 1, "f", 1)
        self.node.ask("FT.CREATE", "index", "SKIPINITIALSCAN", "SCHEMA", "f", "TAG")
        self.node.ask("FT.ALIASADD", "alias", "index")
        with self.mock_replica() as (dump, commands), Cluster(1) as other, other.connect() as copy:
            self.assertEqual(dump[:9], b"REDIS0010")
            copy.ask("HSET", "h", "f", 1)
            for name, *words in commands():
                copy.ask(name.replace(b"_CREATEIFNX", b"CREATE"), *words)
            self.assertEqual(copy.ask("HPEXPIRETIME", "h", "FIELDS", 1, "f"), [5_000_000_000_000])
            wait_for(lambda: copy.ask("FT.SEARCH", "alias", "@f:{1}", "NOCONTENT") == [1, b"h"], "the document")
        self.assertIn("may not keep the TTLs of hash fields", self.cluster.nodes[0].log_tail())

    def test_ttls_that_do_not_fit_into_the_stream_go_into_the_file(self):
        self.node.ask("CONFIG", "SET", "client-output-buffer-limit", "replica 2mb 0 0")
        for number in range(12):
            self.node.ask("HSETEX", number, "EX", 4000, "FIELDS", 1, "f" * 100_000, 1)
        with self.mock_replica() as (dump, commands):
            self.assertEqual((dump[:9], [words for words in commands() if words[0] == b"EVAL"]), (b"REDIS0012", []))

    def test_a_replica_that_lacks_a_type_does_not_skip_writes(self):
        with RedisServer("--repl-diskless-load", "swapdb") as redis, redis.connect() as replica:
            self.attach(replica)
            for words in ("MULTI",), ("ARSET", "array", 0, "v"), ("SET", "k", "v"), ("EXEC",):
                self.node.ask(*words)
            wait_for(lambda: "Can't handle RDB format" in redis.log.read_text(errors="replace"), "a refused resync")
            self.assertEqual(replica.info("replication")["master_link_status"], "down")
            self.assertIn("an array, which needs Redis 8.8", self.cluster.nodes[0].log_tail(100))
            self.node.ask("DEL", "array")
            wait_for(lambda: replica.ask("GET", "k") == b"v", "a complete resync")

    def test_a_replica_without_the_search_module_gets_the_rest_of_a_transaction(self):
        with RedisServer() as redis, redis.connect() as replica:
            self.node.ask("FT.CREATE", "index", "SCHEMA", "f", "TAG")
            self.node.ask("HSET", "h", "f", 1)
            self.attach(replica)
            self.node.ask("FT.DROPINDEX", "index", "DD")
            self.catch_up(replica)
            self.assertEqual(replica.ask("EXISTS", "h"), 0)

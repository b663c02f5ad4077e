"""Tests Debian's redis-server as a replica of a redraft node: a full resync, then every later write."""

import os
import random
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

COMPAT = Path(__file__).resolve().parents[3] / "redis-compat"
sys.path[:0] = [str(COMPAT / "differential"), str(COMPAT / "serialization")]

from cluster import Cluster, RedisServer, fresh_seed, wait_for  # noqa: E402
from fuzz import offered, payloads, state  # noqa: E402
from fuzz_grammar import Generator  # noqa: E402
from resp import command  # noqa: E402
from test_values import fill  # noqa: E402

LONG = bool(os.environ.get("REDRAFT_LONG"))

# Commands that are newer than Redis 7. N stands for a number, G for a group, and ID for an entry that may exist.
NEW_COMMANDS = """\
SET k N IFEQ N PX 90000
SET k N IFNE N KEEPTTL
DELEX k IFEQ N
DELIFEQ k N
MSETEX 2 k N l N NX PX 90000
INCREX l BYINT N UBOUND 50 PX 90000 ENX
INCREX f BYFLOAT 0.1 UBOUND 5 SATURATE PERSIST
XADD x ID f N
XADD x ID f N
XADD x MAXLEN 30 DELREF ID f N
XADD x MAXLEN 5 ACKED ID f N
XTRIM x MAXLEN 20 ACKED
XREADGROUP GROUP G c COUNT N STREAMS x >
XREADGROUP GROUP G d COUNT 1 STREAMS x >
XREADGROUP GROUP G d COUNT N CLAIM 0 STREAMS x >
XNACK x G SILENT IDS 2 ID ID FORCE
XCFGSET x IDMP-MAXSIZE 3
XDELEX x ACKED IDS 2 ID ID
XDELEX x DELREF IDS 1 ID
XACKDEL x G IDS 2 ID ID
XACKDEL x G ACKED IDS 2 ID ID"""

SMALL_CHANGES = """\
PFADD hll a b c d e f g h
PFCOUNT hll
APPEND text y
SETRANGE text 7 y
GETEX text EX 1000
BITFIELD bits SET u8 0 1
LSET list 5 y
LMPOP 1 list LEFT
SPOP set
ZINCRBY zset 1 m1
ZREMRANGEBYLEX zset [m2 [m2
HINCRBYFLOAT hash m1 0.5
HSETEX hash EX 1000 FIELDS 1 m2 y
HGETDEL hash FIELDS 1 m3
XADD stream MAXLEN ~ 400 * f y
XGROUP CREATE stream g 0
XREADGROUP GROUP g c COUNT 1 STREAMS stream >
XAUTOCLAIM stream g d 0 0
COPY set copy
EXPIRE zset 1000"""


class Replica(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster, cls.redis = Cluster(3), RedisServer("--repl-diskless-load", "swapdb")
        for server in (cls.cluster, cls.redis):
            cls.addClassCleanup(server.__exit__, None)
            server.__enter__()

    def setUp(self):
        self.node, self.replica = self.cluster.connect(), self.redis.connect()
        self.addCleanup(self.node.close)
        self.addCleanup(self.replica.close)
        self.node.ask("FLUSHALL")

    def follow(self, node):
        self.replica.ask("REPLICAOF", "127.0.0.1", node.port)
        self.addCleanup(self.replica.ask, "REPLICAOF", "NO", "ONE")
        wait_for(lambda: self.replica.info("replication")["master_link_status"] == "up", "a replica that is online")

    def kill_link(self):
        self.node.ask("CLIENT", "KILL", "ID", next(
            line.split(b"id=")[1].split()[0] for line in self.node.ask("CLIENT", "LIST").splitlines()
            if b"cmd=psync" in line or b"cmd=replconf" in line))

    def wait_for_all(self):
        """Writes a marker and waits until the replica has it. Earlier commands may have left a transaction open or
        another database selected."""
        for words in (("DISCARD",), ("UNWATCH",), ("SELECT", "0")):
            self.node.call(*words)
        mark = str(random.random())
        self.node.ask("SET", "mark", mark)
        wait_for(lambda: self.replica.ask("GET", "mark") == mark.encode(), "the last write at the replica")

    def expect_equal(self):
        self.wait_for_all()
        expected, actual = state(self.node), state(self.replica)
        for connection in (self.node, self.replica):
            connection.ask("SELECT", "0")
        for key in sorted(expected.keys() | actual.keys()):
            self.assertEqual(actual.get(key), expected.get(key), key)

    def test_writes_of_every_kind(self):
        fill(self.node, offered(self.node))
        self.follow(self.cluster.followers()[0])
        self.expect_equal()
        rng = random.Random(fresh_seed())
        generator = Generator(rng, offered(self.node), payloads(self.node))
        for turn in range(400 if LONG else 60):
            batch = [generator.command() for _ in range(50)]
            self.node.send_raw(b"".join(command(*words) for words in batch))
            for _ in batch:
                self.node.read()
            if turn % 20 == 19:
                self.expect_equal()

    def test_commands_that_the_generator_lacks(self):
        self.follow(self.cluster.wait_leader())
        with self.cluster.connect() as waiting:
            for words in (("BLPOP", "queue", "0"), ("BLMOVE", "queue", "done", "LEFT", "RIGHT", "0"),
                          ("BZPOPMIN", "ranks", "0"), ("BLMPOP", "0", "2", "other", "queue", "RIGHT", "COUNT", "2"),
                          ("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "events", ">")):
                self.node.call("XGROUP", "CREATE", "events", "g", "$", "MKSTREAM")
                waiting.send_raw(command(*words))
                wait_for(lambda: self.node.info("clients")["blocked_clients"] == "1", "a client that waits")
                self.node.ask("RPUSH", "queue", "a", "b", "c")
                self.node.ask("ZADD", "ranks", "1", "x", "2", "y")
                self.node.ask("XADD", "events", "*", "f", "v")
                waiting.read()
                self.node.ask("DEL", "queue", "ranks", "events")  # so that the next command blocks too
        self.node.ask("SADD", "members", *range(1000))
        self.node.ask("EVAL", "for i = 1, 20 do redis.call('SPOP', KEYS[1], 3) redis.call('SET', KEYS[2] .. i, "
                      "redis.call('TIME')[2] .. math.random()) end", "2", "members", "drawn")
        self.node.ask("SET", "short", "v", "PX", "30")
        self.node.ask("RPUSH", "short list", "v")
        self.node.ask("PEXPIRE", "short list", "30")
        wait_for(lambda: self.node.ask("EXISTS", "short", "short list") == 0, "keys that expire")
        self.node.ask("RPUSH", "short list", "w")
        code = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
        self.node.ask("FUNCTION", "LOAD", "REPLACE", code)
        self.expect_equal()
        self.assertEqual(self.replica.ask("FUNCTION", "LIST"), self.node.ask("FUNCTION", "LIST"))

    def test_commands_that_the_replica_does_not_know(self):
        self.follow(self.cluster.wait_leader())
        rng = random.Random(fresh_seed())
        forms = [line.split() for line in NEW_COMMANDS.splitlines()]
        for group in ("g", "h"):
            self.node.ask("XGROUP", "CREATE", "x", group, "0", "MKSTREAM")
        for turn in range(1500):
            words = [str(rng.randrange(12)) if word == "N" else rng.choice("gh") if word == "G" else
                     f"{rng.randrange(max(1, turn // 3))}-1" if word == "ID" else word for word in rng.choice(forms)]
            reply = self.node.call(*words)
            self.assertTrue(not reply.is_error or b"ID specified in XADD" in reply.value, (words, reply))
        self.expect_equal()

    def test_fields_that_expire(self):
        """This Redis has no TTLs on hash fields, so it keeps each field until the field expires on the node."""
        self.node.ask("HSETEX", "old", "PX", "300", "FIELDS", "2", "a", "1", "b", "2")
        self.node.ask("HSETEX", "stays", "PX", "300", "FIELDS", "2", "a", "1", "b", "2")
        self.node.ask("HSET", "stays", "c", "3")
        self.follow(self.cluster.wait_leader())
        self.node.ask("HSETEX", "new", "EX", "1000", "FIELDS", "3", "a", "1", "b", "2", "n", "5")
        self.node.ask("HGETEX", "new", "PXAT", "1", "FIELDS", "1", "b")
        wait_for(lambda: self.node.ask("EXISTS", "old") == 0, "a hash that expires")
        wait_for(lambda: self.node.ask("HLEN", "stays") == 1, "fields that expire")
        wait_for(lambda: self.replica.ask("EXISTS", "old") == 0 and self.replica.ask("HLEN", "stays") == 1,
                 "the same at the replica")
        self.expect_equal()
        self.node.ask("HPEXPIRE", "new", "200", "FIELDS", "2", "a", "n")
        wait_for(lambda: self.node.ask("HINCRBY", "new", "n", "1") == 1, "a field that begins anew")
        self.node.ask("HGETDEL", "stays", "FIELDS", "1", "c")
        wait_for(lambda: self.replica.ask("EXISTS", "old", "stays") == 0, "their ends at the replica")
        self.expect_equal()

    def test_a_small_change_of_a_large_value_sends_few_bytes(self):
        many = [f"m{i}" for i in range(5000)]
        pairs = [word for member in many for word in (1, member)]
        for words in (("PFADD", "hll", *many), ("RPUSH", "list", *many),
                      ("SADD", "set", *many), ("ZADD", "zset", *pairs), ("HSET", "hash", *pairs[::-1]),
                      ("SET", "text", "x" * 50_000), ("SETBIT", "bits", 400_000, 1)):
            self.node.ask(*words)
        for member in many[:500]:
            self.node.ask("XADD", "stream", "*", "f", member)
        self.follow(self.cluster.wait_leader())

        def received():
            self.wait_for_all()
            return int(self.replica.info("replication")["slave_repl_offset"])
        for line in SMALL_CHANGES.splitlines():
            before = received()
            self.node.ask(*line.split())
            self.assertLess(received() - before, 1000, line)
        self.expect_equal()

    def test_functions_rdb(self):
        self.node.ask("FUNCTION", "LOAD", "REPLACE", "#!lua name=l\nredis.register_function('f', function() end)")
        self.node.ask("HSETEX", "a key", "EX", "1000", "FIELDS", "1", "f", "v")
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory) / "functions.rdb"
            subprocess.run(["redis-cli", "-p", str(self.cluster.followers()[0].port), "--functions-rdb", path],
                           check=True, capture_output=True, timeout=60)
            report = subprocess.run(["redis-check-rdb", path], check=True, capture_output=True).stdout
            self.assertIn(b" 0 keys read", report)
            self.assertIn(b"register_function", path.read_bytes())

    def test_replication_continues_after_a_lost_connection(self):
        self.follow(self.cluster.wait_leader())
        self.node.ask("SET", "before", "1")
        self.wait_for_all()
        full = self.redis.log.read_text(errors="replace").count("Full resync from master")
        self.kill_link()
        self.node.ask("SET", "after", "2")
        self.expect_equal()
        log = self.redis.log.read_text(errors="replace")
        self.assertIn("Successful partial resynchronization", log)
        self.assertEqual(log.count("Full resync from master"), full)

    def test_a_backlog_ttl_of_0_keeps_the_backlog(self):
        self.node.ask("CONFIG", "SET", "repl-backlog-ttl", 0)
        self.addCleanup(self.node.ask, "CONFIG", "SET", "repl-backlog-ttl", 3600)
        self.follow(self.cluster.wait_leader())
        self.wait_for_all()
        full = self.redis.log.read_text(errors="replace").count("Full resync from master")
        self.redis.signal(signal.SIGSTOP)
        try:
            self.kill_link()
            self.node.ask("SET", "after", "1")
            self.node.ask("BLPOP", "nothing", 1.2)  # the node checks the backlog's age once a second
        finally:
            self.redis.signal(signal.SIGCONT)
        self.expect_equal()
        self.assertEqual(self.redis.log.read_text(errors="replace").count("Full resync from master"), full)

    def test_a_replica_that_does_not_read_is_disconnected(self):
        limit = ["--client-output-buffer-limit", "replica", "2mb", "0", "0"]
        with Cluster(1, options=limit) as cluster, cluster.connect() as node:
            with cluster.connect() as deaf:
                deaf.send("PSYNC", "?", "-1")
                wait_for(lambda: node.info("replication")["redis_replicas"] == "1", "a replica")
                memory = cluster.nodes[0].rss()

                def write_until_disconnected():
                    node.ask("SET", "k", "x" * 1_000_000)
                    return node.info("replication")["redis_replicas"] == "0"
                wait_for(write_until_disconnected, "the end of a replica that does not read")
                self.assertLess(cluster.nodes[0].rss() - memory, 100_000_000)

    def test_a_promoted_replica_serves_the_same_data(self):
        fill(self.node, offered(self.node))
        self.follow(self.cluster.followers()[1])
        self.expect_equal()
        self.replica.ask("REPLICAOF", "NO", "ONE")
        self.assertEqual(self.replica.ask("SET", "new", "v"), b"OK")
        self.assertEqual(self.replica.info("replication")["role"], "master")


if __name__ == "__main__":
    unittest.main()

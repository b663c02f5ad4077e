"""Exports a node's data, with --export and with redis-cli --rdb, as a file that Debian's redis-server loads."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

COMPAT = Path(__file__).resolve().parents[3] / "redis-compat"
sys.path[:0] = [str(COMPAT / "differential"), str(COMPAT / "serialization")]

from cluster import SANITIZED, SERVER, Cluster, RedisServer, free_ports, wait_for  # noqa: E402
from fuzz import offered, read_key  # noqa: E402
from test_values import fill  # noqa: E402

LONG = bool(os.environ.get("REDRAFT_LONG"))
LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"
FILL = """for i = 1, ARGV[1] do
  redis.call('HSET', KEYS[1], i, i) redis.call('RPUSH', KEYS[2], i)
  redis.call('ZADD', KEYS[3], i, i) redis.call('SADD', KEYS[4], 'm' .. i)
end"""
CHANGE = """for i = 0, 3 do
  redis.call('HINCRBY', '{large}h' .. i, 5, 1) redis.call('LSET', '{large}l' .. i, 9000, 'x')
  redis.call('ZINCRBY', '{large}z' .. i, 1, 5)
end"""


class Export(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3)
        cls.addClassCleanup(cls.cluster.__exit__, None)
        cls.cluster.__enter__()
        cls.follower = cls.cluster.followers()[0]

    def setUp(self):
        self.node = self.cluster.connect()
        self.addCleanup(self.node.close)
        self.node.ask("FLUSHALL")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = Path(folder.name) / "dump.rdb"

    def export(self, *options, port=None, to=None):
        node = f"127.0.0.1:{port or self.follower.port}"
        return subprocess.run([SERVER, "--export", node, to or self.file, *options], capture_output=True, timeout=120,
                              check=False)

    def expect_loaded(self, databases=(0,)):
        """Checks that redis-server starts with the file and has the same data as the cluster."""
        self.cluster.wait_equal()
        with RedisServer("--dir", str(self.file.parent)) as server, server.connect() as redis:
            for db in databases:
                for connection in (redis, self.node):
                    connection.ask("SELECT", db)
                keys = sorted(self.node.ask("KEYS", "*"))
                self.assertEqual(sorted(redis.ask("KEYS", "*")), keys)
                for key in keys:
                    self.assertEqual(read_key(redis, key), read_key(self.node, key), key)
                    self.assertEqual(redis.ask("PEXPIRETIME", key), self.node.ask("PEXPIRETIME", key), key)
            return redis.ask("FUNCTION", "LIST")

    def test_every_type_is_exported_from_a_follower(self):
        fill(self.node, offered(self.node))
        self.node.ask("PEXPIREAT", "string:1", "4102444800123")
        self.node.ask("SET", "gone", "v", "PX", "1")
        self.node.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        self.node.ask("SELECT", "3")
        self.node.ask("SET", "in another database", "v", "EX", "100000")
        self.node.ask("SELECT", "0")
        self.cluster.wait_equal()
        done = self.export()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"lib", str(self.expect_loaded((0, 3))).encode())
        self.assertEqual([path.name for path in self.file.parent.iterdir()], ["dump.rdb"])

    def test_released_stream_entries_need_redis_8_unless_an_older_format_is_chosen(self):
        for line in ("XADD x 1-1 f v", "XGROUP CREATE x g $", "XNACK x g FAIL IDS 1 1-1 FORCE"):
            self.node.ask(*line.split())
        self.assertEqual(self.export().returncode, 0)
        self.assertEqual(self.file.read_bytes()[:9], b"REDIS0014")
        self.assertEqual(self.export("--for", "redis-7.0").returncode, 0)
        self.expect_loaded()

    def test_redis_cli_rdb_exports_too(self):
        fill(self.node, offered(self.node))
        self.cluster.wait_equal()
        done = subprocess.run(["redis-cli", "-p", str(self.follower.port), "--rdb", self.file], capture_output=True,
                              timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.expect_loaded()

    def test_field_ttls_survive_export_and_import(self):
        """Uses the formats of Redis 7.4 and Valkey 9, which Debian's redis-server cannot load."""
        self.node.ask("HSETEX", "small", "PXAT", "4102444800000", "FIELDS", "1", "ends", "1")
        self.node.ask("EVAL", "for i = 1, 2000 do redis.call('HSETEX', KEYS[1], 'PXAT', 4102444800000 + i, "
                      "'FIELDS', 1, i, i) end redis.call('HSET', KEYS[1], 'stays', 1)", "1", "large")
        self.export_and_import(b"REDIS0012")
        self.export_and_import(b"VALKEY080", "--for", "valkey")
        self.cluster.wait_equal()
        self.assertEqual(self.export("--for", "redis-7.0").returncode, 0)
        with RedisServer("--dir", self.file.parent) as redis, redis.connect() as there:
            self.assertEqual(there.ask("HLEN", "large"), 2001)

    def test_arrays_survive_export_and_import(self):
        self.node.ask("ARRING", "ring", 1000, *range(1500))
        self.node.ask("ARMSET", "sparse", 1 << 40, "1.5", 0, "first")
        self.cluster.wait_equal()
        for server in ("valkey", "redis-7.0"):
            self.assertNotEqual(self.export("--for", server).returncode, 0)
        self.assertEqual(self.export().returncode, 0)
        self.assertEqual(self.file.read_bytes()[:9], b"REDIS0014")
        self.node.ask("DEL", "ring", "sparse")
        self.addCleanup(self.node.ask, "DEL", "ring", "sparse")
        done = subprocess.run([SERVER, "--import", self.file, f"127.0.0.1:{self.cluster.wait_leader().port}"],
                              capture_output=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.node.ask("ARLASTITEMS", "ring", 1000), [b"%d" % i for i in range(500, 1500)])
        self.assertEqual(self.node.ask("ARSCAN", "sparse", 0, 1 << 41), [[0, b"first"], [1 << 40, b"1.5"]])

    def export_and_import(self, magic, *options):
        self.cluster.wait_equal()
        self.assertEqual(self.export(*options).returncode, 0)
        self.assertEqual(self.file.read_bytes()[:9], magic)
        self.node.ask("FLUSHALL")
        leader = self.cluster.wait_leader()
        done = subprocess.run([SERVER, "--import", self.file, f"127.0.0.1:{leader.port}"], capture_output=True,
                              timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.node.ask("HPEXPIRETIME", "small", "FIELDS", "1", "ends"), [4102444800000])
        self.assertEqual(self.node.ask("HPEXPIRETIME", "large", "FIELDS", "2", "7", "stays"), [4102444800007, -1])
        self.assertEqual(self.node.ask("HLEN", "large"), 2001)

    def test_large_values_while_they_change(self):
        size = 300_000 if LONG else 10_000 if SANITIZED else 20_000
        for i in range(4):
            self.node.ask("EVAL", FILL, "4", *(f"{{large}}{kind}{i}" for kind in "hlzs"), size)
        process = subprocess.Popen([SERVER, "--export", f"127.0.0.1:{self.cluster.wait_leader().port}", self.file],
                                   stderr=subprocess.PIPE)
        with process:
            while process.poll() is None:
                self.node.ask("EVAL", CHANGE, "0")
            self.assertEqual(process.returncode, 0, process.stderr.read())
        with RedisServer("--dir", str(self.file.parent)) as server, server.connect() as redis:
            for i in range(4):
                counts = {"h": "HLEN", "l": "LLEN", "z": "ZCARD", "s": "SCARD"}
                self.assertEqual({redis.ask(word, f"{{large}}{kind}{i}") for kind, word in counts.items()}, {size})
            # All values were changed by the same commands, so they must be equal in the file.
            values = {int(redis.ask("HGET", f"{{large}}h{i}", "5")) for i in range(4)}
            values |= {int(redis.ask("ZSCORE", f"{{large}}z{i}", "5")) for i in range(4)}
            self.assertEqual(len(values), 1, values)

    def test_standard_output_and_an_empty_node(self):
        self.cluster.wait_equal()
        done = self.export(to="-")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(done.stdout.startswith(b"REDIS0010"))
        self.file.write_bytes(done.stdout)
        self.expect_loaded()

    def test_save_writes_the_configured_file(self):
        with Cluster(1, options=["--save", "1 5"]) as cluster, cluster.connect() as node:
            dump = cluster.nodes[0].directory / "dump.rdb"
            for i in range(10):
                node.ask("SET", f"key{i}", i)
            wait_for(dump.exists, "a file at the save point")
            # As in Redis, SAVE is refused while the save of a save point runs.
            node.ask("CONFIG", "SET", "save", "3600 1000000")
            wait_for(lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0", "the end of the save")
            node.ask("SET", "last", "v")
            node.ask("SAVE")
            shutil.copy(dump, self.file)
            with RedisServer("--dir", str(self.file.parent)) as server, server.connect() as redis:
                self.assertEqual((redis.ask("DBSIZE"), redis.ask("GET", "last")), (11, b"v"))
            dump.unlink()
            node.ask("CONFIG", "SET", "save", "")
            node.ask("SAVE")
            self.assertTrue(dump.exists())

    def test_a_failed_export_leaves_no_file(self):
        for port, options in ((free_ports(1)[0], ()), (self.follower.port, ("--pass", "wrong"))):
            done = self.export(*options, port=port)
            self.assertEqual(done.returncode, 1)
            self.assertTrue(done.stderr)
        self.assertEqual(list(self.file.parent.iterdir()), [])


if __name__ == "__main__":
    unittest.main()

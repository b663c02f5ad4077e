"""Tests migration in both directions at realistic sizes, with --long: millions of keys under load, and 1 GB values."""

import os
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SERVER, Cluster, RedisServer, wait_for  # noqa: E402
from resp import command  # noqa: E402
from test_replicaof import LIBRARY, READERS, Load, source_of, start_source, wait_caught_up  # noqa: E402

EVERY_TYPE = """for i = ARGV[1], ARGV[1] + 9999 do
  redis.call('SET', 'string:' .. i, i, 'EX', 100000 + i) redis.call('RPUSH', 'list:' .. i, i, 'a')
  redis.call('SADD', 'set:' .. i, i) redis.call('HSET', 'hash:' .. i, 'f', i)
  redis.call('ZADD', 'zset:' .. i, i, 'm') redis.call('XADD', 'stream:' .. i, '*', 'f', i)
end"""
OF_EACH = 340_000
UNBOUNDED = ("--proto-max-bulk-len", "2gb", "--client-query-buffer-limit", "2gb")


def read_all(connection, kind, first):
    """Returns the raw replies for the values and expiry times of a thousand keys."""
    name, *rest = READERS[kind]
    keys = [b"%s:%d" % (kind, number) for number in range(first, first + 1000)]
    connection.send_raw(b"".join(command(name, key, *rest) + command("PEXPIRETIME", key) for key in keys) + b"PING\r\n")
    return b"".join(iter(connection.file.readline, b"+PONG\r\n"))


def wait_link(info):
    wait_for(lambda: info().get("master_link_status") == "up", "link", 600, step=0.2)


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "minutes and gigabytes: with --long")
class RealSizes(unittest.TestCase):
    def setUp(self):
        self.source = self.enterContext(start_source("--stream-node-max-bytes", "256"))
        self.there = self.enterContext(self.source.connect(timeout=300))

    def follow(self, cluster):
        with cluster.connect() as leader:
            leader.ask("REPLICAOF", "127.0.0.1", self.source.port)
        wait_link(lambda: source_of(cluster))

    def test_two_million_keys_migrate_in_and_out_under_load(self):
        self.there.ask("FUNCTION", "LOAD", LIBRARY)
        for first in range(0, OF_EACH, 10000):
            self.there.ask("EVAL", EVERY_TYPE, 0, first)
        cluster, load = self.enterContext(Cluster(short_timeout=True)), Load(self.source.port)
        load.start()
        self.follow(cluster)
        for _ in range(2):
            cluster.wait_leader().kill()
            cluster.start()
            wait_link(lambda: source_of(cluster))
        replica = self.enterContext(RedisServer("--replicaof", f"127.0.0.1 {cluster.followers()[0].port}"))
        behind, leader = self.enterContext(replica.connect(timeout=300)), self.enterContext(cluster.connect(timeout=60))
        wait_link(lambda: behind.info("replication"))

        load.stop()
        paused = time.monotonic()
        wait_caught_up(cluster, self.source)
        leader.ask("REPLICAOF", "NO", "ONE")
        leader.ask("SET", "moved", 1)
        print(f"    writes paused for {time.monotonic() - paused:.2f} s, after {load.count} of them")

        self.there.ask("SET", "moved", 1)
        self.assertEqual(self.there.info("stats")["sync_full"], "1")
        for kind in READERS:
            for first in range(0, OF_EACH, 1000):
                self.assertEqual(read_all(leader, kind, first), read_all(self.there, kind, first))
        behind.ask("REPLICAOF", "NO", "ONE")
        for connection in self.there, behind:  # a digest includes expired keys until they are accessed
            for database in 3, 0:
                connection.ask("SELECT", database)
                connection.ask("MGET", *(f"ek{number}" for number in range(200)))
        self.assertEqual(behind.ask("DEBUG", "DIGEST"), self.there.ask("DEBUG", "DIGEST"))
        self.assertEqual(behind.ask("FCALL", "sold", 1, "new"), 1)

    def test_a_value_of_a_gigabyte_causes_no_election(self):
        for _ in range(1024):
            self.there.ask("RPUSH", "list", os.urandom(1 << 20))
        self.there.ask("SETRANGE", "zeros", 500_000_000, "x")
        cluster = self.enterContext(Cluster(options=UNBOUNDED, short_timeout=True))
        before, leader = cluster.term_and_leader(), self.enterContext(cluster.connect(timeout=300))
        self.follow(cluster)
        leader.ask("REPLICAOF", "NO", "ONE")
        address, file = f"127.0.0.1:{leader.port}", cluster.directory / "dump.rdb"
        subprocess.run([SERVER, "--export", address, file], check=True, capture_output=True, timeout=600)
        leader.ask("FLUSHALL")
        subprocess.run([SERVER, "--import", file, address], check=True, capture_output=True, timeout=600)
        self.assertEqual(leader.ask("LINDEX", "list", 1023), self.there.ask("LINDEX", "list", 1023))
        self.assertEqual(leader.ask("STRLEN", "zeros"), 500_000_001)
        self.assertEqual(cluster.term_and_leader(), before)


if __name__ == "__main__":
    unittest.main()

"""redraft-admin migrate, from a real redis-server."""

import json
import random
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from admin.admin_tool import LIMIT_S, ask, command, on_terminal
from cluster import Cluster, RedisServer, free_ports, wait_for
from released.content import content, differences


def fill(connection, generator):
    for db in (0, 5):
        connection.ask("SELECT", db)
        for number in range(120):
            size = generator.choice((1, 3, 200))
            values = [generator.randbytes(generator.randrange(1, 80)) for _ in range(size)]
            scored = [word for value in values for word in (generator.random(), value)]
            connection.ask(*generator.choice((
                ("SET", number, b"".join(values)), ("RPUSH", number, *values), ("SADD", number, *values),
                ("HSET", number, *values, *values), ("ZADD", number, *scored), ("XADD", number, "*", "f", values[0]))))
            if generator.random() < 0.3:
                connection.ask("EXPIRE", number, 10_000)
    connection.ask("FUNCTION", "LOAD", "#!lua name=shop\nredis.register_function('f', function() end)")
    connection.ask("SELECT", 0)


class Migration(unittest.TestCase):
    def start(self, size):
        self.cluster = self.enterContext(Cluster(size, short_timeout=True))
        self.redis = self.enterContext(RedisServer("--repl-diskless-sync-delay", 0))
        self.source, self.address = self.enterContext(self.redis.connect()), f"127.0.0.1:{self.redis.port}"
        fill(self.source, random.Random(34))

    def assert_nothing_was_cut_over(self):
        self.assertEqual(self.source.ask("SET", "still", "writable"), b"OK")
        with self.cluster.connect() as connection:
            self.assertIn(b"READONLY", connection.call("SET", "k", "v").value)

    def test_no_acknowledged_write_is_lost_through_a_failover_and_the_cutover(self):
        self.start(3)
        self.source.ask("CONFIG", "SET", "requirepass", "old-secret")
        url, at = f"redis://:old-secret@{self.address}", self.cluster.followers()[0]

        def write():
            """Counts, and makes keys that expire during the comparison, until the Redis is fenced."""
            with self.redis.connect() as writer:
                writer.ask("AUTH", "old-secret")
                for count in range(10**7):
                    writer.call("SET", f"brief:{count}", 1, "PX", 1 + count % 300)
                    if writer.call("INCR", "counter").is_error:
                        return count

        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            try:
                self.assertFalse(ask("migrate", url, "--no-cutover", at=at)["cut_over"])
                self.assert_nothing_was_cut_over()
                with RedisServer() as other, other.connect() as connection:
                    connection.ask("CONFIG", "SET", "requirepass", "another")
                    refused = ask("migrate", f"redis://another@127.0.0.1:{other.port}", "--yes", at=at, status=1)
                self.assertIn("already replicates", refused["error"])
                with at.connect() as connection:
                    self.assertEqual(connection.ask("CONFIG", "GET", "masterauth")[1], b"old-secret")
                self.cluster.hand_over(at)
                result = ask("migrate", url, "--yes", "--compare", 0, at=self.cluster.followers()[0])
            finally:
                fenced = self.source.call("SET", "k", "v").value
                self.source.ask("CONFIG", "SET", "min-replicas-to-write", 1)
        self.assertIn(b"NOREPLICAS", fenced)
        self.assertGreaterEqual(result["compared_keys"], 242)
        with self.cluster.connect() as connection:
            self.assertEqual(int(connection.ask("GET", "counter")), writing.result())
            wait_for(lambda: not connection.ask("KEYS", "brief:*") and not self.source.ask("KEYS", "brief:*"), "expiry")
            found = differences(content(self.source), content(connection))
            self.assertEqual([line for line in found if line.startswith("(") and "'zset'" not in line], [])
            self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
            self.assertEqual(connection.ask("CONFIG", "GET", "masterauth")[1], b"")

    def test_the_settings_that_an_application_can_notice_are_named(self):
        self.start(1)
        changed = {"maxmemory": "500000000", "maxmemory-policy": "allkeys-lfu", "notify-keyspace-events": "xE",
                   "timeout": "900", "proto-max-bulk-len": "2000000", "stream-node-max-entries": "7"}
        self.source.ask("CONFIG", "SET", "hz", 20, "requirepass", "old-secret",
                        *(word for pair in changed.items() for word in pair))

        def migrate(*options):
            done = subprocess.run(command(("migrate", "--no-cutover", f"redis://:old-secret@{self.address}", *options),
                                          self.cluster.nodes[0]),
                                  capture_output=True, text=True, timeout=LIMIT_S, check=True)
            self.assertNotIn("old-secret", done.stdout + done.stderr)
            return done

        def named():
            return {one["name"]: one["redis"] for one in json.loads(migrate("--json").stdout)["different_settings"]}
        self.assertRegex(migrate().stderr, r"maxmemory-policy +allkeys-lfu +noeviction")
        found = named()
        self.assertEqual({name: found.get(name) for name in (*changed, "requirepass", "hz")},
                         {**changed, "requirepass": "PASSWORD", "hz": None})
        with self.cluster.connect() as connection:
            connection.ask("CONFIG", "SET", *(word for pair in changed.items() for word in pair))
        self.assertFalse(named().keys() & changed.keys())

    def test_any_difference_prevents_the_cutover(self):
        """A script can change the source without replicating the change."""
        self.start(1)
        at, = self.cluster.nodes
        for words in (("SET", "s", "a"), ("HSET", "h", "f", "a"), ("ZADD", "z", 1, "m"), ("SADD", "set", "a")):
            self.source.ask(*words)
        ask("migrate", self.address, "--no-cutover", at=at)
        hidden = "redis.set_repl(redis.REPL_NONE) for _, c in ipairs(ARGV) do redis.call(unpack(cjson.decode(c))) end"
        for change, undo, complaint in (
                (['["set","s","b"]'], ['["set","s","a"]'], "The key 's' in db0 differs"),
                (['["expire","s","999"]'], ['["persist","s"]'], "The key 's'"),
                (['["hset","h","f","b"]'], ['["hset","h","f","a"]'], "The key 'h'"),
                (['["zadd","z","1.5","m"]'], ['["zadd","z","1","m"]'], "The key 'z'"),
                (['["del","set"]', '["sadd","set","b"]'], ['["del","set"]', '["sadd","set","a"]'], "The key 'set'"),
                (['["set","extra","1"]'], ['["del","extra"]'], "keys in the Redis, but")):
            self.source.ask("EVAL", hidden, 0, *change)
            self.assertIn(complaint, ask("migrate", self.address, "--yes", at=at, status=1)["error"])
            self.assert_nothing_was_cut_over()
            self.source.ask("EVAL", hidden, 0, *undo)
        self.assertEqual(on_terminal("migrate", self.address, at=at, typed="no\n")[0], 1)
        self.assert_nothing_was_cut_over()
        self.assertEqual(on_terminal("migrate", self.address, at=at, typed="yes\n")[0], 0)
        self.assertIn("has probably happened", ask("migrate", self.address, "--yes", at=at, status=1)["error"])

    def test_a_command_that_was_left_out_prevents_the_cutover(self):
        self.start(1)
        at, = self.cluster.nodes
        self.source.ask("SET", "n", "text")
        ask("migrate", self.address, "--no-cutover", at=at)
        self.source.ask("EVAL", "redis.set_repl(redis.REPL_NONE) redis.call('del', 'n')", 0)
        self.source.ask("RPUSH", "n", 1)
        self.assertIn("1 key or command", ask("migrate", self.address, "--yes", at=at, status=1)["error"])
        self.assert_nothing_was_cut_over()
        self.assertIn("has left out 1 key", ask("status", at=at, status=1)["problems"][0]["what"])

    def test_an_interruption_lifts_the_fence(self):
        self.start(1)
        self.source.ask("DEBUG", "POPULATE", 200_000)
        words = command(("migrate", self.address, "--yes", "--compare", 0), self.cluster.nodes[0])
        with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
            next(line for line in process.stderr if "refuses writes now" in line)
            process.terminate()
            self.assertIn("The Redis accepts writes again", process.stderr.read())
            self.assertEqual(process.wait(LIMIT_S), 1)
        self.assert_nothing_was_cut_over()

    def test_refusals_change_nothing(self):
        self.start(1)
        at, = self.cluster.nodes
        self.assertIn("--yes", ask("migrate", self.address, at=at, status=1)["error"])
        for source, complaint in ((f"127.0.0.1:{at.port}", "standalone"), (f"127.0.0.1:{free_ports(1)[0]}", "refused"),
                                  ("127.0.0.1:port", "port must be")):
            self.assertIn(complaint, ask("migrate", source, "--yes", at=at, status=1)["error"])
        with at.connect() as connection:
            connection.ask("SET", "mine", 1)
            ask("migrate", self.address, "--yes", at=at, status=1)
            self.assertEqual(connection.ask("INCR", "mine"), 2)
        self.assertEqual(self.source.ask("SET", "still", "writable"), b"OK")

"""No ordinary command makes the next write of its pipeline wait, and a failover changes none of the replies.

REDRAFT_SEED repeats a failure.
"""

import hashlib
import os
import random
import tempfile
import threading
import unittest
from pathlib import Path

from cluster import SANITIZED, SLOWDOWN, Cluster, Proxied, RedisServer, StandaloneProxy, fresh_seed, wait_for
from proxy import pipeline_cases
from proxy.pipeline_cases import MAY_SPLIT, READ_SCRIPT, READS, WRITE_SCRIPT, WRITES, parse
from resp import Connection, command
from shards.sharded import Sharded
from tls.certificates import Authority, SecureCluster

INCREMENT = ("INCR", "count")
LONG_SCRIPT = "local n = 0 for i = 1, 100000 do n = n + i end return {n, redis.call('GET', KEYS[1])}"


def pipeline(client, commands):
    """Returns the replies. A thread sends the commands, because they may exceed the sockets' buffers."""
    sender = threading.Thread(target=client.send_raw, args=(b"".join(command(*words) for words in commands),))
    sender.start()
    replies = [client.read() for _ in commands]
    sender.join()
    return replies


class PipelineTest(unittest.TestCase):
    def connect(self, **options):
        return self.enterContext(Connection(self.proxy.port, timeout=60 * SLOWDOWN, **options))

    def raft(self, field):
        return int(self.admin.info("raft")[field])

    def entries_of(self, client, commands):
        before = self.raft("raft_applied_index")
        errors = [reply.raw for reply in pipeline(client, commands) if reply.is_error]
        self.assertEqual(errors, [], commands[:2])
        return self.raft("raft_applied_index") - before

    def expect_entries(self, most, commands, client=None):
        """The leader bounds the time that an entry takes to apply, so a sanitizer makes entries shorter."""
        counts = [self.entries_of(client or self.connect(), commands) for _ in range(5)]
        self.assertLessEqual(min(counts), most * SLOWDOWN, commands[:2])


class OneCluster(PipelineTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.proxy = cls.enterClassContext(StandaloneProxy(cls.cluster.nodes))
        cls.admin = cls.enterClassContext(cls.cluster.connect())

    def setUp(self):
        self.client = self.connect()
        self.entries_of(self.client, [("FLUSHALL",), *pipeline_cases.values()])

    def test_every_command_has_a_case_or_a_reason(self):
        def leaves(commands):
            for info in commands:
                yield from leaves(info[9]) if info[9] else [(info[0].decode(), info[2])]
        excused = " ".join(MAY_SPLIT.values()).split()
        families = tuple(name for name in excused if name.endswith(("|", ".")))
        used = {"|".join(words[:length]).lower() for case in parse(READS + WRITES) for words in case
                for length in (1, 2)}
        names = [name for name, flags in leaves(self.client.ask("COMMAND"))
                 if b"admin" not in flags and not name.endswith("|help")]
        self.assertGreater(len(names), 300)
        self.assertEqual([name for name in names if (name in used) == (name in excused or name.startswith(families))],
                         [])

    def test_no_case_splits_a_pipeline(self):
        pairs, entries_max = 16, 5
        inserts = {"{read}": READ_SCRIPT, "{read_sha}": hashlib.sha1(READ_SCRIPT.encode()).hexdigest(),
                   "{write}": WRITE_SCRIPT, "{page}": "p" * 2000, "{dump}": self.client.ask("DUMP", "word"),
                   "{chunk}": self.client.ask("BF.SCANDUMP", "filter", 0)[1]}
        split, reads = [], parse(READS)
        for case in parse(READS + WRITES):
            commands = [[inserts.get(word) or word.replace("{i}", str(i + 1)) for word in words]
                        for i in range(pairs) for words in (*case, INCREMENT)]
            # An entry holds only a few writes of a kind whose recent runs were slow. That can happen once on a busy
            # machine, and always happens with a sanitizer.
            if SANITIZED and case not in reads:
                self.entries_of(self.client, commands)
            elif all(self.entries_of(self.client, commands) > entries_max for _ in range(5)):
                split.append(" ".join(case[0]))
        self.assertEqual(split, [])
        self.cluster.wait_equal()

    def test_a_long_pipeline_of_a_new_connection_takes_few_entries(self):
        for read in ("LRANGE", "list", 0, 0), ("EVAL", "return redis.call('GET', KEYS[1]) -- new", 1, "word"):
            self.expect_entries(10, [read, INCREMENT] * 1000)

    def test_scripts_are_logged_only_before_a_write(self):
        read, write = ("EVAL", READ_SCRIPT, 1, "list"), ("EVAL", WRITE_SCRIPT, 1, "other")
        self.expect_entries(0, [read] * 200)
        self.expect_entries(5, [read, write] * 50, self.client)

    def test_a_client_with_a_cache_keeps_its_pipeline_and_gets_invalidations(self):
        client = self.connect(protocol=3)
        client.ask("CLIENT", "TRACKING", "ON")
        self.expect_entries(3, [("GET", "word"), INCREMENT] * 50, client)
        self.admin.ask("SET", "word", "changed")
        self.assertEqual(client.read().plain(), [b"invalidate", [b"word"]])

    def test_a_run_of_long_reads_is_rarely_deferred(self):
        before = self.raft("raft_proxy_deferrals_total")
        replies = pipeline(self.client, [("LRANGE", "list", 0, -1), INCREMENT] * 40)
        self.assertEqual([reply.plain() for reply in replies[1::2]], list(range(1, 41)))
        self.assertEqual({len(reply.value) for reply in replies[::2]}, {pipeline_cases.SIZE})
        self.assertIn(self.raft("raft_proxy_deferrals_total") - before, range(1, 6))

    def test_a_deferred_script_is_shown_counted_and_logged_once(self):
        monitor = self.enterContext(self.cluster.connect())
        monitor.ask("MONITOR")
        self.admin.ask("CONFIG", "RESETSTAT")
        script = "redis.log(redis.LOG_WARNING, 'only once') redis.call('STRLEN', KEYS[1]) " + LONG_SCRIPT
        long_transaction = [("MULTI",), ("LLEN", "list"), ("LRANGE", "list", 0, -1), ("EXEC",)]
        self.entries_of(self.client, [("EVAL", script, 1, "word"), INCREMENT, *long_transaction, INCREMENT])
        calls = self.admin.info("commandstats")
        self.admin.ask("ECHO", "end")
        lines = b"".join(iter(lambda: (b'"end"' not in (line := monitor.read().raw)) and line, False)).lower()
        for name in "eval", "strlen", "llen", "lrange", "exec":
            self.assertEqual((lines.count(b'] "%s"' % name.encode()), calls[f"cmdstat_{name}"].split(",")[0]),
                             (1, "calls=1"), name)
        self.assertEqual(self.cluster.wait_leader().log_tail(1000).count("only once"), 1)

    def test_an_endless_script_before_a_write_can_be_killed(self):
        self.admin.ask("CONFIG", "SET", "busy-reply-threshold", 10)
        self.addCleanup(self.admin.ask, "CONFIG", "SET", "busy-reply-threshold", 5000)
        self.client.send_raw(command("EVAL", "while true do end", 0) + command(*INCREMENT))
        wait_for(lambda: not self.admin.call("SCRIPT", "KILL").is_error, "running script")
        self.assertIn(b"killed", self.client.read().raw)
        self.assertEqual(self.client.read().plain(), 1)

    def test_a_script_that_describes_its_node_gets_the_leaders_answer(self):
        script = "return {redis.call('INFO', 'replication'):match('role:%a+'), redis.call('MEMORY', 'USAGE', KEYS[1])}"
        replies = pipeline(self.client, [("EVAL", script, 1, "hash"), INCREMENT] * 3)
        self.assertEqual([reply.plain() for reply in replies[::2]],
                         [[b"role:master", self.admin.ask("MEMORY", "USAGE", "hash")]] * 3)

    def test_the_stored_replies_of_time_do_not_make_the_nodes_differ(self):
        for _ in range(40):  # each session keeps its replies, and a tenth of all times have fewer digits
            pipeline(self.connect(), [("TIME",), INCREMENT, ("MULTI",), ("TIME",), INCREMENT, ("EXEC",)])
        passes = self.raft("raft_audit_passes")
        self.admin.ask("CLUSTER", "AUDIT")
        wait_for(lambda: self.raft("raft_audit_passes") > passes, "complete audit", 60)
        self.assertEqual(self.raft("raft_audit_differences"), 0)


class Generated(PipelineTest):
    """Every read shows what the writes around it change, so one that runs at another place gets another reply."""

    ROUNDS = 12 if os.environ.get("REDRAFT_LONG") else 2

    @staticmethod
    def step(rng, tag):
        count, text, items, board, events = (f"{{{tag}}}{name}" for name in "count text items board events".split())
        number = rng.randrange(1 << 20)
        maybe_write = "if ARGV[1] == '0' then redis.call('INCR', KEYS[1]) end return redis.call('GET', KEYS[1])"
        reads = [("GET", count), ("MGET", count, text), ("GETRANGE", text, -9, -1), ("LRANGE", items, -3, -1),
                 ("ZREVRANGE", board, 0, 9, "WITHSCORES"), ("ZUNION", 1, board), ("ECHO", number), ("PING",),
                 ("XREVRANGE", events, "+", "-", "COUNT", 2),
                 ("EVAL_RO", "return redis.call('LLEN', KEYS[1])", 1, items),
                 ("EVAL", f"return redis.call('GET', KEYS[1]) -- {number % 5}", 1, count)]
        long_reads = [("LRANGE", items, 0, -1), ("EVAL", LONG_SCRIPT, 1, count), ("LPOS", items, "none"), ("GET", text)]
        writes = [("INCR", count), ("RPUSH", items, *[number] * rng.choice((1, 1, 300))),
                  ("ZADD", board, number, number % 99), ("LTRIM", items, -rng.choice((10, 2000, 9000)), -1),
                  ("XADD", events, "MAXLEN", 9, "1-*", "n", number),
                  ("SET", text, str(number) * rng.choice((1, 1, 1, 3000, 3000, 40_000))),
                  ("EVAL", f"{maybe_write} -- {tag} {number % 20}", 1, count, number % 3)]

        def any_of(write_weight):
            return rng.choice(rng.choices((reads, long_reads, writes), (10, 1, write_weight))[0])
        if rng.random() < 0.1:
            return [("MULTI",), *(any_of(2) for _ in range(rng.randrange(4))), ("EXEC",)]
        return [any_of(10)]

    def compare_across_crashes(self, tags, crash, client=None):
        """Returns a connection to the Redis that has run the same commands."""
        seed = fresh_seed()
        rng = random.Random(seed)
        oracle = self.enterContext(self.enterContext(RedisServer()).connect())
        client = client or self.connect()
        for _ in range(self.ROUNDS):
            commands = [words for _ in range(8) for tag in [rng.choice(tags)] for _ in range(75)
                        for words in self.step(rng, tag)]
            expected = pipeline(oracle, commands)
            crash_at = rng.randrange(len(commands) // 2)
            sender = threading.Thread(target=client.send_raw, args=(b"".join(command(*words) for words in commands),))
            sender.start()
            for i, (words, reply) in enumerate(zip(commands, expected)):
                if i == crash_at:
                    crash(rng)
                self.assertEqual(client.read().raw, reply.raw, f"seed {seed}, command {i}: {str(words)[:200]}")
            sender.join()
        return oracle

    def test_replies_are_those_of_redis_although_the_leader_crashes(self):
        cluster = self.enterContext(Cluster(short_timeout=True))
        self.proxy = self.enterContext(StandaloneProxy(cluster.nodes))

        def crash(_):
            cluster.wait_leader().kill()
            cluster.start()
        self.compare_across_crashes(["a"], crash)
        cluster.wait_equal()

    def test_so_they_are_at_a_proxy_port(self):
        cluster = self.enterContext(Proxied(short_timeout=True))
        own = cluster.followers()[0]

        def crash(_):
            if cluster.wait_leader() is own:
                cluster.hand_over()
            cluster.wait_leader().kill()
            cluster.start()
        self.compare_across_crashes(["a"], crash, self.enterContext(Connection(own.proxy_port, timeout=60 * SLOWDOWN)))
        cluster.wait_equal()

    def test_so_they_are_with_tls_snapshots_eviction_and_a_redis_replica(self):
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory())))
        authority.sign("server")
        cluster = self.enterContext(SecureCluster(authority, short_timeout=True, options=(
            "--snapshot-log-entries", 50, "--maxmemory", "20mb", "--maxmemory-policy", "volatile-random")))
        self.proxy = self.enterContext(StandaloneProxy([node.tls_port for node in cluster.nodes], "--tls-cluster",
                                                       "yes", *authority.server_options()))
        filler = self.connect()
        pipeline(filler, [("SET", number, "x" * 10_000, "EX", 9000) for number in range(2500)])
        self.assertLess(filler.ask("DBSIZE"), 2500)
        replica = self.enterContext(self.enterContext(RedisServer("--repl-diskless-load", "swapdb")).connect())
        replica.ask("REPLICAOF", "127.0.0.1", cluster.followers()[0].port)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up", "replica that is online", 60)

        def crash(_):
            cluster.wait_leader().kill()
            cluster.start()
        oracle = self.compare_across_crashes(["a"], crash)
        filler.ask("SET", "mark", 1)
        wait_for(lambda: replica.call("GET", "mark").plain() == b"1", "last write at the replica", 60)
        contents = [("MGET", "{a}count", "{a}text"), ("LRANGE", "{a}items", 0, -1), ("XRANGE", "{a}events", "-", "+"),
                    ("ZRANGE", "{a}board", 0, -1, "WITHSCORES")]
        for words in contents:
            self.assertEqual(replica.ask(*words), oracle.ask(*words), words)
        cluster.wait_equal()

    def test_so_they_are_while_memory_is_full(self):
        cluster = self.enterContext(Cluster())
        self.proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        client, oracle = self.connect(), self.enterContext(self.enterContext(RedisServer()).connect())
        seed = fresh_seed()
        rng = random.Random(seed)
        data = [("RPUSH", "items", *range(5000)), ("SET", "text", "x" * 3_000_000), ("SET", "count", 7)]
        flagged = [("EVAL", f"#!lua{flags}\nreturn redis.call('LLEN', KEYS[1])", 1, "items")
                   for flags in ("", " flags=no-writes", " flags=allow-oom")]
        choices = [*flagged, ("LRANGE", "items", 0, 2), ("LRANGE", "items", 0, -1), ("GET", "count"),
                   ("EVAL", "return redis.call('LINDEX', KEYS[1], 0)", 1, "items"), ("LPOP", "items"),
                   ("EVAL", "return redis.call('LPOP', KEYS[1])", 1, "items"), ("APPEND", "text", "more"),
                   ("STRLEN", "text")]
        commands = rng.choices(choices, k=600)
        replies = []
        for connection in client, oracle:
            pipeline(connection, data)
            connection.ask("CONFIG", "SET", "maxmemory", "2mb")
            replies.append([reply.raw[:4] if reply.is_error else reply.raw for reply in pipeline(connection, commands)])
        self.assertIn(b"-OOM", replies[0])
        for i, (words, actual, expected) in enumerate(zip(commands, *replies)):
            self.assertEqual(actual, expected, f"seed {seed}, command {i}: {words}")
        cluster.wait_equal()

    def test_so_they_are_with_two_shards(self):
        cluster = self.enterContext(Sharded(shards=2, size=3, short_timeout=True))
        self.proxy = self.enterContext(StandaloneProxy(cluster.nodes))
        tags = ["a", "b"]
        self.assertNotEqual(*(cluster.owner(tag) for tag in tags))
        self.admin = self.enterContext(cluster.owner("a").connect())
        mixed = [("MGET", "{a}1", "{a}2"), ("ZUNION", 2, "{a}1", "{a}2"), ("PING",),
                 ("EVAL", READ_SCRIPT, 1, "{a}1"), ("INCR", "{a}other")]
        self.expect_entries(10, mixed * 100)

        def crash(rng):
            leader = cluster.leader(rng.choice(cluster.groups))
            leader.kill()
            leader.start()
            leader.wait_ready()
        self.compare_across_crashes(tags, crash)

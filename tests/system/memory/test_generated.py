"""Seeded workloads under maxmemory, compared with a real Redis: scripts, functions, transactions and pipelines.

REDRAFT_SEED selects the first seed.
"""

import os
import random
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import Proxied, RedisServer
from resp import Connection, command

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + (20 if os.environ.get("REDRAFT_LONG") else 1))
KB, MB = 1 << 10, 1 << 20
# Runs the commands in ARGV[3...], each after its number of words, ARGV[1] times. "$" stands for a distinct value of
# ARGV[2] bytes, and "<" for the previous reply.
BODY = """
local last
for round = 1, args[1] do
  local value, at = round .. string.rep('v', args[2]), 3
  while args[at] do
    local words = {}
    for i = 1, args[at] do words[i] = ({['$'] = value, ['<'] = last})[args[at + i]] or args[at + i] end
    last, at = redis.call(unpack(words)), at + 1 + args[at]
  end
end
return 1
"""
SCRIPT = "local args = ARGV " + BODY
LIBRARY = f"#!lua name=workloads\nredis.register_function('run', function(keys, args) {BODY} end)"
# Each of these writes a value and removes one of the same size.
CHURN = [
    [("LPUSH", "list", "$"), ("LTRIM", "list", 0, 2)],
    [("RPUSH", "list", "$"), ("LPOP", "list")],
    [("RPUSH", "list", "x"), ("LSET", "list", -1, "$"), ("LREM", "list", 1, "$")],
    [("SADD", "set", "kept", "$"), ("SREM", "set", "$")],
    [("HSET", "hash", "kept", 1, "field", "$")],
    [("HSET", "hash", "kept", 1, "$", 1), ("HDEL", "hash", "$")],
    [("ZADD", "zset", 0, "kept", 1, "$"), ("ZREMRANGEBYSCORE", "zset", 1, 1)],
    [("XADD", "stream", "MAXLEN", 2, "*", "field", "$")],
    [("SET", "string", "$"), ("COPY", "string", "copy"), ("UNLINK", "copy")],
    [("APPEND", "appended", "$"), ("RENAME", "appended", "string")],
    [("SADD", "members", "$"), ("SUNIONSTORE", "union", "members"), ("PEXPIRE", "members", 0)],
]
REMOVALS = [("DEL", "burst"), ("LPOP", "burst"), ("LTRIM", "burst", 1, 0), ("PEXPIRE", "burst", 0)]
READS = [("LRANGE", "list", 0, -1), ("SCARD", "set"), ("HGET", "hash", "field"), ("HLEN", "hash"),
         ("ZRANGE", "zset", 0, -1), ("XLEN", "stream"), ("GET", "string"), ("SMEMBERS", "union"), ("LLEN", "jobs"),
         ("DBSIZE",)]


def requests_for(form, commands, rounds, size):
    """Returns the requests that run the commands `rounds` times with values of `size` bytes."""
    if form in ("script", "function"):
        words = [word for one in commands for word in (len(one), *one)]
        return [(*(("EVAL", SCRIPT) if form == "script" else ("FCALL", "run")), 0, rounds, size, *words)]
    plain = [[f"{n + 1}{'v' * size}" if word == "$" else word for word in one]
             for n in range(rounds) for one in commands]
    return [("MULTI",), *plain, ("EXEC",)] if form == "transaction" else plain


def errors_of(connection, requests):
    """Pipelines the requests, and returns the errors among their replies and among the replies in EXEC."""
    with ThreadPoolExecutor(1) as sender:
        sender.submit(connection.send_raw, b"".join(command(*words) for words in requests))
        replies = [connection.read() for _ in requests]
    replies += [inner for reply in replies if isinstance(reply.value, list) for inner in reply.value]
    return [reply.value for reply in replies if reply.is_error]


class Generated(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Proxied(3))
        self.redis = self.enterContext(RedisServer())

    def connect(self, limit, policy, proxied):
        """Empties both servers, and returns a port of each."""
        ports = self.cluster.followers()[0].proxy_port if proxied else self.cluster.wait_leader().port, self.redis.port
        for port in ports:
            with Connection(port) as connection:
                connection.ask("CONFIG", "SET", "maxmemory", 0)
                connection.ask("FLUSHALL")
                connection.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
                # Redis also counts its own structures and its clients' buffers toward maxmemory.
                overhead = 4 * MB if port == self.redis.port else 0
                connection.ask("CONFIG", "SET", "maxmemory", limit + overhead, "maxmemory-policy", policy)
        return ports

    def test_work_that_adds_little_data_runs_as_in_redis(self):
        for seed in SEEDS:
            rng = random.Random(seed)
            with self.subTest(seed=seed):
                ports = self.connect(4 * MB, "noeviction", proxied=False)
                ours, theirs = (self.enterContext(Connection(port)) for port in ports)
                steps = [[("RPUSH", "jobs", "j" * 10 * KB)] * 100,
                         requests_for("script", [("LPOP", "jobs"), ("RPUSH", "jobs", "<")], 600, 0)]
                for commands in rng.sample(CHURN, len(CHURN)):
                    size = rng.choice([KB, 10 * KB, 50 * KB])
                    steps.append(requests_for(rng.choice(["script", "function"]), commands, 6000 * KB // size, size))
                    # Redis counts the queued commands toward maxmemory, so a transaction must stay small there.
                    steps.append(requests_for(rng.choice(["transaction", "pipeline"]), commands, 8, size))
                # Scripts write and ordinary commands remove, in a burst that the leader does not expect.
                steps += [requests_for("script", [("DEL", "none")], 1, 0)] * 20
                push = requests_for("script", [("RPUSH", "burst", "$")], 1, 50 * KB)
                steps.append([request for _ in range(200) for request in (*push, rng.choice(REMOVALS))])
                for requests in steps:
                    self.assertEqual(errors_of(ours, requests), errors_of(theirs, requests), requests[0][3:])
                    for read in READS:
                        self.assertEqual(ours.ask(*read), theirs.ask(*read), read)
                self.cluster.wait_equal()

    def test_a_full_cache_refuses_no_write_that_redis_accepts(self):
        for seed in SEEDS:
            rng = random.Random(seed)
            for policy, proxied in (("allkeys-lru", False), ("volatile-random", True)):
                clients = [[request for n in range(100) for request in self.cache_write(rng, f"{client}:{n}")]
                           for client in range(4)]
                for port in self.connect(16 * MB, policy, proxied):
                    with self.subTest(seed=seed, policy=policy, redis=port == self.redis.port):
                        self.assertEqual(self.errors_of_full_cache(port, clients), [])
                self.cluster.wait_equal()

    @staticmethod
    def cache_write(rng, key):
        size = rng.choice([KB, 10 * KB, 100 * KB])
        write = rng.choice([("SET", key, "$"), ("SETRANGE", key, size, "x"), ("SETBIT", key, 8 * size, 1),
                            ("RPUSH", key, "$"), ("HSET", key, "field", "$")])
        form = rng.choice(["script", "script", "function", "transaction", "pipeline"])
        return requests_for(form, [write, ("EXPIRE", key, 1000)], 1, size)

    @staticmethod
    def errors_of_full_cache(port, clients):
        def run(requests):
            with Connection(port) as connection:
                return errors_of(connection, requests)
        errors = run([("SET", f"old:{n}", "v" * 20 * KB, "EX", 1000) for n in range(1100)])
        with ThreadPoolExecutor(len(clients)) as pool:
            return errors + [error for found in pool.map(run, clients) for error in found]

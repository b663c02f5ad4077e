"""Commands from redraft-generate run on a real redis-server, whose data must arrive through REPLICAOF and --import.

The source is the redis-server on PATH, so a newer Redis or a Valkey can take its place. REDRAFT_SEED is the first seed,
and REDRAFT_SEEDS their number.
"""

import io
import os
import re
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import BUILD, SANITIZED, SERVER, Cluster, RedisServer, wait_for  # noqa: E402
from resp import command  # noqa: E402
from test_replicaof import source_of, start_source, wait_caught_up, wait_up  # noqa: E402

FIRST_SEED = int(os.environ.get("REDRAFT_SEED", 1))
SEEDS = int(os.environ.get("REDRAFT_SEEDS", 60 if os.environ.get("REDRAFT_LONG") else 1 if SANITIZED else 4))
COMMANDS_PER_CHECK = 500
DATABASES = 16
# It creates consumers without pending entries at other times than later versions do, and does not propagate all.
IS_REDIS_7_0 = b" v=7.0." in subprocess.run(["redis-server", "--version"], check=True, capture_output=True).stdout
# Keys and fields that could expire between the reads of two servers get a later expiry time.
POSTPONE_EXPIRY = f"""
local function is_soon(ttl) return type(ttl) == 'number' and ttl >= 0 and ttl < 3600000 end
for db = 0, {DATABASES - 1} do
  redis.call('SELECT', db)
  for _, key in ipairs(redis.call('KEYS', '*')) do
    if is_soon(redis.call('PTTL', key)) then redis.call('EXPIRE', key, 7200) end
    for _, field in ipairs(redis.call('TYPE', key).ok == 'hash' and redis.call('HKEYS', key) or {{}}) do
      if is_soon(redis.pcall('HPTTL', key, 'FIELDS', 1, field)[1]) then
        redis.call('HEXPIRE', key, 7200, 'FIELDS', 1, field)
      end
    end
  end
end
"""


def generated_commands(seed):
    printed = io.BytesIO(subprocess.run([BUILD / "redraft-generate", "--first", str(seed), "--seeds", "1", "--resp",
                                         "--no-modules"],
                                        check=True, capture_output=True).stdout)
    while header := printed.readline():
        yield [printed.read(int(printed.readline()[1:]) + 2)[:-2] for _ in range(int(header[1:]))]


def is_corrupt(payload, node):
    return b"Bad data format" in node.call("RESTORE", "probe", 0, payload, "REPLACE").raw


def is_wanted(words, node):
    """Filters commands, also those that are arguments of a script. `node` is ours, and judges RESTORE's payloads."""
    names = {word.lower() for word in words}
    has_huge_number = any(re.fullmatch(rb"-?\d{10,}", word) for word in words)
    return not any((
        # These reads can take unbounded time or memory in Redis.
        names & {b"srandmember", b"hrandfield", b"zrandmember", b"lcs"},
        # Redis leaves the order of equal weights open.
        {b"sort", b"by", b"alpha"} <= names,
        # Valkey finds other places than Redis around this longitude.
        b"180" in names and any(name.startswith((b"georadius", b"geosearch")) for name in names),
        # An AOF does not record this setting, which shows in the bytes of a HyperLogLog.
        b"hll-sparse-max-bytes" in names,
        # The rest would be reported as left out. The result of a lexicographical range can be unknown.
        b"zremrangebylex" in names or {b"zrangestore", b"bylex"} <= names,
        # Newer servers let LSET's index and BITFIELD's offset overflow, and a bound of scores underflow.
        b"lset" in names and has_huge_number,
        b"bitfield" in names and any(re.fullmatch(rb"#-?\d{10,}", word) for word in words),
        {b"1e-5000", b"(1e-5000"} & names and any(name.endswith(b"byscore") for name in names),
        # Valkey accepts any expiry time for a field, and any word in place of FIELDS.
        b"fields" in names and any(re.fullmatch(rb"\d{14,}", word) for word in words),
        b"hgetdel" in names and b"fields" not in names,
        # Redis validates less of a payload.
        any(word.startswith(b"restore") and is_corrupt(payload, node) for word, payload in zip(words, words[3:]))))


def batches(seed, node):
    """Lists of about COMMANDS_PER_CHECK commands. No transaction is split."""
    batch, in_transaction = [], False
    for words in generated_commands(seed):
        if is_wanted(words, node):
            batch.append(words)
        in_transaction = words[0] == b"multi" or (in_transaction and words[0] != b"exec")
        if len(batch) >= COMMANDS_PER_CHECK and not in_transaction:
            yield batch
            batch = []
    yield batch


def as_map(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


def read_stream(server, key):
    info = as_map(server.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [(group[b"name"], group[b"last-delivered-id"],
               [(entry, consumer, count) for entry, consumer, _, count in group[b"pending"]],
               [] if IS_REDIS_7_0 else [as_map(consumer)[b"name"] for consumer in group[b"consumers"]])
              for group in map(as_map, info[b"groups"])]
    return info[b"entries"], info[b"last-generated-id"], info[b"entries-added"], info[b"max-deleted-entry-id"], groups


def read_hash(server, key):
    fields = sorted(as_map(server.ask("HGETALL", key)).items())
    expiry = server.call("HPEXPIRETIME", key, "FIELDS", len(fields), *(field for field, _ in fields))
    return fields, [-1] * len(fields) if expiry.is_error else expiry.plain()  # Redis 7.0 has no field expiry


def read_sorted_set(server, key):
    """Distances that STOREDIST computes may differ in the last bits, so fractions are rounded."""
    scores = {member: float(score) for member, score in as_map(server.ask("ZRANGE", key, 0, -1, "WITHSCORES")).items()}
    return sorted((member, score if score.is_integer() else f"{score:.9g}") for member, score in scores.items())


READERS = {b"string": lambda server, key: server.ask("GET", key),
           b"list": lambda server, key: server.ask("LRANGE", key, 0, -1),
           b"set": lambda server, key: sorted(server.ask("SMEMBERS", key)),
           b"zset": read_sorted_set, b"hash": read_hash, b"stream": read_stream}


def read_all(server):
    """{(database, key): (type, expiry time, value)}, and the function libraries."""
    data = {"functions": sorted(as_map(library)[b"library_code"]
                                for library in server.ask("FUNCTION", "LIST", "WITHCODE"))}
    for database in range(DATABASES):
        server.ask("SELECT", database)
        for key in server.ask("KEYS", "*"):
            kind = server.ask("TYPE", key)
            data[database, key] = kind, server.ask("PEXPIRETIME", key), READERS[kind](server, key)
    return data


def replay_in_redis(directory):
    """(data, number of failed commands) of a new redis-server that loads a copy of the append-only directory."""
    redis = RedisServer("--appendonly", "yes")
    shutil.copytree(directory, redis.directory / directory.name)
    with redis, redis.connect() as connection:
        return read_all(connection), redis.log.read_bytes().count(b"sending an error to its AOF-loading-client")


class Generated(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.following = cls.enterClassContext(Cluster(1, options=["--proto-max-bulk-len", "1mb"]))
        cls.importing = cls.enterClassContext(Cluster(1))
        cls.follower = cls.enterClassContext(cls.following.connect())
        cls.importer = cls.enterClassContext(cls.importing.connect())

    def assert_arrived(self, route, node, left_out):
        """Redis does not propagate a few effects, such as a key that a failed BITFIELD creates. Where we differ from
        the source, we must therefore have the same data as another Redis, and no more errors."""
        ours, expected = read_all(node), read_all(self.there)
        replayed, errors = replay_in_redis(self.directory) if ours != expected or left_out else (expected, 0)
        for key in ours.keys() | expected.keys():
            if ours.get(key) != expected.get(key):
                self.assertEqual(ours.get(key), replayed.get(key), f"{key} through {route}: {left_out}")
        self.assertLessEqual(len(left_out), errors, f"through {route}: {left_out}")

    def check_link(self):
        wait_caught_up(self.following, self.source)
        count = int(source_of(self.following)["master_left_out"])
        log = self.following.nodes[0].log.read_text(errors="replace").splitlines()
        self.assert_arrived("REPLICAOF", self.follower, log[len(log) - count:])

    def check_import(self):
        self.importer.ask("FLUSHALL")
        self.importer.ask("FUNCTION", "FLUSH")
        done = subprocess.run([SERVER, "--import", self.directory, f"127.0.0.1:{self.importer.port}"],
                              capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 1 if done.stderr else 0)
        self.assert_arrived("--import", self.importer, done.stderr.splitlines())

    def follow(self):
        for words in ("REPLICAOF", "NO", "ONE"), ("FLUSHALL",), ("FUNCTION", "FLUSH"):
            self.follower.ask(*words)
        self.follower.ask("REPLICAOF", "127.0.0.1", self.source.port)
        wait_up(self.following)

    def run_seed(self, seed, writer):
        self.follow()
        for batch in batches(seed, self.importer):
            writer.send_raw(b"".join(command(*words) for words in batch))
            for _ in batch:
                writer.read()
            self.there.ask("EVAL", POSTPONE_EXPIRY, 0)
            self.check_link()
            self.check_import()
        # The final state once more: as a rewritten AOF, which has commands of its own, and as a full resync.
        self.there.ask("BGREWRITEAOF")
        wait_for(lambda: self.there.info("persistence")["aof_rewrite_in_progress"] == "0", "rewrite")
        self.check_import()
        self.follow()
        self.check_link()

    def test_every_key_arrives(self):
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            with (self.subTest(seed=seed),
                  start_source("--appendonly", "yes", "--appendfsync", "no", "--aof-use-rdb-preamble", "no",
                               "--sanitize-dump-payload", "yes") as self.source,
                  self.source.connect() as self.there, self.source.connect() as writer):
                self.directory = self.source.directory / "appendonlydir"
                self.run_seed(seed, writer)

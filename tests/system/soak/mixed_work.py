"""A client that endlessly uses the operations of all Redis data types, on keys whose number and size stay bounded."""

import itertools
import random

KEYS = 200
FIELDS = 60
SLOT = "{soak}"  # all keys in one hash slot, so that commands may take several

SCRIPTS = ["redis.call('INCR', KEYS[1]) return redis.call('GET', KEYS[1]) .. '%d'",
           "for i = 1, %d %% 20 do redis.call('HSET', KEYS[2], i, ARGV[1]) end return redis.call('HLEN', KEYS[2])",
           "return {redis.call('TYPE', KEYS[1]), redis.call('PTTL', KEYS[2]), %d}"]
LIBRARY = """#!lua name=soak%d
redis.register_function('soak%d', function(keys, arguments) return redis.call('APPEND', keys[1], arguments[1]) end)"""


class Work:
    """`batch` returns the next pipeline for one connection. Errors that depend on the data are expected."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.kinds = [self.strings, self.lists, self.sets, self.hashes, self.sorted_sets, self.streams, self.scripts,
                      self.transactions, self.whole_keys, self.bits_and_places]

    def batch(self, size=50):
        commands = []
        while len(commands) < size:
            commands += self.random.choice(self.kinds)()
        return commands

    def key(self, kind):
        return f"{SLOT}:{kind}:{self.random.randrange(KEYS)}"

    def field(self):
        return f"f{self.random.randrange(FIELDS)}"

    def text(self):
        return "x" * self.random.choice([1, 20, 100, 2000])

    def one_of(self, *commands):
        return [self.random.choice(commands)]

    def strings(self):
        key = self.key("string")
        return self.one_of(("SET", key, self.text(), "PX", self.random.randrange(1, 5000)), ("SET", key, self.text()),
                           ("SETRANGE", key, self.random.randrange(3000), self.text()), ("GETDEL", key),
                           ("INCRBY", self.key("number"), 7), ("GETEX", key, "EX", 2), ("GET", key),
                           ("MSET", key, "1", self.key("string"), self.text()))

    def lists(self):
        key = self.key("list")
        return self.one_of(("LPUSH", key, *[self.text()] * 3), ("RPOP", key, 2), ("LSET", key, 0, self.text()),
                           ("LINSERT", key, "BEFORE", "x", "y"), ("BLPOP", key, self.key("list"), "0.01"),
                           ("LMOVE", key, self.key("list"), "LEFT", "RIGHT"), ("LRANGE", key, 0, -1)) + [
                               ("LTRIM", key, 0, FIELDS)]

    def sets(self):
        key = self.key("set")
        return self.one_of(("SADD", key, *[self.field() for _ in range(5)]), ("SPOP", key, 2),
                           ("SREM", key, self.field()), ("SADD", key, *range(self.random.randrange(1, 600))),
                           ("SUNIONSTORE", self.key("set"), key, self.key("set")), ("SMEMBERS", key),
                           ("SDIFFSTORE", key, key, self.key("set")))

    def hashes(self):
        key = self.key("hash")
        return self.one_of(("HSET", key, self.field(), self.text()), ("HDEL", key, self.field()),
                           ("HINCRBY", key, "count", 1), ("HGETALL", key), ("HRANDFIELD", key, 3))

    def sorted_sets(self):
        key = self.key("zset")
        return self.one_of(("ZADD", key, self.random.random(), self.field(), 5, self.field()), ("ZPOPMIN", key, 2),
                           ("ZINCRBY", key, 3, self.field()), ("ZRANGE", key, 0, -1, "WITHSCORES"),
                           ("ZREMRANGEBYRANK", key, 0, 3), ("ZUNIONSTORE", key, 2, key, self.key("zset")),
                           ("BZPOPMAX", key, "0.01"))

    def streams(self):
        key, group, consumer = self.key("stream"), f"g{self.random.randrange(3)}", f"c{self.random.randrange(5)}"
        return [("XADD", key, "MAXLEN", "~", 100, "*", self.field(), self.text())] + self.one_of(
            ("XGROUP", "CREATE", key, group, "0", "MKSTREAM"), ("XGROUP", "DESTROY", key, group),
            ("XREADGROUP", "GROUP", group, consumer, "COUNT", 20, "STREAMS", key, ">"),
            ("XAUTOCLAIM", key, group, consumer, 10, "0", "COUNT", 20), ("XGROUP", "DELCONSUMER", key, group, consumer),
            ("XREADGROUP", "GROUP", group, consumer, "COUNT", 20, "NOACK", "STREAMS", key, ">"),
            ("XTRIM", key, "MAXLEN", 20), ("XINFO", "STREAM", key, "FULL"))

    def scripts(self):
        number = self.random.randrange(30)
        return self.one_of(
            ("EVAL", self.random.choice(SCRIPTS) % number, 2, self.key("number"), self.key("hash"), self.text()),
            ("FUNCTION", "LOAD", "REPLACE", LIBRARY % (number, number)),
            ("FCALL", f"soak{number}", 1, self.key("short"), "x")) + [("EXPIRE", self.key("short"), 1)]

    def transactions(self):
        inside = itertools.chain(self.strings(), self.hashes(), self.sorted_sets())
        return [("WATCH", self.key("string")), ("MULTI",), *inside, self.random.choice([("EXEC",), ("DISCARD",)])]

    def whole_keys(self):
        kind = self.random.choice(["string", "list", "set", "hash", "zset", "stream"])
        key, other = self.key(kind), self.key(kind)
        return self.one_of(("DEL", key), ("UNLINK", key, other), ("RENAME", key, other), ("COPY", key, other),
                           ("PEXPIRE", key, self.random.randrange(3000)), ("PERSIST", key), ("OBJECT", "ENCODING", key),
                           ("SORT", key, "ALPHA", "STORE", self.key("list")), ("SCAN", 0, "COUNT", 20), ("DUMP", key))

    def bits_and_places(self):
        return self.one_of(("SETBIT", self.key("bits"), self.random.randrange(20000), 1),
                           ("BITOP", "XOR", self.key("bits"), self.key("bits"), self.key("bits")),
                           ("PFADD", self.key("hll"), self.field()), ("PFMERGE", self.key("hll"), self.key("hll")),
                           ("GEOADD", self.key("geo"), 13.3, 38.1, self.field()),
                           ("PUBLISH", "news", self.text()), ("SPUBLISH", SLOT, "x"))

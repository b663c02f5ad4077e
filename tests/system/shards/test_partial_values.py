"""Commands across shards fetch only the parts of values that they use, and behave as on one server."""

import os
import random
import unittest

from cluster import Cluster, RedisServer, oracle_differs, wait_for
from resp import Connection
from shards.routing import Movable, new_id, pipeline, transaction
from shards.sharded import ask

CASES = int(os.environ.get("REDRAFT_CASES", "150"))
SEED = int(os.environ.get("REDRAFT_SEED", "1"))
CONTENTS = """
local result = {}
for i, key in ipairs(KEYS) do
  local kind = redis.call('TYPE', key).ok
  local reads = {string = {'GET', key}, list = {'LRANGE', key, 0, -1}, set = {'SORT', key, 'ALPHA'},
                 zset = {'ZRANGE', key, 0, -1, 'WITHSCORES'}, hash = {'HGETALL', key}, none = {'EXISTS', key},
                 stream = {'XRANGE', key, '-', '+'}, ['ReJSON-RL'] = {'JSON.GET', key}}
  result[i] = {kind, redis.call('TTL', key) > 0, redis.call(unpack(reads[kind]))}
  if kind == 'stream' then
    local pending = redis.pcall('XPENDING', key, 'g')
    table.insert(result[i], pending.err and 'no group' or pending)
  end
end
return result
"""


def read_contents(connection, keys):
    return connection.ask("EVAL", CONTENTS, len(keys), *keys)


class Generator:
    """Makes requests in which commands with several keys depend on the commands before them."""

    def __init__(self, seed, keys, has_redis8):
        self.rng, self.keys, self.ids = random.Random(seed), keys, iter(range(100, 1 << 30))
        self.families = ["list", "list", "set", "zset", "stream", "string", *(["json"] if has_redis8 else [])]
        self.has_redis8 = has_redis8

    def fill(self, key, family):
        rng = self.rng
        some = rng.sample("abcdefgh", rng.choice((1, 2, 3, 8)))
        commands = {"list": [("RPUSH", key, *some)], "set": [("SADD", key, *some)], "string": [("SET", key, some[0])],
                    "zset": [("ZADD", key, *(word for one in some for word in (rng.randint(1, 9), one)))],
                    "stream": [*(("XADD", key, number + 1, "f", one) for number, one in enumerate(some)),
                               ("XGROUP", "CREATE", key, rng.choice("ggggh"), 0)],
                    "json": [("JSON.SET", key, "$", '{"a":1,"b":{"c":2}}')], "hash": [("HSET", key, "f", 1)],
                    "none": []}[family]
        return [("DEL", key), *commands, *([("EXPIRE", key, 1000)] if rng.random() < 0.2 else [])]

    def command(self, family):
        rng, pick = self.rng, self.rng.choice
        a, b, c = (pick(self.keys) for _ in range(3))
        member, count, end = pick("abcz"), pick((1, 2, 3, 20)), lambda: pick(("LEFT", "right", "left", "RIGHT", "up"))
        ids = [pick((">", ">", ">", ">", "0", "$")) for _ in range(3)]
        paths = [word for key in (a, b, c)
                 for word in (key, pick(("$", "$", "$.a", "$.b.c", "$.d", "$.x.y")), pick(('{"b":{}}', "7", "8", "9")))]
        if rng.random() < 0.25:
            family = "any"
        return pick({
            "list": [("LMOVE", a, b, end(), end()), ("RPOPLPUSH", a, b), ("BLMOVE", a, b, end(), end(), 0.001),
                     ("BRPOPLPUSH", a, b, 0.001), ("LMPOP", 3, a, b, c, end(), "COUNT", count), ("BRPOP", a, b, 0.001),
                     ("BLMPOP", 0.001, 2, a, b, end()), ("LPUSH", a, member), ("RPUSHX", a, member), ("LPOP", a),
                     ("RPOP", a, count), ("LREM", a, 0, member), ("LTRIM", a, 1, -1), ("LRANGE", a, 0, -1),
                     ("SORT", a, "ALPHA", "STORE", b)],
            "set": [("SMOVE", a, b, member), ("SMOVE", a, b, member), ("SADD", a, member), ("SREM", a, member, "d"),
                    ("SCARD", a), ("SINTERCARD", 2, a, b), (pick(("SUNIONSTORE", "SDIFFSTORE")), a, b, c)],
            "zset": [("ZMPOP", 3, a, b, c, pick(("MIN", "max")), "COUNT", count), ("BZPOPMAX", a, b, 0.001),
                     ("ZADD", a, count, member), ("ZREM", a, member, "d"), ("ZPOPMIN", a, count), ("ZCARD", a),
                     ("ZRANGESTORE", a, b, pick((0, 1, 5, "x")), count), ("ZUNIONSTORE", a, 2, b, c),
                     ("ZRANGESTORE", a, b, 8, 2, "BYSCORE", "REV", "LIMIT", 1, count), ("ZINTER", 2, a, b),
                     ("GEOSEARCHSTORE", a, b, "FROMLONLAT", pick((-180, 0)), -85, "BYRADIUS", 100, "km"),
                     ("GEOSEARCHSTORE", a, b, "FROMMEMBER", member, "BYRADIUS", 1, "km")],
            "stream": [("XREAD", "COUNT", count, "STREAMS", a, b, c, 0, pick((1, "$", "x")), 2), ("XLEN", a),
                       ("XREADGROUP", "GROUP", "g", member, "COUNT", count, "STREAMS", a, b, c, *ids),
                       ("XREADGROUP", "GROUP", "g", "a", "STREAMS", a, b, ">", ">"), ("XACK", a, "g", 1, 2),
                       ("XADD", a, next(self.ids), "f", 1), ("XGROUP", "CREATE", a, "g", 0, "MKSTREAM"),
                       ("XGROUP", "DESTROY", a, "g"),
                       *([("XREAD", "STREAMS", a, b, 0, 0, 0)] if self.has_redis8 else [])],
            "string": [("MSETNX", a, 1, b, 2), ("MSET", a, 1, b, 2), ("MGET", a, b, c, a), ("BITOP", "OR", a, b, c),
                       ("APPEND", a, member), ("SET", a, member), ("LCS", a, b),
                       *([("MSETEX", 2, a, 1, b, 2, pick(("NX", "XX", "KEEPTTL")))] if self.has_redis8 else [])],
            "json": [("JSON.MSET", *paths), ("JSON.MSET", *paths[:6]), ("JSON.MGET", a, b, c, "$.a"),
                     ("JSON.MSET", a, "$.a", 1, b, "$", "{"), ("JSON.SET", a, "$.x", "{}"), ("JSON.DEL", a, "$.b")],
            "any": [("RENAME", a, b), ("RENAMENX", a, b), ("COPY", a, b), ("COPY", a, b, "REPLACE"), ("DEL", a),
                    ("UNLINK", a, b), ("EXISTS", a, b, c, a), ("TOUCH", a, b), ("TYPE", a), ("PERSIST", a),
                    ("EXPIRE", a, pick((1000, -1))), ("HSET", a, "f", 1), ("MSETNX", a, 1, b, 2), ("PING",)]}[family])

    def case(self):
        """Returns the commands that set up the keys, and a few requests."""
        rng, family = self.rng, self.rng.choice(self.families)
        kinds = [family] * 12 + ["none", "none", "none", "hash", *rng.sample(self.families, 2)]
        setup = [words for key in self.keys for words in self.fill(key, rng.choice(kinds))]
        return setup, [[self.command(family)],
                       transaction(*(self.command(family) for _ in range(rng.randint(2, 7))))]


class Shards(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, options=("--notify-keyspace-events", "KAn"), proxy=True))

    def setUp(self):
        self.proxy = self.enterContext(Connection(self.cluster.nodes[1].proxy_port))

    def subscribe(self, node, events):
        ask(node, "CONFIG", "SET", "notify-keyspace-events", events)
        connection = self.enterContext(node.connect())
        connection.ask("PSUBSCRIBE", "__keyspace@*")
        return connection

    @staticmethod
    def events_of(connection, ignored):
        connection.send("PING")
        events = []
        while (message := connection.read().plain())[0] != b"pong":
            events.append((message[2].split(b":", 1)[1], message[3]))
        return [one for one in events if one[1] not in ignored]

    def compare_with(self, oracle, has_redis8):
        shards = {self.cluster.new_key(position): position for position in (0, 0, 1, 1, 2)}
        keys, reference = list(shards), self.enterContext(oracle.connect())
        events = "KAoc" if has_redis8 else "KA"
        ignored = [] if has_redis8 else [b"xgroup-createconsumer"]  # Redis 7.0 creates a consumer only to serve it
        subscribers = [self.subscribe(node, events) for node in (oracle, *self.cluster.nodes)]
        generator = Generator(SEED, keys, has_redis8)
        for number in range(CASES):
            setup, requests = generator.case()
            for request in (transaction(*setup), *requests):
                expected = pipeline(reference, request)[-1].raw
                once = [("CLIENT", "ONCE", new_id())] if number % 3 == 0 and request[0][0] == "MULTI" else []
                context = f"seed {SEED}, case {number}: {setup}\n{request}"
                self.assertEqual(pipeline(self.proxy, [*once, *request])[-1].raw, expected, context)
            self.assertEqual(read_contents(self.proxy, keys), read_contents(reference, keys), context)
            wanted, *raised = (self.events_of(one, ignored) for one in subscribers)
            for position in range(3):
                self.assertEqual(raised[position], [one for one in wanted if shards[one[0]] == position], context)
        return shards

    @unittest.skipIf(oracle_differs(), oracle_differs())
    def test_generated_requests_match_redis_and_reach_its_replicas(self):
        self.proxy.ask("FLUSHALL")
        options = ("--replicaof", "127.0.0.1", self.cluster.nodes[1].port, "--repl-diskless-load", "swapdb")
        replica = self.enterContext(RedisServer(*options))
        mirror = self.enterContext(replica.connect())
        wait_for(lambda: mirror.info("replication")["master_link_status"] == "up", "full resync")
        shards = self.compare_with(self.enterContext(RedisServer()), False)
        keys = [key for key, position in shards.items() if position == 1]
        self.proxy.ask("SET", last := self.cluster.new_key(1), 1)
        wait_for(lambda: mirror.ask("EXISTS", last), "end of the replication stream")
        mirror.ask("CONFIG", "SET", "replica-read-only", "no")
        self.assertEqual(read_contents(mirror, keys), read_contents(self.proxy, keys))
        self.assertEqual(mirror.ask("DBSIZE"), ask(self.cluster.nodes[1], "DBSIZE"))

    def test_generated_requests_match_one_shard(self):
        self.compare_with(self.enterContext(Cluster(1)).nodes[0], True)

    def test_commands_that_use_a_part_work_above_cross_shard_max_bytes(self):
        tags = [self.cluster.new_key(position).decode() for position in range(3)]
        kinds = "list", "set", "zset", "stream", "json", "text", "hash", "none", "few", "zfew"
        names = [f"{kind}{number}" for kind in kinds for number in range(3)]
        keys = {name: f"{{{tags[int(name[-1])]}}}{name}" for name in names}
        elements = [f"{number:0100}" for number in range(50)]
        setup = [("DEL", *keys.values())]
        for n in range(3):
            setup += [("RPUSH", keys[f"list{n}"], *elements), ("SADD", keys[f"set{n}"], "m", *elements),
                      ("ZADD", keys[f"zset{n}"], *(word for pair in enumerate(elements) for word in pair)),
                      *(("XADD", keys[f"stream{n}"], i + 1, "f", one) for i, one in enumerate(elements)),
                      ("XGROUP", "CREATE", keys[f"stream{n}"], "g", 0), ("SET", keys[f"text{n}"], "x" * 5000),
                      ("JSON.SET", keys[f"json{n}"], "$", '{"a":1,"b":"%s"}' % ("x" * 5000)),
                      ("HSET", keys[f"hash{n}"], "f", "x" * 5000), ("SADD", keys[f"few{n}"], "z", elements[7]),
                      ("ZADD", keys[f"zfew{n}"], 1, "z", 2, elements[7], 3, elements[9])]
        requests = [
            "LMOVE list0 list1 LEFT RIGHT", "RPOPLPUSH list1 list2", "BLMOVE list0 list1 RIGHT LEFT 1",
            "BRPOPLPUSH list0 hash1 1", "SMOVE set0 set1 m", "LMPOP 2 none0 list1 LEFT COUNT 40",
            "ZMPOP 3 none0 zset1 zset2 MAX", "BLPOP none0 list1 1", "BZMPOP 1 2 none0 zset1 MIN",
            "XREAD STREAMS stream0 stream1 0 0", "XREADGROUP GROUP g c STREAMS stream0 stream1 > >",
            "EXISTS none0 text1 list2", "TOUCH none0 text1", "MSETNX none0 1 text1 2", "MGET none0 list1 hash2",
            "MSETEX 2 none0 1 text1 2 KEEPTTL", "JSON.MGET json0 json1 $.a", "JSON.MSET json0 $.a 2 json1 $.a 3",
            "JSON.MSET json0 $.a 2 json1 $.x.y 3", "RENAME list0 hash1", "RENAMENX list0 set1", "COPY set0 list1",
            "COPY text0 stream1 REPLACE", "SORT list0 ALPHA STORE list1", "ZRANGESTORE zset0 zset1 1 2",
            "GEOSEARCHSTORE zset0 zset1 FROMLONLAT 0 0 BYRADIUS 1 km", "SUNION none0 list1",
            "GEORADIUS zset0 -180 -85 100 km STORE zset1",
            "LLEN list0; BITOP NOT text1 text0; SUNIONSTORE set1 set0; ZUNIONSTORE zset2 1 zset0; LLEN list1",
            "LLEN list0; LPUSH list1 x; LMOVE list1 list2 LEFT LEFT; RPOPLPUSH list2 list0; LRANGE list2 0 -1",
            "LLEN list0; LREM list1 1 x; RPOPLPUSH list0 list1; SREM set1 m; SMOVE set2 set1 m; SCARD set1",
            "XLEN stream0; XADD stream1 99 f v; XACK stream1 g 1; XREADGROUP GROUP g c STREAMS stream1 stream2 > >",
            "PING; RENAME list0 list1; ECHO x; RPUSH list2 x; ZADD zset1 0 x; ZMPOP 2 none2 zset1 MIN; "
            "MGET text1 text2",
            "LLEN list0; SELECT 0; LMOVE list1 list2 LEFT LEFT; PING"]
        # These need one small input, and cannot be in a transaction.
        filtered = ["SINTER few0 set1", "SINTER set0 set1 few2", "SINTER none0 set1", "SINTERCARD 2 few0 set1 LIMIT 5",
                    "SINTERSTORE set0 set1 few2", "SDIFF few0 set1 set2", "SDIFFSTORE none0 few1 set2",
                    "SINTER few0 set1 hash2", "ZINTER 2 zfew0 zset1 WEIGHTS 2 3 WITHSCORES", "ZINTERCARD 2 zfew0 set1",
                    "ZINTERSTORE zset0 2 zset1 zfew2 AGGREGATE MAX", "ZDIFF 3 zfew0 zset1 set2 WITHSCORES",
                    "ZDIFFSTORE zset0 2 zfew1 zset2"]
        oracle = self.enterContext(self.enterContext(Cluster(1)).nodes[0].connect())
        main_port = self.enterContext(self.cluster.nodes[0].connect())
        self.proxy.ask("CONFIG", "SET", "cross-shard-max-bytes", 1000)
        self.addCleanup(self.proxy.ask, "CONFIG", "SET", "cross-shard-max-bytes", "8mb")
        for text in requests + filtered:
            commands = [[keys.get(word, word) for word in one.split()] for one in text.split(";")]
            forms = [(self.proxy, commands if text in filtered else transaction(*commands))]
            if len(commands) == 1:
                forms += [(self.proxy if "list1 list2" in text else main_port, commands)]
            for connection, request in forms:
                with self.subTest(text, transaction=len(request) > 1):
                    for server in (self.proxy, oracle):
                        pipeline(server, transaction(*setup))
                    self.assertEqual(pipeline(connection, request)[-1].raw, pipeline(oracle, request)[-1].raw)
                    for tag in tags:
                        own = [key for key in keys.values() if key.startswith("{%s}" % tag)]
                        self.assertEqual(read_contents(self.proxy, own), read_contents(oracle, own))

    def test_a_pop_returns_an_element_while_its_first_key_expires(self):
        missing, expiring, lasting = map(self.cluster.new_key, range(3))
        names = [b"%03d" % number for number in range(200)]
        kinds = (("RPUSH", names, "LMPOP", "LEFT"), ("RPUSH", names, "LMPOP", "RIGHT"),
                 *(("ZADD", [word for name in names for word in (name, name)], "ZMPOP", end) for end in ("MIN", "MAX")))
        for add, elements, pop, end in kinds * 8:
            pipeline(self.proxy, transaction(("DEL", expiring, lasting), (add, expiring, *elements),
                                             (add, lasting, *elements), ("PEXPIRE", expiring, 20)))
            ordered = names if end in ("LEFT", "MIN") else names[::-1]
            for at in range(0, len(names), 2):
                reply = self.proxy.ask(pop, 3, missing, expiring, lasting, end, "COUNT", 2)
                self.assertIsNotNone(reply, (pop, end))
                if reply[0] == lasting:
                    break
                self.assertEqual([one if pop == "LMPOP" else one[0] for one in reply[1]], ordered[at:at + 2])

    def test_a_move_wakes_clients_fails_watch_and_runs_once(self):
        source, destination = self.cluster.new_key(0), self.cluster.new_key(2)
        blocked, watching = (self.enterContext(self.cluster.nodes[2].connect()) for _ in range(2))
        self.proxy.ask("RPUSH", source, "a", "b", "c")
        watching.ask("WATCH", destination)
        blocked.send("BLPOP", destination, 0)
        wait_for(lambda: watching.info("clients")["blocked_clients"] == "1", "blocked client")
        request = [("CLIENT", "ONCE", new_id()), ("LMOVE", source, destination, "LEFT", "LEFT")]
        self.assertEqual([pipeline(self.proxy, request)[-1].plain() for _ in range(2)], [b"a", b"a"])
        self.assertEqual(blocked.read().plain(), [destination, b"a"])
        self.assertIsNone(pipeline(watching, transaction(("PING",)))[-1].plain())
        request = [("CLIENT", "ONCE", new_id()), ("LMPOP", 2, destination, source, "LEFT")]
        self.assertEqual([pipeline(self.proxy, request)[-1].plain() for _ in range(2)], [[source, [b"b"]]] * 2)

"""A command that only redraft refuses undoes its script or transaction, and an error that Redis gives too does not.
REDRAFT_SEED seeds the requests."""

import itertools
import random
import unittest

from cluster import Cluster, RedisServer, StandaloneProxy, fresh_seed
from lua.test_undo import NAMES, NEWER_WRITES, WRITES
from resp import Connection
from shards.routing import RoutingClient, pipeline, transaction
from shards.sharded import Sharded

# The payload of a cuckoo filter, without its content and checksum.
CUCKOO_PAYLOAD = b"\x07\x81\x30\x16\xe5\xa2\x89\x82\x14\x04\x00\x0c\x00" + bytes(8)

# Each command has a part of its error. K stands for a key's prefix.
REFUSED = [
    ("not supported", "JSON.SET", "Kdocument", "$", "1", "FORMAT", "BSON"),
    ("not supported", "JSON.SET", "Kdocument", "$", "[1.5]", "FPHA", "FP16"),
    ("nested too deeply", "JSON.GET", "Kdocument", "$[?" + "(" * 40 + "@.n" + ")" * 40 + "]"),
    ("longer than", "JSON.DEL", "Kdocument", "$" + ".a" * 40000),
    ("longer than", "JSON.MSET", "Kdocument", "$" + ".a" * 40000, "1", "Ldocument", "$.n", "2"),
    ("longer than", "JSON.MGET", "Kdocument", "Ldocument", "$" + ".a" * 40000),
    ("not supported", "JSON.CLEAR", "Kdocument", r"$[?(@ =~ '\p{L}')]"),
    ("overflow", "JSON.NUMMULTBY", "Kdocument", "$.large", "4611686018427387904"),
    ("syntax error", "BF.RESERVE", "Knew", "0.1", "10", "OTHER"),
    ("Unknown argument", "BF.INSERT", "Knew", "CAP", "10", "ITEMS", "a"),
    ("maximum size", "BF.RESERVE", "Knew", "1e-30", "1000000000"),
    ("regular expression", "ARGREP", "Knew", "0", "9", "RE", "(abc){~1}"),
    ("regular expression", "ARGREP", "Knew", "0", "9", "RE", "((a{200}){200}){200}"),
    ("not supported", "RESTORE", "Knew", "0", CUCKOO_PAYLOAD),
    ("proto-max-bulk-len", "SRANDMEMBER", "Kmembers", "-4000000000"),
    ("MIGRATE|CROSSSLOT", "MIGRATE", "127.0.0.1", "1", "Kmembers", "0", "10"),
    ("search|not supported", "FT.SEARCH", "index", "*", "HIGHLIGHT"),
    ("search|WITHCURSOR", "FT.AGGREGATE", "index", "*", "WITHCURSOR"),
    ("not allowed", "FT.CURSOR", "READ", "index", "1"),
    ("shards|not supported", "FT.CREATE", "shapes", "SCHEMA", "s", "GEOSHAPE"),
    *(("unknown|support|previous errors", name, "Knew", "1") for name in (
        "VADD", "vsim", "TS.ADD", "CF.ADD", "CMS.INCRBY", "TOPK.ADD", "TDIGEST.ADD", "FT.SUGADD", "JSON.NUMPOWBY")),
    ("unknown|support", "CLUSTER", "MIGRATION", "STATUS", "ALL"),
    ("not allowed", "CLUSTER", "DELSLOTS", "1"),
]
REFUSED_IN_SCRIPTS = [("not allowed", "INFO"), ("not allowed", "LASTSAVE"), ("not allowed", "SLOWLOG", "RESET"),
                      ("differs between nodes", "OBJECT", "IDLETIME", "Kmembers"),
                      ("search", "FT.SEARCH", "index", "*")]
REFUSED_WITH_SHARDS = [("SORT denied", "SORT", "Kmembers", "GET", "weight*", "STORE", "Lnew"),
                       ("SORT denied", "SORT", "Kmembers", "BY", "weight*", "STORE", "Knew"),
                       ("SORT denied", "SORT_RO", "Kmembers", "GET", "weight*"),
                       ("search", "FT.SEARCH", "index", "*"), ("shards", "FT.DROPINDEX", "index")]
# Redis gives an error for these too.
MISTAKES = [("VAD", "k"), ("SETT", "k", "v"), ("OBJECT", "NOTHING", "k"), ("GET",), ("SET", "k", "v", "NEVER"),
            ("INCR", "members"), ("SORT", "members", "NOTHING"), ("RESTORE", "k", "0", "bad"), ("SUBSCRIBE", "c"),
            ("JSON.SET", "k", "$[", "1"), ("BF.RESERVE", "k", "2", "10"), ("ARGREP", "k", "0", "9", "RE", "(")]

# The arguments are the name of the function that calls, and then each command after its number of words.
RUN = """local at = 2
while at <= #ARGV do
  redis[ARGV[1]](unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end
return 'done'"""
LIBRARY = f"#!lua name=lib\nredis.register_function('run', function(KEYS, ARGV) {RUN} end)"
OWN_NAMES = ["document", "members", "new", "written"]


def script_call(form, caller, keys, commands):
    return (*form, len(keys), *keys, caller, *(word for words in commands for word in (len(words), *words)))


class Refusals(unittest.TestCase):
    def setUp(self):
        self.rng = random.Random(fresh_seed())

    def fill_in(self, words, prefixes):
        chosen = {"K": self.rng.choice(prefixes), "L": self.rng.choice(prefixes)}
        is_key = lambda word: isinstance(word, str) and word[1:] in (*NAMES, *OWN_NAMES)  # noqa: E731
        return [chosen[word[0]] + word[1:] if is_key(word) else word for word in words]

    def some_writes(self, prefixes):
        """Returns writes that cannot fail, of which the first always changes a key."""
        safe = [words for words in WRITES + NEWER_WRITES if words[0] in ("APPEND", "RPUSH", "SADD", "ZADD", "BF.ADD")]
        writes = [("INCR", "Kwritten"), *self.rng.sample(safe, self.rng.randrange(3))]
        if self.rng.random() < 0.3:
            writes.append(("SUNIONSTORE", "Kset", "Kmembers", "Lmembers"))
        return [["7" if word == "N" else word for word in self.fill_in(words, prefixes)] for words in writes]

    def requests(self, refused, prefixes, only_scripts):
        """Yields requests in which writes surround the command."""
        forms = ("call", "pcall", "script in a transaction", "queued", "after SETNAME")
        for form in forms[:3] if only_scripts else forms:
            own = prefixes if self.rng.random() < 0.6 else [self.rng.choice(prefixes)]
            before = self.some_writes(own) if self.rng.random() < 0.8 else []
            commands = [*before, self.fill_in(refused, own), *self.some_writes(own)]
            keys = [prefix + name for prefix in self.rng.sample(own, len(own)) for name in (*NAMES, *OWN_NAMES)]
            script = self.rng.choice((("EVAL", RUN), ("FCALL", "run")))
            if form in ("call", "pcall"):
                yield [script_call(script, form, keys, commands)]
            elif form == "script in a transaction":
                yield transaction(*self.some_writes(prefixes), script_call(script, "pcall", keys, commands))
            else:
                yield transaction(*([("CLIENT", "SETNAME", "changed")] if form == "after SETNAME" else []), *commands)

    @staticmethod
    def contents(client, prefixes):
        reads = [("DUMP", prefix + name) for prefix in prefixes for name in (*NAMES, *OWN_NAMES)]
        return [reply.plain() for reply in pipeline(client, [*reads, ("CLIENT", "GETNAME"), ("FT._LIST",)])]

    def check(self, client, prefixes, more=()):
        client.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        client.call("FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
        for prefix in prefixes:
            client.ask("JSON.SET", prefix + "document", "$", '{"n": 1, "large": 4611686018427387904}')
            client.ask("SADD", prefix + "members", 1, 2, 3)
        before = self.contents(client, prefixes)
        for case in (*REFUSED, *REFUSED_IN_SCRIPTS, *more):
            error, *refused = case
            for request in self.requests(refused, prefixes, case in REFUSED_IN_SCRIPTS and case not in more):
                replies, shown = pipeline(client, request), [str(words)[-300:] for words in request]
                self.assertTrue(replies[-1].is_error, (shown, str(replies[-1])[:500]))
                first_error = next(reply for reply in replies if reply.is_error)
                self.assertRegex(first_error.value.decode(), f"(?i){error}", shown)
                self.assertEqual(self.contents(client, prefixes), before, shown)
        return before

    def test_with_one_shard_and_after_a_restart(self):
        with Cluster(short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy, proxy.connect() as client:
            before = self.check(client, ["k:"])
            cluster.wait_equal()
            cluster.wait_leader().kill()
            cluster.start()
            cluster.wait_equal()
            self.assertEqual(self.contents(client, ["k:"]), before)

    def test_with_shards(self):
        with Sharded(3, 1, proxy=True) as cluster, Connection(cluster.nodes[1].proxy_port) as client:
            self.check(client, ["{a}", "{b}", "{c}"], REFUSED_WITH_SHARDS)
            with RoutingClient(cluster) as main_ports:
                for (_, *refused), other in itertools.product(REFUSED_WITH_SHARDS[:3], ("{a}", "{b}")):
                    request = transaction(("INCR", "{a}main"), self.fill_in(refused, [other]), ("INCR", other + "main"))
                    self.assertRegex(main_ports.run("{a}", request)[-1].raw, b"^-EXECABORT .*SORT denied")
            self.assertEqual(client.ask("EXISTS", "{a}main", "{b}main"), 0)

    def test_a_mistake_keeps_the_other_writes_as_in_redis(self):
        def outcome(client, request):
            client.ask("DEL", "count")
            client.ask("SADD", "members", "a")
            return pipeline(client, request)[-1].is_error, client.ask("GET", "count")

        with Cluster(1) as cluster, RedisServer() as redis, cluster.connect() as ours, redis.connect() as theirs:
            for mistake, caller in itertools.product(MISTAKES, ("call", "pcall", None)):
                commands = [("INCR", "count"), mistake, ("INCR", "count")]
                request = [script_call(("EVAL", RUN), caller, [], commands)] if caller else transaction(*commands)
                if caller is None and mistake[0] in ("JSON.SET", "BF.RESERVE", "ARGREP"):  # Debian's Redis lacks them
                    self.assertEqual(outcome(ours, request), (False, b"2"), request)
                elif caller is not None or mistake[0] != "SUBSCRIBE":
                    self.assertEqual(outcome(ours, request), outcome(theirs, request), request)

    def test_a_command_for_the_node_is_refused_when_it_is_queued(self):
        commands = (("REPLICAOF", "NO", "ONE"), ("DEBUG", "RELOAD"), ("SCRIPT", "DEBUG", "YES"),
                    ("CONFIG", "SET", "maxmemory", "1gb", "loglevel", "notice"))
        with Cluster(1) as cluster, cluster.connect() as client:
            for words in commands:
                self.assertRegex(pipeline(client, transaction(("INCR", "n"), words))[-1].value, b"^EXECABORT")
            self.assertEqual(client.ask("EXISTS", "n"), 0)

    def test_only_a_read_only_script_can_catch_a_refusal(self):
        script = "return redis.pcall('VCARD', 'k').err ~= nil"
        with Cluster(1) as cluster, cluster.connect() as client:
            self.assertEqual(client.ask("EVAL_RO", script, 0), 1)
            self.assertIn(b"does not support 'VCARD'", client.call("EVAL", script, 0).value)

    def test_the_variables_of_a_library_start_afresh_at_each_call(self):
        library = """#!lua name=counter
            local count = 0
            redis.register_function('read', function() count = count + 1 return count end)
            redis.register_function('write', function() count = count + 1 redis.call('SET', 'k', 1) return count end)"""
        with Cluster(1) as cluster, cluster.connect() as client:
            client.ask("FUNCTION", "LOAD", library)
            self.assertEqual([client.ask("FCALL", name, 0) for name in ("read", "write") * 2], [1] * 4)


if __name__ == "__main__":
    unittest.main()

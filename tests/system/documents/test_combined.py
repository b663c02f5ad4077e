"""Documents and searches on several shards, together with TLS, scripts, permissions, expiry and eviction."""

import json
import tempfile

from cluster import free_ports, wait_for
from documents.indexed import CREATE, DOCUMENTS, HASHES, IndexedTest, Item, keys_found, put, search_all
from shards.sharded import ask
from tls.certificates import Authority, SecureConnection

# Gives the second document the size of the first, and remembers the first one's name in a filter.
SCRIPT = """
local size = cjson.decode(redis.call('JSON.GET', KEYS[1], '$.size'))[1]
redis.call('JSON.SET', KEYS[2], '$.size', size)
redis.call('BF.ADD', KEYS[3], KEYS[1])
"""


class Combined(IndexedTest):
    def assert_search_equals_keys(self, proxy):
        for index in CREATE:
            keys = sorted(key.decode() for key in proxy.ask("KEYS", f"{index}*"))
            self.assertEqual(keys_found(proxy.ask(*search_all(index))), (len(keys), keys))

    def test_scripts_across_shards_over_tls(self):
        authority = Authority(self.enterContext(tempfile.TemporaryDirectory()))
        cluster = self.start(3, options=("--tls-cluster", "yes", *authority.server_options(authority.sign("server"))))
        port, = free_ports(1)
        ask(cluster.nodes[1], "CONFIG", "SET", "tls-port", port)
        secure = self.enterContext(SecureConnection(port, authority.context(authority.sign("client"))))
        proxy, items, sources = self.proxy(), self.model.items, set()
        for _ in range(30):
            source, target = self.model.rng.sample(sorted(self.model.of(DOCUMENTS)), 2)
            proxy.ask("EVAL", SCRIPT, 3, source, target, "sources")
            items[target] = items[target]._replace(size=items[source].size)
            sources.add(source)
            query = self.model.query()
            self.check(query, secure.ask(*query.words))
        self.assertEqual(proxy.ask("BF.MEXISTS", "sources", *sources), [1] * len(sources))

    def test_permissions_are_those_of_the_client(self):
        cluster = self.start(2)
        users = {"owner": ("~*", "+@all"), "reader": (f"~{HASHES}*", "+@connection", "+ft.search")}
        for name, rules in users.items():
            ask(cluster.nodes[0], "ACL", "SETUSER", name, "on", ">secret", *rules)
        for connect in (self.proxy, cluster.nodes[1].connect):
            owner, reader = connect(), connect()
            for connection, name in ((owner, "owner"), (reader, "reader")):
                self.addCleanup(connection.close)
                connection.ask("AUTH", name, "secret")
            owner.ask("ACL", "SETUSER", "default", "-@all")
            query = self.model.whole(HASHES)
            self.check(query, reader.ask(*query.words))
            for words in (search_all(DOCUMENTS), ("FT.DROPINDEX", HASHES), ("JSON.GET", f"{DOCUMENTS}:1")):
                self.assertRegex(reader.call(*words).value, b"^NOPERM")
            self.run_all(owner, [("FT.DROPINDEX", HASHES), CREATE[HASHES], ("ACL", "SETUSER", "default", "+@all")])
        self.check_whole(cluster.nodes[0])

    def test_expired_and_evicted_keys_are_not_found(self):
        cluster = self.start(2)
        proxy = self.proxy()
        for node in cluster.nodes:
            ask(node, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
        expiring = self.model.rng.sample(sorted(self.model.items), 30)
        self.run_all(proxy, [("PEXPIRE", key, 20) for key in expiring])
        wait_for(lambda: proxy.ask("EXISTS", *expiring[-10:]) == 0, "expiry")
        for key in expiring:
            del self.model.items[key]
        self.check_whole(cluster.nodes[1])

        def stat(node, section, name):
            with node.connect() as connection:
                return int(connection.info(section)[name])
        limit = max(stat(node, "memory", "used_memory") for node in cluster.nodes) + (2 << 20)
        proxy.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", limit)
        padded = json.dumps({"color": "red", "size": 1, "padding": "x" * 30_000})
        for number in range(100, 400):
            self.run_all(proxy, [("JSON.SET", f"{DOCUMENTS}:{number}", "$", padded),
                                 put(f"{HASHES}:{number}", Item("red", 1))])
        proxy.ask("CONFIG", "SET", "maxmemory", 0)
        self.assertTrue(all(stat(node, "stats", "evicted_keys") > 0 for node in cluster.nodes))
        self.assert_search_equals_keys(proxy)

"""The definitions of search indexes are the same on all shards, whichever way they or the shards come and go."""

from cluster import wait_for
from documents.indexed import CREATE, DOCUMENTS, HASHES, IndexedTest, Model, keys_found, pairs, search_all
from shards.routing import Movable, new_id, pipeline, transaction
from shards.sharded import ask, call
from shards.test_backup import WithTools, address


def last_index(node):
    with node.connect() as connection:
        return int(connection.info("raft")["raft_last_index"])


class Definitions(IndexedTest, WithTools):
    def assert_indexes(self, *names):
        for node in self.cluster.nodes:
            self.assertCountEqual(ask(node, "FT._LIST"), [name.encode() for name in names], f"port {node.port}")

    def test_a_change_at_any_port_is_on_all_nodes_before_its_reply(self):
        cluster = self.start(2, 3)
        ports = [self.enterContext(node.connect()) for node in cluster.nodes] + [self.proxy(cluster.nodes[-1])]
        for number, connection in enumerate(ports):
            node = self.model.rng.choice(cluster.nodes)
            connection.ask("FT.CREATE", "colors", "PREFIX", 1, HASHES, "SCHEMA", "color", "TAG")
            self.assert_indexes("colors", *CREATE)
            connection.ask("FT.ALTER", "colors", "SCHEMA", "ADD", "size", "NUMERIC")
            connection.ask("FT.ALIASADD", "alias", "colors")
            self.assertEqual(ask(node, "FT.SEARCH", "alias", "@size:[0 +inf]", "LIMIT", 0, 0), [self.model.keys])
            connection.ask("FT.ALIASUPDATE", "alias", DOCUMENTS)
            self.assertEqual(ask(node, *search_all("alias")), ask(node, *search_all(DOCUMENTS)))
            connection.ask("FT.ALIASDEL", "alias")
            self.assertRegex(call(node, *search_all("alias")), "no such index")
            connection.ask("FT.CONFIG", "SET", "DEFAULT_DIALECT", 1 + number % 2)
            self.assertEqual(ask(node, "FT.CONFIG", "GET", "DEFAULT_DIALECT")[0][1], b"%d" % (1 + number % 2))
            connection.ask("CONFIG", "SET", "search-timeout", 60_000 + number)
            self.assertEqual(ask(node, "FT.CONFIG", "GET", "TIMEOUT")[0][1], b"%d" % (60_000 + number))
            self.assertEqual(ask(node, "CONFIG", "GET", "search-default-dialect")[1], b"%d" % (1 + number % 2))
            connection.ask("FT.DROPINDEX", "colors")
            self.assert_indexes(*CREATE)

        before = [last_index(leader) for leader in cluster.leaders()]
        for connection in ports:
            errors = {reply.value for reply in pipeline(connection, [CREATE[HASHES]] * 30)}
            self.assertEqual(errors, {b"Index already exists"})
        for leader, index in zip(cluster.leaders(), before):
            self.assertLess(last_index(leader) - index, 30)

    def test_one_of_several_equal_changes_succeeds_and_all_clients_can_search(self):
        cluster = self.start(3)
        connections = [self.enterContext(node.connect()) for node in cluster.nodes * 2]
        for number in range(5):
            for connection in connections:
                connection.send("FT.CREATE", f"race{number}", "PREFIX", 1, HASHES, "SCHEMA", "color", "TAG")
                connection.send("FT.SEARCH", f"race{number}", "*", "LIMIT", 0, 0)
            self.assertCountEqual([connection.read().value for connection in connections],
                                  [b"OK"] + [b"Index already exists"] * 5)
            self.assertEqual([connection.read().plain() for connection in connections], [[self.model.keys]] * 6)

    def test_documents_are_deleted_on_all_shards_while_slots_move(self):
        cluster = self.start(3, options=("--slot-migration-rate", 20_000))
        ask(cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", cluster.name(1), 0)
        ask(cluster.nodes[2], "FT.DROPINDEX", HASHES, "DD")
        self.finish_moves()
        self.assertCountEqual([key.decode() for key in self.proxy().ask("KEYS", "*")], self.model.of(DOCUMENTS))
        self.assert_indexes(DOCUMENTS)

    def test_flushes_keep_the_shards_equal(self):
        cluster = self.start(3)
        proxy, node = self.proxy(), cluster.nodes[1]
        self.assertRegex(proxy.call("FLUSHALL", "nonsense").value, b"syntax")
        self.assertRegex(call(node, "FLUSHALL", "nonsense"), "syntax")
        self.run_all(proxy, [("SELECT", 1), ("FLUSHDB",), ("SELECT", 0)])
        self.check_whole(node)

        # A script cannot reach the indexes of other shards, so it is undone.
        key = cluster.new_key(1)
        for flush in "redis.call('FLUSHALL')", "redis.pcall('FLUSHDB', 'ASYNC')":
            self.assertRegex(call(node, "EVAL", f"redis.call('SET', KEYS[1], 1) {flush}", 1, key), "^-CROSSSLOT")
            self.assertEqual(ask(node, "EXISTS", key), 0)
        ask(node, "EVAL", "redis.call('SELECT', 1) redis.call('FLUSHDB')", 0)
        self.check_whole(node)

        first, _, last = (ask(leader, "DBSIZE") for leader in cluster.nodes)
        ask(node, "FLUSHALL")
        self.assertEqual([ask(leader, "DBSIZE") for leader in cluster.nodes], [first, 0, last])
        self.assert_indexes()
        for flush in ([("FLUSHALL",)], transaction(("SET", "key", 1), ("FLUSHDB", "ASYNC"))):
            self.run_all(proxy, [*CREATE.values(), *flush])
            self.assert_indexes()

    def test_a_transaction_at_the_main_port_drops_the_indexes_with_its_flush(self):
        cluster = self.start(2)
        direct, key = self.enterContext(cluster.nodes[1].connect()), cluster.new_key(1)
        self.run_all(direct, transaction(("SELECT", 1), ("FLUSHDB",), ("SELECT", 0)))
        refused = pipeline(direct, transaction(("FLUSHALL",), ("EVAL", "return 1", 0)))[-1]
        self.assertRegex(refused.raw, b"^-CROSSSLOT")
        self.check_whole(cluster.nodes[0])

        kept = ask(cluster.nodes[0], "DBSIZE")
        self.assertEqual(self.run_all(direct, transaction(("FLUSHDB",), ("SET", key, 1), ("DBSIZE",)))[-1][-1], 1)
        self.assertEqual([ask(leader, "DBSIZE") for leader in cluster.nodes], [kept, 1])
        self.assert_indexes()

    def test_transactions_and_scripts_get_errors_instead_of_one_shards_answer(self):
        cluster = self.start(2)
        here, there = cluster.new_key(0), cluster.new_key(1)
        drop = ("FT.DROPINDEX", HASHES)
        for connection in (self.proxy(), self.enterContext(cluster.nodes[0].connect())):
            for words in (search_all(HASHES), ("FT.AGGREGATE", HASHES, "*"), ("FT.INFO", HASHES), drop):
                for commands in (transaction(words), transaction(("MSET", here, 1, there, 1), words),
                                 [("EVAL", "return redis.call(unpack(ARGV))", 0, *words)]):
                    replies = b"".join(reply.raw for reply in pipeline(connection, commands))
                    self.assertRegex(replies, b"ERR [^\r]*(several shards|not allowed from script)", commands)
            self.assertTrue(pipeline(connection, [("CLIENT", "ONCE", new_id()), drop])[-1].is_error)
        self.assert_indexes(*CREATE)

    def test_a_group_with_indexes_grows_and_loses_its_first_shard(self):
        self.cluster, self.model = self.enterContext(Movable(0, proxy=True)), Model()
        first, = self.cluster.start_group()
        self.run_all(self.proxy(), [*CREATE.values(), ("FT.ALIASADD", "alias", HASHES), *self.model.fill()])
        for _ in range(2):
            self.check_whole(self.cluster.add_shard()[0])
        ask(first, "CLUSTER", "REBALANCE", "WEIGHT", self.cluster.name(0), 0)
        self.finish_moves()
        ask(self.cluster.nodes[1], "CLUSTER", "FORGET", self.cluster.name(0))
        self.cluster.drop(first)
        self.cluster.wait_agreed()
        for node in self.cluster.nodes:
            self.check_whole(node)
            self.assertEqual(keys_found(ask(node, *search_all("alias"))), self.model.whole(HASHES).expected)
        ask(self.cluster.nodes[1], "FT.DROPINDEX", HASHES)
        self.assert_indexes(DOCUMENTS)

    def test_a_shard_that_is_down_causes_errors_and_no_partial_effect(self):
        cluster = self.start(2)
        cluster.nodes[1].kill()
        searcher, changer = (self.enterContext(cluster.nodes[0].connect()) for _ in range(2))
        searcher.send(*search_all(HASHES))
        changer.send("FT.DROPINDEX", HASHES)
        self.assertRegex(searcher.read().value, b"^(CLUSTERDOWN|TRYAGAIN)")
        self.assertRegex(changer.read().value, b"^TRYAGAIN")
        cluster.nodes[1].start()
        cluster.leaders()
        self.assert_indexes(*CREATE)
        self.check_whole(cluster.nodes[0])

    def test_a_restored_cluster_has_the_indexes(self):
        cluster = self.start(2)
        ask(cluster.nodes[1], "FT.ALTER", HASHES, "SCHEMA", "ADD", "title", "TEXT")
        self.tool("--backup", address(cluster.nodes[0]), cluster.directory / "backup")
        ask(cluster.nodes[1], "FT.DROPINDEX", HASHES, "DD")
        restored = self.enterContext(Movable(0))
        self.restore(restored, cluster.directory / "backup")
        for node in restored.nodes:
            wait_for(lambda: ask(node, *search_all(HASHES)), "search of the restored shards")
            self.check_whole(node)
            self.assertEqual(len(pairs(ask(node, "FT.INFO", HASHES))[b"attributes"]), 3)

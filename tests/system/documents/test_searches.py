"""Searches are compared with a model at every kind of port, while slots move and leaders fail."""

import itertools
import json
import signal
import threading

from cluster import Proxied, wait_for
from documents.indexed import (CREATE, DOCUMENTS, EVERYTHING, HASHES, LONG, QUICK_ELECTIONS, SEED, IndexedTest, Model,
                               pairs)
from resp import Closed
from shards.routing import NOT_RUN, RoutingClient, pipeline, plain
from shards.sharded import ask
from shards.workloads import Workload, expect

ROUNDS = 2000 if LONG else 60


class ReadYourWrites(IndexedTest):
    def write_and_search(self, write):
        """Searches at a random port after each write."""
        ports = [self.enterContext(node.connect()) for node in self.cluster.nodes]
        ports += [self.proxy(node) for node in self.cluster.nodes]
        for _ in range(ROUNDS):
            write(*self.model.write())
            query = self.model.query()
            self.check(query, self.model.rng.choice(ports).ask(*query.words))

    def check_pipelines(self, connection):
        """Each search must see the writes before it, and none of those after it."""
        for _ in range(ROUNDS // 20):
            steps = [self.model.query() if self.model.rng.random() < 0.2 else self.model.write() for _ in range(60)]
            for step, reply in zip(steps, self.run_all(connection, [getattr(step, "words", step) for step in steps])):
                if hasattr(step, "words"):
                    self.check(step, reply)

    def check_cursors(self, connections):
        """Reads the pages of one cursor through the connections in turn."""
        aggregate = ("FT.AGGREGATE", HASHES, "*", "LOAD", 1, "@__key", "WITHCURSOR", "COUNT", 7)
        (_, *rows), cursor = connections[0].ask(*aggregate)
        for connection in itertools.cycle(connections[::-1]):
            if cursor == 0:
                break
            (_, *page), cursor = connection.ask("FT.CURSOR", "READ", HASHES, cursor)
            rows += page
        self.assertCountEqual([pairs(row)[b"__key"].decode() for row in rows], self.model.of(HASHES))
        cursor = connections[-1].ask(*aggregate)[1]
        connections[0].ask("FT.CURSOR", "DEL", HASHES, cursor)
        self.assertTrue(connections[-1].call("FT.CURSOR", "READ", HASHES, cursor).is_error)

    def test_one_group(self):
        self.cluster, self.model = self.enterContext(Proxied()), Model()
        leader = self.enterContext(self.cluster.connect())
        self.run_all(self.proxy(), [*CREATE.values(), *self.model.fill()])
        self.write_and_search(leader.ask)
        self.check_pipelines(leader)
        self.check_pipelines(self.proxy(self.cluster.followers()[0]))
        self.check_cursors([self.proxy(node) for node in self.cluster.nodes])

    def test_several_shards(self):
        cluster = self.start(2, 3)
        cluster.add_shard()
        ask(cluster.nodes[0], "CLUSTER", "REBALANCE")
        self.finish_moves()
        self.write_and_search(self.enterContext(RoutingClient(cluster)).ask)
        proxy = self.proxy(cluster.nodes[4])
        self.check_pipelines(proxy)
        ask(cluster.nodes[4], "CONFIG", "SET", "proxy-pipeline-order", "shard")
        self.check_pipelines(proxy)
        self.check_cursors([self.proxy(group[0]) for group in cluster.groups])

        keys = [f"{DOCUMENTS}:{number}" for number in range(self.model.keys)]
        found = [text and json.loads(text) for text in proxy.ask("JSON.MGET", *keys, "$.size")]
        self.assertEqual(found, [[self.model.items[key].size] if key in self.model.items else None for key in keys])

    def test_scores_use_the_statistics_of_all_shards(self):
        cluster, rng = self.start(3), self.model.rng
        single = self.enterContext(self.enterContext(Proxied(1)).connect())
        words = "run runs running john jon smith smyth häuser haus rare".split()
        writes = [("FT.CREATE", "ranked", "PREFIX", 1, "ranked:", "LANGUAGE_FIELD", "language", "SCHEMA", "text",
                   "TEXT", "PHONETIC", "dm:en", "tag", "TAG")]
        writes += [("HSET", f"ranked:{number}", "text", " ".join(rng.choices(words, k=rng.randint(1, 9))), "tag",
                    rng.choice("aab"), "language", rng.choice(["english", "german"])) for number in range(60)]
        for connection in single, self.proxy():
            self.run_all(connection, writes)
        for query in "running", "jon | haus", "@tag:{a|b} ~rare", "sm*", "%rum% -rare", "*":
            for search in (("FT.SEARCH", "ranked", query, "WITHSCORES", "NOCONTENT"),
                           ("FT.SEARCH", "ranked", query, "WITHSCORES", "NOCONTENT", "SCORER", "TFIDF"),
                           ("FT.AGGREGATE", "ranked", query, "ADDSCORES", "SORTBY", 2, "@__score", "DESC", "MAX", 5)):
                self.assertEqual(ask(rng.choice(cluster.nodes), *search), single.ask(*search), search)

    def test_results_larger_than_one_message(self):
        cluster = self.start(3)
        texts = {key: self.model.rng.randbytes(40_000).hex().encode() for key in self.model.of(HASHES)}
        self.run_all(self.proxy(), [("HSET", key, "text", text) for key, text in texts.items()])
        total, *found = ask(cluster.nodes[1], "FT.SEARCH", HASHES, "*", "RETURN", 1, "text", *EVERYTHING)
        self.assertEqual(total, len(texts))
        self.assertTrue({key.decode(): fields[1] for key, fields in pairs(found).items()} == texts)


class Searcher(Workload):
    """Sends queries about keys that do not change to random nodes. Only a failover may prevent an exact answer."""

    def __init__(self, cluster, model, seed):
        super().__init__(cluster, seed, 0.001)
        self.model, self.answers, self.may_fail = Model(seed), 0, threading.Event()
        self.model.items, self.client.timeout = dict(model.items), 60

    def step(self):
        query, port = self.model.query(), self.rng.choice(self.client.cluster.nodes).port
        try:
            reply, = pipeline(self.client.connection(port), [query.words])
        except (OSError, Closed):
            expect(self.may_fail.is_set(), "lost the connection", port)
            return self.client.forget(None, port)
        if not (self.may_fail.is_set() and reply.is_error and reply.value.startswith((*NOT_RUN, b"MOVED"))):
            expect(query.read(plain(reply)) == query.expected, query, reply.plain())
            self.answers += 1


class EachDocumentOnce(IndexedTest):
    def start_searchers(self):
        searchers = [Searcher(self.cluster, self.model, SEED * 10 + number) for number in range(3)]
        for searcher in searchers:
            searcher.start()
            self.addCleanup(searcher.stop)
        return searchers

    def await_answers(self, searchers):
        before = [searcher.answers for searcher in searchers]
        wait_for(lambda: all(one.error or one.answers > count for one, count in zip(searchers, before)), "answers", 60)
        for searcher in searchers:
            if searcher.error:
                raise searcher.error

    def rebalance(self, number):
        heavy = self.cluster.name(number % len(self.cluster.groups))
        ask(self.cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", heavy, 6)

    def test_while_slots_move_without_a_pause(self):
        self.start(3)
        searchers = self.start_searchers()
        for number in range(100 if LONG else 6):
            self.rebalance(number)
            self.finish_moves()
        self.await_answers(searchers)

    def test_while_slots_move_and_leaders_are_killed(self):
        cluster = self.start(2, 3, (*QUICK_ELECTIONS, "--slot-migration-rate", 2000))
        searchers = self.start_searchers()
        for searcher in searchers:
            searcher.may_fail.set()
        for number in range(20 if LONG else 2):
            self.rebalance(number)
            self.await_answers(searchers)
            cluster.fail_leader(cluster.groups[number % 2])
            self.await_answers(searchers)
            self.finish_moves()
        self.await_answers(searchers)
        for node in cluster.nodes:
            self.check_whole(node)

    def test_a_search_outlasts_a_busy_leader(self):
        cluster, query = self.start(2), self.model.whole(HASHES)
        with cluster.nodes[1].connect() as sleeper:
            sleeper.send("DEBUG", "SLEEP", 2.2)  # longer than one request between shards may take
            self.check(query, ask(cluster.nodes[0], *query.words))

    def test_a_search_outlasts_the_failover_of_another_shard(self):
        cluster = self.start(1, 1, QUICK_ELECTIONS)
        group = cluster.add_shard(3)
        ask(cluster.nodes[0], "CLUSTER", "REBALANCE")
        self.finish_moves()
        query, leader = self.model.whole(HASHES), cluster.leader(group)
        with cluster.nodes[0].connect() as connection:
            leader.signal(signal.SIGSTOP)  # it cannot answer before it is killed
            connection.send(*query.words)
            leader.kill()
            self.check(query, plain(connection.read()))

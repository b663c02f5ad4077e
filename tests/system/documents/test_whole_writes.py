"""A search sees a write whole or not at all. Every write here keeps a sum or a count, which each search must find."""

import itertools
import json

from cluster import wait_for
from documents.indexed import LONG, QUICK_ELECTIONS, SEED, IndexedTest, pairs
from resp import Closed, Connection
from shards.routing import NOT_RUN, InDoubt, Movable, plain, transaction
from shards.sharded import ask
from shards.workloads import Workload, expect

ROUNDS = 400 if LONG else 15
ACCOUNTS, TOTAL = 8, 800
VECTOR = b"\0" * 8
TRANSFER = "redis.call('HINCRBY', KEYS[1], 'n', -ARGV[1]) redis.call('HINCRBY', KEYS[2], 'n', ARGV[1])"
CREATE = (("FT.CREATE", "accounts", "PREFIX", 1, "account:", "SCHEMA", "n", "NUMERIC",
           "v", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 2, "DISTANCE_METRIC", "L2"),
          ("FT.CREATE", "tokens", "PREFIX", 1, "token:", "SCHEMA", "t", "TAG", "words", "TEXT"),
          ("FT.CREATE", "twins", "ON", "JSON", "PREFIX", 1, "twin:", "SCHEMA", "$.t", "AS", "t", "TAG"))


class Writer(Workload):
    """Moves money between the accounts, moves its one token between keys, and sets or deletes all twins at once."""

    def __init__(self, cluster, number, may_fail):
        super().__init__(cluster, SEED * 100 + number, 0)
        self.client.timeout, self.may_fail = 30, may_fail
        self.tokens = [f"token:{number}:{place}" for place in range(4)]
        self.twins = [f"twin:{place}" for place in range(4)]
        self.client.ask("HSET", self.tokens[0], "t", f"t{number}", "words", "a token")

    def step(self):
        source, target = (f"account:{number}" for number in self.rng.sample(range(ACCOUNTS), 2))
        amount = self.rng.randrange(1, 10)
        value = json.dumps({"t": f"t{self.rng.randrange(10 ** 6)}"})
        key, commands = self.rng.choice((
            (source, transaction(("HINCRBY", source, "n", -amount), ("HINCRBY", target, "n", amount))),
            (source, [("EVAL", TRANSFER, 2, source, target, amount)]),
            (self.twins[0], [("JSON.MSET", *(word for twin in self.twins for word in (twin, "$", value)))]),
            (self.twins[0], [("DEL", *self.twins)]),
            (self.tokens[0], [("RENAME", *self.tokens[:2])])))
        if commands[0][0] == "RENAME":
            self.client.once(key, *commands)
            self.tokens.append(self.tokens.pop(0))
            return
        try:
            plain(self.client.run(key, commands)[-1])
        except InDoubt:
            if not self.may_fail:
                raise


def sum_of_hits(reply):
    return sum(int(pairs(fields)[b"n"]) for fields in reply[2::2])


class Reader(Workload):
    """Runs each kind of search once in a step, at the main port or the proxy port of any node."""

    def __init__(self, cluster, number, may_fail, writers):
        super().__init__(cluster, SEED * 100 + 50 + number, 0)
        self.cluster, self.may_fail, self.writers = cluster, may_fail, writers

    def step(self):
        node = self.rng.choice(self.cluster.nodes)
        try:
            with Connection(self.rng.choice((node.port, node.proxy_port)), timeout=60) as connection:
                self.search(connection.ask)
        except (OSError, Closed):
            if not self.may_fail:
                raise
        except RuntimeError as error:
            is_lost = any(code.decode() in str(error) for code in (*NOT_RUN, b"Cursor not found"))
            if not (self.may_fail and is_lost):
                raise

    def search(self, run):
        reply = run("FT.AGGREGATE", "accounts", "*", "GROUPBY", 0, "REDUCE", "SUM", 1, "@n", "AS", "sum")
        expect(int(reply[1][1]) == TOTAL, "FT.AGGREGATE", reply)
        reply = run("FT.SEARCH", "accounts", "*", "RETURN", 1, "n", "LIMIT", 0, 10000)
        expect(sum_of_hits(reply) == TOTAL, "FT.SEARCH", reply[:20])
        reply = run("FT.SEARCH", "accounts", f"*=>[KNN {ACCOUNTS} @v $q]", "PARAMS", 2, "q", VECTOR, "RETURN", 1, "n",
                    "DIALECT", 2)
        expect(sum_of_hits(reply) == TOTAL, "KNN", reply)
        page, cursor = run("FT.AGGREGATE", "accounts", "*", "LOAD", 1, "@n", "FILTER", "@n != 0", "WITHCURSOR",
                           "COUNT", 3)
        rows = page[1:]
        while cursor != 0:
            page, cursor = run("FT.CURSOR", "READ", "accounts", cursor)
            rows += page[1:]
        expect(sum(int(row[1]) for row in rows) == TOTAL, "cursor", rows)
        reply = run("FT.SEARCH", "tokens", "token", "NOCONTENT", "WITHSCORES")
        expect(reply[0] == self.writers, "scored search", reply)
        reply = int(pairs(run("FT.INFO", "tokens"))[b"num_docs"])
        expect(reply == self.writers, "FT.INFO", reply)
        reply = run("FT.TAGVALS", "tokens", "t")
        expect(len(reply) == self.writers, "FT.TAGVALS of the tokens", reply)
        reply = run("FT.TAGVALS", "twins", "t")
        expect(len(reply) <= 1, "FT.TAGVALS of the twins", reply)
        reply = run("FT.SEARCH", "twins", "*", "NOCONTENT")
        expect(reply[0] in (0, 4), "FT.SEARCH of the twins", reply)


class WholeWrites(IndexedTest):
    def start_load(self, shards, size=1, options=(), empty_accounts=0, readers=2, may_fail=False):
        """`empty_accounts` make the scans take many slices."""
        self.cluster = self.enterContext(Movable(shards, size, options, proxy=True))
        accounts = [("HSET", f"account:{number}", "n", TOTAL // ACCOUNTS, "v", VECTOR) for number in range(ACCOUNTS)]
        empty = [("HSET", f"account:empty{number}", "n", 0) for number in range(empty_accounts)]
        self.run_all(self.proxy(timeout=60), [*CREATE, *accounts[::2], *empty, *accounts[1::2]])
        self.workloads = [Writer(self.cluster, number, may_fail) for number in range(3)]
        self.workloads += [Reader(self.cluster, number, may_fail, 3) for number in range(readers)]
        for workload in self.workloads:
            workload.start()
            self.addCleanup(workload.stop)

    def await_steps(self, count):
        """Neither the searches nor the writes may starve."""
        goals = [workload.steps + count for workload in self.workloads]

        def has_ended():
            for workload in self.workloads:
                if workload.error:
                    raise workload.error
            return all(workload.steps >= goal for workload, goal in zip(self.workloads, goals))
        wait_for(has_ended, "steps of all clients", 60 + 10 * count)

    def test_at_every_port(self):
        self.start_load(2, 2)
        self.await_steps(ROUNDS)

    def test_long_searches_on_one_shard(self):
        self.start_load(1, empty_accounts=3000)
        self.await_steps(ROUNDS // 3)

    def test_more_long_searches_than_a_shard_admits(self):
        self.start_load(3, empty_accounts=3000, readers=12)
        self.await_steps(ROUNDS // 10)

    def rebalance(self, number):
        heavy = self.cluster.name(number % len(self.cluster.groups))
        ask(self.cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", heavy, 6)

    def test_while_slots_move(self):
        self.start_load(3)
        for number in range(ROUNDS // 5):
            self.rebalance(number)
            self.finish_moves()
        self.await_steps(1)

    def test_while_leaders_are_killed(self):
        self.start_load(2, 3, QUICK_ELECTIONS, may_fail=True)
        for group in itertools.islice(itertools.cycle(self.cluster.groups), ROUNDS // 7):
            self.await_steps(2)
            self.cluster.fail_leader(group)
        self.await_steps(2)

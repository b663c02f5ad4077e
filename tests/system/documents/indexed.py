"""Two search indexes, generated writes and queries for them, and a model that predicts the answers."""

import collections
import json
import os
import random
import unittest

from cluster import SLOWDOWN, wait_for
from resp import Connection
from shards.routing import Movable, jobs_of, pipeline, plain

LONG = bool(os.environ.get("REDRAFT_LONG"))
SEED = int(os.environ.get("REDRAFT_SEED", 1))
QUICK_ELECTIONS = ("--election-timeout", 500 * SLOWDOWN)
COLORS = ("red", "green", "blue", "black")
SIZES = 50
EVERYTHING = ("LIMIT", 0, 10000)

# An index has the name of the prefix of its keys.
HASHES, DOCUMENTS = "hashes", "documents"
CREATE = {
    HASHES: ("FT.CREATE", HASHES, "ON", "HASH", "PREFIX", 1, HASHES, "SCHEMA", "color", "TAG", "size", "NUMERIC"),
    DOCUMENTS: ("FT.CREATE", DOCUMENTS, "ON", "JSON", "PREFIX", 1, DOCUMENTS, "SCHEMA",
                "$.color", "AS", "color", "TAG", "$.size", "AS", "size", "NUMERIC"),
}

Item = collections.namedtuple("Item", "color size")
# `read` turns the plain RESP2 reply into a value that must equal `expected`.
Query = collections.namedtuple("Query", "words read expected")


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def keys_found(reply):
    """Returns the total and the sorted keys of a reply to FT.SEARCH ... NOCONTENT. A duplicate stays."""
    return reply[0], sorted(key.decode() for key in reply[1:])


def search_all(index):
    return ("FT.SEARCH", index, "*", "NOCONTENT", *EVERYTHING)


def put(key, item):
    if key.startswith(HASHES):
        return ("HSET", key, "color", item.color, "size", item.size)
    return ("JSON.SET", key, "$", json.dumps(item._asdict()))


class Model:
    """Generates commands, and keeps the items that the keys hold once all of them have run in order."""

    def __init__(self, seed=SEED, keys=60):
        self.rng, self.keys, self.items = random.Random(seed), keys, {}

    def new_item(self):
        return Item(self.rng.choice(COLORS), self.rng.randrange(SIZES))

    def put(self, key):
        self.items[key] = self.new_item()
        return put(key, self.items[key])

    def fill(self, indexes=CREATE):
        return [self.put(f"{index}:{number}") for index in indexes for number in range(self.keys)]

    def write(self):
        """Returns a write that succeeds. Those with two keys usually span shards."""
        index = self.rng.choice(list(CREATE))
        key, other = (f"{index}:{number}" for number in self.rng.sample(range(self.keys), 2))
        kind = self.rng.choice(("put", "put both", "delete", "add", "rename", "copy"))
        if kind == "delete":
            self.items.pop(key, None)
            self.items.pop(other, None)
            return ("DEL", key, other)
        if kind == "put both" and index == DOCUMENTS:
            return ("JSON.MSET", *self.put(key)[1:], *self.put(other)[1:])
        if kind.startswith("put") or key not in self.items:
            return self.put(key)
        if kind == "add":
            self.items[key] = self.items[key]._replace(size=self.items[key].size + 1)
            return ("HINCRBY", key, "size", 1) if index == HASHES else ("JSON.NUMINCRBY", key, "$.size", 1)
        self.items[other] = self.items.pop(key) if kind == "rename" else self.items[key]
        return ("RENAME", key, other) if kind == "rename" else ("COPY", key, other, "REPLACE")

    def of(self, index):
        return {key: item for key, item in self.items.items() if key.startswith(index)}

    def whole(self, index):
        return Query(search_all(index), keys_found, (len(self.of(index)), sorted(self.of(index))))

    def query(self):
        index = self.rng.choice(list(CREATE))
        items, color, least = self.of(index), self.rng.choice(COLORS), self.rng.randrange(SIZES)
        matches = sorted(key for key, item in items.items() if item.color == color and item.size >= least)
        by_size = sorted(items, key=lambda key: (items[key].size, key))
        sums = collections.Counter()
        for item in items.values():
            sums.update({item.color: item.size})
        return self.rng.choice((
            self.whole(index),
            Query(("FT.SEARCH", index, f"@color:{{{color}}} @size:[{least} +inf]", "NOCONTENT", *EVERYTHING),
                  keys_found, (len(matches), matches)),
            Query(("FT.SEARCH", index, "*", "NOCONTENT", "SORTBY", "size", "LIMIT", 5, 10),
                  lambda reply: [reply[0], *(key.decode() for key in reply[1:])], [len(items), *by_size[5:15]]),
            Query(("FT.AGGREGATE", index, "*", "GROUPBY", 1, "@color", "REDUCE", "SUM", 1, "@size", "AS", "sum"),
                  lambda reply: sorted((pairs(row)[b"color"].decode(), int(pairs(row)[b"sum"])) for row in reply[1:]),
                  sorted(sums.items())),
            Query(("FT.TAGVALS", index, "color"), lambda reply: sorted(tag.decode() for tag in reply), sorted(sums)),
            Query(("FT.INFO", index), lambda reply: int(pairs(reply)[b"num_docs"]), len(items))))


class IndexedTest(unittest.TestCase):
    def start(self, shards, size=1, options=()):
        """Starts a cluster with proxy ports, both indexes and the keys of `self.model`."""
        self.cluster, self.model = self.enterContext(Movable(shards, size, options, proxy=True)), Model()
        self.run_all(self.proxy(), [*CREATE.values(), *self.model.fill()])
        return self.cluster

    def proxy(self, node=None, **options):
        port = (node or self.cluster.nodes[0]).proxy_port
        return self.enterContext(wait_for(lambda: Connection(port, **options), "proxy port"))

    def finish_moves(self):
        """Waits for the slot moves, of which none may have failed."""
        self.cluster.wait_until_moved()
        states = [job[b"state"] for leader in self.cluster.leaders() for job in jobs_of(leader)]
        self.assertEqual(set(states), {b"success"})

    def run_all(self, connection, commands):
        return [plain(reply) for reply in pipeline(connection, commands)]

    def check(self, query, reply):
        self.assertEqual(query.read(reply), query.expected, f"seed {SEED}: {query.words}")

    def check_whole(self, node):
        """Asserts that the node finds exactly the model's keys."""
        with node.connect() as connection:
            for index in CREATE:
                query = self.model.whole(index)
                self.check(query, connection.ask(*query.words))

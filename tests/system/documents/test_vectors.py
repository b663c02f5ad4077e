"""HNSW graphs across restarts, a failover, FT.ALTER, shards and feature levels."""

import pathlib
import random
import struct
import tempfile
import unittest

from cluster import SERVER, Cluster, wait_for
from documents.indexed import QUICK_ELECTIONS, SEED
from released.test_released import unpack_server
from shards.routing import Movable, pipeline, plain
from shards.sharded import ask

OPTIONS = ("--search-graph-min-vectors", 50, *QUICK_ELECTIONS)
CREATE = "FT.CREATE i SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2 M 6 EF_CONSTRUCTION 24".split()
VECTORS = 400


def figures(node):
    lines = ask(node, "INFO", "search").decode().split()
    return {name[len("search_"):]: int(value) for name, _, value in (line.partition(":") for line in lines) if value}


def cache_files(node):
    return list(pathlib.Path(node.directory).glob("**/graphs/*"))


class Graphs(unittest.TestCase):
    def setUp(self):
        self.rng, self.points = random.Random(SEED), {}

    def point(self):
        return tuple(self.rng.randrange(2000) for _ in range(3))

    def write(self, connection, numbers):
        new = {f"k{number}": self.point() for number in numbers}
        self.points.update(new)
        replies = pipeline(connection, [("HSET", key, "v", struct.pack("3f", *point)) for key, point in new.items()])
        self.assertFalse(any(reply.is_error for reply in replies))

    def query(self, point):
        return ("FT.SEARCH", "i", "*=>[KNN 10 @v $q EF_RUNTIME 40 HYBRID_POLICY BATCHES]", "PARAMS", 2, "q",
                struct.pack("3f", *point), "NOCONTENT", "DIALECT", 2)

    def check_recall(self, node):
        hits = 0
        for _ in range(10):
            point = self.point()
            exact = sorted(self.points, key=lambda key: sum((a - b) ** 2 for a, b in zip(point, self.points[key])))
            hits += len({key.decode() for key in ask(node, *self.query(point))[1:]} & set(exact[:10]))
        self.assertGreaterEqual(hits, 97, f"seed {SEED}")

    def wait_built(self, node):
        def built():
            with node.connect() as connection:
                if connection.call("FT.INFO", "i").is_error:
                    return None
            now = figures(node)
            return now if now["graph_vectors"] > 0 and now["busy_graphs"] == 0 else None
        return wait_for(built, "the graph", timeout=60)

    def restart(self, node):
        node.kill()
        node.start()
        node.wait_ready()

    def test_graphs_outlive_processes(self):
        cluster = self.enterContext(Cluster(3, OPTIONS))
        leader = cluster.wait_leader()
        with leader.connect() as connection:
            connection.ask(*CREATE)
            self.write(connection, range(VECTORS))
        for node in cluster.nodes:
            self.check_recall(node)
            self.assertEqual(self.wait_built(node)["graph_vectors"], VECTORS)

        # The killed leader misses writes, so its file is stale.
        leader.kill()
        with cluster.connect() as connection:
            self.write(connection, range(40))
        leader.start()
        leader.wait_ready()
        self.assertLess(self.wait_built(leader)["graph_insertions"], VECTORS / 2)
        self.check_recall(leader)
        self.assertEqual(figures(leader)["graph_searches"], 10)

        node = cluster.followers()[0]
        self.wait_built(node)
        file, = cache_files(node)
        damaged = bytearray(file.read_bytes())
        damaged[-100] ^= 1
        file.write_bytes(damaged)
        self.restart(node)
        self.assertEqual(self.wait_built(node)["graph_insertions"], VECTORS)
        self.check_recall(node)

        ask(node, "FT.ALTER", "i", "SCHEMA", "ADD", "t", "TAG")
        self.assertEqual(self.wait_built(node)["graph_insertions"], 0)
        self.check_recall(node)

        # The reply of a logged transaction can be stored, so no graph may have a part in it.
        leader = cluster.wait_leader()
        before = self.wait_built(leader)["graph_searches"]
        with leader.connect() as connection:
            for command, searches in ((("SET", "x", 1), 0), (("GET", "x"), 1)):
                replies = pipeline(connection, [("MULTI",), command, self.query(self.point()), ("EXEC",)])
                self.assertEqual(plain(replies[-1])[1][0], 10)
                self.assertEqual(figures(leader)["graph_searches"], before + searches)
        cluster.wait_equal()

        ask(node, "FT.DROPINDEX", "i")
        wait_for(lambda: not any(cache_files(each) for each in cluster.nodes), "the deletion of the cache files")

    def test_a_cache_file_that_cannot_be_written(self):
        node, = self.enterContext(Cluster(1, OPTIONS)).nodes
        data = next(pathlib.Path(node.directory).glob("**/identity")).parent
        (data / "graphs").write_text("not a folder")
        with node.connect() as connection:
            connection.ask(*CREATE)
            self.write(connection, range(100))
        self.wait_built(node)
        self.check_recall(node)
        wait_for(lambda: "Cannot save the HNSW graph" in str(node.log_tail()), "the warning")

    def test_a_shard_that_joins_builds_a_graph(self):
        cluster = self.enterContext(Movable(2, 1, OPTIONS))
        ask(cluster.nodes[0], *CREATE)
        for number in range(VECTORS):
            self.points[f"k{number}"] = point = self.point()
            cluster.call("HSET", f"k{number}", "v", struct.pack("3f", *point))
        cluster.add_shard()
        ask(cluster.nodes[0], "CLUSTER", "REBALANCE")
        cluster.wait_until_moved()
        self.assertEqual(sum(self.wait_built(node)["graph_vectors"] for node in cluster.nodes), VECTORS)
        before = [figures(node)["graph_searches"] for node in cluster.nodes]
        self.check_recall(cluster.nodes[2])
        for node, searches in zip(cluster.nodes, before):
            self.assertGreater(figures(node)["graph_searches"], searches)

    def test_an_index_of_level_3_stays_exact(self):
        old = unpack_server("78a8cbe9", pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        cluster = self.enterContext(Cluster(1, server=old))
        node, = cluster.nodes
        with node.connect() as connection:
            connection.ask(*CREATE)
            self.write(connection, range(100))
        node.kill()
        node.command = [str(SERVER), *node.command[1:], *map(str, OPTIONS)]
        cluster.start()
        with node.connect() as connection:
            connection.ask("FT.ALTER", "i", "SCHEMA", "ADD", "t", "TAG")
            self.check_recall(node)
            self.assertEqual([figures(node)[name] for name in ("graph_vectors", "graph_backlog")], [0, 0])
            connection.ask("FT.DROPINDEX", "i")
            connection.ask(*CREATE)
        self.assertEqual(self.wait_built(node)["graph_vectors"], 100)

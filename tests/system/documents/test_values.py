"""JSON documents and Bloom filters stay exactly as they were through crashes, snapshots, moves, copies and backups."""

import json
import random

from cluster import Cluster, wait_for
from documents.indexed import CREATE, LONG, QUICK_ELECTIONS, SEED, IndexedTest, Model
from shards.routing import Movable, RoutingClient, slot_of
from shards.sharded import ask, call
from shards.test_backup import WithTools, address

LARGE_ROWS = 60_000 if LONG else 12_000  # about 200 bytes each


class Values:
    """A small and a large value of each type, with what they must contain. `run` sends one command."""

    def __init__(self, run):
        self.run, self.rng = run, random.Random(SEED)
        self.documents = {name: {"count": 0, "rows": [self.row() for _ in range(rows)]}
                          for name, rows in (("small document", 3), ("large document", LARGE_ROWS))}
        self.filters = {"small filter": [], "large filter": []}
        for key, document in self.documents.items():
            run("JSON.SET", key, "$", json.dumps(document))
        run("BF.RESERVE", "small filter", 0.000001, 10)  # it grows by further filters
        run("BF.RESERVE", "large filter", 0.000001, 600_000)
        self.change()

    @property
    def keys(self):
        return [*self.documents, *self.filters]

    def row(self):
        return {"id": self.rng.getrandbits(60), "weight": self.rng.random(), "flags": [True, None],
                "text": self.rng.randbytes(60).hex() + "é\n"}

    def change(self):
        for key, document in self.documents.items():
            rows = document["rows"]
            replaced, removed = self.rng.randrange(len(rows)), self.rng.randrange(len(rows))
            rows[replaced] = self.row()
            self.run("JSON.SET", key, f"$.rows[{replaced}]", json.dumps(rows[replaced]))
            rows.append(self.row())
            self.run("JSON.ARRAPPEND", key, "$.rows", json.dumps(rows[-1]))
            del rows[removed]
            self.run("JSON.DEL", key, f"$.rows[{removed}]")
            document["count"] += 1
            self.run("JSON.NUMINCRBY", key, "$.count", 1)
        for key, items in self.filters.items():
            new = [self.rng.randbytes(8) for _ in range(20)]
            items += new
            self.run("BF.MADD", key, *new)

    def rename(self, key, new):
        values = self.documents if key in self.documents else self.filters
        values[new] = values.pop(key)

    def assert_intact(self, test, run=None):
        run = run or self.run
        for key, document in self.documents.items():
            test.assertTrue(json.loads(run("JSON.GET", key)) == document, f"seed {SEED}: {key} differs")
        for key, items in self.filters.items():
            test.assertEqual(run("BF.MEXISTS", key, *items, "absent"), [1] * len(items) + [0], key)
            test.assertEqual(run("BF.CARD", key), len(items), key)


class OneGroup(IndexedTest):
    def test_a_node_knows_the_commands_before_it_has_replayed_its_log(self):
        cluster = self.enterContext(Cluster(options=(*QUICK_ELECTIONS, "--leaderless-wait", 100)))
        ask(cluster.wait_leader(), "JSON.SET", "document", "$", "1")
        cluster.wait_equal()
        for node in cluster.nodes:
            node.kill()
        alone = cluster.nodes[0]

        def has_loaded():
            errors = {call(alone, *words).split()[0] for words in (("JSON.GET", "document"), ("DELIFEQ", "key", 1))}
            self.assertLessEqual(errors, {"-LOADING", "-CLUSTERDOWN"})
            return "-LOADING" not in errors
        for _ in range(3):
            alone.start()
            wait_for(has_loaded, "loaded node", step=0)
            alone.kill()

    def test_crashes_snapshots_and_a_snapshot_transfer(self):
        cluster = self.enterContext(Cluster(options=(*QUICK_ELECTIONS, "--snapshot-tail-entries", 0)))
        client, self.model = self.enterContext(RoutingClient(cluster)), Model()
        lagging = cluster.followers()[0]
        lagging.kill()
        values = Values(client.ask)
        with cluster.connect() as leader:
            self.run_all(leader, [*CREATE.values(), *self.model.fill()])
            leader.ask("BGSAVE")
            values.change()
            wait_for(lambda: leader.info("persistence")["rdb_bgsave_in_progress"] == "0", "snapshot", 60)
            values.change()
            self.run_all(leader, [self.model.write() for _ in range(20)])
        lagging.start()
        digest = cluster.wait_equal(60)
        with lagging.connect() as connection:
            self.assertGreater(int(connection.info("raft")["raft_snapshot_index"]), 0)
            connection.ask("READONLY")
            values.assert_intact(self, connection.ask)
        self.check_whole(lagging)

        for node in cluster.nodes:
            node.kill()
        cluster.start()
        self.assertEqual(cluster.wait_equal(60), digest)
        with cluster.connect() as leader:
            values.assert_intact(self, leader.ask)
        for node in cluster.nodes:
            self.check_whole(node)


class SeveralShards(WithTools):
    def setUp(self):
        options = ("--cross-shard-max-bytes", "64mb", "--slot-migration-rate", "8mb")
        self.cluster = self.enterContext(Movable(2, options=options))
        self.client = self.enterContext(RoutingClient(self.cluster, 60))
        self.values = Values(self.client.ask)

    def test_slot_moves_while_the_values_change_and_a_crash(self):
        for key in self.values.keys:
            source = self.cluster.position_of(key)
            ask(self.cluster.nodes[source], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(key), slot_of(key), "NODE",
                self.cluster.name(1 - source))
            self.values.change()
            self.cluster.wait_until_moved()
            self.assertEqual(self.cluster.position_of(key), 1 - source)
        self.values.assert_intact(self)
        for node in self.cluster.nodes:
            node.kill()
            node.start()
        self.cluster.leaders()
        self.values.assert_intact(self, self.enterContext(RoutingClient(self.cluster, 60)).ask)

    def test_rename_and_copy_between_shards_and_a_backup(self):
        for key in self.values.keys:
            here = self.cluster.position_of(key)
            renamed, copy = self.cluster.new_key(1 - here), self.cluster.new_key(here)
            self.client.ask("EXPIRE", key, 10_000)
            self.client.ask("RENAME", key, renamed)
            self.assertEqual(self.client.ask("COPY", renamed, copy), 1)
            self.assertEqual(self.client.ask("DUMP", renamed), self.client.ask("DUMP", copy))
            self.assertEqual(self.client.ask("EXISTS", key), 0)
            self.assertGreater(self.client.ask("TTL", copy), 9000)
            self.values.rename(key, copy)
        self.values.change()
        self.values.assert_intact(self)

        backup = self.cluster.directory / "backup"
        self.tool("--backup", address(self.cluster.nodes[0]), backup)
        restored = self.enterContext(Movable(0))
        self.restore(restored, backup)
        self.values.assert_intact(self, self.enterContext(RoutingClient(restored, 60)).ask)

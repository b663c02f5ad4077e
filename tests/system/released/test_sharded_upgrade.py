"""A sharded cluster of each release is upgraded under load, while slots move. No write may be lost or doubled,
no read may be stale, and no key may expire early.

REDRAFT_SEED chooses the order of the nodes, and seeds the clients.
"""

import os
import random
import tempfile
import unittest
from pathlib import Path

from admin import admin_tool
from cluster import SERVER, SLOWDOWN, wait_for
from released.test_floor import BELOW_FLOOR, restart_as, wait_diagnosed
from released.test_released import FLOOR, HELD, PREVIOUS, RELEASES, level_of, setUpModule, unpack_server  # noqa: F401
from shards.routing import Movable, jobs_of
from shards.sharded import SLOTS, ask, cluster_info
from shards.workloads import Appender, Bank, Counters, Expirer, ProxiedCounters, Reader

SEED = int(os.environ.get("REDRAFT_SEED", 1))
KEYS, VALUE_BYTES = 3000, 200
# The moves cannot end at this rate, until the test lifts it.
OPTIONS = ("--election-timeout", 1000 * SLOWDOWN, "--slot-migration-rate", 2000, "--leader-spread", "no")


class UnderLoad(unittest.TestCase):
    def begin(self, release, options=()):
        self.rng = random.Random(SEED)
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="released-")))
        self.cluster = self.enterContext(Movable(3, 3, (*OPTIONS, *options), short_timeout=True, proxy=True,
                                                 server=unpack_server(release, directory)))
        self.values = {b"cold:%d" % number: (b"%d" % number).ljust(VALUE_BYTES, b".") for number in range(KEYS)}
        self.cluster.call("MSET", *(word for pair in self.values.items() for word in pair))
        settings = [(self.cluster, SEED * 10 + number, 0.02) for number in range(6)]
        self.workloads = [kind(*settings.pop()) for kind in (Counters, Appender, Bank, Expirer, ProxiedCounters)]
        self.workloads.append(Reader(self.workloads[0], *settings.pop()))
        for workload in self.workloads:
            workload.start()
            self.addCleanup(workload.stop)

    def await_progress(self, steps=3):
        goals = [workload.steps + steps for workload in self.workloads]
        wait_for(lambda: all(workload.error or workload.steps >= goal for workload, goal in zip(self.workloads, goals)),
                 "progress of all clients", 60)
        for workload in self.workloads:
            if workload.error:
                raise workload.error

    def upgrade(self, node, *options):
        self.assertEqual(node.stop(), 0)
        node.command = [str(SERVER), *node.command[1:], *map(str, options)]
        node.start()
        node.wait_ready(60)
        self.await_progress()

    def start_moves(self):
        """Makes each shard the source of one job and the target of another."""
        for position, group in enumerate(self.cluster.groups):
            first = position * SLOTS // 3
            ask(self.cluster.leader(group), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, first + SLOTS // 4,
                "NODE", self.cluster.name((position + 1) % 3))

    def finish_moves(self):
        self.assertNotEqual(cluster_info(self.cluster.nodes[0])["cluster_slots_moving"], "0")
        for node in self.cluster.nodes:
            ask(node, "CONFIG", "SET", "slot-migration-rate", 0)
        self.cluster.wait_until_moved()
        self.await_progress()

    def levels(self):
        return [level_of(leader) for leader in self.cluster.leaders()]

    def check_data(self):
        self.await_progress(10)
        for workload in self.workloads:
            workload.stop()
            self.assertIsNone(workload.error)
        self.assertTrue(self.cluster.call("MGET", *self.values) == list(self.values.values()))
        for group in self.cluster.groups:
            self.assertEqual({job[b"state"] for job in jobs_of(self.cluster.leader(group))}, {b"success"})
            wait_for(lambda: len({ask(node, "DEBUG", "DIGEST") for node in group}) == 1, "equal digests", 60)


class Rolling(UnderLoad):
    def setUp(self):
        self.begin(PREVIOUS)

    def test_the_level_is_finalized_in_the_middle_of_moves(self):
        self.start_moves()
        for node in self.rng.sample(self.cluster.nodes, len(self.cluster.nodes)):
            self.upgrade(node, *HELD)
        self.assertEqual(self.levels(), [FLOOR] * 3)
        admin_tool.ask("upgrade", "finalize", "--yes", "--timeout", 30, at=self.cluster.nodes[0])
        self.assertGreater(min(self.levels()), FLOOR)
        self.finish_moves()
        self.assertTrue(admin_tool.ask("upgrade", "status", at=self.cluster.nodes[0])["complete"])
        self.check_data()

    def test_slots_move_between_shards_of_different_levels(self):
        first, *others = self.rng.sample(self.cluster.groups, 3)
        self.start_moves()
        for node in (*first, others[0][0]):
            self.upgrade(node)
        wait_for(lambda: level_of(self.cluster.leader(first)) > FLOOR, "new level of one shard")
        self.finish_moves()
        self.assertEqual(self.levels().count(FLOOR), 2)
        for node in (*others[0][1:], *others[1]):
            self.upgrade(node)
        wait_for(lambda: min(self.levels()) > FLOOR, "new level of all shards")
        self.check_data()


class BelowTheFloor(UnderLoad):
    """The nodes are killed during commits across shards and slot moves."""

    def for_each_release(self, upgrade):
        for release, options in BELOW_FLOOR:
            if RELEASES[release][1] < 3:  # it has no shards
                continue
            with self.subTest(release):
                self.begin(release, options)
                self.start_moves()
                self.await_progress(10)
                upgrade()
                self.await_progress()
                self.assertGreaterEqual(min(self.levels()), FLOOR)
                self.finish_moves()
                self.check_data()
            self.doCleanups()

    def test_all_at_once(self):
        def upgrade():
            for node in self.rng.sample(self.cluster.nodes, len(self.cluster.nodes)):
                node.kill()
            for node in self.cluster.nodes:
                restart_as(node, SERVER)
        self.for_each_release(upgrade)

    def test_a_new_shard_stays_apart_from_old_ones(self):
        def upgrade():
            first, *others = self.rng.sample(self.cluster.groups, 3)
            for node in first:
                restart_as(node, SERVER)
            wait_diagnosed(self.cluster.leader(first), f"is below feature level {FLOOR}, so its shard must be upgraded")
            for node in self.rng.sample([*others[0], *others[1]], 6):
                restart_as(node, SERVER)
                node.wait_ready(60)
        self.for_each_release(upgrade)

"""Transfers cross shards with different clocks while slots move and shards join and leave. Then all shards are lost,
and restored from their archives and backups."""

import contextlib
import os
import random
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from clocks.test_clocks import WallShift
from cluster import SLOWDOWN, wait_for
from disasters.archived import Archiving, WithRestores, clock_ms, time_ms
from disasters.waiting_groups import WAIT, addresses, wait_until_waiting
from released.test_released import unpack_server
from shards.routing import RoutingClient, slot_of
from shards.sharded import SLOTS, ask, call, node_id
from shards.workloads import Bank, Workload

LONG = bool(os.environ.get("REDRAFT_LONG"))
SEED = int(os.environ.get("REDRAFT_SEED", 1))
FILLERS = [f"filler:{number}" for number in range(200)]


class Copier(Workload):
    """Increments a key on its own shard, and copies it from key to key. No copy can be ahead of its source."""

    def step(self):
        self.client.ask("INCR", self.keys[0], idempotent=True)
        for source, target in zip(self.keys[:3], self.keys[1:4]):
            self.client.ask("EVAL", "redis.call('SET', KEYS[1], redis.call('GET', KEYS[2]))", 2, target, source,
                            key=target, idempotent=True)


class TotalLoss(WithRestores):
    def run_cluster(self, stack, rng, shifts, **options):
        """Runs the workloads through some events, and destroys the cluster. Notes what each restore must have."""
        clocks = [stack.enter_context(contextlib.closing(WallShift())) for _ in shifts]
        for clock, shift in zip(clocks, shifts):
            clock.set(shift)
        cluster = self.cluster = stack.enter_context(
            Archiving(3, environments=[clock.environment for clock in clocks], **options))
        wait_for(lambda: cluster.call("MSET", *(word for key in FILLERS for word in (key, key))) == b"OK", "fillers")
        self.workloads = [Bank(cluster, rng.random(), 0.001), Bank(cluster, rng.random(), 0.001),
                          Copier(cluster, 0, 0.001)]
        for workload in self.workloads:
            workload.start()
        self.fastest = cluster.nodes[shifts.index(max(shifts[:3]))]
        self.let_work(3)
        self.first_ms, self.backups = clock_ms(self.fastest) + 100, []
        try:
            self.run_events(rng)
        finally:
            for workload in self.workloads:
                workload.stopping.set()
            errors = [workload.error for workload in self.workloads]
            cluster.destroy()
            cluster.groups = []  # the workloads end for lack of nodes
            for workload in self.workloads:
                workload.join()
        self.assertEqual(errors, [None] * 3)

    def let_work(self, steps):
        goals = [workload.steps + steps for workload in self.workloads]
        wait_for(lambda: all(workload.steps >= goal or workload.error for workload, goal in zip(self.workloads, goals)),
                 "progress of the workloads", 120, 0.002)

    def move_account(self, rng):
        """Starts a move, and does not wait for it. It is refused if the slot has just moved or is moving."""
        key = rng.choice(self.workloads[0].keys[:8] + self.workloads[2].keys[:4])
        source, target = self.cluster.owner(key), rng.choice(self.cluster.nodes)
        call(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot_of(key), slot_of(key), "NODE", node_id(target))

    def run_events(self, rng):
        cluster, first = self.cluster, self.cluster.nodes[0]
        for event in ("snapshot", "add", *rng.sample(("file", "directory", "snapshot"), 3), "remove"):
            for _ in range(3):
                self.move_account(rng)
                self.let_work(rng.randint(1, 4))
            if event == "snapshot":
                call(rng.choice(cluster.nodes), "BGSAVE")
            elif event == "add":
                cluster.add_shard()
            elif event == "remove":
                removed = cluster.nodes[3]
                cluster.wait_archived(removed)
                cluster.wait_until_moved()
                self.admin("-p", first.port, "--yes", "shard", "remove", 4)
                cluster.drop(removed)
                removed.kill()
            else:
                self.backups.append((self.new_path(".backup" if event == "file" else ""), self.workloads[2].steps))
                self.admin("-p", first.port, "backup", self.backups[-1][0])
        self.archived_steps = self.workloads[2].steps
        cluster.wait_archived()
        for _ in range(rng.randint(1, 10)):
            self.move_account(rng)
            self.let_work(1)

    def assert_one_instant(self, cluster, least_steps=0):
        bank, _, copier = self.workloads
        cluster.wait_until_moved()
        self.assertEqual(sum(cluster.slot_counts(cluster.nodes[0])), SLOTS)
        with RoutingClient(cluster) as client:
            balances = client.ask("MGET", *bank.keys[:8])
            self.assertEqual(sum(int(balance or 0) for balance in balances), 0, cluster.plan)
            copies = [int(number or 0) for number in client.ask("MGET", *copier.keys[:4])]
            self.assertEqual(copies, sorted(copies, reverse=True), cluster.plan)
            self.assertGreaterEqual(copies[-1], least_steps, cluster.plan)
            self.assertEqual(client.ask("MGET", *FILLERS), [key.encode() for key in FILLERS])
            keys = len(FILLERS) + sum(map(bool, balances + copies))
            self.assertEqual(sum(ask(node, "DBSIZE") for node in cluster.nodes), keys, "a key is on two shards")
            client.ask("MSET", *(word for key in bank.keys + copier.keys for word in (key, 0)))  # no lock is left
        return copies[-1]

    def check_restores(self, rng, times):
        archive = self.cluster.archive
        with self.subTest("newest"), Archiving(0) as cluster:
            nodes = [cluster.start_group(1, *WAIT, wait=False)[0] for _ in range(3)]
            wait_until_waiting(nodes)
            cluster.plan = self.admin("restore", archive, "--nodes", addresses(*nodes), "--yes")
            self.assert_one_instant(cluster, self.archived_steps)
        # The estimate of the clocks' offsets varies a little with the time.
        ranges = [(max(time_ms(first) + 200, self.first_ms), time_ms(last) - 200) for first, last in
                  re.findall(r"All shards together: restorable from (\S+) to (\S+)", self.admin("verify", archive))]
        ranges = [(first, last) for first, last in ranges if first <= last]
        reached = 0
        for moment in sorted(rng.randint(*rng.choice(ranges)) for _ in range(times)):
            with self.subTest(time=moment), self.restored(archive, "--to-time", moment) as cluster:
                reached = self.assert_one_instant(cluster, max(reached - 1, 0))
        for backup, steps in self.backups:
            source, stdin = ("-", backup.read_bytes()) if backup.is_file() else (backup, b"")
            with self.subTest(backup.name), self.restored(source, stdin=stdin) as cluster:
                self.assert_one_instant(cluster, steps)

    def test_the_sum_holds_after_every_restore(self):
        for seed in range(SEED, SEED + (10 if LONG else 1)):
            rng = random.Random(seed)
            shifts = [*rng.sample((0, -rng.uniform(0, 3), rng.choice((0.2, 3600))), 3), -5]
            with self.subTest(seed=seed, shifts=shifts), contextlib.ExitStack() as stack:
                self.run_cluster(stack, rng, shifts)
                self.check_restores(rng, 20 if LONG else 4)


class Released(WithRestores):
    def setUp(self):
        if os.uname().machine != "x86_64":
            raise unittest.SkipTest("the released servers are for x86-64")
        self.server = unpack_server("78a8cbe9", Path(self.enterContext(tempfile.TemporaryDirectory())))

    def old_backup(self):
        path = self.new_path()
        subprocess.run([self.server, "--backup", f"127.0.0.1:{self.cluster.nodes[0].port}", path], check=True,
                       capture_output=True)
        return path

    def test_backups_and_archives_of_0_3_0_with_and_without_shards(self):
        cluster = self.cluster = self.enterContext(Archiving(0))
        first, = cluster.start_group(1, "--cluster-enabled", "yes", server=self.server)
        ask(first, "MSET", *(word for key in FILLERS for word in (key, key)))
        sources = [self.old_backup()]
        cluster.wait_archived()
        sources.append(cluster.copy_folder(first, self.new_path()))
        cluster.start_group(1, "--initial-slots", "none", "--meet", f"127.0.0.1:{first.port}", server=self.server)
        cluster.wait_agreed()
        ask(first, "CLUSTER", "REBALANCE")
        bank = Bank(cluster, SEED, 0.001)
        bank.start()
        self.addCleanup(bank.stop)
        cluster.wait_until_moved()
        sources += [self.old_backup(), cluster.archive]
        cluster.wait_archived()
        bank.stopping.set()
        cluster.destroy()
        cluster.groups = []
        for source, shards in zip(sources, (1, 1, 2, 2)):
            with self.subTest(source), self.restored(source) as restored, RoutingClient(restored) as client:
                self.assertEqual(len(restored.groups), shards)
                self.assertEqual(client.ask("MGET", *FILLERS), [key.encode() for key in FILLERS])
                self.assertEqual(sum(int(balance or 0) for balance in client.ask("MGET", *bank.keys[:8])), 0)
                self.assertIn("Sound", self.admin("verify", source))


class Replicated(WithRestores):
    @unittest.skipUnless(LONG, "it needs six nodes and a failover")
    def test_all_nodes_archive_into_one_directory(self):
        cluster = self.cluster = self.enterContext(Archiving(2, 3, ("--election-timeout", 1000 * SLOWDOWN)))
        bank = Bank(cluster, SEED, 0.005)
        bank.start()
        self.addCleanup(bank.stop)
        cluster.leader(cluster.groups[1]).kill()
        cluster.leader(cluster.groups[1])
        steps = bank.steps + 5
        wait_for(lambda: bank.steps > steps, "transfers", 60)
        cluster.call("SET", "last", 1)
        cluster.wait_archived(*(node for node in cluster.nodes if node.alive))
        bank.stopping.set()
        cluster.destroy()
        cluster.groups = []
        self.assertIn("Sound", self.admin("verify", cluster.archive))
        with self.restored(cluster.archive) as restored:
            self.assertEqual(sum(int(balance or 0) for balance in restored.call("MGET", *bank.keys[:8])), 0)
            self.assertEqual(restored.call("GET", "last"), b"1", restored.plan)

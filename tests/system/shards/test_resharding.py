"""A cluster grows from one shard to three and shrinks to two under load, while leaders are killed and paused at random.
No acknowledged write may be lost or doubled, no read may be stale, no key may expire early, and every job must end.

REDRAFT_KEYS is the number of keys, a million with --long. REDRAFT_SEED seeds the faults and the clients.
"""

import collections
import contextlib
import os
import random
import signal
import time
import unittest

from cluster import SLOWDOWN, wait_for
from resp import Closed
from shards.routing import Movable, jobs_of
from shards.sharded import NO_SLOTS, SLOTS, ask, cluster_info, node_id
from shards.workloads import Appender, Bank, Counters, Expirer, Reader

KEYS = int(os.environ.get("REDRAFT_KEYS", 1_000_000 if os.environ.get("REDRAFT_LONG") else 5000))
SEED = int(os.environ.get("REDRAFT_SEED", 1))
VALUE_BYTES = 100
IS_LARGE = KEYS >= 100_000
PHASE_LIMIT_S = (600 if IS_LARGE else 120) * SLOWDOWN
# The rate makes the moves last long enough to meet several faults.
OPTIONS = ("--election-timeout", 1000 if IS_LARGE else 400 * SLOWDOWN,
           "--slot-migration-rate", KEYS * VALUE_BYTES // (30 if IS_LARGE else 3))


class Resharding(unittest.TestCase):
    def setUp(self):
        self.rng, self.faults = random.Random(SEED), collections.Counter()
        self.cluster = self.enterContext(Movable(0, options=OPTIONS))
        with self.cluster.leader(self.cluster.start_group(3)).connect(timeout=PHASE_LIMIT_S) as connection:
            connection.ask("DEBUG", "POPULATE", KEYS, "key", VALUE_BYTES)
        settings = [(self.cluster, SEED * 10 + number, 0.002 if IS_LARGE else 0.02) for number in range(6)]
        self.workloads = [kind(*settings.pop()) for kind in (Counters, Appender, Bank, Bank, Expirer)]
        self.workloads.append(Reader(self.workloads[0], *settings.pop()))
        for workload in self.workloads:
            workload.start()
            self.addCleanup(workload.stop)

    def check_workloads(self):
        for workload in self.workloads:
            if workload.error:
                raise workload.error
        for node in self.cluster.nodes:
            self.assertTrue(node.alive, f"port {node.port} has ended")

    def fail_a_leader(self):
        time.sleep(self.rng.random() * (2 if IS_LARGE else 0.5))
        number = self.rng.choice((signal.SIGKILL, signal.SIGSTOP))
        self.cluster.fail_leader(self.rng.choice(self.cluster.groups), number)
        self.faults[number.name] += 1
        self.check_workloads()

    def has_shares(self, weights):
        with contextlib.suppress(OSError, Closed, RuntimeError):
            return all(cluster_info(node)["cluster_slots_moving"] == "0"
                       and all(abs(count - SLOTS * weight / sum(weights)) <= 1
                               for count, weight in zip(self.cluster.slot_counts(node), weights))
                       for node in self.cluster.nodes)

    def rebalance_with_faults(self, weights):
        words = [word for group, weight in zip(self.cluster.groups, weights)
                 for word in ("WEIGHT", node_id(group[0]), weight)]
        began = time.monotonic()
        wait_for(lambda: ask(self.rng.choice(self.cluster.nodes), "CLUSTER", "REBALANCE", *words), "rebalance")
        while not self.has_shares(weights):
            self.assertLess(time.monotonic() - began, PHASE_LIMIT_S, "the jobs do not end")
            self.fail_a_leader()
        for group in self.cluster.groups:
            self.assertLessEqual({job[b"state"] for job in jobs_of(self.cluster.leader(group))}, {b"success"})
        print(f"    weights {weights} after {time.monotonic() - began:.0f} s", flush=True)

    def check_populated_keys(self):
        seen = set()
        for group in self.cluster.groups:
            wait_for(lambda: len({ask(node, "DEBUG", "DIGEST") for node in group}) == 1, "equal digests", 120)
            with self.cluster.leader(group).connect() as connection:
                cursor = None
                while cursor != b"0":
                    cursor, keys = connection.ask("SCAN", cursor or 0, "MATCH", "key:*", "COUNT", 5000)
                    values = [(b"value" + key[3:]).ljust(VALUE_BYTES, b"\0") for key in keys]
                    self.assertTrue(not keys or connection.ask("MGET", *keys) == values)
                    seen.update(keys)
        self.assertEqual(len(seen), KEYS)

    def test_grow_and_shrink_while_leaders_fail(self):
        for _ in range(2):
            self.cluster.start_group(3, *NO_SLOTS, "--meet", f"127.0.0.1:{self.cluster.nodes[0].port}")
        self.fail_a_leader()
        self.cluster.wait_agreed()
        self.rebalance_with_faults((1, 1, 1))

        leaving = self.cluster.groups[(SEED - 1) % 3]  # the first one is the home shard
        self.rebalance_with_faults([int(group is not leaving) for group in self.cluster.groups])
        names = [node_id(node) for node in leaving]
        self.cluster.groups.remove(leaving)
        wait_for(lambda: ask(self.cluster.nodes[0], "CLUSTER", "FORGET", *names), "removal of the shard", 60)
        self.cluster.wait_agreed()
        for node in leaving:
            node.kill()
        self.fail_a_leader()

        for workload in self.workloads:
            workload.stop()
            self.assertGreater(workload.steps, 10, workload.error)
        self.check_workloads()
        self.check_populated_keys()
        print(f"    {KEYS} keys, faults: {dict(self.faults)}, steps:",
              ", ".join(f"{workload.name} {workload.steps}" for workload in self.workloads), flush=True)

"""The commands that move slots: MIGRATESLOTS, GETSLOTMIGRATIONS, CANCELSLOTMIGRATIONS, REBALANCE and SETSLOT."""

import collections
import signal
import unittest

from cluster import Cluster, wait_for
from shards.sharded import Sharded, ask, call, cluster_info, node_id, redis_cli

NOBODY = "0" * 40


def jobs_of(node):
    return [dict(zip(job[::2], job[1::2])) for job in ask(node, "CLUSTER", "GETSLOTMIGRATIONS")]


def wait_until_moved(node):
    wait_for(lambda: cluster_info(node)["cluster_slots_moving"] == "0", "end of the moves", step=0.001)


class Jobs(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Sharded(0))
        self.shards = [self.cluster.start_group(2), self.cluster.add_shard(2), self.cluster.add_shard(1)]
        self.names = [node_id(shard[0]) for shard in self.shards]
        self.followers = [shard[shard[0] is self.cluster.leader(shard)] for shard in self.shards[:2]]

    def slot_counts(self, node):
        counts = collections.Counter()
        for first, last, master, *_ in ask(node, "CLUSTER", "SLOTS"):
            counts[master[1]] += last - first + 1
        return [sum(counts[member.port] for member in shard) for shard in self.shards]

    def test_jobs_are_checked_listed_and_cancelled(self):
        source, (own, second, third) = self.followers[0], self.names
        for words, error in (
                (("SLOTSRANGE", 0, 1, "NODE", NOBODY), f"ERR Unknown node {NOBODY}"),
                (("SLOTSRANGE", 0, 1, "NODE", own), "ERR The target is this shard"),
                (("SLOTSRANGE", 0, 16384, "NODE", second), "ERR Invalid or out of range slot"),
                (("SLOTSRANGE", 2, 1, "NODE", second), "ERR Start slot number 2 is greater than end slot number 1"),
                (("SLOTSRANGE", 0, 5, 5, 6, "NODE", second), "ERR Slot 5 specified multiple times"),
                (("SLOTSRANGE", 0, "NODE", second), "ERR No end slot for final slot range"),
                (("SLOTSRANGE", 0, 1, "NODE", second, "SLOTSRANGE"), "ERR syntax error"),
                (("SLOTSRANGE", 0, 1, "NODE"), "ERR syntax error"), (("NODE", second), "ERR syntax error")):
            self.assertEqual(call(source, "CLUSTER", "MIGRATESLOTS", *words), "-" + error)
        self.assertEqual(call(self.followers[1], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 7, 9, "NODE", third),
                         "-ERR Slot 7 is not served by this shard")
        self.assertEqual(jobs_of(source), [])

        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 999, 1005, 1005, "NODE", second)
        wait_until_moved(source)
        self.assertEqual(self.slot_counts(source), [15383, 1001, 0])

        self.shards[2][0].signal(signal.SIGSTOP)
        # valkey-cli sends the null byte.
        ask(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE\0", 2000, 2009, "NODE", third)
        self.assertEqual(cluster_info(source)["cluster_slots_moving"], "10")
        self.assertEqual(call(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 2009, 2010, "NODE", second),
                         "-ERR Slot 2009 is being moved already")
        with source.connect() as waiting:
            waiting.send("CLUSTER", "SETSLOT", 3000, "MIGRATING", third)
            wait_for(lambda: len(jobs_of(source)) == 3, "third job")
            ask(source, "CLUSTER", "CANCELSLOTMIGRATIONS")
            self.assertEqual(waiting.read().value, b"ERR The move of slot 3000 was cancelled")
        jobs = jobs_of(source)
        self.assertEqual([(job[b"slot_ranges"], job[b"state"]) for job in jobs],
                         [(b"3000-3000", b"cancelled"), (b"2000-2009", b"cancelled"), (b"0-999 1005-1005", b"success")])
        self.assertEqual((jobs[0][b"operation"], jobs[0][b"target_node"]), (b"EXPORT", third.encode()))

    def test_rebalance(self):
        node, (first, second, third) = self.followers[1], self.names
        for words, error in ((("WEIGHT", NOBODY, 1), "Unknown node"), (("WEIGHT", first), "syntax"),
                             ((first, 1), "syntax"), (("WEIGHT", first, "0.5"), "whole number"),
                             (("WEIGHT", first, 1, first, 2), "different weights"),
                             (("WEIGHT", first, 0, "WEIGHT", second, 0, third, 0), "At least one")):
            self.assertIn(error, call(node, "CLUSTER", "REBALANCE", *words))

        # Data and a low rate keep the first of two rebalances running.
        leader = self.cluster.leader(self.shards[0])
        ask(leader, "DEBUG", "POPULATE", 2000, "key", 1000)
        ask(leader, "CONFIG", "SET", "slot-migration-rate", "500kb")
        with node.connect() as one, self.shards[2][0].connect() as other:
            for connection in (one, other):
                connection.send("CLUSTER", "REBALANCE")
            self.assertCountEqual([one.read().value, other.read().value],
                                  [b"10922", b"ERR Slots are being moved already"])
        wait_for(lambda: cluster_info(node)["cluster_slots_moving"] != "0", "news of the jobs")
        ask(leader, "CONFIG", "SET", "slot-migration-rate", 0)
        wait_until_moved(node)
        self.assertEqual(ask(node, "CLUSTER", "REBALANCE"), 0)

        for weights, counts in (((first, 2), [8192, 4096, 4096]), ((first, 0, third, 3), [0, 4096, 12288])):
            self.assertGreater(ask(node, "CLUSTER", "REBALANCE", "WEIGHT", *weights), 0)
            wait_until_moved(node)
            self.assertEqual(self.slot_counts(node), counts)
        self.assertEqual(sum(ask(self.cluster.leader(shard), "DBSIZE") for shard in self.shards), 2000)

        ask(node, "ACL", "SETUSER", "before")
        ask(node, "CLUSTER", "FORGET", *(ask(member, "CLUSTER", "MYID") for member in self.shards[0]))
        ask(node, "ACL", "SETUSER", "after")
        self.assertEqual(ask(self.shards[2][0], "ACL", "USERS"), [b"after", b"before", b"default"])

    def test_setslot_moves_a_slot_from_any_node(self):
        ask(self.cluster.leader(self.shards[0]), "SET", "key", "value")
        slot = ask(self.followers[0], "CLUSTER", "KEYSLOT", "key")
        for number, node in enumerate(self.cluster.nodes * 2):
            target = (number + 1) % 3
            for action in (("IMPORTING", self.names[0]), ("STABLE",), ("NODE", self.names[target], "TIMEOUT", 100)):
                ask(node, "CLUSTER", "SETSLOT", slot, *action)
            self.assertEqual(ask(self.cluster.leader(self.shards[target]), "GET", "key"), b"value")
        self.assertIn("Invalid CLUSTER SETSLOT action", call(node, "CLUSTER", "SETSLOT", slot, "NODE"))

        source, _, target = map(node_id, self.cluster.leaders())
        self.cluster.wait_agreed()
        redis_cli("reshard", node, "--cluster-from", source, "--cluster-to", target, "--cluster-slots", 20)
        self.cluster.wait_agreed()
        self.assertEqual(self.slot_counts(node), [16363, 1, 20])

    def test_equal_setslots_share_one_job(self):
        """A node also repeats its own request, if a busy leader takes long to log the job."""
        leader = self.cluster.leader(self.shards[0])
        clients = [self.enterContext(leader.connect()) for _ in range(8)]
        for slot in range(5):
            for client in clients:
                client.send("CLUSTER", "SETSLOT", slot, "NODE", self.names[1])
            self.assertEqual([client.read().value for client in clients], [b"OK"] * len(clients))
        self.assertEqual(len(jobs_of(leader)), 5)


class OneShard(unittest.TestCase):
    def test_there_is_nothing_to_move(self):
        with Cluster(1, ("--cluster-enabled", "yes")) as cluster:
            node = cluster.nodes[0]
            self.assertEqual(ask(node, "CLUSTER", "REBALANCE"), 0)
            self.assertEqual(ask(node, "CLUSTER", "CANCELSLOTMIGRATIONS"), b"OK")
            self.assertEqual(jobs_of(node), [])
            self.assertEqual(call(node, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 1, "NODE", node_id(node)),
                             "-ERR The target is this shard")

"""One shard is lost with all its disks, and `redraft-admin shard restore` brings it back."""

import contextlib
import errno
import json
import os
import random
import subprocess
import tempfile
import threading

from clocks.test_clocks import WallShift
from cluster import ADMIN, BUILD, SERVER, Process, free_ports, wait_for
from disasters.waiting_groups import WAIT, addresses, info, lose_disks, wait_until_waiting
from resp import Closed, Connection
from shards.routing import Movable, jobs_of, pipeline, slot_of, transaction
from shards.sharded import NO_SLOTS, SLOTS, ask, call, cluster_info, node_id
from shards.test_backup import LONG, WithTools
from shards.test_going_back import locks_of

SMALL = WAIT[2:]
PATIENT = ("--timeout", 120)


def lose(group):
    for node in group:
        node.command += WAIT[:2]
    lose_disks(group)
    wait_until_waiting(group)


def served_by(node):
    """Returns the slots that the node's own log gives its shard."""
    line = next(line for line in ask(node, "CLUSTER", "NODES").decode().splitlines() if "myself" in line)
    ranges = [text.split("-") for text in line.split()[8:]]
    return {slot for ends in ranges for slot in range(int(ends[0]), int(ends[-1]) + 1)}


class Restore(WithTools):
    def start(self, shards):
        self.cluster = self.enterContext(Movable(shards, options=SMALL, short_timeout=True, proxy=True))
        self.backup = self.cluster.directory / "backup"
        return self.cluster

    def test_the_home_shard_returns_after_slots_have_moved_both_ways(self):
        cluster = self.start(2)
        lost, kept = cluster.nodes
        stays, leaves, returns, was_moving = (cluster.new_key(0) for _ in range(4))
        arrives = cluster.new_key(1)
        keys = stays, leaves, returns, arrives
        cluster.call("MSET", *(word for key in keys for word in (key, "old")))
        ask(lost, "SET", was_moving, "v" * 100_000)
        ask(lost, "CONFIG", "SET", "slot-migration-rate", 1)
        ask(lost, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *[slot_of(was_moving)] * 2, "NODE", node_id(kept))
        self.admin(kept, "backup", self.backup)
        self.assertEqual(jobs_of(lost)[0][b"state"], b"running")
        ask(lost, "CLUSTER", "CANCELSLOTMIGRATIONS")
        ask(lost, "CONFIG", "SET", "slot-migration-rate", 0)
        for key, position in (leaves, 1), (returns, 1), (returns, 0), (arrives, 0):
            cluster.move(key, position)
        cluster.call("MSET", *(word for key in keys for word in (key, "new")))
        ask(kept, "ACL", "SETUSER", "later")

        group = cluster.start_group(3, *WAIT[:2], wait=False)
        restore = (*PATIENT, "shard", "restore", 1, self.backup, "--nodes", addresses(group[1]))
        self.assertIn("has a leader", self.admin(kept, *restore, status=1))
        lost.kill()
        cluster.drop(lost)
        plan = self.tool("-p", kept.port, *restore, program=ADMIN, status=1)
        self.assertRegex(plan, rf"1 slot .* empty: {slot_of(arrives)}-.*\n1 slot .* dropped .*: {slot_of(leaves)}-")
        self.assertEqual(info(group[0])["raft_role"], "waiting")

        def is_installed():
            return info(group[0])["raft_shard_state"] in ("reattaching", "member")
        with subprocess.Popen([ADMIN, "-p", str(kept.port), "--yes", *map(str, restore)], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as interrupted:
            try:
                wait_for(is_installed, "copy", 120)
            finally:
                interrupted.kill()
        self.assertRegex(call(group[0], "GET", leaves), "^-(CLUSTERDOWN|MOVED)")
        self.assertIn("The cluster is healthy", self.admin(kept, *restore))
        cluster.wait_agreed()
        leader = cluster.leader(group)
        self.assertEqual(cluster.call("MGET", *keys), [b"old", b"new", b"old", None])
        self.assertEqual([ask(node, "DBSIZE") for node in (leader, kept)], [3, 1])
        self.assertEqual([job[b"state"] for job in jobs_of(leader)], [b"cancelled"])
        self.assertIn(b"later", ask(leader, "ACL", "USERS"))

    def test_a_removed_shard_returns_until_its_slots_are_assigned(self):
        cluster = self.start(2)
        kept, lost = cluster.nodes
        keys = [cluster.new_key(position) for position in range(2)]
        cluster.call("MSET", keys[0], 0, keys[1], 1)
        self.admin(kept, "backup", self.backup)

        def give_up(node, number):
            node.kill()
            cluster.drop(node)
            self.admin(kept, "shard", "remove", number, "--force")
        give_up(lost, 2)
        port, = free_ports(1)
        directory = cluster.directory / f"port{port}"
        with Movable(2, options=SMALL) as other:
            self.admin(other.nodes[0], "backup", cluster.directory / "foreign")
        said = self.admin(kept, "shard", "restore", 2, cluster.directory / "foreign", "--dir", directory, status=1)
        self.assertIn("but this cluster is", said)
        self.assertIn("new number", self.admin(kept, "shard", "restore", 2, self.backup, "--dir", directory))
        copy = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory, *SMALL])
        cluster.groups.append([copy])
        cluster.started.append(copy)
        copy.start()
        wait_for(lambda: info(copy, "shards").get("shard_id") == "3", "return as shard 3", 60)
        cluster.wait_agreed()
        self.assertEqual(cluster.call("MGET", *keys), [b"0", b"1"])

        give_up(copy, 3)
        self.assertIn("--yes", self.tool("-p", kept.port, "shard", "rebalance", program=ADMIN, status=1))
        self.assertIn("Assigned 8192 slots", self.admin(kept, "shard", "rebalance"))
        self.assertEqual(cluster_info(kept)["cluster_slots_assigned"], str(SLOTS))
        self.assertIn("other shards own all",
                      self.admin(kept, "shard", "restore", 2, self.backup, "--dir", f"{directory}-2", status=1))

    def test_no_node_starts_on_a_copy_whose_restore_has_failed(self):
        cluster = self.start(2)
        kept, lost = cluster.nodes
        self.admin(kept, "backup", self.backup)
        lost.kill()

        def restore(name, **variables):
            directory, trace = cluster.directory / name, cluster.directory / f"{name}.trace"
            trace.touch()
            variables |= {"LD_PRELOAD": BUILD / "libfailing_calls.so", "FAILING_DIRECTORY": directory,
                          "FAILING_TRACE": trace}
            words = "-p", kept.port, "--yes", "shard", "restore", 2, self.backup, "--dir", directory
            ended = subprocess.run([ADMIN, *map(str, words)], env=os.environ | variables, capture_output=True)
            return ended.returncode == 0, (directory / "identity").exists(), trace.read_text().splitlines()
        *outcome, calls = restore("whole")
        self.assertEqual(outcome, [True, True])
        syncs = [line for line in calls if line.startswith(("fdatasync", "fsync"))]
        self.assertTrue(syncs)
        for position, sync in enumerate(syncs):
            failure = f"{sync} {syncs[:position + 1].count(sync)} {errno.EIO}"
            self.assertEqual(restore(f"copy{position}", FAILING_CALL=failure)[:2], (False, False), failure)

    def test_a_dead_shard_without_slots_stops_no_command_for_all_keys_and_no_backup(self):
        cluster = self.start(0)
        dead, = cluster.start_group(1, *NO_SLOTS)
        for first, last in (0, 8191), (8192, 16383):
            node, = cluster.add_shard()
            ask(node, "CLUSTER", "ADDSLOTSRANGE", first, last)
        cluster.wait_agreed()
        keys = [cluster.new_key(position) for position in (1, 2)]
        client = self.enterContext(Connection(node.proxy_port, timeout=30))
        client.ask("MSET", keys[0], 1, keys[1], 2)
        self.assertEqual(info(node, "shards")["shard_home"], info(dead, "shards")["shard_id"])
        dead.kill()
        self.assertEqual([client.ask("DBSIZE"), sorted(client.ask("KEYS", "*"))], [2, sorted(keys)])
        self.assertIn(b"db0:keys=2", client.ask("INFO"))
        cursor, found = client.ask("SCAN", 0)
        while cursor != b"0":
            cursor, more = client.ask("SCAN", cursor)
            found += more
        self.assertCountEqual(found, keys)
        self.admin(node, "backup", self.backup)
        self.admin(node, "export", cluster.directory / "dump.rdb")
        self.assertEqual(pipeline(client, transaction(("SWAPDB", 0, 1), ("DBSIZE",)))[-1].plain(), [b"OK", 0])
        self.assertEqual([client.ask("FLUSHALL"), client.ask("SELECT", 1), client.ask("DBSIZE")], [b"OK", b"OK", 0])

        restored = self.enterContext(Movable(0))
        self.restore(restored, self.backup)
        self.assertEqual(restored.call("MGET", *keys), [b"1", b"2"])
        self.assertEqual(ask(restored.nodes[1], "ACL", "SETUSER", "needs-a-home"), b"OK")
        copy = self.restore_shard(restored, self.backup / "shard-3")
        self.assertEqual(wait_for(lambda: ask(copy, "GET", keys[1]), "end of the backup's lock", 60), b"2")


class Transfers(threading.Thread):
    """Each account has a set with the transfers that it has seen, in the same slot."""

    def __init__(self, cluster, accounts, seed):
        super().__init__(daemon=True)
        self.ports, self.accounts = [node.proxy_port for node in cluster.nodes], accounts
        self.rng, self.seed, self.stopping = random.Random(seed), seed, False
        self.sent, self.acknowledged = [], []

    def run(self):
        while not self.stopping:
            with contextlib.suppress(OSError, Closed), Connection(self.rng.choice(self.ports), timeout=1) as client:
                for _ in range(20):
                    self.transfer(client)

    def transfer(self, client):
        amount = self.rng.randint(1, 100)
        entries = [(account, f"{self.seed}/{len(self.sent)} {change}".encode())
                   for account, change in zip(self.rng.sample(self.accounts, 2), (-amount, amount))]
        if self.stopping:
            return
        self.sent += entries
        commands = [words for account, entry in entries
                    for words in (("INCRBY", account, entry.split()[1]), ("SADD", b"{%s}" % account, entry))]
        if not pipeline(client, transaction(*commands))[-1].is_error:
            self.acknowledged += entries


class Generated(WithTools):
    def test_a_shard_is_lost_while_money_and_slots_move(self):
        first = int(os.environ.get("REDRAFT_SEED", 1))
        for seed in range(first, first + (12 if LONG else 1)):
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                self.check(random.Random(seed), stack)

    def check(self, rng, stack):
        clocks = [stack.enter_context(contextlib.closing(WallShift())) for _ in range(3)]
        for clock in clocks:
            clock.set(rng.uniform(-0.3, 0.3))
        cluster = Movable(3, options=SMALL, proxy=True, environments=[clock.environment for clock in clocks])
        archive = stack.enter_context(tempfile.TemporaryDirectory())
        cluster.options += ["--archive-dir", archive, "--archive-interval", "1"]
        stack.enter_context(cluster)
        nodes, names = cluster.nodes, [cluster.name(position) for position in range(3)]
        accounts = [cluster.new_key(number % 3) for number in range(18)]
        writers = [Transfers(cluster, accounts, rng.getrandbits(32)) for _ in range(3)]
        for writer in writers:
            writer.start()
            stack.callback(setattr, writer, "stopping", True)

        def acknowledged():
            return {entry for writer in writers for entry in writer.acknowledged[:]}

        def move_some():
            """Does not wait for the moves. A move fails if its slot is moving already."""
            for _ in range(rng.randint(3, 8)):
                goal, account = len(acknowledged()) + rng.randint(0, 12), rng.choice(accounts)
                wait_for(lambda: len(acknowledged()) >= goal, "transfers", 60, 0.001)
                source = cluster.position_of(account)
                call(nodes[source], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *[slot_of(account)] * 2, "NODE",
                     names[(source + rng.randint(1, 2)) % 3])

        move_some()
        saved, backup = acknowledged(), cluster.directory / "backup"
        manifest = json.loads(self.admin(nodes[0], "--json", "backup", backup))["shards"]
        saved_s = int(ask(nodes[0], "TIME")[0])
        move_some()
        position = rng.randrange(3)
        lost, kept = nodes[position], nodes[:position] + nodes[position + 1:]
        source = rng.choice((backup, archive))
        if source is archive:
            wait_for(lambda: int(info(lost, "persistence").get("archive_restorable_to", 0)) > saved_s + 1,
                     "archive", 60)
            move_some()
        lost.kill()
        for writer in writers:
            writer.stopping = True
        lose([lost])
        untouched = set().union(*map(served_by, kept))
        for writer in writers:
            writer.join()
        if rng.random() < 0.25:
            self.admin(kept[0], "shard", "remove", position + 1, "--force")
        plan = self.tool("-p", kept[0].port, "--yes", *PATIENT, "shard", "restore", position + 1, source, "--nodes",
                         addresses(lost), program=ADMIN)

        cluster.wait_until_moved()
        wait_for(lambda: [locks_of(node) for node in nodes] == [0, 0, 0], "end of the locks")
        self.assertEqual(sorted(slot for node in nodes for slot in served_by(node)), list(range(SLOTS)))
        ranges = [text.split("-") for text in manifest[position]["slots"].split()]
        sent, keys = {entry for writer in writers for entry in writer.sent}, 0
        for account in accounts:
            entries = {(account, entry) for entry in cluster.call("SMEMBERS", b"{%s}" % account)}
            self.assertEqual(int(cluster.call("GET", account) or 0), sum(int(entry.split()[1]) for _, entry in entries))
            self.assertLessEqual(entries, sent)
            was_saved = source is backup and any(int(first) <= slot_of(account) <= int(last) for first, last in ranges)
            needed = acknowledged() if slot_of(account) in untouched else saved if was_saved else set()
            self.assertLessEqual({entry for entry in needed if entry[0] == account}, entries, plan)
            keys += 2 * bool(entries)
        self.assertEqual(sum(ask(node, "DBSIZE") for node in nodes), keys)

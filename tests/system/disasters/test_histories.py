"""The recipes of recovery.md, as pasted, on clusters with each history, with one shard and with three."""

import os
import shutil
import unittest

from cluster import wait_for
from disasters.histories import ClusterWithHistory, address
from manual import pages
from manual.machines import PASSWORD
from resp import Connection

LONG = bool(os.environ.get("REDRAFT_LONG"))
KEYS = [f"key:{number}" for number in range(8)]
HISTORIES = ("initial_cluster", "joined", "member_add", "replaced", "all_replaced", "new_disk")


def recipe(part):
    return pages.find("recovery.md", part)


class Disasters(unittest.TestCase):
    def build(self, history, shards):
        self.cluster = self.enterContext(ClusterWithHistory())
        self.cluster.build(history, shards)
        self.groups = self.cluster.groups

    def paste(self, machine, text):
        words = {f"10.0.{shard}.{number}:6379": address(member)
                 for shard, group in enumerate(self.groups) for number, member in enumerate(group, 1)}
        return self.cluster.run(machine, text, {**words, "-h 10.0.0.1": "-h 127.0.0.1", "-h 10.0.1.3": "-h 127.0.0.1",
                                                f"{machine.root}/mnt/backup": self.cluster.archive})

    def ask(self, *words):
        with Connection(self.groups[0][0].proxy_port) as node:
            node.ask("AUTH", PASSWORD)
            return node.ask(*words)

    def write(self, value):
        self.value = value
        self.ask("MSET", *(word for key in KEYS for word in (key, value)))
        self.assertEqual(self.ask("MGET", *KEYS), [value] * len(KEYS))
        for group in self.groups:
            wait_for(lambda: len({self.raft(machine)["raft_applied_index"] for machine in group}) == 1, "equal logs")

    def raft(self, machine):
        with machine.connect() as node:
            return node.info("raft")

    def assert_full(self):
        status = self.paste(self.groups[0][0], "redraft-admin status --json")
        self.assertEqual(status.count('"voter":true'), 3 * len(self.groups))
        self.assertEqual(self.ask("MGET", *KEYS), [self.value] * len(KEYS))

    def start_empty(self, machines):
        for machine in machines:
            machine.kill()
        for machine in machines:
            self.paste(machine, recipe("$a bootstrap no"))

    def archive_and_lose(self, machines):
        for machine in self.cluster.nodes:
            machine.wait_archived()
        self.start_empty(machines)

    def lose_quorum(self):
        self.write(b"quorum")
        *lost, survivor = self.groups[-1]
        self.start_empty(lost)
        wait_for(lambda: self.raft(survivor)["raft_leader_id"] == "0", "loss of the leader")
        self.paste(survivor, recipe("-h 10.0.1.3 recover"))
        self.assert_full()

    def lose_quorum_and_stop_the_survivors(self):
        self.write(b"stopped")
        survivor, other, _ = group = self.groups[-1]
        for machine in (*group[1:], survivor):
            machine.kill()
        shutil.copytree(other.directory, survivor.root / "tmp/node-2")
        self.assertIn("Nothing was changed", self.paste(survivor, recipe("/tmp/node-2")))
        self.paste(survivor, recipe("recover /var/lib/redraft\n"))
        self.start_empty(group[1:])
        wait_for(lambda: self.raft(survivor)["raft_role"] == "leader", "recovered node")
        self.paste(survivor, recipe("-h 10.0.1.3 recover"))
        self.assert_full()

    def lose_a_shard(self):
        self.write(b"shard")
        self.archive_and_lose(self.groups[2])
        self.paste(self.groups[0][0], recipe("shard restore 3"))
        self.assert_full()

    def lose_everything(self, text=None):
        self.write(f"everything {bool(text)}".encode())
        self.archive_and_lose(self.cluster.nodes)
        if all("\ninitial-cluster" not in group[-1].configuration.read_text() for group in self.groups):
            one_of_each = ",".join(address(group[-1]) for group in self.groups)
            with self.assertRaisesRegex(AssertionError, "only 1 of the 3 voters"):
                self.paste(self.groups[0][0], f"redraft-admin restore /mnt/backup --nodes {one_of_each} --voters 3")
        part = "--nodes 10.0.1.1:6379,10.0.1.2" if self.groups[1:] else "restore /mnt/backup --nodes 10.0.0.1"
        self.paste(self.groups[0][0], text or recipe(part))
        self.assert_full()

    def bootstrap(self):
        self.start_empty(self.cluster.nodes)
        lists = " ".join("--nodes " + ",".join(map(address, group)) for group in self.groups)
        self.paste(self.groups[0][0], f"redraft-admin bootstrap --voters 3 {lists}")
        for group in self.groups:
            self.assertEqual(self.paste(group[0], "redraft-admin member list --json").count('"voter":true'), 3)

    def all_disasters(self, history, shards):
        """Each disaster is also a part of the history of the next one."""
        self.build(history, shards)
        self.lose_everything()
        self.lose_quorum()
        if shards > 1:
            self.lose_a_shard()
        self.lose_quorum_and_stop_the_survivors()
        in_one_list = ",".join(address(machine) for group in self.groups for machine in group)
        self.lose_everything(f"redraft-admin restore /mnt/backup --nodes {in_one_list}")
        if shards == 1:
            self.bootstrap()


class Sample(Disasters):
    def test_one_group_with_a_replaced_machine(self):
        self.build("replaced", 1)
        self.lose_everything()

    def test_three_shards_from_redis_cli(self):
        self.build("cluster_create", 3)
        self.lose_everything()
        self.lose_quorum()


@unittest.skipUnless(LONG, "only with --long: each cluster goes through five disasters")
class Matrix(Disasters):
    pass


for case in (*((history, shards) for history in HISTORIES for shards in (1, 3)), ("cluster_create", 3)):
    setattr(Matrix, "test_{}_with_{}_shards".format(*case), lambda self, case=case: self.all_disasters(*case))

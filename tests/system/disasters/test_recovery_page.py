"""The three disasters of recovery.md, as pasted, on packaged machines with two shards, TLS and a password."""

import datetime
import unittest

from cluster import wait_for
from manual import pages
from manual.machines import PackagedCluster

KEYS = [f"key:{number}" for number in range(8)]


def recipe(part):
    return pages.find("recovery.md", part)


class Recipes(unittest.TestCase):
    def add_group(self, size, *lines):
        archive = f"archive-dir {self.cluster.directory}/archives"
        machines = [self.cluster.add_machine(f"node-id {number}", archive, "election-timeout 1000", *lines)
                    for number in range(1, size + 1)]
        members = ",".join(f"{number}=127.0.0.1:{machine.port}" for number, machine in enumerate(machines, 1))
        for machine in machines:
            machine.configure(f"initial-cluster {members}")
        return machines

    def paste(self, machine, text, **words):
        replacements = {"10.0.0.1:6379": f"127.0.0.1:{self.first.tls_port}", "-h 10.0.0.1": "-h 127.0.0.1",
                        "10.0.1.1:6379": f"127.0.0.1:{self.second[0].tls_port}", "-h 10.0.1.3": "-h 127.0.0.1",
                        f"{machine.root}/mnt/backup": self.cluster.directory / "archives", **words}
        status, output = self.cluster.paste(machine, text, replacements)
        self.assertEqual(status, 0, f"{text}\n{output}")
        return output

    def start_empty(self, machines):
        for machine in machines:
            machine.kill()
        for machine in machines:
            self.paste(machine, recipe("$a bootstrap no"))

    def ask(self, *words):
        return self.paste(self.first, " ".join(("redis-cli", *map(str, words))))

    def write(self, value):
        self.ask("MSET", *(word for key in KEYS for word in (key, value)))
        # An MSET that only overwrites is acknowledged before the other shard has logged its part. A read waits for it.
        self.assertEqual(self.ask("MGET", *KEYS).split(), [value] * len(KEYS))

    def assert_values(self, value):
        self.assertEqual(self.ask("MGET", *KEYS).split(), [value] * len(KEYS))
        self.assertEqual(self.paste(self.first, "redraft-admin status --json").count('"voter":true'), 4)

    def wait_until_archived(self):
        for machine in self.cluster.nodes:
            machine.wait_archived()

    def test_the_three_disasters(self):
        self.cluster = self.enterContext(PackagedCluster())
        self.first, = self.add_group(1, "initial-slots none")
        self.second = self.add_group(3, "initial-slots none", f"meet 127.0.0.1:{self.first.port}")
        self.start_empty(self.cluster.nodes)
        self.paste(self.first, recipe("bootstrap --nodes"))
        self.paste(self.first, "redis-cli CLUSTER ADDSLOTSRANGE 0 8191")
        self.paste(self.second[0], "redis-cli CLUSTER ADDSLOTSRANGE 8192 16383")
        wait_for(lambda: self.cluster.paste(self.first, "redraft-admin status")[0] == 0, "healthy cluster", 60, 0.1)

        self.write("before")
        moment = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(milliseconds=500)
        wait_for(lambda: datetime.datetime.now(datetime.timezone.utc) > moment + datetime.timedelta(milliseconds=500),
                 "time after the moment")
        self.write("mistake")
        self.wait_until_archived()
        self.start_empty(self.cluster.nodes)
        words = {"2026-01-31T12:00:00Z": moment.isoformat(timespec="milliseconds")}
        self.assertIn("are lost", self.paste(self.first, recipe("restore /mnt/backup --to-time"), **words))
        self.assert_values("before")

        self.write("archived")
        self.wait_until_archived()
        self.start_empty(self.second)
        self.paste(self.first, recipe("shard restore 2"))
        self.assert_values("archived")

        self.write("replicated")
        survivor = self.second[2]

        def raft(machine):
            with machine.connect() as node:
                return node.info("raft")
        wait_for(lambda: len({raft(machine)["raft_applied_index"] for machine in self.second}) == 1, "equal logs")
        self.start_empty(self.second[:2])
        wait_for(lambda: raft(survivor)["raft_leader_id"] == "0", "loss of the leader")
        self.paste(survivor, recipe("-h 10.0.1.3 recover"))
        self.assert_values("replicated")

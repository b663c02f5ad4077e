"""Packaged clusters that were created, grown and repaired in each way that the manual describes."""

import shlex
import shutil

from cluster import ADMIN, wait_for
from manual.machines import PackagedCluster
from shards.sharded import SLOTS


def address(machine):
    return f"127.0.0.1:{machine.port}"


class ClusterWithHistory(PackagedCluster):
    """`groups` has the three machines of each shard, in the order of the shards."""

    def __init__(self):
        super().__init__()
        self.groups, self.archive = [], self.directory / "archives"
        # These machines have no TLS: on one host, a tool cannot tell the TLS port of a node that it was not given.
        for name, *words in (("redraft-admin", ADMIN.resolve(), "-t", 20), ("redis-cli", shutil.which("redis-cli"))):
            command = shlex.join(map(str, words))
            (self.programs / name).write_text(f'#!/bin/sh\nexec {command} -p "$(cat ../../port)" "$@"\n')

    def machine(self, *lines):
        machine = self.add_machine(f"archive-dir {self.archive}", "election-timeout 1000", "leader-spread no",
                                   "tls-cluster no", "tls-port 0", *lines)
        (machine.root / "port").write_text(str(machine.port))
        return machine

    def run(self, machine, text, words=None):
        status, output = self.paste(machine, text, {"127.0.0.1": "127.0.0.1", **(words or {})})
        assert status == 0, f"{text}\n{output}"
        return output

    def wait_healthy(self, machine, voters):
        def is_healthy():
            status, output = self.paste(machine, "redraft-admin status --json")
            return status == 0 and output.count('"voter":true') == voters
        wait_for(is_healthy, f"healthy cluster with {voters} voters", 60, 0.1)

    def wait_voter(self, machine):
        def votes():
            with machine.connect() as node:
                members = node.info("raft").values()
            return any(f"addr={address(machine)}@" in member and "role=voter" in member for member in members)
        wait_for(votes, "new voter", 60)

    def initial_cluster(self, *lines):
        group = [self.machine(f"node-id {number}", *lines) for number in (1, 2, 3)]
        members = ",".join(f"{number}={address(machine)}" for number, machine in enumerate(group, 1))
        for machine in group:
            machine.configure(f"initial-cluster {members}")
            machine.start()
        for machine in group:
            self.wait_voter(machine)
        return group

    def joined(self, *lines):
        first = self.machine(*lines)
        first.start()
        return [first, self.join_through(first), self.join_through(first)]

    def join_through(self, member):
        machine = self.machine(f"join {address(member)}")
        machine.start()
        self.wait_voter(machine)
        return machine

    def member_add(self, *lines):
        group = [self.machine(*lines), self.machine("join wait"), self.machine("join wait")]
        for machine in group:
            machine.start()
        self.wait_voter(group[0])
        for machine in group[1:]:
            wait_for(machine.answers, "waiting node")
            self.run(group[0], f"redraft-admin member add {address(machine)}")
        return group

    def replaced(self, *lines, count=1):
        """The machine with the lowest id is the first that another one replaces."""
        group = self.initial_cluster(*lines)
        for number in range(1, count + 1):
            group.append(self.join_through(group[-1]))
            self.run(group[-1], f"redraft-admin member remove {number} --yes")
            self.retire(group.pop(0))
        return group

    def all_replaced(self, *lines):
        return self.replaced(*lines, count=3)

    def new_disk(self, *lines):
        group = self.initial_cluster(*lines)
        group[0].empty_disk()
        group[0].start()
        self.wait_voter(group[0])
        return group

    def build(self, history, shards):
        """`history` names the method that makes each group."""
        if history == "cluster_create":
            return self.cluster_create(shards)
        make = getattr(self, history)
        self.groups = [make("initial-slots none") if shards > 1 else make()]
        first = self.groups[0][0]
        for number in range(2, shards + 1):
            # The second shard comes by its directive, and the third by the tool.
            self.groups.append(make("initial-slots none", *([f"meet {address(first)}"] if number == 2 else [])))
            if number > 2:
                self.run(first, f"redraft-admin shard add {address(self.groups[-1][0])} --yes")
        for i, group in enumerate(self.groups if shards > 1 else ()):
            slots = f"{i * SLOTS // shards} {(i + 1) * SLOTS // shards - 1}"
            wait_for(lambda: self.run(group[0], f"redis-cli CLUSTER ADDSLOTSRANGE {slots}").strip() == "OK", "slots")
        return self.wait_healthy(first, 3 * shards)

    def cluster_create(self, shards):
        # A node with an archive cannot move to another shard, so the archives begin after a restart.
        machines = [self.machine("initial-slots none", 'archive-dir ""') for _ in range(3 * shards)]
        for machine in machines:
            machine.start()
        for machine in machines:
            self.wait_voter(machine)
        self.run(machines[0], f"redis-cli --cluster create {' '.join(map(address, machines))} --cluster-replicas 2 "
                              "--cluster-yes")
        wait_for(lambda: self.run(machines[0], "redraft-admin shard list").count("3 of 3") == shards, "replicas")
        self.wait_healthy(machines[0], len(machines))
        for machine in machines:
            machine.kill()
            machine.configure(f"archive-dir {self.archive}")
        for machine in machines:
            machine.start()
        self.wait_healthy(machines[0], len(machines))
        by_shard = {}
        for machine in machines:
            with machine.connect() as node:
                by_shard.setdefault(int(node.info("shards")["shard_id"]), []).append(machine)
        self.groups = [group for _, group in sorted(by_shard.items())]

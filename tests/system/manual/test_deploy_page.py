"""deploy.md as printed, on machines that have only the packaged configuration, with one shard and with three."""

import json
import os
import re
import unittest

from cluster import wait_for
from http_port import get
from manual import pages
from manual.machines import PASSWORD, PackagedCluster

LONG = bool(os.environ.get("REDRAFT_LONG"))


def recipe(part):
    return pages.find("deploy.md", part)


class DeployPage(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(PackagedCluster())
        self.shards = []

    def paste(self, machine, text, status=0, **words):
        addresses = {f"10.0.{shard}.1:6379": f"127.0.0.1:{group[0].port}" for shard, group in enumerate(self.shards)}
        found, output = self.cluster.paste(machine, text, {**addresses, **words})
        self.assertEqual(found, status, f"{text}\n{output}")
        return output

    def configure(self, machine, number, group, *more):
        """Adds the page's configuration, with the machine's own addresses and secrets."""
        members = ",".join(f"{i}=127.0.0.1:{member.port}" for i, member in enumerate(group, 1))
        text = re.sub(r"(?m)^initial-cluster .*", f"initial-cluster {members}", recipe("initial-cluster 1="))
        text = "\n".join((text, *more)).replace("10.0.0.1:6379", f"127.0.0.1:{self.shards[0][0].port}")
        for printed, own in (("node-id 1", f"node-id {number}"), ("10.0.0.1", "127.0.0.1"), ("* -::*", "127.0.0.1"),
                             ("8379", machine.http_port), ("-port 6380", f"-port {machine.proxy_port}"),
                             ("PASSWORD", PASSWORD), ("CLUSTER-SECRET", "of-the-nodes"),
                             ("PROXY-SECRET", "of-the-proxies")):
            self.assertEqual(text.count(printed), 1, printed)
            text = text.replace(printed, str(own))
        machine.configure(machine.localize(text))

    def deploy(self, shards):
        for shard in range(shards):
            self.shards.append(group := [self.cluster.add_machine(is_bare=True) for _ in range(3)])
            for number, machine in enumerate(group, 1):
                self.configure(machine, number, group, *[recipe("initial-slots none")] * (shard > 0))
                self.paste(machine, recipe("install -d"))
        first = self.cluster.nodes[0]
        drop_in, = first.root.glob("etc/systemd/**/*.conf")
        self.assertIn("ProtectSystem=full", drop_in.read_text())
        self.paste(first, recipe("10.0.2.1:6379" if shards > 1 else "redraft-admin bootstrap --nodes 10.0.0.1:6379"))

    def check(self):
        """Runs the recipes for a running cluster."""
        machines = self.cluster.nodes
        wait_for(lambda: self.cluster.paste(machines[-1], recipe("redraft-admin status"))[0] == 0, "health", 60, 0.2)
        for machine in machines:
            self.assertEqual(self.paste(machine, recipe("SET greeting"),
                                        **{"-h 10.0.0.2 -p 6380": f"-p {machine.proxy_port}"}), "OK\n")
            wait_for(lambda: get(machine, "/readyz")[0] == 200, "readiness")  # pylint: disable=cell-var-from-loop
        self.paste(machines[0], recipe("config check"))
        drained = self.shards[-1][-1]
        with drained.connect() as node:
            self.paste(drained, recipe("drain 1"), **{"1": node.info("raft")["raft_node_id"]})
        drained.stop()
        drained.start()
        drained.wait_ready(60)

    def grow_and_repair(self):
        """Replaces a disk, and then a machine by one at another address, as membership.md says."""
        group = self.shards[-1]
        group[1].empty_disk()
        group[1].start()
        self.wait_for_voters(3 * len(self.shards))
        self.check()
        added = self.cluster.add_machine(is_bare=True)
        self.configure(added, 1, group)
        lines = added.configuration.read_text()
        added.configuration.write_text(re.sub(r"(?m)^(node-id|initial-cluster) .*", "", lines))
        added.configure(f"join 127.0.0.1:{group[0].port}")
        self.paste(added, recipe("install -d"))
        self.wait_for_voters(3 * len(self.shards) + 1)
        self.paste(added, "redraft-admin member remove NODE", NODE=f"127.0.0.1:{group[2].port}")
        self.cluster.retire(group[2])
        group[2] = added
        self.check()

    def wait_for_voters(self, count):
        def voters():
            output = self.cluster.paste(self.cluster.nodes[0], "redraft-admin status --json")[1]
            return [node["voter"] and node["answered"] for node in json.loads(output).get("nodes", ())]
        wait_for(lambda: voters() == [True] * count, f"{count} voters", 60, 0.2)

    def test_one_shard_serves_plain_clients_and_waits_after_the_loss_of_all_disks(self):
        self.deploy(shards=1)
        self.check()
        if LONG:
            self.grow_and_repair()
        for machine in self.cluster.nodes:
            machine.stop()
        first = self.cluster.nodes[0]
        self.assertIn("Sound", self.paste(first, "redraft-admin verify /mnt/backup"))
        for machine in self.cluster.nodes:
            machine.empty_disk()
            machine.start()
        wait_for(lambda: not first.loads(), "start")
        self.assertIn("redraft-admin restore", self.paste(first, recipe("redraft-admin status"), status=2))
        with first.connect() as client:
            self.assertRegex(client.call("GET", "greeting").value, b"^CLUSTERDOWN")

    @unittest.skipUnless(LONG, "only with --long: nine machines")
    def test_three_shards(self):
        self.deploy(shards=3)
        self.check()
        self.grow_and_repair()

"""A cluster whose nodes can be cut off from everything, including a standalone proxy. Use it inside OwnNetwork."""

from cluster import Cluster, wait_for
from membership.machines import PEER_PORT, PORT, Machines, ip
from sessions.failures import leader_of
from shards.sharded import NO_SLOTS, ask, cluster_info

PROXY_SECRET = ("--proxy-secret", "of-the-proxies")


class SeparateMachines(Machines):
    """`groups` has the three nodes of each shard."""

    def __init__(self, shards):
        super().__init__(3 * shards, [*PROXY_SECRET, "--leader-spread", "no", *map(str, Cluster.sizes)])
        self.groups = [self.nodes[first:first + 3] for first in range(0, len(self.nodes), 3)]
        self.isolated = None
        for group in self.groups:
            members = ",".join(f"{number}={node.host}:{PORT}@{PEER_PORT}" for number, node in enumerate(group, 1))
            for number, node in enumerate(group, 1):
                node.command += ["--node-id", str(number), "--initial-cluster", members]
                if group is not self.groups[0]:
                    node.command += [*NO_SLOTS, "--meet", f"{self.nodes[0].host}:{PORT}"]

    def start(self):
        for node in self.nodes:
            node.start()
        for group in self.groups:
            leader_of(group)
        if len(self.groups) > 1:
            self.wait_for_field("cluster_known_nodes", len(self.nodes))
            wait_for(lambda: ask(leader_of(self.groups[0]), "CLUSTER", "REBALANCE"), "rebalance", 60)
            self.wait_for_field("cluster_size", len(self.groups))
            self.wait_for_field("cluster_slots_moving", 0)

    def wait_for_field(self, name, value):
        wait_for(lambda: all(cluster_info(node)[name] == str(value) for node in self.nodes), f"{name}:{value}", 60)

    def isolate(self, node):
        self.isolated = f"node{self.nodes.index(node) + 1}"
        ip("link", "set", self.isolated, "down")

    def heal(self):
        ip("link", "set", self.isolated, "up")

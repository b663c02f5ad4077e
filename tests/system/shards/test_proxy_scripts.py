"""The proxy's generated connection scripts on three shards. At every position of a script, a third of the slots
move or a leader is killed. REDRAFT_SEED repeats a failure."""

import unittest

from cluster import RedisServer, oracle_differs
from proxy import test_generated_scripts as scripts
from shards.routing import Movable
from shards.sharded import ask


@unittest.skipIf(oracle_differs(), oracle_differs())
class Sharded(scripts.GeneratedScripts):
    test_the_scripts_have_every_command_with_connection_state = None
    test_a_planned_transfer_at_every_position = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Movable(3, 3, ("--appendfsync", "no"), short_timeout=True, proxy=True))
        cls.oracle = cls.enterClassContext(cls.enterClassContext(RedisServer("--hz", "200")).connect())
        cls.oracle.ask(*scripts.USER)
        ask(cls.cluster.nodes[0], *scripts.USER)

    def blocked_ids(self, observer):
        ids = set()
        for node in self.cluster.nodes:
            if node.alive:
                with node.connect() as connection:
                    ids |= scripts.blocked_ids(connection)
        return ids

    def plan_change(self, choices, crash):
        cluster = self.cluster
        group = choices.choice(cluster.groups)
        leader = cluster.leader(group)
        ports = [node.proxy_port for node in cluster.nodes if not (crash and node is leader)]
        if crash:
            return ports, ports[0], leader.kill, lambda: cluster.leader(group)
        weights = [1, 2, 6]
        choices.shuffle(weights)
        words = [word for i, weight in enumerate(weights) for word in (cluster.name(i), weight)]
        return ports, ports[0], lambda: ask(leader, "CLUSTER", "REBALANCE", "WEIGHT", *words), cluster.wait_until_moved

    def restart(self):
        for node in self.cluster.nodes:
            if not node.alive:
                node.start()
                node.wait_ready()
        self.cluster.wait_agreed()

    def test_a_rebalance_at_every_position(self):
        self.expect(False, ("watch lost",), 0.9)

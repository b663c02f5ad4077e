"""A drained node stays drained until it restarts."""

import json
import unittest
from concurrent.futures import ThreadPoolExecutor

from admin.admin_tool import ask, run
from cluster import Cluster, free_ports, wait_for
from http_port import get
from shards import sharded


def drained(at):
    return [node["id"] for node in ask("status", at=at, status=None)["nodes"] if node["drained"]]


class Drain(unittest.TestCase):
    def test_a_drained_node_is_not_ready_not_spare_and_not_chosen(self):
        cluster = Cluster()
        first, second, third = cluster.nodes
        first.http_port, = free_ports(1)
        first.command += ["--http-port", str(first.http_port)]
        with cluster:
            self.assertEqual(ask("status", at=second)["spare_voters"], 1)
            ask("leader", "transfer", 1, at=second)
            for _ in range(2):
                ask("drain", 1, at=second)
            for words in (("drain", 2), ("drain", 3), ("member", "demote", 2), ("member", "remove", 3, "--yes")):
                self.assertIn("Node 1 is drained", ask(*words, at=first, status=1)["error"])
            self.assertIn("drained", ask("leader", "transfer", 1, at=first, status=1)["error"])
            self.assertIn("drained", sharded.call(first, "CLUSTER", "FAILOVER"))
            self.assertIn("[-]drained failed", get(first, "/readyz")[1])
            status = ask("status", at=third, status=1)
            self.assertEqual((status["spare_voters"], drained(third)), (0, [1]))
            self.assertRegex(status["problems"][0]["what"], "^Node 1 .* is drained")

            # The new leader knows too, and a leader that shuts down passes over the drained node.
            leader = cluster.wait_leader()
            other = third if leader is second else second
            self.assertEqual(cluster.nodes[ask("leader", "transfer", at=first)["leader"] - 1], other)
            other.stop()
            self.assertIs(cluster.wait_leader(), leader)
            cluster.start()
            self.assertEqual(drained(other), [1])
            wait_for(lambda: "Node 1 was drained." in [event["text"] for event in json.loads(
                get(first, "/status.json")[1])["events"]], "the event")

            first.stop()
            cluster.start()
            wait_for(lambda: run("status", at=first)[0] == get(first, "/readyz")[0] - 200 == 0, "a healthy cluster")

    def test_drains_that_run_at_once_leave_a_quorum(self):
        with Cluster() as cluster:
            def drain(node):
                return ask("drain", node, at=cluster.nodes[0], status=None)["ok"]
            with ThreadPoolExecutor() as pool:
                succeeded = [node for node, ok in enumerate(pool.map(drain, (1, 2, 3)), 1) if ok]
            self.assertLessEqual(len(succeeded), 1)
            self.assertEqual(drained(cluster.nodes[0]), succeeded)

    def test_the_rest_must_be_able_to_take_writes(self):
        with Cluster() as cluster:
            leader = cluster.wait_leader()
            sharded.ask(leader, "CONFIG", "SET", "min-replicas-to-write", 2)
            self.assertIn("min-replicas-to-write", ask("drain", 2, at=leader, status=1)["error"])
            sharded.ask(leader, "CONFIG", "SET", "min-replicas-to-write", 1)
            ask("drain", 2, at=leader)


if __name__ == "__main__":
    unittest.main()

"""A new cluster waits for all its members, and tells clients and the server log which ones are missing and why."""

import contextlib
import shutil
import unittest

from cluster import Cluster, wait_for
from membership.machines import Names, OwnNetwork, permitted


def says(node, *texts):
    """Waits until both a client's error and the server log contain all of these texts."""
    def told():
        with node.connect(timeout=5) as connection:
            reply = connection.call("GET", "k")
        return reply.is_error and reply.value.startswith(b"CLUSTERDOWN") and all(
            text.encode() in reply.value for text in texts)
    wait_for(told, f"client of port {node.port} that hears {texts}")
    wait_for(lambda: any(all(text in line for text in texts) for line in node.log.read_text().splitlines()
                         if "is not bootstrapped yet" in line), f"log that says {texts}")


def change(node, flag, old, new):
    at = node.command.index(flag) + 1
    node.command[at] = node.command[at].replace(old, new)


class Founding(unittest.TestCase):
    def waits(self, cluster, third, *reasons):
        """Checks that nodes 1 and 2 wait for node 3 for these reasons, and that the cluster forms once node 3 is
        restarted with the command line `third`."""
        first, second, last = cluster.nodes
        for node in cluster.nodes:
            node.start()
        self.addCleanup(lambda: [node.kill() for node in cluster.nodes])
        says(first, *reasons)
        says(second, *reasons)
        last.kill()
        shutil.rmtree(last.directory)  # the directory records the old node id
        last.directory.mkdir()
        last.command = third
        with cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")

    def test_a_member_that_is_down(self):
        cluster = Cluster(3)
        first, second, last = cluster.nodes
        first.start(), second.start()
        self.addCleanup(lambda: [node.kill() for node in cluster.nodes])
        for node in first, second:
            says(node, f"node 3 at 127.0.0.1:{last.port + 10000}: connection refused")
        with cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")

    def test_a_different_cluster_secret(self):
        cluster = Cluster(3, ["--cluster-secret", "ours"])
        last = cluster.nodes[2]
        right = list(last.command)
        change(last, "--cluster-secret", "ours", "theirs")
        self.waits(cluster, right, "node 3", "has a different cluster-secret")

    def test_another_node_at_that_address(self):
        """A node has the wrong id, as happens when a command line is copied."""
        cluster = Cluster(3)
        last = cluster.nodes[2]
        right = list(last.command)
        last.command[last.command.index("--node-id") + 1] = "7"
        change(last, "--initial-cluster", "3=", "7=")
        self.waits(cluster, right, "node 3", "node 7 answers at that address")

    @unittest.skipUnless(permitted(), "needs root for a network of its own")
    def test_a_host_name_that_does_not_resolve(self):
        with contextlib.ExitStack() as stack:
            stack.enter_context(OwnNetwork())
            cluster = Cluster(3)
            names = Names(cluster.directory)
            names.say({"first": "127.0.0.1", "second": "127.0.0.1"})
            last = cluster.nodes[2]
            for node in cluster.nodes:
                change(node, "--initial-cluster", "3=127.0.0.1", "3=third")
                node.command = names.command(node.command)
            for node in cluster.nodes[:2]:
                node.start()
            stack.callback(lambda: [node.kill() for node in cluster.nodes])
            for node in cluster.nodes[:2]:
                says(node, f"node 3 at third:{last.port + 10000}", "cannot resolve its host name")
            names.say({"third": "127.0.0.1"})
            with cluster:
                with cluster.connect() as connection:
                    connection.ask("SET", "k", "v")


if __name__ == "__main__":
    unittest.main()

"""Tests hostnames of nodes: names with several addresses, changing addresses, and name servers that do not answer. Each
node sees the test's hosts file and name server."""

import contextlib
import socket
import unittest

from cluster import Cluster
from membership.machines import Names, OwnNetwork, permitted


def renamed(cluster, names, host):
    """Makes the nodes refer to each other by the name `host`."""
    for node in cluster.nodes:
        words = node.command
        at = words.index("--initial-cluster") + 1
        words[at] = words[at].replace("127.0.0.1", host)
        node.command = names.command(words)


@unittest.skipUnless(permitted(), "needs root for a network of its own")
class NamesOfNodes(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.stack.enter_context(OwnNetwork())
        self.addCleanup(self.stack.close)

    def test_every_address_of_a_name_is_tried(self):
        """As with Debian's localhost, ::1 comes first and nothing listens there."""
        cluster = Cluster(3)
        names = Names(cluster.directory)
        names.say({"here": ["::1", "127.0.0.1"]})
        renamed(cluster, names, "here")
        with cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")

    def test_a_dead_name_server(self):
        """Nodes that knew each other's addresses reconnect, including one that restarts and has no address cached."""
        silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.addCleanup(silent.close)
        silent.bind(("127.0.0.1", 53))
        silent.settimeout(20)
        cluster = Cluster(3, short_timeout=True)
        names = Names(cluster.directory)
        names.say({"here": "127.0.0.1"})
        renamed(cluster, names, "here")
        with cluster:
            names.say({})  # now only the name server could resolve the name
            for node in cluster.followers():
                node.kill()
                node.start()
                cluster.start()
                self.assertTrue(silent.recv(512), "it was asked")
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")


if __name__ == "__main__":
    unittest.main()

"""Tests machines whose address changes, nodes that advertise another address, and two processes that claim to be the
same node."""

import contextlib
import re
import shutil
import socket
import threading
import time
import unittest

from cluster import Cluster, Process, free_ports, wait_for
from membership.machines import PEER_PORT, PORT, Machines, OwnNetwork, permitted


@unittest.skipUnless(permitted(), "needs root for a network of its own")
class MovingMachines(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.stack.enter_context(OwnNetwork())
        self.addCleanup(self.stack.close)

    def test_nodes_change_their_addresses_one_at_a_time(self):
        """The command lines stay the same, so in the end all of their addresses are wrong."""
        with Machines() as cluster:
            written = 0
            for number, node in enumerate(cluster.nodes, 1):
                with cluster.connect() as connection:
                    for written in range(written + 1, written + 21):
                        connection.ask("SET", written, written)
                node.stop()
                cluster.move(node, f"10.77.0.{100 + number}")
                node.start()
                address = f"10.77.0.{100 + number}:{PORT}@{PEER_PORT}"
                wait_for(lambda: cluster.addresses()[number] == address, f"node {number} recorded at {address}")
                cluster.start()
            with cluster.connect() as connection:
                for key in range(1, written + 1):
                    self.assertEqual(connection.ask("GET", key), str(key).encode())
            # Restart all nodes, now that only the Raft log has the right addresses.
            for node in cluster.nodes:
                node.stop()
            cluster.start()

    def test_all_addresses_change_at_once_and_names_stay(self):
        cluster = Machines(members=lambda number: f"machine{number}")
        cluster.names.say({f"machine{number}": f"10.77.0.{number}" for number in (1, 2, 3)})
        with cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")
            for node in cluster.nodes:
                node.stop()
            cluster.names.say({f"machine{number}": f"10.77.0.{200 + number}" for number in (1, 2, 3)})
            for number, node in enumerate(cluster.nodes, 1):
                cluster.move(node, f"10.77.0.{200 + number}")
            cluster.start()
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("GET", "k"), b"v")
            self.assertEqual(cluster.addresses()[1], f"machine1:{PORT}@{PEER_PORT}")

    def test_two_moved_nodes_find_each_other_through_the_third(self):
        """The second node restarts without knowing that the first, which is now the leader, has moved."""
        with Machines() as cluster:
            first, second, _ = cluster.nodes
            first.stop()
            second.stop()
            cluster.move(first, "10.77.0.101")
            first.start()
            wait_for(lambda: cluster.addresses()[1] == f"10.77.0.101:{PORT}@{PEER_PORT}", "node 1 recorded elsewhere")
            cluster.hand_over(first)
            cluster.move(second, "10.77.0.102")
            cluster.start()

    def test_a_node_returns_at_a_new_address_after_a_power_loss(self):
        """The other nodes still have connections from the old address, and must not mistake them for a duplicate
        process."""
        with Machines() as cluster:
            for number, node in enumerate(cluster.nodes, 1):
                cluster.pull_the_plug(node)
                cluster.move(node, f"10.77.0.{100 + number}")
                node.start()
                cluster.start()
                with cluster.connect() as connection:
                    connection.ask("SET", "k", number)


class Announced(unittest.TestCase):
    def test_config_set_is_in_force_everywhere(self):
        with Cluster(3, short_timeout=True) as cluster:
            for node in cluster.nodes:  # followers and the leader
                with node.connect() as connection:
                    connection.ask("CONFIG", "SET", "cluster-announce-hostname", f"host-{node.port}")
                    connection.ask("CONFIG", "SET", "cluster-announce-port", node.port + 1)

                def told():
                    lines = []
                    for other in cluster.nodes:
                        with other.connect() as connection:
                            lines.append(connection.ask("CLUSTER", "NODES").decode())
                    return all(f"127.0.0.1:{node.port + 1}@{node.port + 10000},host-{node.port} " in text
                               for text in lines)
                wait_for(told, "new name and port on every node", 5)


def forward(listening, port):
    """Forwards connections on the listening socket to the port, in both directions."""
    def carry(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                target.sendall(data)
        for end in source, target:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                outside = listening.accept()[0]
                try:
                    inside = socket.create_connection(("127.0.0.1", port), timeout=5)
                except OSError:
                    outside.close()
                    continue
                inside.settimeout(None)
                for pair in (outside, inside), (inside, outside):
                    threading.Thread(target=carry, args=pair, daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()


def wait_for_an_address_fallback(cluster, node):
    """Restarts `node` with a configured address that is unreachable, and waits until it advertises its listening
    address instead. Any node that started earlier has then had the time to do the same."""
    node.stop()
    ports = f"{node.port}@{free_ports(1)[0]}"
    at = node.command.index("--initial-cluster") + 1
    node.command[at] = re.sub(rf"[\d.]+:{node.port}@\d+", f"127.0.0.9:{ports}", node.command[at])
    node.start()
    with cluster.nodes[0].connect() as connection:
        wait_for(lambda: f" 127.0.0.1:{ports}" in connection.ask("CLUSTER", "NODES").decode(), "fallback address")


class Translated(unittest.TestCase):
    def test_a_node_behind_a_translated_address_keeps_it(self):
        """The address at which the others reach the node is not one of its own, and only --initial-cluster names it."""
        cluster = Cluster(3)
        behind = cluster.nodes[2]
        with socket.create_server(("127.0.0.2", behind.port + 10000)) as outside:
            public = f"127.0.0.2:{behind.port}@{behind.port + 10000}"
            for node in cluster.nodes:
                at = node.command.index("--initial-cluster") + 1
                node.command[at] = node.command[at].replace("3=127.0.0.1", "3=127.0.0.2")
            forward(outside, behind.port + 10000)
            with cluster:
                for _ in range(2):
                    wait_for_an_address_fallback(cluster, cluster.nodes[1])
                    with cluster.connect() as connection:
                        self.assertIn(f" {public} ", connection.ask("CLUSTER", "NODES").decode())
                    behind.stop()
                    behind.start()
                    cluster.start()
                self.assertNotIn("No member connects", behind.log.read_text())


class Copies(unittest.TestCase):
    def test_a_copy_is_refused_while_the_node_runs(self):
        with Cluster(3) as cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "k", "v")
            for node in cluster.followers()[0], cluster.wait_leader():
                port = free_ports(1)[0]
                directory = cluster.directory / f"copy{port}"
                shutil.copytree(node.directory, directory, ignore=shutil.ignore_patterns("*.new"))
                words = list(node.command)
                words[words.index("--dir") + 1] = str(directory)
                words[words.index("--port") + 1] = str(port)
                at = words.index("--initial-cluster") + 1
                words[at] = words[at].replace(f"{node.port}@{node.port + 10000}", f"{port}@{port + 10000}")
                copy = Process(directory, port, words)
                copy.start()
                self.addCleanup(copy.kill)
                for process in copy, node:
                    wait_for(lambda: "one data directory is a copy" in process.log.read_text(),
                             f"reason in {process.log}")
                with node.connect() as connection:
                    self.assertIn(str(node.port), connection.ask("CLUSTER", "NODES").decode())
                    self.assertNotIn(f":{port}@", connection.ask("CLUSTER", "NODES").decode())
                with cluster.connect() as connection:
                    connection.ask("SET", "k", "v")
                # The copy must not take over while the node restarts either, once the members have seen both for a
                # while.
                time.sleep(3)
                node.stop()
                node.start()
                cluster.start()
                self.assertNotIn(port, [member.port for member in cluster.nodes])
                with cluster.connect() as connection:
                    self.assertNotIn(f":{port}@", connection.ask("CLUSTER", "NODES").decode())
                copy.kill()


if __name__ == "__main__":
    unittest.main()

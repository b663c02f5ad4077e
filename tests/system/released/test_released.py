"""Data stored by a released version must open completely, and a rolling upgrade from the previous one must work.

Next to this file is a directory for each release, named after its commit. It holds that release's server and the data
directories of three nodes that were killed with -9, one of which was lagging. If the cluster has a password, the file
`password` holds it.
"""

import lzma
import os
import platform
import shutil
import signal
import tarfile
import tempfile
import unittest
from pathlib import Path

from bench import namespaces
from cluster import SERVER, Cluster, Process, free_ports, wait_for
from recorder import Recording
from released.content import content, differences

HERE = Path(__file__).resolve().parent
LONG = bool(os.environ.get("REDRAFT_LONG"))
# By commit: the release and its feature level.
RELEASES = {"76a1af7": ("0.1.0", 1), "e6c4ab9": ("0.2.0", 2), "78a8cbe9": ("0.3.0", 3), "80f68a09": ("0.4.0", 4),
            "09372d40": ("0.5.0", 5), "d6df3cc9": ("0.6.0", 6)}
*OLDER, PREVIOUS = RELEASES
FLOOR = RELEASES[PREVIOUS][1]
HELD = ("--feature-level-max", str(FLOOR))


def setUpModule():
    """Enters a private network namespace, in which the ports recorded in the data directories are free."""
    if platform.machine() != "x86_64":
        raise unittest.SkipTest("the released servers are for x86-64")
    if not namespaces.isolate():
        raise unittest.SkipTest("a network namespace needs root")


def unpack_server(release, directory):
    if not Path("/usr/lib/x86_64-linux-gnu/libspdlog.so.1.10").exists():
        raise unittest.SkipTest("the released servers need the libraries of Debian 12")
    server = directory / f"redraft-server-{release}"
    with lzma.open(HERE / release / "redraft-server.xz") as packed, open(server, "wb") as file:
        shutil.copyfileobj(packed, file)
    server.chmod(0o755)
    return server


class NodeWithPassword(Process):
    def __init__(self, node, password):
        super().__init__(node.directory, node.port, node.command)
        self.password = password

    def connect(self, **options):
        connection = super().connect(**options)
        connection.call("AUTH", "default", self.password)  # a refusal shows in the reply to the next command
        return connection


class Stored(Cluster):
    """The nodes of a release, running on a fresh copy of their data directories."""

    def __init__(self, release, server):
        super().__init__(3, server=server, short_timeout=True)
        with tarfile.open(HERE / release / "nodes.tar.xz") as packed:
            packed.extractall(self.directory)
        first = int((HERE / release / "port").read_text())
        members = ",".join(f"{i + 1}=127.0.0.1:{first + i}@{first + 3 + i}" for i in range(3))
        for i, node in enumerate(self.nodes):
            node.port = first + i
            for name, value in (("--port", node.port), ("--initial-cluster", members)):
                node.command[node.command.index(name) + 1] = str(value)
        if (password := HERE / release / "password").exists():
            self.nodes = [NodeWithPassword(node, password.read_text()) for node in self.nodes]


def level_of(node):
    with node.connect() as connection:
        return int(connection.info("raft").get("raft_cluster_level", 1))


def follows(node):
    """Returns whether the node is a member of the cluster and can reach its leader."""
    with node.connect(timeout=5) as connection:
        return connection.info("raft")["raft_role"] in ("leader", "follower") and connection.ask("READONLY") \
            and not connection.call("EXISTS", "probe").is_error


class Released(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="released-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def stored_content(self, release, server):
        with Stored(release, server) as cluster:
            cluster.wait_equal()
            with cluster.connect(timeout=60) as leader:
                return content(leader)

    def test_data_of_a_release_opens_completely(self):
        for release in RELEASES:
            with self.subTest(release):
                before = self.stored_content(release, unpack_server(release, self.directory))
                self.assertGreater(len(before), 1500)
                self.assertEqual(differences(before, self.stored_content(release, SERVER)), [])

    def replace(self, node, server, how):
        """Restarts the node with another version, on the same data directory."""
        node.signal(how)
        node.process.wait(30)
        node.command[0] = str(server)
        node.start()
        wait_for(lambda: follows(node), f"port {node.port} as a member again", 60)

    def roll(self, order):
        """Under load, upgrades every node to this version, downgrades it and upgrades it again. `order` arranges the
        nodes, which it receives with the leader first."""
        old = unpack_server(PREVIOUS, self.directory)
        with Cluster(options=HELD, server=old, short_timeout=True) as cluster:
            with Recording(cluster) as recording:
                for server, how in ((SERVER, signal.SIGTERM), (old, signal.SIGKILL), (SERVER, signal.SIGKILL)):
                    for node in order([cluster.wait_leader(), *cluster.followers()]):
                        recording.grow(100)
                        self.replace(node, server, how)
                recording.grow(100)
            self.assertEqual(recording.check(), [])
            cluster.wait_equal()

    def test_rolling_upgrade_with_the_leader_first(self):
        self.roll(lambda nodes: nodes)

    def test_rolling_upgrade_with_the_leader_last(self):
        self.roll(lambda nodes: nodes[::-1])

    @unittest.skipUnless(LONG, "with --long")
    def test_rolling_upgrade_with_the_leader_in_the_middle(self):
        self.roll(lambda nodes: [nodes[1], nodes[0], nodes[2]])

    def join(self, members, joiner):
        """A node of one version joins a cluster of the other version and receives all data."""
        with Cluster(options=HELD, server=members, short_timeout=True) as cluster:
            with cluster.connect() as leader:
                for number in range(1000):
                    leader.ask("RPUSH", f"list:{number % 10}", number)
            port, directory = free_ports(1)[0], cluster.directory / "joined"
            node = Process(directory, port, [
                joiner, "--port", port, "--bind", "127.0.0.1", "--dir", directory, "--join",
                f"127.0.0.1:{cluster.nodes[0].port}", "--enable-debug-command", "yes"])
            node.start()
            cluster.nodes.append(node)
            wait_for(lambda: follows(node), "a joined node", 60)
            cluster.wait_equal()

    def test_a_new_node_joins_a_cluster_of_the_previous_release(self):
        self.join(unpack_server(PREVIOUS, self.directory), SERVER)

    def test_a_node_of_the_previous_release_joins_while_the_level_is_held(self):
        self.join(SERVER, unpack_server(PREVIOUS, self.directory))

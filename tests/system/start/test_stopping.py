"""A node that is told to shut down, at any point in its life, must exit with status 0."""

import shutil
import signal
import tempfile
import unittest
from pathlib import Path

from cluster import PEER_PORT_OFFSET, SERVER, Cluster, Growing, Process, StandaloneProxy, free_ports, wait_for
from resp import Closed

LIMIT_S = 30


class WithoutCluster(unittest.TestCase):
    """Nodes that have no cluster."""

    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)

    def node(self, *options):
        port = free_ports(1)[0]
        directory = self.directory / f"port{port}"
        node = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory, *options])
        node.start()
        self.addCleanup(node.kill)
        node.wait_ready()
        return node

    def waiting_for_members(self):
        ports = free_ports(2)
        members = [f"{i + 1}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports)]
        node = Process(self.directory / f"port{ports[0]}", ports[0],
                       [SERVER, "--port", ports[0], "--bind", "127.0.0.1", "--dir", self.directory / f"port{ports[0]}",
                        "--node-id", 1, "--initial-cluster", ",".join(members)])
        node.start()
        self.addCleanup(node.kill)
        node.wait_ready()
        return node

    def joining(self):
        return self.node("--join", f"127.0.0.1:{free_ports(1)[0]}")

    def meeting(self):
        return self.node("--join", "wait")

    def ended(self, node):
        self.assertEqual(node.process.wait(LIMIT_S), 0, node.log_tail())

    def test_signals(self):
        for make in (self.waiting_for_members, self.joining, self.meeting, self.node):
            for signals in ([signal.SIGTERM], [signal.SIGINT], [signal.SIGINT, signal.SIGINT]):
                with self.subTest(phase=make.__name__, signals=signals):
                    node = make()
                    for number in signals:
                        node.signal(number)
                    self.ended(node)

    def test_further_signals_at_any_point_of_the_shutdown(self):
        plain, archiving = self.node(), self.node("--archive-dir", tempfile.mkdtemp(dir=self.directory))
        proxy = self.enterContext(StandaloneProxy([plain]))
        for name, one in ("proxy", proxy), ("node", plain), ("node with an archive", archiving):
            with self.subTest(name):
                def exited():
                    one.process.send_signal(signal.SIGINT)
                    one.process.send_signal(signal.SIGTERM)
                    return one.process.poll() is not None
                wait_for(exited, "exit", LIMIT_S, 0.0001)
                self.ended(one)

    def test_shutdown(self):
        for make in (self.waiting_for_members, self.joining, self.meeting, self.node):
            for words in ([], ["NOSAVE"], ["SAVE"], ["NOW"], ["FORCE"], ["NOSAVE", "NOW", "FORCE"]):
                with self.subTest(phase=make.__name__, words=words):
                    node = make()
                    with node.connect() as connection:
                        self.assertRaises((Closed, ConnectionError), connection.call, "SHUTDOWN", *words)
                    self.ended(node)

    def test_requests_that_do_not_shut_down(self):
        node = self.waiting_for_members()
        with node.connect() as connection:
            self.assertEqual(connection.call("SHUTDOWN", "ABORT").value, b"ERR No shutdown in progress.")
            for words in (["SAVE", "NOSAVE"], ["ABORT", "NOW"], ["LATER"]):
                self.assertEqual(connection.call("SHUTDOWN", *words).value, b"ERR syntax error")
            self.assertEqual(connection.ask("PING"), b"PONG")


class Aborted(unittest.TestCase):
    def test_continues_serving(self):
        """A leader whose followers are paused waits for them at shutdown, and the shutdown can be aborted meanwhile."""
        with Cluster(options=["--election-timeout", "20000", "--shutdown-timeout", "60"]) as cluster:
            leader = cluster.wait_leader()
            followers = cluster.followers()
            for node in followers:
                node.signal(signal.SIGSTOP)
            with leader.connect() as asks, leader.connect() as aborts:
                asks.send("SHUTDOWN")
                wait_for(lambda: not aborts.call("SHUTDOWN", "ABORT").is_error, "a shutdown to be aborted")
                self.assertEqual(asks.read().value, b"ERR Errors trying to SHUTDOWN. Check logs.")
                leader.signal(signal.SIGTERM)
                wait_for(lambda: not aborts.call("SHUTDOWN", "ABORT").is_error, "a signal's shutdown to be aborted")
                self.assertEqual(aborts.call("SHUTDOWN", "ABORT").value, b"ERR No shutdown in progress.")
                for node in followers:
                    node.signal(signal.SIGCONT)

            def written():
                with cluster.connect() as connection:
                    return not connection.call("SET", "k", "v").is_error
            wait_for(written, "a write afterwards", 60)
            self.assertTrue(leader.alive)
            with leader.connect() as connection:
                self.assertRaises((Closed, ConnectionError), connection.call, "SHUTDOWN", "NOW")
            self.assertEqual(leader.process.wait(LIMIT_S), 0, leader.log_tail())

    def test_shutdown_on_signal_now(self):
        for number, name in ((signal.SIGTERM, "shutdown-on-sigterm"), (signal.SIGINT, "shutdown-on-sigint")):
            options = ["--election-timeout", "600000", "--shutdown-timeout", "600", f"--{name}", "nosave now"]
            with self.subTest(name), Cluster(2, options) as cluster:
                leader = cluster.wait_leader()
                cluster.followers()[0].signal(signal.SIGSTOP)
                leader.signal(number)
                self.assertEqual(leader.process.wait(LIMIT_S), 0, leader.log_tail())


class Members(unittest.TestCase):
    def test_while_loading(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            with node.connect(timeout=60) as connection:
                connection.ask("DEBUG", "POPULATE", 1_000_000, "key", 100)
                connection.ask("DEBUG", "RELOAD")
            node.stop()
            for number in (signal.SIGTERM, signal.SIGINT):
                node.start()

                def connected():
                    with node.connect(timeout=1):
                        return True
                wait_for(connected, "open port")
                node.signal(number)
                self.assertEqual(node.process.wait(LIMIT_S), 0, node.log_tail())
            cluster.start()
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("DBSIZE"), 1_000_000)

    def test_after_removal(self):
        with Growing(1) as cluster:
            node = cluster.join()
            cluster.forget(node)
            wait_for(lambda: "was removed from its cluster" in node.log_tail(100), "its removal")
            self.assertEqual(node.stop(), 0, node.log_tail())

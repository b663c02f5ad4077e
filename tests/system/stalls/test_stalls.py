"""A node whose event loop is busy keeps its role; one that is blocked, stopped or busy for too long loses it.

stall.c stalls the loop where the server cannot yield. All nodes have the default election timeout of one second.
"""

import contextlib
import os
import signal
import tempfile
import time
import unittest
from pathlib import Path

from cluster import BUILD, SANITIZED, Cluster, wait_for
from tls.certificates import Authority

STALL_S = 2.5  # an election timer runs for at most two seconds, and so does check-quorum
NEVER = ["--busy-keepalive-limit", "3600000"]  # so that no failover in a test is due to the limit


def raft_info(node):
    with node.connect() as connection:
        return connection.info("raft")


class Stalls(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="stalls-")))

    def cluster(self, *options, **environment):
        """Not started yet. Clients are read by the event loop itself, since the thread that reads is stalled."""
        environments = [{"LD_PRELOAD": str(BUILD / "libstall.so"), "STALL_FIFO": str(self.directory / f"fifo{i}"),
                         **environment} for i in range(3)]
        for one in environments:
            os.mkfifo(one["STALL_FIFO"])
        return Cluster(options=["--io-threads", "1", *options], environments=environments, short_timeout=True)

    @contextlib.contextmanager
    def stalled(self, node, how):
        with node.connect() as connection:
            connection.send("ECHO", f"stall-{how}")
            with open(node.environment["STALL_FIFO"], "wb"):  # returns once the node has opened the other end
                yield
            self.assertEqual(connection.read().value, f"stall-{how}".encode())

    def assert_leader_stays(self, cluster, nodes):
        before = cluster.term_and_leader()
        with contextlib.ExitStack() as stalls:
            for node in nodes:
                stalls.enter_context(self.stalled(node, "busy"))
            time.sleep(STALL_S)  # the length of the injected stall; the FIFOs order the events
        with cluster.connect() as connection:
            self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
        self.assertEqual(cluster.term_and_leader(), before)
        for node in nodes:
            wait_for(lambda: "keepalives were sent" in node.log.read_text(), "log line about the stall")

    def wait_for_successor(self, followers):
        return wait_for(lambda: next((node for node in followers if raft_info(node)["raft_role"] == "leader"), None),
                        "new leader")

    def test_a_busy_leader_stays(self):
        with self.cluster() as cluster:
            self.assert_leader_stays(cluster, [cluster.hand_over()])

    def test_busy_followers_do_not_cost_the_leader_its_quorum(self):
        with self.cluster() as cluster:
            self.assert_leader_stays(cluster, cluster.followers())

    def test_a_write_waits_for_busy_followers(self):
        with self.cluster() as cluster, cluster.connect(timeout=60) as connection:
            with contextlib.ExitStack() as stalls:
                for node in cluster.followers():
                    stalls.enter_context(self.stalled(node, "busy"))
                connection.send("SET", "k", "v")
                time.sleep(STALL_S)  # longer than a leader waits for stalled disks before it answers -INDOUBT
            self.assertEqual(connection.read().value, b"OK")

    def test_with_tls_a_cluster_secret_and_leases(self):
        authority = Authority(self.directory)
        authority.sign("server")
        with self.cluster(*authority.server_options(), "--tls-cluster", "yes", "--cluster-secret", "ours",
                          "--read-mode", "lease") as cluster:
            self.assert_leader_stays(cluster, [cluster.wait_leader()])

    @unittest.skipIf(SANITIZED, "the sanitizers' allocator does not ask for huge pages")
    def test_a_large_value_with_slow_page_faults(self):
        with self.cluster(STALL_LARGE_BLOCKS_MS=str(int(STALL_S * 1000))) as cluster:
            before, leader = cluster.term_and_leader(), cluster.wait_leader()
            with leader.connect(timeout=120) as connection:
                self.assertEqual(connection.ask("SET", "large", bytes(40 << 20)), b"OK")
            cluster.wait_equal(120)
            self.assertEqual(cluster.term_and_leader(), before)
            self.assertIn("keepalives were sent", leader.log.read_text())

    def test_a_large_value_on_slow_disks(self):
        with self.cluster(STALL_WRITE_MS_PER_MB="60") as cluster:
            before = cluster.term_and_leader()
            with cluster.connect(timeout=120) as connection:
                self.assertEqual(connection.ask("SET", "large", b"y" * (60 << 20)), b"OK")
            cluster.wait_equal(120)
            self.assertEqual(cluster.term_and_leader(), before)

    def test_a_blocked_leader_is_replaced(self):
        with self.cluster(*NEVER) as cluster:
            leader, followers = cluster.wait_leader(), cluster.followers()
            with self.stalled(leader, "blocked"):
                self.wait_for_successor(followers)
            cluster.wait_equal()

    def test_a_leader_that_is_stopped_while_busy_is_replaced(self):
        with self.cluster(*NEVER) as cluster:
            leader, followers = cluster.wait_leader(), cluster.followers()
            with self.stalled(leader, "busy"):
                leader.signal(signal.SIGSTOP)
                successor = self.wait_for_successor(followers)
                leader.signal(signal.SIGCONT)  # it now sends keepalives of its old term
                with successor.connect() as connection:
                    self.assertEqual(connection.ask("SET", "k", "v"), b"OK")
            cluster.wait_equal()

    def test_an_endless_loop_ends_at_the_limit(self):
        with self.cluster("--busy-keepalive-limit", "1000") as cluster:
            leader, followers = cluster.wait_leader(), cluster.followers()
            with self.stalled(leader, "busy"):
                self.wait_for_successor(followers)
                wait_for(lambda: "no more keepalives" in leader.log.read_text(), "warning about the limit")
            cluster.wait_equal()

"""Nodes whose data directories were copied file by file (storage-faults row 16)."""

import os
import shutil
import signal
import subprocess
import time
import unittest

from cluster import Cluster, wait_for
from damage import said

RECOGNIZED = "is a copy, and may lack writes"
FAST_ELECTIONS = ("--election-timeout", "500", "--heartbeat-interval", "50")
# Shell commands that put the directory $0 in the place of $1.
PUT_BACK = {"cp -a": 'rm -r "$1" && cp -a "$0" "$1"',
            "cp -a over the files": 'cp -a "$0/." "$1"',
            "cp -r over the files": 'cp -r "$0/." "$1"',
            "tar": 'tar -C "$0" -c . | tar -C "$1" -x',
            "mv": 'rm -r "$1" && mv "$0" "$1"',
            # By default rsync skips a file that has changed within the same second.
            "rsync": 'rsync -a --delete --modify-window=-1 "$0/" "$1"',
            "rsync --inplace": 'rsync -a --inplace --modify-window=-1 "$0/" "$1"'}


def take_copy(node, name="copy"):
    copy = node.directory.with_name(f"{node.directory.name}-{name}")
    shutil.rmtree(copy, ignore_errors=True)
    node.signal(signal.SIGSTOP)
    subprocess.run(["cp", "-a", node.directory, copy], check=True)
    node.signal(signal.SIGCONT)
    return copy


def put_back(copy, node, how="cp -a"):
    node.kill()
    subprocess.run(["sh", "-ec", PUT_BACK[how], copy, node.directory], check=True)


def raft(node):
    with node.connect() as connection:
        return connection.info("raft")


def ask(cluster, *command):
    with cluster.connect() as connection:
        return connection.ask(*command)


def start_and_repair(cluster):
    cluster.start()
    wait_for(lambda: all(raft(node)["raft_repairing"] == "0" for node in cluster.nodes), "end of the repairs")
    cluster.wait_equal()


class Recognition(unittest.TestCase):
    def restart(self, cluster):
        """Returns whether the node has taken its directory for a copy."""
        node = cluster.nodes[0]
        node.kill()
        node.log.unlink()
        cluster.start()
        ask(cluster, "INCR", "starts")
        return said(node, RECOGNIZED)

    def test_each_way_to_put_a_copy_back(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            for how in PUT_BACK:
                for is_of_last_run in (False, True):
                    with self.subTest(how, is_of_last_run=is_of_last_run):
                        ask(cluster, "SET", "key", "old")
                        copy = take_copy(node)
                        if not is_of_last_run:
                            self.assertFalse(self.restart(cluster))
                        time.sleep(0.05)  # the files' times must differ
                        ask(cluster, "SET", "key", "new")
                        put_back(copy, node, how)
                        self.assertTrue(self.restart(cluster))
                        self.assertEqual(ask(cluster, "GET", "key"), b"old")

    def test_an_original_stays_one(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            for change in ("true", 'mv "$0" "$0.away" && mv "$0.away" "$0"', 'chmod -R g+rw "$0"', "true",
                           f'chown -R {os.getuid()} "$0"', 'cp -al "$0" "$0.links"', 'rm "$0/stamp"', "true"):
                with self.subTest(change):
                    node.kill()
                    time.sleep(0.05)  # the files' times must differ
                    subprocess.run(["sh", "-ec", change, node.directory], check=True)
                    self.assertFalse(self.restart(cluster))


class Elections(unittest.TestCase):
    def test_a_copy_and_a_lagging_node_elect_nobody(self):
        with Cluster(options=FAST_ELECTIONS) as cluster:
            leader, (victim, lagging) = cluster.wait_leader(), cluster.followers()
            copy = take_copy(victim)
            lagging.kill()
            ask(cluster, "SET", "key", "acknowledged")
            leader.kill()
            put_back(copy, victim)
            lagging.start()
            for _ in range(2):  # a crash does not end the repair
                victim.kill()
                victim.start()
                time.sleep(2.5)  # five election timeouts
                self.assertEqual(wait_for(lambda: raft(victim), "an answer")["raft_repairing"], "1")
                self.assertNotIn("leader", (raft(victim)["raft_role"], raft(lagging)["raft_role"]))
            start_and_repair(cluster)
            leader.kill()
            self.assertEqual(ask(cluster, "GET", "key"), b"acknowledged")

    def test_the_newest_of_all_copies_wins(self):
        for size in (2, 3, 5):
            with self.subTest(size), Cluster(size, options=FAST_ELECTIONS) as cluster:
                copies = []
                for node in cluster.nodes:
                    ask(cluster, "INCR", "counter")
                    cluster.wait_equal()
                    copies.append(take_copy(node))
                for node in cluster.nodes:
                    node.kill()
                for copy, node in zip(copies, cluster.nodes):
                    put_back(copy, node)
                start_and_repair(cluster)
                self.assertEqual(ask(cluster, "INCR", "counter"), size + 1)
                self.assertTrue(any(said(node, "elected the most advanced log") for node in cluster.nodes))

    def test_copies_from_several_starts_ago_rejoin_a_running_node(self):
        with Cluster(options=FAST_ELECTIONS) as cluster:
            victims = cluster.wait_leader(), cluster.followers()[0]
            copies = [take_copy(node) for node in victims]
            for node in victims * 2:
                node.kill()
                cluster.start()
            ask(cluster, "SET", "key", "acknowledged")
            cluster.wait_equal()
            for copy, node in zip(copies, victims):
                put_back(copy, node)
            start_and_repair(cluster)
            self.assertEqual(ask(cluster, "GET", "key"), b"acknowledged")

    def test_a_learner_follows_the_voters_back(self):
        with Cluster(options=FAST_ELECTIONS) as cluster:
            learner = cluster.followers()[0]
            voters = [node for node in cluster.nodes if node is not learner]
            with learner.connect() as connection:
                ask(cluster, "CLUSTER", "DEMOTE", connection.ask("CLUSTER", "MYID"))
            ask(cluster, "SET", "key", "kept")
            cluster.wait_equal()
            copies = [take_copy(node) for node in voters]
            for _ in range(20):
                ask(cluster, "SET", "key", "abandoned")
            cluster.wait_equal()
            for node in voters:
                node.kill()
            for copy, node in zip(copies, voters):
                put_back(copy, node)
            for node in voters:
                node.start()
            wait_for(lambda: said(learner, "restored from copies"), "word of the abandoned history")
            wait_for(lambda: said(learner, "it votes and counts"), "end of the repair")
            cluster.wait_equal()
            self.assertEqual(ask(cluster, "GET", "key"), b"kept")

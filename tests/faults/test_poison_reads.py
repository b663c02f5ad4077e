"""Reads that crash the node which runs them, with real processes (docs/operate/poison-commands.md)."""

import os
import signal
import unittest

from cluster import Cluster, Proxied, wait_for
from damage import said
from resp import Connection, command
from faults.supervisor import Supervisor
from test_poison import RECOVERY_BOUND, raft_info


def through_proxy(node, requests):
    with Connection(node.proxy_port, timeout=20) as connection:
        connection.send_raw(b"".join(command(*request) for request in requests))
        return [connection.read() for _ in requests]


def is_refused(replies):
    return any(reply.is_error and reply.value.startswith(b"POISON The same read") for reply in replies)


class PoisonReads(unittest.TestCase):
    def test_the_resend_of_a_proxy_port_is_refused_before_the_leader_restarts(self):
        kinds = [[("GET", "bomb")], [("EVAL", "return 'bomb'", 0)], [("MULTI",), ("GET", "bomb"), ("EXEC",)]]
        with Proxied(3, short_timeout=True) as cluster:
            with cluster.connect() as connection:
                connection.ask("DEBUG", "POISON", "SEGV", "READ", "bomb")
            for requests in kinds:
                cluster.wait_equal()
                leader, follower = cluster.wait_leader(), cluster.followers()[0]
                through_proxy(follower, requests)
                self.assertTrue(is_refused(through_proxy(follower, requests)), requests)
                wait_for(lambda: not leader.alive, "the end of the leader")
                self.assertEqual([node.alive for node in cluster.nodes].count(False), 1)
                self.assertTrue(said(leader, "Running the read"))
                self.assertFalse(through_proxy(follower, [("SET", "key", 1)])[0].is_error)
                leader.start()
                leader.wait_ready()

    def test_a_read_that_gets_its_node_killed_is_refused_at_last(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]

            def refused():
                with node.connect() as connection:
                    return is_refused([connection.call("GET", "bomb")])

            with node.connect() as connection:
                connection.ask("DEBUG", "POISON", "KILL", "READ", "bomb")
            with Supervisor(cluster.nodes) as supervisor:
                wait_for(refused, "the refusal", RECOVERY_BOUND)
            self.assertEqual(supervisor.statuses, {-signal.SIGKILL: 3})

    def test_a_signal_from_outside_does_not_ban_the_running_read(self):
        script = "while redis.call('EXISTS', KEYS[1]) == 0 do end return 1"
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            with node.connect() as connection:
                connection.ask("CONFIG", "SET", "busy-reply-threshold", 1)
            for count, number in enumerate((signal.SIGKILL, signal.SIGABRT), 1):
                with node.connect() as slow:
                    slow.send_raw(command("EVAL_RO", script, 1, "done"))
                    wait_for(lambda count=count: node.log.read_text().count("Slow script") == count, "a slow script")
                    os.kill(node.pid, number)
                wait_for(lambda: not node.alive, "the end of the node")
                node.start()
                cluster.wait_leader()
            self.assertTrue(said(node, "killed during the read 'eval_ro'"))
            self.assertEqual(raft_info(node)["raft_refused_reads"], "0")
            with node.connect() as connection:
                connection.ask("SET", "done", 1)
                self.assertEqual(connection.ask("EVAL_RO", script, 1, "done"), 1)

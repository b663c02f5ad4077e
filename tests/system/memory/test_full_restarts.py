"""A node whose memory is full restarts from its snapshot and its log."""

import subprocess
import unittest

from cluster import wait_for
from memory.machines import ELEMENT, MB, fill, needs_small_process, pipeline, small_cluster
from shards.sharded import ask

LONG_LOG = ("--snapshot-log-bytes", "4gb", "--log-segment-size", "128mb")


@needs_small_process
class Restarts(unittest.TestCase):
    def assert_restarts(self, node):
        digest = ask(node, "DEBUG", "DIGEST")
        node.kill()
        node.start()
        wait_for(lambda: ask(node, "DBSIZE"), "data", 60)  # DEBUG DIGEST does not wait for the end of the log
        self.assertEqual(ask(node, "DEBUG", "DIGEST"), digest)

    def test_snapshots_and_restarts_do_not_copy_large_elements(self):
        """A leaf of a hash table, with all of its elements, is one record of the snapshot."""
        def text(number, megabytes):
            return b"%d" % number + b"e" * megabytes * MB
        kinds = {
            "set": lambda number, size: [("SADD", "k", text(number, size))],
            "hash": lambda number, size: [("HSET", "k", number, text(number, size))],
            "expiring": lambda number, size: [("HSETEX", "k", "EX", 9999, "FIELDS", 1, number, text(number, size))],
            "sorted set": lambda number, size: [("ZADD", "k", number, text(number, size))],
            "key": lambda number, size: [("SET", b"{k}" + text(number, size), 1)],
            "list": lambda number, size: [("RPUSH", "k", text(number, size))],
            "stream": lambda number, size: [("XADD", "k", "*", "field", text(number, size))],
            "array": lambda number, size: [("ARSET", "k", number, text(number, size))],
            "JSON": lambda number, size: [("JSON.SET", "k", "$", "[]", "NX"),
                                          ("JSON.ARRAPPEND", "k", "$", b'"%s"' % text(number, size // 2))],
        }
        for kind, add in kinds.items():
            with self.subTest(kind), small_cluster(sizes=[640]) as (cluster, client):
                for number, size in enumerate([150] + [20] * 8):
                    self.assertEqual([reply for reply in pipeline(client, add(number, size)) if reply.is_error], [])
                fill(client)
                wait_for(lambda: client.ask("DEBUG", "RELOAD"), "snapshot", 60)
                self.assert_restarts(cluster.nodes[0])

    def test_a_restart_does_not_hold_segments_of_the_log(self):
        with small_cluster(*LONG_LOG, sizes=[256]) as (cluster, client):
            keys = fill(client)
            client.ask("DEBUG", "RELOAD")
            for key in keys * 2:
                pipeline(client, [("DEL", key), ("SET", key, ELEMENT)])
            self.assert_restarts(cluster.nodes[0])

    def test_a_restart_replays_a_million_entries(self):
        with small_cluster(*LONG_LOG, sizes=[256]) as (cluster, client):
            node, = cluster.nodes
            fill(client)
            client.ask("DEBUG", "RELOAD")
            subprocess.run(["redis-benchmark", "-p", str(node.port), *"-c 1 -n 990000 DEL k".split()], check=True,
                           capture_output=True)
            self.assert_restarts(node)

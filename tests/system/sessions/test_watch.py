"""EXEC returns nil only if a watched key has changed."""

import contextlib
import itertools
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import Proxied, StandaloneProxy, die_with_parent, wait_for
from resp import Connection
from sessions.failures import KILL, fail_leader, leader_of, wait_until_whole
from shards.routing import Movable, pipeline, plain, transaction
from shards.sharded import ask

LONG = bool(os.environ.get("REDRAFT_LONG"))
UNKNOWN = b"^-EXECABORT .*not known whether a watched key has changed"


def execute(client, key="done"):
    return pipeline(client, transaction(("INCR", key)))[-1]


@contextlib.contextmanager
def unrelated_writes(port):
    words = ["redis-benchmark", "-p", port, "-c", 4, "-P", 200, "-r", 100_000, "-l", "-t", "set", "-q"]
    with subprocess.Popen(map(str, words), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          preexec_fn=die_with_parent) as load:
        try:
            yield
            assert load.poll() is None, "the load has ended early"
        finally:
            load.kill()


class JobQueue(unittest.TestCase):
    """The pattern of arq, which takes nil for "already enqueued"."""

    def enqueue(self, port, count, disturb, spans_shards=False):
        def work():
            with Connection(port, timeout=60) as client:
                while (number := next(numbers)) < count or disturbing:
                    key, queue = f"job:{number}", "queue" if spans_shards else f"{{job:{number}}}queue"
                    self.assertEqual([plain(one) for one in pipeline(client, [("WATCH", key), ("EXISTS", key)])],
                                     [b"OK", 0])
                    replies = pipeline(client, transaction(("PSETEX", key, 600_000, "job"), ("ZADD", queue, 1, key)))
                    self.assertEqual(plain(replies[-1]), [b"OK", 1], key)
        numbers, disturbing = itertools.count(), True
        with unrelated_writes(port), ThreadPoolExecutor(8) as pool:
            workers = [pool.submit(work) for _ in range(8)]
            try:
                disturb()
            finally:
                disturbing = False
            for worker in workers:
                worker.result()

    def test_no_job_is_lost_at_the_main_port(self):
        with Proxied(3, ("--appendfsync", "no")) as cluster:
            self.enqueue(cluster.wait_leader().port, 1500, lambda: None)

    def test_no_job_is_lost_in_crashes(self):
        def crash():
            for _ in range(20 if LONG else 3):
                fail_leader(cluster, cluster.nodes, cluster.nodes[-1], KILL)
                wait_until_whole(cluster.nodes)
        with Proxied(3, ("--appendfsync", "no"), short_timeout=True) as cluster:
            self.enqueue(cluster.nodes[-1].proxy_port, 50_000 if LONG else 1000, crash)

    def test_no_job_is_lost_across_shards(self):
        def crash():
            for group in cluster.groups:
                fail_leader(cluster, group, cluster.groups[0][-1], KILL)
                wait_until_whole(group)
        options = ("--appendfsync", "no", "--leader-spread", "no")
        with Movable(2, 3, options, short_timeout=True, proxy=True) as cluster:
            self.enqueue(cluster.groups[0][-1].proxy_port, 200, crash, spans_shards=True)


class Failover(unittest.TestCase):
    def test_the_next_leader_knows_which_keys_have_changed(self):
        changes = {"untouched": None, "written": ("SET", "written", 2), "deleted": ("DEL", "deleted"),
                   "created": ("SET", "created", 1), "missing": None}
        with Proxied(3, short_timeout=True) as cluster:
            home = cluster.nodes[-1]
            other, *clients = (self.enterContext(Connection(home.proxy_port)) for _ in range(len(changes) + 1))
            other.ask("MSET", "untouched", 1, "written", 1, "deleted", 1)
            for client, key in zip(clients, changes):
                client.ask("WATCH", key)
            # More changes than the history holds: the proxy has been told meanwhile that the keys are unchanged.
            for _ in range(12):
                other.ask("EVAL", "for i = 1, 50000 do redis.call('set', i, i) end", 0)
            for change in filter(None, changes.values()):
                other.ask(*change)
            for _ in range(2):
                fail_leader(cluster, cluster.nodes, home, KILL)
                wait_until_whole(cluster.nodes)
            for client, (key, change) in zip(clients, changes.items()):
                reply = execute(client)
                if change is None:
                    self.assertEqual(len(plain(reply)), 1, key)
                else:
                    self.assertIsNone(plain(reply), key)

    def test_almost_a_mebibyte_of_short_keys_stays_watched(self):
        with Proxied(3, short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy:
            client = self.enterContext(proxy.connect())
            client.ask("WATCH", *(f"key:{number}" for number in range(65_000)))
            cluster.hand_over()
            self.assertEqual(plain(execute(client)), [1])

    def test_a_flush_changes_only_the_keys_that_existed(self):
        with Proxied(3, short_timeout=True) as cluster:
            home = cluster.nodes[-1]
            present, missing = (self.enterContext(Connection(home.proxy_port)) for _ in range(2))
            present.ask("SET", "present", 1)
            present.ask("WATCH", "present")
            missing.ask("WATCH", "missing")
            ask(leader_of(cluster.nodes), "FLUSHALL")
            fail_leader(cluster, cluster.nodes, home, KILL)
            self.assertEqual((plain(execute(present)), plain(execute(missing))), (None, [1]))

    def test_a_moved_key_gives_an_error(self):
        with Movable(2, 1, proxy=True) as cluster, Connection(cluster.nodes[0].proxy_port) as client:
            key = cluster.new_key(0)
            wait_for(lambda: client.ask("WATCH", key), "WATCH")
            cluster.move(key, 1)
            self.assertRegex(execute(client, key).raw, UNKNOWN)
            self.assertEqual(plain(execute(client, key)), [1])

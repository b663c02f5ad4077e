"""Runs an hour of mixed work from clients that connect and disconnect, while the leader changes. Each node's resource
usage must level off."""

import os
import sys
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

from cluster import Cluster, wait_for  # noqa: E402
from mixed_work import Work  # noqa: E402
from resp import Closed, command  # noqa: E402

MINUTES = 60
CLIENTS = 4
BATCHES = 40  # batches before a client reconnects
PAUSE = 0.1  # seconds between two batches, so that the load does not depend on the machine's speed
MEGABYTE = 1 << 20
# Errors from a node that is no longer the leader, or does not know the leader yet.
ELSEWHERE = (b"MOVED", b"CLUSTERDOWN", b"INDOUBT", b"LOADING")
# Errors that depend on the data that the clients happened to leave.
OF_THE_DATA = (b"WRONGTYPE", b"BUSYGROUP", b"NOGROUP", b"ERR no such key", b"ERR value is not an integer",
               b"ERR The XGROUP subcommand requires", b"ERR Function not found", b"ERR index out of range",
               b"ERR hash value is not an integer", b"ERR source and destination objects are the same",
               b"ERR One or more scores can't be converted")


class Client(threading.Thread):
    def __init__(self, cluster, seed):
        super().__init__(daemon=True)
        self.cluster, self.work, self.over = cluster, Work(seed), threading.Event()
        self.done, self.surprises = 0, set()

    def run(self):
        while not self.over.is_set():
            try:
                with self.cluster.connect(protocol=self.work.random.choice([2, 3])) as connection:
                    self.use(connection)
            except (Closed, OSError, TimeoutError):
                self.over.wait(PAUSE)

    def use(self, connection):
        """Uses one connection. Some are closed with a subscription, tracked keys or unread replies."""
        connection.call(*self.work.random.choice([("PING",), ("CLIENT", "TRACKING", "ON"), ("CLIENT", "SETNAME", "s")]))
        for _ in range(BATCHES):
            batch = self.work.batch()
            connection.send_raw(b"".join(command(*words) for words in batch))
            for words in batch:
                if not self.should_stay(words, self.read(connection)):
                    return
            self.done += len(batch)
            if self.over.wait(PAUSE):
                return
        connection.send("SUBSCRIBE", "news")

    @staticmethod
    def read(connection):
        reply = connection.read()
        while reply.kind == b">":
            reply = connection.read()
        return reply

    def should_stay(self, words, reply):
        """Returns whether the client should stay with this node."""
        if not reply.is_error:
            return True
        if reply.value.startswith(ELSEWHERE):
            return False
        if not reply.value.startswith(OF_THE_DATA):
            self.surprises.add((words[0], reply.value[:80]))
        return True


def resource_usage(node):
    """Returns one node's usage of memory, file descriptors and disk."""
    disk = wait_for(lambda: sum(path.stat().st_size for path in Path(node.directory).rglob("*")), "size")
    return {"memory": node.rss(), "descriptors": len(os.listdir(f"/proc/{node.pid}/fd")), "disk": disk}


class Soak(unittest.TestCase):
    @unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "takes an hour")
    def test_resource_usage_levels_off(self):
        options = ["--snapshot-log-bytes", "32mb", "--log-segment-size", "8mb", "--audit-interval", "60"]
        with Cluster(options=options, short_timeout=True) as cluster:
            clients = [Client(cluster, seed) for seed in range(CLIENTS)]
            for client in clients:
                client.start()
            samples = [self.minute(cluster, minute) for minute in range(MINUTES)]
            for client in clients:
                client.over.set()
            for client in clients:
                client.join()
            print(f"    {sum(client.done for client in clients)} commands", flush=True)
            self.assertEqual(set().union(*(client.surprises for client in clients)), set())
            cluster.wait_equal()
        for what, slack in (("memory", 16 * MEGABYTE), ("descriptors", 20), ("disk", 48 * MEGABYTE)):
            for node in range(len(cluster.nodes)):
                peaks = [max(sample[node][what] for sample in part) for part in self.quarters(samples)]
                self.assertLess(peaks[3], 1.1 * max(peaks[1], peaks[2]) + slack, f"{what} of node {node + 1}: {peaks}")

    @staticmethod
    def quarters(samples):
        size = len(samples) // 4
        return [samples[i * size:(i + 1) * size] for i in range(4)]

    @staticmethod
    def minute(cluster, number):
        """Samples for one minute and returns each node's highest values. Every third minute starts with a leadership
        transfer."""
        if number % 3 == 2:
            cluster.hand_over()
        end = time.monotonic() + 60
        seen = []
        while time.monotonic() < end:
            seen.append([resource_usage(node) for node in cluster.nodes])
            time.sleep(5)
        highest = [{what: max(sample[i][what] for sample in seen) for what in seen[0][i]}
                   for i in range(len(cluster.nodes))]
        print(f"    minute {number}: " + "; ".join(
            f"{node['memory'] // MEGABYTE} MB, {node['descriptors']} fd, {node['disk'] // MEGABYTE} MB on disk"
            for node in highest), flush=True)
        return highest

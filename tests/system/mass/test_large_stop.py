"""A node with many keys must stop as fast as one with few, because a service manager kills a process that takes too
long."""

import os
import signal
import unittest

from cluster import Cluster

KEYS = 2_000_000


def user_seconds(node):
    """Returns user CPU time only, without the kernel's time for reclaiming memory. Works for an exited process until it
    is reaped."""
    with open(f"/proc/{node.pid}/stat", encoding="ascii") as file:
        return int(file.read().rsplit(")", 1)[1].split()[11]) / os.sysconf("SC_CLK_TCK")


class LargeStop(unittest.TestCase):
    def test_keys_are_not_freed_one_by_one(self):
        with Cluster(size=1) as cluster:
            node = cluster.wait_leader()
            with node.connect(timeout=120) as connection:
                connection.ask("DEBUG", "POPULATE", KEYS)
                filled = user_seconds(node)
                connection.ask("DEBUG", "RELOAD")
            before = user_seconds(node)
            node.signal(signal.SIGTERM)
            os.waitid(os.P_PID, node.pid, os.WEXITED | os.WNOWAIT)
            stopped = user_seconds(node) - before
            print(f"{KEYS} keys: {filled:.2f} s to make them, {stopped:.2f} s to stop", flush=True)
            self.assertEqual(node.process.wait(30), 0)
            self.assertLess(stopped, filled / 20)

"""Tests order events by pausing a node, so the node must have stopped when `signal` returns."""

import signal
import unittest
from pathlib import Path

from cluster import Cluster


def thread_states(pid):
    return {stat.read_text().rsplit(")", 1)[1].split()[0] for stat in Path(f"/proc/{pid}/task").glob("*/stat")}


class Pause(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Cluster(1)).nodes[0]

    def test_all_threads_of_a_busy_node_have_stopped(self):
        with self.node.connect() as connection:
            for _ in range(100):
                connection.send("SET", "key", "x" * 100_000)
                self.node.signal(signal.SIGSTOP)
                self.assertEqual(thread_states(self.node.pid), {"T"})
                self.node.signal(signal.SIGCONT)
                self.assertEqual(connection.read().value, b"OK")

    def test_a_node_that_is_paused_or_dying_can_be_paused(self):
        for number in (signal.SIGSTOP, signal.SIGSTOP, signal.SIGKILL, signal.SIGSTOP):
            self.node.signal(number)
        self.assertEqual(self.node.process.wait(30), -signal.SIGKILL)

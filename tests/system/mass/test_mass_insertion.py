"""Tests mass insertion as Redis's documentation describes it: redis-cli --pipe at full speed, into three nodes.

Every write must be acknowledged, every node must stay responsive, the leader must not change, and no follower may use
much more memory than the leader.
"""

import os
import re
import subprocess
import tempfile
import threading
import time
import unittest
from contextlib import ExitStack
from pathlib import Path

from cluster import Cluster
from resp import command

LONG = bool(os.environ.get("REDRAFT_LONG"))
SILENCE_MAX = 0.1  # seconds
MEGABYTE = 1 << 20


def commands(count, step=10_000):
    """SETs of 16-byte keys and 100-byte values, as the documentation's generator writes them."""
    value = "v" * 100
    for begin in range(0, count, step):
        yield "".join(f"*3\r\n$3\r\nSET\r\n$16\r\nkey:{i:012}\r\n$100\r\n{value}\r\n"
                      for i in range(begin, min(begin + step, count))).encode()


def insert(node, count):
    """Inserts the keys and returns the end of redis-cli's output. It prints a line per error, so the output goes to a
    file."""
    with tempfile.TemporaryFile() as said:
        with subprocess.Popen(["redis-cli", "-p", str(node.port), "--pipe"], stdin=subprocess.PIPE, stdout=said,
                              stderr=said) as pipe:
            for chunk in commands(count):
                pipe.stdin.write(chunk)
        said.seek(max(0, said.tell() - 1000))
        return said.read().decode(errors="replace")


def stolen():
    """Returns the steal time: seconds in which the host did not run this virtual machine. The kernel charges them to
    the thread that was running."""
    with open("/proc/stat", encoding="ascii") as file:
        return int(file.readline().split()[8]) / os.sysconf("SC_CLK_TCK")


class LoopClock:
    """Measures the CPU seconds of a node's main loop, on both of the threads that can run it."""

    def __init__(self, node):
        threads = [thread for thread, name in node.threads().items() if thread == node.pid or name == "loop"]
        self.files = [open(f"/proc/{node.pid}/task/{thread}/schedstat", encoding="ascii") for thread in threads]

    def read(self):
        return sum(int(os.pread(file.fileno(), 100, 0).split()[0]) for file in self.files) / 1e9

    def close(self):
        for file in self.files:
            file.close()


class Pinger(threading.Thread):
    """Measures the CPU time that a node uses before it answers a PING. Time spent waiting for a CPU depends on the
    machine and is not counted."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.clock = node, LoopClock(node)
        self.computed, self.waited, self.over = [], [], threading.Event()

    def run(self):
        with self.node.connect(timeout=120) as connection:
            while not self.over.wait(0.002):
                begin, lost, computed = time.monotonic(), stolen(), self.clock.read()
                connection.ask("PING")
                self.waited.append(time.monotonic() - begin)
                self.computed.append(max(0, self.clock.read() - computed - (stolen() - lost)))

    def finish(self):
        self.over.set()
        self.join()
        self.clock.close()
        self.waited.sort()
        self.computed.sort()

    def __str__(self):
        def figures(values):
            return " ".join(f"{name} {values[int(len(values) * part)] * 1000:.1f}"
                            for name, part in (("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999))) + \
                f" max {values[-1] * 1000:.1f} ms"
        return (f"port {self.node.port}: {len(self.waited)} PINGs, waited {figures(self.waited)}; "
                f"computed {figures(self.computed)}; peak {peak_memory(self.node) // MEGABYTE} MB")


def peak_memory(node):
    status = Path(f"/proc/{node.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) * 1024


class MassInsertion(unittest.TestCase):
    def insert(self, count, options, slack):
        with Cluster(options=options, short_timeout=True) as cluster:
            before = cluster.term_and_leader()
            leader = cluster.wait_leader()
            pingers = [Pinger(node) for node in cluster.nodes]
            for pinger in pingers:
                pinger.start()
            begin = time.monotonic()
            output = insert(leader, count)
            took = time.monotonic() - begin
            for pinger in pingers:
                pinger.finish()
            report = "\n".join([f"{count} SETs in {took:.1f} s", *map(str, pingers)])
            print(report, flush=True)
            self.assertIn(f"errors: 0, replies: {count}", output, report)
            self.assertEqual(cluster.term_and_leader(), before, report)
            for pinger in pingers:
                self.assertLess(pinger.computed[int(len(pinger.computed) * 0.999)], SILENCE_MAX, report)
            for node in cluster.nodes:
                self.assertLess(peak_memory(node), 1.1 * peak_memory(leader) + slack, report)
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("DBSIZE"), count)

    def test_with_small_bounds(self):
        """Small limits are reached at once, where the defaults would need millions of keys."""
        self.insert(200_000, ["--client-memory-max", "1mb", "--snapshot-log-bytes", "8mb"], 64 * MEGABYTE)

    def test_a_log_far_smaller_than_the_data_is_said_once(self):
        """Fills the 32 MB log five times by overwriting one key, and then eight times with new keys."""
        with Cluster(size=1, options=["--snapshot-log-bytes", "32mb", "--snapshot-tail-bytes", "0"]) as cluster:
            node = cluster.wait_leader()
            with node.connect(timeout=120) as connection:
                for keys, count in ((["same"] * 1600, 0), (range(2560), 1)):
                    for key in keys:
                        connection.ask("SET", key, "v" * 100_000)
                    self.assertEqual(node.log.read_text().count("raise snapshot-log-bytes"), count)

    def test_slow_scripts(self):
        """An entry is applied as a whole, and a thousand scripts of one millisecond each would fit into one."""
        flood = command("EVAL", "for i = 1, 100000 do end return redis.call('INCR', KEYS[1])", 1, "n") * 10
        with Cluster(short_timeout=True) as cluster, ExitStack() as stack:
            pinger = Pinger(cluster.wait_leader())
            pinger.start()
            clients = [stack.enter_context(cluster.connect(timeout=120)) for _ in range(200)]
            for client in clients:
                client.send_raw(flood)
            counts = sorted(int(client.read().value) for client in clients for _ in range(10))
            pinger.finish()
            print(pinger, flush=True)
            self.assertEqual(counts, list(range(1, 2001)))
            self.assertLess(pinger.computed[-1], SILENCE_MAX, str(pinger))

    @unittest.skipUnless(LONG, "takes minutes")
    def test_ten_million_keys(self):
        self.insert(10_000_000, [], 0)

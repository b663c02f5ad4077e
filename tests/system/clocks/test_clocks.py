"""Tests TTLs on real nodes while clocks are wrong and processes pause. A key must live as long as its client asked."""

import mmap
import os
import signal
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cluster import Cluster, wait_for

HERE = Path(__file__).resolve().parent
LONG = bool(os.environ.get("REDRAFT_LONG"))
DAY_S = 86400


class WallShift:
    """Shifts the wall clock of every server started with `environment` by the number of seconds passed to `set`."""

    def __init__(self):
        self.directory = tempfile.TemporaryDirectory(prefix="wall-shift-")
        self.library = Path(self.directory.name) / "wall_shift.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", self.library, HERE / "wall_shift.c", "-ldl"], check=True)
        self.path = Path(self.directory.name) / "shift"
        self.path.write_bytes(bytes(8))
        with open(self.path, "r+b") as file:
            self.map = mmap.mmap(file.fileno(), 8)

    @property
    def environment(self):
        return {"LD_PRELOAD": str(self.library), "WALL_SHIFT": str(self.path)}

    def set(self, seconds):
        self.map[0:8] = struct.pack("=q", round(seconds * 1000))

    def close(self):
        self.map.close()
        self.directory.cleanup()


def life(cluster, key, bound):
    """Returns the seconds from now until the key has expired."""
    begin = time.monotonic()
    with cluster.connect() as connection:
        wait_for(lambda: connection.ask("EXISTS", key) == 0, f"end of {key}", bound)
    return time.monotonic() - begin


class Pauses(unittest.TestCase):
    def test_a_paused_follower_does_not_shorten_ttls_as_leader(self):
        stop = 30 if LONG else 6
        with Cluster(short_timeout=True) as cluster:
            node = cluster.followers()[0]
            node.signal(signal.SIGSTOP)
            time.sleep(stop)
            node.signal(signal.SIGCONT)
            with cluster.connect() as connection:
                begin = time.monotonic()
                connection.ask("SET", "k", "v", "EX", stop - 1)
            cluster.hand_over(node)
            life(cluster, "k", 2 * stop)
            self.assertGreater(time.monotonic() - begin, stop - 1.5)


class WallClocks(unittest.TestCase):
    def setUp(self):
        self.shift = WallShift()
        self.addCleanup(self.shift.close)

    def cluster(self):
        return Cluster(environments=[self.shift.environment] * 3, short_timeout=True)

    def check(self, cluster):
        """Checks that absolute expiry times are interpreted correctly once the wall clocks are right again."""
        def means_a_minute():
            with cluster.connect() as connection:
                connection.ask("SET", "probe", "v", "EXAT", int(time.time()) + 60)
                left = connection.ask("PTTL", "probe")
            return 50_000 < left <= 61_500
        wait_for(means_a_minute, "deadline that means what it says", 20, 0.2)
        deadline = int(time.time()) + 60
        with cluster.connect() as connection:
            connection.ask("SET", "k", "v", "EXAT", deadline)
            self.assertEqual(connection.ask("EXPIRETIME", "k"), deadline)
            self.assertEqual(connection.ask("PEXPIRETIME", "k"), deadline * 1000)
            said = int(connection.ask("EVAL", "return redis.call('TIME')[1]", 0))
            self.assertAlmostEqual(said, time.time(), delta=5)
            ids = [connection.ask("XADD", "s", "*", "f", "v") for _ in range(3)]
            self.assertAlmostEqual(int(ids[0].split(b"-")[0]) / 1000, time.time(), delta=5)
            parts = [tuple(map(int, one.split(b"-"))) for one in ids]
            self.assertEqual(parts, sorted(set(parts)))
            connection.ask("SET", "short", "v", "PXAT", int(time.time() * 1000) + 5000)
        self.assertAlmostEqual(life(cluster, "short", 30), 5, delta=4)
        cluster.wait_equal()

    def test_all_clocks_a_day_ahead_for_two_seconds(self):
        with self.cluster() as cluster:
            with cluster.connect() as connection:
                connection.ask("SET", "old", "v", "EX", 3600)
            self.shift.set(DAY_S)
            time.sleep(2)
            cluster.hand_over()
            self.shift.set(0)
            self.check(cluster)
            with cluster.connect() as connection:
                self.assertGreater(connection.ask("TTL", "old"), 3500)

    def test_all_clocks_a_day_ahead_for_a_long_time(self):
        with self.cluster() as cluster:
            self.shift.set(DAY_S)
            time.sleep(8)
            self.shift.set(0)
            self.check(cluster)

    def test_a_small_correction_gives_no_lock_to_two_clients(self):
        def lag_ms():
            """Returns how much later than its PXAT a key expires. The least and the most differ by the round trip."""
            with cluster.connect() as connection:
                before = time.time_ns() // 1_000_000
                connection.ask("SET", "lock", "x", "PXAT", before + 60_000)
                left = connection.ask("PTTL", "lock")
                return left - 60_000, left - 60_000 + time.time_ns() // 1_000_000 - before

        def is_on_time():
            least, most = lag_ms()
            return least >= -100 and most <= 250
        for seconds in (2.5, -2.5, 0.4):
            self.shift.set(seconds)
            with self.subTest(seconds), self.cluster() as cluster:
                self.assertFalse(is_on_time())
                self.shift.set(0)
                wait_for(is_on_time, "expiry time that follows the correction", 30, 0.2)
                cluster.hand_over()
                wait_for(is_on_time, "right expiry time at the next leader")

    def test_bootstrapped_an_hour_ahead(self):
        self.shift.set(3600)
        with self.cluster() as cluster:
            self.shift.set(0)
            self.check(cluster)
            for node in cluster.nodes:
                node.kill()
            cluster.start()
            self.check(cluster)


if __name__ == "__main__":
    unittest.main()

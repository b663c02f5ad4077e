"""Compares redraft with redis-server at the network edge, using seeded clients that behave as real ones do.

Each seed gives a few clients whose steps are interleaved. As far as a client reads, redraft must give the replies that
redis-server gives to the same commands from a well-behaved client. The data must be equal afterwards, which means that
every complete command has run. With odd seeds the node uses `io-threads`. A failure names its seed; to repeat it, run:

    REDRAFT_SEED=n redis-compat/run --only seeds edge
"""

import os
import random
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))

import misbehaving  # noqa: E402
from cluster import SANITIZED, THREADS, Proxied, RedisServer  # noqa: E402
from resp import command  # noqa: E402

LONG = bool(os.environ.get("REDRAFT_LONG"))
SEED = os.environ.get("REDRAFT_SEED")
SEEDS = range(int(SEED), int(SEED) + 1) if SEED else range(5000 if LONG else 50 if SANITIZED else 150)


def setUpModule():
    global oracle, clusters, paths, directory
    directory = tempfile.TemporaryDirectory()
    paths = [os.path.join(directory.name, name) for name in ("socket", "threads")]
    oracle = RedisServer()
    clusters = [Proxied(1, ["--unixsocket", path, *options]) for path, options in zip(paths, ((), THREADS))]
    for server in (oracle, *clusters):
        server.__enter__()


def tearDownModule():
    for server in (oracle, *clusters):
        server.__exit__(None)
    directory.cleanup()


class Edge(unittest.TestCase):
    seeds = SEEDS

    def address_for(self, script):
        return self.path if script.unix else (self.node.host, self.node.port)

    def setUp(self):
        self.pids = [cluster.nodes[0].pid for cluster in clusters]

    def tearDown(self):
        self.assertTrue(all(cluster.nodes[0].alive for cluster in clusters), "a node has ended")
        self.assertEqual([cluster.nodes[0].pid for cluster in clusters], self.pids)

    def play(self, seed):
        """Plays one seed and returns a list of error messages."""
        self.node, self.path = clusters[seed % 2].nodes[0], paths[seed % 2]
        rng = random.Random(seed)
        scripts = [misbehaving.script(rng, f"{seed}:{number}") for number in range(rng.choice((1, 1, 2, 5)))]
        moving, staying, wrong = [], [], []
        for script in scripts:
            expected = misbehaving.expected_replies(oracle.port, script)
            moving.append((script, misbehaving.play(self.address_for(script), script, expected)))
        while moving:
            script, steps = one = rng.choice(moving)
            try:
                found = next(steps, misbehaving.STAYS)
            except OSError as error:
                found = repr(error)
            if found == misbehaving.CONTINUES:
                continue
            moving.remove(one)
            staying.append(steps)
            if found != misbehaving.STAYS:
                wrong.append(f"{script}: {found}")
        wrong += self.differences(scripts)
        for steps in staying:
            steps.close()
        return wrong

    def differences(self, scripts):
        """Returns the differences between the two servers' data, after all commands have had time to run."""
        read_backs = b"".join(command(*words) for script in scripts for words in script.read_backs)
        with oracle.connect() as connection:
            connection.send_raw(read_backs + command("ECHO", misbehaving.TOKEN))
            expected = misbehaving.read_until(connection.socket, misbehaving.TOKEN + b"\r\n")
        with self.node.connect() as connection:
            deadline = time.monotonic() + misbehaving.TIMEOUT
            while True:
                connection.send_raw(read_backs + command("ECHO", misbehaving.TOKEN))
                got = misbehaving.read_until(connection.socket, misbehaving.TOKEN + b"\r\n")
                if got == expected:
                    return []
                if time.monotonic() > deadline:
                    return [f"the data differ after {[str(script) for script in scripts]}: "
                            + misbehaving.difference(got, expected)]
                time.sleep(0.002)

    def test_seeds(self):
        for seed in self.seeds:
            with self.subTest(seed=seed):
                try:
                    wrong = self.play(seed)
                except OSError as error:
                    wrong = [repr(error)]
                if wrong or not self.node.alive:
                    self.fail("\n".join([f"REDRAFT_SEED={seed}", *wrong, self.node.log_tail(10)]))
            if not self.node.alive:
                return


class ProxyPort(Edge):
    """Runs the same tests through the proxy port."""

    seeds = SEEDS[::3]

    def address_for(self, script):
        return self.node.host, self.node.proxy_port

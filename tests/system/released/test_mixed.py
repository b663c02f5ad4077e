"""Runs random commands of all types on a cluster of two versions, with each node as the leader in turn. The nodes'
digests must be equal.

The test takes ten minutes with --long; otherwise each node is the leader once.
"""

import itertools
import os
import random
import tempfile
import time
import unittest
from pathlib import Path

from cluster import SERVER, Cluster
from durability.test_same_everywhere import FUNCTIONS, chance
from fuzz import payloads
from fuzz_grammar import FAMILIES, Generator
from load import Load
from released.test_released import FLOOR, PREVIOUS, level_of, setUpModule, unpack_server  # noqa: F401
from resp import command

SECONDS = 600 if os.environ.get("REDRAFT_LONG") else 0
BATCH, BATCHES = 50, 20


class Mixed(unittest.TestCase):
    def play(self, cluster, rng):
        """Sends random commands to the current leader. Returns how many were answered without an error."""
        good = 0
        with cluster.connect(timeout=60) as leader:
            leader.ask("FUNCTION", "LOAD", "REPLACE", FUNCTIONS)
            for _ in range(BATCHES):
                batch = [chance(rng) if rng.random() < 0.3 else self.generator.command() for _ in range(BATCH)]
                leader.send_raw(b"".join(command(*words) for words in batch))
                good += sum(not leader.read().is_error for _ in batch)
        return good

    def mix(self, cluster):
        rng, rounds, good, writes, begin = random.Random(1), 0, 0, 0, time.monotonic()
        with cluster.connect() as leader:
            self.generator = Generator(rng, FAMILIES, payloads(leader))
        for node in itertools.cycle(cluster.nodes):
            cluster.hand_over(node)
            with Load(cluster, 4) as load:
                good += self.play(cluster, rng)
            writes += sum(len(writer.writes) for writer in load.writers)
            cluster.wait_equal()
            rounds += 1
            if rounds >= len(cluster.nodes) and time.monotonic() - begin >= SECONDS:
                break
        self.assertEqual(level_of(cluster.wait_leader()), FLOOR)
        print(f"  {time.monotonic() - begin:.0f} s, {rounds} turns of leadership, {good} random commands and {writes} "
              "writes beside them: equal digests after each turn", flush=True)

    def test_two_versions_under_load_have_equal_digests(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="mixed-")))
        cluster = Cluster(server=unpack_server(PREVIOUS, directory), short_timeout=True)
        cluster.nodes[0].command[0] = str(SERVER)
        with cluster:
            self.mix(cluster)

    def test_a_log_that_uses_more_databases_than_at_bootstrap(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="mixed-")))
        with Cluster(1, server=unpack_server("76a1af7", directory)) as cluster:
            node, = cluster.nodes
            node.command += ["--databases", "32"]
            steps = ((node.command[0], ("SET", "k", "v"), b"OK"), (str(SERVER), ("GET", "k"), b"v"))
            for server, words, reply in steps:
                node.kill()
                node.command[0] = server
                cluster.start()
                with cluster.connect() as connection:
                    for queued in (("MULTI",), ("SELECT", 20), words):  # only a queued SELECT accepted it
                        connection.ask(*queued)
                    self.assertEqual(connection.ask("EXEC"), [b"OK", reply])


if __name__ == "__main__":
    unittest.main()

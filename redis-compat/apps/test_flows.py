"""BullMQ's FlowProducer, whose transactions have scripts for several shards."""

import os
import subprocess
import unittest
from pathlib import Path

from npm import install
from shards.sharded import Sharded

HERE = Path(__file__).resolve().parent


class Flows(unittest.TestCase):
    def test_flows_are_added_whole_or_refused(self):
        install(HERE)
        with Sharded(3, 1, ("--appendfsync", "no"), proxy=True) as cluster:
            environment = {**os.environ, "REDRAFT_PORTS": str(cluster.nodes[0].proxy_port), "PLAIN_CLIENTS": "1"}
            done = subprocess.run(["node", "bullmq-flows.mjs"], env=environment, cwd=HERE, stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
            self.assertEqual(done.returncode, 0, done.stdout[-4000:])

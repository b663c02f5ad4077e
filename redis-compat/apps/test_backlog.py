"""BullMQ with a million jobs, through a standalone proxy and with default settings."""

import os
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster, StandaloneProxy
from npm import install

HERE = Path(__file__).resolve().parent


class Backlog(unittest.TestCase):
    def test_bullmq_promotes_drains_and_trims_without_an_election(self):
        install(HERE)
        with Cluster(short_timeout=True) as cluster, StandaloneProxy(cluster.nodes) as proxy:
            before = cluster.term_and_leader()
            environment = {**os.environ, "REDRAFT_PORTS": str(proxy.port), "PLAIN_CLIENTS": "1", "JOBS": "1000000"}
            subprocess.run(["node", "bullmq-backlog.mjs"], env=environment, cwd=HERE, stdin=subprocess.DEVNULL,
                           timeout=500, check=True)
            cluster.wait_equal(90)
            self.assertEqual(cluster.term_and_leader(), before)

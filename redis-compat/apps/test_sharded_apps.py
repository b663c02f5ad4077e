"""Applications with plain clients on the proxy port of three shards, while slots move and leaders are killed. None may
lose a job. The suite runs only with --long."""

import itertools
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from cluster import SLOWDOWN, free_ports, wait_for
from npm import install
from shards.routing import Movable
from shards.sharded import ask

HERE = Path(__file__).resolve().parent


@unittest.skipUnless(os.environ.get("REDRAFT_LONG"), "it takes minutes")
class ShardedApps(unittest.TestCase):
    def setUp(self):
        options = ("--election-timeout", 1000 * SLOWDOWN, "--leader-priority", 1)
        self.cluster = self.enterContext(Movable(3, 3, options))
        self.proxy_port, = free_ports(1)
        self.node = self.cluster.add_lasting_proxy(self.proxy_port)

    def disturb(self, position):
        """Moves all slots away from a shard, and kills its leader meanwhile."""
        cluster, name = self.cluster, self.cluster.name(position)
        wait_for(lambda: ask(cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", name, 0), "rebalance")
        cluster.spare(self.node)
        cluster.fail_leader(cluster.groups[position])
        cluster.wait_until_moved()

    def has_keys(self):
        return any(b"keys=" in ask(node, "INFO", "keyspace") for node in self.cluster.leaders())

    def run_app(self, *command, jobs):
        environment = {**os.environ, "REDRAFT_PORTS": str(self.proxy_port), "PLAIN_CLIENTS": "1", "JOBS": str(jobs)}
        output = Path(self.enterContext(tempfile.TemporaryDirectory())) / "output"
        with open(output, "wb") as file:
            app = subprocess.Popen(["timeout", "300", *command], env=environment, cwd=HERE, stdin=subprocess.PIPE,
                                   stdout=file, stderr=file)
        self.addCleanup(app.wait)
        self.addCleanup(app.terminate)
        wait_for(lambda: app.poll() is not None or self.has_keys(), "first key", 60)
        for number in itertools.count():
            if app.poll() is not None or (number >= 3 and b"half\n" in output.read_bytes()):
                break
            self.disturb(number % 3)
        app.stdin.close()  # the application now checks its results
        self.assertEqual(app.wait(), 0, output.read_text(errors="replace")[-4000:])

    def test_bullmq(self):
        install(HERE)
        self.run_app("node", "bullmq.mjs", jobs=1000)

    def test_celery(self):
        self.run_app(sys.executable, "celery_app.py", jobs=300)

    def test_rq(self):
        self.run_app(sys.executable, "rq_app.py", jobs=200)

    def test_django_redis(self):
        self.run_app(sys.executable, "django_app.py", jobs=1500)

    def test_sidekiq(self):
        self.run_app("ruby", "sidekiq_app.rb", jobs=1000)

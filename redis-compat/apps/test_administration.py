"""The administrative calls of the job queues and of Django's cache, at the proxy port of three shards."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

from npm import install
from resp import Connection
from shards.sharded import Sharded

HERE = Path(__file__).resolve().parent


class Administration(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.port = cls.enterClassContext(Sharded(3, 1, ("--appendfsync", "no"), proxy=True)).nodes[1].proxy_port

    def run_calls(self, *command):
        with Connection(self.port) as connection:
            connection.ask("FLUSHALL")
        environment = {**os.environ, "REDRAFT_PORTS": str(self.port), "PLAIN_CLIENTS": "1"}
        done = subprocess.run(command, env=environment, cwd=HERE, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stdout[-4000:])

    def test_rq(self):
        self.run_calls(sys.executable, "administration.py", "rq")

    def test_celery(self):
        self.run_calls(sys.executable, "administration.py", "celery")

    def test_django(self):
        self.run_calls(sys.executable, "administration.py", "django")

    def test_sidekiq(self):
        self.run_calls("ruby", "sidekiq_administration.rb")

    def test_bullmq(self):
        install(HERE)
        self.run_calls("node", "bullmq-administration.mjs")

"""LangGraph, LangChain, Redis OM and node-redis, unchanged, in RESP2 and RESP3: at a leader, at a proxy port and on
three shards. Each must find all of its data after the leaders are killed."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from cluster import SLOWDOWN
from npm import install
from shards.sharded import Sharded

HERE = Path(__file__).resolve().parent
APPLICATIONS = ("langgraph", "langchain", "redis-om", "node-redis")
TIME_LIMIT = ("timeout", str(200 * SLOWDOWN))


def setUpModule():
    install(HERE)


class Applications(unittest.TestCase):
    def start(self, shards):
        self.cluster = self.enterContext(Sharded(shards, 3, ("--election-timeout", 1000 * SLOWDOWN), proxy=True))

    def leader(self):
        return self.cluster.leader(self.cluster.groups[0])

    def follower(self):
        leader = self.leader()
        return next(node for node in self.cluster.groups[0] if node is not leader)

    def kill_leaders(self):
        leaders = self.cluster.leaders()
        for leader in leaders:
            leader.kill()
        for group, leader in zip(self.cluster.groups, leaders):
            self.cluster.leader([node for node in group if node is not leader])
            leader.start()
            leader.wait_ready(60)
        self.cluster.wait_agreed()

    def run_applications(self, server, names=APPLICATIONS):
        """`server` returns the address for common.mjs, before and after the failover."""
        with subprocess.Popen([*TIME_LIMIT, "node", "main.mjs", server(), *names], cwd=HERE, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            first = process.stdout.readline()
            if first == "written\n":
                self.kill_leaders()
                process.stdin.write(server())
            process.stdin.close()
            output = first + process.stdout.read()
        self.assertEqual((process.returncode, first), (0, "written\n"), output[-4000:])

    def run_conformance_suite(self, port):
        report = Path(self.enterContext(tempfile.TemporaryDirectory())) / "report.json"
        done = subprocess.run([*TIME_LIMIT, "node_modules/.bin/vitest", "run", "--globals", "--testTimeout=60000",
                               "--hookTimeout=60000", "--reporter=json", f"--outputFile={report}"], cwd=HERE,
                              env={**os.environ, "REDRAFT_SERVER_PORT": str(port)}, capture_output=True, text=True)
        self.assertTrue(report.exists(), done.stdout + done.stderr)
        results = json.loads(report.read_text())
        failures = [(test["fullName"], test["failureMessages"][0][:600]) for file in results["testResults"]
                    for test in file["assertionResults"] if test["status"] == "failed"]
        self.assertEqual((done.returncode, failures[:5]), (0, []), f"{len(failures)} failures; {done.stderr}")
        self.assertGreater(results["numPassedTests"], 1400)

    def test_at_the_leader(self):
        self.start(1)
        self.run_conformance_suite(self.leader().port)
        self.run_applications(lambda: str(self.leader().port))

    def test_at_a_proxy_port(self):
        self.start(1)
        port = self.follower().proxy_port
        self.run_conformance_suite(port)
        self.run_applications(lambda: str(port))

    def test_at_a_proxy_port_of_three_shards(self):
        self.start(3)
        port = self.follower().proxy_port
        self.run_conformance_suite(port)
        self.run_applications(lambda: str(port))

    def test_with_a_cluster_client_on_three_shards(self):
        """The other libraries need KEYS or MULTI over all keys, which a cluster client does not offer."""
        self.start(3)
        self.run_applications(lambda: f"cluster:{self.follower().port}", ["node-redis"])

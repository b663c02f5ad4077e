"""Runs the Node.js scripts of this directory against three nodes; each of their cases is one of ours."""

import os
import re
import subprocess
import unittest
from pathlib import Path

from cluster import Cluster
from npm import install

HERE = Path(__file__).resolve().parent


class Node(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        install()
        cls.cluster = Cluster()
        cls.cluster.__enter__()

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None)

    def run_case(self, script, name):
        self.cluster.wait_leader()
        ports = ",".join(str(node.port) for node in self.cluster.nodes)
        done = subprocess.run(["node", f"--test-name-pattern=^{re.escape(name)}$", str(script)], timeout=90,
                              env={**os.environ, "REDRAFT_PORTS": ports}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 0, done.stdout.decode(errors="replace")[-4000:])


class Maintenance(unittest.TestCase):
    def test_node_redis_goes_where_it_is_told(self):
        """Its node ends, and no write is lost or done twice."""
        install()
        with Cluster(options=["--cluster-enabled", "no"]) as cluster:
            old = cluster.wait_leader()
            client = subprocess.Popen(["node", HERE / "maintenance.mjs", str(old.port)], stdout=subprocess.PIPE,
                                      stderr=subprocess.DEVNULL, text=True)
            self.addCleanup(client.stdout.close)
            self.addCleanup(client.wait)
            self.addCleanup(client.kill)
            said = [client.stdout.readline().split() for _ in range(100)]
            self.assertEqual(old.stop(), 0)
            new = str(cluster.wait_leader().port)
            while len(said) < 100_000 and said[-1][-1:] != [new]:
                said.append(client.stdout.readline().split())
            self.assertEqual([[str(i + 1), port] for i, (_, port) in enumerate(said)], said)
            self.assertEqual(said[-1][1], new)


class Restarts(unittest.TestCase):
    def test_ioredis_waits_for_a_node_that_loads(self):
        install()
        with Cluster(1, ["--leaderless-wait", "60000"]) as cluster:
            node = cluster.nodes[0]
            with node.connect(timeout=60) as connection:
                connection.ask("SET", "takes long to load", "v" * (16 << 20))
                connection.ask("CONFIG", "SET", "requirepass", "secret")
            node.kill()
            with subprocess.Popen(["timeout", "90", "node", HERE / "restarts.mjs", str(node.port)], text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
                for key in "abc":
                    node.kill()
                    print(key, file=client.stdin, flush=True)
                    self.assertEqual(client.stdout.readline(), "ready\n")
                    node.start()
                    self.assertEqual(client.stdout.readline(), "OK\n")
            with node.connect() as connection:
                connection.ask("AUTH", "secret")
                connection.ask("SELECT", 3)
                self.assertEqual(connection.ask("EXISTS", *"abc"), 3)


for script in sorted(HERE.glob("*.test.mjs")):
    for name in re.findall(r"^test\('([^']+)'", script.read_text(), re.M):
        case = re.sub(r"\W+", "_", f"test_{script.stem[:-5]}_{name}")
        setattr(Node, case, lambda self, script=script, name=name: self.run_case(script, name))

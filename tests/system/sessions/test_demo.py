"""`./quickstart demo`, in a copy of the scripts that builds nothing and in a network namespace for its fixed ports."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from bench import namespaces
from cluster import ROOT, SERVER, Cluster, wait_for
from resp import Connection

PORTS = (7001, 7002, 7003)


class Demo(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not namespaces.isolate():
            raise unittest.SkipTest("a network namespace needs root")
        root = cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=Cluster.parent_directory)))
        for folder in ("build/release", "cmake", "packaging"):
            (root / folder).mkdir(parents=True)
        shutil.copy(ROOT / "quickstart", root)
        shutil.copy(SERVER, root / "build/release/redraft-server")  # quickstart knows its nodes by this path
        script = (ROOT / "packaging/demo.bash").read_text()
        (root / "packaging/demo.bash").write_text(script)
        (root / "cmake/packages.txt").touch()
        (root / "cmake/build").symlink_to(shutil.which("true"))
        cls.addClassCleanup(cls.quickstart, "stop")
        cls.started = cls.quickstart()
        assert cls.started.returncode == 0, cls.started.stdout

    @classmethod
    def quickstart(cls, *words):
        return subprocess.run([cls.root / "quickstart", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=300)

    def start_demo(self, *words):
        # A shell ignores SIGINT for its background jobs, and the demo would inherit that.
        command = ["env", "--default-signal=INT", self.root / "quickstart", "demo", *words]
        demo = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                                  start_new_session=True))
        self.addCleanup(demo.terminate)
        return demo

    def pid(self, port):
        return (self.root / f"cluster/{port}/pid").read_text()

    def ask(self, port, *words):
        with Connection(port) as connection:
            return connection.ask(*words)

    def assert_nothing_is_left(self):
        self.assertEqual([self.ask(port, "PING") for port in PORTS], [b"PONG"] * 3)
        self.assertEqual(self.ask(7000, "KEYS", "*"), [b"quickstart"])

    def test_the_proxy_is_offered_first(self):
        self.assertRegex(self.started.stdout, r"Paste:\n  redis-cli -p 7000 .*\n  \./quickstart demo ")
        self.assertEqual(self.ask(9003, "GET", "quickstart"), b"works")

    def test_no_client_notices_a_fault(self):
        pid = self.pid(7000)
        done = self.quickstart("demo", "--crashes", "3")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual(re.findall(r"^(\w+).* port (\d+), clients paused for \d+ ms", done.stdout, re.MULTILINE),
                         [*(("crash", str(port)) for port in PORTS), ("hang", "7001"),
                          *(("restart", str(port)) for port in PORTS)])
        self.assertRegex(done.stdout, r"counter: ([1-9]\d*) increments acknowledged, \1 stored\n"
                                      r"queue: +([1-9]\d*) jobs acknowledged, \2 received, 0 lost, 0 received twice\n"
                                      r"errors: +0\n")
        self.assertEqual(self.pid(7000), pid)
        self.assert_nothing_is_left()

    def test_a_wrong_count_fails_the_demo(self):
        demo = self.start_demo("--crashes", "1")
        counter, = wait_for(lambda: self.ask(9003, "KEYS", "quickstart-demo:*:counter"), "counter")
        self.ask(9003, "INCRBY", counter, 1_000_000)
        output, _ = demo.communicate(timeout=300)
        self.assertEqual(demo.returncode, 1, output)
        self.assertRegex(output, r"counter: \d{1,6} increments acknowledged, 1\d{6} stored")
        self.assert_nothing_is_left()

    def test_ctrl_c_while_a_node_is_down(self):
        connections = [self.enterContext(Connection(port)) for port in PORTS]
        demo = self.start_demo()

        def a_node_is_down():
            with contextlib.suppress(Exception):
                return not all(connection.call("PING") for connection in connections)
            return True
        wait_for(a_node_is_down, "crash", 60)
        os.killpg(demo.pid, signal.SIGINT)
        output, _ = demo.communicate(timeout=300)
        self.assertEqual(demo.returncode, 130, output)
        self.assert_nothing_is_left()

    def test_shards_are_refused(self):
        (self.root / "cluster/7004").mkdir()
        self.addCleanup((self.root / "cluster/7004").rmdir)
        done = self.quickstart("demo")
        self.assertEqual(done.returncode, 1)
        self.assertIn("the demo needs the three nodes of one shard, and ./cluster has 2 shards", done.stdout)

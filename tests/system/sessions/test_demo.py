"""`./quickstart demo`, in a copy of the scripts that builds nothing and in a network namespace for its fixed ports."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from bench import namespaces
from cluster import ROOT, SERVER, Cluster, wait_for
from manual import pages
from resp import Connection

PORTS = (7001, 7002, 7003)
REDIS_PORTS = (7201, 7202, 7203, 7301, 7302, 7303)


class Quickstart(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not namespaces.isolate():
            raise unittest.SkipTest("a network namespace needs root")
        root = cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=Cluster.parent_directory)))
        for folder in ("build/release", "cmake", "packaging"):
            (root / folder).mkdir(parents=True)
        shutil.copy(ROOT / "quickstart", root)
        shutil.copy(SERVER, root / "build/release/redraft-server")  # quickstart knows its nodes by this path
        for script in ("packaging/demo.bash", "packaging/demo_compare.bash"):
            shutil.copy(ROOT / script, root / script)
        (root / "cmake/packages.txt").touch()
        for script in ("cmake/build", "cmake/toolchain"):
            (root / script).symlink_to(shutil.which("true"))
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


class Rebuilt(Quickstart):
    def test_the_nodes_are_recognized_after_the_linker_has_replaced_their_program(self):
        server = self.root / "build/release/redraft-server"
        for port in (7000, *PORTS):
            self.addCleanup(self.end, os.pidfd_open(int(self.pid(port))))
        server.rename(server.with_name(".mold-abcdef")).unlink()
        shutil.copy(SERVER, server)
        again = self.quickstart()
        self.assertEqual(again.returncode, 0, again.stdout)
        self.assertEqual(self.quickstart("stop").stdout.count("stopping"), 4)

    def end(self, pidfd):
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(pidfd, signal.SIGKILL)
        os.close(pidfd)


class Demo(Quickstart):
    def test_the_client_code_of_the_readme(self):
        code = pages.find("README.md", "import redis")
        output = subprocess.check_output([sys.executable, "-c", code], text=True, timeout=60)
        self.assertEqual(output.splitlines(), re.findall(r"(?m)^print.*# (.*)", code))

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
        self.assertRegex(done.stdout, r"slow: +throttled the leader on port 7002, it handed over after \d+ ms")
        self.assertRegex(done.stdout, r"counter: ([1-9]\d*) increments acknowledged, \1 stored\n"
                                      r"queue: +([1-9]\d*) jobs acknowledged, \2 received, 0 lost, 0 received twice\n"
                                      r"errors: +0\n")
        self.assertRegex(done.stdout, r"messages: ([1-9]\d*) acknowledged, \1 received, 0 lost, 0 received twice\n")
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

    def test_a_repeated_message_fails_the_demo(self):
        demo = self.start_demo("--crashes", "1")
        channel, = wait_for(lambda: self.ask(7000, "PUBSUB", "CHANNELS", "quickstart-demo:*"), "subscriber")
        self.ask(7000, "PUBLISH", channel, 1)
        output, _ = demo.communicate(timeout=300)
        self.assertEqual(demo.returncode, 1, output)
        self.assertRegex(output, r"messages: \d+ acknowledged, \d+ received, 0 lost, 1 received twice\n")
        self.assertIn("errors:  0\n", output)

    def test_a_closed_subscriber_fails_the_demo(self):
        demo = self.start_demo("--crashes", "1")
        wait_for(lambda: self.ask(7000, "CLIENT", "KILL", "TYPE", "pubsub"), "subscriber")
        output, _ = demo.communicate(timeout=300)
        self.assertEqual(demo.returncode, 1, output)
        self.assertIn("1 SUBSCRIBE: the connection was closed", output)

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


class Comparison(Quickstart):
    def assert_redis_has_ended(self):
        for port in REDIS_PORTS:
            with self.assertRaises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port), timeout=30).close()

    def read_until(self, demo, start):
        lines = []
        for line in demo.stdout:
            lines.append(line)
            if line.startswith(start):
                return "".join(lines)
        self.fail("".join(lines))

    def test_both_systems_meet_the_same_faults_and_redraft_loses_nothing(self):
        """What Redis loses depends on timing, so any number will do there."""
        demo = self.start_demo("--compare", "--crashes", "1")
        output, _ = demo.communicate(timeout=900)
        self.assertEqual(demo.returncode, 0, output)
        self.assertEqual(re.findall(r"^(\w+).* port (\d\d)\d\d, clients paused", output, re.MULTILINE),
                         [("crash", "72"), ("hang", "72"), ("crash", "70"), ("hang", "70")])
        for writes in ("increments", "jobs", "messages"):
            self.assertRegex(output, rf"{writes} acknowledged +[1-9]\d* +[1-9]\d*\n"
                                     rf"{writes} lost +\d+ +0\n{writes} doubled +\d+ +0\n")
        self.assertRegex(output, r"commands sent again +[1-9]\d* +0\n")
        self.assert_redis_has_ended()
        self.assert_nothing_is_left()

    def test_redis_has_the_printed_settings_and_ends_on_ctrl_c(self):
        demo = self.start_demo("--compare")
        output = self.read_until(demo, "crash 1")
        settings = re.search(r"^  servers: +(.*)", output, re.MULTILINE)[1].split(", ")
        self.assertIn("appendfsync always", settings)
        survivor = 7203 if "port 7202," in output else 7202
        for name, value in map(str.split, settings):
            self.assertEqual(self.ask(survivor, "CONFIG", "GET", name)[1].decode(), value)
        os.killpg(demo.pid, signal.SIGINT)
        output, _ = demo.communicate(timeout=300)
        self.assertEqual(demo.returncode, 130, output)
        self.assert_redis_has_ended()

    def test_lost_and_doubled_writes_do_not_cancel_out(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        # The counter ends at 6. The values 2 and 9 were rolled back, and no client received 3, 4 or 5.
        for name, text in {"count1": "10 1\n7000 2\n10 9\n", "count2": "10 2\n10 6\n", "errors": "INCR: closed\n",
                           "produced": "1\n2\n3\n4\n", "consumed": "1\n4\n4\n",
                           "published": "1\n2\n3\n", "received": "1\n1\n3\n3\n"}.items():
            (work / name).write_text(text)
        script = "source packaging/demo.bash; source packaging/demo_compare.bash; work=$0; figures 6"
        output = subprocess.check_output(["bash", "-euc", script, work], cwd=self.root, text=True, timeout=60)
        self.assertEqual(output.splitlines(),
                         ["increments acknowledged:5", "increments lost:2", "increments doubled:3",
                          "jobs acknowledged:4", "jobs lost:2", "jobs doubled:1",
                          "messages acknowledged:3", "messages lost:1", "messages doubled:2",
                          "commands sent again:1", "longest pause (ms):7"])

    def test_a_port_of_another_program_is_refused(self):
        with socket.create_server(("127.0.0.1", 7302)):
            done = self.quickstart("demo", "--compare")
        self.assertEqual(done.returncode, 1)
        self.assertIn("port 7302 is in use", done.stdout)
        self.assert_redis_has_ended()

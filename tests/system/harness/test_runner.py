"""The test runners themselves: what they count, and what they do with a suite that hangs."""

import re
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

from cluster import ROOT, wait_for

RUN_FILE = f"""
import argparse, pathlib, sys
sys.path[:0] = [{str(ROOT / "redis-compat")!r}, {str(ROOT / "tests")!r}]
import runner
options = runner.options(argparse.ArgumentParser(), {str(ROOT / "redis-compat/run")!r})
sys.exit(runner.run("sample", pathlib.Path("test_sample.py").resolve(), options))
"""


def has_ended(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


class Runner(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def execute(self, *command):
        done = subprocess.run([sys.executable, *command], cwd=self.directory, capture_output=True, text=True,
                              timeout=120, check=False)
        return done.returncode, done.stdout

    def run_suite(self, methods, *options):
        (self.directory / "test_sample.py").write_text(
            "import os, signal, subprocess, time, unittest\nclass Sample(unittest.TestCase):" +
            textwrap.indent(textwrap.dedent(methods), "    "))
        return self.execute("-c", RUN_FILE, *options)

    def test_skipped_tests_are_counted(self):
        status, output = self.run_suite("""
            def test_passes(self): pass
            def test_skips_itself(self): self.skipTest("a sample for the runner to count")
            @unittest.skip("a sample for the runner to count")
            def test_is_skipped(self): pass
            """)
        self.assertEqual((status, output.splitlines()[-1]), (0, "1 passed, 0 failed, 2 skipped"))

    def test_a_failure_prints_the_command_that_repeats_it_alone_with_its_seed(self):
        methods = """
            def test_fails(self):
                from cluster import fresh_seed
                self.fail(f"seed {fresh_seed()}")
            def test_fails_not(self): pass
            """
        _, output = self.run_suite(methods)
        seed, = re.findall(r"AssertionError: seed (\d+)", output)
        test_id = f"{self.directory.name}.test_sample.Sample.test_fails"
        self.assertRegex(output, rf"\nrepeat: .*REDRAFT_SEED={seed} redis-compat/run --only {test_id} sample\n")
        _, output = self.run_suite(methods, "--only", test_id)
        self.assertEqual(output.splitlines()[-1], "0 passed, 1 failed, 0 skipped")

    def test_a_killed_suite_has_printed_its_seed(self):
        status, output = self.run_suite("""
            def test_is_killed(self):
                from cluster import fresh_seed
                os.environ.pop("REDRAFT_SEED", None)
                fresh_seed()
                os.kill(os.getpid(), signal.SIGKILL)
            """)
        self.assertEqual(status, -9)
        self.assertRegex(output, r"REDRAFT_SEED=\d+")

    def test_the_files_of_a_failed_cluster_leave_the_memory(self):
        self.run_suite("""
            def test_fails(self):
                import pathlib, tempfile
                from cluster import Cluster
                Cluster.parent_directory, tempfile.tempdir = pathlib.Path.cwd() / "memory", os.getcwd()
                Cluster.parent_directory.mkdir()
                with Cluster(1):
                    self.fail()
            """)
        link, = (self.directory / "memory").iterdir()
        self.assertEqual(link.readlink().parent, self.directory)
        self.assertTrue((link / "node1.log").read_text())

    def test_a_suite_over_its_limit_fails_and_its_processes_end(self):
        status, output = self.run_suite("""
            def test_hangs(self):
                child = subprocess.Popen(["sleep", "600"], start_new_session=True)
                print(child.pid, signal.alarm(1) > 0)  # brings the runner's alarm forward
                signal.pause()
            """)
        pid, had_alarm = output.splitlines()[0].split()
        self.assertEqual((status, had_alarm, output.splitlines()[-1]), (1, "True", "0 passed, 1 failed, 0 skipped"))
        self.assertRegex(output, "FAILED .*test_hangs: the suite exceeded its time limit")
        wait_for(lambda: has_ended(pid), "end of the suite's child")

    def test_a_command_over_its_limit_fails_and_its_processes_end(self):
        """A surviving `sleep` would keep the output open, and this test would time out."""
        status, output = self.execute(ROOT / "tests/time_limit.py", "0.5", "sh", "-c", "setsid sleep 600 & wait")
        self.assertEqual(status, 124)
        self.assertRegex(output, "^FAILED sh .*: exceeded its time limit of 0.5 s")
        self.assertEqual(self.execute(ROOT / "tests/time_limit.py", "100", "sh", "-c", "exit 3"), (3, ""))

    def test_a_sanitizer_report_fails_a_test_that_would_pass(self):
        status, output = self.run_suite("""
            def test_reports(self):
                with open(os.environ["TSAN_OPTIONS"].rsplit("log_path=")[-1] + ".77", "w") as report:
                    report.write("data race")
            def test_then_passes(self): pass
            """)
        self.assertEqual((status, output.splitlines()[-1]), (1, "1 passed, 1 failed, 0 skipped"))
        self.assertRegex(output, "FAILED .*test_reports\nsanitizer report of process 77:\ndata race")

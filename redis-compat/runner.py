"""Runs unittest suites against real servers, for redis-compat/run and tests/faults/run.

Suites mostly wait for servers, so several run side by side, each in a process of its own.
"""

import importlib.util
import logging
import os
import re
import subprocess
import sys
import time
import traceback
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import SERVER, THREADS, Cluster


# Libraries log what they try again.
logging.getLogger("redis").addHandler(logging.NullHandler())


class Result(unittest.TestResult):
    """Prints one line per test, and everything about a failure when it happens."""

    def __init__(self):
        super().__init__()
        self.passed = self.failed = 0

    def startTest(self, test):
        super().startTest(test)
        self.started = time.monotonic()

    def addSuccess(self, test):
        self.passed += 1
        print(f"  {test.id()} ({time.monotonic() - self.started:.1f} s)", flush=True)

    def addFailure(self, test, error):
        self.failed += 1
        print(f"FAILED {test.id() if hasattr(test, 'id') else test}")
        traceback.print_exception(*error)
        for cluster in Cluster.live:
            print(cluster.log_tails(), flush=True)

    addError = addFailure

    def addSubTest(self, test, subtest, error):
        if error:
            self.addFailure(subtest, error)

    def addSkip(self, test, reason):
        print(f"  {test.id()}: not run, {reason}", flush=True)

    def report(self, name, differences):
        """A case of a runner that is not unittest's."""
        if differences:
            self.failed += 1
            print(f"FAILED {name}", *differences, sep="\n", flush=True)
        else:
            self.passed += 1


def load(path):
    spec = importlib.util.spec_from_file_location(f"{path.parent.name}.{path.stem}", path)
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return unittest.defaultTestLoader.loadTestsFromModule(module)


def matching(suite, text):
    tests = unittest.TestSuite()
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            tests.addTest(matching(item, text))
        elif text in item.id():
            tests.addTest(item)
    return tests


def options(parser):
    """What both runners understand; the parsed arguments, once the server exists."""
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--io-threads", action="store_true", help="other threads have the sockets of all clients")
    parser.add_argument("--only", default="", help="tests whose name contains this")
    parser.add_argument("--jobs", type=int, default=4, help="suites that run side by side")
    parsed = parser.parse_args()
    if not SERVER.exists():
        sys.exit(f"no server at {SERVER}; build the release preset first")
    os.environ["REDRAFT_LONG"] = "1" if parsed.long else ""
    if not parsed.long:  # else most of what hundreds of short-lived nodes write is zeros
        Cluster.sizes = ["--log-segment-size", "8mb", "--disk-reserve", "4mb"]
    Cluster.threads = THREADS if parsed.io_threads else ()
    return parsed


def finish(result):
    """The last line, and the exit status."""
    print(f"{result.passed} passed, {result.failed} failed")
    return result.failed != 0


def run(paths, only):
    """The tests of these files whose name contains `only`, and the last line. Returns the exit status."""
    result = Result()
    suite = unittest.TestSuite(matching(load(path), only) for path in sorted(paths))
    suite.run(result)  # as one suite: it tears a module down where the next begins
    return finish(result)


def run_suite(command):
    """(passed, failed, output) of one suite in a process of its own."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    counts = re.findall(r"^(\d+) passed, (\d+) failed$", done.stdout, re.MULTILINE)
    if not counts:
        return 0, 1, f"{done.stdout}\nFAILED {' '.join(command)}: ended with status {done.returncode}"
    passed, failed = map(int, counts[-1])
    return passed, max(failed, int(done.returncode != 0)), done.stdout[:done.stdout.rindex(f"{passed} passed")]


def run_side_by_side(script, suites, options):
    """`script SUITE` for each suite, and the last line of them all. Returns the exit status."""
    extra = ["--only", options.only] + ["--long"] * options.long + ["--io-threads"] * options.io_threads
    passed = failed = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        for good, bad, output in pool.map(run_suite, [[sys.executable, script, *extra, suite] for suite in suites]):
            passed, failed = passed + good, failed + bad
            print(output, end="", flush=True)
    print(f"{passed} passed, {failed} failed")
    return failed != 0

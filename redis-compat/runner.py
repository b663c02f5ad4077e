"""Runs unittest suites against real servers, for redis-compat/run and tests/faults/run.

Suites mostly wait for servers, so several run side by side, each in a process of its own and with a time
limit. A sanitizer report from any process that a suite starts fails the test during which it was written.
"""

import faulthandler
import importlib.util
import logging
import os
import re
import signal
import subprocess
import sys
import time
import traceback
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import SERVER, THREADS, Cluster
from sanitizer_reports import SanitizerReports
from time_limit import kill_descendants

TIME_LIMIT_S = 600  # for one suite; the slowest takes about a minute on an idle machine
LONG_TIME_LIMIT_S = 3 * 3600
SLOW_TESTS = set(Path(__file__).with_name("slow_tests.txt").read_text().splitlines())
LAST_LINE = re.compile(r"^(\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)

# Libraries log what they try again.
logging.getLogger("redis").addHandler(logging.NullHandler())


def cpu_seconds():
    """Returns the CPU time of this process and of the servers that it has stopped."""
    return sum(os.times()[:4])


class Result(unittest.TestResult):
    """Prints one line per test, and everything about a failure when it happens. The suite's time limit starts here."""

    def __init__(self, suite, time_limit):
        super().__init__()
        self.passed = self.failed = self.not_run = 0
        self.suite, self.time_limit, self.running = suite, time_limit, None
        self.sanitizers = SanitizerReports()
        signal.signal(signal.SIGALRM, self.time_is_up)
        signal.alarm(time_limit)

    def time_is_up(self, *_):
        """Ends the process without unwinding: clean-up code could hang as the test does."""
        self.failed += 1
        print(f"FAILED {self.running or self.suite}: the suite exceeded its time limit of {self.time_limit} s")
        for cluster in Cluster.live:
            print(cluster.log_tails())
        sys.stdout.flush()
        faulthandler.dump_traceback(sys.stdout)
        kill_descendants(os.getpid())
        os._exit(finish(self))

    def sanitizers_are_silent(self, name):
        """Counts a failure of `name` if a process has written a report."""
        reports = self.sanitizers.take()
        if reports:
            self.report(name, reports)
        return not reports

    def startTest(self, test):
        super().startTest(test)
        self.sanitizers_are_silent(f"{self.suite}, before {test.id()}")
        self.started, self.running = time.monotonic(), test.id()
        self.cpu_before = cpu_seconds()

    def stopTest(self, test):
        super().stopTest(test)
        self.running = None

    def addSuccess(self, test):
        if not self.sanitizers_are_silent(test.id()):
            return
        self.passed += 1
        seconds, cpu = time.monotonic() - self.started, cpu_seconds() - self.cpu_before
        print(f"  {test.id()} ({seconds:.1f} s, {cpu:.1f} s of CPU)", flush=True)

    def addFailure(self, test, error):
        self.failed += 1
        print(f"FAILED {test.id() if hasattr(test, 'id') else test}")
        traceback.print_exception(*error)
        for cluster in Cluster.live:
            print(cluster.log_tails(), flush=True)
        for report in self.sanitizers.take():
            print(report, flush=True)

    addError = addFailure

    def addSubTest(self, test, subtest, error):
        if error:
            self.addFailure(subtest, error)

    def addSkip(self, test, reason):
        self.not_run += 1
        print(f"  {test.id()}: skipped, {reason}", flush=True)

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


def matching(suite, options):
    tests = unittest.TestSuite()
    for item in suite:
        if isinstance(item, unittest.TestSuite):
            tests.addTest(matching(item, options))
        elif options.only in item.id() and not (options.quick and item.id() in SLOW_TESTS):
            tests.addTest(item)
    return tests


def options(parser):
    """What both runners understand; the parsed arguments, once the server exists."""
    parser.add_argument("--long", action="store_true")
    parser.add_argument("--quick", action="store_true", help="leave out the tests in slow_tests.txt")
    parser.add_argument("--io-threads", action="store_true", help="other threads have the sockets of all clients")
    parser.add_argument("--only", default="", help="tests whose name contains this")
    parser.add_argument("--jobs", type=int, default=4, help="suites that run side by side")
    parser.add_argument("--time-limit", type=int, metavar="SECONDS", help="for each suite")
    parsed = parser.parse_args()
    parsed.time_limit = parsed.time_limit or (LONG_TIME_LIMIT_S if parsed.long else TIME_LIMIT_S)
    if not SERVER.exists():
        sys.exit(f"no server at {SERVER}; build the release preset first")
    os.environ["REDRAFT_LONG"] = "1" if parsed.long else ""
    if not parsed.long:  # else most of what hundreds of short-lived nodes write is zeros
        Cluster.sizes = ["--log-segment-size", "8mb", "--disk-reserve", "4mb"]
    Cluster.threads = THREADS if parsed.io_threads else ()
    return parsed


def finish(result):
    """The last line, and the exit status."""
    signal.alarm(0)
    result.sanitizers_are_silent(f"{result.suite}, after its last test")
    result.sanitizers.close()
    print(f"{result.passed} passed, {result.failed} failed, {result.not_run} skipped", flush=True)
    return result.failed != 0


def run(paths, options):
    """The tests of these files that `options` selects, and the last line. Returns the exit status."""
    result = Result(" ".join(f"{path.parent.name}.{path.stem}" for path in paths), options.time_limit)
    suite = unittest.TestSuite(matching(load(path), options) for path in sorted(paths))
    suite.run(result)  # as one suite: it tears a module down where the next begins
    return finish(result)


def run_suite(command):
    """(passed, failed, skipped, output) of one suite in a process of its own."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    counts = list(LAST_LINE.finditer(done.stdout))
    if not counts:
        return 0, 1, 0, f"{done.stdout}\nFAILED {' '.join(command)}: ended with status {done.returncode}\n"
    passed, failed, skipped = map(int, counts[-1].groups())
    return passed, max(failed, int(done.returncode != 0)), skipped, done.stdout[:counts[-1].start()]


def run_side_by_side(script, suites, options):
    """`script SUITE` for each suite, and the last line of them all. Returns the exit status."""
    extra = ["--only", options.only, "--time-limit", str(options.time_limit)]
    extra += ["--long"] * options.long + ["--quick"] * options.quick + ["--io-threads"] * options.io_threads
    commands = [[sys.executable, script, *extra, suite] for suite in suites]
    passed = failed = skipped = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        for good, bad, not_run, output in pool.map(run_suite, commands):
            passed, failed, skipped = passed + good, failed + bad, skipped + not_run
            print(output, end="", flush=True)
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return failed != 0

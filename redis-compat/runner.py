"""Runs unittest suites against real servers, for redis-compat/run and tests/faults/run.

Suites mostly wait for servers, so several run side by side, each in a process of its own and with a time
limit. A sanitizer report from any process that a suite starts fails the test during which it was written. The
output of a failure begins with "FAILED", and ends with "repeat:" and a command that runs the same test again.
"""

import faulthandler
import importlib.util
import logging
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import traceback
import unittest
from concurrent.futures import ThreadPoolExecutor
from itertools import chain
from pathlib import Path

import selection
from cluster import ROOT, SERVER, THREADS, Cluster
from sanitizer_reports import SanitizerReports
from time_limit import kill_descendants

TIME_LIMIT_S = 1800  # ends a suite that hangs; the slowest need over 600 s on two slow cores that they share
LONG_TIME_LIMIT_S = 3 * 3600
REPEATED_VARIABLES = ("REDRAFT_BUILD", "REDRAFT_SERVER", "REDRAFT_SEED")
LAST_LINE = re.compile(r"^(\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)

# Libraries log what they try again.
logging.getLogger("redis").addHandler(logging.NullHandler())


def cpu_seconds():
    """Returns the CPU time of this process and of the servers that it has stopped."""
    return sum(os.times()[:4])


def command_for(suite, options, only=None):
    """Returns the command that runs one suite with these options, or only one of its tests."""
    command = [os.path.relpath(options.script, ROOT)] + ["--long"] * options.long
    command += ["--io-threads"] * options.io_threads
    if options.length and not only:
        command.append(f"--{options.length}")
    if only or options.only:
        command += ["--only", only or options.only]
    return [*command, suite]


def repeat_line(suite, options, only=None):
    variables = [f"{name}={shlex.quote(os.environ[name])}" for name in REPEATED_VARIABLES if name in os.environ]
    return " ".join(["repeat:", *variables, shlex.join(command_for(suite, options, only))])


class Result(unittest.TestResult):
    """Prints one line per test, and everything about a failure when it happens. The suite's time limit starts here."""

    def __init__(self, suite, options):
        super().__init__()
        self.passed = self.failed = self.not_run = 0
        self.suite, self.options, self.running = suite, options, None
        self.sanitizers = SanitizerReports()
        signal.signal(signal.SIGALRM, self.time_is_up)
        signal.alarm(options.time_limit)

    def time_is_up(self, *_):
        """Ends the process without unwinding: clean-up code could hang as the test does."""
        self.failed += 1
        print(f"FAILED {self.running or self.suite}: the suite exceeded its time limit of {self.options.time_limit} s")
        for cluster in Cluster.live:
            print(cluster.log_tails())
        sys.stdout.flush()
        faulthandler.dump_traceback(sys.stdout)
        self.print_repeat_line(None)  # the suite's later tests have not run either
        kill_descendants(os.getpid())
        os._exit(finish(self))

    def print_repeat_line(self, test_id):
        if self.options.script:
            print(repeat_line(self.suite, self.options, test_id), flush=True)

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
        traceback.print_exception(*error, file=sys.stdout)
        for cluster in Cluster.live:
            print(cluster.log_tails(), flush=True)
        for report in self.sanitizers.take():
            print(report, flush=True)
        self.print_repeat_line(self.running)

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
            self.print_repeat_line(self.running)
        else:
            self.passed += 1


def load(path):
    spec = importlib.util.spec_from_file_location(selection.module_of(path), path)
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return unittest.defaultTestLoader.loadTestsFromModule(module)


def tests_in(suite):
    for item in suite:
        yield from tests_in(item) if isinstance(item, unittest.TestSuite) else [item]


def selected_tests(path, options):
    tests = list(tests_in(load(path)))
    if options.length:
        for entry in selection.entries_within(path):
            if not any(selection.is_within(test.id(), entry) for test in tests):
                raise LookupError(f"selection.txt lists {entry}, but {path} has no such test")
        tests = [test for test in tests if selection.includes(options.length, test.id())]
    exact = [test for test in tests if test.id() == options.only]
    return exact or [test for test in tests if options.only in test.id()]


def selected_suites(paths, options):
    """Returns the names in {name: path} whose files have tests of the selected length."""
    return [name for name, path in paths.items() if selection.includes_part_of(options.length or "full", path)]


def options(parser, script):
    """What both runners understand; the parsed arguments, once the server exists. `script` is the runner's path."""
    parser.set_defaults(script=script)
    parser.add_argument("--long", action="store_true")
    for length in ("quick", "ci"):
        parser.add_argument(f"--{length}", dest="length", action="store_const", const=length,
                            help=f"only the tests of ./runtests --{length} (selection.txt)")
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


def run(name, path, options):
    """Runs the tests of one file that `options` selects, and prints the last line. Returns the exit status."""
    result = Result(name, options)
    unittest.TestSuite(selected_tests(path, options)).run(result)
    return finish(result)


def run_suite(command, repeat=""):
    """(passed, failed, skipped, output) of one suite in a process of its own. `repeat` is printed if that crashes."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    counts = list(LAST_LINE.finditer(done.stdout))
    passed, failed, skipped = map(int, counts[-1].groups()) if counts else (0, 0, 0)
    output = done.stdout[:counts[-1].start()] if counts else done.stdout
    if not failed and (done.returncode != 0 or not counts):
        failed, output = 1, f"FAILED {' '.join(command)}: ended with status {done.returncode}\n{output}\n{repeat}\n"
    return passed, failed, skipped, output


def run_side_by_side(suites, options, alone=()):
    """Runs each suite in a process of its own, and prints the last line of them all. Returns the exit status. The
    suites in `alone` run last, one at a time."""
    def run_one(suite):
        _, *arguments = command_for(suite, options)
        return run_suite([sys.executable, options.script, "--time-limit", str(options.time_limit), *arguments],
                         repeat_line(suite, options))

    passed = failed = skipped = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        together = pool.map(run_one, [suite for suite in suites if suite not in alone])
        for good, bad, not_run, output in chain(together, (run_one(suite) for suite in suites if suite in alone)):
            passed, failed, skipped = passed + good, failed + bad, skipped + not_run
            print(output, end="", flush=True)
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return failed != 0 or not suites

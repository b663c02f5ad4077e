#!/usr/bin/python3
"""Runs the ctest entries of a build directory, two at a time, and counts every GoogleTest case.

    unit_tests.py BUILD_DIRECTORY [--only REGEX] [--core] [--time-limit SECONDS]

A failure prints the binary's output, and a command that repeats the cases that failed. The last line is
"N passed, N failed, N skipped".
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import time_limit

TIME_LIMIT_S = 900


def run(test, seconds):
    """Runs one ctest entry, and returns (passed, failed, skipped, output, arguments that select the failed cases). A
    binary that is no GoogleTest counts as one case."""
    command = list(test["command"])
    with tempfile.NamedTemporaryFile(suffix=".json") as report, tempfile.TemporaryFile() as streams:
        gtest = any(argument.startswith("--gtest") for argument in command)
        if gtest:
            command.append(f"--gtest_output=json:{report.name}")
        directory = next((item["value"] for item in test.get("properties", []) if item["name"] == "WORKING_DIRECTORY"),
                         None)
        status = time_limit.run(command, seconds, streams, directory)
        streams.seek(0)
        output = streams.read().decode(errors="replace")
        if status is None:
            return 0, 1, 0, f"{output}\nexceeded its time limit of {seconds} s", []
        if not gtest:
            return int(status == 0), int(status != 0), 0, output, []
        try:
            counts = json.load(report)
        except ValueError:  # it crashed before it could report
            return 0, 1, 0, f"{output}\nended with status {status}", []
        failed = counts["failures"] + counts["errors"]
        cases = [case for suite in counts["testsuites"] for case in suite["testsuite"]]
        skipped = sum(case["result"] in ("SKIPPED", "SUPPRESSED") for case in cases)  # GTEST_SKIP, DISABLED_
        names = ":".join(f"{case['classname']}.{case['name']}" for case in cases if "failures" in case)
        return (counts["tests"] - failed - skipped, max(failed, int(status != 0)), skipped, output,
                [f"--gtest_filter={names}"] if names else [])


def timed_run(test, seconds):
    started = time.monotonic()
    return *run(test, seconds), time.monotonic() - started


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("build")
    parser.add_argument("--only", default="")
    parser.add_argument("--core", action="store_true", help="only the core modules (tests/CMakeLists.txt)")
    parser.add_argument("--time-limit", type=int, default=TIME_LIMIT_S, help="for each binary")
    options = parser.parse_args()
    labels = ["--label-regex", "core"] if options.core else []
    listing = subprocess.run(["ctest", "--test-dir", options.build, "--show-only=json-v1", *labels],
                             stdout=subprocess.PIPE, check=True)
    tests = [test for test in json.loads(listing.stdout)["tests"] if re.search(options.only, test["name"])]
    passed = failed = skipped = 0
    with ThreadPoolExecutor(min(os.cpu_count() or 1, 4)) as pool:
        results = pool.map(lambda test: timed_run(test, options.time_limit), tests)
        for test, (good, bad, not_run, output, failed_cases, seconds) in zip(tests, results):
            passed, failed, skipped = passed + good, failed + bad, skipped + not_run
            if bad:
                repeat = [os.path.relpath(word) if os.path.isabs(word) else word for word in test["command"]]
                print(f"FAILED {test['name']}\n{output}\nrepeat: {shlex.join(repeat + failed_cases)}")
            print(f"  {test['name']}: {good} passed, {bad} failed, {not_run} skipped ({seconds:.1f} s)", flush=True)
    print(f"{passed} passed, {failed} failed, {skipped} skipped")
    return failed != 0 or passed == 0


if __name__ == "__main__":
    sys.exit(main())

"""Makes each file system call in the life of a real node fail once, one at a time. The node must either continue or
exit with an error message and the right status, and the next start must have all acknowledged writes."""

import os
import shutil
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import SERVER, Process, free_ports, wait_for
from failing_calls import Failure, count, environment, every_failure, first_or_middle
from resp import Closed

LONG = bool(os.environ.get("REDRAFT_LONG"))
ENDS = {2, 3, 4, 5}  # server/net/exit_status.h: refused, failed, corrupt, unavailable
ROOMY = "x" * 180_000


class Life:
    """Runs one node from an empty directory until it stops, and records the writes that it acknowledged."""

    def __init__(self, port, failure=None):
        self.base = Path(tempfile.mkdtemp(prefix="failing-")).resolve()
        self.trace = self.base / "trace"
        self.trace.touch()
        self.port, self.safe, self.status = port, {}, None
        self.failure, self.node = failure, None

    def process(self, variables):
        return Process(self.base / "node", self.port, [
            SERVER, "--port", self.port, "--bind", "127.0.0.1", "--dir", self.base / "node", "--log-segment-size",
            "2mb", "--disk-reserve", "1mb", "--snapshot-tail-entries", "2", "--snapshot-tail-bytes", "0"], variables)

    def close(self):
        self.node.kill()
        shutil.rmtree(self.base, ignore_errors=True)

    def run(self):
        """Starts and stops the node twice. Each time it writes and takes two snapshots, so that the log reaches its
        third segment."""
        try:
            for begin in (0, 100):
                self.node = self.process(environment(self.base / "node", self.trace, self.failure))
                self.node.start()
                self.wait_open(self.node)
                with self.node.connect(timeout=20) as connection:
                    self.write(connection, begin)
                    self.call(connection, "SAVE")
                    self.write(connection, begin + 50)
                    self.call(connection, "SAVE")
                self.status = self.node.stop()
                if self.status != 0:
                    break
        except (Closed, OSError):
            self.status = self.node.process.wait(20)

    @staticmethod
    def wait_open(node):
        """Waits until the node serves clients, and gives up at once if its process has exited."""
        deadline = time.monotonic() + 30
        while node.process.poll() is None and time.monotonic() < deadline:
            try:
                with node.connect(timeout=20) as connection:
                    if not connection.call("GET", "any").is_error:
                        return
            except (Closed, OSError):
                pass
            time.sleep(0.005)
        raise Closed("it does not serve")

    def write(self, connection, begin):
        for number in range(begin, begin + 12):
            self.call(connection, "SET", f"k{number}", f"{number}{ROOMY}")
            self.safe[f"k{number}"] = number

    def call(self, connection, *arguments):
        """Retries while the disk is full, because the space comes back by itself. Raises Closed if the process has
        exited."""
        def outcome():
            if not self.node.alive:
                return "ended"
            return connection.call(*arguments).value == b"OK"

        if wait_for(outcome, f"OK to {arguments[0]}", 30) == "ended":
            raise Closed("it has ended")

    def check(self):
        """Returns a description of the problem, or None."""
        sentence = self.node.log_tail(1)
        if self.status not in ENDS | {0}:
            return f"ended with {self.status}: {self.node.log_tail()}"
        if self.status != 0 and str(self.node.directory) not in sentence:
            return f"no sentence for status {self.status}: {self.node.log_tail()}"
        after = self.process({})
        after.start()
        try:
            self.wait_open(after)
            with after.connect(timeout=20) as connection:
                for key, number in self.safe.items():
                    if connection.call("GET", key).value != f"{number}{ROOMY}".encode():
                        return f"{key} is lost"
            return None
        except (Closed, OSError) as error:
            return f"the next start: {error}: {after.log_tail()}"
        finally:
            after.kill()


class EveryCallFails(unittest.TestCase):
    def live(self, port, failure):
        life = Life(port, failure)
        try:
            life.run()
            problem = life.check()
            if problem is None and failure and count(life.trace).total() < failure.number:
                return "missed"
            return problem and f"{failure}: {problem}"
        except subprocess.TimeoutExpired:
            return f"{failure}: it neither goes on nor ends: {life.node.log_tail()}"
        finally:
            life.close()

    def test_a_disk_that_is_full_for_one_write_takes_writes_again(self):
        for number in (3, 5, 9):
            self.assertIsNone(self.live(free_ports(1)[0], Failure("pwritev", "./wal/*.wal", number, "ENOSPC")))

    def test_each_failing_call_on_a_single_node(self):
        life = Life(free_ports(1)[0])
        try:
            life.run()
            self.assertIsNone(life.check())
            self.assertEqual(life.status, 0)
            counts = count(life.trace)
        finally:
            life.close()
        failures = every_failure(counts) if LONG else first_or_middle(counts, 1)
        workers = 4
        ports = free_ports(workers)
        with ThreadPoolExecutor(workers) as pool:
            shares = [failures[i::workers] for i in range(workers)]
            found = list(pool.map(lambda port, share: [self.live(port, one) for one in share], ports, shares))
        problems = [problem for share in found for problem in share if problem]
        missed = problems.count("missed")
        print(f"    {len(failures)} failures, {missed} of calls that did not come again")
        self.assertEqual([problem for problem in problems if problem != "missed"], [])
        self.assertLess(missed, len(failures) / 8)

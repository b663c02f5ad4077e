"""The programs of examples/ agree with a model although the leader is killed while one of their writes is in flight,
and they print what the manual shows."""

import collections
import os
import random
import re
import runpy
import shutil
import signal
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import npm
from cluster import ROOT, Cluster, StandaloneProxy, fresh_seed, wait_for
from libraries.drive import GO
from manual import pages
from manual.programs import Breakpoint, Program, transcript


class WithProxy(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster())
        cls.proxy = cls.enterClassContext(StandaloneProxy(cls.cluster.nodes))

    def setUp(self) -> None:
        self.cluster.start()
        self.ask = self.enterContext(self.proxy.connect()).ask
        self.ask("FLUSHALL")
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, command: str, port: int | None = None) -> Program:
        return self.enterContext(Program(command, self.folder, port or self.proxy.port))

    def kill_leader_during(self, write: Breakpoint) -> None:
        """Kills the leader when it has logged the write. The followers are paused, so it cannot have replied."""
        write.wait()
        self.cluster.start()
        self.cluster.wait_equal()
        leader, followers = self.cluster.wait_leader(), self.cluster.followers()
        with leader.connect() as node:
            try:
                for follower in followers:
                    follower.signal(signal.SIGSTOP)
                before = node.info("raft")["raft_last_index"]
                write.resume()
                wait_for(lambda: node.info("raft")["raft_last_index"] != before, "write in the leader's log")
                self.assertLessEqual(int(node.info("raft")["raft_commit_index"]), int(before))
                leader.kill()
            finally:
                for follower in followers:
                    follower.signal(signal.SIGCONT)


class Recipes(WithProxy):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "examples").symlink_to(ROOT / "examples")
        self.random = random.Random(fresh_seed())

    def start_until(self, command: str, request: str, nth: int) -> tuple[Program, Breakpoint]:
        point = Breakpoint(self.proxy.port, request, nth)
        program = self.start(command, point.port)
        point.wait()
        return program, point

    def run_through_crash(self, command: str, request: str, nth: int) -> list[str]:
        program, point = self.start_until(command, request, nth)
        self.kill_leader_during(point)
        return program.finish()

    def load(self, name: str) -> dict[str, Any]:
        """Returns the definitions of a program."""
        with mock.patch.dict(os.environ, REDIS_URL=f"redis://127.0.0.1:{self.proxy.port}"):
            return runpy.run_path(str(ROOT / "examples" / name))

    def assert_each_job_has_one_result(self, count: int) -> None:
        results = [result.decode().partition(" ")[2] for result in self.ask("LRANGE", "{jobs}:results", 0, -1)]
        self.assertCountEqual(results, [f"{number} squared is {number * number}" for number in range(1, count + 1)])
        self.assertEqual(self.start("examples/job_queue.py status").finish(),
                         [f"{count} added, 0 left, {count} finished, 0 finished twice"])

    def test_the_queue_adds_and_hands_out_each_job_once(self) -> None:
        self.run_through_crash("examples/job_queue.py add 3", "XADD", nth=2)
        self.assertEqual(self.run_through_crash("examples/job_queue.py work", "XREADGROUP", nth=2),
                         ["1 squared is 1", "2 squared is 4", "3 squared is 9"])
        self.assert_each_job_has_one_result(3)

    def test_the_jobs_of_a_crashed_and_of_a_slow_worker_finish_once(self) -> None:
        work = "examples/job_queue.py work"
        self.start("examples/job_queue.py add 3").finish()
        crashing, _ = self.start_until(work, "EVAL", nth=1)
        slow, late_result = self.start_until(work, "EVAL", nth=1)
        crashing.end(signal.SIGKILL)
        for job, worker, *_ in self.ask("XPENDING", "jobs", "workers", "-", "+", 3):
            self.ask("XCLAIM", "jobs", "workers", worker, 0, job, "IDLE", 60_000)  # The lease expires.
        self.assertEqual(len(self.run_through_crash(work, "EVAL", nth=1)), 3)
        late_result.resume()
        self.assertEqual(len(slow.finish()), 1)
        self.assert_each_job_has_one_result(3)

    def test_the_lock_has_one_holder_and_rising_tokens(self) -> None:
        holder, release = self.start_until("examples/fenced_lock.py printer.db a", "DELIFEQ", nth=1)
        self.assertEqual(self.ask("PERSIST", "lock:printer"), 1)  # A slow machine must not let the lock expire.
        rival, third_attempt = self.start_until("examples/fenced_lock.py printer.db b", "SET", nth=3)
        self.kill_leader_during(release)
        lines = holder.finish()
        self.kill_leader_during(third_attempt)
        lines += rival.finish()
        self.assertEqual([line.split()[:2] for line in lines], [["a", "accepted"], ["b", "accepted"]])
        self.assertLess(*(int(line.split()[-1]) for line in lines))
        self.assertEqual(self.ask("EXISTS", "lock:printer"), 0)

    def test_a_lock_whose_token_was_lost_is_acquired_again(self) -> None:
        program, acquisition = self.start_until("examples/fenced_lock.py printer.db a", "SET", nth=1)
        acquisition.step()
        wait_for(lambda: self.ask("PERSIST", "lock:printer"), "lock")
        before = self.ask("CLIENT", "LASTINDEX")
        self.cluster.wait_leader().kill()
        self.cluster.wait_leader()
        acquisition.resume()
        line, = program.finish()
        self.assertGreater(int(line.removeprefix("a accepted with token ")), before)

    def test_a_holder_whose_lock_has_expired_can_neither_write_nor_release(self) -> None:
        example = self.load("fenced_lock.py")
        printer = example["open_printer"](self.folder / "printer.db")
        self.addCleanup(printer.close)
        with example["lock"]("lock:printer", ttl_ms=1) as stale_token:
            self.run_through_crash("examples/fenced_lock.py printer.db a b", "SET", nth=2)
            self.assertFalse(example["submit"](printer, "late", stale_token))
            self.ask("SET", "lock:printer", "the next holder")
        self.assertEqual(self.ask("GET", "lock:printer"), b"the next holder")
        self.assertEqual(printer.execute("SELECT job FROM printer").fetchall(), [("b",)])

    def test_the_rate_limiter_counts_each_request_once(self) -> None:
        users = self.random.choices(["ada", "bob", "eve"], k=15)
        lines = self.run_through_crash(f"examples/rate_limiter.py {' '.join(users)}", "EXEC", nth=5)
        self.assertEqual(lines, [f"{user} {'allowed' if users[:place].count(user) < 3 else 'denied'}"
                                 for place, user in enumerate(users)])
        for user, count in collections.Counter(users).items():
            self.assertEqual(int(self.ask("GET", f"requests:{user}")), count)
            self.assertGreater(self.ask("TTL", f"requests:{user}"), 0)

    def test_the_vector_search_agrees_with_a_scan(self) -> None:
        example = self.load("vector_search.py")
        colors = example["COLORS"]

        def scan(rgb: list[int]) -> list[str]:
            return sorted(colors, key=lambda name: (sum((a - b) ** 2 for a, b in zip(colors[name], rgb)), name))[:3]
        self.assertEqual(self.run_through_crash("examples/vector_search.py 9 20 200", "HSET", nth=5),
                         [" ".join(scan([9, 20, 200]))])
        for rgb in [*colors.values(), *(self.random.choices(range(256), k=3) for _ in range(20))]:
            self.assertEqual(example["nearest"](rgb), scan(rgb), rgb)

    def test_the_feed_has_each_change_once_and_in_order(self) -> None:
        changes = [(self.random.choice(["apples", "pears"]), self.random.randint(1, 99)) for _ in range(10)]
        words = " ".join(f"{item}={amount}" for item, amount in changes)
        reader = self.start("examples/change_feed.py follow")
        writer, fifth_change = self.start_until(f"examples/change_feed.py change {words}", "EXEC", nth=5)
        lines = reader.read(4)
        self.kill_leader_during(fifth_change)
        writer.finish()
        lines += reader.read(6)
        self.assertEqual([(item, int(amount)) for _, item, amount in map(str.split, lines)], changes)
        self.assertEqual(self.ask("XLEN", "{stock}:changes"), len(changes))
        for name in dict(changes):
            total = sum(amount for item, amount in changes if item == name)
            self.assertEqual(int(self.ask("HGET", "stock", name)), total)
        self.assertEqual(self.start(f"examples/change_feed.py follow {lines[2].split()[0]}").read(7), lines[3:])

    def test_the_programs_print_what_the_pages_show(self) -> None:
        def without_ids(lines: list[str]) -> list[str]:
            return [re.sub(r"^\d+-\d+|(?<=token )\d+", "ID", line) for line in lines]
        (self.folder / "cluster").mkdir()
        steps = [step for recipe in pages.all_recipes() if recipe.page in ("locks.md", "recipes.md")
                 for step in transcript(recipe.text)]
        self.assertTrue(steps)
        for command, shown in steps:
            program = self.start(command)
            if command.endswith("follow"):
                printed = program.read(len(shown)) + program.end(signal.SIGINT)
            else:
                printed = program.finish()
            self.assertEqual(without_ids(printed), without_ids(shown), command)


class FirstPrograms(WithProxy):
    def assert_counts_once(self, name: str) -> None:
        """Runs a copy with another port, by the command of connect.md that follows the library's installation."""
        increment = Breakpoint(self.proxy.port, "INCRBY" if name == "hello.py" else "INCR")
        copy = Path(shutil.copy(ROOT / "examples/hello" / name, self.folder))
        self.assertIn("7000", copy.read_text())
        copy.write_text(copy.read_text().replace("7000", str(increment.port)))
        self.ask("SET", "visits", 41)
        program = self.start(pages.find("connect.md", name).splitlines()[-1])
        self.kill_leader_during(increment)
        self.assertIn("visits: 42", program.finish())
        self.assertEqual(self.ask("GET", "visits"), b"42")

    def test_python(self) -> None:
        self.assert_counts_once("hello.py")

    def test_javascript(self) -> None:
        npm.install()
        (self.folder / "node_modules").symlink_to(npm.DIRECTORY / "node_modules")
        self.assert_counts_once("hello.mjs")

    @unittest.skipUnless((GO / "src/github.com/gomodule/redigo").exists(), "redigo is installed from --ci on")
    def test_go(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, GOCACHE=str(self.folder / "go-cache")))
        self.assert_counts_once("hello.go")

    @unittest.skipUnless("jedis" in os.environ.get("CLASSPATH", ""), "Debian has no Jedis; name its jar in CLASSPATH")
    def test_java(self) -> None:
        self.assert_counts_once("Hello.java")

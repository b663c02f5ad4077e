"""Five libraries with their default settings work at one proxy port while the leader crashes: twice, or 20 times with
--long. No error may reach an application, and every job must run exactly once.

The applications are in defaults/, and never retry. Each produces the jobs 0, 1, 2 and so on until its standard input
ends, and then prints "produced N". A job counts its runs in the hash runs:NAME.
"""

import contextlib
import itertools
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from cluster import Proxied, die_with_parent, wait_for
from npm import install
from resp import Connection
from sessions.failures import KILL, PAUSE_AND_KILL, fail_leader, wait_until_whole

HERE = Path(__file__).resolve().parent
CRASHES = 20 if os.environ.get("REDRAFT_LONG") else 2
# The producer of each application, and its worker if that is a process of its own.
APPLICATIONS = {
    "redis-py": [[sys.executable, "redis_py.py"]],
    "ioredis": [["node", "ioredis.mjs"]],
    "bullmq": [["node", "bullmq.mjs"]],
    "sidekiq": [["ruby", "sidekiq_jobs.rb"], ["sidekiq", "-r", "./sidekiq_jobs.rb"]],
    "celery": [[sys.executable, "celery_tasks.py"],
               [sys.executable, "-m", "celery", "-A", "celery_tasks", "worker", "--concurrency", "2"]],
}
COMPLAINT = re.compile(r"Error|ERROR|WARN|CRITICAL|Traceback|INDOUBT")


class Defaults(unittest.TestCase):
    def setUp(self):
        install(HERE)
        self.cluster = self.enterContext(Proxied(short_timeout=True))
        self.home = self.cluster.followers()[0]
        self.client = self.enterContext(Connection(self.home.proxy_port))
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.processes = {name: [self.start(name, command) for command in commands]
                          for name, commands in APPLICATIONS.items()}

    def start(self, name, command):
        port = self.home.proxy_port
        environment = {**os.environ, "PROXY_PORT": str(port), "REDIS_URL": f"redis://127.0.0.1:{port}"}
        with open(self.directory / name, "ab") as output:
            process = self.enterContext(subprocess.Popen(
                command, env=environment, cwd=HERE / "defaults", stdin=subprocess.PIPE, stdout=output, stderr=output,
                start_new_session=True, preexec_fn=die_with_parent))

        def kill_with_children():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        self.addCleanup(kill_with_children)
        return process

    def output(self, name):
        return (self.directory / name).read_text(errors="replace")

    def failures(self):
        """Returns the output of each application that has logged an error or ended."""
        found = []
        for name, processes in self.processes.items():
            output, statuses = self.output(name), [process.poll() for process in processes]
            complaint = COMPLAINT.search(output)
            if complaint or any(status is not None for status in statuses):
                start = max(0, complaint.start() - 200 if complaint else len(output) - 3000)
                found.append(f"--- {name}, exit statuses {statuses}\n{output[start:start + 3000]}")
        return "\n".join(found)

    def wait_for_all(self, condition, what):
        for name in APPLICATIONS:
            wait_for(lambda: self.failures() or condition(name), f"{what} of {name}", 90, 0.1)
        if failures := self.failures():
            self.fail(failures)

    def done(self, name):
        return self.client.ask("HLEN", f"runs:{name}")

    def wait_for_progress(self):
        goals = {name: self.done(name) + 10 for name in APPLICATIONS}
        self.wait_for_all(lambda name: self.done(name) >= goals[name], "progress")

    def produced(self, name):
        line = re.search(r"^produced (\d+)\n", self.output(name), re.MULTILINE)
        return line and int(line[1])

    def queued(self):
        queues = ("redis-py:queue", "ioredis:queue", "ioredis:active", "bull:work:wait", "bull:work:active",
                  "queue:default", "celery", "unacked")
        return self.client.ask("EXISTS", *queues)

    def test_no_error_and_every_job_runs_once(self):
        for fault in itertools.islice(itertools.cycle((KILL, PAUSE_AND_KILL)), CRASHES):
            self.wait_for_progress()
            fail_leader(self.cluster, self.cluster.nodes, self.home, fault)
            wait_until_whole(self.cluster.nodes)
        self.wait_for_progress()
        for producer, *_ in self.processes.values():
            producer.stdin.close()
        self.wait_for_all(self.produced, "last job")
        with contextlib.suppress(TimeoutError):  # the comparison below names the lost jobs
            self.wait_for_all(lambda name: self.done(name) >= self.produced(name) and not self.queued(), "empty queue")
        for name in APPLICATIONS:
            fields = self.client.ask("HGETALL", f"runs:{name}")
            runs = dict.fromkeys(range(self.produced(name)), 0)
            runs.update(zip(map(int, fields[::2]), map(int, fields[1::2])))
            self.assertEqual({job: count for job, count in runs.items() if count != 1}, {}, f"runs of {name}'s jobs")
            self.assertEqual(len(runs), self.produced(name), name)
        self.assertEqual((self.queued(), self.failures()), (0, ""))

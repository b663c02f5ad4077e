"""Libraries with their default settings work while nodes fail, and every job must run exactly once. At a proxy port
the leader crashes, and at a standalone proxy any node fails; no error may reach an application there. Behind HAProxy
all nodes are restarted in turn. With --long each test has 20 faults or rounds.

The applications are in defaults/, and never retry, except that with RECONNECTS redis-py repeats a command after a lost
connection. Each produces the jobs 0, 1, 2 and so on until its standard input ends, and then prints "produced N". A job
counts its runs in the hash runs:NAME.
"""

import contextlib
import itertools
import os
import sys
from pathlib import Path

from apps.running import RunningApplications
from cluster import Proxied, StandaloneProxy
from libraries.haproxy import Balanced, needs_haproxy
from membership.machines import OwnNetwork, permitted
from npm import install
from resp import Connection
from sessions.failures import KILL, PARTITION, PAUSE, PAUSE_AND_KILL, REPLACE, TERMINATE, fail_leader, wait_until_whole
from sessions.separate_machines import PROXY_SECRET, SeparateMachines

HERE = Path(__file__).resolve().parent
LONG = bool(os.environ.get("REDRAFT_LONG"))
# The producer of each application, and its worker if that is a process of its own.
APPLICATIONS = {
    "redis-py": [[sys.executable, "redis_py.py"]],
    "ioredis": [["node", "ioredis.mjs"]],
    "bullmq": [["node", "bullmq.mjs"]],
    "sidekiq": [["ruby", "sidekiq_jobs.rb"], ["sidekiq", "-r", "./sidekiq_jobs.rb"]],
    "celery": [[sys.executable, "celery_tasks.py"],
               [sys.executable, "-m", "celery", "-A", "celery_tasks", "worker", "--concurrency", "2"]],
}


class Defaults(RunningApplications):
    def begin(self, port, own_port=None, names=APPLICATIONS, **environment):
        """Starts the applications at `port`. The test itself connects to `own_port` if it is given."""
        install(HERE)
        self.client = self.enterContext(Connection(own_port or port))
        self.start_all({name: APPLICATIONS[name] for name in names}, port, **environment)

    def done(self, name):
        return self.client.ask("HLEN", f"runs:{name}")

    def wait_for_progress(self):
        goals = {name: self.done(name) + 10 for name in self.processes}
        self.wait_for_all(lambda name: self.done(name) >= goals[name], "progress")

    def queued(self):
        bull = self.environment.get("BULL_PREFIX", "bull")
        queues = ("redis-py:queue", "ioredis:queue", "ioredis:active", f"{bull}:work:wait", f"{bull}:work:active",
                  "queue:default", "celery", "unacked")
        return self.client.ask("EXISTS", *queues)

    def survive(self, cluster, groups, spared, faults):
        rounds = zip(range(20 if LONG else len(faults)), itertools.cycle(groups), itertools.cycle(faults))
        for _, group, fault in rounds:
            self.wait_for_progress()
            fail_leader(cluster, group, spared, fault)
            wait_until_whole(group)
        self.check_jobs()

    def test_at_a_proxy_port(self):
        cluster = self.enterContext(Proxied(short_timeout=True))
        home = cluster.followers()[0]
        self.begin(home.proxy_port)
        self.survive(cluster, [cluster.nodes], home, (KILL, PAUSE_AND_KILL))

    def survive_every_fault(self, shards, **environment):
        if not permitted():
            self.skipTest("a partition needs root")
        self.enterContext(OwnNetwork())
        cluster = self.enterContext(SeparateMachines(shards))
        self.begin(self.enterContext(StandaloneProxy(cluster.groups[-1], *PROXY_SECRET)).port, **environment)
        self.survive(cluster, cluster.groups, None, (PARTITION, PAUSE_AND_KILL, PAUSE, TERMINATE, REPLACE))

    def test_at_a_standalone_proxy(self):
        self.survive_every_fault(1)

    def test_at_a_standalone_proxy_with_three_shards(self):
        self.survive_every_fault(3, BULL_PREFIX="{bull}")

    @needs_haproxy
    def test_rolling_restarts_behind_haproxy(self):
        cluster = self.enterContext(Balanced())
        self.begin(cluster.any_port, self.enterContext(StandaloneProxy(cluster.nodes)).port,
                   ("redis-py", "ioredis", "bullmq", "sidekiq"), RECONNECTS="yes")
        for node in cluster.nodes * (20 if LONG else 2):
            self.wait_for_progress()
            self.assertEqual(node.stop(), 0)
            cluster.start()
            wait_until_whole(cluster.nodes)
        self.check_jobs()

    def check_jobs(self):
        self.wait_for_progress()
        for producer, *_ in self.processes.values():
            producer.stdin.close()
        self.wait_for_all(self.produced, "last job")
        with contextlib.suppress(TimeoutError):  # the comparison below names the lost jobs
            self.wait_for_all(lambda name: self.done(name) >= self.produced(name) and not self.queued(), "empty queue")
        for name in self.processes:
            fields = self.client.ask("HGETALL", f"runs:{name}")
            runs = dict.fromkeys(range(self.produced(name)), 0)
            runs.update(zip(map(int, fields[::2]), map(int, fields[1::2])))
            self.assertEqual({job: count for job, count in runs.items() if count != 1}, {}, f"runs of {name}'s jobs")
            self.assertEqual(len(runs), self.produced(name), name)
        self.assertEqual((self.queued(), self.failures()), (0, ""))

"""Applications that depend on pub/sub use a standalone proxy while nodes fail: two socket.io servers with their
clients, and Celery, whose callers wait for results. None may see an error, reconnect, or miss or repeat a message. With
--long each kind of fault happens 20 times.

The applications are in defaults/, and have their libraries' default settings. Each prints "received N" as it makes
progress, and "produced N" once its standard input has ended and everything has arrived.
"""

import os
import sys

from apps.running import HERE, RunningApplications
from cluster import StandaloneProxy, free_ports, wait_for
from membership.machines import OwnNetwork, permitted
from npm import install
from sessions.failures import KILL, PARTITION, PAUSE, TERMINATE, fail_leader, leader_of, transfer, wait_until_whole
from sessions.separate_machines import PROXY_SECRET, SeparateMachines

LONG = bool(os.environ.get("REDRAFT_LONG"))
TRANSFER, KILL_FOLLOWER = "planned transfer", "kill -9 of a follower"
FAULTS = (KILL, PAUSE, PARTITION, TERMINATE, TRANSFER, KILL_FOLLOWER)
CELERY = [[sys.executable, "celery_results.py"],
          [sys.executable, "-m", "celery", "-A", "celery_results", "worker", "--concurrency", "2"]]


def inject(cluster, group, fault):
    leader = leader_of(group)
    follower = group[group.index(leader) - 1]
    if fault == TRANSFER:
        transfer(group, follower)
    elif fault == KILL_FOLLOWER:
        follower.kill()
        follower.start()
    else:
        fail_leader(cluster, group, None, fault)
    wait_until_whole(group)


class Messages(RunningApplications):
    def begin(self, shards):
        if not permitted():
            self.skipTest("a partition needs root")
        install(HERE)
        self.enterContext(OwnNetwork())
        self.cluster = self.enterContext(SeparateMachines(shards))
        self.proxy = self.enterContext(StandaloneProxy(self.cluster.groups[-1], *PROXY_SECRET))
        ports = [str(port) for port in free_ports(2)]
        servers = [["node", "socket-io-server.mjs", port] for port in ports]
        self.start_all({"celery": CELERY, "socket.io": servers}, self.proxy.port)
        wait_for(lambda: self.failures() or self.output("socket.io").count("listening") == 2, "socket.io servers", 90)
        self.processes["socket.io"].insert(0, self.start("socket.io", ["node", "socket-io-clients.mjs", *ports]))
        self.wait_for_progress("the start")

    def wait_for_progress(self, cause):
        def reports(name):
            return self.output(name).count("received ")
        goals = {name: reports(name) + 3 for name in self.processes}
        try:
            self.wait_for_all(lambda name: reports(name) >= goals[name], "progress")
        except (AssertionError, TimeoutError) as error:
            error.add_note(f"after {cause}")
            raise

    def survive(self, shards):
        """Injects every kind of fault into each of these shards in turn, and checks the applications."""
        for shard in shards:
            for fault in FAULTS:
                inject(self.cluster, self.cluster.groups[shard], fault)
                self.wait_for_progress(f"{fault} in shard {shard}")
        for producer, *_ in self.processes.values():
            producer.stdin.close()
        self.wait_for_all(self.produced, "last message")
        self.assert_each_task_ran_once()
        self.assert_the_proxy_disturbed_nobody()
        print(f"  {len(shards) * len(FAULTS)} faults, {self.produced('socket.io')} broadcasts,",
              f"{self.produced('celery')} results", flush=True)

    def assert_each_task_ran_once(self):
        with self.proxy.connect() as client:
            fields = client.ask("HGETALL", "runs:celery")
        runs = dict(zip(map(int, fields[::2]), map(int, fields[1::2])))
        self.assertEqual({task: count for task, count in runs.items() if count != 1}, {})
        self.assertEqual(len(runs), self.produced("celery"))

    def assert_the_proxy_disturbed_nobody(self):
        """Celery can reconnect without logging it, so the proxy's counters are checked too."""
        counters = {series: value for series, value in self.proxy.metrics().items()
                    if series.startswith(("redraft_proxy_closed_clients_total", "redraft_proxy_errors_total"))}
        del counters['redraft_proxy_closed_clients_total{reason="client_left"}']
        self.assertEqual({series: value for series, value in counters.items() if value}, {})

    def test_with_one_shard(self):
        self.begin(1)
        self.survive([0] * (20 if LONG else 1))

    def test_with_three_shards(self):
        """Half of the faults hit the home shard, which has the subscribers."""
        self.begin(3)
        self.survive([0, 1, 0, 2] * 5 if LONG else [0, 1])

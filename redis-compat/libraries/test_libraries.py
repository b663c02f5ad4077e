"""Runs client libraries against every node while leadership is transferred and leaders are killed and paused. Each
library must recover, no acknowledged write may be lost, and only writes that were in doubt and resent may appear twice.

The recovery time depends on the machine's load. It is printed, and checked only with --long.
"""

import contextlib
import itertools
import os
import signal
import tempfile
import time
import unittest
from pathlib import Path

from cluster import Proxied, StandaloneProxy, wait_for
from libraries.drive import LIBRARIES, Driver, OutputReader
from npm import install
from resp import Closed

GOES_ON_WITHIN = 3.0  # seconds, counted from the election of the new leader
IMPATIENT = {"valkey-glide (default)"}  # their default timeout is shorter than the replacement of a hung leader
LONG = bool(os.environ.get("REDRAFT_LONG"))


class Libraries(unittest.TestCase):
    def setUp(self):
        install()
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = None

    def begin(self, ways, options=()):
        """Starts the drivers of all installed libraries. Cluster and Sentinel clients know all nodes, each starting
        with a different one. Plain clients know only one node's proxy port."""
        self.cluster = self.enterContext(Proxied(options=options, short_timeout=True))
        drivers = []
        for place, library in enumerate(library for library in LIBRARIES if library.installed(LONG)):
            first = place % len(self.cluster.nodes)
            nodes = self.cluster.nodes[first:] + self.cluster.nodes[:first]
            for way in library.ways & ways:
                ports = [nodes[0].proxy_port] if way == "plain" else [node.port for node in nodes]
                drivers.append(Driver(library, way, self.directory, ports, nodes[0] if way == "plain" else None))
        self.drivers = drivers
        self.output_reader = self.enterContext(OutputReader(drivers))
        self.wait_for_all(drivers, time.monotonic(), 5, 60)

    def wait_for_all(self, drivers, since, count, limit):
        """Waits until each driver has `count` acknowledgements after the time `since`."""
        def behind():
            return [driver for driver in drivers if driver.acknowledged_since(since) < count]
        try:
            wait_for(lambda: not behind(), "", limit)
        except TimeoutError:
            self.fail("\n".join(f"{driver} makes no progress: {driver.recent_output()}" for driver in behind()))

    def leader(self, among):
        """Returns the node among these that is the leader now, or None."""
        for node in among:
            with contextlib.suppress(OSError, Closed), node.connect(timeout=2) as connection:
                if connection.ask("ROLE")[0] == b"master":
                    return node
        return None

    def lead(self, node):
        """Transfers leadership to this node."""
        def leads():
            leader = self.leader(self.cluster.nodes)
            if leader is None or leader is node:
                return leader
            target = node if self.clustered else leader
            words = ["CLUSTER", "FAILOVER"] if self.clustered else ["FAILOVER", "TO", "127.0.0.1", node.port]
            with target.connect() as connection:
                connection.call(*words)
            return None
        wait_for(leads, f"hand-over to port {node.port}", step=0.1)

    def fail_leader(self, way, node):
        """Makes `node` the leader, removes it in the given way, and returns the drivers that took too long to
        recover."""
        self.lead(node)
        # node-redis never abandons its first connection attempt.
        self.wait_for_all(self.drivers, time.monotonic(), 3, 30)
        others = [other for other in self.cluster.nodes if other is not node]
        concerned = [driver for driver in self.drivers if driver.node is not node or way == "hand over"]
        began = time.monotonic()
        if way == "hand over":
            self.lead(others[0])
        elif way == "kill":
            node.kill()
        else:
            node.signal(signal.SIGSTOP)
        wait_for(lambda: self.leader(others), "another leader")
        led = time.monotonic()
        self.wait_for_all(concerned, led, 3, 30)
        over = time.monotonic()
        for driver in self.drivers:
            driver.record_outage(began, over)
        if way == "stop":
            node.signal(signal.SIGCONT)
        self.cluster.start()
        self.wait_for_all(self.drivers, time.monotonic(), 3, 30)
        silence = {driver: driver.first_acknowledgement(led) - led for driver in concerned}
        slowest = max(silence, key=silence.get)
        print(f"    {way}: {slowest} goes on {silence[slowest]:.1f} s after there is a leader", flush=True)
        return {str(driver) for driver, seconds in silence.items() if seconds > GOES_ON_WITHIN}

    def run_all_failures(self, ways=("hand over", "kill", "stop")):
        """Applies each kind of failure to one node after another. A driver fails only if it is slow all three times."""
        nodes = itertools.cycle(self.cluster.nodes)
        for way in ways:
            slow = [self.fail_leader(way, next(nodes)) for _ in range(3 if LONG else 1)]
            if LONG:
                self.assertFalse(set.intersection(*slow), f"too slow after {way}")
        self.check()

    def check(self):
        for driver in self.drivers:
            driver.stop()
        with self.cluster.connect() as connection:
            for driver in self.drivers:
                with self.subTest(str(driver)):
                    there = [int(number) for number in connection.ask("LRANGE", driver.key, 0, -1)]
                    self.assertEqual(sorted(set(driver.acknowledged()) - set(there)), [], "lost")
                    twice = {number for number in there if there.count(number) > 1}
                    self.assertEqual(sorted(twice - driver.in_doubt()), [], "twice")

    def test_cluster_and_plain_clients(self):
        self.clustered = True
        self.begin({"cluster", "plain"})
        self.run_all_failures()

    def test_a_hung_leader_is_only_a_pause_at_a_proxy(self):
        """With the timeout that the manual recommends, and with the defaults that it calls safe."""
        self.clustered = True
        self.cluster = self.enterContext(Proxied(short_timeout=True))
        proxy = self.enterContext(StandaloneProxy(self.cluster.nodes))
        self.drivers = [Driver(library, way, self.directory, [proxy.port], None)
                        for library in LIBRARIES if library.installed(LONG) for way in ("plain", "default")]
        self.enterContext(OutputReader(self.drivers))
        self.wait_for_all(self.drivers, time.monotonic(), 5, 60)
        began = time.monotonic()
        for node in self.cluster.nodes:
            self.fail_leader("stop", node)
        for driver in self.drivers:
            driver.stop()
        with proxy.connect() as connection:
            for driver in self.drivers:
                with self.subTest(str(driver)):
                    there = connection.ask("LRANGE", driver.key, 0, -1)
                    self.assertEqual(len(there), len(set(there)), "twice")
                    problems = {problem for when, _, problem in driver.results if problem and when > began}
                    self.assertEqual(bool(problems), str(driver) in IMPATIENT, problems)

    @unittest.skipUnless(LONG, "phpredis and redisc are installed for --long")
    def test_followers_with_slots(self):
        """`lasting` is a cluster client that only switches to masters and is never recreated."""
        self.clustered = True
        self.begin({"cluster", "lasting"}, ["--cluster-follower-slots", "yes"])
        self.run_all_failures(("hand over", "kill"))  # phpredis sticks to a hung node that accepts connections

    def test_sentinel_clients(self):
        self.clustered = False
        self.begin({"sentinel"}, ["--cluster-enabled", "no"])
        self.run_all_failures()


if __name__ == "__main__":
    unittest.main()

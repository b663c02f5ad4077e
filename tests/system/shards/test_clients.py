"""Real tools and cluster clients, while slots move and leaders are killed.

The tools are the redis-cli and redis-benchmark on PATH, so those of a newer Redis or of Valkey can take their place.
"""

import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cluster import SLOWDOWN, die_with_parent, wait_for
from libraries.drive import LIBRARIES, Driver, OutputReader
from npm import install
from shards.routing import Movable, RoutingClient
from shards.sharded import ask, node_id
from shards.workloads import Appender

LONG = bool(os.environ.get("REDRAFT_LONG"))
OPTIONS = ("--election-timeout", 1000 * SLOWDOWN)


class WithShards(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Movable(3, 3, OPTIONS))

    def kill_leader(self, position):
        self.cluster.fail_leader(self.cluster.groups[position])


class Tools(WithShards):
    def start_tool(self, *words):
        output = self.enterContext(tempfile.TemporaryFile("w+", errors="replace"))
        tool = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                preexec_fn=die_with_parent)
        self.addCleanup(tool.wait)
        self.addCleanup(tool.kill)
        tool.output = output
        return tool

    def output_of(self, tool):
        status = tool.wait(600)
        tool.output.seek(0)
        output = tool.output.read()
        self.assertEqual(status, 0, output[-2000:])
        return output

    def manage(self, action, *options):
        return self.start_tool("redis-cli", "--cluster", action, f"127.0.0.1:{self.cluster.nodes[-1].port}", *options)

    def master(self, position):
        return node_id(self.cluster.leader(self.cluster.groups[position]))

    def slot_count(self, position):
        return self.cluster.slot_counts(self.cluster.nodes[-1])[position]

    def check(self):
        self.cluster.wait_until_moved()
        output = self.output_of(self.manage("check"))
        self.assertIn("All nodes agree about slots configuration", output)
        self.assertIn("All 16384 slots covered", output)
        self.assertNotIn("WARNING", output)

    def test_an_interrupted_reshard_leaves_no_open_slot(self):
        appender = Appender(self.cluster, 1, 0.02)
        appender.start()
        self.addCleanup(appender.stop)
        with RoutingClient(self.cluster) as client:
            client.ask("MSET", *(word for number in range(5000) for word in (f"key:{number}", number)))
        for victim in (0, 1) if LONG else (0,):
            before = self.slot_count(1)
            tool = self.manage("reshard", "--cluster-from", self.master(0), "--cluster-to", self.master(1),
                               "--cluster-slots", 200, "--cluster-yes")
            wait_for(lambda: tool.poll() is not None or self.slot_count(1) > before + 10, "moved slots", 60)
            if tool.poll():
                self.output_of(tool)
            self.kill_leader(victim)
            tool.wait(600)
            self.check()
        self.output_of(self.manage("rebalance", "--cluster-threshold", 0.01))
        self.check()
        self.assertLessEqual({self.slot_count(position) for position in range(3)}, {5461, 5462})
        appender.stop()
        self.assertIsNone(appender.error)
        self.assertEqual(sum(len(ask(leader, "KEYS", "key:*")) for leader in self.cluster.leaders()), 5000)

    def test_redis_benchmark(self):
        tool = self.start_tool("redis-benchmark", "--cluster", "-p", self.cluster.nodes[0].port, "-q", "-c", 9,
                               "-n", 500, "-r", 100, "-t", "set,get,incr,lpush,mset")
        self.assertEqual(self.output_of(tool).count("requests per second"), 5)
        self.assertTrue(all(ask(leader, "DBSIZE") for leader in self.cluster.leaders()))


class Libraries(WithShards):
    def wait_for_progress(self, drivers):
        since = time.monotonic()
        try:
            wait_for(lambda: all(driver.acknowledged_since(since) >= 3 for driver in drivers), "progress", 60)
        except TimeoutError:
            self.fail("\n".join(f"{driver}: {driver.recent_output()}" for driver in drivers
                                if driver.acknowledged_since(since) < 3))

    def test_cluster_clients_follow_moves_and_failovers(self):
        install()
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        libraries = [library for library in LIBRARIES if "cluster" in library.ways and library.installed(LONG)]
        for library in libraries:
            library.command(directory)  # compiles now, so that no driver runs while its timeouts go unrecorded
        ports = [node.port for node in self.cluster.nodes]
        drivers = [Driver(library, "cluster", directory, ports, None) for library in libraries]
        with OutputReader(drivers):
            self.wait_for_progress(drivers)
            moves_began = time.monotonic()
            for position in (2, 1, 0):
                for driver in drivers:
                    self.cluster.move(driver.key, position)
                self.wait_for_progress(drivers)
            for driver in drivers:
                errors = [error for when, _, error in driver.results if error and when > moves_began]
                self.assertFalse([error for error in errors if "time" not in error.lower()], driver)

            # The source and then the target lose their leaders while all slots of the source move.
            began = time.monotonic()
            ask(self.cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", self.cluster.name(0), 0)
            for position in (0, 1):
                self.kill_leader(position)
                self.wait_for_progress(drivers)
            self.cluster.wait_until_moved()
            self.wait_for_progress(drivers)
            for driver in drivers:
                driver.record_outage(began, time.monotonic())

        with RoutingClient(self.cluster) as client:
            for driver in drivers:
                numbers = [int(number) for number in client.ask("LRANGE", driver.key, 0, -1)]
                self.assertFalse(set(driver.acknowledged()) - set(numbers), f"{driver} has lost writes")
                self.assertFalse({number for number in numbers if numbers.count(number) > 1} - driver.in_doubt(),
                                 f"{driver} has doubled writes")

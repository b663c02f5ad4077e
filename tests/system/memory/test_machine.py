"""Nodes whose machine has little memory, which `prlimit --data` stands for."""

import contextlib
import os
import random
import re
import resource
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import SANITIZED, SERVER, Cluster, Proxied, fresh_seed, wait_for
from faults.supervisor import Supervisor
from memory.test_bounds import MB, data_segment
from resp import Closed, Connection, command
from sessions.clients import Clients
from sessions.failures import raft_info
from shards.routing import Movable, jobs_of, slot_of
from shards.sharded import ask

SEED = int(os.environ.get("REDRAFT_SEED", fresh_seed()))


def leave_free(node, size):
    """Limits this process and the node's later ones."""
    limit = data_segment(node) + size
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (limit, resource.RLIM_INFINITY))
    node.command[:0] = ["prlimit", f"--data={limit}:"]
    wait_for(lambda: int(raft_info(node)["raft_usable_memory_bytes"]) <= limit, "notice of the limit")


@unittest.skipIf(SANITIZED, "a sanitizer needs more address space")
class SmallMachine(unittest.TestCase):
    def test_a_move_that_does_not_fit_fails(self):
        with Movable(2, 1, ("--appendfsync", "no")) as cluster:
            source, target = cluster.nodes
            large, small = cluster.new_key(0), cluster.new_key(0)
            ask(source, "EVAL", "for i = 1, 2000 do redis.call('rpush', KEYS[1], ARGV[1]) end", 1, large, "x" * 100_000)
            ask(source, "SET", small, "x" * MB)
            leave_free(target, 100 * MB)
            with contextlib.suppress(RuntimeError):
                ask(source, "CLUSTER", "SETSLOT", slot_of(large), "NODE", cluster.name(1))
            job, = wait_for(lambda: [job for job in jobs_of(source) if job[b"state"] == b"failed"], "failed job", 60)
            self.assertRegex(job[b"message"], rb"lacks memory: it uses \d+ MB of the \d+ MB")
            self.assertEqual(ask(source, "LLEN", large), 2000)
            self.assertTrue(target.alive)
            wait_for(lambda: cluster.move(small, 1) or True, "move that fits", 60)

    def test_an_import_that_does_not_fit_fails(self):
        """The file is small enough for the check before the first key."""
        with Cluster(1) as source, Cluster(1) as target, tempfile.NamedTemporaryFile() as file:
            (old,), (new,) = source.nodes, target.nodes
            ask(old, "EVAL", "for i = 1, 2000 do redis.call('set', i, ARGV[1]) end", 0, "x" * 100_000)
            subprocess.run([SERVER, "--export", f"127.0.0.1:{old.port}", file.name], capture_output=True, check=True)
            leave_free(new, 100 * MB)
            done = subprocess.run([SERVER, "--import", file.name, f"127.0.0.1:{new.port}"], capture_output=True)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, b"data-memory-max|memory of its machine")
            self.assertTrue(new.alive)

    def test_nodes_that_keep_running_out_say_what_they_need_and_skip_nothing(self):
        def is_halted():
            with contextlib.suppress(OSError, Closed, RuntimeError), node.connect(timeout=5) as client:
                while True:
                    client.ask("SETRANGE", len(acknowledged), 16 * MB, "x")
                    acknowledged.append(len(acknowledged))
            return raft_info(node).get("raft_halted_waits_for") == "memory"
        acknowledged = []
        with Cluster(1, ("--data-memory-max", "0"), short_timeout=True) as cluster:
            node, = cluster.nodes
            leave_free(node, 150 * MB)
            with Supervisor(cluster.nodes):
                wait_for(is_halted, "halt for lack of memory", 30)
            info = raft_info(node)
            self.assertEqual(info["raft_skipped_commands"], "0")
            stated = int(re.findall(r"run out of memory.* needs at least (\d+) MB", node.log_tail(50))[-1])
            self.assertEqual(stated, int(info["raft_needed_memory_bytes"]) // MB + 1)
            node.kill()
            limit = int(node.command[1][7:-1]) + stated * MB - int(info["raft_usable_memory_bytes"])
            node.command[1] = f"--data={limit}:"
            cluster.start()
            self.assertEqual(ask(node, "EXISTS", *acknowledged), len(acknowledged))
            self.assertEqual(raft_info(node)["raft_needed_memory_bytes"], "0")

    def test_three_times_maxmemory_is_enough(self):
        def read_slowly(seed):
            """Returns whether the client got all replies. A node that is short of memory may close it."""
            rng = random.Random(seed)
            forms = [("GET",), ("GETEX", "PERSIST"), ("COPY", f"copy{seed % 4}", "REPLACE"), ("SET", value, "GET")]
            requests = [command(name, f"large{rng.randrange(40)}", *rest)
                        for name, *rest in rng.choices(forms, (10, 10, 2, 1), k=150)]
            port = rng.choice([home.proxy_port, leader.port])
            with Connection(port, timeout=120) as client, ThreadPoolExecutor(1) as sender:
                for _ in range(rng.choice([0, 50])):  # short replies make the server expect more of them
                    client.ask("INCR", "n")
                sender.submit(client.send_raw, b"".join(requests))
                clients.advance()  # the replies pile up meanwhile
                with contextlib.suppress(Closed, ConnectionError):
                    for _ in requests:
                        self.assertFalse(client.read().is_error, f"REDRAFT_SEED={SEED}")
                    return True
            return False
        value = b"x" * MB
        with Proxied(3, ("--maxmemory", "100mb", "--appendfsync", "no")) as cluster:
            home, leader = cluster.followers()[0], cluster.wait_leader()
            for node in cluster.nodes:
                leave_free(node, 300 * MB - node.rss())
            with cluster.connect() as client:
                for number in range(70):
                    client.ask("SET", f"large{number}", value)
            with Clients(lambda: Connection(home.proxy_port, timeout=120)) as clients, ThreadPoolExecutor(12) as pool:
                served = list(pool.map(read_slowly, range(SEED, SEED + 12)))
            self.assertTrue(all(node.alive for node in cluster.nodes) and any(served), f"REDRAFT_SEED={SEED}")
            cluster.wait_equal()

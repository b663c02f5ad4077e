"""Seeded loads with the largest requests and replies on full machines, through failovers and snapshots.

REDRAFT_SEED selects the first seed, REDRAFT_SEEDS their number, and REDRAFT_MACHINE_MB the size of the machines.
The machine of the proxy has half of that.
"""

import contextlib
import io
import os
import random
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import BUILD, StandaloneProxy, fresh_seed, wait_for
from memory.machines import KB, MB, assert_alive, fill, machine, needs_small_process, peak, pipeline, skim, transaction
from resp import Closed, command
from sessions.failures import raft_info
from shards.sharded import Sharded, ask, call

FIRST_SEED = fresh_seed()
SEEDS = int(os.environ.get("REDRAFT_SEEDS", 25 if os.environ.get("REDRAFT_LONG") else 1))
MACHINE_MB = int(os.environ.get("REDRAFT_MACHINE_MB", 256))
TIMEOUT = MACHINE_MB  # seconds
ELEMENTS = MACHINE_MB  # of 32 KB in each large value
ADDS = {
    "string": lambda text: ("APPEND", "string", text),
    "list": lambda text: ("RPUSH", "list", text),
    "set": lambda text: ("SADD", "set", text),
    "sortedset": lambda text: ("ZADD", "sortedset", 1, text),
    "hash": lambda text: ("HSET", "hash", text[:8], text),
    "stream": lambda text: ("XADD", "stream", "*", "field", text),
}
LARGEST = [
    ("GET", "string"), ("GETEX", "string", "PERSIST"), ("MGET", *["string"] * 30, "list"), ("DUMP", "hash"),
    ("LRANGE", "list", 0, -1), ("LPOP", "list", ELEMENTS // 4), ("SORT", "list", "ALPHA"), ("SMEMBERS", "set"),
    ("SRANDMEMBER", "set", -40 * ELEMENTS), ("SPOP", "set", ELEMENTS // 4), ("ZUNION", 1, "sortedset"),
    ("ZPOPMIN", "sortedset", ELEMENTS // 4), ("HGETALL", "hash"), ("HSCAN", "hash", 0, "COUNT", ELEMENTS),
    ("XRANGE", "stream", "-", "+"), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", "0"),
    ("COPY", "hash", "{hash}copy", "REPLACE"), ("DEL", "{hash}copy"), ("SETRANGE", "string", 500 * MB, "x"),
    ("EVAL", "redis.call('persist', KEYS[1]) return redis.call('lrange', KEYS[1], 0, -1)", 1, "list"),
]


def generated_commands(seed, node):
    """Returns the generator's commands for the types in ADDS, with the large value as their first key."""
    with node.connect() as client:
        keys = {name: kind for kind in ADDS for name in client.ask("ACL", "CAT", kind)}
        for name in client.ask("ACL", "CAT", "blocking"):
            keys.pop(name, None)
    text = io.BytesIO(subprocess.run([BUILD / "redraft-generate", "--first", str(seed), "--seeds", "1", "--resp"],
                                     check=True, capture_output=True).stdout)
    commands = []
    while header := text.readline():
        name, *rest = [text.read(int(text.readline()[1:]) + 2)[:-2] for _ in range(int(header[1:]))]
        if name.lower() in keys and rest:
            commands.append((name, keys[name.lower()], *rest[1:]))
    return commands


def plan_client(rng, generated, requests):
    """Returns a protocol version and encoded batches. Encoding large requests blocks all threads for seconds, so it is
    done before any client connects: a node may close a client that does not read."""
    def choose():
        if rng.random() < 0.6 or not generated:  # some seeds generate only commands of other types
            return rng.choice(LARGEST)
        words = rng.choice(generated)
        size = rng.choices([0, MACHINE_MB * 4 * KB, MACHINE_MB * 60 * KB, MACHINE_MB * 120 * KB], [30, 15, 2, 1])[0]
        return (*words[:-1], b"a" * size) if size and len(words) > 2 else words
    protocol, batches = rng.choice([2, 3]), []
    for _ in range(requests):
        queued = [("LPOP", "tickets"), *[rng.choice(LARGEST)] * rng.choice([1, 1, 1, 3, 30])]
        batch = [choose()] if rng.random() < 0.6 else transaction(*rng.sample(queued, len(queued)))
        batches.append((b"".join(command(*words) for words in batch), len(batch)))
    return protocol, batches


def run_client(proxy, protocol, batches):
    """Each transaction pops a ticket. Returns how many of them surely have, and how many perhaps have."""
    popped = doubtful = 0
    with proxy.connect(timeout=TIMEOUT, protocol=protocol) as client:
        for encoded, count in batches:
            try:
                client.send_raw(encoded)
                reply = [skim(client) for _ in range(count)][-1]
            except Closed:
                if MACHINE_MB <= 256:
                    raise
                return popped, doubtful + 1  # a crash cuts a reply above 64 MiB (docs/reference/clients.md)
            if count == 1:
                continue
            assert not any(error.startswith(b"OOM ") for error in reply.nested_errors), "a transaction has run in part"
            popped += not reply.error
            doubtful += reply.error.startswith(b"INDOUBT")
    return popped, doubtful


def disturb(rng, cluster):
    group = rng.choice(cluster.groups)
    leader = cluster.leader(group)
    call(rng.choice(group), "BGSAVE")
    if rng.random() < 0.5:
        call(rng.choice([node for node in group if node is not leader]), "CLUSTER", "FAILOVER")
        return
    assert_alive(group)
    leader.kill()
    leader.start()


def have_equal_data(group):
    return len({(raft_info(node)["raft_applied_index"], ask(node, "DEBUG", "DIGEST")) for node in group}) == 1


@needs_small_process
class GeneratedLoad(unittest.TestCase):
    def check(self, shards, maxmemory):
        """The seeds share a cluster, so that they also meet the fragmentation that earlier ones have left."""
        options = ("--maxmemory", maxmemory, "--election-timeout", "2000")
        with Sharded(shards, 3, options, environments=[machine(MACHINE_MB)] * shards) as cluster, \
                contextlib.ExitStack() as stack:
            proxy = StandaloneProxy(cluster.nodes)
            proxy.environment = machine(MACHINE_MB // 2)
            stack.enter_context(proxy)
            stack.callback(assert_alive, [*cluster.nodes, proxy])
            self.keys = []
            for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
                self.run_seed(cluster, proxy, seed, random.Random(f"{seed} {shards} {maxmemory}"))

    def refill(self, client, rng):
        dropped, self.keys = self.keys[:8 * ELEMENTS], self.keys[8 * ELEMENTS:]
        client.ask("DEL", "tickets", "{hash}copy", *ADDS, *dropped)
        client.ask("RPUSH", "tickets", *range(1000))
        for add in ADDS.values():
            fill(client, lambda _: add(rng.randbytes(8) + b"e" * 32 * KB), ELEMENTS)
        pipeline(client, [("XGROUP", "CREATE", "stream", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream",
                                                                   ">")])
        while more := fill(client):
            self.keys += more
        # Free space admits some large writes. The large keys of earlier seeds may have left fewer small ones than that.
        for _ in range(min(len(self.keys), rng.choice([0, 4 * ELEMENTS]))):
            client.ask("DEL", self.keys.pop(0))

    def run_seed(self, cluster, proxy, seed, rng):
        with proxy.connect(timeout=TIMEOUT) as client:
            self.refill(client, rng)
            generated = generated_commands(seed, cluster.nodes[0])
            clients = rng.choice([1, 5, 20, 50, 200])
            plans = [plan_client(random.Random(rng.random()), generated, max(1, 40 // clients)) for _ in range(clients)]
            with ThreadPoolExecutor(clients) as pool:
                runs = [pool.submit(run_client, proxy, *plan) for plan in plans]
                wait_for(lambda: client.ask("LLEN", "tickets") < 1000 or runs[0].done(), "progress", TIMEOUT)
                disturb(rng, cluster)
                popped, doubtful = map(sum, zip(*(run.result() for run in runs)))
            for group in cluster.groups:
                wait_for(lambda: assert_alive(group) or have_equal_data(group), "equal data", TIMEOUT, 0.2)
            self.assertIn(1000 - client.ask("LLEN", "tickets"), range(popped, popped + doubtful + 1), f"seed {seed}")
        for process in (*cluster.nodes, proxy):
            self.assertNotRegex(process.log.read_text(errors="replace"), "Evicting client|lacks memory")
        if "REDRAFT_SEEDS" in os.environ:
            limit = int(raft_info(cluster.nodes[0])["raft_data_memory_max"]) // MB
            print(f"seed {seed}, {clients} clients, limit {limit} MB, peaks in MB:",
                  *(peak(node) // MB for node in (*cluster.nodes, proxy)), file=sys.stderr)

    def test_one_shard(self):
        self.check(1, 0)

    def test_one_shard_with_maxmemory(self):
        self.check(1, MACHINE_MB * MB * 2 // 5)

    def test_two_shards(self):
        self.check(2, 0)

    def test_two_shards_with_maxmemory(self):
        self.check(2, MACHINE_MB * MB * 2 // 5)

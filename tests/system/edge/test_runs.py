"""A run of simple commands behaves like runs of length one (ARCHITECTURE.md, "Runs").

Two servers get the same generated commands: one in deep pipelines, and the other one at a time.
"""

import contextlib
import os
import random
import re
import unittest

from cluster import Proxied
from differential import fuzz
from resp import Connection, command
from shards.sharded import Sharded

SEEDS = range(40) if os.environ.get("REDRAFT_LONG") else range(2)
COMMANDS = 1200
COUNTERS = ("keyspace_hits", "keyspace_misses", "total_error_replies")
USER = ("ACL", "SETUSER", "app", "on", "nopass", "+@all", "-lpush", "-hget", "~*:0", "%R~*:1")


def comparable(words, reply):
    """Leaves out the address in a redirect, because the two servers have different ports."""
    return re.sub(rb"^(-MOVED \d+) .*", rb"\1", fuzz.normal(words[0], reply).raw)


def statistics(admin):
    found = {name: re.sub(r"(usec|slowlog)\w*=[\d.]+,?", "", value).rstrip(",")
             for name, value in admin.info("commandstats").items()}
    found.update(admin.info("errorstats"))
    found.update({name: value for name, value in admin.info("stats").items() if name in COUNTERS})
    return found


class Runs(unittest.TestCase):
    maxDiff = None

    def single_nodes(self):
        return [self.enterContext(Proxied(1)).wait_leader() for _ in range(2)]

    def compare(self, nodes, port_of=lambda node: node.port, prepare=(), login=()):
        admins = [self.enterContext(node.connect()) for node in nodes]
        with Proxied(1) as source, source.connect() as connection:
            families, payloads = fuzz.offered(connection), fuzz.payloads(connection)
        for seed in SEEDS:
            rng = random.Random(seed)
            generator = fuzz.Generator(rng, families, payloads)
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                clients = [stack.enter_context(Connection(port_of(node), protocol=2 + seed % 2)) for node in nodes]
                for admin, client in zip(admins, clients):
                    for words in prepare:
                        admin.ask(*words)
                    client.ask(*login or ["PING"])
                    admin.ask("CONFIG", "RESETSTAT")
                sent = 0
                while sent < COMMANDS:
                    batch = [generator.command() for _ in range(rng.choice((2, 17, 40, 300)))]
                    sent += len(batch)
                    # After a pending write, PFCOUNT is logged as a write, and does not count as a keyspace hit.
                    batch = [words for words in batch if words[0] != "PFCOUNT"]
                    clients[0].send_raw(b"".join(command(*words) for words in batch))
                    for words in batch:
                        self.assertEqual(comparable(words, clients[0].read()),
                                         comparable(words, clients[1].call(*words)), words)
                self.assertEqual(*map(statistics, admins))
                self.assertEqual(*(fuzz.state(admin) for admin in admins))
                for admin in admins:
                    admin.ask("SELECT", 0)

    def test_plain_connections(self):
        self.compare(self.single_nodes())

    def test_a_user_with_some_commands_and_keys(self):
        self.compare(self.single_nodes(), prepare=[USER], login=("AUTH", "app", "any"))

    def test_at_maxmemory(self):
        fill = [("CONFIG", "SET", "maxmemory", 0), ("SET", "big", "x" * 3_000_000), ("RPUSH", "list:0", *range(100)),
                ("CONFIG", "SET", "maxmemory", "1mb")]
        self.compare(self.single_nodes(), prepare=fill)

    def test_the_proxy_port(self):
        self.compare(self.single_nodes(), port_of=lambda node: node.proxy_port)

    def test_a_shard_that_has_some_of_the_keys(self):
        self.compare([self.enterContext(Sharded(2)).leaders()[0] for _ in range(2)])

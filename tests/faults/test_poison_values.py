"""Values that crash the nodes which index them (docs/operate/poison-commands.md). crashing_stemmer.c plants the bug."""

import signal
import unittest

from cluster import BUILD, Cluster, wait_for
from damage import said
from resp import Closed
from faults.supervisor import Supervisor
from test_poison import RECOVERY_BOUND, raft_info, send_poison

BUGGY = {"LD_PRELOAD": str(BUILD / "libcrashing_stemmer.so")}
CREATE = ("FT.CREATE", "words", "SCHEMA", "body", "TEXT")
SEARCH = ("FT.SEARCH", "words", "*", "NOCONTENT")


def search(node, index="words"):
    with node.connect(timeout=2) as connection:
        return connection.call("FT.SEARCH", index, *SEARCH[2:])


def is_suspended(node):
    reply = search(node)
    return reply.is_error and reply.value.startswith(b"POISON ")


class PoisonValues(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(3, environments=[dict(BUGGY) for _ in range(3)], short_timeout=True))
        with self.cluster.connect() as connection:
            connection.ask("FT.CREATE", "tags", "PREFIX", 1, "good", "SCHEMA", "body", "TAG")
            connection.ask("HSET", "good", "body", "water")

    def ask(self, *words):
        with self.cluster.connect() as connection:
            return connection.ask(*words)

    def call(self, *words):
        with self.cluster.connect() as connection:
            return connection.call(*words)

    def wait_suspended(self):
        wait_for(lambda: all(is_suspended(node) for node in self.cluster.nodes), "suspended index", RECOVERY_BOUND)

    def wait_found(self, keys, index="words"):
        for node in self.cluster.nodes:
            wait_for(lambda node=node: search(node, index).plain() == [len(keys), *keys], f"{keys} in {index}")

    def test_a_write_suspends_only_its_index_until_the_key_changes(self):
        self.ask(*CREATE)
        with Supervisor(self.cluster.nodes) as supervisor:
            send_poison(self.cluster, ("HSET", "bad\r\nkey", "body", "poisonous"))
            self.wait_suspended()
        self.assertEqual(supervisor.statuses, {-signal.SIGABRT: 6})
        for node in self.cluster.nodes:
            self.assertRegex(search(node).value, b"`bad  key`")
            self.assertTrue(said(node, "Updating a search index"))
            self.assertEqual(raft_info(node)["raft_skipped_commands"], "0")
        self.assertEqual(self.ask("HGET", "bad\r\nkey", "body"), b"poisonous")
        self.wait_found([b"good"], "tags")

        self.ask("HSET", "later", "body", "milk")
        self.ask("DEL", "bad\r\nkey")
        self.wait_found([b"good", b"later"])
        for node in self.cluster.nodes:
            node.kill()
        self.cluster.start()
        self.wait_found([b"good", b"later"])

    def test_a_build_over_many_poison_values_is_tried_again_after_a_clean_stop(self):
        keys = [f"bad{number}".encode() for number in range(5)]
        for key in keys:
            self.ask("HSET", key, "body", b"poison" + key + b"s")
        with Supervisor(self.cluster.nodes):
            send_poison(self.cluster, CREATE)
            self.wait_suspended()
        for node in self.cluster.nodes:
            node.stop()
            node.environment = {}
        self.cluster.start()
        self.wait_found([*keys, b"good"])

    def test_many_poison_values_suspend_all_indexes(self):
        names = [f"index{number}" for number in range(40)]
        for name in names:
            self.ask("HSET", f"{name}:key", "body", "poisonous")
        creations = [("FT.CREATE", name, "PREFIX", 1, f"{name}:", "SCHEMA", "body", "TEXT") for name in names]

        def all_suspended(node):
            with node.connect(timeout=2) as connection:
                return connection.info("search").get("search_suspended_indexes") == "41"

        with Supervisor(self.cluster.nodes) as supervisor:
            send_poison(self.cluster, *creations)
            for creation in creations:  # again, because a crash may have closed the connection
                wait_for(lambda creation=creation: b"exists" in self.call(*creation).value, "index", RECOVERY_BOUND)
            wait_for(lambda: all(map(all_suspended, self.cluster.nodes)), "suspended indexes", RECOVERY_BOUND)
        self.assertEqual(supervisor.statuses, {-signal.SIGABRT: 18})
        self.cluster.wait_leader()
        self.assertRegex(self.call("FT.SEARCH", "tags", "*").value, b"^POISON All indexes are suspended")
        self.assertTrue(all(said(node, "all indexes are suspended") for node in self.cluster.nodes))

        self.assertEqual(self.ask("DEL", *(f"{name}:key" for name in names)), 40)
        self.cluster.wait_equal()
        self.ask("CLUSTER", "POISON", "ALLOW")
        self.wait_found([b"good"], "tags")

    def test_a_search_that_crashes_a_node_is_refused_by_the_others(self):
        self.ask(*CREATE)
        self.wait_found([b"good"])
        victim, other = self.cluster.followers()
        self.assertRaises(Closed, victim.connect().call, "FT.SEARCH", "words", "poisonous")
        for node in (self.cluster.wait_leader(), other):
            wait_for(lambda node=node: raft_info(node)["raft_refused_reads"] == "1", "the refusal")
            with node.connect() as connection:
                self.assertRegex(connection.call("FT.SEARCH", "words", "poisonous").value, b"^POISON The same read")
            self.assertEqual(search(node).plain(), [1, b"good"])

    def test_a_transaction_that_searches_is_not_skipped(self):
        self.ask(*CREATE)
        with Supervisor(self.cluster.nodes):
            send_poison(self.cluster, ("MULTI",), ("HSET", "bad", "body", "poisonous"), SEARCH, ("EXEC",))
            self.wait_suspended()
        self.assertEqual(self.ask("HGET", "bad", "body"), b"poisonous")

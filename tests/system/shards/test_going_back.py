"""An operator finds a mistake in the logs of a sharded cluster, and puts shards back in time."""

import json
import re
import signal

from cluster import wait_for
from resp import Connection
from shards.routing import Movable, pipeline, transaction
from shards.sharded import ask, call, cluster_info, node_id
from shards.test_backup import ADMIN, WithTools, address
from shards.test_map import meet

LIBRARY = "#!lua name=shop\nredis.register_function('version', function() return %d end)"


def catalog_of(node):
    return (ask(node, "ACL", "LIST"), ask(node, "CONFIG", "GET", "maxmemory"), ask(node, "FCALL", "version", 0),
            sorted(ask(node, "FT._LIST")))


def locks_of(node):
    with node.connect() as connection:
        info = connection.info("shards")
    found = re.search(r"\blocks=(\d+)", info.get(f"shard{info.get('shard_id')}", ""))
    return int(found[1]) if found else None


def wait_until_leader(node):
    """Does not read, because the keys may be locked."""
    wait_for(lambda: ask(node, "ROLE")[0] == b"master", "leader", 60)


class Reattachment(WithTools):
    def check(self, position):
        cluster = self.enterContext(Movable(2, proxy=True))
        lost, kept = cluster.nodes[position], cluster.nodes[1 - position]
        client, backup = self.enterContext(Connection(kept.proxy_port)), cluster.directory / "backup"
        for name in "old", "new":
            client.ask("FT.CREATE", name, "PREFIX", 1, f"{name}:", "SCHEMA", "n", "NUMERIC")
            for number in range(8):
                client.ask("HSET", f"{name}:{number}", "n", number)
        for words in ("FT.ALIASADD", "live", "old"), ("FUNCTION", "LOAD", LIBRARY % 1), ("ACL", "SETUSER", "fired"):
            client.ask(*words)
        self.tool("--backup", address(kept), backup)
        for words in (("FT.ALIASUPDATE", "live", "new"), ("FT.CREATE", "later", "SCHEMA", "n", "NUMERIC"),
                      ("FUNCTION", "LOAD", "REPLACE", LIBRARY % 2), ("ACL", "DELUSER", "fired"),
                      ("ACL", "SETUSER", "hired"), ("CONFIG", "SET", "maxmemory", "1gb")):
            client.ask(*words)
        expected = catalog_of(kept)

        lost.kill()
        cluster.drop(lost)
        copy = self.restore_shard(cluster, backup / f"shard-{position + 1}")
        wait_for(lambda: ask(copy, "CLUSTER", "MEET", "127.0.0.1", kept.port), "reattachment", 60)
        cluster.wait_agreed()
        self.assertEqual([catalog_of(copy), catalog_of(kept)], [expected, expected])
        self.assertEqual(wait_for(lambda: ask(copy, "FT.SEARCH", "later", "*", "LIMIT", 0, 0), "search"), [16])
        ask(kept, "FT.DROPINDEX", "live", "DD")
        self.assertEqual(sorted(ask(kept, "KEYS", "*") + ask(copy, "KEYS", "*")), [b"old:%d" % n for n in range(8)])
        copy.kill()
        copy.start()
        copy.wait_ready(60)
        self.assertEqual(wait_for(lambda: catalog_of(copy), "restart"), catalog_of(kept))

    def test_a_shard_takes_the_present_users_settings_functions_and_indexes(self):
        self.check(1)

    def test_the_home_shard_does_not_put_the_others_back_in_time(self):
        self.check(0)

    def test_copies_of_all_shards_meet_once_no_original_is_left(self):
        cluster = self.enterContext(Movable(3))
        originals, backup = list(cluster.nodes), cluster.directory / "backup"
        keys = [cluster.new_key(position) for position in range(3)]
        cluster.call("MSET", *(word for key in keys for word in (key, key)))
        for number, node in enumerate(originals):
            self.admin(node, "backup", f"{backup}{number}", "--single-shard")
        cluster.drop(*originals)
        first, second, third = (self.restore_shard(cluster, f"{backup}{number}") for number in range(3))
        cluster.leaders()
        self.assertIn("CLUSTER MEET", self.admin(first, "status", status=2))
        self.assertRegex(meet(first, second), "^-ERR .* still running")
        originals[0].kill()
        originals[1].kill()
        self.assertRegex(meet(first, second), "^-ERR Shard 3 is still running")
        originals[2].kill()
        self.assertEqual([meet(first, second), meet(second, first), meet(third, first)], [b"OK"] * 3)
        cluster.wait_agreed()
        self.assertEqual(cluster.call("MGET", *keys), keys)
        self.assertEqual(cluster.call("DEL", *keys), 3)

    def test_a_copy_of_the_last_shard_can_grow(self):
        cluster = self.enterContext(Movable(1))
        first, second = cluster.nodes[0], cluster.add_shard()[0]
        ask(first, "SET", "key", "kept")
        ask(first, "CLUSTER", "FORGET", node_id(second))
        self.tool("--backup", address(first), cluster.directory / "backup")
        cluster.drop(first, second)
        self.restore_shard(cluster, cluster.directory / "backup")
        cluster.leaders()
        cluster.add_shard()
        cluster.move("key", 1)
        self.assertEqual([ask(node, "GET", "key") for node in (first, cluster.nodes[1])], [b"kept", b"kept"])

    def test_changes_for_all_shards_wait_for_a_restored_shard_without_slots(self):
        cluster, restored = self.enterContext(Movable(2)), self.enterContext(Movable(0))
        cluster.add_shard()
        backup, create = cluster.directory / "backup", ("FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
        self.tool("--backup", address(cluster.nodes[0]), backup)
        first = self.restore_shard(restored, backup, "--shard", 1)
        self.restore_shard(restored, backup, "--shard", 2, meet=first)
        wait_for(lambda: cluster_info(first)["cluster_state"] == "ok", "all slots")
        self.assertRegex(call(first, *create), "^-CLUSTERDOWN .* still missing")
        last = self.restore_shard(restored, backup, "--shard", 3, meet=first)
        wait_for(lambda: ask(first, *create), "index")
        self.assertEqual(ask(last, "FT._LIST"), [b"index"])


class Unfinished(WithTools):
    """A shard is lost in the middle of a command for three shards."""

    def setUp(self):
        self.cluster = self.enterContext(Movable(3, proxy=True))
        self.first, self.second, self.third = self.cluster.nodes
        self.keys = [self.cluster.new_key(position) for position in (1, 0, 2)]
        self.mset = ("MSET", *(word for key in self.keys for word in (key, 1)))
        self.backup = self.cluster.directory / "backup"
        self.tool("--backup", address(self.first), self.backup)

    def begin(self, *words):
        """The second shard coordinates the command. The first grants its lock, and the third is paused."""
        wait_for(lambda: locks_of(self.first) == 0, "end of the earlier locks")
        client = self.enterContext(Connection(self.second.proxy_port))
        client.ask("DBSIZE")
        self.third.signal(signal.SIGSTOP)
        client.send(*words)
        wait_for(lambda: locks_of(self.first), "lock")
        return client

    def replace(self, lost, number, witness):
        self.cluster.drop(lost)
        copy = self.restore_shard(self.cluster, self.backup / f"shard-{number}")
        wait_until_leader(copy)
        self.assertEqual(meet(copy, witness), b"OK")
        self.cluster.wait_agreed()
        return copy

    def test_the_locks_of_a_coordinator_with_a_later_term_end(self):
        for _ in range(4):
            self.second.stop()
            self.second.start()
            self.cluster.leaders()
        wait_for(lambda: ask(self.second, *self.mset), "write after the restarts")
        self.begin(*self.mset)
        self.second.kill()
        self.third.signal(signal.SIGCONT)
        self.replace(self.second, 2, self.first)
        wait_for(lambda: locks_of(self.first) == locks_of(self.third) == 0, "end of the locks")

    def test_a_decision_ends_although_the_participant_has_a_shorter_log(self):
        with self.first.connect() as connection:
            for number in range(200):
                connection.ask("SET", self.keys[1], number)
        client = self.begin(*self.mset)
        self.first.kill()
        self.third.signal(signal.SIGCONT)
        client.read()
        copy = self.replace(self.first, 1, self.second)
        ask(copy, "CLUSTER", "REBALANCE", "WEIGHT", node_id(self.second), 0)
        self.cluster.wait_until_moved()
        self.assertEqual(call(copy, "CLUSTER", "FORGET", node_id(self.second)), b"OK")

    def test_a_recovered_coordinator_keeps_a_function_that_the_witness_has_yet_to_load(self):
        client = self.begin("FUNCTION", "LOAD", LIBRARY % 1)
        self.first.kill()
        self.third.signal(signal.SIGCONT)
        client.read()
        self.second.kill()
        self.first.start()
        self.tool("--recover", self.second.directory, "--yes-abandon-the-lost-majority")
        self.second.start()
        for node in self.first, self.second:
            wait_until_leader(node)
        self.assertEqual(meet(self.second, self.first), b"OK")
        wait_for(lambda: set(map(locks_of, self.cluster.nodes)) == {0}, "end of the locks")
        for node in self.first, self.third:
            self.assertEqual(ask(self.second, "FUNCTION", "LIST"), ask(node, "FUNCTION", "LIST"))

    def test_a_copy_keeps_a_slot_that_has_moved_away_and_back(self):
        ask(self.second, *self.mset)
        self.tool("--backup", address(self.first), self.backup)
        for position in 0, 1:
            self.cluster.move(self.keys[0], position)
        self.second.kill()
        self.replace(self.second, 2, self.third)
        self.assertEqual(self.cluster.call("MGET", *self.keys), [b"1"] * 3)


class Listing(WithTools):
    def commands(self, node, *options):
        said = self.tool("--json", "log", node.directory, *options, program=ADMIN)
        return [line["command"].lower() for line in json.loads(said)["entries"] if "command" in line]

    def test_each_shard_lists_its_part_of_a_command(self):
        cluster = self.enterContext(Movable(2, proxy=True))
        first, second = cluster.nodes
        a, b = (cluster.new_key(position).decode() for position in range(2))
        with Connection(first.proxy_port) as client:
            client.ask("MSET", a, 1, b, 2)
            client.ask("RENAME", a, b)
            pipeline(client, transaction(("SELECT", 0), ("INCR", a), ("COPY", a, b, "REPLACE")))
            client.ask("FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
            client.ask("FT.DROPINDEX", "index", "DD")
            client.ask("FLUSHALL")
        for node in cluster.nodes:
            node.stop()
        everywhere, changed = ["ft.dropindex index dd", "flushall"], f"(changed-by-another-shard) {b}"
        self.assertEqual(self.commands(first, "--key", a),
                         [f"mset {a} 1", f"rename {a} {b}", f"incr {a}", f"copy {a} {b} replace", *everywhere])
        self.assertEqual(self.commands(second, "--key", b), [f"mset {b} 2", changed, changed, *everywhere])
        self.assertEqual(self.commands(second, "--command", "flushall"), ["flushall"])

    def test_a_change_of_indexes_that_a_follower_forwards_is_listed(self):
        cluster = self.enterContext(Movable(1, 3))
        follower = next(node for node in cluster.nodes if node is not cluster.leader(cluster.nodes))
        ask(follower, "FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
        follower.stop()
        self.assertEqual(self.commands(follower, "--command", "ft.create"), ["ft.create index schema n numeric"])

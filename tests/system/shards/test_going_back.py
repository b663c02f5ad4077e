"""An operator finds a mistake in the logs of a sharded cluster, and puts shards back in time."""

import json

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

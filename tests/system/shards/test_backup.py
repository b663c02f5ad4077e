"""Backups of all shards and their restore, and import into and export out of a cluster with several shards."""

import json
import os
import shutil
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import ADMIN, SERVER, SLOWDOWN, Process, RedisServer, free_ports, wait_for
from shards.routing import Movable, RoutingClient, pipeline
from shards.sharded import ask, call, cluster_info
from shards.workloads import Bank, Workload

LONG = bool(os.environ.get("REDRAFT_LONG"))
LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"


def address(node):
    return f"127.0.0.1:{node.port}"


class Sequence(Workload):
    """Sets the keys to the same number, one after the other. At any instant, no key is ahead of an earlier one."""

    def step(self):
        for key in self.keys[:6]:
            self.client.ask("SET", key, self.steps, idempotent=True)


class WithTools(unittest.TestCase):
    def tool(self, *words, status=0, program=SERVER):
        ended = subprocess.run([program, *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                               timeout=120 * SLOWDOWN)
        self.assertEqual(ended.returncode, status, ended.stdout + ended.stderr)
        return ended.stdout + ended.stderr

    def admin(self, node, *words, status=0):
        return self.tool("-p", node.port, "--yes", *words, status=status, program=ADMIN)

    def restore_shard(self, cluster, *source, meet=None):
        """Restores one shard, and starts it as a group of `cluster`."""
        port, = free_ports(1)
        directory = cluster.directory / f"port{port}"
        self.tool("--restore", *source, "--dir", directory)
        node = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory,
                                         *(("--meet", address(meet)) if meet else ())])
        node.start()
        cluster.groups.append([node])
        cluster.started.append(node)
        return node

    def restore(self, cluster, backup):
        for file in sorted(backup.glob("shard-*")):
            self.restore_shard(cluster, backup, "--shard", file.name[6:], meet=next(iter(cluster.nodes), None))
        cluster.wait_agreed()


class Backups(WithTools):
    def assert_one_instant(self, read, bank, sequence):
        self.assertEqual(sum(int(balance or 0) for balance in read(*bank.keys[:8])), 0)
        numbers = [int(number) for number in read(*sequence.keys[:6])]
        self.assertEqual(numbers, sorted(numbers, reverse=True))
        self.assertLessEqual(numbers[0] - numbers[-1], 1)
        return numbers[-1]

    def test_backups_and_exports_are_of_one_instant_while_money_and_slots_move(self):
        cluster = self.enterContext(Movable(3, 3 if LONG else 1, ("--election-timeout", 1000 * SLOWDOWN)))
        backup, dump = cluster.directory / "backup", cluster.directory / "dump.rdb"
        workloads = [Bank(cluster, 1, 0.002), Bank(cluster, 2, 0.002), Sequence(cluster, 3, 0.002)]
        bank, _, sequence = workloads
        for workload in workloads:
            workload.start()
            self.addCleanup(workload.stop)
        wait_for(lambda: all(workload.steps > 3 for workload in workloads), "transfers")
        for number in range(20 if LONG else 2):
            cluster.wait_until_moved()
            ask(cluster.nodes[0], "CLUSTER", "REBALANCE", "WEIGHT", cluster.name(number % 3), 2)
            acknowledged = sequence.steps - 1
            # The main thread restarts the node, because a node ends with the thread that has started it.
            with ThreadPoolExecutor(1) as pool:
                taken = pool.submit(self.tool, "--backup", address(cluster.groups[0][-1]), backup)
                if LONG and number % 4 > 1:
                    cluster.fail_leader(cluster.groups[1 + number % 2])
                taken.result()
            self.assertEqual(self.tool("--check", backup).split()[-1], "Sound")
            with Movable(0) as restored, RoutingClient(restored) as client:
                self.restore(restored, backup)
                least = self.assert_one_instant(lambda *keys: client.ask("MGET", *keys), bank, sequence)
                self.assertGreaterEqual(least, acknowledged)
                restored.wait_until_moved()
                client.ask("MSET", *(word for key in bank.keys for word in (key, 1)))
        self.tool("--export", address(cluster.nodes[-1]), dump)
        with RedisServer("--dir", cluster.directory) as redis:
            self.assert_one_instant(lambda *keys: ask(redis, "MGET", *keys), bank, sequence)
        for workload in workloads:
            workload.stop()
            self.assertIsNone(workload.error)

    def test_a_restored_cluster_stays_apart_and_can_grow(self):
        cluster, restored = self.enterContext(Movable(2)), self.enterContext(Movable(0))
        cluster.add_shard()
        backup, keys = cluster.directory / "backup", [cluster.new_key(0), cluster.new_key(1)]
        cluster.call("MSET", keys[0], "first", keys[1], "second")
        ask(cluster.nodes[0], "ACL", "SETUSER", "backup", "on", ">secret", "+sync", "+replconf")
        self.tool("--backup", address(cluster.nodes[1]), backup, "--user", "backup", "--pass", "secret")
        self.assertEqual(sorted(os.listdir(backup)), ["manifest", "shard-1", "shard-2", "shard-3"])
        self.assertIn("The restored nodes have 2 keys", self.admin(cluster.nodes[0], "verify", "--restore", backup))

        second = self.restore_shard(restored, backup, "--shard", 2)
        self.assertEqual(ask(restored.leader([second]), "GET", keys[1]), b"second")
        self.assertRegex(call(second, "GET", keys[0]), "^-CLUSTERDOWN")
        self.assertEqual(cluster_info(second)["cluster_state"], "fail")
        self.assertIn("shard 1 has not met", self.tool("--backup", address(second), backup, status=1))
        self.assertIn("Both sides", call(second, "CLUSTER", "MEET", "127.0.0.1", cluster.nodes[0].port))
        third = self.restore_shard(restored, backup, "--shard", 3, meet=second)
        self.restore_shard(restored, backup, "--shard", 1, meet=third)
        restored.wait_agreed()
        twice = restored.leader([self.restore_shard(restored, backup, "--shard", 3)])
        restored.drop(twice)
        self.assertIn("restored twice", call(twice, "CLUSTER", "MEET", "127.0.0.1", second.port))

        restored.add_shard()
        ask(third, "ACL", "SETUSER", "later")
        self.assertEqual(ask(restored.nodes[-1], "ACL", "USERS"), [b"backup", b"default", b"later"])
        restored.move(keys[0], 3)
        self.assertEqual(restored.call("MGET", *keys), [b"first", b"second"])
        restored.call("DEL", *keys)
        self.assertEqual(cluster.call("MGET", *keys), [b"first", b"second"])
        self.assertEqual(len(cluster.wait_agreed()), 3)

    def test_incomplete_and_mixed_backups_are_refused(self):
        cluster = self.enterContext(Movable(2))
        node, directory = cluster.nodes[0], cluster.directory
        backup, other, broken, target = (directory / name for name in ("backup", "other", "broken", "target"))
        self.assertEqual(len(json.loads(self.admin(node, "--json", "backup", backup))["shards"]), 2)
        self.tool("--backup", address(node), other)

        def flip(file):
            content = bytearray(file.read_bytes())
            content[len(content) // 2] ^= 1
            file.write_bytes(content)
        for says, spoil in (("manifest is missing", lambda: (broken / "manifest").unlink()),
                            ("manifest is truncated or corrupt", lambda: flip(broken / "manifest")),
                            ("shard-2 is missing", lambda: (broken / "shard-2").unlink()),
                            ("shard-2", lambda: flip(broken / "shard-2")),
                            ("another shard or backup", lambda: shutil.copy(other / "shard-2", broken)),
                            ("another shard or backup", lambda: shutil.copy(broken / "shard-1", broken / "shard-2"))):
            shutil.copytree(backup, broken, dirs_exist_ok=True)
            spoil()
            self.assertRegex(self.tool("--check", broken, status=4), f"DAMAGED .*{says}.*\nDamaged")
            self.assertIn(says, self.tool("--restore", broken, "--shard", 2, "--dir", target, status=4))
        for says, *words in (("the shards 1, 2: choose", backup, "--shard", 3),
                             ("invalid --shard", backup, "--shard", 0),
                             ("need an archive", backup, "--shard", 1, "--to-index", 1),
                             ("only shard 1 of", backup / "shard-1", "--shard", 1)):
            status = 1 if says.startswith("invalid") else 2  # a usage error, or a refusal
            self.assertIn(says, self.tool("--restore", *words, "--dir", target, status=status))
        self.admin(node, "restore", backup, "--shard", 2, "--dir", target)

        self.assertIn("--single-shard", self.tool("--backup", address(node), backup, "--allow-stale", status=1))
        self.assertIn("Sound", self.admin(node, "verify", backup))
        self.tool("--backup", address(node), directory / "one", "--single-shard", "--allow-stale")
        self.assertIn("Sound", self.tool("--check", directory / "one"))

    def test_the_locks_of_a_stalled_tool_end(self):
        cluster = self.enterContext(Movable(2))
        key = cluster.new_key(1)
        with cluster.nodes[0].connect() as tool, cluster.nodes[1].connect() as transfer:
            locks = wait_for(lambda: tool.ask("REPLCONF", "shards", "lock"), "locks")
            wait_for(lambda: ask(cluster.nodes[1], "SET", key, 1), "end of the locks")
            replies = pipeline(transfer, [("REPLCONF", "capa", "pieces", "at-lock", locks[3]), ("SYNC",)])
            self.assertRegex(replies[1].raw, b"^-TRYAGAIN")

    @unittest.skipUnless(LONG, "the tool and the cluster wait for the lost shard")
    def test_a_lost_shard_fails_the_backup_and_is_replaced_from_the_last_one(self):
        cluster = self.enterContext(Movable(2))
        first, lost = cluster.nodes
        backup, keys = cluster.directory / "backup", [cluster.new_key(0), cluster.new_key(1)]
        cluster.call("MSET", keys[0], "old", keys[1], "old")
        self.tool("--backup", address(first), backup)
        before = {file: file.read_bytes() for file in backup.iterdir()}
        cluster.call("MSET", keys[0], "new", keys[1], "new")
        lost.kill()
        cluster.drop(lost)
        self.assertIn("shard 2", self.tool("--backup", address(first), backup, status=1))
        self.assertEqual({file: file.read_bytes() for file in backup.iterdir()}, before)
        copy = self.restore_shard(cluster, backup / "shard-2")
        wait_for(lambda: ask(copy, "CLUSTER", "MEET", "127.0.0.1", first.port), "reattachment")
        self.assertEqual(cluster.call("MGET", *keys), [b"new", b"old"])


class Migration(WithTools):
    def test_dumps_are_imported_while_slots_move_and_exported_as_one_file(self):
        cluster = self.enterContext(Movable(3))
        dumps = cluster.directory / "dumps"
        dumps.mkdir()
        (dumps / "nodes.json").write_text("[]")
        with RedisServer() as redis, redis.connect() as connection:
            connection.ask("FUNCTION", "LOAD", LIBRARY)

            def fill(name):
                connection.ask("DEBUG", "POPULATE", 2000, name, 400)
                connection.ask("RPUSH", f"list:{name}", *range(300))
                connection.ask("HSET", f"hash:{name}", "field", "value")
                pipeline(connection, [("SELECT", 3), ("SET", name, 1, "EX", 10_000), ("SELECT", 0)])
            for name in "abc":
                connection.ask("FLUSHALL")
                fill(name)
                connection.ask("SAVE")
                shutil.copy(redis.directory / "dump.rdb", dumps / f"redis-node-{name}.rdb")
            fill("a")
            fill("b")
            digest = connection.ask("DEBUG", "DIGEST")

        node = cluster.nodes[1]
        (dumps / "bad").write_bytes((dumps / "redis-node-a.rdb").read_bytes()[:-20])
        self.assertIn("Nothing was imported",
                      self.tool("--import", dumps / "redis-node-a.rdb", dumps / "bad", address(node), status=1))
        self.assertEqual([ask(leader, "DBSIZE") for leader in cluster.nodes], [0, 0, 0])
        self.tool("--import", dumps / "redis-node-a.rdb", dumps / "redis-node-b.rdb", address(node))
        ask(node, "CLUSTER", "REBALANCE", "WEIGHT", cluster.name(0), 0)
        self.assertIn("Imported 6009 keys and 1 function libraries", self.admin(node, "import", dumps))
        self.assertEqual([ask(leader, "FCALL", "answer", 0) for leader in cluster.nodes], [42] * 3)

        self.assertIn("3 shards", self.admin(node, "export", cluster.directory / "dump.rdb"))
        with RedisServer("--dir", cluster.directory) as redis:
            self.assertEqual(ask(redis, "DEBUG", "DIGEST"), digest)
            self.assertEqual(ask(redis, "FCALL", "answer", 0), 42)

        cluster.wait_until_moved()
        file = cluster.directory / "other.rdb"
        cluster.call("HEXPIRE", "hash:c", 10_000, "FIELDS", 1, "field")
        self.tool("--export", address(node), file)
        self.assertEqual(file.read_bytes()[:9], b"REDIS0012")
        self.assertIn("imported 6009 keys", self.tool("--import", file, address(node)))
        self.assertGreater(cluster.call("HTTL", "hash:c", "FIELDS", 1, "field")[0], 0)
        ask(node, "FUNCTION", "LOAD", "REPLACE", LIBRARY.replace("42", "43"))
        self.assertIn("function library 'lib'", self.tool("--export", address(node), file, status=1))
        self.tool("--export", address(cluster.nodes[0]), file, "--single-shard")
        self.assertLess(file.stat().st_size, 1000)

    def test_an_import_at_a_proxy_port_goes_to_the_main_ports(self):
        cluster = self.enterContext(Movable(2, proxy=True))
        with RedisServer() as redis:
            ask(redis, "DEBUG", "POPULATE", 100)
            ask(redis, "FUNCTION", "LOAD", LIBRARY)
            ask(redis, "SAVE")
            output = self.tool("--import", redis.directory / "dump.rdb", f"127.0.0.1:{cluster.nodes[1].proxy_port}")
        self.assertEqual(output, "100%: imported 100 keys, 1 function libraries\n")
        self.assertEqual([ask(leader, "FCALL", "answer", 0) for leader in cluster.nodes], [42, 42])

    @unittest.skipUnless(LONG, "it needs a large file")
    def test_an_import_survives_the_loss_of_leaders(self):
        cluster = self.enterContext(Movable(2, 3, ("--election-timeout", 1000 * SLOWDOWN)))
        with RedisServer() as redis:
            ask(redis, "DEBUG", "POPULATE", 100_000, "key", 100)
            ask(redis, "SAVE")
            leaders = cluster.leaders()
            with subprocess.Popen([SERVER, "--import", redis.directory / "dump.rdb", address(leaders[0])],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as tool:
                wait_for(lambda: ask(leaders[1], "DBSIZE"), "first keys", step=0.001)
                for leader in leaders:
                    leader.kill()
                output = tool.communicate()[0]
        self.assertEqual(tool.returncode, 0, output)
        self.assertEqual(sum(ask(leader, "DBSIZE") for leader in cluster.leaders()), 100_000)

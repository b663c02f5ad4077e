"""redraft-admin import brings keys back from an archive or a backup, and a restore keeps what applications notice."""

import fnmatch
import os
import random
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from admin.admin_tool import ask, on_terminal, run
from clocks.test_clocks import WallShift
from cluster import Cluster, Proxied, StandaloneProxy, fresh_seed, wait_for
from shards.sharded import Sharded

LONG = bool(os.environ.get("REDRAFT_LONG"))
WRITES = (("SET", "value"), ("RPUSH", "a", "b"), ("HSET", "field", 1), ("ZADD", 2, "member"), ("XADD", "1-1", "f", "v"),
          ("JSON.SET", "$", '{"a":1}'), ("BF.ADD", "item"))


def state_of(client):
    return {key: (client.ask("DUMP", key), client.ask("PEXPIRETIME", key)) for key in client.ask("KEYS", "*")}


class Undo(unittest.TestCase):
    def start(self, shards):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.archive = self.folder / "archive"
        options = ("--archive-dir", self.archive, "--archive-interval", 1)
        self.cluster = self.enterContext(Sharded(shards, options=options))
        self.node = self.cluster.nodes[0]
        self.proxy = self.enterContext(StandaloneProxy(self.cluster.nodes))
        self.client = self.enterContext(self.proxy.connect())

    def index_before(self, command):
        entry = ask("log", self.archive, "--wait", "--command", command)["entries"][0]
        return f"{entry['shard']}:{entry['index'] - 1}" if "shard" in entry else entry["index"] - 1

    def compare_with_model(self, shards):
        self.start(shards)
        generator, client = random.Random(fresh_seed()), self.client
        for number in range(200):
            (command, *arguments), key = generator.choice(WRITES), f"{generator.choice('abc')}:{number}"
            client.ask(command, key, *arguments)
            if generator.random() < 0.5:
                client.ask("PEXPIRE", key, generator.randrange(10**7, 10**8))
        client.ask("FUNCTION", "LOAD", "#!lua name=old\nredis.register_function('f', function() end)")
        before = state_of(client)
        ask("backup", self.folder / "backup", at=self.node)
        client.ask("FLUSHALL")
        client.ask("FUNCTION", "FLUSH")
        logs = "".join(node.log.read_text() for node in self.cluster.nodes)
        self.assertRegex(logs, r"User default at 127.0.0.1:\d+ asks for FLUSHALL")
        self.assertNotIn("script or transaction", logs)
        for source in ((self.archive, "--to-index", self.index_before("flushall")), (self.folder / "backup",)):
            for option in ("--dry-run", "--skip-existing", "--yes", None):
                pattern = generator.choice(("*", "a:*", "[bc]:1*"))
                for key in generator.sample(sorted(before), 50):
                    client.ask(*generator.choice((("SET", key, "newer"), ("DEL", key))))
                matching = {key: one for key, one in before.items() if fnmatch.fnmatchcase(key.decode(), pattern)}
                client.ask("SET", min(matching), "newer")
                present = state_of(client)
                result = ask("import", *source, "--match", pattern, *filter(None, [option]), at=self.node,
                             status=0 if option else 1)
                self.assertEqual((result["existing"], result["missing"]),
                                 (len(matching.keys() & present), len(matching.keys() - present)))
                wanted = {"--skip-existing": {**matching, **present}, "--yes": {**present, **matching}}
                self.assertEqual(state_of(client), wanted.get(option, present), (source, option, pattern))
        self.assertEqual(client.ask("FUNCTION", "LIST"), [])

    def test_one_shard(self):
        self.compare_with_model(1)

    def test_three_shards(self):
        self.compare_with_model(3)

    def test_a_flush_is_undone_while_clients_write(self):
        self.start(1)
        keys = 1_000_000 if LONG else 20_000
        subprocess.run(["redis-cli", "-p", str(self.node.port), "DEBUG", "POPULATE", str(keys)], check=True,
                       stdout=subprocess.DEVNULL)
        self.client.ask("EVAL", "return redis.call('flushall')", 0)
        self.assertIn("has run, in a script or transaction, FLUSHALL", self.node.log.read_text())
        with ThreadPoolExecutor() as pool:
            undone = pool.submit(
                lambda: ask("import", self.archive, "--to-index", self.index_before("eval"), at=self.node))
            written = 0
            while not undone.done():
                written = self.client.ask("INCR", "other")
        self.assertEqual(undone.result()["keys"], keys)
        self.assertEqual((self.client.ask("DBSIZE"), int(self.client.ask("GET", "other"))), (keys + 1, written))

    def test_a_killed_node_does_not_make_imported_keys_count_as_kept(self):
        self.start(1)
        with self.node.connect() as node:
            node.ask("DEBUG", "POPULATE", 200_000)
        ask("backup", self.folder / "backup", at=self.node)
        self.client.ask("FLUSHALL")
        self.client.ask("SET", "key:7", "newer")
        with ThreadPoolExecutor() as pool:
            imported = pool.submit(ask, "import", self.folder / "backup", "--skip-existing", at=self.node)
            wait_for(lambda: self.client.ask("DBSIZE") > 1, "the first keys", 60, step=0.001)
            self.node.kill()
            self.node.start()
        self.assertEqual([imported.result()[name] for name in ("keys", "kept")], [199_999, 1])
        self.assertEqual((self.client.ask("DBSIZE"), self.client.ask("GET", "key:7")), (200_000, b"newer"))

    def test_the_question_counts_the_keys_and_a_pattern_without_a_match_is_an_error(self):
        self.start(1)
        self.client.ask("MSET", "a", 1, "b", 1)
        ask("export", self.folder / "dump.rdb", at=self.node)
        self.client.ask("MSET", "a", 2, "b", 2)
        status, shown = on_terminal("import", self.folder / "dump.rdb", "--match", "a", at=self.node, typed="y\n")
        self.assertEqual((status, self.client.ask("MGET", "a", "b")), (0, [b"1", b"2"]))
        self.assertIn("This replaces 1 key in", shown)
        self.assertEqual(ask("import", self.folder / "dump.rdb", "--match", "a", "--match", "b", "--yes",
                             at=self.node)["keys"], 2)
        self.assertIn("no matching key",
                      ask("import", self.folder / "dump.rdb", "--match", "c", at=self.node, status=1)["error"])

    def test_a_corrupt_backup_imports_nothing(self):
        self.start(1)
        self.client.ask("SET", "a", "a" * 100)
        backup = self.folder / "backup"
        ask("backup", backup, at=self.node)
        self.client.ask("DEL", "a")
        backup.write_bytes(backup.read_bytes()[:-20])
        error = ask("import", backup, "--yes", at=self.node, status=None)["error"]
        self.assertIn("Nothing was imported", error)
        self.assertNotIn("Restore", error)
        self.assertEqual(self.client.ask("DBSIZE"), 0)

    def test_log_says_that_newer_entries_are_not_archived(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        with Cluster(1, options=("--archive-dir", folder)) as cluster, cluster.connect() as client:
            wait_for(lambda: client.info("persistence")["archive_status"] == "ok", "the archive")
            client.ask("DEL", "key")
            self.assertIn("Newer entries are not archived yet", run("log", folder)[1])
            self.assertIn("Newer entries are not archived yet", ask("log", folder)["note"])
            self.assertNotIn("Newer entries", run("log", folder, "--to", int(time.time() - 600) * 1000)[1])


class Restores(unittest.TestCase):
    def test_keyspace_events_stay_on_unless_the_new_node_has_its_own_line(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with Proxied() as old, StandaloneProxy(old.nodes) as proxy, proxy.connect() as client:
            client.ask("CONFIG", "SET", "notify-keyspace-events", "AKE", "tracking-table-max-keys", 500,
                       "min-replicas-to-write", 1)
            ask("backup", folder / "backup", at=old.nodes[0])
        ask("restore", folder / "backup", "--dir", folder / "data")
        with Cluster(1, options=("--tracking-table-max-keys", 700), directories=[folder / "data"]) as new:
            def settings():
                with new.connect() as node:
                    return [node.ask("CONFIG", "GET", name)[1]
                            for name in ("notify-keyspace-events", "tracking-table-max-keys", "min-replicas-to-write")]
            self.assertEqual(settings(), [b"AKE", b"700", b"0"])
            with StandaloneProxy(new.nodes) as proxy, proxy.connect() as client:
                client.ask("CONFIG", "SET", "tracking-table-max-keys", 900)
            new.nodes[0].stop()
            new.start()
            self.assertEqual(settings(), [b"AKE", b"900", b"0"])

    def test_one_staging_node_takes_an_old_backup_of_three_at_once(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shift = WallShift()
        self.addCleanup(shift.close)
        shift.set(-86400)
        with Cluster(environments=[shift.environment] * 3) as old, old.connect() as client:
            client.ask("SET", "key", 1)
            ask("backup", folder / "backup", at=old.nodes[0])
        with Sharded(0) as new:
            node, = new.start_group(1, "--bootstrap", "no", "--archive-dir", folder / "archive", wait=False)
            status, output = run("restore", folder / "backup", "--nodes", f"127.0.0.1:{node.port}", "--yes",
                                 "--timeout", 30)  # less than archive-interval
            self.assertEqual(status, 0, output)
            self.assertIn("has only 1 of the 3 voters", output)
            with node.connect() as client:
                self.assertEqual(client.ask("GET", "key"), b"1")

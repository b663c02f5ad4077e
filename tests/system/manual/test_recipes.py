"""Every recipe of the manual, as pasted, on a cluster with snapshots, a compacted log, changed members, users and TLS.

A new recipe needs a test that names it in @runs, or an entry in NOT_RUN, unless it is an excerpt of a program in
examples/, which test_examples.py runs. Each test leaves three members behind.
"""

import functools
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import ROOT, SERVER, Cluster, Process, RedisServer, free_ports, wait_for
from manual import pages
from manual.machines import PASSWORD, PackagedCluster
from shards.sharded import Sharded

LONG = bool(os.environ.get("REDRAFT_LONG"))
AS_PRINTED = "test_as_printed.py runs it"
# page: {a part of the recipe: why it is not run here}. The empty part stands for all recipes of the page.
NOT_RUN = {
    "README.md": {
        "./quickstart": "installs packages, builds, and uses fixed ports",
        "restart:": "sample output",
        "increments lost": "sample output",
        "import redis": "sessions/test_demo.py runs it",
    },
    "backup.md": {
        **dict.fromkeys(("systemctl edit", "[Service]"), "a drop-in needs a running systemd"),
        "D/shard-1": AS_PRINTED,
    },
    "clients.md": {
        **dict.fromkeys(("mode tcp", "listen "), "libraries/test_haproxy.py runs it"),
        "redraft-admin config check": "names a command",
    },
    "command-line.md": {"Usage:": "the output of the program"},
    "commands.md": {"redraft-admin ": "names a command"},
    "configuration.md": {"redis-cli --cluster": "names a client", "redraft-admin bootstrap": "names a command",
                         "redraft-server proxy": "names a command"},
    "troubleshooting.md": {"is degraded:": "sample output"},
    "glossary.md": {"redraft-server proxy": "names a command"},
    "connect.md": {
        **dict.fromkeys(("hello.", "Hello.java"), "test_examples.py runs it, with the library installed"),
        "redraft-admin status": "names a command",
        "redraft-server proxy": AS_PRINTED,
    },
    "data-transfer.md": {"redis-cli --cluster backup": "names a command"},
    "deploy.md": {
        **dict.fromkeys(("initial-cluster 1=", "initial-slots none", "bootstrap --nodes", "SET greeting"),
                        "needs machines without other settings; test_deploy_page.py runs it"),
        "redraft-admin init": "admin/test_setup.py runs it",
        "openssl rand": "does not involve redraft",
        "redraft-server@7001": "packages/test_debian.py runs it",
    },
    "errors.md": {"redraft-admin recover": "names a command"},
    "info.md": {"raft_node1:": "sample output"},
    "install.md": {
        "./quickstart": "installs packages, builds, and uses fixed ports; packages/test_debian.py installs the package",
        "--initial-cluster": AS_PRINTED,
        "cmake -B": "builds everything again; packages/test_install.py does that with --long",
        "podman ": "needs a container runtime; tests/kubernetes runs it",
    },
    "kubernetes.md": {"": "they need an engine; tests/kubernetes runs them"},
    "locks.md": {"$ examples/": "test_examples.py runs it"},
    "metrics.md": {"promtool check metrics": "http/test_http.py runs it"},
    "migrate.md": {
        "redis-cli --cluster backup": AS_PRINTED,
        "dump.rdb.indexes": "import/test_modules.py runs it",
    },
    "monitoring.md": dict.fromkeys(("PROXY  ", "warning: The proxy"), "sample output"),
    "overview.md": {"./quickstart demo": "sessions/test_demo.py runs it"},
    "performance.md": {"redis-cli --pipe": "names a client", "bench/report": "takes minutes on an idle machine"},
    "poison-commands.md": {"redis-cli --pipe": "names a client", "READ bomb": AS_PRINTED},
    "proxy-protocol.md": {"": "an example exchange"},
    "queue.md": {
        **dict.fromkeys(("examples/job_queue.py", "kill -9", "./quickstart"), "test_queue_page.py runs it"),
        "apt install python3-redis": "./runtests installs that package",
    },
    "recipes.md": {"$ examples/": "test_examples.py runs it"},
    "recovery.md": dict.fromkeys(("--nodes 10.0.", "$a bootstrap no", "-h 10.0.1.3 recover"),
                                 "needs shards; disasters/test_recovery_page.py runs it"),
    "retries.md": dict.fromkeys(("$ id=", "def once", "async function once"), AS_PRINTED),
    "security.md": {
        "openssl rand": "does not involve redraft",
        "cluster-secret-also": AS_PRINTED,
        "cryptsetup": "needs root and a block device",
        "gpg --encrypt": "needs GnuPG and a key; test_object_stores_and_restore sends a backup through a pipe",
    },
    "shards.md": {
        **dict.fromkeys(("for port in", "for id in", "-p 7001 shard "), AS_PRINTED),
        **dict.fromkeys(("shard add HOST", "--cluster add-node", "--cluster re"), "names a command"),
        "shard check": "takes ten minutes; the suite shards runs it for seconds",
        "./quickstart": "installs packages, builds, and uses fixed ports",
    },
    "sizing.md": {"snapshot size": "a formula"},
    "standby.md": {"": "needs two regions; disasters/test_standby_page.py runs it"},
    "tls.md": {
        "./quickstart --tls": "installs packages, builds, and uses fixed ports",
        "nodes 10.0.": "uses fixed ports; proxy/test_observed.py starts a proxy with TLS",
    },
    "upgrade.md": {
        "apt install ": "packages/test_debian.py installs the package; released/test_released.py replaces nodes",
    },
    **{page: {"": "for developers"} for page in ("generator.md", "lua-safety.md", "testing.md")},
    **{page: {"": "file layouts"} for page in ("shard-backups.md", "snapshot-format.md", "wal-format.md")},
}
RUN = {("tls.md", "tls-port 6390")}  # every machine's configuration


def runs(page, *parts):
    """Passes the text of each recipe to the test."""
    RUN.update((page, part) for part in parts)

    def decorate(test):
        @functools.wraps(test)
        def with_recipes(self, *earlier):
            return test(self, *earlier, *(pages.find(page, part) for part in parts))
        return with_recipes
    return decorate


class Coverage(unittest.TestCase):
    def test_every_recipe_is_run_or_listed_with_a_reason(self):
        run = {pages.Recipe(page, pages.find(page, part)) for page, part in RUN}
        unknown = [recipe for recipe in pages.all_recipes()
                   if recipe not in run and not pages.is_excerpt(recipe.text)
                   and not any(part in recipe.text for part in NOT_RUN.get(recipe.page, ()))]
        self.assertFalse(unknown, "run these in test_recipes.py, or add them to its NOT_RUN")

    def test_an_excerpt_has_whole_lines_of_an_example(self):
        self.assertTrue(pages.is_excerpt("finally:\n    r.execute_command(\"DELIFEQ\", name, owner)"))
        self.assertFalse(pages.is_excerpt("finally:\nr.execute_command(\"DELIFEQ\", name, owner)"))
        self.assertFalse(pages.is_excerpt("r.execute_command"))

    def test_all_kinds_of_recipes_are_found(self):
        page = "Run `redis-cli\nPING`, not `bind`.\n\n    a\n      b\n\n1. Then\n\n       c\n\n```sh\nd\n\n    e\n```\n"
        self.assertCountEqual(pages.recipes_in(page), ["redis-cli PING", "a\n  b", "c", "d\n\n    e"])


class DocumentRecipes(unittest.TestCase):
    """These have a node of their own, because the other recipes export their data to a Redis without modules."""

    def assert_transcript(self, port: int, transcript: str) -> None:
        """Types the lines that begin with "> " into redis-cli, and expects the other lines as its output."""
        lines = transcript.splitlines()
        typed = "".join(f"{line[2:]}\n" for line in lines if line.startswith("> "))
        output = subprocess.run(["redis-cli", "--no-raw", "-h", "127.0.0.1", "-p", str(port)], input=typed, text=True,
                                capture_output=True, check=True, timeout=60).stdout
        # redis-cli prints the duration of a slow command after its reply.
        self.assertEqual([line for line in output.splitlines() if not re.fullmatch(r"\([\d.]+s\)", line)],
                         [line for line in lines if not line.startswith("> ")])

    @runs("bloom.md", "BF.RESERVE seen")
    @runs("json.md", "JSON.SET order:1")
    @runs("search.md", "FT.CREATE items")
    @runs("redis-semantics.md", "MSET alice", "EXISTS refused")
    def test_examples(self, *transcripts):
        with Cluster(1, options=("--cluster-enabled", "yes")) as cluster:
            for transcript in transcripts:
                self.assert_transcript(cluster.wait_leader().port, transcript)

    @runs("shards.md", "DECRBY alice")
    def test_a_transaction_across_shards(self, transcript):
        with Sharded(3, proxy=True) as cluster:
            self.assert_transcript(cluster.nodes[0].proxy_port, transcript)

    @runs("search.md", "FT.CREATE open")
    def test_an_index_with_a_filter(self, create):
        with Cluster(1) as cluster, cluster.wait_leader().connect() as node:
            node.ask(*shlex.split(create))
            for number, (state, total) in enumerate((("closed", 10), ("new", 10), ("new", 9))):
                node.ask("HSET", f"order:{number}", "state", state, "total", total)
            self.assertEqual(node.ask("FT.SEARCH", "open", "*", "NOCONTENT"), [1, b"order:1"])


class Recipes(unittest.TestCase):
    names = itertools.count()

    @classmethod
    @runs("deploy.md", "install -d")
    def setUpClass(cls, first_start):
        cls.cluster = cluster = PackagedCluster()
        cls.addClassCleanup(cluster.__exit__, None)
        cluster.__enter__()
        machines = [cluster.add_machine(f"node-id {number}", "databases 32") for number in (1, 2, 3)]
        members = ",".join(f"{number}=127.0.0.1:{machine.port}" for number, machine in enumerate(machines, 1))
        for machine in machines:
            machine.configure(f"initial-cluster {members}")
            cluster.paste(machine, first_start)
        cluster.wait_complete()
        with cluster.connect() as node:
            rules = re.search(r"the user needs\s`(.*?)`", (ROOT / "docs/operate/backup.md").read_text())[1]
            node.ask("ACL", "SETUSER", "backup", "on", ">secret-of-backup", *rules.split())
        replaced = cluster.followers()[0]
        cluster.add_machine(f"join 127.0.0.1:{cluster.wait_leader().port}").start()
        cluster.wait_complete()
        cluster.forget(replaced)
        replaced.stop()

    def setUp(self):
        """Every node gets a snapshot of the current members, which compacts its log."""
        self.assertTrue(all(machine.alive for machine in self.cluster.nodes), "an earlier test has left a node down")
        self.leader, self.follower = self.cluster.wait_leader(), self.cluster.followers()[0]
        with self.leader.connect() as node:
            node.ask("FUNCTION", "LOAD", "REPLACE", "#!lua name=shop\nredis.register_function('f', function() end)")
            node.ask("SELECT", 20)
            node.ask("HINCRBY", "before-snapshot", "field", 1)
        self.cluster.wait_equal()
        for machine in self.cluster.nodes:
            with machine.connect() as node:
                node.ask("SAVE")
        self.ask("INCR", "after-snapshot")
        self.digest = self.cluster.wait_equal()

    def ask(self, *words):
        with self.cluster.connect() as node:
            return node.ask(*words)

    def paste(self, machine, recipe, *arguments):
        status, output = self.cluster.paste(machine, recipe, *arguments)
        self.assertEqual(status, 0, f"{recipe}\n{output}")
        return output

    def new_path(self):
        return self.cluster.directory / f"path-{next(self.names)}"

    def backup(self):
        file = self.new_path()
        self.paste(self.follower, "redraft-admin backup FILE", {"FILE": file})
        return file

    def archive(self):
        """The follower's archive, once it has every write."""
        self.cluster.wait_equal()
        self.follower.wait_archived()
        with self.follower.connect() as node:
            return Path(node.info("persistence")["archive_folder"])

    def assert_restored(self, directory):
        """A node that starts on the directory has the data and users of the test's beginning."""
        port = free_ports(1)[0]
        copy = Process(directory, port, [SERVER, "--port", port, "--bind", "127.0.0.1", "--dir", directory,
                                         "--enable-debug-command", "yes", *Cluster.sizes])
        copy.start()
        self.addCleanup(copy.kill)
        wait_for(lambda: not copy.loads(), "restored node")
        with copy.connect() as node:
            node.ask("AUTH", PASSWORD)
            node.ask("DBSIZE")  # waits for the replay of the log
            self.assertEqual(node.ask("DEBUG", "DIGEST"), self.digest)
            self.assertIn(b"backup", node.ask("ACL", "USERS"))

    def assert_restorable(self, source):
        directory = self.new_path()
        self.paste(self.follower, "redraft-admin restore SOURCE --dir D", {"SOURCE": source, "D": directory})
        self.assert_restored(directory)

    def assert_survives_the_loss_of(self, machine):
        """The other two hold all data and are a majority."""
        self.assertEqual(self.cluster.wait_complete(), self.digest)
        for joined in set(self.cluster.nodes) - {machine}:
            with joined.connect() as node:
                self.assertNotEqual(node.info("raft")["raft_snapshot_index"], "0", "the log was not compacted")
        machine.stop()
        self.ask("INCR", "after-recovery")
        machine.start()
        self.cluster.wait_complete()

    # ---- Backups

    @runs("backup.md", "backup FILE", "verify FILE")
    def test_backup_and_check(self, backup, check):
        for line in pages.variants(backup):
            file = self.new_path()
            self.paste(self.follower, line, {"FILE": file, "MB": 50})
            self.assertEqual(self.paste(self.follower, check, {"FILE": file, "ARCHIVE": self.archive()}).count("Sound"),
                             2)
        self.assert_restorable(file)

    @runs("backup.md", "gcloud storage cp", "--to-time 2026")
    def test_object_stores_and_restore(self, upload, restore):
        self.paste(self.follower, upload)
        self.assertEqual(len(list(self.cluster.directory.glob("stores/*/BUCKET/redraft-*"))), 3)
        with self.cluster.connect() as node:
            index = node.info("raft")["raft_applied_index"]
        words = {"FILE": self.backup(), "ARCHIVE": self.archive(), "INDEX": index,
                 "2026-01-31T12:00:00Z": "$(date -u +%FT%T.%3NZ)"}
        for line in itertools.chain(*map(pages.variants, restore.splitlines())):
            with self.subTest(line):
                directory = self.new_path()
                self.paste(self.follower, line, {**words, "D": directory})
                self.assert_restored(directory)

    @runs("backup.md", "rclone copy DIR", "aws s3 sync DIR")
    def test_copy_of_an_archive(self, *copies):
        archive = self.archive()
        for copy in copies:
            self.follower.signal(signal.SIGSTOP)  # unlike the real tools, cp fails when a file is renamed meanwhile
            try:
                self.paste(self.follower, copy, {"DIR": archive.parent})
            finally:
                self.follower.signal(signal.SIGCONT)
            self.assert_restorable(self.cluster.directory / "stores" / copy.split()[0] / "BUCKET" / archive.name)

    @runs("backup.md", "--command flushall")
    def test_undoing_a_flush(self, recipe):
        before = sorted(self.ask("KEYS", "*"))
        self.ask("FLUSHALL")
        search, sample, undo = recipe.splitlines()
        archive = self.follower.root / "archive"
        found = self.paste(self.follower, search, {"ARCHIVE": archive}).splitlines()[-1]
        self.assertRegex(found, re.sub(r"\d+", r"\\d+", sample.removeprefix("# ")))
        self.paste(self.follower, undo, {"ARCHIVE": archive, "1842": int(found.split()[0]) - 1})
        self.assertEqual(sorted(self.ask("KEYS", "*")), before)

    @runs("troubleshooting.md", "HOTKEYS START")
    def test_finding_the_client_of_a_hot_key(self, recipe):
        with self.leader.connect() as client, ThreadPoolExecutor() as pool:
            pasted = pool.submit(self.cluster.paste, self.leader, "set +o pipefail\n" + recipe.replace("5", "1"),
                                 {"KEY": "hot"})
            while not pasted.done():
                client.ask("GET", "hot")
            address = re.search(r"addr=(\S+)", client.ask("CLIENT", "INFO").decode())[1]
        self.assertRegex(pasted.result()[1], rf"(?s)\nhot\n.*\n\d+ {address}")

    @runs("backup.md", "verify --restore")
    def test_drill(self, drill):
        for source in (self.archive(), self.backup()):
            self.assertIn(f"db0: keys={self.ask('DBSIZE')}\n", self.paste(self.follower, drill, {"ARCHIVE": source}))
        self.assertEqual(list(self.follower.root.glob("tmp/redraft-*")), [])

    # ---- Disasters

    def join_again(self, recipe, first):
        for machine in self.cluster.nodes:
            if machine is not first:
                self.paste(machine, recipe, {"10.0.0.1:6379": f"127.0.0.1:{first.port}"})
        self.assert_survives_the_loss_of(first)

    @runs("backup.md", "--dir /var/lib/redraft")
    @runs("membership.md", "$a join")
    def test_restore_on_packaged_machines(self, restore, join):
        file, machine = self.backup(), self.follower
        self.ask("SET", "lost", "since the backup")
        for node in self.cluster.followers() + [self.leader]:
            node.kill()
        lines = re.sub(r"(?m)^(node-id|initial-cluster|join) .*", "", machine.configuration.read_text())
        machine.configuration.write_text(lines)
        machine.configure("node-id 3", f"initial-cluster 1=127.0.0.1:{self.leader.port},3=127.0.0.1:{machine.port}")
        self.paste(machine, restore, {"FILE": file})
        self.assertTrue(list(machine.root.glob("var/lib/redraft.*/identity")))
        self.join_again(join, machine)

    @runs("recovery.md", "/tmp/node-2", "recover /var/lib/redraft\n")
    @runs("membership.md", "$a join")
    def test_quorum_is_lost(self, compare, recover, join):
        survivor = self.follower
        for machine in self.cluster.nodes:
            machine.kill()
        shutil.copytree(self.cluster.nodes[self.cluster.nodes.index(survivor) - 1].directory,
                        survivor.root / "tmp/node-2")
        self.leader.empty_disk()
        self.assertIn("Nothing was changed", self.paste(survivor, compare))
        self.paste(survivor, recover)
        self.assertTrue((survivor.directory / "recovery.txt").exists())
        self.join_again(join, survivor)

    @unittest.skipUnless(LONG, "only with --long: all nodes crash twice")
    @runs("poison-commands.md", "CLUSTER POISON SHOW")
    def test_skipping_a_command(self, session):
        counter = self.ask("GET", "after-snapshot")
        self.ask("DEBUG", "POISON", "KILL", "ON-REPLAY")
        self.cluster.wait_equal()
        for machine in self.cluster.nodes:
            machine.kill()
            machine.configure("election-timeout 1000")

        def waits_for_operator(machine):
            if not machine.alive:
                machine.start()
            with machine.connect(timeout=2) as node:
                return node.info("raft").get("raft_halted_waits_for") == "operator"
        wait_for(lambda: all([waits_for_operator(machine) for machine in self.cluster.nodes]), "halted nodes", 60)
        show = session.splitlines()[0].removeprefix("$ ")
        words = {"-p 7001": f"-p {self.follower.tls_port}"}
        skip = re.search("To skip it: (.*)", self.paste(self.follower, show, words))[1]
        self.paste(self.follower, show.replace("CLUSTER POISON SHOW", skip), words)
        self.cluster.wait_complete()
        self.assertEqual(self.ask("GET", "after-snapshot"), counter)
        for machine in self.cluster.followers() + [self.cluster.wait_leader()]:
            machine.stop()
            machine.configure("election-timeout 5000")
            machine.start()
            self.cluster.wait_equal()

    # ---- Members and upgrades

    @runs("membership.md", "member list", "member remove 4", "member remove 2", "--join 10.0.0.1:7001", "member add",
          "member demote", "member promote")
    @runs("recovery.md", "member remove --force")
    def test_changing_members(self, members, remove, replace, join, meet, demote, promote, force):
        cluster, here = self.cluster, self.leader
        self.assertEqual(self.paste(here, members).count(" yes\n"), 3)
        joined, met = cluster.add_machine(), cluster.add_machine("join wait")
        other = cluster.add_machine(f"join 127.0.0.1:{here.port}")
        words = {"7004": joined.port, "node-4": joined.directory, "10.0.0.1:7001": f"127.0.0.1:{self.follower.port}"}
        joined.command += [str(words.get(word, word)) for word in shlex.split(join)[1:]]
        for machine in (joined, met, other):
            machine.start()
        self.paste(here, meet, {"HOST:PORT": f"127.0.0.1:{met.port}"})
        self.assertEqual(cluster.wait_complete(), self.digest)
        for recipe, role in ((demote, "learner"), (promote, "voter")):
            self.paste(here, recipe, {"NODE": cluster.id_of(joined)})
            self.assertEqual(cluster.listed()[joined.port]["role"], role)
        self.follower.empty_disk()
        for machine, recipe in ((self.follower, replace), (joined, remove), (other, force)):
            self.paste(here, recipe, dict.fromkeys(("2", "4", "NODE"), cluster.id_of(machine)))
            cluster.retire(machine)
        self.assertEqual(cluster.wait_complete(), self.digest)

    @unittest.skipUnless(LONG, "only with --long: the leader waits an election timeout")
    def test_replacing_a_disk_and_moving_a_node(self):
        """These two recipes of membership.md have no command line."""
        machine = self.cluster.add_machine(f"join 127.0.0.1:{self.leader.port}")
        machine.start()
        self.cluster.wait_complete()
        old_id = self.cluster.id_of(machine)
        machine.empty_disk()
        machine.start()
        wait_for(lambda: len(self.ask("CLUSTER", "NODES").splitlines()) == 4 and self.cluster.id_of(machine) != old_id,
                 "replacement of the lost disk", 60)
        machine.stop()
        machine.port = free_ports(1)[0]
        machine.configure(f"port {machine.port}")
        machine.start()
        self.assertEqual(self.cluster.wait_complete(), self.digest)
        self.cluster.forget(machine)
        machine.stop()

    @runs("membership.md", "leader transfer")
    @runs("deploy.md", "drain 1")
    def test_transferring_leadership(self, transfer, drain):
        node = self.cluster.id_of(self.follower)
        self.paste(self.leader, transfer, {"2": node})
        self.assertIs(self.cluster.wait_leader(), self.follower)
        self.paste(self.leader, drain, {"1": node})
        self.assertIsNot(self.cluster.wait_leader(), self.follower)

    @runs("deploy.md", "redraft-admin status", "config check")
    @runs("recovery.md", "redraft-admin status")
    @runs("guarantees.md", "redraft-admin status")
    @runs("monitoring.md", "redraft-admin status")
    @runs("upgrade.md", "redraft-admin status")
    @runs("troubleshooting.md", "redraft-admin status", "redraft-admin report")
    @runs("poison-commands.md", "redraft-admin report")
    @runs("tls.md", "cert create")
    def test_commands_that_leave_the_cluster_as_it_is(self, *recipes):
        for recipe in dict.fromkeys(recipes):
            self.paste(self.follower, recipe, {f"10.0.0.{number}": f"127.0.0.{number}" for number in (1, 2, 3)})
        for name in ("redraft-report.txt", "tls/node.crt"):
            self.assertTrue((self.follower.configuration.parent / name).exists())

    @runs("upgrade.md", "feature-level-max 6", "upgrade status", "upgrade finalize")
    def test_holding_the_feature_level(self, line, status, finalize):
        machine, original = self.follower, self.follower.configuration.read_text()
        with machine.connect() as node:
            level = node.info("raft")["raft_cluster_level"]
        machine.configure(re.sub(r"\d+$", level, line))
        machine.stop()
        machine.start()
        self.cluster.wait_equal()
        machine.configuration.write_text(original)
        with machine.connect() as node:
            self.assertEqual(node.ask("CONFIG", "GET", "feature-level-max")[1].decode(), level)
            # A node that has just started learns the TLS ports of its peers with their next heartbeats.
            wait_for(lambda: "The upgrade is complete" in self.cluster.paste(machine, status)[1], "complete upgrade")
            self.paste(machine, finalize)
            self.assertEqual(node.ask("CONFIG", "GET", "feature-level-max")[1], b"0")

    # ---- Migration

    @runs("migrate.md", "INFO keyspace", "--no-cutover", "redraft-admin -h NEW migrate OLD:6379", "SHUTDOWN SAVE")
    def test_migration_from_a_redis(self, prepare, follow, cut_over, shut_down):
        self.ask("FLUSHALL")
        self.ask("FUNCTION", "FLUSH")
        with RedisServer("--repl-diskless-sync-delay", 0) as old, old.connect() as source:
            source.ask("SET", "migrated", "yes")
            source.ask("CONFIG", "SET", "requirepass", PASSWORD)
            words = {"-h OLD -p 6379": f"-p {old.port}", "OLD:6379": f"127.0.0.1:{old.port}", "-h NEW": "-h 127.0.0.1"}
            for recipe in (prepare, follow, cut_over, shut_down):
                self.paste(self.follower, recipe, words, {"REDIS_PORT": str(old.port), "REDRAFT_SOURCE_AUTH": PASSWORD})
        self.assertEqual(self.ask("GETDEL", "migrated"), b"yes")

    @runs("migrate.md", "export dump.rdb")
    def test_export(self, recipe):
        self.paste(self.follower, recipe, {"-h HOST -p PORT": f"-p {self.follower.tls_port}"})
        for name in ("dump.rdb", "f.rdb"):
            subprocess.run(["redis-check-rdb", self.follower.configuration.with_name(name)], check=True, timeout=60,
                           stdout=subprocess.DEVNULL)

    # ---- Security, monitoring and applications

    @runs("security.md", "ACL SETUSER default", "CONFIG SET requirepass")
    def test_changing_the_password(self, add, finish):
        def accepts(password):
            with Process.connect(self.follower) as node:
                return not node.call("AUTH", password).is_error
        for old, new in ((PASSWORD, "another"), ("another", PASSWORD)):
            self.paste(self.follower, add, {"OLD": old, "NEW": new})
            self.assertEqual((accepts(old), accepts(new)), (True, True))
            self.paste(self.follower, finish, {"NEW": new})
            self.assertEqual((accepts(old), accepts(new)), (False, True))

    @runs("security.md", "CLIENT KILL USER app")
    def test_taking_access_away(self, revoke):
        with self.leader.connect() as admin, Process.connect(self.leader) as client:
            admin.ask("ACL", "SETUSER", "app", "on", ">word", "+ping")
            client.ask("AUTH", "app", "word")
            self.paste(self.follower, revoke)
            self.assertTrue(client.at_end())
            admin.ask("ACL", "DELUSER", "app")

    @runs("tls.md", "--cacert ca.crt", "CONFIG SET tls-cert-file")
    @runs("migrate.md", "--tls --rdb dump.rdb", "import FILE")
    def test_tls(self, client, reload, fetch, load):
        self.assertEqual(self.paste(self.leader, client + " PING", {"-p 6390": f"-p {self.leader.tls_port}"}), "PONG\n")
        self.assertEqual(self.paste(self.leader, reload), "OK\n")
        self.paste(self.leader, fetch)
        keys = sorted(self.ask("KEYS", "*"))
        self.ask("FLUSHALL")
        self.ask("FUNCTION", "FLUSH")
        self.paste(self.leader, load, {"FILE...": "dump.rdb"})
        self.assertEqual(sorted(self.ask("KEYS", "*")), keys)

    @runs("monitoring.md", "livenessProbe")
    def test_probes(self, probes):
        paths = re.findall(r"path: (\S+),", probes)
        self.assertEqual(len(paths), 2)
        for path, machine in itertools.product(paths, self.cluster.nodes):
            wait_for(lambda: urllib.request.urlopen(f"http://127.0.0.1:{machine.http_port}{path}", timeout=5).read(),
                     path)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    @runs("monitoring.md", "scrape_configs")
    def test_prometheus(self, configuration):
        folder = shutil.copytree(ROOT / "docs/operate/monitoring", self.new_path())
        (folder / "prometheus.yml").write_text(configuration)
        subprocess.run(["promtool", "check", "config", folder / "prometheus.yml"], check=True, timeout=60,
                       stdout=subprocess.DEVNULL)

    @runs("retries.md", "XADD orders")
    def test_idempotency_keys_of_streams(self, recipe):
        with self.cluster.connect() as node:
            def replies():
                return [node.ask(*shlex.split(line, comments=True)) for line in recipe.splitlines()]
            self.assertEqual(replies(), replies())

"""The manual's examples with fixed ports, run by a shell as they are printed. Each test has network and process
namespaces of its own, so the ports are free, and the daemons end with the test."""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import npm
from cluster import SERVER, SLOWDOWN, Cluster
from manual import pages
from manual.programs import transcript

# `until_prints TEXT COMMAND...` stands for a reader who looks again until a cluster has formed.
PROLOGUE = r"""
ip link set lo up
until_prints() {
  for _ in $(seq 1200); do
    [[ $("${@:2}" 2>&1) != *"$1"* ]] || return 0
    sleep 0.05
  done
  echo "no '$1' from ${*:2}"
  return 1
}
"""
HEALTHY = "until_prints 'The cluster is healthy' redraft-admin -p 7001 status"


@unittest.skipUnless(os.geteuid() == 0, "namespaces need root")
class Shell(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=Cluster.parent_directory)))
        (self.folder / "build").mkdir()
        (self.folder / "build/release").symlink_to(SERVER.parent.resolve())

    def paste(self, *steps):
        """Runs the steps in one shell, which ends at the first failure. Returns the output of the last step."""
        script = "\n".join([PROLOGUE, *steps[:-1], "{", steps[-1], "} >result"])
        variables = {**os.environ, "PATH": f"{self.folder}/build/release:{os.environ['PATH']}:/usr/sbin"}
        done = subprocess.run(["unshare", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-e", "-o",
                               "pipefail", "-c", script], cwd=self.folder, env=variables, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=240 * SLOWDOWN, check=False)
        result = self.folder / "result"
        self.assertEqual(done.returncode, 0, done.stdout + (result.read_text() if result.exists() else ""))
        return result.read_text().splitlines()


class OneShard(Shell):
    @staticmethod
    def nodes(options=""):
        """Starts the three nodes of Install."""
        first = pages.find("install.md", "--initial-cluster")
        lines = [re.sub(r"(--port 700|--dir node-|--node-id )1", rf"\g<1>{number}", first) for number in (1, 2, 3)]
        return "".join(f"{line} {options} &\n" for line in lines) + HEALTHY

    def cluster(self):
        proxy = pages.find("connect.md", "redraft-server proxy")
        return f"{self.nodes()}\n{proxy} &\nuntil_prints hello redis-cli -p 7000 ECHO hello"

    def test_a_command_with_an_id_runs_once(self):
        steps = transcript(pages.find("retries.md", "$ id="))
        self.assertEqual(self.paste(self.cluster(), "\n".join(command for command, _ in steps)),
                         [line for _, shown in steps for line in shown])

    def test_the_retry_loops(self):
        npm.install()
        (self.folder / "node_modules").symlink_to(npm.DIRECTORY / "node_modules")
        (self.folder / "once.py").write_text(pages.find("retries.md", "def once"))
        (self.folder / "once.mjs").write_text(pages.find("retries.md", "async function once"))
        self.assertEqual(self.paste(self.cluster(), f"{shlex.quote(sys.executable)} once.py", "node once.mjs",
                                    "redis-cli -p 7000 GET visits"), ["2"])

    def test_the_cluster_secret_changes(self):
        steps = [pages.find("security.md", part) for part in ("also NEW", "also OLD", 'also ""')]
        on_each = "\n".join(step.replace("redis-cli", f"redis-cli -p {port}") + f"\n{HEALTHY}"
                            for step in steps for port in (7001, 7002, 7003))
        old, new = "a" * 64, "b" * 64
        self.assertEqual(self.paste(self.nodes(f"--cluster-secret {old}"),
                                    on_each.replace("OLD", old).replace("NEW", new)), ["OK"] * 9)

    def test_the_rehearsal_of_a_poison_read(self):
        arm, crash, *rest = (f"redis-cli {line}" for line in pages.find("poison-commands.md", "READ bomb").splitlines())
        start = "redraft-server --bind 127.0.0.1 --enable-debug-command yes &\nuntil_prints OK redis-cli SET key 1"
        refusal, *others = self.paste(start, arm, f"! {crash}\n! wait $!", start, "\n".join([*rest, crash]))
        self.assertRegex(refusal, "^POISON ")
        self.assertEqual(others, ["", "OK", "OK", ""])

    def test_the_import_from_a_redis_cluster(self):
        source = """for host in 127.0.0.2 127.0.0.3 127.0.0.4; do
          mkdir $host
          redis-server --bind $host --bind-source-addr $host --cluster-announce-ip $host --dir $host --daemonize yes \\
            --cluster-enabled yes --protected-mode no --repl-diskless-sync-delay 0
          until_prints PONG redis-cli -h $host PING
        done
        redis-cli --cluster create 127.0.0.{2,3,4}:6379 --cluster-yes
        for host in 127.0.0.{2,3,4}; do until_prints cluster_state:ok redis-cli -h $host CLUSTER INFO; done
        seq -f 'SET key:%g value' 100 | redis-cli -c -h 127.0.0.2 >/dev/null"""
        target = "redraft-server --bind 127.0.0.1 --dir new --daemonize yes\nuntil_prints OK redis-cli FLUSHALL"
        recipe = pages.find("migrate.md", "--cluster backup").replace("OLD", "127.0.0.2")
        self.assertEqual(self.paste(source, target, recipe, "redis-cli DBSIZE"), ["100"])


class Shards(Shell):
    FILL = f"{HEALTHY}\nseq -f 'SET key:%g value' 100 | redis-cli -c -p 7001 >/dev/null"
    COUNT = "seq -f 'GET key:%g' 100 | redis-cli -c -p 7001 | grep -c '^value$'"

    def test_a_cluster_is_created_grown_and_shrunk(self):
        create, add, look, rebalance, remove = (pages.find("shards.md", part) for part in (
            "for port in", "for id in", "shard list", "-p 7001 shard rebalance", "-p 7001 shard remove"))
        steps = create, self.FILL, add, f"until_prints :701 {look}", rebalance, f"{remove} --yes"
        self.assertEqual(self.paste(*steps, self.COUNT), ["100"])

    def test_a_backup_of_two_shards_is_restored(self):
        source = """redraft-server --port 7001 --bind 127.0.0.1 --dir one --daemonize yes
        redraft-server --port 7002 --bind 127.0.0.1 --dir two --daemonize yes --initial-slots none --meet 127.0.0.1:7001
        until_prints :7002 redraft-admin -p 7001 shard list
        redraft-admin -p 7001 shard rebalance"""
        stop = """redraft-admin -p 7001 backup SOURCE
        for port in 7001 7002; do
          redis-cli -p $port SHUTDOWN NOW
          until_prints refused redis-cli -p $port PING
        done"""
        complete = "for port in 7001 7002; do until_prints cluster_state:ok redis-cli -p $port CLUSTER INFO; done"
        restore = pages.find("backup.md", "D/shard-1")
        self.assertEqual(self.paste(source, self.FILL, stop, restore, complete, self.COUNT), ["100"])

"""No file of a node and no log of commands holds a password. REDRAFT_SEED repeats a failure."""

import hashlib
import os
import random
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SERVER, wait_for  # noqa: E402
from configured import Configured  # noqa: E402
from released.test_released import unpack_server  # noqa: E402
from shards.sharded import Sharded  # noqa: E402

SEED = int(os.environ.get("REDRAFT_SEED", 50))
ADMIN = "user admin on >plain-admin ~* &* +@all"


def hashed(password):
    return "redraft-sha256:" + hashlib.sha256(password.encode()).hexdigest()


def files_with(text, nodes, pattern="*"):
    def holds(path):
        try:
            return text in path.read_bytes()
        except FileNotFoundError:  # the node has deleted it meanwhile
            return False
    return [path for node in nodes for path in [*node.directory.rglob(pattern), node.log]
            if path.is_file() and holds(path)]


class Secrets(unittest.TestCase):
    def cluster(self, size, *lines, server=SERVER):
        return self.enterContext(Configured(size, [ADMIN, *lines], [("admin", "plain-admin")], server=server))

    def test_generated_commands_leave_no_password(self):
        cluster = self.cluster(3, "requirepass plain-0", "masterauth plain-source", "slowlog-log-slower-than 0",
                               "slowlog-max-len 1000")
        dice, password = random.Random(SEED), "plain-0"
        monitor = self.enterContext(cluster.connect())
        monitor.ask("MONITOR")
        for number in range(1, 31):
            new = f"plain-{number}"
            words, reply = [
                (("CONFIG", "SET", "requirepass", new), b"OK"),
                (("CONFIG", "SET", "maxmemory", "0", "REQUIREPASS", new), b"OK"),
                (("CONFIG", "SET", "masterauth", new), b"OK"),
                (("CONFIG", "SET", "requirepass", new, "maxmemory", "wrong"), b"ERR"),
                (("ACL", "SETUSER", "ada", f">{new}"), b"OK"),
                (("ACL", "SETUSER", "ada", f">{new}", "wrong"), b"ERR"),
                (("AUTH", password), b"OK"),
                (("AUTH", new), b"WRONGPASS"),
                (("HELLO", 2, "AUTH", "default", new), b"WRONGPASS"),
                (("MIGRATE", "127.0.0.1", cluster.nodes[0].port, "none", 0, 100, "AUTH", new), b""),
            ][number % 10]
            in_multi = number <= 10 or (number > 20 and dice.random() < 0.5)
            node = cluster.wait_leader() if in_multi else dice.choice(cluster.nodes)
            with node.connect(dice.choice(["main", "proxy"])) as client:
                if in_multi:
                    for queued in (("MULTI",), ("INCR", "n"), words):
                        client.ask(*queued)
                    result = client.call("EXEC")
                    self.assertEqual(result.is_error, words[0] == "MIGRATE", words)  # a refusal undoes the transaction
                    answer = result.value if result.is_error else result.value[1].value
                else:
                    answer = client.call(*words).value
                self.assertTrue(answer.startswith(reply), (words, answer))
                if "masterauth" in words:
                    self.assertEqual(client.ask("CONFIG", "GET", "masterauth")[1].decode(), new)
                elif words[0] == "CONFIG" and reply == b"OK":
                    password = new
            wait_for(lambda: all(one.admits(password) for one in cluster.nodes), "the password on all nodes")
        cluster.wait_leader().ask("ECHO", "the end")
        while b"the end" not in (line := monitor.read().raw):
            self.assertNotIn(b"plain-", line)
        for node in cluster.nodes:
            self.assertNotIn("plain-", repr(node.ask("SLOWLOG", "GET", -1)))
            node.ask("SAVE")
        self.assertEqual(files_with(b"plain-", cluster.nodes), [], f"seed {SEED}")

    def test_config_get_and_rewrite(self):
        cluster = self.cluster(3, "requirepass plain-one")
        setter, seen, unaware = cluster.nodes
        self.assertEqual([node.value("requirepass") for node in cluster.nodes], ["plain-one"] * 3)
        setter.ask("CONFIG", "SET", "requirepass", "plain-two")
        wait_for(lambda: seen.admits("plain-two"), "the new password")
        wait_for(lambda: unaware.value("requirepass") == hashed("plain-two"), "the hashed form")
        self.assertEqual([setter.value("requirepass"), seen.value("requirepass")], ["plain-two"] * 2)
        for node in cluster.nodes:
            node.ask("CONFIG", "REWRITE")
        self.assertIn("\nrequirepass plain-two\n", setter.file.read_text())
        self.assertIn(f"\nrequirepass {hashed('plain-two')}\n", unaware.file.read_text())
        # A tool may set the value that it got before.
        unaware.ask("CONFIG", "SET", "requirepass", "")
        unaware.ask("CONFIG", "SET", "requirepass", hashed("plain-two"))
        unaware.stop()
        cluster.start()
        self.assertEqual([unaware.admits(word) for word in ("plain-two", "plain-one", hashed("plain-two"))],
                         [True, False, False])

    def test_a_hashed_line_is_the_password_of_a_new_cluster(self):
        node, = self.cluster(1, f"requirepass {hashed('plain-one')}").nodes
        self.assertEqual([node.admits("plain-one"), node.admits(hashed("plain-one"))], [True, False])

    def test_a_stored_password_leaves_the_state_after_an_upgrade(self):
        old = unpack_server("78a8cbe9", Path(self.enterContext(tempfile.TemporaryDirectory())))
        cluster = self.cluster(1, "requirepass plain-one", server=old)
        node, = cluster.nodes
        node.ask("CONFIG", "SET", "requirepass", "plain-two")
        node.ask("ACL", "SETUSER", "default", ">plain-three")

        def snapshot_has_password():
            node.ask("SAVE")
            return b"plain-" in max(node.directory.rglob("*.rsnap")).read_bytes()
        self.assertTrue(snapshot_has_password(), "release 0.3.0 stores it")
        node.stop()
        node.command[0] = str(SERVER)
        cluster.start()
        wait_for(lambda: not snapshot_has_password(), "a snapshot without the password", step=0.2)
        node.stop()
        cluster.start()
        self.assertEqual([node.admits(f"plain-{word}") for word in ("one", "two", "three")], [False, True, True])

    def test_shards(self):
        with Sharded(2) as cluster:
            for number, node in enumerate(cluster.nodes):
                with node.connect() as connection:
                    connection.call("AUTH", f"plain-{number - 1}")
                    connection.ask("CONFIG", "SET", "requirepass", f"plain-{number}")
            for node in cluster.nodes:
                with node.connect() as connection:
                    connection.ask("AUTH", "plain-1")
                    self.assertEqual(connection.ask("CONFIG", "GET", "requirepass")[1], b"plain-1")
                    connection.ask("SAVE")
            self.assertEqual(files_with(b"plain-", cluster.nodes), [])

    def test_an_invalid_line_is_shown_without_its_secret(self):
        for line in (b'requirepass "plain-one', b"masterauth plain-one plain-two"):
            result = subprocess.run([SERVER, "-"], input=line + b"\n", capture_output=True, timeout=60)
            self.assertIn(b"(redacted)", result.stdout + result.stderr)
            self.assertNotIn(b"plain-", result.stdout + result.stderr)

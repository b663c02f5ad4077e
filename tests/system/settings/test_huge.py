"""Huge files and values end in a message or work; none exhausts the memory."""

import re
import resource
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import SANITIZED, SERVER  # noqa: E402
from configured import Configured  # noqa: E402

LARGEST = 2 ** 63 - 1


def limit_memory():
    if not SANITIZED:  # a sanitizer maps terabytes
        resource.setrlimit(resource.RLIMIT_DATA, (1 << 30, 1 << 30))


class Huge(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Configured())
        self.node, = self.cluster.nodes

    def refusal(self, *words, **options):
        done = subprocess.run([SERVER, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=120, preexec_fn=limit_memory, cwd=self.cluster.directory, **options)
        self.assertEqual(done.returncode, 1, done.stdout[:2000])
        self.assertLess(len(done.stdout), 20000)
        return done.stdout

    def file(self, name, text, size=None):
        path = self.cluster.directory / name
        with open(path, "w") as file:
            file.write(text)
            file.truncate(size)
        return path

    def test_files(self):
        gigabyte = self.file("huge.conf", "# sparse\n", 1 << 30)
        self.node.stop()
        for words in ([gigabyte], ["/dev/zero"], ["--include", gigabyte], [self.node.file, "--aclfile", gigabyte]):
            self.assertIn("it is larger than 64 MB", self.refusal(*words), words)
        with open(gigabyte) as file:
            self.assertIn("it is larger than 64 MB", self.refusal("-", stdin=file))
        for depth in range(30):
            self.file(f"{depth}.conf", f"include {depth + 1}.conf\n" * 2)
        self.file("30.conf", "")
        self.assertIn("with its included files is larger than 64 MB", self.refusal("0.conf"))
        members = ",".join(f"{i}=node{i}:1" for i in range(1, 50000))
        for text, message in (("bind " + "a " * (3 << 20), "longer than 4 MB"), ("save 1 1\n" * 100000, "save points"),
                              (f"initial-cluster {members}", "1000 members"), ("databases 2147483647", "and 65536")):
            self.assertIn(message, self.refusal(self.file("long.conf", text)))
        self.assertIn("ACL errors", self.refusal(self.node.file, "--aclfile", self.file("bad.acl", "x\n" * (1 << 20))))

    def test_files_that_grow_while_the_node_runs(self):
        users = self.file("users.acl", "")
        self.cluster.restart(self.node, f"aclfile {users}")
        for path, command in ((users, ("ACL", "LOAD")), (self.node.file, ("CONFIG", "REWRITE"))):
            self.file(path, "# sparse\n", 1 << 30)
            self.assertRaisesRegex(RuntimeError, "larger than 64 MB", self.node.ask, *command)
            self.assertEqual(path.stat().st_size, 1 << 30)

    def assert_serves(self):
        with self.node.connect() as connection:
            for words in (("SET", "k", "v", "EX", 100), ("HSET", "h", "f", "v"), ("RPUSH", "l", "v"), ("SADD", "s", 1),
                          ("ZADD", "z", 1, "m"), ("XADD", "x", "*", "f", "v"), ("PFADD", "p", "v"), ("SAVE",),
                          ("EVAL", "return redis.call('incr', 'n')", 0), ("INFO", "everything")):
                connection.ask(*words)
            self.assertEqual(connection.ask("GET", "k"), b"v")

    def test_the_largest_value_of_each_number(self):
        """Ports, node-id and min-replicas-to-write are left out: their values have a meaning beyond their size."""
        pairs = self.node.ask("CONFIG", "GET", "*")
        names = [name.decode() for name, value in zip(pairs[::2], pairs[1::2])
                 if re.fullmatch(rb"-?\d+", value) and not re.search(rb"port$|^node-id|-to-write", name)]

        def largest(error):
            bounds = re.search(r"between -?\d+ and (\d+)", error)
            return bounds[1] if bounds else LARGEST

        at_start = {}
        with self.node.connect() as connection:
            for name in names:
                reply = connection.call("CONFIG", "SET", name, LARGEST).value.decode()
                if "immutable" in reply:
                    at_start[name] = largest(self.refusal(f"--{name}", LARGEST if name != "unixsocketperm" else 7777,
                                                          "--no-such-directive"))
                elif reply != "OK":
                    reply = connection.call("CONFIG", "SET", name, largest(reply)).value.decode()
                    self.assertRegex(reply, "^OK$|^ERR.*operating system" if name == "maxclients" else "^OK$", name)
            connection.ask("CONFIG", "SET", "busy-poll", 0)
        self.assert_serves()
        self.cluster = self.enterContext(Configured(lines=[f"{name} {value}" for name, value in at_start.items()]))
        self.node, = self.cluster.nodes
        self.assert_serves()
        self.cluster.restart(self.node)
        self.assertEqual(self.node.value("databases"), "65536")

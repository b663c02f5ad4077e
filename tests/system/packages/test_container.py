"""Tests the image's entry point without a container engine: what it starts, as which user, and what it does to the
files in /data."""

import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent / "start"))

from cluster import ROOT, SERVER, Process  # noqa: E402
from single import SingleNode  # noqa: E402

USER = 999


class EntryPoint(SingleNode):
    def setUp(self):
        super().setUp()
        self.directory.chmod(0o755)
        self.programs = self.directory / "bin"
        self.programs.mkdir()
        shutil.copy(SERVER, self.programs / "redraft-server")
        self.data = self.directory / "data"
        self.data.mkdir()
        self.path = {"PATH": f"{self.programs}:{os.environ['PATH']}"}

    def node(self, *words, **environment):
        """Simulates `podman run redraft WORDS`, with `data` in place of /data."""
        command = ["sh", "-c", f'cd {self.data} && exec "$0" "$@"', ROOT / "packaging/entrypoint", *words]
        node = Process(self.data, self.port, command, {**self.path, **environment})
        node.start()
        self.addCleanup(node.kill)
        node.wait_ready()
        return node

    def said(self, *words):
        return subprocess.run([ROOT / "packaging/entrypoint", *words], env=self.path, cwd=self.data, text=True,
                              stdout=subprocess.PIPE).stdout

    def setting(self, node, name):
        with node.connect() as connection:
            return connection.ask("CONFIG", "GET", name)[1].decode()

    def test_options(self):
        self.data.joinpath("older").touch()
        node = self.node("--port", self.port, "--bind", "127.0.0.1")
        self.assertEqual(self.setting(node, "protected-mode"), "no")
        self.assertEqual(self.setting(node, "dir"), str(self.data))
        if os.geteuid() == 0:
            self.assertEqual(os.stat(f"/proc/{node.pid}").st_uid, USER)
        node.stop()  # a running node renames files
        if os.geteuid() == 0:
            self.assertEqual({path.stat().st_uid for path in self.data.iterdir()}, {USER})
        self.assertEqual({path.stat().st_mode & 0o077 for path in self.data.iterdir() if path.name != "older"}, {0})

    def test_a_configuration_file(self):
        for line, mode in (("timeout 7", "no"), ("protected-mode yes", "yes")):
            with self.subTest(line):
                path = self.write("own.conf", f"port {self.port}\nbind 127.0.0.1\n{line}\n")
                for words in ((path,), ("redis-server", path)):
                    node = self.node(*words, "--timeout", "8")
                    self.assertEqual((self.setting(node, "protected-mode"), self.setting(node, "timeout")), (mode, "8"))
                    self.assertEqual(node.stop(), 0)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_environments_that_prevent_the_start(self):
        self.data.chmod(0o777)
        older = self.data / "older"
        older.touch()
        options = "--port", self.port, "--bind", "127.0.0.1"
        node = self.node(*options, SKIP_FIX_PERMS="1")
        self.assertEqual((older.stat().st_uid, os.stat(f"/proc/{node.pid}").st_uid), (0, USER))
        node.stop()
        node = self.node(*options, SKIP_DROP_PRIVS="1")
        self.assertEqual((older.stat().st_uid, os.stat(f"/proc/{node.pid}").st_uid), (0, 0))

    def test_commands(self):
        self.assertIn("redraft server v=", self.said("--version"))
        self.assertIn("Usage:", self.said("redraft-server", "--help"))
        self.assertEqual(self.said("echo", "redis-server"), "redis-server\n")

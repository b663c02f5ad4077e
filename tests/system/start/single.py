"""A single redraft node with its own configuration, for the tests in this directory."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from cluster import SERVER, Process, free_ports, wait_for

LIMIT_S = 30


class SingleNode(unittest.TestCase):
    """Each test has its own self.directory. The node's data is in the subdirectory `data`."""

    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-")).resolve()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.port = free_ports(1)[0]

    def write(self, name: str, text: str | bytes) -> Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else text.encode())
        return path

    def command(self, *options: Any, config: str | bytes | None = None) -> list[str]:
        """Returns the command line. Port and directory come first, so that `config` and `options` can override them."""
        words: list[Any] = [SERVER]
        common = f"port {self.port}\nbind 127.0.0.1\ndir {self.directory / 'data'}\n"
        if config is None:
            words += ["--port", self.port, "--bind", "127.0.0.1", "--dir", self.directory / "data"]
        else:
            own = self.write("own.conf", config)
            words.append(self.write("redraft.conf", f"{common}include {own}\n"))
        return [str(word) for word in [*words, *options]]

    def start(self, *options: Any, config: str | bytes | None = None, ready: bool = True,
              environment: dict[str, str] | None = None) -> Process:
        node = Process(self.directory / "data", self.port, self.command(*options, config=config), environment)
        node.start()
        self.addCleanup(node.kill)
        if ready:
            wait_for(lambda: self.judges(node), f"answer on port {node.port}", LIMIT_S)
        return node

    def judges(self, node: Process) -> bool:
        """Returns whether the node knows its users, so that a new client is either admitted or asked to log in."""
        self.assertTrue(node.alive, node.log_tail())
        with node.connect(timeout=2) as connection:
            return not connection.call("PING").value.startswith(b"LOADING")

    def refused(self, *options: Any, config: str | bytes | None = None, status: int = 1) -> str:
        """Returns the output of a server that refuses to start."""
        done = subprocess.run(self.command(*options, config=config), cwd=self.directory, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=LIMIT_S)
        output = done.stdout.decode(errors="replace")
        self.assertEqual(done.returncode, status, output)
        return output

"""Runs the programs of examples/, and stops them at a chosen request."""

import contextlib
import itertools
import queue
import re
import select
import shlex
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from cluster import SLOWDOWN, die_with_parent

TIMEOUT_S = 120 * SLOWDOWN


class Program:
    """A running command line. Its output includes its standard error. Use as a context manager."""

    def __init__(self, command: str, folder: Path, port: int | None = None) -> None:
        address = ["-u", "REDIS_URL"] if port is None else [f"REDIS_URL=redis://127.0.0.1:{port}"]
        self.process = subprocess.Popen(["env", *address, *shlex.split(command)], cwd=folder, text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        preexec_fn=die_with_parent)
        self.output: queue.Queue[str | None] = queue.Queue()
        threading.Thread(target=self._collect, daemon=True).start()

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def _collect(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                self.output.put(line.rstrip("\n"))
        self.output.put(None)

    def _lines(self) -> Iterator[str]:
        return iter(lambda: self.output.get(timeout=TIMEOUT_S), None)

    def read(self, count: int) -> list[str]:
        """Waits for the next lines."""
        lines = list(itertools.islice(self._lines(), count))
        assert len(lines) == count, f"{self.process.args} ended early: {lines}"
        return lines

    def finish(self, status: int = 0) -> list[str]:
        """Waits for the program to exit with this status, and returns the remaining lines."""
        ended, lines = self.process.wait(TIMEOUT_S), list(self._lines())
        assert ended == status, "\n".join([f"{self.process.args} ended with {ended}:", *lines])
        return lines

    def end(self, signal: int) -> list[str]:
        """Ends a program that must still be running, and returns the remaining lines."""
        self.process.send_signal(signal)
        return self.finish(-signal)


class Breakpoint:
    """Relays one connection from its own `port` to a server, and holds back the nth request that has a command. It
    accepts no second connection, so a library cannot hide a failure by reconnecting."""

    def __init__(self, server_port: int, command: str, nth: int = 1) -> None:
        self.server = socket.create_connection(("127.0.0.1", server_port))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(TIMEOUT_S)
        self.port = self.listener.getsockname()[1]
        self.command, self.nth = command, nth
        self.reached = threading.Event()
        self.request = b""
        threading.Thread(target=self._relay, daemon=True).start()

    def _relay(self) -> None:
        with self.listener:
            client, _ = self.listener.accept()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        seen = 0
        with client, self.server, contextlib.suppress(ConnectionError):  # A killed program resets its connection.
            while ready := select.select([client, self.server], [], [], TIMEOUT_S)[0]:
                data = ready[0].recv(65536)
                if not data:
                    return
                if ready[0] is self.server:
                    client.sendall(data)
                    continue
                matches = f"\r\n{self.command}\r\n".encode() in data.upper()
                seen += matches
                if matches and seen == self.nth:
                    self.request = data
                    self.reached.set()
                else:
                    self.server.sendall(data)

    def wait(self) -> None:
        assert self.reached.wait(TIMEOUT_S), f"the program did not send {self.command} {self.nth} times"

    def step(self) -> None:
        """Passes on only the first command of a held pipeline."""
        end = self.request.index(b"\r\n*") + 2
        self.server.sendall(self.request[:end])
        self.request = self.request[end:]

    def resume(self) -> None:
        self.server.sendall(self.request)


def transcript(recipe: str) -> list[tuple[str, list[str]]]:
    """Splits a recipe with `$ ` prompts into its commands, each with the lines of its output."""
    steps = [step.splitlines() for step in re.split(r"(?m)^\$ ", recipe)[1:]]
    return [(command, output) for command, *output in steps]

"""Log tails that a release has written, each with the data that this release made of it.

COMMIT/tails/NAME.tar.xz holds the data directories of single nodes that were killed with -9, each named after its port,
and the file `expected`. No directory has a snapshot, so a server must apply every entry.
"""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

from cluster import Process, wait_for
from released.content import content

EXPECTED = "expected"
# Scripts append "CALL => REPLY" to this list.
REPLIES_DATABASE, REPLIES = 9, b"replies"
DAY_MS = 86_400_000


def archive_of(release: str, name: str) -> Path:
    return Path(__file__).resolve().parent / release / "tails" / f"{name}.tar.xz"


def data_of(nodes: list[Process]) -> dict:
    """Returns the data of the nodes, with an item for each stored reply. Expiry times follow corrections of the wall
    clock, so they are rounded to days."""
    data = {}
    for node in nodes:
        with node.connect() as connection:
            found = content(connection)
        _, _, replies = found.pop((REPLIES_DATABASE, REPLIES), (None, None, []))
        for number, line in enumerate(replies):
            call, _, reply = line.partition(b" => ")
            data[f"reply {number:05}", call] = reply
        for name, value in found.items():
            if isinstance(name, tuple):
                kind, expiry_ms, value = value
                value = kind, round(expiry_ms / DAY_MS), value
            data[node.port, name] = value
    return data


def serves(node: Process) -> bool:
    with node.connect() as connection:
        return not connection.call("DBSIZE").is_error


@contextlib.contextmanager
def replaying(tail: Path, server: Path, scratch: Path) -> Iterator[list[Process]]:
    """Runs `server` with its default settings on a copy of each data directory. Yields the nodes once they serve."""
    copy = shutil.copytree(tail, scratch / "replaying")
    nodes = [Process(path, int(path.name), [server, "--port", path.name, "--bind", "127.0.0.1", "--dir", path])
             for path in sorted(copy.iterdir()) if path.is_dir()]
    try:
        for node in nodes:
            node.start()
        for node in nodes:
            wait_for(lambda: not node.alive or serves(node), f"leader on port {node.port}", 120)
            if not node.alive:
                raise AssertionError(f"port {node.port} ended with {node.process.returncode}:\n{node.log_tail()}")
        yield nodes
    finally:
        for node in nodes:
            node.kill()
        shutil.rmtree(copy)

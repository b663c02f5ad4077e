"""Clusters on machines that kill a process when it exceeds their memory, as containers do (small_machine.c)."""

import contextlib
import dataclasses
import itertools
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import BUILD, SANITIZED, Proxied, StandaloneProxy
from resp import AGGREGATES, Closed, Connection, command

KB, MB = 1 << 10, 1 << 20
ELEMENT = b"e" * 10_000
needs_small_process = unittest.skipIf(SANITIZED, "a sanitizer needs more memory")
_numbers = itertools.count()


@dataclasses.dataclass
class Summary:
    """The size of a reply in bytes, its text if it is an error, and the errors among its elements."""

    size: int = 0
    error: bytes = b""
    nested_errors: list = dataclasses.field(default_factory=list)


def machine(megabytes):
    """Returns the environment of a process on such a machine."""
    return {"LD_PRELOAD": str(BUILD / "libsmall_machine.so"), "MACHINE_MB": str(megabytes)}


def status_bytes(node, field):
    lines = Path(f"/proc/{node.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * KB for line in lines if line.startswith(field))


def peak(node):
    """Returns the highest resident memory of the process, which includes some megabytes of its program."""
    return status_bytes(node, "VmHWM")


def peak_data(node):
    """Returns about the highest anonymous memory of the process, which is what its machine limits."""
    return peak(node) - status_bytes(node, "RssFile")


def assert_alive(nodes):
    ended = {node.port: node.process.returncode for node in nodes if not node.alive}
    assert not ended, f"processes have ended: {ended}"


@contextlib.contextmanager
def small_cluster(*options, sizes=(512, 512, 512)):
    """Yields a cluster with a standalone `proxy`, and a client of that proxy. No node may end."""
    cluster = Proxied(len(sizes), ("--election-timeout", "2000", *options))
    for node, size in zip(cluster.nodes, sizes):
        node.environment = machine(size)
    with cluster, StandaloneProxy(cluster.nodes) as cluster.proxy, cluster.proxy.connect() as client:
        try:
            yield cluster, client
        finally:
            assert_alive(cluster.nodes)


def pipeline(client, requests):
    client.send_raw(b"".join(command(*words) for words in requests))
    return [client.read() for _ in requests]


def skim(client):
    """Reads a reply without keeping it, since hundreds of clients may receive large ones at once."""
    summary, missing = Summary(), 1
    while missing:
        line = client.file.readline()
        if not line.endswith(b"\n"):
            raise Closed(f"connection to port {client.port} closed")
        kind, rest = line[:1], line[1:-2]
        if kind == b"-" and summary.size == 0:
            summary.error = rest
        elif kind == b"-":
            summary.nested_errors.append(rest)
        summary.size += len(line)
        missing += AGGREGATES[kind] * max(int(rest), 0) - 1 if kind in AGGREGATES else -1
        if kind in (b"$", b"=") and rest != b"-1":
            end = summary.size + int(rest) + 2
            while summary.size < end:
                if not (piece := client.file.read(min(end - summary.size, 256 * KB))):
                    raise Closed(f"connection to port {client.port} closed inside a reply")
                summary.size += len(piece)
    return summary


def skim_pipeline(client, requests):
    """Returns the Summary of the last reply."""
    client.send_raw(b"".join(command(*words) for words in requests))
    return [skim(client) for _ in requests][-1]


def transaction(*requests):
    return [("MULTI",), *requests, ("EXEC",)]


def lacks_memory(reply):
    return reply.is_error and reply.value.startswith((b"OOM ", b"EXECABORT Transaction discarded because of: OOM "))


def fill(client, write=lambda key: ("SET", key, b"x" * 10_000), count=1 << 20, batch=200):
    """Writes `count` new keys, or fewer if memory is full by then. Returns those that were accepted."""
    accepted = []
    while len(accepted) < count:
        keys = [f"key{next(_numbers)}" for _ in range(min(batch, count - len(accepted)))]
        replies = pipeline(client, [write(key) for key in keys])
        accepted += [key for key, reply in zip(keys, replies) if not reply.is_error]
        if errors := [reply for reply in replies if reply.is_error]:
            assert all(map(lacks_memory, errors)), errors
            break
    return accepted


def fill_list(client, key, megabytes):
    assert len(fill(client, lambda _: ("RPUSH", key, ELEMENT), megabytes * 100)) == megabytes * 100


def all_at_once(port, count, requests):
    """Sends the requests on each of `count` connections. Returns the error or the size of each last reply."""
    def run(_):
        with Connection(port, timeout=120) as client:
            reply = skim_pipeline(client, requests)
        return reply.error or reply.size
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(run, range(count)))

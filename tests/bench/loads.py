"""Runs bench_client."""

import contextlib
import subprocess
from typing import NamedTuple

from cluster import BUILD


class Figures(NamedTuple):
    rate: float
    p50_ms: float
    p99_ms: float


def start(port, mode, connections, pipeline, requests, keys, value_bytes):
    words = (BUILD / "bench_client", port, mode, connections, pipeline, requests, keys, value_bytes)
    return subprocess.Popen([str(word) for word in words], stdout=subprocess.PIPE, text=True)


def finish(process):
    text = process.communicate(timeout=1800)[0]
    if process.returncode != 0:
        raise SystemExit(f"bench_client ended with status {process.returncode}")
    return Figures(*map(float, text.split()))


def run(*arguments):
    """Takes the arguments of `start`."""
    return finish(start(*arguments))


@contextlib.contextmanager
def in_background(port, mode, connections, pipeline, keys, value_bytes):
    """Runs a load for as long as the body. Yields a list, to which the load's figures are appended at the end."""
    process, figures = start(port, mode, connections, pipeline, 10**9, keys, value_bytes), []
    try:
        yield figures
    finally:
        process.terminate()
    figures.append(finish(process))

#!/usr/bin/python3
"""A lock whose fencing token protects a resource outside redraft, here a SQLite file (docs/develop/locks.md).

    fenced_lock.py FILE JOB...    takes the lock for each job, and writes the job to FILE
"""

import contextlib
import os
import sqlite3
import sys
import time
import uuid
from collections.abc import Iterator

import redis

r = redis.Redis.from_url(os.getenv("REDIS_URL", "redis://127.0.0.1:7000"), socket_timeout=10)


@contextlib.contextmanager
def lock(name: str, ttl_ms: int = 10_000) -> Iterator[int]:
    """Waits for the lock, and yields its fencing token."""
    owner = str(uuid.uuid4())
    while True:
        pipeline = r.pipeline(transaction=False)
        pipeline.set(name, owner, nx=True, px=ttl_ms)
        pipeline.execute_command("CLIENT LASTINDEX")
        acquired, token = pipeline.execute()
        if acquired and token > 0:
            break
        if acquired:  # The token was lost with the leader.
            r.execute_command("DELIFEQ", name, owner)
        time.sleep(0.05)
    try:
        yield token
    finally:
        r.execute_command("DELIFEQ", name, owner)


def open_printer(file: str) -> sqlite3.Connection:
    printer = sqlite3.connect(file, isolation_level=None)
    printer.execute("CREATE TABLE IF NOT EXISTS printer AS SELECT '' AS job, 0 AS token")
    return printer


def submit(printer: sqlite3.Connection, job: str, token: int) -> bool:
    update = "UPDATE printer SET job = :job, token = :token WHERE token <= :token"
    return printer.execute(update, {"job": job, "token": token}).rowcount == 1


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    printer = open_printer(sys.argv[1])
    for job in sys.argv[2:]:
        with lock("lock:printer") as token:
            print(job, "accepted" if submit(printer, job, token) else "rejected", "with token", token)

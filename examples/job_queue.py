#!/usr/bin/python3
"""A job queue that survives the crash of a node and of a worker (docs/develop/queue.md).

    job_queue.py add COUNT    adds COUNT jobs, each to square a number
    job_queue.py work         works until no job is left
    job_queue.py status       counts the jobs and their results
"""

import os
import signal
import sys
import time
import uuid

import redis

LEASE_MS = 10_000  # A job that is not finished within this time goes to another worker.

r = redis.Redis.from_url(os.getenv("REDIS_URL", "redis://127.0.0.1:7000"), socket_timeout=10, decode_responses=True)

# XACK returns 1 only once, so a job that two workers have run still has one result.
FINISH = """
if redis.call('XACK', KEYS[1], 'workers', ARGV[1]) == 1 then
    redis.call('XDEL', KEYS[1], ARGV[1])
    redis.call('RPUSH', KEYS[2], ARGV[1] .. ' ' .. ARGV[2])
end
"""


def create_queue() -> None:
    try:
        r.xgroup_create("jobs", "workers", id="0", mkstream=True)
    except redis.ResponseError as error:
        if not str(error).startswith("BUSYGROUP"):  # The queue exists already.
            raise


def add(count: int) -> None:
    for number in range(1, count + 1):
        r.xadd("jobs", {"number": number})
    print(f"added {count} jobs")


def next_jobs(worker: str) -> list[tuple[str, dict[str, str]]]:
    """Returns a job whose lease has expired, or else waits a moment for a new job."""
    if expired := r.xpending_range("jobs", "workers", min="-", max="+", count=1, idle=LEASE_MS):
        return list(r.xclaim("jobs", "workers", worker, LEASE_MS, [expired[0]["message_id"]]))
    streams = r.xreadgroup("workers", worker, {"jobs": ">"}, count=1, block=200)
    return [job for _, jobs in streams for job in jobs]


def square(number: int) -> str:
    time.sleep(0.1)  # Real work takes time.
    return f"{number} squared is {number ** 2}"


def work() -> None:
    worker = str(uuid.uuid4())
    while r.xlen("jobs") > 0:
        for job_id, job in next_jobs(worker):
            result = square(int(job["number"]))
            r.eval(FINISH, 2, "jobs", "{jobs}:results", job_id, result)
            print(result, flush=True)


def status() -> None:
    stream, results = r.pipeline().xinfo_stream("jobs").lrange("{jobs}:results", 0, -1).execute()
    finished = {result.split()[0] for result in results}
    print(f"{stream['entries-added']} added, {stream['length']} left, {len(finished)} finished, "
          f"{len(results) - len(finished)} finished twice")


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C ends the program at once, as a crash would.
    create_queue()
    match sys.argv[1:]:
        case ["add", count] if count.isdecimal():
            add(int(count))
        case ["work"]:
            work()
        case ["status"]:
            status()
        case _:
            sys.exit(__doc__)

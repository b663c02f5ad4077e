"""redis-py: a producer pushes jobs, alone and in pipelines, and a worker pops them. Any exception ends the process."""

import os
import select
import sys
import threading

import redis

client = redis.Redis(port=int(os.environ["PROXY_PORT"]))


def call(function, *arguments):
    while True:
        try:
            return function(*arguments)
        except redis.ConnectionError:
            if "RECONNECTS" not in os.environ:
                raise


def push_and_count(job):
    return client.pipeline().rpush("redis-py:queue", job).incrby("redis-py:count", 2).execute()


def work():
    while True:
        _, job = call(client.blpop, "redis-py:queue")
        call(client.hincrby, "runs:redis-py", job, 1)


threading.Thread(target=work, daemon=True).start()
jobs = 0
while not select.select([sys.stdin], [], [], 0.02)[0]:
    call(client.rpush, "redis-py:queue", jobs)
    _, count = call(push_and_count, jobs + 1)
    jobs += 2
    assert count == jobs, (count, jobs)
print(f"produced {jobs}", flush=True)
threading.Event().wait()

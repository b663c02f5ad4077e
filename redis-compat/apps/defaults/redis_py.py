"""redis-py: a producer pushes jobs, alone and in pipelines, and a worker pops them. Any exception ends the process."""

import os
import select
import sys
import threading

import redis

client = redis.Redis(port=int(os.environ["PROXY_PORT"]))


def work():
    while True:
        _, job = client.blpop("redis-py:queue")
        client.hincrby("runs:redis-py", job, 1)


threading.Thread(target=work, daemon=True).start()
jobs = 0
while not select.select([sys.stdin], [], [], 0.02)[0]:
    client.rpush("redis-py:queue", jobs)
    _, count = client.pipeline().rpush("redis-py:queue", jobs + 1).incrby("redis-py:count", 2).execute()
    jobs += 2
    assert count == jobs, (count, jobs)
print(f"produced {jobs}", flush=True)
threading.Event().wait()

"""Celery: its worker imports this file, and running the file produces tasks."""

import os
import select
import signal
import sys

import redis
from celery import Celery

app = Celery("celery_tasks", broker=os.environ["REDIS_URL"])
client = redis.Redis.from_url(os.environ["REDIS_URL"])


@app.task(name="record")
def record(number):
    client.hincrby("runs:celery", number, 1)


if __name__ == "__main__":
    jobs = 0
    while not select.select([sys.stdin], [], [], 0.02)[0]:
        record.delay(jobs)
        jobs += 1
    print(f"produced {jobs}", flush=True)
    signal.pause()

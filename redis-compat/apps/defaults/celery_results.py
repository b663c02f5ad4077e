"""Celery with a result backend: its worker imports this file, and running the file sends tasks and waits for their
results. `get` looks for a stored result once and then waits for a message, so it hangs if that message is lost."""

import logging
import os
import select
import signal
import sys
import time

import redis
from celery import Celery

TASKS_AT_ONCE = 4

app = Celery("celery_results", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
client = redis.Redis.from_url(os.environ["REDIS_URL"])


@app.task(name="square")
def square(number):
    client.hincrby("runs:celery", number, 1)
    time.sleep(0.02)  # the work, during which the caller begins to wait
    return number * number


if __name__ == "__main__":
    logging.basicConfig()  # Celery logs a lost connection, and the test looks for the level's name.
    jobs = 0
    while not select.select([sys.stdin], [], [], 0)[0]:
        results = {number: square.delay(number) for number in range(jobs, jobs + TASKS_AT_ONCE)}
        for number, result in results.items():
            assert result.get() == number * number, number
        jobs += TASKS_AT_ONCE
        print(f"received {jobs}", flush=True)
    print(f"produced {jobs}", flush=True)
    signal.pause()

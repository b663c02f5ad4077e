"""Celery with broker and result store behind Sentinel: tasks with ids, acknowledged late, and a chord."""

import sys
import threading

import redis
from celery import Celery, chord

from common import (HERE, JOBS, LOST_PER_WORKER, PLAIN_URL, PORTS, SERVICE, insist, judge, master, record, recorded,
                    tell_half, until, wait_for_the_kill, workers)

URL = PLAIN_URL or ";".join(f"sentinel://127.0.0.1:{port}" for port in PORTS)
WORKERS = 2
LOST_MAX = WORKERS * LOST_PER_WORKER
app = Celery("celery_app", broker=URL, backend=URL)
app.conf.update(
    broker_transport_options={"master_name": SERVICE, "visibility_timeout": 3},
    result_backend_transport_options={"master_name": SERVICE},
    task_acks_late=True, worker_prefetch_multiplier=1, broker_connection_max_retries=None)


@app.task
def double(number):
    """Tries again by itself: Celery's own retry is published before the state RETRY is written, which can then take the
    place of the retry's SUCCESS."""
    return insist(lambda: record(number), "job recorded")


@app.task
def total(numbers):
    return sum(numbers)


def send(number):
    double.apply_async((number,), task_id=f"job-{number}", retry=False)


def restore():
    """Tasks of connections that went with the leader return to the queue after the visibility time-out. The workers
    look for those every 100 s, this does at once."""
    with app.connection_for_write() as connection:
        connection.default_channel.qos.restore_visible(interval=1)


def judge_results(done):
    """A worker that loses its connection while it stores a result stores that error instead: once for each."""
    results = {number: app.AsyncResult(f"job-{number}") for number in done}
    until(lambda: all(result.ready() for result in results.values()), "results")
    others = {number: result.result for number, result in results.items() if result.result != number * 2}
    if len(others) > WORKERS or not all(isinstance(other, redis.ConnectionError) for other in others.values()):
        sys.exit(f"tasks gave {others}")


def main():
    client = master()
    command = [sys.executable, "-m", "celery", "-A", "celery_app", "worker", "--pool", "solo", "--loglevel", "warning",
               "--without-gossip", "--without-mingle", "--without-heartbeat"]
    with workers(WORKERS, *command):
        for number in range(JOBS):
            insist(lambda: send(number), "task sent")
        if redis.VERSION[:2] == (6, 1):  # this version deadlocks on its own lock when a subscriber reconnects
            app.backend.result_consumer._pubsub._lock = threading.RLock()

        def finished():
            done, queued, begun = client.hlen("done"), client.llen("celery"), client.hlen("unacked")
            tell_half(done)
            if begun and not queued:
                restore()
            return done >= JOBS - LOST_MAX and queued + begun == 0
        until(finished, "end of the tasks",
              state=lambda: f"{client.hlen('done')} done, {client.llen('celery')} queued, {client.hgetall('unacked')}")
        wait_for_the_kill(client.dbsize)
        done = recorded(client)
        judge(done, LOST_MAX)
        judge_results(done)
        first = JOBS
        answer = insist(lambda: chord(double.s(first + i) for i in range(5))(total.s()).get(timeout=10), "chord")
        if answer != sum(2 * (first + i) for i in range(5)):
            sys.exit(f"the chord gave {answer}")


if __name__ == "__main__":
    sys.path.insert(0, str(HERE))
    main()

"""The administrative calls of RQ, Celery and Django's cache, which the first argument selects. They run at one address
that has no other data."""

import sys
from datetime import datetime, timedelta, timezone

from common import PLAIN_URL, master, until, workers

COUNT = 30


def check(what, found, expected):
    if found != expected:
        sys.exit(f"{what}: {found!r}, not {expected!r}")


def rq_calls():
    from rq import Queue, SimpleWorker, Worker
    from rq.job import Job
    from rq.registry import clean_registries
    from rq.suspension import is_suspended, resume, suspend
    from rq.worker_registration import clean_worker_registry
    client = master()
    queue, other = Queue("first", connection=client), Queue("second", connection=client)
    failing = [queue.enqueue(abs, "text") for _ in range(COUNT)]
    done = [queue.enqueue(abs, -number) for number in range(COUNT)]
    waiting = other.enqueue(abs, 1, depends_on=done[0])
    SimpleWorker([queue], connection=client).work(burst=True, logging_level="CRITICAL")
    check("results", [job.return_value() for job in Job.fetch_many([job.id for job in done], client)], [*range(COUNT)])
    check("dependent job", other.job_ids, [waiting.id])
    check("queues", sorted(one.name for one in Queue.all(client)), ["first", "second"])
    check("workers", Worker.count(client), 0)
    for job in failing:
        queue.failed_job_registry.requeue(job.id)
    failing[0].cancel()
    failing[1].delete()
    queue.compact()
    check("requeued", (len(queue), len(queue.failed_job_registry), len(queue.canceled_job_registry)), (COUNT - 2, 0, 1))
    later = queue.enqueue_at(datetime.now(timezone.utc) + timedelta(hours=1), abs, 1)
    queue.scheduled_job_registry.remove(later, delete_job=True)
    clean_registries(queue)
    clean_worker_registry(queue)
    suspend(client)
    check("suspended", (bool(is_suspended(client)), resume(client)), (True, 1))
    check("emptied", (queue.empty(), len(queue)), (COUNT - 2, 0))
    check("deleted jobs", [job for job in failing[1:] if Job.exists(job.id, client)], [])
    other.delete()
    check("deleted queue", [one.name for one in Queue.all(client)], ["first"])
    check("its job", Job.exists(waiting.id, client), False)


def celery_calls():
    from celery import group
    from celery_app import app, double
    for number in range(COUNT):
        double.apply_async((number,), priority=number % 10)
    with app.connection_for_write() as connection:
        check("queued", connection.default_channel.queue_declare("celery", passive=True).message_count, COUNT)
    check("purged", (app.control.purge(), app.control.purge()), (COUNT, 0))
    with workers(1, sys.executable, "-m", "celery", "-A", "celery_app", "worker", "--pool", "solo",
                 "--loglevel", "error", "--without-gossip", "--without-mingle", "--without-heartbeat"):
        until(lambda: app.control.ping(timeout=0.5, limit=1), "worker")
        inspect = app.control.inspect(timeout=30, limit=1)
        check("registered", "celery_app.double" in next(iter(inspect.registered().values())), True)
        check("active", list(inspect.active().values()), [[]])
        app.control.revoke("unwanted", reply=True, timeout=30, limit=1)
        check("revoked", list(inspect.revoked().values()), [["unwanted"]])
        app.control.add_consumer("extra", reply=True, timeout=30, limit=1)
        queues, = inspect.active_queues().values()
        check("queues", sorted(one["name"] for one in queues), ["celery", "extra"])
        results = group(double.s(number) for number in range(COUNT))()
        check("group", results.get(timeout=30), [2 * number for number in range(COUNT)])
        results.save()
        check("restored", len(app.GroupResult.restore(results.id)), COUNT)
        results.forget()
        results.delete()
        check("forgotten", master().exists(*(f"celery-task-meta-{one.id}" for one in results)), 0)


def django_calls():
    import django_app
    from django.core.cache import cache
    from django_redis import get_redis_connection
    django_app.features()
    cache.set_many({f"many:{number}": number for number in range(COUNT)})
    client = get_redis_connection()
    until(lambda: client.info("keyspace")["db1"]["keys"] == len(client.keys("*")), "count of all keys in INFO")
    cache.clear()
    check("cleared", (cache.keys("*"), client.dbsize()), ([], 0))


if __name__ == "__main__":
    assert PLAIN_URL
    {"rq": rq_calls, "celery": celery_calls, "django": django_calls}[sys.argv[1]]()

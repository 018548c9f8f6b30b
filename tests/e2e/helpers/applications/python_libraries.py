"""Scenarios for Python libraries with default settings: python_libraries.py NAME PORT PORT"""
import sys

import redis

PORTS = [int(word) for word in sys.argv[2:]]


def url(index, database=0):
    return f"redis://127.0.0.1:{PORTS[index]}/{database}"


def celery():
    from celery import Celery, chord
    from celery.contrib.testing.worker import start_worker
    app = Celery(broker=url(0), backend=url(1, 1))

    @app.task
    def double(number):
        return 2 * number

    @app.task
    def total(numbers):
        return sum(numbers)

    with start_worker(app, perform_ping_check=False, shutdown_timeout=60):
        assert double.delay(21).get(timeout=60) == 42
        assert double.apply_async((2,), countdown=0.1).get(timeout=60) == 4
        assert chord(double.s(n) for n in range(5))(total.s()).get(timeout=60) == 20


def rq():
    from rq import Queue, SimpleWorker
    queue = Queue(connection=redis.from_url(url(0)))
    first = queue.enqueue("math.factorial", 5)
    second = queue.enqueue("math.gcd", 12, 18, depends_on=first)
    broken = queue.enqueue("math.sqrt", -1)
    connection = redis.from_url(url(1))
    SimpleWorker([Queue(connection=connection)], connection=connection).work(burst=True)
    assert (first.return_value(), second.return_value()) == (120, 6)
    assert queue.failed_job_registry.get_job_ids() == [broken.id]


def lock():
    one, two = (redis.from_url(url(index)).lock("report", timeout=600) for index in (0, 1))
    assert one.acquire(blocking=False) and not two.acquire(blocking=False)
    assert one.extend(600) and one.reacquire() and one.owned()
    one.release()
    assert two.acquire(blocking=False) and not one.owned()
    two.release()


def pipeline():
    one, two = (redis.from_url(url(index)) for index in (0, 1))
    replies = one.pipeline().set("a", 1).hset("b", "f", 2).rpush("c", 3).mget("a", "z").execute()
    assert replies == [True, 1, 1, [b"1", None]]
    with one.pipeline() as watching:
        watching.watch("a", "b")
        two.incr("a")
        watching.multi()
        watching.set("c2", 1)
        try:
            watching.execute()
            raise AssertionError("the change of a watched key went unnoticed")
        except redis.WatchError:
            assert two.get("c2") is None


def django():
    from django.conf import settings
    settings.configure(CACHES={"default": {
        "BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": url(0, 2)}})
    from django.core.cache import cache
    cache.set_many({"a": 1, "b": [2], "c": "three"}, timeout=600)
    assert cache.get_many(["a", "b", "z"]) == {"a": 1, "b": [2]}
    assert cache.incr("a", 4) == 5 and not cache.add("a", 0) and cache.touch("b", None)
    cache.delete_many(["a", "b"])
    assert cache.get("a") is None and cache.get("c") == "three"
    cache.clear()
    assert cache.get("c") is None


if __name__ == "__main__":
    globals()[sys.argv[1]]()

"""Fills Django's cache far beyond its quota: django_cache.py URL QUOTA TIMES

After each half quota it prints a line of JSON with the bytes that it has written, the bytes of keys
and values that the database holds at that moment, and the errors so far.
"""
import json
import os
import sys
import time

import redis
from django.conf import settings

URL, QUOTA, TIMES = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
VALUE_SIZE = 4000
BATCH = 8
RETRY_LIMIT_S = 60
errors = set()


def repeated(action):
    """Requests fail while a leader is elected. The test judges their errors."""
    end = time.monotonic() + RETRY_LIMIT_S
    while time.monotonic() < end:
        try:
            return action()
        except redis.RedisError as error:
            errors.add(f"{type(error).__name__} {error}")
            time.sleep(0.05)
    sys.exit(f"no success within {RETRY_LIMIT_S} s: {errors}")


def held_bytes(client):
    """Keys that are evicted meanwhile make this a little low."""
    keys = client.keys()
    pipeline = client.pipeline(transaction=False)
    for key in keys:
        pipeline.strlen(key)
    return sum(len(key) + size for key, size in zip(keys, pipeline.execute()) if size > 0)


def main():
    settings.configure(CACHES={"default": {
        "BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URL}})
    from django.core.cache import cache
    client = redis.from_url(URL)
    count = 0
    for half in range(1, 2 * TIMES + 1):
        while count * VALUE_SIZE < half * QUOTA // 2:
            page = os.urandom(VALUE_SIZE)
            repeated(lambda: cache.set(f"page:{count}", page, timeout=None))
            repeated(lambda: cache.set_many({f"page:{count + i}": page for i in range(1, BATCH)},
                                            timeout=3600))
            assert repeated(lambda: cache.get(f"page:{count}")) in (page, None)
            count += BATCH
        held = repeated(lambda: held_bytes(client))
        print(json.dumps({"written": count * VALUE_SIZE, "held": held, "errors": sorted(errors)}),
              flush=True)


if __name__ == "__main__":
    main()

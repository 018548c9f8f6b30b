"""Scenarios for a current redis-py: current_redis_py.py NAME PORT PORT SOCKET

The ports and the socket belong to three different nodes."""
import sys
import time

import redis
from redis.cache import CacheConfig

PORTS, SOCKET = [int(word) for word in sys.argv[2:4]], sys.argv[4]
LOGIN = {"username": "shop", "password": "secret", "socket_timeout": 30}


def wait_for(read, wanted):
    end = time.monotonic() + 30
    while read() != wanted:
        assert time.monotonic() < end, f"{read()!r} is not {wanted!r}"
        time.sleep(0.01)


def cache():
    reader = redis.Redis("127.0.0.1", PORTS[0], protocol=3, cache_config=CacheConfig(), **LOGIN)
    writer = redis.Redis("127.0.0.1", PORTS[1], **LOGIN)
    assert reader.mget("a", "b") == [None, None] and reader.hgetall("h") == {}
    assert reader.get_cache().size == 2
    writer.set("b", 1)
    wait_for(lambda: reader.mget("a", "b"), [None, b"1"])
    writer.eval("redis.call('HSET', KEYS[1], 'f', 2)", 1, "h")
    wait_for(lambda: reader.hgetall("h"), {b"f": b"2"})
    writer.flushdb()
    wait_for(lambda: reader.hgetall("h"), {})


def pipeline():
    keys = {b"k%d" % number for number in range(30)}
    for protocol in (2, 3):
        client = redis.Redis("127.0.0.1", PORTS[0], db=1, protocol=protocol, **LOGIN)
        _, _, size, listed, (cursor, scanned) = (
            client.pipeline().flushdb().mset(dict.fromkeys(keys, 1))
            .dbsize().keys("k*").scan(count=1000).execute())
        assert (size, set(listed), cursor, set(scanned)) == (len(keys), keys, 0, keys)


def unix():
    with redis.Redis(unix_socket_path=SOCKET, **LOGIN).pubsub() as subscriber:
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=30)["type"] == "subscribe"
        assert redis.Redis("127.0.0.1", PORTS[0], **LOGIN).publish("news", "tea") == 1
        assert subscriber.get_message(timeout=30)["data"] == b"tea"
    try:
        redis.Redis(unix_socket_path=SOCKET, socket_timeout=30).ping()
        raise AssertionError("the socket needs no login")
    except redis.AuthenticationError:
        pass


if __name__ == "__main__":
    globals()[sys.argv[1]]()

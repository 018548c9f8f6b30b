"""What the fixtures of release 0.2.0 contain beyond released.py: its new types, and trees."""
import hashlib

from harness import Resp, equal
from helpers.released import EXPIRES_AT_MS, GENERATIONS

DATABASE = 5  # Created by SELECT.
COUNT = 1500  # Enough for trees of several pages.
SCRIPT = "return redis.call('INCRBY', KEYS[1], ARGV[1])"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
NAMES = [f"element {i}".encode() for i in range(COUNT)]
LONG_STRING = bytes(range(256)) * 1200


def fill(port, generation):
    def key(name):
        return f"{generation}:{name}"

    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        client.ok("RPUSH", key("list"), *NAMES)
        client.ok("SADD", key("set"), *NAMES)
        client.ok("HSET", key("hash"), *(word for name in NAMES for word in (name, name[::-1])))
        client.ok("ZADD", key("zset"), *(word for pair in enumerate(NAMES) for word in pair))
        client.ok("PEXPIREAT", key("zset"), EXPIRES_AT_MS)
        client.ok("SET", key("long"), LONG_STRING)
        client.ok("SETBIT", key("bitmap"), 3_000_000, 1)
        client.ok("PFADD", key("unique"), "a", "b", "c")
        for i in range(1, 6):
            client.ok("XADD", key("stream"), f"{i}-1", "n", i)
        client.ok("XDEL", key("stream"), "5-1")
        client.ok("XGROUP", "CREATE", key("stream"), "workers", 0)
        client.ok("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 2,
                  "STREAMS", key("stream"), ">")
        client.ok("XACK", key("stream"), "workers", "1-1")
        client.ok("SCRIPT", "LOAD", SCRIPT)
        client.ok("EVALSHA", SCRIPT_SHA, 1, key("scripted"), 7)


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for generation in GENERATIONS:
            def read(command, name, *arguments):
                return client.ok(command, f"{generation}:{name}", *arguments)

            equal(read("LRANGE", "list", 0, -1), NAMES)
            equal(sorted(read("SMEMBERS", "set")), sorted(NAMES))
            fields = read("HGETALL", "hash")
            equal(dict(zip(fields[::2], fields[1::2])), {name: name[::-1] for name in NAMES})
            equal(read("ZRANGE", "zset", 0, -1), NAMES)
            equal(read("ZSCORE", "zset", NAMES[700]), b"700")
            equal(read("PEXPIRETIME", "zset"), EXPIRES_AT_MS)
            equal(read("GET", "long"), LONG_STRING)
            equal(read("BITPOS", "bitmap", 1), 3_000_000)
            equal(read("PFCOUNT", "unique"), 3)
            equal(read("XRANGE", "stream", "-", "+"),
                  [[f"{i}-1".encode(), [b"n", str(i).encode()]] for i in range(1, 5)])
            equal(read("XPENDING", "stream", "workers"), [1, b"2-1", b"2-1", [[b"ann", b"1"]]])
            equal(read("GET", "scripted"), b"7")
        equal(client.ok("DBSIZE"), 9 * len(GENERATIONS))


def check_script(port):
    """Only the data directory has the script: a backup of 0.2.0 holds none."""
    with Resp(port) as client:
        equal(client.ok("SCRIPT", "EXISTS", SCRIPT_SHA), [1])

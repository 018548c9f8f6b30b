#!/usr/bin/python3
"""`make bench NAME=stored-size`: the size of six kinds of data in Redis, in its dump and on disk.

Each kind is written to redis-server, whose dump is imported into one new node. Prints the table of
docs/guide/sizing.md.
"""
import json
import pathlib
import random
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
from harness import DEFAULT_SHARDS, QUORATE, Serve, equal, run, wait_until  # noqa: E402
from helpers.following import Redis  # noqa: E402

LIMIT_S = 120


def session():
    user = random.randrange(10**6)
    return json.dumps({"user": user, "email": f"user{user}@example.com", "role": "member",
                       "token": random.randbytes(8).hex()})


def pairs(count, value):
    return [word for number in range(count) for word in (number, value())]


# The title, the number of keys, the command, and its arguments after the key.
KINDS = (
    ("100,000 JSON strings of about 100 bytes", 100_000, "SET", lambda: [session()]),
    ("100,000 strings of 16 random bytes", 100_000, "SET", lambda: [random.randbytes(16)]),
    ("the same with a TTL", 100_000, "SET", lambda: [random.randbytes(16), "EX", 86400]),
    ("50,000 hashes of ten such values", 50_000, "HSET",
     lambda: pairs(10, lambda: random.randbytes(16))),
    ("20,000 strings of 1,000 random bytes", 20_000, "SET", lambda: [random.randbytes(1000)]),
    ("20,000 sorted sets of 50 integers", 20_000, "ZADD",
     lambda: pairs(50, lambda: random.randrange(10**9))))


def tool(node, *words):
    code, out, err = run([QUORATE, *words, "--url", f"redis://127.0.0.1:{node.resp(1)}"],
                         limit_s=LIMIT_S)
    equal(code, 0, err)
    return out


def stored_size(dump):
    with Serve(1, [DEFAULT_SHARDS]) as node:
        node.start_all()
        tool(node, "import", "rdb", dump)
        node.processes[1].stop()  # That flushes the rows, so that their compressed size is counted.
        node.start_all()
        return wait_until(
            lambda: json.loads(tool(node, "keyspace", "list", "-o", "json"))[0]["size_bytes"],
            LIMIT_S, "the keyspace has a size")


def main():
    random.seed(0)
    print("| data | `used_memory` | `dump.rdb` | one replica |\n|---|--:|--:|--:|")
    for title, count, command, arguments in KINDS:
        with Redis() as redis:
            empty = int(redis.info("used_memory"))
            for number in range(count):
                redis.ok(command, f"key:{number:08}", *arguments())
            used = int(redis.info("used_memory")) - empty
            redis.ok("SAVE")
            dump = pathlib.Path(redis.ok("CONFIG", "GET", "dir")[1].decode()) / "dump.rdb"
            sizes = used, dump.stat().st_size, stored_size(dump)
        print(f"| {title} |", *(f"{size / 2**20:.1f} MiB |" for size in sizes), flush=True)


if __name__ == "__main__":
    main()

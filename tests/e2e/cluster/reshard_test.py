#!/usr/bin/python3
"""`quorate reshard` against a cluster that is in use, and what it refuses."""
import json

import e2e_path  # noqa: F401
from harness import Dev, QUORATE, Resp, case, contains, equal, expect, http_get, main, run

KEYS = 3000


def reshard(dev, *words, code=0):
    done, out, err = run([QUORATE, "reshard", *words, "--http", f"127.0.0.1:{dev.http(1)}"],
                         limit_s=60)
    equal(done, code, f"{words}: {out} {err}")
    return out + err


def fill(connection):
    for first in range(0, KEYS, 100):
        pairs = [word for key in range(first, first + 100) for word in (f"key{key}", key)]
        equal(connection.command("MSET", *pairs), "OK", "MSET")


def scan(connection):
    cursor, found = "0", []
    while True:
        cursor, keys = connection.command("SCAN", cursor, "COUNT", 500)
        found += [key.decode() if isinstance(key, bytes) else key for key in keys]
        cursor = cursor.decode() if isinstance(cursor, bytes) else cursor
        if cursor == "0":
            return found


def look(dev):
    """All is there, once, through each node."""
    for node in dev.all_nodes():
        with Resp(dev.resp(node)) as connection:
            equal(connection.command("DBSIZE"), KEYS, f"DBSIZE of node {node}")
            equal(sorted(scan(connection)), sorted(f"key{key}" for key in range(KEYS)),
                  f"SCAN of node {node}")
            values = connection.command("MGET", *[f"key{key}" for key in range(KEYS)])
            equal([int(value) for value in values], list(range(KEYS)), f"MGET of node {node}")


@case("a keyspace gets more shards, and fewer, with all that is in it")
def up_and_down():
    with Dev(3) as dev:
        with Resp(dev.resp(1)) as connection:
            fill(connection)
        contains(reshard(dev, "default", "--shards", "24"), "default has 24 shards now")
        look(dev)
        equal(json.loads(reshard(dev, "default", "--shards", "3", "-o", "json"))["shards"], 3,
              "shards")
        look(dev)
        status, _, body = http_get(dev.http(1), "/status")
        expect(status == 200 and len(json.loads(body)["shards"]) == 3, body)


@case("what cannot be is refused with what to do instead")
def refusals():
    with Dev(1) as dev:
        contains(reshard(dev, "default", code=2), "--shards N")
        contains(reshard(dev, "nowhere", "--shards", "2", code=1), "there is no keyspace 'nowhere'")
        contains(reshard(dev, "default", "--split", "m", code=1), "split points")
        contains(reshard(dev, "default", "--shards", "9999", code=2), "4096")


main()

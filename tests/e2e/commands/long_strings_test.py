#!/usr/bin/python3
"""A string that is stored in chunks is whole for every reader, and wherever it is moved."""
# takes: 5 s
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, equal, expect, http_get, main, new_directory, run,
                     settled, wait_until)

SIZE = 70_000
KEYS = [f"edited{i}" for i in range(8)]
server = Serve(1, options=["--shards", "1"])


def text_of(key):
    return (key.encode() + b"." * SIZE)[:SIZE - 3] + b"end"


def quorate(target, *words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{target.http(1)}"], limit_s=120)
    equal(code, 0, f"{words}: {out} {err}")


def get(path, headers=None):
    def body():
        status, _, content = http_get(server.http(1), path, headers=headers)
        return content if status == 200 else None
    return wait_until(body, 30, path)


def check(target):
    for key in KEYS:
        equal(settled(target.resp(1), "GET", key), text_of(key), key)
    equal(settled(target.resp(1), "BITPOS", "sparse", 1), 30_000_000)
    equal(settled(target.resp(1), "PEXPIRETIME", "sparse"), 4_000_000_000_000)


@case("edited strings are read whole over RESP and HTTP, in lists and in snapshots")
def readers():
    server.start_all()
    port = server.resp(1)
    for key in KEYS:
        settled(port, "SET", key, text_of(key)[:-3])
        equal(settled(port, "SETRANGE", key, SIZE - 3, "end"), SIZE)
    settled(port, "SETBIT", "sparse", 30_000_000, 1)
    settled(port, "PEXPIREAT", "sparse", 4_000_000_000_000)
    expect(settled(port, "MEMORY", "USAGE", "sparse") < 10_000, "only one chunk is stored")
    check(server)
    equal(get(f"/v1/default/{KEYS[0]}"), text_of(KEYS[0]))
    wanted = {key: text_of(key).decode() for key in KEYS}
    page = json.loads(get("/v1/default?prefix=edited&values=1"))["items"]
    lines = get("/v1/default?prefix=edited&values=1&snapshot=1", {"Accept": "application/x-ndjson"})
    for items in (page, [json.loads(line) for line in lines.splitlines()[:-1]]):
        expect({item["key"]: item["value"] for item in items} == wanted, "values in a list")


@case("they survive a reshard, a backup and a restore")
def moves():
    quorate(server, "reshard", "default", "--shards", "3")
    check(server)
    backup = new_directory() / "backup"
    quorate(server, "backup", backup)
    with Serve(1, options=["--shards", "1"]) as target:
        target.start_all()
        quorate(target, "restore", backup, "--port", str(target.resp(1)))
        check(target)


if __name__ == "__main__":
    main()

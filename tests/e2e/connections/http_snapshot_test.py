#!/usr/bin/python3
"""Lists of keys from one snapshot, at three nodes with 16 shards."""
# time limit: 300 s
import json
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, run,
                     wait_until)

cluster = Serve(3, options=["--shards", "16"])
LINES = {"Accept": "application/x-ndjson"}
SNAPSHOTS_MAX = 4
# Six times as long in JSON: more than sockets hold, so that a stream waits for its reader.
BALLAST = {f"ballast{i}": "\x01" * (64 << 10) for i in range(48)}


def scan(node, query="", keyspace="default", headers=LINES):
    status, _, body = http_get(cluster.http(node), f"/v1/{keyspace}?snapshot=1{query}",
                               headers=headers)
    return status, [json.loads(line) for line in body.splitlines()]


def paused(node, query="&snapshot=1"):
    client = socket.create_connection(("127.0.0.1", cluster.http(node)), 30)
    client.sendall(f"GET /v1/default?values=1{query} HTTP/1.0\r\n"
                   "Accept: application/x-ndjson\r\n\r\n".encode())
    contains(client.recv(12).decode(), " 200")
    return client


def rest_of(client):
    with client, client.makefile("rb") as stream:
        return [json.loads(line) for line in stream.read().partition(b"\r\n\r\n")[2].splitlines()]


def values_of(lines):
    equal(lines.pop(), {"cursor": None})
    values = {line["key"]: line["value"] for line in lines}
    equal(len(values), len(lines), "no key comes twice")
    return values


def write(commands):
    with Resp(cluster.resp(1)) as connection:
        for command in commands:
            connection.ok(*command)


def quorate(*words):
    code, _, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)


@case("a paused stream shows nothing that is written or deleted meanwhile, at any node")
def still():
    cluster.start_all()
    cluster.wait_ready()
    before = {**BALLAST, **{f"k{i}": "old" for i in range(40)}}
    write(("SET", *item) for item in before.items())
    clients = [paused(node) for node in cluster.all_nodes()]
    live = paused(1, "")
    write([("DEL", f"k{i}") for i in range(20)] + [("SET", f"k{i}", "new") for i in range(20, 60)])
    expect("new" in values_of(rest_of(live)).values(), "without a snapshot it shows")
    for client in clients:
        expect(values_of(rest_of(client)) == before, "it is as it was")
    for level in ("linearizable", "causal", "local"):
        equal(values_of(scan(2, f"&prefix=k&values=1&level={level}")[1]),
              {f"k{i}": "new" for i in range(20, 60)}, level)


@case("a node holds four snapshots, and a client that leaves gives its own back")
def limit():
    clients = [paused(1) for _ in range(SNAPSHOTS_MAX)]
    status, lines = scan(1)
    equal((status, lines[0]["error"]), (503, "busy"))
    equal(scan(2)[0], 200)
    clients.pop().close()
    wait_until(lambda: scan(1)[0] == 200, 20, "there is room again")
    for client in clients:
        client.close()


@case("where there can be no snapshot, the answer says what to do")
def refused():
    status, lines = scan(1, headers={})
    equal(status, 400)
    contains(lines[0]["message"], "application/x-ndjson")
    quorate("keyspace", "create", "carts", "--engine", "leaderless", "--shards", "1")
    status, lines = scan(1, keyspace="carts")
    equal((status, lines[0]["error"]), (400, "needs_raft"))
    quorate("keyspace", "create", "thin", "--rf", "1", "--shards", "3")
    status, lines = scan(1, keyspace="thin")
    equal((status, lines[0]["error"]), (503, "no_snapshot"))
    contains(lines[0]["detail"], "no replica of some shard")


@case("a reshard ends a stream with an error, and the next one has each key once")
def resharded():
    before = values_of(scan(1, "&values=1")[1])
    client = paused(1)
    quorate("reshard", "default", "--shards", "17")
    equal(rest_of(client)[-1]["error"], "no_snapshot")
    wait_until(lambda: scan(1)[0] == 200, 20, "the reshard is over")
    expect(values_of(scan(1, "&values=1")[1]) == before, "all keys are there")


@case("a node stops in good order while it holds a snapshot")
def stops():
    with paused(3):
        equal(cluster.processes[3].stop(), 0)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""Keys over HTTP at three nodes: conditions among rivals, repeated writes, batches, long lists."""
# time limit: 300 s
import json
import random
import socket
import threading
import time

import e2e_path  # noqa: F401
from harness import (Serve, case, contains, equal, expect, http_get, main, note, resp,
                     wait_until)

cluster = Serve(3, options=["--shards", "4"])
JSON = {"Content-Type": "application/json"}
BYTES = {"Content-Type": "application/octet-stream"}


def new_id(name):
    return f"{int(time.time() * 1000)}-{name}"


def ask(method, path, headers=None, body=None, node=None):
    node = node or random.choice(list(cluster.all_nodes()))
    return http_get(cluster.http(node), f"/v1/default{path}", method=method, headers=headers,
                    body=body)


def batch(operations, **more):
    status, _, body = ask("POST", "", {**JSON, **more.pop("headers", {})},
                          json.dumps({"operations": operations, **more}))
    return status, json.loads(body)


@case("rivals that write back what they read lose no update, at whatever node they ask")
def rivals():
    cluster.start_all()
    cluster.wait_ready()
    equal(ask("PUT", "/sum", {"If-None-Match": "*"}, b"0")[0], 200)
    equal(ask("PUT", "/sum", {"If-None-Match": "*"}, b"0")[0], 412)
    refused, failures = [], []

    def add(times):
        done = 0
        while done < times:
            status, headers, value = ask("GET", "/sum")
            equal(status, 200, value)
            status, _, body = ask("PUT", "/sum", {"If-Match": headers["ETag"]},
                                  str(int(value) + 1).encode())
            expect(status in (200, 412), body)
            done += status == 200
            refused.append(status == 412)

    def guarded():
        try:
            add(25)
        except (AssertionError, OSError, KeyError) as why:
            failures.append(repr(why))

    threads = [threading.Thread(target=guarded) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    equal(failures, [])
    equal(ask("GET", "/sum")[2], b"100")
    expect(any(refused), "rivals met")


@case("the version of an answer is that of the key, also when the write is repeated")
def versions():
    once = {"Idempotency-Key": new_id("once")}
    _, first, _ = ask("PUT", "/v", once, b"a")
    equal(ask("GET", "/v")[1]["ETag"], first["ETag"])
    _, again, _ = ask("PUT", "/v", once, b"a")
    equal(again["ETag"], first["ETag"])
    status, told, _ = ask("POST", "/v", {**BYTES, "If-Match": first["ETag"]}, b"b")
    equal(status, 200)
    status, present, body = ask("DELETE", "/v", {"If-Match": first["ETag"]})
    equal((status, present["ETag"]), (412, told["ETag"]))
    contains(body, told["Quorate-Version"])
    equal(ask("GET", "/v", {"If-None-Match": told["ETag"]})[::2], (304, b""))
    equal(resp(cluster.resp(1), "SET", "v", "c", "IFVERSION", first["Quorate-Version"]), None)
    equal(resp(cluster.resp(1), "SET", "v", "c", "IFVERSION", told["Quorate-Version"]), "OK")
    equal(ask("DELETE", "/v", {"If-Match": "*"})[0], 200)
    equal(ask("DELETE", "/v", {"If-Match": "*"})[0], 412)


@case("a batch has a result for each operation, in their order")
def batches():
    many = [{"op": "append", "key": f"b/{i % 7}", "value": str(i % 10)} for i in range(200)]
    status, answer = batch([*many, {"op": "get", "key": "b/6"}],
                           headers={"Idempotency-Key": new_id("batch")})
    equal(status, 200, answer)
    text = "".join(str(i % 10) for i in range(6, 200, 7))
    equal(answer["results"][-1]["value"], text)
    equal([each["size"] for each in answer["results"][6:200:7]], [*range(1, len(text) + 1)])


@case("reads between the writes of a batch see their values and versions, with any engine")
def interleaved():
    for name, settings in (("single", {"shards": 1}), ("spread", {"shards": 4}),
                           ("quorums", {"engine": "leaderless", "level": "quorum"})):
        equal(http_get(cluster.http(1), "/v1/cluster/keyspaces", method="POST", headers=JSON,
                       body=json.dumps({"name": name, **settings}))[0] // 100, 2)
        for node in cluster.all_nodes():
            wait_until(lambda node=node, name=name: http_get(
                cluster.http(node), f"/v1/{name}/k", method="PUT", body=b"")[0] == 200, 20, name)
            pairs = [each for i in range(100) for each in (
                {"op": "put", "key": f"k{i % 3}", "value": f"{node}/{i}"},
                {"op": "get", "key": f"k{i % 3}"})]
            results = json.loads(http_get(cluster.http(node), f"/v1/{name}", method="POST",
                                          headers=JSON, body=json.dumps(pairs))[2])["results"]
            equal([(each.get("value"), each.get("version")) for each in results[1::2]],
                  [(f"{node}/{i}", put["version"]) for i, put in enumerate(results[::2])], name)


@case("an atomic batch takes effect as a whole or not at all, and repeated only once")
def atomic():
    put = [{"op": "put", "key": "{u}a", "value": "1", "if_none_match": "*"},
           {"op": "increment", "key": "{u}n", "by": 5}]
    again = {"Idempotency-Key": new_id("atomic")}
    status, answer = batch(put, atomic=True, headers=again)
    equal((status, answer["results"][1]["number"]), (200, 5), answer)
    equal(batch(put, atomic=True, headers=again), (200, answer))
    status, told = batch(put, atomic=True)
    equal((status, told["error"]), (412, "condition_failed"), told)
    wrong = [{"op": "delete", "key": "{u}n"}, {"op": "increment", "key": "{u}x"},
             {"op": "put", "key": "{u}a", "value": "text"}, {"op": "increment", "key": "{u}a"}]
    status, told = batch(wrong, atomic=True)
    equal((status, told["error"]), (409, "not_a_number"), told)
    contains(told["detail"], "operations[3]")
    equal([resp(cluster.resp(2), "GET", f"{{u}}{key}") for key in "anx"], [b"1", b"5", None])
    equal(batch([{"op": "get", "key": "a"}, {"op": "get", "key": "b"}], atomic=True)[0], 200)


def memory_of(node):
    text = open(f"/proc/{cluster.processes[node].pid}/status", encoding="ascii").read()
    return int(text.split("VmRSS:")[1].split()[0]) * 1024


@case("a client that reads a long list slowly costs a node no memory, and gets all of it")
def slow():
    count, size = 48, 1 << 20
    for i in range(count):
        equal(ask("PUT", f"/long/{i}", body=b"x" * size)[0], 200)
    before = memory_of(1)
    with socket.create_connection(("127.0.0.1", cluster.http(1)), 10) as client:
        client.sendall(b"GET /v1/default?values=1&prefix=long/ HTTP/1.0\r\n"
                       b"Accept: application/x-ndjson\r\n\r\n")
        time.sleep(3)
        grown = memory_of(1) - before
        note(f"{grown >> 20} MiB for a list of {count * size >> 20} MiB that nobody reads")
        expect(grown < count * size / 2, f"{grown >> 20} MiB for a client that does not read")
        client.settimeout(30)
        received = bytearray()
        while piece := client.recv(1 << 20):
            received += piece
    lines = [json.loads(line) for line in received.partition(b"\r\n\r\n")[2].splitlines()]
    equal(lines.pop(), {"cursor": None})
    equal(sorted(line["key"] for line in lines), sorted(f"long/{i}" for i in range(count)))
    equal({len(line["value"]) for line in lines}, {size})


@case("a leaderless keyspace has reads with conditions, and says which requests need a raft one")
def leaderless():
    fields = json.dumps({"name": "carts", "engine": "leaderless", "shards": 2})
    status, _, body = http_get(cluster.http(1), "/v1/cluster/keyspaces", method="POST",
                               headers=JSON, body=fields)
    equal(status, 200, body)

    def carts(method, path, headers=None, body=None):
        return http_get(cluster.http(2), f"/v1/carts{path}", method=method, headers=headers,
                        body=body)
    wait_until(lambda: carts("PUT", "/k", body=b"x")[0] == 200, 20, "it takes a write")
    _, told, _ = carts("GET", "/k")
    equal(carts("GET", "/k", {"If-None-Match": told["ETag"]})[0], 304)
    operations = json.dumps({"atomic": True, "operations": [{"op": "get", "key": "k"}]})
    for method, path, headers, body in (
            ("PUT", "/k", {"If-Match": told["ETag"]}, b"y"),
            ("DELETE", "/k", {"Idempotency-Key": new_id("x")}, None),
            ("POST", "/k", BYTES, b"y"), ("GET", "?values=1", {}, None),
            ("POST", "", JSON, operations)):
        status, _, text = carts(method, path, headers, body)
        equal((status, json.loads(text)["error"]), (400, "needs_raft"), f"{method} {path}")
    equal(carts("GET", "/k")[2], b"x")


@case("a list goes on behind any of its keys")
def after():
    _, _, body = ask("GET", "?limit=10000")
    keys = json.loads(body)["keys"]
    document = {"cursor": "0"}
    while document["cursor"]:
        document = json.loads(ask("GET", f"?limit=10000&cursor={document['cursor']}")[2])
        keys += [key for key in document["keys"] if key not in keys]
    for at in (0, len(keys) // 2, len(keys) - 1):
        lines = ask("GET", f"?after={keys[at]}", {"Accept": "application/x-ndjson"})[2]
        found = [json.loads(line)["key"] for line in lines.splitlines()[:-1]]
        equal(found, keys[at + 1:], keys[at])


@case("wait bounds how long an answer takes when there is no majority")
def waits():
    lost = [node for node in cluster.all_nodes() if node != 1]
    for node in lost:
        cluster.processes[node].kill()
    wait_until(lambda: http_get(cluster.http(1), "/readyz")[0] == 503, 15, "no majority")
    began = time.monotonic()
    status, _, body = ask("PUT", "/w?wait=300", body=b"x", node=1)
    took = time.monotonic() - began
    expect(status in (503, 504), body)
    expect(took < 3, f"{took} s")


if __name__ == "__main__":
    main()

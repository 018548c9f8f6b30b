#!/usr/bin/python3
"""A request id stands for one operation on its keys, through every node and interface."""
# time limit: 300 s
# takes: 3 s
import itertools
import json
import time

import e2e_path  # noqa: F401
import client_library as lib
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, http_get, main,
                     run, settled, wait_until)

cluster = Serve(4, options=["--shards", "4", "--replication", "3"])
BYTES = {"Content-Type": "application/octet-stream"}
JSON = {"Content-Type": "application/json"}
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "OUTCOMEUNKNOWN")
numbers = itertools.count()


def new_id():
    return f"{int(time.time() * 1000)}-id{next(numbers)}"


def http(node, request_id, method, path, body=None, headers=None):
    """(status, ETag, JSON)."""
    def attempt():
        status, told, text = http_get(cluster.http(node), f"/v1/default{path}", method,
                                      {"Idempotency-Key": request_id, **(headers or {})}, body, 30)
        return status not in (503, 504) and (status, told.get("ETag"), json.loads(text))
    return wait_until(attempt, 60, f"{method} {path} is served")


def command(node, request_id, *words, queued=(), keyspace=0):
    def attempt():
        with Resp(cluster.resp(node), 30) as connection:
            if connection.command("SELECT", keyspace) != "OK":
                return None
            for line in [("MULTI",), *queued] if queued else []:
                connection.ok(*line)
            reply = connection.command("Q.WITH", "REQID", request_id, *words)
        return not (isinstance(reply, Error) and str(reply).startswith(PASSING)) and [reply]
    return wait_until(attempt, 60, f"{words} is served")[0]


def expect_reused(reply):
    expect(isinstance(reply, Error) and str(reply).startswith("REQIDREUSED "), repr(reply))


def value_of(key):
    return settled(cluster.resp(1), "GET", key)


@case("over HTTP another operation or key is 422, and the same one gets the first reply")
def over_http():
    cluster.start_all()
    cluster.wait_ready()
    for node in cluster.all_nodes():
        wait_until(lambda: (cluster.status(node)["upgrade"] or {}).get("finalized"), 30, "a map")
    request_id = new_id()
    first = http(1, request_id, "PUT", "/{t}a", b"one")
    equal(first[0], 200)
    equal(http(2, request_id, "PUT", "/{t}a", b"two"), first)
    atomic = json.dumps({"atomic": True, "operations": [{"op": "delete", "key": "{t}a"}]})
    for node, request in enumerate((("DELETE", "/{t}a"), ("PUT", "/{t}b", b"x"),
                                    ("POST", "/{t}a?increment=5", None, BYTES),
                                    ("POST", "", atomic, JSON)), 1):
        status, _, body = http(node, request_id, *request)
        equal((status, body.get("error")), (422, "id_reused"), str(request))
    equal((value_of("{t}a"), value_of("{t}b")), (b"one", None))


@case("a repeat through the other interface gets the first reply in its own form")
def across():
    request_id = new_id()
    equal(http(1, request_id, "POST", "/n?increment=5", None, BYTES)[2]["number"], 5)
    equal(command(2, request_id, "INCRBY", "n", 5), 5)
    request_id = new_id()
    equal(command(3, request_id, "INCR", "n"), 6)
    version = wait_until(lambda: http_get(cluster.http(1), "/v1/default/n")[1].get("ETag"), 30,
                         "the version")
    equal(command(3, new_id(), "INCR", "n"), 7)
    equal(http(4, request_id, "POST", "/n?increment=1", None, BYTES),
          (200, version, {"done": True, "number": 6}))
    request_id = new_id()
    equal(command(1, request_id, "SET", "n", "x", "NX"), None)
    equal(http(2, request_id, "PUT", "/n", b"x")[0], 412)
    equal(value_of("n"), b"7")


@case("over RESP and libquorate it is REQIDREUSED, also for transactions")
def over_resp():
    request_id = new_id()
    equal(command(1, request_id, "SET", "{r}a", "1"), "OK")
    for words in (("INCR", "{r}a"), ("SET", "{r}b", "1"), ("SET", "{r}a", "1", "GET"),
                  ("MSET", "{r}a", "2", "{r}b", "2"), ("DEL", "{r}a", "{r}b")):
        expect_reused(command(2, request_id, *words))
    with lib.Handle(lib.load(lib.install()), lib.addresses(cluster, 3), timeout_ms=60000) as handle:
        equal(handle.command("DEL", "{r}a", request_id=request_id.encode())[0], lib.REFUSED)
        contains(handle.error(), "REQIDREUSED")
    request_id = new_id()
    for node in (1, 2):
        equal(command(node, request_id, "EXEC", queued=[("INCR", "{r}a")]), [2])
    expect_reused(command(3, request_id, "EXEC", queued=[("DEL", "{r}a")]))
    equal((value_of("{r}a"), value_of("{r}b")), (b"2", None))


@case("a request on many keys is the same one however a reshard divides them")
def divided():
    def quorate(*words):
        code, _, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], 120)
        equal(code, 0, errors)

    quorate("keyspace", "create", "mod", "--number", 1, "--placement", "mod", "--shards", 2)
    keys = [f"k{i}" for i in range(20)]
    pairs = [word for key in keys for word in (key, "v")]
    set_id, delete_id = new_id(), new_id()
    equal(command(1, set_id, "MSET", *pairs, keyspace=1), "OK")
    equal(command(1, delete_id, "DEL", *keys, keyspace=1), len(keys))
    quorate("reshard", "mod", "--shards", 3)
    equal(command(2, set_id, "MSET", *pairs, keyspace=1), "OK")
    equal(command(3, delete_id, "DEL", *reversed(keys), keyspace=1), len(keys))
    expect_reused(command(4, set_id, "DEL", *keys, keyspace=1))
    equal(command(1, new_id(), "DEL", *keys, keyspace=1), 0)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""A request id stands for one operation on its keys, through every node and interface."""
# time limit: 300 s
# takes: 8 s
import base64
import itertools
import json
import time

import e2e_path  # noqa: F401
import client_library as lib
from harness import (QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, run, settled, wait_until)

cluster = Serve(4, options=["--shards", "4", "--replication", "3"])
BYTES = {"Content-Type": "application/octet-stream"}
JSON = {"Content-Type": "application/json"}
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "OUTCOMEUNKNOWN")
PASSWORDS = {"ann": "any", "bob": "any"}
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


def command(node, request_id, *words, queued=(), keyspace=0, user=None):
    def attempt():
        with Resp(cluster.resp(node), 30) as connection:
            if (user and connection.command("AUTH", user, PASSWORDS[user]) != "OK" or
                    connection.command("SELECT", keyspace) != "OK"):
                return None
            for line in [("MULTI",), *queued] if queued else []:
                connection.ok(*line)
            reply = connection.command(*(("Q.WITH", "REQID", request_id) if request_id else ()),
                                       *words)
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


@case("a user neither sees nor cancels nor repeats another's write with the same id")
def users():
    before = new_id()
    equal(command(1, before, "INCR", "before-users"), 1)
    for user in PASSWORDS:
        equal(command(1, None, "ACL", "SETUSER", user, "on", "nopass", "~*", "+@all"), "OK")
    equal(command(2, before, "INCR", "before-users", user="ann"), 1)

    request_id = new_id().ljust(54, "x")  # The longest name.
    equal(command(1, request_id, "INCRBY", "{u}ann", 7, user="ann"), 7)
    equal(command(2, None, "Q.OUTCOME", "{u}bob", request_id, user="bob"), ["never", None])
    equal(command(3, None, "Q.OUTCOME", "{u}ann", request_id, user="ann"), ["done", 7])
    request_id = new_id()
    equal(command(1, None, "Q.OUTCOME", "{u}bob", request_id, user="bob"), ["never", None])
    equal(command(2, request_id, "INCR", "{u}ann", user="ann"), 8)
    contains(str(command(3, request_id, "INCR", "{u}bob", user="bob")), "WITHDRAWN")

    request_id = new_id()
    for user, number in (("ann", 1), ("bob", 2)) * 2:
        login = {"Authorization": b"Basic " + base64.b64encode(f"{user}:any".encode()), **BYTES}
        equal(http(1, request_id, "POST", "/web?increment=1", None, login)[2]["number"], number)
        equal(command(2, request_id, "INCRBY", "web", 1, user=user), number)


@case("each user's retry gets its own reply, across shards, a reshard and a new password")
def users_retry():
    keys = [f"u{i}" for i in range(12)]
    script = ("for _, key in ipairs(KEYS) do redis.call('incr', key) end "
              "return redis.call('get', KEYS[1])")
    one, many, delete, piped = (new_id() for _ in range(4))

    def send_all(node):
        for number, user in enumerate(PASSWORDS, 1):
            equal(command(node, one, "INCR", "one", user=user), number)
            equal(command(node, many, "EVAL", script, len(keys), *keys, user=user), b"%d" % number)
            equal(command(node, delete, "DEL", *(f"d{key}" for key in keys), user=user),
                  len(keys) if number == 1 else 0)
            with Resp(cluster.resp(node), 30) as connection:
                connection.ok("AUTH", user, PASSWORDS[user])
                connection.send(b"".join(encode("Q.WITH", "REQID", f"{piped}_{key}", "INCR",
                                                f"p{key}") for key in keys))
                equal([connection.read() for _ in keys], [number] * len(keys))

    equal(command(1, None, "MSET", *(word for key in keys for word in (f"d{key}", 1))), "OK")
    send_all(1)
    send_all(2)
    code, _, errors = run([QUORATE, "reshard", "default", "--shards", 3, "--http",
                           f"127.0.0.1:{cluster.http(1)}"], 120)
    equal(code, 0, errors)
    PASSWORDS["bob"] = "rotated"
    equal(command(1, None, "ACL", "SETUSER", "bob", "resetpass", ">rotated"), "OK")
    send_all(3)
    equal(value_of(keys[-1]), b"2")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""The native HTTP interface is what docs/reference/openapi/native.json says: every operation is
sent, its answers are held against the file, and in the end each answer of the file was seen.

That the file has neither more nor fewer operations than the server is for
tests/unit/front/http/routes_test.c.
"""
# time limit: 300 s
import base64
import json
import re
import signal
import struct
import time

import e2e_path  # noqa: F401
from harness import Process, Serve, case, equal, expect, http_get, main, resp, wait_until
from openapi import Api

API = Api("native")
JSON = {"Content-Type": "application/json"}
BYTES = {"Content-Type": "application/octet-stream"}
LINES = {"Accept": "application/x-ndjson"}
TOO_MUCH = json.dumps({"address": "x" * 70000})

# One node serves; the two others wait until they are invited.
server = Serve(3, options=["--shards", "2", "--value-size-max", "2M"])


def ask(wanted, method, path, headers=None, body=None):
    """The body of the answer, which must have this status and be like the file says."""
    status, told, text = http_get(server.http(1), path, method=method, headers=headers, body=body)
    value = API.hold(method, path.partition("?")[0], status, told, text)
    equal(status, wanted, f"{method} {path}: {text[:500]}")
    return value


def new_id(name):
    return {"Idempotency-Key": f"{int(time.time() * 1000)}-{name}"}


@case("pages that say how the node is")
def pages():
    server.start(1, cluster=f"127.0.0.1:{server.peer(1)}")
    server.wait_ready([1])
    ask(200, "GET", "/livez")
    ask(200, "HEAD", "/livez")
    ask(200, "GET", "/version")
    ask(200, "GET", "/metrics")
    ask(200, "GET", "/readyz")
    ask(400, "GET", "/readyz?level=quorum")
    ask(200, "GET", "/readyz/default")
    ask(400, "GET", "/readyz/default?level=quorum")
    ask(404, "GET", "/readyz/none")
    ask(200, "GET", "/health")
    ask(200, "GET", "/healthz")
    expect(ask(200, "GET", "/openapi.json") == API.document, "built from another file")
    wait_until(lambda: server.status(1)["map_group"]["leader"], 10, "a leader of the map")
    ask(200, "GET", "/status")


@case("one key: values, conditions, types and limits")
def keys():
    ask(200, "PUT", "/v1/default/k", body=b"12", headers=new_id("a"))
    _, told, _ = http_get(server.http(1), "/v1/default/k")
    old = {"If-Match": told["ETag"]}
    ask(200, "GET", "/v1/default/k", {"Quorate-Token": ""})
    ask(200, "GET", "/v1/default/k?inspect=1")
    ask(304, "GET", "/v1/default/k", {"If-None-Match": told["ETag"]})
    ask(200, "POST", "/v1/default/k", BYTES, b"3")
    equal(ask(200, "POST", "/v1/default/k?increment=-100", BYTES)["number"], 23)
    for method, headers, body in (("GET", {}, None), ("PUT", {}, b"x"), ("POST", BYTES, b"x"),
                                  ("DELETE", {}, None)):
        ask(412, method, "/v1/default/k", {**headers, **old}, body)
        ask(404, method, "/v1/nothing/k", headers, body)
        ask(400, method, "/v1/default/k?level=quorum", headers, body)
    ask(404, "GET", "/v1/default/none")
    ask(415, "POST", "/v1/default/k", JSON, b"x")
    resp(server.resp(1), "RPUSH", "list", "a")
    ask(409, "GET", "/v1/default/list")
    ask(409, "POST", "/v1/default/list", BYTES, b"x")
    late = {"Idempotency-Key": "1700000000000-late"}
    ask(409, "PUT", "/v1/default/k", late, b"x")
    ask(409, "DELETE", "/v1/default/k", late)
    ask(413, "PUT", "/v1/default/k", body=bytes(3 << 20))
    ask(413, "POST", "/v1/default/k", BYTES, bytes(3 << 20))
    ask(200, "DELETE", "/v1/default/k")


@case("many keys: pages, lines and batches")
def many():
    operations = [{"op": "put", "key": "a%20b", "value": "x", "ttl": 60000},
                  {"op": "put", "key": "c", "value_base64": "/w=="}, {"op": "get", "key": "c"},
                  {"op": "append", "key": "d", "value": "1"}, {"op": "increment", "key": "d"},
                  {"op": "delete", "key": "none"}, {"op": "get", "key": "d", "if_match": "1.0"}]
    results = ask(200, "POST", "/v1/default", JSON, json.dumps(operations))["results"]
    equal([each["status"] for each in results], [200, 200, 200, 200, 200, 404, 412])
    atomic = {"atomic": True, "operations": operations[2:3]}
    ask(200, "POST", "/v1/default", JSON, json.dumps(atomic))
    ask(200, "GET", "/v1/default")
    ask(200, "GET", "/v1/default?values=1")
    equal(len(ask(200, "GET", "/v1/default?values=1", LINES)), 5)
    ask(200, "GET", "/v1/default", LINES)
    ask(400, "GET", "/v1/default?limit=0")
    ask(404, "GET", "/v1/nothing")
    ask(400, "POST", "/v1/default", JSON, b"{}")
    ask(404, "POST", "/v1/nothing", JSON, b"[]")
    ask(413, "POST", "/v1/default", JSON, json.dumps(operations * 200))
    ask(415, "POST", "/v1/default", BYTES, b"[]")
    atomic["operations"] = [{"op": "append", "key": "list", "value": "x"}]
    ask(409, "POST", "/v1/default", JSON, json.dumps(atomic))
    atomic["operations"] = [{"op": "delete", "key": "c", "if_none_match": "*"}]
    ask(412, "POST", "/v1/default", JSON, json.dumps(atomic))


@case("an id that is used for another operation, and a body that is encoded")
def misused():
    used = new_id("b")
    ask(200, "POST", "/v1/default/once?increment=1", BYTES | used)
    ask(422, "PUT", "/v1/default/once", used, b"x")
    ask(422, "POST", "/v1/default/once", BYTES | used, b"x")
    ask(422, "DELETE", "/v1/default/once", used)
    ask(422, "POST", "/v1/default", JSON | used,
        json.dumps({"atomic": True, "operations": [{"op": "delete", "key": "once"}]}))
    ask(415, "PUT", "/v1/default/once", {"Content-Encoding": "gzip"}, b"x")
    ask(200, "DELETE", "/v1/default/once")


@case("every operation refuses, by name, each parameter and header that only others have")
def foreign_inputs():
    known = API.document["components"]["parameters"]
    inputs = {(each["in"], each["name"]) for each in known.values() if each["in"] != "path"}
    for template, item in API.document["paths"].items():
        path = re.sub(r"{\w+}", "1", template)
        for method in set(item) - {"parameters"}:
            own = [known[each["$ref"].rpartition("/")[2]]
                   for each in item[method].get("parameters", [])]
            for place, name in inputs - {(each["in"], each["name"]) for each in own}:
                query, headers = (f"?{name}=1", {}) if place == "query" else ("", {name: "1"})
                error = ask(400, method.upper(), path + query, headers)
                equal((error["error"], error["detail"]), ("bad_parameter", name), template)


@case("changes: a page, and a piece of an event stream")
def changes():
    path = "/v1/cluster/keyspaces/default/changes"
    position = ask(200, "GET", path)["position"]
    ask(200, "PUT", "/v1/default/a%20b", body=b"x")
    page = ask(200, "GET", f"{path}?prefix=a&wait=10000&from={position}")
    equal([(each["key"], each["change"]) for each in page["changes"]], [("a%20b", "set")])
    equal(page["missed"], False)
    stream = {"Accept": "text/event-stream", "Last-Event-ID": position}
    events = str(ask(200, "GET", path, stream))
    expect("event: change" in events and f"id: {page['position']}" in events, events)
    ask(400, "GET", path + "?limit=0")
    ask(400, "GET", path + "?from=x")
    ask(404, "GET", "/v1/cluster/keyspaces/nothing/changes")


@case("administration: keyspaces")
def keyspaces():
    ask(200, "GET", "/v1/cluster")
    ask(200, "GET", "/v1/cluster/events")
    ask(200, "GET", "/v1/cluster/conflicts")
    create = "/v1/cluster/keyspaces"
    carts = create + "/carts"
    ask(200, "POST", create, JSON, json.dumps({"name": "carts", "shards": 2}))
    ask(409, "POST", create, JSON, json.dumps({"name": "carts"}))
    ask(200, "PATCH", carts, JSON, json.dumps({"value_size_max": 1000}))
    ask(412, "PATCH", carts, JSON, json.dumps({"value_size_max": 9, "unchanged_since": 1}))
    ask(409, "PATCH", carts, JSON, json.dumps({"placement": "ring"}))
    ask(409, "PATCH", carts, JSON, json.dumps({"eviction": "volatile-ttl"}))
    ask(200, "PATCH", carts, JSON, json.dumps({"quota": 1 << 30, "eviction": "volatile-ttl"}))
    ask(200, "GET", "/v1/cluster")
    ask(200, "GET", "/status")
    ask(404, "PATCH", create + "/nobody", JSON, json.dumps({"value_size_max": 1000}))
    for method, path in (("POST", create), ("PATCH", carts)):
        ask(400, method, path, JSON, json.dumps({"what": 1}))
        ask(413, method, path, JSON, TOO_MUCH)
        ask(415, method, path, BYTES, b"{}")
    equal(resp(server.resp(1), "SET", "k", "v"), "OK")
    ask(409, "DELETE", create + "/default")
    ask(400, "DELETE", carts + "?force=perhaps")
    ask(413, "DELETE", carts, JSON, TOO_MUCH)
    ask(200, "DELETE", carts)
    ask(404, "DELETE", carts)


@case("administration: cuts of shards")
def cuts():
    cursor = "0"
    for _ in range(3):
        cursor = ask(200, "GET", f"/v1/cluster/scripts?cursor={cursor}")["cursor"]
    equal(cursor, None)
    ask(400, "GET", "/v1/cluster/scripts?cursor=x")
    for pauses in ("/v1/cluster/pauses", "/v1/cluster/shards/1/pauses"):
        ask(400, "POST", f"{pauses}?factor=17")
        pause = ask(200, "POST", f"{pauses}?factor=2")["pause"]
        ask(200, "DELETE", f"{pauses}/{pause}")
    ask(404, "DELETE", "/v1/cluster/pauses/x")
    made = ask(200, "POST", "/v1/cluster/cuts", JSON, '{"shards": [2, 99, 1]}')["cuts"]
    equal([cut["shard"] for cut in made], [2, 1])
    ask(400, "POST", "/v1/cluster/cuts", JSON, '{"shards": []}')
    ask(413, "POST", "/v1/cluster/cuts", JSON, TOO_MUCH)
    ask(415, "POST", "/v1/cluster/cuts")
    ask(404, "POST", "/v1/cluster/shards/99/pauses")
    ask(404, "DELETE", f"/v1/cluster/shards/99/pauses/{pause}")
    make = "/v1/cluster/shards/1/cut"
    cut = ask(200, "POST", make, JSON)["cut"]
    ask(400, "POST", make, JSON, json.dumps({"what": 1}))
    ask(404, "POST", "/v1/cluster/shards/99/cut", JSON)
    ask(413, "POST", make, JSON, TOO_MUCH)
    ask(415, "POST", make)
    path = f"/v1/cluster/cuts/{cut}"
    ask(200, "GET", path)
    for what in ("records", "slots"):
        ask(200, "GET", f"{path}/{what}")
        ask(400, "GET", f"{path}/{what}?from=7&to=7")
        ask(409, "GET", f"{path}/{what}?page=7")
        ask(404, "GET", f"/v1/cluster/cuts/12345/{what}")
    everything = json.dumps({"ranges": "gUA="})
    for what in ("records", "digests"):
        ask(200, "POST", f"{path}/{what}", JSON, everything)
        for body in ("", "[]", '{"ranges": 1}', '{"ranges": "gUE="}', '{"ranges": "?"}'):
            ask(400, "POST", f"{path}/{what}", JSON, body)
        ask(409, "POST", f"{path}/{what}?page=7")
        ask(415, "POST", f"{path}/{what}", {**JSON, "Content-Encoding": "gzip"}, everything)
        ask(404, "POST", f"/v1/cluster/cuts/12345/{what}", JSON, everything)
    ask(200, "DELETE", path)
    ask(404, "DELETE", path)
    ask(404, "GET", path)
    ask(400, "POST", make, JSON, json.dumps({"reshard": 1, "passed": [16385]}))
    ask(200, "POST", "/v1/cluster/backups", JSON)
    ask(400, "POST", "/v1/cluster/backups", JSON, json.dumps({"what": 1}))
    ask(413, "POST", "/v1/cluster/backups", JSON, TOO_MUCH)
    ask(415, "POST", "/v1/cluster/backups")


@case("administration: archives")
def archives():
    cut = ask(200, "POST", "/v1/cluster/shards/0/cut", JSON, '{"rows": true}')["cut"]
    ask(200, "GET", f"/v1/cluster/cuts/{cut}/rows")
    ask(400, "GET", f"/v1/cluster/cuts/{cut}/rows?page=x")
    ask(409, "GET", f"/v1/cluster/cuts/{cut}/rows?page=7")
    ask(409, "GET", f"/v1/cluster/cuts/{cut}/records")
    ask(404, "GET", "/v1/cluster/cuts/12345/rows")
    positions = struct.pack("<BQQQII", 1, 7, 0, 0, 0, 0)
    ask(200, "POST", "/v1/cluster/log", BYTES, positions)
    ask(400, "POST", "/v1/cluster/log", BYTES, positions + b"x")
    report = struct.pack("<BQQ", 1, 60000, 0)
    ask(200, "PUT", "/v1/cluster/archives/a", BYTES, report)
    ask(400, "PUT", "/v1/cluster/archives/a", BYTES, report + b"x")
    ask(409, "PUT", "/v1/cluster/archives/a", BYTES, report + positions)
    ask(415, "PUT", "/v1/cluster/archives/a", {"Content-Encoding": "gzip"}, report)
    ask(415, "POST", "/v1/cluster/log", {"Content-Encoding": "gzip"}, positions)
    equal(len(ask(200, "GET", "/v1/cluster/archives")["archives"]), 1)
    ask(400, "DELETE", "/v1/cluster/archives/a%22b")
    ask(200, "DELETE", "/v1/cluster/archives/a")
    ask(404, "DELETE", "/v1/cluster/archives/a")


@case("what the console reads, and commands of any type")
def console():
    for name in ("session", "doctor", "slowlog", "top-keys", "top-users",
                 "history", "lag", "shards/0", "shards/1", "shards/1/trace"):
        ask(200, "GET", f"/v1/cluster/{name}")
        ask(400, "GET", f"/v1/cluster/{name}?ttl=1")
    for name in ("lab", "shards/99", "shards/x", "shards/99/trace", "profile/locate"):
        ask(404, "GET", f"/v1/cluster/{name}")
    ask(400, "GET", "/v1/cluster/lab?ttl=1")
    here, nowhere = "/v1/cluster/keyspaces/default", "/v1/cluster/keyspaces/nothing"
    for name in ("placement", "locate?for=k"):
        ask(200, "GET", f"{here}/{name}")
        ask(404, "GET", f"{nowhere}/{name}")
    ask(400, "GET", f"{here}/placement?ttl=1")
    ask(400, "GET", f"{here}/locate")
    ask(400, "GET", f"{here}/copy?for=k")
    ask(404, "GET", f"{nowhere}/copy?for=k")
    ask(200, "POST", "/v1/cluster/keyspaces", JSON,
        json.dumps({"name": "copies", "engine": "leaderless", "shards": 1}))
    ask(200, "GET", "/v1/cluster/keyspaces/copies/copy?for=k")
    ask(200, "DELETE", "/v1/cluster/keyspaces/copies?force=true")
    for status, body in ((200, b'{"prefixes": ["a"]}'), (400, b"{}"), (409, b'{"splits": ["m"]}'),
                         (200, b'{"quota": 1}'), (200, b'{"quota": 1, "eviction": "allkeys-lru"}'),
                         (409, b'{"eviction": "allkeys-lru"}'), (413, b" " * 70000)):
        ask(status, "POST", f"{here}/forecast", JSON, body)
    ask(404, "POST", f"{nowhere}/forecast", JSON, b"{}")
    ask(415, "POST", f"{here}/forecast", BYTES, b"{}")
    ask(200, "POST", f"{here}/commands", JSON, b'[["LRANGE", "list", 0, -1], ["GET", "list"]]')
    ask(400, "POST", f"{here}/commands", JSON, b'[["SUBSCRIBE", "news"]]')
    ask(404, "POST", f"{nowhere}/commands", JSON, b"[]")
    ask(413, "POST", f"{here}/commands", JSON, json.dumps([["GET", "k"]] * 1001))
    ask(415, "POST", f"{here}/commands", BYTES, b"[]")


def await_invitation(place):
    """The body that invites the node."""
    command = server.command(place, cluster=None) + ["--await-invite"]
    server.processes[place] = Process(command, server.directory, f"node{place}")
    wait_until(lambda: http_get(server.http(place), "/livez")[0] == 200, 10, "it waits")
    return json.dumps({"address": f"127.0.0.1:{server.peer(place)}"})


def wait_for_members(*numbers):
    """These are the members, and have joined."""
    def are_there():
        there = ask(200, "GET", "/v1/cluster")["nodes"]
        return [(each["number"], each["state"]) for each in there] == [
            (number, "normal") for number in numbers]
    wait_until(are_there, 30, f"members {numbers}")


@case("administration: nodes")
def nodes():
    path = "/v1/cluster/nodes"
    ask(409, "GET", f"{path}/1/may-stop")
    second, third = await_invitation(2), await_invitation(3)
    ask(200, "POST", path, JSON, second)
    wait_for_members(1, 2)
    ask(404, "GET", f"{path}/99/may-stop")
    ask(200, "POST", f"{path}/2/drain", JSON)
    wait_until(lambda: http_get(server.http(1), f"{path}/2/may-stop")[0] == 200, 60, "it may stop")
    ask(200, "GET", f"{path}/2/may-stop")
    ask(200, "POST", f"{path}/2/resume", JSON)
    ask(404, "POST", f"{path}/99/replace", JSON, third)
    ask(200, "POST", f"{path}/2/replace", JSON, third)
    wait_for_members(1, 3)
    server.processes[3].send_signal(signal.SIGSTOP)
    wait_until(lambda: http_get(server.http(1), f"{path}/3/waive", "POST", JSON, b"{}")[0] == 200,
               60, "node 3 counts as down")
    equal(ask(200, "POST", f"{path}/3/waive", JSON)["groups"], 0)
    server.processes[3].send_signal(signal.SIGCONT)
    wait_until(lambda: http_get(server.http(1), f"{path}/3/waive", "POST", JSON, b"{}")[0] == 409
               and server.is_ready(1), 60, "node 3 is back")
    ask(200, "POST", f"{path}/3/remove", JSON)
    for verb in ("drain", "remove", "resume"):
        ask(409, "POST", f"{path}/99/{verb}", JSON)
        ask(404, "POST", f"{path}/x/{verb}", JSON)
    ask(409, "POST", f"{path}/1/waive", JSON)
    ask(404, "POST", f"{path}/99/waive", JSON)
    verbs = ("drain", "remove", "resume", "replace", "waive")
    for here in (path, *(f"{path}/1/{verb}" for verb in verbs)):
        ask(400, "POST", here, JSON, json.dumps({"what": 1}))
        ask(413, "POST", here, JSON, TOO_MUCH)
        ask(415, "POST", here, BYTES, b"{}")


@case("administration: leaders")
def leaders():
    wait_for_members(1)  # Until its removal ends, node 3 may have the shard.
    pin, eviction = "/v1/cluster/shards/{}/leader", "/v1/cluster/nodes/{}/eviction"
    for path, body in ((pin, '{"node": 1}'), (eviction, "{}")):
        ask(200, "PUT", path.format(1), JSON, body)
        ask(200, "GET", "/status")
        ask(200, "GET", "/v1/cluster")
        ask(200, "DELETE", path.format(1))
        for missing in (9999, "x"):
            ask(404, "PUT", path.format(missing), JSON, body)
            ask(404, "DELETE", path.format(missing))
        ask(400, "PUT", path.format(1), JSON, '{"node": "one"}')
        ask(400, "DELETE", path.format(1), JSON, '{"node": 1}')
        ask(413, "PUT", path.format(1), JSON, TOO_MUCH)
        ask(415, "PUT", path.format(1), BYTES, body)
    ask(400, "PUT", pin.format(1), JSON, "{}")
    ask(409, "PUT", pin.format(1), JSON, '{"node": 99}')


@case("administration: upgrades")
def upgrades():
    path = "/v1/cluster/upgrade"
    expect(ask(200, "GET", path)["finalized"], "a new cluster is not finalized")
    ask(200, "POST", f"{path}/finalize", JSON)
    ask(400, "POST", f"{path}/finalize", JSON, json.dumps({"what": 1}))
    ask(413, "POST", f"{path}/finalize", JSON, TOO_MUCH)
    ask(415, "POST", f"{path}/finalize", BYTES, b"{}")


@case("administration: the choice between two clusters")
def split_brain():
    path = "/v1/cluster/split-brain/keep"
    own = ask(200, "GET", "/status")["cluster_id"]
    expect(not ask(200, "POST", path, JSON, json.dumps({"cluster_id": own}))["stops"])
    ask(409, "POST", path, JSON, json.dumps({"cluster_id": "0123456789abcdef"}))
    for body in ({}, {"cluster_id": 1}, {"cluster_id": "0" * 16}, {"cluster_id": own + "0"}):
        ask(400, "POST", path, JSON, json.dumps(body))
    ask(413, "POST", path, JSON, TOO_MUCH)
    ask(415, "POST", path, BYTES, b"{}")


@case("administration: reports and orders of quorate recover zone")
def recovery():
    def cancel(cluster_id):
        order = struct.pack("<BBQQH4sBIBH", 1, 3, cluster_id, 7, 4, b"west", 1, 1, 0, 0)
        return json.dumps({"order": base64.b64encode(order).decode()})

    path = "/v1/cluster/recovery"
    expect(base64.b64decode(ask(200, "GET", path)["report"]))
    ask(200, "POST", path, JSON, cancel(int(ask(200, "GET", "/status")["cluster_id"], 16)))
    ask(409, "POST", path, JSON, cancel(1))
    for body in ({}, {"order": 1}, {"order": "AAAA"}, {"order": "?"}):
        ask(400, "POST", path, JSON, json.dumps(body))
    ask(415, "POST", path, BYTES, b"{}")


@case("a web page of another host changes nothing, whatever it asks for")
def foreign_pages():
    for template, item in API.document["paths"].items():
        path = re.sub(r"{\w+}", "1", re.sub(r"{(keyspace|name)}", "default", template))
        for method in set(item) - {"get", "parameters"}:
            answer = ask(403, method.upper(), path, JSON | {"Origin": "http://evil.example:7481"})
            equal(answer["error"], "foreign_origin")


@case("users: all but the open pages need a login, and a permission")
def users():
    def basic(name):
        return JSON | {"Authorization": b"Basic " + base64.b64encode(name + b":")}

    def set_user(wanted, name, rules, headers=JSON):
        ask(wanted, "PATCH", f"{path}/{name}", headers, json.dumps({"rules": rules.split()}))

    path = "/v1/cluster/users"
    ask(400, "PATCH", f"{path}/a", JSON, json.dumps({"rules": [1]}))
    ask(413, "PATCH", f"{path}/a", JSON, TOO_MUCH)
    ask(415, "PATCH", f"{path}/a", BYTES, b"{}")
    set_user(409, "default", "off")
    off = base64.b64encode(b"\7\0default\0\0\1" + bytes(3 + 16 + 1 + 4)).decode()
    ask(409, "POST", "/v1/cluster/user-records", JSON,
        json.dumps({"name": "default", "record": off}))
    set_user(200, "root", "on nopass +@admin")
    set_user(200, "guest", "on nopass ~*")
    set_user(200, "default", "off")
    for template, item in API.document["paths"].items():
        here = re.sub(r"{\w+}", "1", re.sub(r"{(keyspace|name)}", "default", template))
        if template in ("/livez", "/readyz", "/readyz/{keyspace}", "/health", "/healthz",
                        "/version", "/openapi.json"):
            ask(200, "GET", here)
            continue
        here += "?for=k" if template.endswith("/copy") else ""
        headers = basic(b"guest") | (BYTES if "{key}" in template else {})
        for method in set(item) - {"parameters"}:
            ask(401, method.upper(), here)
            if not here.endswith(("/session", "/commands")):
                ask(403, method.upper(), here, headers, b'[{"op": "get", "key": "k"}]')
    expect(not ask(200, "GET", "/v1/cluster/session", basic(b"guest"))["write"])
    replies = ask(200, "POST", "/v1/cluster/keyspaces/default/commands", basic(b"guest"),
                  b'[["GET", "k"]]')["results"]
    expect(replies[0]["error"].startswith("NOPERM"), replies)
    set_user(200, "default", "on", basic(b"root"))
    records = "/v1/cluster/user-records"
    guest = next(user for user in ask(200, "GET", records)["users"] if user["name"] == "guest")
    expect(not ask(200, "POST", records, JSON, json.dumps(guest))["added"])
    for size in range(0, len(guest["record"]), 4):
        ask(400, "POST", records, JSON, json.dumps(guest | {"record": guest["record"][:size]}))
    ask(400, "POST", records, JSON, json.dumps(guest | {"name": "other"}))
    ask(413, "POST", records, JSON, TOO_MUCH)
    ask(415, "POST", records, BYTES, b"{}")
    ask(200, "DELETE", f"{path}/guest")
    expect(ask(200, "POST", records, JSON, json.dumps(guest))["added"])
    ask(200, "DELETE", f"{path}/guest")
    ask(404, "DELETE", f"{path}/guest")
    ask(409, "DELETE", f"{path}/default")
    equal([user["name"] for user in ask(200, "GET", path)["users"]], ["default", "root"])


@case("what the file does not have is refused, and all that it has was seen")
def complete():
    for method, path in (("GET", "/nope"), ("PUT", "/livez"), ("PATCH", "/v1/default/k"),
                         ("POST", "/v1/cluster/nodes/1/dance")):
        status, told, body = http_get(server.http(1), path, method=method)
        expect("error" in API.hold(method, path, status, told, body), f"{method} {path}")
        expect(status in (404, 405), f"{method} {path}: {status}")
    expect(API.documented() == API.seen, f"not seen: {sorted(API.documented() - API.seen)}")


if __name__ == "__main__":
    main()

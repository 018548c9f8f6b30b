#!/usr/bin/python3
"""What the web console is served and what it calls, without a browser: its files and their policy,
cross-site requests, commands as JSON, the views of shards, and the lab of `quorate dev`."""
import base64
import functools
import gzip
import http.client
import itertools
import json
import random
import re

import e2e_path  # noqa: F401
from harness import Dev, Resp, Serve, case, equal, expect, http_get, main, resp, wait_until

HTML = {"Accept": "text/html,application/xhtml+xml;q=0.9"}
JSON = {"Content-Type": "application/json"}
COMMANDS = "/v1/cluster/keyspaces/default/commands"
SERVER_COMMANDS = f"{COMMANDS}?allow=server"
HISTORY = "/v1/cluster/history"


@functools.cache
def cluster():
    """More nodes than replicas."""
    dev = Dev(4, options=["--", "--http-hosts", "db.example"])
    dev.start()
    return dev


def get(path, node=1, headers=None):
    status, _, body = http_get(cluster().http(node), path, headers=headers)
    equal(status, 200, f"{path}: {body}")
    return json.loads(body)


def post(path, value, headers=None):
    status, _, body = http_get(cluster().http(1), path, "POST", JSON | (headers or {}),
                               json.dumps(value))
    return status, json.loads(body)


def commands(*lines, path=COMMANDS, headers=None):
    status, answer = post(path, lines, headers)
    equal(status, 200, str(answer))
    return answer["results"]


def lab(path, method="POST", headers=None, dev=None, login=None):
    access = json.loads(http_get((dev or cluster()).http(1), "/v1/cluster/lab", headers=login)[2])
    port = int(access["url"].rpartition(":")[2])
    status, _, body = http_get(port, f"/v1/lab{path}", method,
                               {"Authorization": f"Bearer {access['token']}", **(headers or {})})
    return status, json.loads(body)


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


@case("a browser gets the console at /, and other clients the 404 of release 0.1.0")
def page():
    port = cluster().http(1)
    expect(f"console: http://127.0.0.1:{port}/" in cluster().process.stdout())
    for method, headers in (("GET", {}), ("GET", {"Accept": "*/*"}), ("POST", HTML)):
        status, _, body = http_get(port, "/", method, headers)
        equal((status, json.loads(body)["error"]), (404, "not_found"))
    status, headers, html = http_get(port, "/", headers=HTML)
    equal((status, headers["Content-Type"]), (200, "text/html; charset=utf-8"))
    policy = headers["Content-Security-Policy"]
    expect(policy.startswith("default-src 'none'") and "unsafe" not in policy, policy)
    expect("*" not in policy and f"127.0.0.1:{cluster().http(4)} " in policy, policy)
    weight = 0
    for path in ["", *re.findall(r'"(console/[^"]+)"', html.decode())]:
        status, _, packed = http_get(port, f"/{path}", headers=HTML | {"Accept-Encoding": "gzip"})
        equal((status, gzip.decompress(packed)), http_get(port, f"/{path}", headers=HTML)[::2])
        weight += len(packed)
    expect(20_000 < weight < 200_000, weight)
    equal(http_get(port, "/console/nothing.js")[0], 404)


@case("only the pages of members may read across origins; rebound names change nothing")
def origins():
    port, other = cluster().http(1), cluster().http(2)
    for origin, is_member in ((f"http://127.0.0.1:{other}", True),
                              (f"http://localhost:{other}", True),
                              (f"http://127.0.0.1:{cluster().resp(2)}", False),
                              (f"http://127.0.0.1:{other}0", False),
                              (f"http://evil.example:{other}", False), ("null", False)):
        asked = {"Origin": origin, "Access-Control-Request-Method": "POST"}
        status, headers, _ = http_get(port, COMMANDS, "OPTIONS", asked)
        equal(status, 204 if is_member else 405, origin)
        for told in (headers, http_get(port, "/status", headers={"Origin": origin})[1]):
            equal(told.get("Access-Control-Allow-Origin"), origin if is_member else None)
    write = [["SET", "rebound", "1"]]
    for origin, host, wanted in (("http://evil.example", "evil.example", 403),
                                 ("https://evil.example", "db.example", 403)):
        equal(post(COMMANDS, write, {"Origin": origin, "Host": host})[0], wanted)
    equal(post(COMMANDS, write, {"Content-Type": "text/plain"})[0], 415)
    equal(commands(["GET", "rebound"]), [None])
    equal(post(COMMANDS, write, {"Origin": "https://db.example", "Host": "db.example"})[0], 200)


@case("commands as JSON return any bytes, nested replies and errors, in their order")
def json_commands():
    values = [bytes(random.choices(b'a"\\\0\r\n\xc3\xa9\xff', k=random.randrange(6)))
              for _ in range(400)]
    lines = [line for i, value in enumerate(values) for line in (
        ["SET", f"k{i}", {"base64": base64.b64encode(value).decode()}], ["GET", f"k{i}"])]
    equal([reply.encode() if isinstance(reply, str) else base64.b64decode(reply["base64"])
           for reply in commands(*lines)[1::2]], values)
    replies = commands(["XADD", "s", "1-1", "f", 7], ["XRANGE", "s", "-", "+"], ["XLEN", "s"],
                       ["LRANGE", "none", 0, -1], ["RPUSH", "l", "LEVEL", "local"], ["GET", "s"])
    equal(replies[:-1], ["1-1", [["1-1", ["f", "7"]]], 1, [], 2])
    expect(replies[-1]["error"].startswith("WRONGTYPE"))
    equal(commands(["MSET", *(word for i in range(20) for word in (f"m{i}", i))]), ["OK"])
    equal(len(commands(["KEYS", "k*"])[0]), len(values))
    equal(commands(), [])
    expect("LEVEL" in commands(["GET", "k1"], path=f"{COMMANDS}?level=quorum")[0]["error"])


@case("a list with a bad command is refused as a whole, and names it")
def bad_commands():
    for line in ([], "GET", [1], ["NOPE"], ["GET", None], ["GET", 1.5], ["GET", {"base64": "!"}],
                 ["BLPOP", "l", 0], ["SUBSCRIBE", "c"], ["MULTI"], ["WATCH", "k"], ["SELECT", 1],
                 ["AUTH", "x"], ["MONITOR"], ["CLIENT", "REPLY", "OFF"], ["ACL", "LIST"]):
        status, answer = post(COMMANDS, [["SET", "untouched", "1"], line])
        equal((status, answer.get("detail")), (400, "[1]"), str(line))
    equal(commands(["EXISTS", "untouched"]), [0])


@case("allow=server adds the server's commands, but none that blocks or needs its connection")
def server_commands():
    replies = commands(["PING"], ["CONFIG", "GET", "timeout"], ["CLIENT", "LIST"], ["INFO"],
                       ["Q.WITH", "LEVEL", "local", "GET", "none"], ["CLUSTER", "SLOTS"],
                       ["XREAD", "COUNT", 1, "STREAMS", "block", 0], path=SERVER_COMMANDS)
    equal([type(reply) for reply in replies], [str, list, str, str, type(None), list, type(None)])
    equal(commands(["PING"], path=f"{SERVER_COMMANDS}&level=local"), ["PONG"])
    equal(post(f"{COMMANDS}?allow=all", [])[0], 400)
    # The console asks before a flush only if that is the first word of its line.
    for flush in ("FLUSHDB", "FLUSHALL"):
        (reply,) = commands(["Q.WITH", flush], path=SERVER_COMMANDS)
        expect("takes no options" in reply["error"], str(reply))

    def hidden(word):
        return {"base64": base64.b64encode(word.encode()).decode()}
    for reason, lines in (
            ("can block", (["BLPOP", "l", 0], ["Q.WITH", "LEVEL", "causal", "BRPOP", "l", 0],
                           ["WAIT", 9, 0], ["Q.WATCH", "k"],
                           ["XREAD", hidden("BLOCK"), 0, "STREAMS", "s", "$"],
                           ["XREADGROUP", "GROUP", "streams", "c", "BLOCK", 0,
                            "STREAMS", "s", ">"])),
            ("state of its connection", (["SUBSCRIBE", "c"], ["MULTI"], ["EXEC"], ["WATCH", "k"],
                                         ["SELECT", 1], ["AUTH", "x"], ["HELLO", 3], ["MONITOR"],
                                         ["CLIENT", "REPLY", "OFF"], ["CLIENT", "TRACKING", "ON"],
                                         ["Q.TOKEN"], ["QUIT"])),
            ("no such", (["CLIENT", hidden("REPLY"), "OFF"],
                         ["Q.WITH", "LEVEL", "causal", hidden("BLPOP"), "l", 0]))):
        for line in lines:
            status, answer = post(SERVER_COMMANDS, [line])
            expect(status == 400 and reason in answer["message"], f"{line}: {answer}")


@case("replies beyond 16 MiB are left out, and a client may leave before its answer")
def large_replies():
    resp(cluster().resp(1), "SET", "large", "x" * 2_000_000)
    replies = commands(*[["GET", "large"]] * 9, ["STRLEN", "large"])
    equal([len(reply) for reply in replies[:8]], [2_000_000] * 8)
    expect(replies[8]["error"].startswith("TOOBIG") and replies[9] == 2_000_000)
    connection = http.client.HTTPConnection("127.0.0.1", cluster().http(1))
    connection.request("POST", COMMANDS, json.dumps([["GET", "k1"], ["SET", "a", 1]] * 500), JSON)
    connection.close()
    equal(commands(["DEL", "large"]), [1])


@case("a batch of commands delivers whatever it pops, and does nothing beyond its limit")
def large_pops():
    port, value = cluster().resp(1), "x" * 2**20
    for _ in range(40):
        resp(port, "RPUSH", "jobs", value)
    replies = commands(*[["LPOP", "jobs"]] * 40)
    count = replies.count(value)
    expect(16 <= count < 40, count)
    equal({reply["error"] for reply in replies[count:]},
          {"TOOBIG the replies exceed 16 MiB; this command did nothing"})
    equal(commands(["LLEN", "jobs"], ["DEL", "jobs"]), [40 - count, 1])
    nest = "local t = redis.call('INCR', KEYS[1]) for i = 1, 40 do t = {t} end return t"
    equal(json.dumps(commands(["EVAL", nest, 1, "deep"], ["GETDEL", "deep"])),
          f'[{"[" * 40}1{"]" * 40}, "1"]')


@case("a batch of operations deletes no value that it has left out of its answer")
def large_batch():
    port, value = cluster().resp(1), "x" * 2**20
    for is_atomic in False, True:
        keys = [f"{{taken}}{number}" for number in range(24)]
        for key in keys:
            resp(port, "SET", key, value)
        operations = [{"op": op, "key": key} for key in keys for op in ("get", "delete")]
        status, answer = post("/v1/default", {"operations": operations, "atomic": is_atomic})
        equal(status, 200)
        for key, result in zip(keys, answer["results"][::2]):
            expect(result.get("value") == value or resp(port, "DEL", key) == 1, key)
        resp(port, "DEL", *keys)


@case("a key is located in the range that has its point, in every placement")
def placements():
    for name, fields in (("slots", {"shards": 3}), ("ring", {"shards": 3}), ("mod", {"shards": 3}),
                         ("ranges", {"splits": ["g", "p"]}),
                         ("rendezvous", {"shards": 3, "engine": "leaderless"})):
        equal(post("/v1/cluster/keyspaces", {"name": name, "placement": name, **fields})[0], 200)
        path = f"/v1/cluster/keyspaces/{name}"
        wait_until(lambda path=path: http_get(cluster().http(1), f"{path}/placement")[0] == 200,
                   20, name)
        ranges = get(f"{path}/placement")["ranges"]
        equal([int(one["first"]) for one in ranges],
              [0] + [int(one["last"]) + 1 for one in ranges[:-1]])
        for key in ("apple", "kiwi", "zebra", "%ff%00"):
            found = get(f"{path}/locate?for={key}")
            equal([one["shard"] for one in ranges
                   if int(one["first"]) <= int(found["point"]) <= int(one["last"])],
                  [found["shard"]], name)


@case("a partition in the lab elects another leader, shows as lag, and heals")
def partition():
    shard = get("/v1/cluster/keyspaces/default/locate?for=k")
    path = f"/v1/cluster/shards/{shard['shard']}"
    (outsider,) = set(cluster().all_nodes()) - set(shard["replicas"])
    equal(get(path, outsider)["raft"], None)

    def leader(nodes):
        return next((node for node in nodes if get(path, node)["raft"]["role"] == "leader"), None)
    old = wait_until(lambda: leader(shard["replicas"]), 20, "a leader")
    equal([node["isolated"] for node in lab(f"/nodes/{old}/isolate")[1]["nodes"]],
          [node == old for node in cluster().all_nodes()])
    new = wait_until(lambda: leader(set(shard["replicas"]) - {old}), 20, "another leader")
    resp(cluster().resp(new), "SET", "k", "new")
    raft = get(path, new)["raft"]
    equal((raft["history"][-1]["role"], raft["history"][-1]["term"]), ("leader", raft["term"]))
    equal(raft["log"][-1]["index"], raft["last"])
    expect(any((one["shard"], one["node"]) == (shard["shard"], old)
               for one in get("/v1/cluster/lag", new)["lag"]))
    wait_until(lambda: any((one["node"], one["check"], one["result"]) == (old, "peers", "wrong")
                           for one in get("/v1/cluster/doctor", new)["findings"]), 20, "a finding")
    wait_until(lambda: any((one["shard"], one["leader"]) == (shard["shard"], new)
                           for one in get(HISTORY, new)["elections"]), 20, "it is in the history")
    lab("/heal")
    wait_until(lambda: get(path, old)["raft"]["applied"] >= raft["commit"], 20, "it catches up")


@case("the lab needs its token and the console's origin; a killed node stays down until started")
def faults():
    equal(lab("/nodes/2/kill", headers={"Authorization": "Bearer " + "0" * 32})[0], 401)
    equal(lab("/nodes/2/kill", headers={"Origin": "http://evil.example"})[0], 403)
    equal(lab("/nodes/2/kill", "GET")[0], 404)
    equal(lab("/nodes/5/kill")[0], 404)
    equal([node["state"] for node in lab("", "GET")[1]["nodes"]], ["running"] * 4)

    def changes_of_2():
        return [one["up"] for one in get(HISTORY)["members"] if one["node"] == 2]
    wait_until(lambda: get("/status")["nodes"][1]["state"] == "up", 20, "node 2 is up")
    cursor = get(HISTORY)["cursor"]
    wait_until(lambda: get(HISTORY)["cursor"] != cursor, 20, "the history has seen it up")
    lab("/nodes/2/kill")
    wait_until(lambda: changes_of_2()[-1:] == [False], 20, "the history has the loss")
    wait_until(lambda: get("/status")["nodes"][1]["state"] == "unreachable", 20, "it is missed")
    equal(lab("", "GET")[1]["nodes"][1]["state"], "killed")
    lab("/nodes/2/restart")
    wait_until(lambda: cluster().is_ready(2), 30, "it serves again")
    wait_until(lambda: changes_of_2()[-1], 20, "the history has the return")


@case("a node samples its load, and a cursor repeats nothing")
def history():
    def is_counted():
        """Normally the earlier cases have done enough."""
        commands(["MGET", *(f"m{i}" for i in range(20))], ["LSET", "none", 0, "x"])
        samples = get(HISTORY)["samples"]
        return all(any(one[field] for one in samples)
                   for field in ("requests", "errors", "cross_shard"))
    wait_until(is_counted, 60, "requests, errors and work across shards are counted")
    first = get(HISTORY)
    expect(first["samples"][-1]["disk_bytes"] > 0)
    later = get(f"{HISTORY}?cursor={first['cursor']}")["samples"]
    expect(all(one["unix_ms"] > first["samples"][-1]["unix_ms"] + 1000 for one in later), later)
    equal(http_get(cluster().http(1), f"{HISTORY}?cursor=x")[0], 400)


@case("commands, the session and the lab obey users, and the policy then names no host")
def users():
    with Resp(cluster().resp(1)) as client:
        client.ok("ACL", "SETUSER", "root", "on", ">secret", "~*", "+@all")
        client.ok("ACL", "SETUSER", "shop", "on", ">secret", "~shop:*", "+@read",
                  "keyspace=default")
        wait_until(lambda: client.command("ACL", "SETUSER", "default", "off") == "OK", 30,
                   "all nodes are up, so that the cluster can be closed")
    shop = basic("shop", "secret")
    origin = f"http://127.0.0.1:{cluster().http(2)}"
    _, headers, body = http_get(cluster().http(1), "/v1/cluster/session",
                                headers=shop | {"Origin": origin})
    equal(headers["Access-Control-Allow-Origin"], origin)
    session = json.loads(body)
    equal((session["write"], session["admin"], [one["name"] for one in session["keyspaces"]]),
          (False, False, ["default"]))
    replies = commands(["GET", "shop:1"], ["SET", "shop:1", "x"], ["GET", "k"], ["SCAN", 0],
                       headers=shop)
    equal([reply and reply["error"].split()[0] for reply in replies], [None] + ["NOPERM"] * 3)
    replies = commands(["ACL", "SETUSER", "shop", "+@all"], ["CONFIG", "SET", "timeout", 1],
                       ["FLUSHALL"], ["Q.WITH", "LEVEL", "local", "GET", "k"],
                       path=SERVER_COMMANDS, headers=shop)
    equal([reply["error"].split()[0] for reply in replies], ["NOPERM"] * 4)
    equal(commands(["ACL", "WHOAMI"], path=SERVER_COMMANDS, headers=basic("root", "secret")),
          ["root"])
    equal(post("/v1/cluster/keyspaces/ring/commands", [], shop)[0], 403)
    equal(post(COMMANDS, [])[0], 401)
    equal(http_get(cluster().http(1), "/v1/cluster/lab", headers=shop)[0], 403)
    policy = http_get(cluster().http(1), "/", headers=HTML)[1]["Content-Security-Policy"]
    expect(f"*:{cluster().http(2)} " in policy and origin[7:] not in policy, policy)


@case("quorate dev stops a node that the lab has paused")
def stops():
    equal(lab("/nodes/4/pause", login=basic("root", "secret"))[0], 200)
    equal(cluster().process.stop(), 0)
    expect("did not stop in time" not in cluster().process.stderr())


@case("an event speaks of one shard in the singular")
def singular():
    with Dev(1) as dev:
        body = json.dumps({"name": "single", "shards": 1})
        equal(http_get(dev.http(1), "/v1/cluster/keyspaces", "POST", JSON, body)[0], 200)
        wait_until(lambda: b'"keyspace single is new, with 1 shard"'
                   in http_get(dev.http(1), "/v1/cluster/events")[2], 20, "the event")


@case("a partition in the lab cuts off every cell of a process", long_only=True)
def cells():
    with Dev(3, options=["--cells", "2", "--", "--shards", "4"]) as dev:
        def count(node, state):
            return sum(one["state"] == state for one in dev.status(node)["nodes"])
        wait_until(lambda: count(1, "up") == 6, 60, "all cells are up")
        lab("/nodes/3/isolate", dev=dev)
        wait_until(lambda: count(1, "unreachable") == 2, 30, "two cells are cut off")
        lab("/heal", dev=dev)
        wait_until(lambda: count(1, "up") == 6, 30, "they are back")


@case("timers and pre-vote can be changed only at the lab, and only with its token")
def timers_need_the_lab():
    paths = ("/record/1", "/nodes/1,2,3/timeout", "/timers/hold", "/pre-vote/off")
    with Serve(3, options=["--shards", "1"]) as server, Dev(3) as dev:
        server.start_all()
        token = json.loads(http_get(dev.http(1), "/v1/cluster/lab")[2])["token"]
        for path in paths:
            equal(lab(path, headers={"Authorization": "Bearer wrong"}, dev=dev)[0], 401)
            for port, prefix in itertools.product((server.http(1), dev.http(1)),
                                                  ("/v1/lab", "/v1/cluster/lab")):
                for login in ({}, {"Authorization": f"Bearer {token}"}):
                    status, _, body = http_get(port, prefix + path, "POST",
                                               {"Content-Type": "application/json"} | login, "{}")
                    expect(400 <= status < 500, f"{prefix}{path}: {status} {body}")
        state = lab("", "GET", dev=dev)[1]
        equal((state["holds_timers"], state["pre_vote"], state["faults"]), (False, True, []))
        for port in (server.http(1), dev.http(1)):
            equal(json.loads(http_get(port, "/v1/cluster/shards/1/trace")[2]),
                  {"recording": False, "events": [], "entries": []})


@case("quorate serve has no lab")
def no_lab():
    with Serve(1, options=["--shards", "1"]) as server:
        server.start_all()
        for method, path in (("GET", "/v1/cluster/lab"), ("POST", "/v1/lab/nodes/1/kill")):
            status, _, body = http_get(server.http(1), path, method)
            expect(status in (404, 415), body)
        expect(not json.loads(http_get(server.http(1), "/v1/cluster/session")[2])["lab"])
        equal(json.loads(http_get(server.http(1), "/v1/cluster/shards/1/trace")[2]),
              {"recording": False, "events": [], "entries": []})


if __name__ == "__main__":
    main()

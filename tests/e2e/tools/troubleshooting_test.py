#!/usr/bin/python3
"""The commands of docs/guide/troubleshooting.md find what was planted in a busy cluster."""
# takes: 12 s
import contextlib
import json
import os
import random
import re
import shlex
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, run, wait_until)

GUIDE = (ROOT / "docs/guide/troubleshooting.md").read_text()
WAIT_S = 60
cluster = Serve(4, options=["--shards", "4", "--script-time-ms", "600000", "--prefer-leader-ms", 0,
                            "--election-min-ms", "1200", "--election-max-ms", "1500"])


def connect(node, database=0):
    if not cluster.processes:
        cluster.start_all()
    client = Resp(cluster.resp(node), WAIT_S)
    client.ok("SELECT", database)
    return client


def follow(question, *more, login=""):
    """Runs the command that the guide has under that heading."""
    line = re.search(rf"## {question}.*?```sh\n(.*?)\n", GUIDE, re.S).group(1)
    words = shlex.split(line.replace("7483", str(cluster.resp(3))), comments=True)
    if words[0].endswith("quorate"):
        words = [QUORATE, *words[1:], "--url", f"http://{login}127.0.0.1:{cluster.http(1)}",
                 "--timeout-ms", "20000"]
    code, out, err = run([*words, *more])
    equal(code, 0, err)
    return out


def first_row(text, title):
    found = re.search(rf"^{title}[^:\n]*\n.*\n(.*)", text, re.M)
    return found.group(1).split() if found else []


def pipeline(client, commands):
    client.send(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def slow_entries():
    return json.loads(follow("Which command", "-o", "json"))["entries"]


@contextlib.contextmanager
def busy():
    """Clients of all nodes use many keys, and one key in a fifth of their requests."""
    is_over = threading.Event()

    def work(client):
        with client:
            while not is_over.wait(0.02):
                keys = [f"k{random.randrange(20000)}" for _ in range(80)]
                pipeline(client, [("GET", key) for key in keys + ["hot\x1b[2J"] * 20] +
                         [("SET", keys[0], "v")])
    threads = [threading.Thread(target=work, args=[connect(n)]) for n in cluster.all_nodes()]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


@case("one command finds the hot key, the contended key, the large key and the large keyspace")
def keys():
    with busy(), connect(2, 1) as logs, connect(3) as client:
        def keyspaces():
            page = json.loads(http_get(cluster.http(2), "/v1/cluster")[2])
            return [keyspace for keyspace in page["keyspaces"] if keyspace["number"] == 1]
        logs.ok("SET", "first", "write")
        before = keyspaces()
        pipeline(logs, [("RPUSH", "lines", os.urandom(100000)) for _ in range(40)])
        for _ in range(5):
            equal(pipeline(client, [("WATCH", "{s}calm", "{s}stock"), ("INCR", "{s}stock"),
                                    ("MULTI",), ("INCR", "{s}calm"), ("EXEC",)])[-1], None)
        for node in cluster.all_nodes():
            wait_until(lambda: re.search(rb'size_bytes{keyspace="db1"} [3-5]\d{6}\n',
                                         http_get(cluster.http(node), "/metrics")[2]), 30, "a size")
        equal(keyspaces(), before, "the keyspaces, whose change makes a backup start over")
        wait_until(lambda: first_row(follow("Which key"), "Busiest")[1:] ==
                   ["default", r'"hot\x1b[2J"'], 30, "the hot key")
        text = follow("Which key")
    equal(first_row(text, "Most contended"), ["5", "default", "{s}stock"])
    equal(first_row(text, "Largest"), ["3.8", "MiB", "db1", "list", "lines"])
    equal(first_row(text, "Keyspaces")[1:], ["MiB", "db1"])
    table = run([QUORATE, "keyspace", "list", "--http", f"127.0.0.1:{cluster.http(1)}"])[1]
    expect(re.search(r"^db1 .* [2-5]\.\d MiB$", table, re.M), table)


@case("one command finds a script while it runs, and afterwards among the writes that it held up")
def script():
    with busy(), connect(2) as client:
        client.ok("ACL", "SETUSER", "batch", "on", "nopass", "~*", "+@all")
        client.ok("AUTH", "batch", "any")
        sha = client.ok("SCRIPT", "LOAD", "while true do end").decode()
        client.send(encode("EVALSHA", sha, 1, "{r}report", "secret"))
        row = wait_until(lambda: first_row(follow("Which command"), "Running"), 30, "the script")
        equal(row[2:], ["default", sha, "{r}report"])
        victims = [connect(2) for _ in range(150)]
        for victim in victims:
            victim.send(encode("INCR", "{r}victim"))
        time.sleep(0.5)
        equal(follow("How do I stop").strip(), "OK")
        contains(str(client.read()), "Script killed")
        for victim in victims:
            with victim:
                victim.read()
        equal(first_row(follow("Which command"), "Slow")[7:],
              ["2", "batch", "default", "evalsha", "{r}report", sha])
        logged = client.ok("SLOWLOG", "GET", -1)
    equal((len(logged), {len(entry) for entry in logged}), (128, {6}))
    expect([b"evalsha", sha.encode(), b"{r}report", b"... (2 more arguments)"] in
           [entry[3] for entry in logged])


@case("the slow log tells execution from waiting for a lock, through every node")
def causes():
    with connect(1) as client:
        client.ok("RPUSH", "{c}list", *range(60000))
        for keys in (["{c}n"], ["{c}n", "{b}n"]):
            client.send(encode("EVAL", "while true do end", len(keys), *keys))
            wait_until(lambda: first_row(follow("Which command"), "Running"), 30, "the script")
            others = [connect(node) for node in cluster.all_nodes()]
            for other in others:
                other.send(encode("SLOWLOG", "RESET") + encode("INCR", "{c}n"))
                other.read()
            time.sleep(0.5)
            follow("How do I stop")
            for other in [client, *others]:
                other.read()
            equal(sorted((e["node"], e["execution_ms"] < e["lock_ms"]) for e in slow_entries()
                         if e["command"] == "incr"), [(n, True) for n in cluster.all_nodes()])
    equal(first_row(follow("Which key"), "Most contended")[2], "{c}n")
    for other in others:
        other.ok("CONFIG", "SET", "slowlog-log-slower-than", 0)
        other.ok("SORT_RO", "{c}list", "LIMIT", 0, 1)
        other.ok("SORT", "{c}list", "LIMIT", 0, 1, "STORE", "{c}to")
    equal([e["execution_ms"] > 0 for e in slow_entries() if "sort" in e["command"]], [True] * 8)


@case("the slow log takes keys from the command table, and has KEYS")
def words():
    with connect(4, 1) as client:
        client.ok("CONFIG", "SET", "slowlog-log-slower-than", 0)
        for line in ("XGROUP CREATE events g $ MKSTREAM", "XREADGROUP GROUP g c STREAMS events >",
                     "MSET a 1 b 2 c 3 d 4", "KEYS none*", "MULTI", "INCR a", "INCR b", "EXEC"):
            client.ok(*line.split())
    equal({e["command"]: (e["argument"], e["keys"]) for e in slow_entries()
           if (e["node"], e["keyspace"]) == (4, "db1")},
          {"xgroup": ("CREATE", ["events"]), "xreadgroup": ("GROUP", ["events"]),
           "mset": (None, ["a", "b", "c"]), "keys": ("none%2A", []), "exec": (None, ["a", "b"])})


@case("the slow log names the heavy command of a transaction, through every node")
def transactions():
    def logged(client, *commands):
        client.ok("SLOWLOG", "RESET")
        replies = pipeline(client, [("MULTI",), *commands, ("EXEC",)])
        equal(len(replies[-1]), len(commands), replies[-1])
        return [entry[3] for entry in client.ok("SLOWLOG", "GET")]
    with connect(1) as client:
        client.ok("RPUSH", "{m}list", *range(20000))
        sha = client.ok("SCRIPT", "LOAD", "for i = 1, 100000 do end")
    read, write = ("LPOS", "{m}list", "none"), ("LREM", "{m}list", 0, "none")
    position = [b"lpos", b"{m}list", b"... (1 more arguments)"]
    removal = [b"lrem", b"{m}list", b"... (2 more arguments)"]
    for node in cluster.all_nodes():
        with connect(node) as client:
            client.ok("CONFIG", "SET", "slowlog-log-slower-than", 0)
            equal(logged(client, ("GET", "{m}n"), read, ("PING",)), [position])
            equal(logged(client, ("PING",), ("INCR", "{m}n"), write), [removal])
            equal(logged(client, *(("INCR", f"n{i}") for i in range(8)), write), [removal])
            equal(logged(client, ("EVAL", "return 1", 1, "{m}n"), write), [removal])
            equal(logged(client, ("INCR", "{m}n"), ("EVALSHA", sha, 1, "{m}n")),
                  [[b"evalsha", sha, b"{m}n", b"... (1 more arguments)"]])
            equal(logged(client, ("ECHO", "x" * 300000), ("GET", "{m}n")), [[b"exec", b"{m}n"]])
            equal(logged(client, *[("INCR", "{m}n")] * 1000)[0][0], b"exec")


@case("a user sees only its keyspaces, and only the names of keys that it may read")
def rights():
    with connect(1, 1) as client:
        client.ok("SET", "own:large", "x" * 200000)
        for name, rules in (("tenant", ["~own:*", "%W~*", "+@read"]), ("monitor", ["~*"])):
            client.ok("ACL", "SETUSER", name, "on", "nopass", "keyspace=1", "+info", *rules)

    def seen(user):
        page = json.loads(follow("Which key", "-o", "json", login=f"{user}:any@"))
        return {(row["keyspace"], row.get("key")) for name in
                ("busiest", "contended", "largest", "keyspaces") for row in page[name]}
    wait_until(lambda: ("db1", "own:large") in seen("tenant"), 30, "the new key")
    equal(seen("tenant"), {("db1", "own:large"), ("db1", None)})
    equal(seen("monitor"), {("db1", None)})


@case("the slow log has HTTP requests, and hides the keys that its reader may not read")
def slow_rights():
    long = "x" * 60
    with connect(4) as client:
        client.ok("CONFIG", "SET", "slowlog-log-slower-than", 0)
        client.ok("ACL", "SETUSER", "operator", "on", "nopass", "~own:*", "+@all")
        client.ok("SLOWLOG", "RESET")
        for key in ("own:1", "secret", "own:" + long, "secret" + long):
            expect(http_get(cluster.http(4), f"/v1/default/{key}", "PUT", body=b"v")[0] < 300)
        client.ok("MGET", "secret", "own:1")
        client.ok("KEYS", "secret*")
        equal(client.ok("SLOWLOG", "GET")[-2][3], [b"set", b"secret", b"... (1 more arguments)"])
        client.ok("SCAN", 0, "MATCH", "secret*")
        client.ok("AUTH", "operator", "any")
        equal([entry[3][1][:8] for entry in reversed(client.ok("SLOWLOG", "GET"))],
              [b"own:1", b"(hidden)", b"own:xxxx", *[b"(hidden)"] * 4])
    text = follow("Which command", "-o", "plain", login="operator:any@")
    expect("secret" not in text and "mget\t(hidden) own:1" in text, text)


@case("FUNCTION STATS at any node names a running function, whose key is hidden as in the slow log")
def running_function():
    with connect(1) as client:
        client.ok("FUNCTION", "LOAD", "#!lua name=l\n"
                  "redis.register_function('spin', function() while true do end end)")
        client.send(encode("FCALL", "spin", 1, "secret"))
        row = wait_until(lambda: first_row(follow("Which command", login="operator:any@"),
                                           "Running"), 30, "the function")
        equal(row[3:], ["spin", "(hidden)"])
        with connect(int(row[1]) % 3 + 1) as elsewhere, connect(int(row[1])) as other:
            for asking in (elsewhere, other):
                equal(asking.ok("FUNCTION", "STATS")[1][:2], [b"name", b"spin"])
            other.ok("FUNCTION", "KILL")
        contains(str(client.read()), "killed")


@case("the scan finds a large leaderless key, which leaves the list when it is deleted",
      long_only=True)
def leaderless():
    connect(1).close()
    equal(run([QUORATE, "keyspace", "create", "cache", "--number", "5", "--engine", "leaderless",
               "--http", f"127.0.0.1:{cluster.http(1)}"])[0], 0)
    with connect(1, 5) as client:
        client.ok("SET", "blob", "x" * 900000)
        wait_until(lambda: "cache\tstring\tblob" in follow("Which key", "-o", "plain"), 120, "it")
        client.ok("DEL", "blob")
        wait_until(lambda: "blob" not in follow("Which key", "-o", "plain"), 30, "its removal")


@case("the slow log shows a wait for the disks of a quorum, and one for a leader", long_only=True)
def waits():
    with Serve(3, options=["--shards", 1, "--election-min-ms", 1500, "--election-max-ms", 2000,
                           "--prefer-leader-ms", 0, "--request-timeout-ms", 20000]) as three:
        three.start_all()
        leader = three.leader()
        followers = [node for node in three.all_nodes() if node != leader]
        for cause, node, stopped, seconds in (("disk_ms", leader, followers, 0.5),
                                              ("leader_ms", followers[0], [leader], 5)):
            with Resp(three.resp(node), WAIT_S) as client:
                client.ok("SET", "k", 0)
                for other in stopped:
                    three.processes[other].send_signal(signal.SIGSTOP)
                client.send(encode("SET", "k", 1))
                time.sleep(seconds)
                for other in stopped:
                    three.processes[other].send_signal(signal.SIGCONT)
                equal(client.read(), "OK")
            entry = json.loads(http_get(three.http(node), "/v1/cluster/slowlog")[2])["entries"][0]
            equal(max("execution_ms", "lock_ms", "disk_ms", "leader_ms", key=entry.get), cause)


if __name__ == "__main__":
    main()

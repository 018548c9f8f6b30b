#!/usr/bin/python3
# takes: 15 s
"""The forecast of `quorate reshard`, and prefix rules, on more nodes than replicas."""
import concurrent.futures
import contextlib
import functools
import itertools
import json
import random
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, new_directory, resp, run, wait_until)
from helpers import released
from helpers.tls_harness import Authority, TlsServe, context

PATH = "/v1/cluster/keyspaces/default"
KEYS = {f"{start}{i}".encode() for start in ("jobs:a:", "jobs:b:", "jobs:a:{t}", "other")
        for i in range(150)}
FIND = "for i = 1, 4 do redis.call('GET', 'found:' .. i) end"


@functools.cache
def cluster():
    server = Serve(4, ["--shards", 1, "--replication", 3])
    server.start_all()
    equal(resp(server.resp(1), "MSET", *(word for key in KEYS for word in (key, key))), "OK")
    return server


def tool(*words, code=0, server=None):
    got, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{(server or cluster()).http(1)}"])
    equal(got, code, err)
    return out + err


def reshard(*flags, **options):
    return tool("reshard", "default", *flags, **options)


def get(path, server=None):
    return json.loads(http_get((server or cluster()).http(1), path)[2])


def shards_of(start, server=None):
    return {get(f"{PATH}/locate?for={start}{i}", server)["shard"] for i in range(30)}


def repeat(client, *words, count=1000):
    client.send(encode(*words) * count)
    replies = [client.read() for _ in range(count)]
    equal([reply for reply in replies if isinstance(reply, Error)], [])


def scan(server, cursor=0):
    """The keys from the cursor on. Each page comes from another node."""
    keys = []
    for node in itertools.cycle(server.all_nodes()):
        cursor, page = resp(server.resp(node), "SCAN", cursor, "COUNT", 60)
        keys += page
        if cursor == b"0":
            return keys


def expect_all_keys(server):
    keys = sorted(KEYS)
    equal(sorted(key for key in scan(server) if key in KEYS), keys, "SCAN")
    equal(resp(server.resp(server.nodes), "MGET", *keys), keys)


@contextlib.contextmanager
def under_load():
    """Lists all keys again and again, and counts with a transaction over several of a prefix."""
    stop = threading.Event()
    counters = [f"jobs:a:count{i}" for i in range(4)]

    def count():
        with Resp(cluster().resp(2), 30) as client:
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                for words in (["MULTI"], *(["INCR", key] for key in counters)):
                    client.ok(*words)
                equal(client.ok("EXEC"), [number] * len(counters))
            client.ok("DEL", *counters)

    def list_keys():
        while not stop.wait(0.01):
            expect_all_keys(cluster())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        jobs = [pool.submit(count), pool.submit(list_keys)]
        try:
            yield
        finally:
            stop.set()
        for job in jobs:
            job.result(60)


@case("the forecast names the crossing keys of all nodes, also found ones, and proposes prefixes")
def forecast():
    for node, words in ((1, ["MGET", "{t}a", "{t}b"]), (2, ["EVAL", FIND, 1, "found:list"]),
                        (3, ["MGET", "a", "b", "\x1b[2J"]),
                        (4, ["MGET", *(f"jobs:a:{i}" for i in range(4))])):
        with Resp(cluster().resp(node)) as client:
            repeat(client, *words)
    plain = json.loads(reshard("--shards", 4, "--dry-run", "-o", "json"))
    equal((plain["nodes"], plain["errors"]), (4, []))
    expect(0 < plain["crossing"] < plain["samples"], plain)
    equal({row["prefix"] for row in plain["prefixes"]}, {"jobs:a:", "found:"})
    ruled = json.loads(reshard("--shards", 4, "--prefix", "jobs:a:", "--prefix", "found:",
                               "--dry-run", "-o", "json"))
    equal(({row["key"] for row in ruled["keys"]}, ruled["prefixes"]), ({"a", "b", "%1B%5B2J"}, []))
    equal([(each["shards"], each["reshard"]) for each in get("/v1/cluster")["keyspaces"]],
          [(1, None)])


@case("a rule keeps existing keys in one shard; no key is missed and no request id forgotten")
def grow():
    cursor, first_page = resp(cluster().resp(1), "SCAN", 0, "COUNT", 200)
    now_ms = int(time.time() * 1000)
    writes = [("INCR", f"jobs:a:once{i}", "REQID", f"{now_ms}-{i}") for i in range(20)]
    equal({resp(cluster().resp(1), *words) for words in writes}, {1})
    with under_load():
        contains(reshard("--shards", 4, "--prefix", "jobs:a:"), "will cross shards")
    equal({resp(cluster().resp(3), *words) for words in writes}, {1})
    equal(sorted(key for key in first_page + scan(cluster(), cursor) if key in KEYS), sorted(KEYS))
    equal((len(shards_of("jobs:a:")), len(shards_of("jobs:b:"))), (1, 4))
    equal(shards_of("jobs:a:%7Bt%7D"), shards_of("%7Bt%7D"))
    contains(tool("status", "-o", "table"), 'in one shard: ["jobs:a:"]')


@case("a cluster client is redirected for other keys, and forwarded for those of a prefix")
def cluster_client():
    for node in cluster().all_nodes():
        with Resp(cluster().resp(node)) as client:
            client.ok("CLUSTER", "SLOTS")
            for i in range(30):
                equal(client.command("GET", f"jobs:a:{i}"), b"jobs:a:%d" % i)
            contains(str(client.command("CLUSTER", "COUNTKEYSINSLOT", 1)), "use SCAN")
            if node == 4:
                contains(str([client.command("GET", f"other{i}") for i in range(30)]), "MOVED")


@case("rules that cannot work are refused")
def refusals():
    for prefix in ("a{", "x" * 64, "\n"):
        contains(reshard("--prefix", prefix, code=1), "printable ASCII")
    contains(reshard("--split", "m", "--dry-run", code=1), "needs 0 split points")
    contains(reshard("--drop-prefix", "none", code=2), "names no rule")
    contains(tool("keyspace", "alter", "default", "--cross-shard", "refuse", code=1), "must allow")
    tool("keyspace", "create", "loose", "--engine", "leaderless", "--shards", 1)
    contains(tool("reshard", "loose", "--prefix", "a", code=1), "need engine raft")
    contains(tool("reshard", "loose", "--shards", 2, "--dry-run", "-o", "table"), "No request")


@case("a restore brings the rules back, into the first keyspace and into a new one")
def backup():
    directory = new_directory() / "backup"
    tool("backup", directory, "--keyspace", "default")
    with Serve(1, ["--shards", 3]) as server:
        server.start_all()
        tool("restore", directory, server=server)
        tool("restore", directory, "--keyspace", "default", "--as", "copy", server=server)
        equal([each["prefixes"] for each in get("/v1/cluster", server)["keyspaces"]],
              [["jobs:a:"]] * 2)
        server.processes[1].kill()
        server.start_all()
        equal(len(shards_of("jobs:a:", server)), 1)
        expect_all_keys(server)
        for query in ("", "?snapshot=1"):
            lines = http_get(server.http(1), f"/v1/default{query}",
                             headers={"Accept": "application/x-ndjson"})[2].splitlines()
            equal(len(lines) - 1, resp(server.resp(1), "DBSIZE"), query)


@case("rules change under load with the same number of shards, and go again")
def change():
    with under_load():
        reshard("--prefix", "jobs:")
        equal(len(shards_of("jobs:a:") | shards_of("jobs:b:")), 1)
        for _ in range(5 if LONG else 0):
            reshard("--drop-prefix", "jobs:", "--shards", random.randint(1, 8))
            reshard("--prefix", "jobs:", "--shards", random.randint(1, 8))
            reshard("--shards", 4)
        reshard("--drop-prefix", "jobs:")
    equal(len(shards_of("jobs:a:")), 4)
    expect_all_keys(cluster())
    with Resp(cluster().resp(1)) as client:
        equal(client.ok("DBSIZE"), len(scan(cluster())))
    cluster().processes[4].kill()
    errors = json.loads(reshard("--shards", 8, "--dry-run", "-o", "json"))["errors"]
    equal([error["node"] for error in errors], [4])


@case("over TLS, the forecast names only the keys that its user may read")
def hidden():
    authority = Authority()
    settings = context(authority.ca, authority.pair("client"))
    with TlsServe(3, settings, ["--shards", 1, *authority.flags()]) as server:
        server.start_all()
        with server.client(2) as client:
            for start in ("open", "secret"):
                repeat(client, "MGET", *(f"{start}:{i}" for i in range(4)))
            client.ok("ACL", "SETUSER", "ops", "on", ">word", "+@all", "~open:*")

        def ask():
            out = run([QUORATE, "reshard", "default", "--shards", 8, "--dry-run", "-o", "json",
                       "--url", f"https://127.0.0.1:{server.http(1)}", "--tls-ca", authority.ca],
                      env={"QUORATE_USER": "ops", "QUORATE_PASSWORD": "word"})[1]
            return out if out and json.loads(out)["nodes"] == 3 else None
        text = wait_until(ask, 20, "all nodes know the user")
        expect("secret" not in text and "open:1" in text and json.loads(text)["hidden"] > 0, text)


@case("beside the previous release the forecast hears all nodes, and rules work", long_only=True)
def mixed():
    with released.Mixed(3, ["--shards", 1]) as server:
        server.start_all_released()
        server.upgrade(1)
        wait_until(lambda: json.loads(reshard("--shards", 2, "--dry-run", "-o", "json",
                                              server=server))["nodes"] == 3, 20, "all nodes answer")
        reshard("--shards", 4, "--prefix", "jobs:", server=server)
        equal(len(shards_of("jobs:", server)), 1)


main()

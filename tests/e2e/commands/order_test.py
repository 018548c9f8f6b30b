#!/usr/bin/python3
"""On several shards and databases, a pipeline behaves as on one Redis server."""
# takes: 18 s
import json
import os
import random
import re
import signal

import e2e_path  # noqa: F401
import client_library
from harness import (QUORATE, STEADY_LEADERS, Dev, Error, Resp, Serve, case, contains, encode,
                     equal, expect, http_get, main, run, settled, wait_until)
from helpers.following import Redis

cluster = Dev(3, options=["--", "--shards", "8", *STEADY_LEADERS, "--request-timeout-ms", 30000])


def connect(node=1, port=Dev.standalone):
    if cluster.process is None:
        cluster.start()
        settled(cluster.resp(1), "FLUSHDB")
    return Resp(port(cluster, node), 60)


def pipeline(client, commands):
    client.send(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def grouped():
    page = http_get(cluster.http(1), "/metrics")[2].decode()
    return int(re.search(r"^quorate_cross_shard_grouped_total (\d+)", page, re.M)[1])


def admin(*words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)
    return out


def lead(key, node, keyspace="default"):
    page = http_get(cluster.http(1), f"/v1/cluster/keyspaces/{keyspace}/locate?for={key}")[2]
    shard = json.loads(page)["shard"]
    admin("leader", "move", shard, node)
    return shard


def jobs_wait_for_their_records(send, record_keyspace="default"):
    """The leader of the first record stalls. A worker must not get the job before it is there."""
    with connect(2) as worker:
        worker.ok("FLUSHALL")
        expect(lead("jobs", 1) != lead("job:0", 3, record_keyspace))
        os.kill(cluster.pid_of(3), signal.SIGSTOP)
        try:
            finish = send([(("SET", f"job:{n}", "x"), ("RPUSH", "jobs", n)) for n in range(8)])
            equal(worker.ok("BLPOP", "jobs", 0.3), None)
        finally:
            os.kill(cluster.pid_of(3), signal.SIGCONT)
        finish()
        equal(worker.ok("LRANGE", "jobs", 0, -1), [b"%d" % n for n in range(8)])


def sender(client, *between):
    def send(jobs):
        commands = [words for record, push in jobs
                    for words in (*between[:1], record, *between[1:], push)]
        client.send(b"".join(encode(*words) for words in commands))
        return lambda: expect(not any(isinstance(client.read(), Error) for _ in commands))
    return send


@case("a job is not there before its record, on the stand-alone port and on the tools' port")
def ports():
    for port in (Dev.standalone, Dev.resp):
        with connect(1, port) as client:
            jobs_wait_for_their_records(sender(client))


@case("nor if the record is in another database")
def databases():
    with connect() as client:
        client.ok("SELECT", 1)
        client.ok("SET", "made", 1)
        jobs_wait_for_their_records(sender(client, ("SELECT", 1), ("SELECT", 0)), "db1")


@case("nor in libquorate")
def library():
    connect().close()
    handle = client_library.Handle(client_library.load(client_library.install()),
                                   f"127.0.0.1:{cluster.resp(1)}", 0, timeout_ms=30000)
    codes = []

    def send_all(commands):
        for words in commands:
            equal(handle.send(words, lambda code, _: codes.append(code)), client_library.OK)

    def finish(count):
        while len(codes) < count:
            handle.poll()
        equal(set(codes), {client_library.OK})

    def send(jobs):
        send_all(words for job in jobs for words in job)
        handle.poll(100)
        return lambda: finish(18)

    send_all([("EXISTS", "jobs"), ("EXISTS", "job:0")])  # The handle connects.
    finish(2)
    jobs_wait_for_their_records(send)
    handle.close()


def forms_group(client):
    before = grouped()
    equal(pipeline(client, [("SET", f"k{n}", n) for n in range(40)]), ["OK"] * 40)
    return grouped() > before


@case("order per shard is for connections and keyspaces that ask for it by name")
def by_name():
    with connect() as client:
        expect(forms_group(client))
        equal(client.ok("CLIENT", "ORDER", "SHARD"), "OK")
        expect(not forms_group(client))
        contains(str(client.command("CLIENT", "ORDER", "NONE")), "syntax")
        admin("keyspace", "alter", "default", "--order", "full")
        wait_until(lambda: forms_group(client), 10, "the keyspace overrules the connection")
        client.ok("RESET")
        admin("keyspace", "alter", "default", "--order", "shard")
        wait_until(lambda: not forms_group(client), 10, "the keyspace asks for less")
        equal(json.loads(admin("keyspace", "list", "-o", "json"))[0]["order"], "shard")
        admin("keyspace", "alter", "default", "--order", "partial")
        wait_until(lambda: forms_group(client), 10, "RESET has ended the connection's choice")


@case("the writes of an HTTP batch commit as groups, and each has a version of its own")
def batch():
    connect().close()
    before = grouped()
    body = [{"op": "put", "key": f"k{n % 20}", "value": str(n)} for n in range(40)]
    status, _, answer = http_get(cluster.http(1), "/v1/default", "POST",
                                 {"Content-Type": "application/json"}, json.dumps(body))
    equal(status, 200, answer)
    versions = [result["version"] for result in json.loads(answer)["results"]]
    expect(grouped() > before and all(a != b for a, b in zip(versions, versions[20:])), versions)
    equal(http_get(cluster.http(2), "/v1/default/k3")[2], b"23")


def random_command(draw, only_short):
    key, other, n = f"k{draw.randrange(12)}", f"k{draw.randrange(12)}", draw.randrange(5)
    short = [("SET", key, n), ("SET", key, n, "NX"), ("INCR", key), ("APPEND", key, n),
             ("DEL", key), ("RPUSH", key, n), ("LTRIM", key, 1, -1), ("HSET", key, n, n),
             ("ZADD", key, n, n), ("SADD", key, n), ("EXPIRE", key, 1000), ("PERSIST", key)]
    others = [("GET", key), ("LPOP", key), ("GETDEL", key), ("LRANGE", key, 0, -1), ("TYPE", key),
              ("MSET", key, n, other, n), ("MGET", key, other), ("DBSIZE",), ("NOSUCH",),
              ("GET",), ("ZSCORE", key, n),
              ("EVAL", "return redis.call('exists', KEYS[1])", 1, key)]
    return draw.choice(short if only_short else short + others)


@case("random pipelines get the replies that Redis gives")
def like_redis():
    def plain(replies):
        return [str(reply).split()[0] if isinstance(reply, Error) else reply for reply in replies]

    draw = random.Random(1)
    with Redis() as redis, connect(2) as client:
        client.ok("FLUSHALL")
        for round_ in range(30):
            commands = [random_command(draw, round_ % 2 == 0) for _ in range(draw.randrange(120))]
            equal(plain(pipeline(client, commands)), plain(pipeline(redis.connection, commands)),
                  commands)


@case("no write and no message runs behind a failed write, also if it waited in the socket")
def behind_a_failure():
    with Serve(3, ["--request-timeout-ms", 1000]) as own:
        own.start_all()
        settled(own.resp(1), "SET", "ready", 1)
        for node in (2, 3):
            own.processes[node].kill()
        with Resp(own.resp(1), 60) as client:
            for first in range(0, 1500, 100):
                client.send(b"".join(encode("RPUSH", "l", first + n) for n in range(100)))
            client.send(encode("PUBLISH", "news", "pushed"))
            replies = [client.read() for _ in range(1501)]
            expect(all(isinstance(reply, Error) for reply in replies), replies[-1])
            contains(str(replies[-2]), "an earlier write of this pipeline failed")
            own.start(2)
            wait_until(lambda: client.command("SET", "again", 1) == "OK", 60, "a new write runs")


main()

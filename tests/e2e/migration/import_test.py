#!/usr/bin/python3
"""`quorate import`: from a live Redis server and from the JSON of etcd, into a cluster."""
import base64
import json
import os
import shutil
import signal
import socket
import subprocess
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, Error, Process, Resp, case, contains, equal, expect,
                     free_base_port, http_get, main, need, new_directory, run, wait_until)

dev = Dev(3)
REDIS_PORT = free_base_port()
ADDRESS = f"127.0.0.1:{REDIS_PORT}"
LONG = [b"element %d \xff" % number for number in range(25000)]
# As etcd 3.4 prints it: an empty value is left out, and a number may be beyond 63 bits.
ETCD = {"header": {"cluster_id": 14841639068965178418, "revision": 7, "raft_term": 2},
        "kvs": [{"key": "L2Jpbg==", "create_revision": 4, "version": 1, "value": "AAH//g=="},
                {"key": "L2NvbmZpZy9lbXB0eQ==", "create_revision": 3, "version": 1},
                {"key": "L2xvY2tzLzE=", "version": 1, "value": "aGVsZA==",
                 "lease": 2324036173536533769}],
        "count": 3}


def quorate(*words, code=0, stdin=b"", env=None):
    """`quorate import ...`: what it printed, and what it complained of."""
    got, out, err = run([QUORATE, "import", *words, "--port", dev.resp(2)], stdin=stdin, env=env)
    equal(got, code, out + err)
    return out, err


def told(source, *words, **more):
    """The same as an object."""
    out, err = quorate(*source, *words, "-o", "json", **more)
    expect(out, err)
    return json.loads(out)


def redis(*words, **more):
    return quorate("redis", ADDRESS, *words, **more)


def create(name, number, *words):
    """A keyspace of its own, which every node knows when it returns."""
    def attempt():
        code, out, err = run([QUORATE, "keyspace", "create", name, "--number", number, *words,
                              "--http", f"127.0.0.1:{dev.http(1)}"])
        expect(code == 0 or "too few nodes are alive" in err, out + err)
        return code == 0
    wait_until(attempt, 60, "the nodes that an earlier case killed count as alive")
    for node in dev.all_nodes():
        wait_until(lambda node=node: Resp(dev.resp(node)).command("SELECT", number) == "OK", 10,
                   f"node {node} knows {name}")


def keyspace(number):
    connection = Resp(dev.resp(1))
    connection.ok("SELECT", number)
    return connection


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def start_redis(port, *words):
    Process([need("redis-server"), "--port", port, "--save", "", "--bind", "127.0.0.1", *words],
            new_directory(), f"redis-{port}")

    def answers():
        with Resp(port) as there:
            return there.command("PING") is not None
    wait_until(answers, 10, "redis answers")


@case("a keyspace gets all that Redis has, with its times, and both are compared")
def from_redis():
    dev.start()
    start_redis(REDIS_PORT)
    with Resp(REDIS_PORT) as there:
        for number in range(3000):
            there.ok("SET", f"key:{number}", b"\0value\r\n%d" % number)
        there.ok("SET", "empty", "")
        there.ok("SET", "large", "x" * 2_000_000)
        there.ok("SET", "session", "s", "PX", 3_600_000)
        there.ok("RPUSH", "short", "LEVEL", "b", "MAXSTALE", "1")
        there.ok("PEXPIRE", "short", 7_200_000)
        for at in range(0, len(LONG), 5000):
            there.ok("RPUSH", "long", *LONG[at:at + 5000])
        there.ok("RPUSH", b"\xff wide", "y" * 500_000, "z" * 500_000)
        there.ok("HSET", "hash", "LEVEL", "one", "b", "", "REQID", "\r\n", "c", "LEVEL")
        there.ok("PEXPIRE", "hash", 7_200_000)
        there.ok("HSET", "wide hash", *[word for n in range(15000) for word in (f"field {n}", n)])
        there.ok("SADD", "set", "LEVEL", "a", "MAXSTALE", "1", "")
        there.ok("SADD", "wide set", *range(30000))
        there.ok("SELECT", 3)
        there.ok("SET", "elsewhere", "1")
    out, err = redis()
    contains(out, f"all 3010 keys of {ADDRESS} (database 0) are in keyspace 0, with the same")
    equal(err, "")
    with Resp(dev.resp(1)) as here, Resp(REDIS_PORT) as there:
        equal(here.ok("GET", "key:7"), b"\0value\r\n7")
        equal(here.ok("GET", "empty"), b"")
        equal(here.ok("LRANGE", "long", 0, -1), LONG)
        equal(here.ok("LRANGE", "short", 0, -1), [b"LEVEL", b"b", b"MAXSTALE", b"1"])
        for key in ("session", "short"):
            equal(here.ok("PEXPIRETIME", key), there.ok("PEXPIRETIME", key))
        equal(pairs(here.ok("HGETALL", "hash")), pairs(there.ok("HGETALL", "hash")))
        equal((here.ok("HLEN", "wide hash"), here.ok("SCARD", "wide set")), (15000, 30000))
        equal(here.ok("HGET", "wide hash", "field 14999"), b"14999")
        equal(sorted(here.ok("SMEMBERS", "set")), sorted(there.ok("SMEMBERS", "set")))
        equal(here.ok("DBSIZE"), 3010)


@case("a keyspace that has keys is left alone, unless it is said what becomes of them")
def not_empty():
    with Resp(dev.resp(1)) as here:
        here.ok("SET", "key:1", "changed")
        here.ok("SET", "key:2", "s", "PX", 9_000_000)
        here.ok("RPUSH", "short", "more")
        here.ok("DEL", "key:3")
        here.ok("SET", "own", "1")
        here.ok("HSET", "wide hash", "field 7", "changed")
        here.ok("SREM", "wide set", 29000)
        _, err = redis(code=6)
        contains(err, "nothing was done")
        equal(here.ok("GET", "key:1"), b"changed")
        found = told(["redis", ADDRESS], "--verify-only", code=1)
        equal(sorted(found["different"]["examples"]), ["key:1", "key:2", "short", "wide\\x20hash",
                                                        "wide\\x20set"])
        equal(found["missing"], {"count": 1, "examples": ["key:3"]})
        equal((found["same"], found["others"]), (3004, 1))
        out, err = redis("--skip")
        contains(err, "3009 keys were there before")
        contains(out, "3005 are in keyspace 0 with the same contents, 5 with others (")
        equal((here.ok("GET", "key:1"), here.ok("GET", "key:3")), (b"changed", b"\0value\r\n3"))
        contains(redis("--replace", code=1)[0], "differs from the source, which lacks 1 of its")
        equal(here.ok("LRANGE", "short", 0, -1), [b"LEVEL", b"b", b"MAXSTALE", b"1"])
        equal((here.ok("PTTL", "key:2"), here.ok("GET", "own")), (-1, b"1"))
        out = redis("--replace", "--prune")[0]
        contains(out, "all 3010 keys")
        contains(out, "deleted 1 key that the source lacks")
        equal(here.ok("EXISTS", "own"), 0)
    redis("--replace", "--skip", code=2)


@case("an import that was killed is done again, and ends in the same state")
def killed():
    create("killed", 2)
    command = [QUORATE, "import", "redis", ADDRESS, "--port", str(dev.resp(1)), "--keyspace", "2"]
    with keyspace(2) as here:
        broken = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        wait_until(lambda: here.ok("DBSIZE") > 0 or broken.poll() is not None, 20, "it has begun")
        broken.kill()
        broken.communicate()
        redis("--keyspace", "2", code=6)
        contains(redis("--keyspace", "2", "--replace")[0], "all 3010 keys")
        equal(here.ok("LRANGE", "long", 0, -1), LONG)


@case("a node that dies meanwhile costs time, and nothing else")
def node_dies():
    create("shaken", 9)
    command = [QUORATE, "import", "redis", ADDRESS, "--port", dev.resp(2), "--keyspace", "9",
               "--timeout-ms", "30000"]
    started = Process(command, new_directory(), "import")
    with keyspace(9) as here:
        wait_until(lambda: here.ok("DBSIZE") > 0, 20, "it has begun")
    for node in (2, 3):  # The one that is asked, and another one that leads shards.
        os.kill(dev.pid_of(node), signal.SIGKILL)
        dev.wait_ready()
        time.sleep(1)
    equal(started.wait(90), 0, started.stderr())
    contains(started.stdout(), "all 3010 keys")


@case("a bitmap of 12.5 MB and a stream entry of 5.7 MB come into a keyspace with default settings")
def large():
    create("roomy", 13)
    with Resp(REDIS_PORT) as there:
        there.ok("SELECT", 13)
        there.ok("SETBIT", "users", 100_000_000, 1)
        value = "x" * 1_900_000
        there.ok("XADD", "events", "*", "a", value, "b", value, "c", value)
    equal(told(["redis", ADDRESS], "--db", "13", "--keyspace", "13")["same"], 2)
    with Resp(REDIS_PORT) as there:
        there.ok("SELECT", 13)
        there.ok("FLUSHDB")


@case("what has no place here is named, and the rest comes all the same")
def left_out():
    create("picky", 3, "--value-size-max", "1000")
    with Resp(REDIS_PORT) as there:
        there.ok("SELECT", 4)
        there.ok("ZADD", "board", 1, "a", 2, "x" * 1001)
        there.ok("XADD", "events", "*", "a", "x" * 1001)
        there.ok("SET", "fits", "x" * 1000)
        there.ok("SET", "large", "x" * 1001)
        there.ok("RPUSH", "list", *["y"] * 3000, "x" * 1001, *["z"] * 3000)
        there.ok("SET", "huge", "x" * 16_777_217)
        there.ok("SET", "k" * 17_000, "1")
    found = told(["redis", ADDRESS], "--db", "4", "--keyspace", "3", code=1)
    equal(found["left_out"], [])
    equal((found["same"], found["refused"], found["missing"]["count"]), (1, 6, 6))
    with keyspace(3) as here:
        equal(here.ok("DBSIZE"), 1)
        equal(here.ok("EXISTS", "list"), 0)  # Nothing is half there.


@case("sets and hashes come into a keyspace that merges, from a server without newer commands")
def sets():
    create("merging", 1, "--engine", "leaderless")
    port = free_base_port()
    start_redis(port, "--rename-command", "PEXPIRETIME", "", "--rename-command", "MEMORY", "",
                "--requirepass", "secret")
    with Resp(port) as there:
        there.ok("AUTH", "secret")
        there.ok("SADD", "numbers", *range(5000))
        there.ok("SADD", "words", "LEVEL", "a", "one two")
        there.ok("HSET", "fields", "LEVEL", "one", "a", "WITHMETA")
        there.ok("SET", "passing", "1", "PX", 3_600_000)
        there.ok("RPUSH", "list", *range(100))
        address = f"127.0.0.1:{port}"
        contains(quorate("redis", address, "--keyspace", "1", code=1)[1], "NOAUTH")
        env = {"REDISCLI_AUTH": "secret"}
        found = told(["redis", address], "--keyspace", "1", code=1, env=env)
        equal((found["same"], found["missing"]["examples"]), (4, ["list"]))
        there.ok("DEL", "list")
    with keyspace(1) as here:
        equal(here.ok("SCARD", "numbers"), 5000)
        equal(here.ok("SISMEMBER", "words", "one two"), 1)
        here.ok("SADD", "words", "more")
        out = quorate("redis", address, "--keyspace", "1", "--verify-only", code=1, env=env)[0]
        contains(out, "1 with others (words)")
        quorate("redis", address, "--keyspace", "1", "--replace", env=env)
        equal(here.ok("SCARD", "words"), 3)


@case("the JSON of etcd is read from a file and from standard input")
def from_etcd():
    create("etcd", 5)
    path = new_directory() / "keys.json"
    path.write_text(json.dumps(ETCD, indent=1))
    out, err = quorate("etcd", path, "--keyspace", "5", "--leased", "persist")
    contains(out, "all 3 keys of")
    contains(err, "1 key had a lease")
    with keyspace(5) as here:
        equal(here.ok("MGET", "/bin", "/config/empty", "/locks/1"), [b"\0\1\xff\xfe", b"", b"held"])
        kvs = [{"key": base64.b64encode(b"k%d" % number).decode(),
                "value": base64.b64encode(b"v" * (number % 100)).decode()}
               for number in range(20000)]
        parts = [{"header": {}, "kvs": kvs[:7000], "more": True, "count": 20000},
                 {"header": {}, "kvs": kvs[7000:], "count": 13000}]
        text = "\n".join(json.dumps(part, separators=(",", ":")) for part in parts).encode()
        contains(quorate("etcd", "-", "--keyspace", "5", "--replace", stdin=text)[0],
                 "all 20000 keys of etcd are in keyspace 5, with the same contents; the keyspace "
                 "has 3 other keys")
        equal(here.ok("GET", "k17099"), b"v" * 99)


@case("a file that broke off, or is something else, changes nothing")
def broken_file():
    create("nothing", 6)
    whole = json.dumps(ETCD).encode()
    bad = [b"", b"Error: context deadline exceeded", whole[:len(whole) // 2], whole[:-1],
           whole.replace(b"L2Jpbg==", b"L2Jpbg="), b'{"kvs":[7]}', b"[]"]
    for text in bad:
        contains(quorate("etcd", "-", "--keyspace", "6", code=1, stdin=text)[1], "etcdctl get")
    contains(quorate("etcd", "/nowhere", "--keyspace", "6", code=1)[1], "No such file")
    with keyspace(6) as here:
        equal(here.ok("DBSIZE"), 0)


class Sick(threading.Thread):
    """A node that can tell nothing of keys, and would take all writes."""

    def __init__(self):
        super().__init__(daemon=True)
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.asked = set()

    def run(self):
        while True:
            threading.Thread(target=self.serve, args=self.socket.accept()[:1], daemon=True).start()

    def serve(self, connection):
        with connection, connection.makefile("rb") as lines:
            for line in lines:
                name = line.strip()
                if name.startswith(b"*"):
                    words = []
                    for _ in range(int(name[1:])):
                        size = int(lines.readline()[1:])
                        words.append(lines.read(size + 2)[:-2])
                    name = words[0]
                self.asked.add(name)
                connection.sendall(b"-ERR storage: the disk is sick\r\n"
                                   if name in (b"DBSIZE", b"EXISTS") else b"+OK\r\n")


@case("where nobody can tell which keys there are, none is written")
def sick_target():
    for words, question in ((), b"DBSIZE"), (("--skip",), b"EXISTS"):
        node = Sick()
        node.start()
        code, out, err = run([QUORATE, "import", "etcd", "-", "--port", str(node.port),
                              "--timeout-ms", "500", "--leased", "skip", *words],
                             stdin=json.dumps(ETCD).encode())
        equal(code, 1, out + err)
        contains(err, "the disk is sick")
        expect(question in node.asked and b"SET" not in node.asked, str(node.asked))


@case("what a real etcd prints is understood", long_only=True)
def real_etcd():
    need("etcdctl")
    port = free_base_port()
    client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{port + 1}"
    Process([need("etcd"), "--data-dir", new_directory() / "etcd", "--listen-client-urls", client,
             "--advertise-client-urls", client, "--listen-peer-urls", peer,
             "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
            new_directory(), "etcd")
    ctl = ["etcdctl", "--endpoints", f"127.0.0.1:{port}"]
    env = {"ETCDCTL_API": "3"}
    wait_until(lambda: run([*ctl, "put", "/a", "one\ntwo"], env=env)[0] == 0, 20, "etcd serves")
    equal(run([*ctl, "put", "/b", ""], env=env)[0], 0)
    text = run([*ctl, "get", "", "--prefix", "-w", "json"], env=env)[1].encode()
    create("real", 7)
    contains(quorate("etcd", "-", "--keyspace", "7", stdin=text)[0], "all 2 keys")
    with keyspace(7) as here:
        equal(here.ok("MGET", "/a", "/b"), [b"one\ntwo", b""])


@case("a keyspace of Quorate is a source as well")
def from_quorate():
    create("copy", 8)
    out, _ = quorate("redis", f"127.0.0.1:{dev.resp(3)}", "--db", "0", "--keyspace", "8")
    with keyspace(8) as copy, keyspace(0) as first:
        contains(out, f"all {first.ok('DBSIZE')} keys of")
        equal(copy.ok("LRANGE", "long", 0, -1), LONG)
        equal(copy.ok("PEXPIRETIME", "session"), first.ok("PEXPIRETIME", "session"))


@case("nobody there, and somebody else, are told apart")
def nobody():
    contains(quorate("redis", "127.0.0.1:1", code=1)[1], "cannot reach")
    contains(run([QUORATE, "import", "redis", ADDRESS, "--port", REDIS_PORT])[2],
             "this is no node of Quorate")


main()

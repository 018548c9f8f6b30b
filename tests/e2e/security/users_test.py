#!/usr/bin/python3
"""Users: replies beside those of Redis, stock clients and our own, through deaths and restarts."""
import base64
import hashlib
import json
import select

import redis

import e2e_path  # noqa: F401
import client_library
from harness import (QUORATE, Process, Resp, Serve, answers_ping, case, contains, encode,
                     equal, expect, free_base_port, http_get, main, need, new_directory, resp, run,
                     wait_until)

SECRET = "s3cret: of shop"
ROOT = {"QUORATE_USER": "root"}  # It takes any password, which saves this test the hashes.
SHOP = {"QUORATE_USER": "shop", "QUORATE_PASSWORD": SECRET}
WAIT_S = 60
cluster = Serve(3, options=["--shards", "2", "--slow-log-us", "1"])

CONVERSATION = """
ACL WHOAMI; ACL LIST; ACL GETUSER default; ACL GETUSER nobody; ACL CAT; ACL CAT nope; AUTH x
AUTH a b c; AUTH default x; AUTH nobody x; ACL SETUSER; ACL SETUSER a +nope; ACL SETUSER a +@nope
ACL SETUSER a nope; ACL SETUSER a allkeys ~x; ACL USERS; ACL DELUSER default; RESET
ACL SETUSER a allchannels on nopass ~x* ~y +@read -get; ACL GETUSER a; ACL LIST
ACL SETUSER b on >pw ~b* +@string -append +@transaction +acl|whoami; ACL DELUSER a nobody a
ACL SETUSER c; ACL GETUSER c; ACL DELUSER c
CONFIG GET acl-pubsub-default
ACL SETUSER root on nopass allkeys allcommands; ACL SETUSER default off; RESET; PING; GET b
HELLO 3; NOPE; AUTH b wrong; AUTH b pw; ACL WHOAMI; SET b 1; GET c; MGET b c; APPEND b 1; PING
ACL LIST; MULTI; SET b 2; SET c 2; EXEC; MULTI; DEL b; EXEC; MULTI; INCR b; EXEC; AUTH root x
ACL SETUSER default on; ACL DELUSER b; ACL USERS"""


def login(node, user="root", password="any"):
    connection = Resp(cluster.resp(node), WAIT_S)
    wait_until(lambda: connection.command("AUTH", user, password) == "OK", WAIT_S, f"{user} is in")
    return connection


def set_user(node, *words):
    with login(node) as root:
        wait_until(lambda: root.command("ACL", "SETUSER", *words) == "OK", WAIT_S, "ACL SETUSER")


def quorate(env, *words, code=0, stdin=""):
    got, out, err = run([QUORATE, *words], env=env, stdin=stdin.encode())
    equal(got, code, f"{words}: {out}{err}")
    return out + err


def admin(env, *words, **more):
    return quorate(env, *words, "--http", f"127.0.0.1:{cluster.http(1)}", **more)


def is_locked(node):
    return str(resp(cluster.resp(node), "GET", "shop:1")).startswith("NOAUTH")


@case("replies and categories are those of redis-server")
def beside_redis():
    port, directory = free_base_port(1), new_directory()
    Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir",
             directory], directory)
    cluster.start_all()
    wait_until(lambda: answers_ping(port), WAIT_S, "redis-server answers")
    with Resp(cluster.resp(2), WAIT_S) as ours, Resp(port) as theirs:
        for line in CONVERSATION.strip().replace("\n", ";").split(";"):
            equal(repr(ours.command(*line.split())), repr(theirs.command(*line.split())), line)
        common = set(ours.ok("ACL", "CAT", "all")) & set(theirs.ok("COMMAND", "LIST"))
        common -= {b"role", b"cluster|replicas", b"cluster|slaves", b"renamenx"}  # See the guide.
        expect(len(common) > 100, "commands that both have")
        for category in ours.ok("ACL", "CAT"):
            here, there = (set(each.ok("ACL", "CAT", category)) for each in (ours, theirs))
            equal((here ^ there) & common, set(), category.decode())


@case("quorate user makes users for all nodes, and takes no password from its command line")
def making():
    contains(admin({}, "user", "set", "shop", ">pw", code=2), "--password-stdin")
    login(1).close()
    admin(ROOT, "user", "set", "shop", "on ~shop:* &* +@all -@admin", "--password-stdin",
          stdin=SECRET + "\n")
    admin(ROOT, "user", "set", "default", "off")
    admin(ROOT, "user", "set", "spare")
    admin(ROOT, "user", "delete", "spare")
    contains(admin(ROOT, "user", "delete", "spare", code=1), "no such user")
    contains(admin(ROOT, "user", "list", "-o", "plain"),
             "shop\ton\t1\tdefault\t~shop:*\t+@all -@admin")
    wait_until(lambda: all(map(is_locked, cluster.all_nodes())), WAIT_S, "all nodes want a login")


@case("others are served while passwords are hashed")
def hashing():
    def answers_during(guess):
        """A node that hashed on its event loop would give two at most: before and after."""
        with login(1) as root, Resp(cluster.resp(1), WAIT_S) as guesser:
            guesser.send(encode("AUTH", "shop", guess))
            served = 0
            while served < 10 and not select.select([guesser.socket], [], [], 0)[0]:
                root.ok("PING")
                served += 1
            contains(str(guesser.read()), "WRONGPASS")
        return served
    counts = [answers_during(f"guess {number}") for number in range(3)]
    expect(sum(counts) >= 10, f"answers during three hashes: {counts}")


@case("redis-py, redis-cli, curl and libquorate log in")
def clients():
    port = cluster.resp(1)
    shop = redis.Redis("127.0.0.1", port, username="shop", password=SECRET, socket_timeout=WAIT_S)
    login(1).ok("SET", "other", "x")
    shop.set("shop:1", "one")
    equal((list(shop.scan_iter("shop:*")), shop.keys("shop:*")), ([b"shop:1"], [b"shop:1"]))
    equal(run([need("redis-cli"), "-3", "-p", port, "--user", "shop", "GET", "shop:1"],
              env={"REDISCLI_AUTH": SECRET})[1], "one\n")
    equal(run([need("curl"), "-s", "--anyauth", "-u", f"shop:{SECRET}",
               f"http://127.0.0.1:{cluster.http(2)}/v1/default/shop:1"])[1], "one")
    headers = {"Authorization": b"Basic " + base64.b64encode(f"shop:{SECRET}".encode()),
               "Content-Type": "application/json"}
    batch = json.dumps([{"op": "delete", "key": "shop:1"}, {"op": "get", "key": "other"}])
    equal(http_get(cluster.http(1), "/v1/default", "POST", headers, batch)[0], 403)
    library = client_library.load(client_library.install())
    for password, error in ((None, "NOAUTH"), ("", "WRONGPASS"), (SECRET, "NOPERM")):
        with client_library.Handle(library, f"127.0.0.1:{port}", timeout_ms=60000) as handle:
            if password is not None:
                equal(library.quorate_set_credentials(handle.db, b"shop", password.encode()), 0)
            equal(handle.get("other")[0], client_library.REFUSED, error)
            contains(handle.error(), error)
            if password == SECRET:
                equal(handle.get("shop:1"), (client_library.OK, b"one"))


@case("the commands of quorate log in by the environment, and say so when they cannot")
def commands():
    port = ("--port", cluster.resp(1))
    equal(quorate(SHOP, "get", "shop:1", *port).strip(), "one")
    equal(quorate(SHOP, "scan", "shop:", *port).strip(), "shop:1")
    contains(quorate({}, "get", "shop:1", *port, code=1), "QUORATE_PASSWORD")
    contains(quorate({"QUORATE_USER": "shop"}, "get", "shop:1", *port, code=1), "WRONGPASS")
    equal(quorate({}, "shell", f"127.0.0.1:{port[1]}", stdin="AUTH root x\nGET other\n"), "OK\nx\n")
    for words in (["status"], ["member", "list"], ["top", "--once"]):
        contains(admin({}, *words, code=1), "QUORATE_PASSWORD")
        admin(SHOP, *words)
    contains(admin(SHOP, "user", "list", code=1), "@admin")
    contains(admin(SHOP, "backup", new_directory() / "b", code=1), "@admin")
    admin(ROOT, "backup", new_directory() / "b")
    before = login(1).ok("DBSIZE")
    quorate(ROOT, "bench", "--nodes", f"127.0.0.1:{port[1]}", "--clients", 1, "--fill", "--keys", 5)
    equal(login(1).ok("DBSIZE"), before + 5)
    dump = json.dumps({"header": {}, "kvs": [{"key": "aw==", "value": "dg=="}], "count": 1})
    quorate(ROOT, "import", "etcd", "-", "--replace", *port, stdin=dump)
    equal(login(1).ok("GET", "k"), b"v")


@case("rights that are taken away at one node end feeds at another")
def revoking():
    with login(1, "shop", SECRET) as subscriber, login(1, "shop", SECRET) as watcher:
        subscriber.ok("PSUBSCRIBE", "__keyspace@0__:shop:*")
        position = watcher.ok("Q.WATCH", "shop:")[0]
        watcher.send(encode("Q.WATCH", "shop:", "FROM", position, "WAIT", 50000))
        set_user(3, "shop", "resetkeys", "~shop:1")
        contains(str(watcher.read()), "NOPERM")
        expect(subscriber.is_closed_by_peer())
        equal(watcher.ok("GET", "shop:1"), b"one")


@case("what is kept of a password is its PBKDF2, and it is in no file, log or page")
def secrets():
    with login(1) as root:
        shown = repr([root.ok(*line.split())
                      for line in ("SLOWLOG GET 128", "ACL LIST", "CLIENT LIST", "INFO")])
    expect(SECRET not in shown + admin(ROOT, "user", "list", "-o", "json"))
    equal(run(["grep", "-rlF", SECRET, cluster.directory])[1], "")
    stored = (cluster.data_directory(1) / "map").read_bytes().partition(b"\x04\x00shop")[2]
    equal(stored[23:55], hashlib.pbkdf2_hmac("sha256", SECRET.encode(), stored[6:22], 600000))


@case("users outlive the leader of the map and a restart of all; --skip-auth lets the owner in")
def deaths():
    def leader_of_map():
        return json.loads(admin(ROOT, "status", "-o", "json"))["map_group"]["leader"]
    leader = wait_until(leader_of_map, WAIT_S, "a leader of the map")
    other = leader % 3 + 1
    cluster.processes[leader].kill()
    set_user(other, "late", "on", "nopass")
    for process in cluster.processes.values():
        process.kill()
    cluster.start(leader)
    first = wait_until(lambda: resp(cluster.resp(leader), "GET", "shop:1"), WAIT_S, "an answer")
    contains(str(first), "NOAUTH", "alone, by the map on its disk")
    cluster.start(other, env={"QUORATE_SKIP_AUTH": "true"})
    cluster.wait_ready([leader, other])
    equal(login(leader, "shop", SECRET).ok("GET", "shop:1"), b"one")
    late = login(leader, "late")
    equal(resp(cluster.resp(other), "ACL", "DELUSER", "late"), 1)
    expect(late.is_closed_by_peer())
    with Resp(cluster.resp(leader)) as guesser:
        guesser.send(encode("PING") + encode("AUTH", "shop", "guess"))
        guesser.read()
    equal(cluster.processes[leader].stop(), 0, "a stop while a password is hashed")


if __name__ == "__main__":
    main()

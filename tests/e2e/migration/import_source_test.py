#!/usr/bin/python3
"""`quorate import` fails when its source is incomplete, and names what it was not asked for."""
import base64
import codecs
import json
import re

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, encode, equal, expect,
                     free_base_port, main, need, new_directory, resp, run, wait_until)

node = Serve(1, options=["--shards", "2"])
HEADER = {"cluster_id": 14841639068965178418, "revision": 7, "raft_term": 2}


def start_redis(*flags):
    port = free_base_port()
    directory = new_directory()
    Process([need("redis-server"), "--port", port, "--cluster-port", port + 1, "--save", "",
             "--bind", "127.0.0.1", "--dir", directory, "--repl-diskless-sync-delay", "0", *flags],
            directory, "redis")
    wait_until(lambda: resp(port, "PING") is not None, 20, "redis answers")
    return port


def keyspace(number, *flags):
    """Creates one, and returns the flags that import into it."""
    if not node.processes:
        node.start_all()
    code, out, err = run([QUORATE, "keyspace", "create", f"k{number}", "--number", number,
                          "--shards", "1", *flags, "--http", f"127.0.0.1:{node.http(1)}"])
    equal(code, 0, out + err)
    wait_until(lambda: resp(node.resp(1), "SELECT", number) == "OK", 10, "the keyspace is known")
    return ["--port", node.resp(1), "--keyspace", number]


def ask(target, *words):
    with Resp(node.resp(1)) as connection:
        connection.ok("SELECT", target[-1])
        return connection.ok(*words)


def quorate_import(*words, code=0, stdin=b""):
    got, out, err = run([QUORATE, "import", *words], stdin=stdin)
    equal(got, code, out + err)
    return out, err


def from_redis(port, *words, code=0):
    return quorate_import("redis", f"127.0.0.1:{port}", *words, code=code)


def wait_synced(replica):
    wait_until(lambda: b"master_link_status:up" in resp(replica, "INFO", "replication"), 30,
               "the replica is in sync")


@case("a replica is refused until it is in sync with its master")
def replica():
    target = keyspace(1)
    master = start_redis("--requirepass", "secret")
    with Resp(master) as connection:
        connection.ok("AUTH", "secret")
        connection.ok("MSET", *range(200))
    port = start_redis("--replicaof", "127.0.0.1", master)
    resp(port, "ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@read")
    contains(from_redis(port, *target, code=1)[1], "not in sync with its master")
    contains(from_redis(port, *target, "--verify-only", code=1)[1], "not in sync")
    contains(from_redis(port, *target, "--user", "reader", code=1)[1], "empty replica")
    equal(resp(port, "CONFIG", "SET", "masterauth", "secret"), "OK")
    wait_synced(port)
    contains(from_redis(port, *target)[0], "all 100 keys")


@case("other databases are named, and a user that may only read can import")
def databases():
    target = keyspace(2)
    port = start_redis()
    with Resp(port) as connection:
        for database, count in (0, 2), (3, 1), (5, 4):
            connection.ok("SELECT", database)
            connection.ok("MSET", *range(2 * count))
        connection.ok("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@read")
    contains(from_redis(port, *target)[0], "not imported: database 3 (1 key), database 5 (4 keys)")
    result = json.loads(from_redis(port, *target, "--db", "3", "--replace", "--prune",
                                   "-o", "json")[0])
    equal(result["not_imported"], [{"database": 0, "keys": 2}, {"database": 5, "keys": 4}])
    out, err = from_redis(port, *target, "--replace", "--user", "reader", "--password", "secret")
    contains(out, "all 2 keys")
    contains(err, "refuses INFO")
    contains(from_redis(port, *target, "--replace", "--user", "reader", code=1)[1], "WRONGPASS")


@case("a master or a replica of a Redis Cluster is imported, and the other master is named")
def redis_cluster():
    target = keyspace(3)
    first, second, follower = ports = [start_redis("--cluster-enabled", "yes") for _ in range(3)]
    equal(resp(first, "CLUSTER", "ADDSLOTSRANGE", 0, 8191), "OK")
    equal(resp(second, "CLUSTER", "ADDSLOTSRANGE", 8192, 16383), "OK")
    for port in second, follower:
        equal(resp(port, "CLUSTER", "MEET", "127.0.0.1", first, first + 1), "OK")
    for port in ports:
        wait_until(lambda port=port: b"cluster_state:ok" in resp(port, "CLUSTER", "INFO"), 30,
                   "the cluster is formed")
    equal(resp(follower, "CLUSTER", "REPLICATE", resp(second, "CLUSTER", "MYID")), "OK")
    equal(resp(first, "SET", "b", "1"), "OK")
    equal(resp(second, "SET", "a", "2", "EX", 3600), "OK")
    wait_synced(follower)
    wait_until(lambda: resp(follower, "DBSIZE") == 1, 10, "the replica has the key")
    out, _ = from_redis(first, *target)
    contains(out, "the 1 key of")
    expect(out.endswith(f"not imported: master 127.0.0.1:{second}\n"), out)
    result = json.loads(from_redis(follower, *target, "--replace", "-o", "json")[0])
    equal(result["not_imported"], [{"master": f"127.0.0.1:{first}"}])
    equal(ask(target, "MGET", "a", "b"), [b"2", b"1"])
    equal(ask(target, "PEXPIRETIME", "a"), resp(second, "PEXPIRETIME", "a"))
    equal(ask(target, "DEL", "a", "b"), 2)
    results = json.loads(from_redis(first, *target, "--all", "-o", "json")[0])
    equal([(each["same"], each["others"], each["not_imported"]) for each in results],
          2 * [(1, 0, [])])
    equal(ask(target, "MGET", "a", "b"), [b"2", b"1"])


@case("a second pass names or deletes what the source has lost, also in a database that is empty")
def second_pass():
    first, second = keyspace(40), keyspace(41)
    port = start_redis("--databases", "42")
    with Resp(port) as source:
        source.ok("MSET", "lock", "me", "kept", 1)
        source.ok("SELECT", 41)
        source.ok("RPUSH", "queue", "a")
        from_redis(port, *first, "--db", "0")
        from_redis(port, *second, "--db", "41")
        source.ok("LPOP", "queue")
        source.ok("SELECT", 0)
        source.ok("DEL", "lock")
    for mode in "--verify-only", "--replace":
        out = from_redis(port, *first, "--all", mode, "-o", "plain", code=1)[0]
        expect({"key\textra\tlock", "key\textra\tqueue"} <= set(out.splitlines()), out)
    contains(from_redis(port, *first, "--all", "--replace", "--prune", code=6)[1],
             "would delete 1 of the 1 key of keyspace 41")
    stranger = start_redis()
    equal(resp(stranger, "MSET", "a", 1, "b", 2, "c", 3), "OK")
    contains(from_redis(stranger, *first, "--replace", "--prune", code=6)[1], "2 of the 2 keys")
    equal((ask(first, "DBSIZE"), ask(second, "DBSIZE")), (2, 1))
    from_redis(port, *first, "--all", "--replace", "--prune", "--force")
    equal((ask(first, "KEYS", "*"), ask(second, "KEYS", "*")), ([b"kept"], []))
    from_redis(port, *first, "--all", "--verify-only")


@case("--check names what will not work, needs no cluster, and writes nothing")
def check():
    port = start_redis("--databases", "32", "--repl-backlog-size", "64mb",
                       "--enable-debug-command", "yes")
    nowhere = ["--url", f"http://127.0.0.1:{free_base_port(1)}", "--check", "--all"]
    with Resp(port) as source:
        source.ok("SET", "fine", 1)
        equal(from_redis(port, *nowhere)[0], "checked 1 key, 0.0 MiB: 0 blockers, 0 warnings\n")
        source.ok("ACL", "SETUSER", "app", "on", ">pw", "(~a +get)")
        source.ok("FUNCTION", "LOAD",
                  "#!lua name=tools\nredis.register_function('f', function() return 1 end)")
        source.ok("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru",
                  "repl-backlog-size", "1mb")
        source.ok("CONFIG", "RESETSTAT")
        source.ok("SELECT", 20)
        source.ok("SETRANGE", "huge", 17_000_000, "x")
        source.ok("RPUSH", "wide", "a", "x" * 17_000_000)
        source.ok("SET", "k" * 17_000, 1)
        before = source.ok("DEBUG", "DIGEST")
        findings = json.loads(from_redis(port, *nowhere, "-o", "json", code=1)[0])["findings"]
        equal(source.ok("DEBUG", "DIGEST"), before)
    wanted = [("warning", "commands", "debug is not supported"),
              ("warning", "eviction", "allkeys-lru"), ("warning", "follow", "repl-backlog-size"),
              ("warning", "functions", "tools"),
              ("warning", "users", "`quorate import users`: app"),
              ("warning", "keys", "string over 16 MiB (huge)"),
              ("blocker", "keys", "element over 16 MiB (wide)"),
              ("blocker", "keys", "key name over 16 KiB"),
              ("warning", "keys", "--shards 1` first: 20")]
    for level, area, text in wanted:
        expect(any((each["level"], each["area"]) == (level, area) and text in each["text"]
                   for each in findings), f"{text}: {findings}")
    equal(len(findings), len(wanted), str(findings))


@case("--check knows what cannot fit, and names many users or databases in one finding")
def check_limits():
    port = start_redis("--databases", "10001", "--repl-backlog-size", "64mb")

    def findings(code):
        out = from_redis(port, "--check", "--all", "-o", "json", code=code)[0]
        return sorted((each["level"], each["text"]) for each in json.loads(out)["findings"])

    def fill(databases):
        for database in databases:
            source.ok("SELECT", database)
            source.ok("SET", "key", 1)

    with Resp(port) as source:
        fill(range(64))
        for number in range(1023):
            source.ok("ACL", "SETUSER", f"app{number}", "on", "nopass", "~*", "+@all")
        (_, upgrade), (_, databases), (_, users) = findings(0)
        contains(upgrade, "1024 users need a cluster whose upgrade is finalized")
        equal((databases.count(", "), users.rpartition(": ")[2].count("app")), (47, 1023))
        fill([10000])
        source.ok("XGROUP", "CREATE", "stream", "g" * 1025, "$", "MKSTREAM")
        source.ok("ACL", "SETUSER", "a/b")
        source.ok("ACL", "SETUSER", "app1", *(f">{number}" for number in range(5)))
        source.ok("ACL", "SETUSER", "app2", "resetkeys", "~" + "k" * 8200)
        source.ok("ACL", "SETUSER", "app3", "-@all", "+select|0")
        blockers = [text for level, text in findings(1) if level == "blocker"]
    wanted = ["^1025 users take", "^65 databases", "--keyspace: 10000$", "name over 1 KiB",
              "name of a user.*: a/b$", "4 passwords.*: app1$", "8191 bytes.*: app2$",
              "Unknown command.*: app3$"]
    equal([pattern for pattern in wanted if not any(re.search(pattern, text) for text in blockers)],
          [], str(blockers))
    equal(len(blockers), len(wanted), str(blockers))


@case("--check and `import users` name the users that lose rights, and the refusal blames keys")
def narrowed_users():
    port = start_redis()
    with Resp(port) as source:
        for name, rules in {"proxy": "~routes* &* -@all +psubscribe +get",
                            "lister": "-@all (~a:* +scan)",
                            "reader": "%R~* &* -@all +@read +@pubsub",
                            "exact": "~b:* &__keyspace@0__:b:* -@all +psubscribe"}.items():
            source.ok("ACL", "SETUSER", name, "on", "nopass", *rules.split())
    target = keyspace(50)
    for text in (from_redis(port, "--check")[0],
                 quorate_import("users", f"redis://127.0.0.1:{port}", "--http",
                                f"127.0.0.1:{node.http(1)}")[1]):
        equal(re.findall(r"lack some keys, so (SCAN|they can subscribe).*: (.*)", text),
              [("SCAN", "lister"), ("they can subscribe", "proxy")], text)
    contains(ask(target, "ACL", "DRYRUN", "proxy", "PSUBSCRIBE", "__keyspace*:routes*").decode(),
             "all keys that the channel could tell of")
    equal(ask(target, "ACL", "DRYRUN", "exact", "PSUBSCRIBE", "__keyspace@0__:b:*"), "OK")
    equal(ask(target, "ACL", "DELUSER", "proxy", "lister", "reader", "exact"), 4)


@case("--all imports every database, or nothing if one of the keyspaces has keys")
def all_databases():
    first, second = keyspace(21), keyspace(22)
    port = start_redis("--databases", "32")
    with Resp(port) as connection:
        for database in 0, 22:
            connection.ok("SELECT", database)
            connection.ok("SET", "k", database)
    ask(second, "SET", "other", "1")
    contains(from_redis(port, *first, "--all", code=6)[1], "keyspace 22 has 1 key,")
    equal(ask(first, "DBSIZE"), 0)
    contains(from_redis(port, *second, "--all", code=1)[1], "database 22 cannot have the keyspace")
    contains(from_redis(port, *first, "--all", "--db", "22", code=2)[1], "only one of")
    equal(len(from_redis(port, *first, "--all", "--skip")[0].splitlines()), 2)
    equal((ask(first, "GET", "k"), ask(second, "GET", "k")), (b"0", b"22"))


def fill_with_new_types(connection):
    connection.ok("ZADD", "scores", 0.1, "LEVEL", "-inf", "", "1e18", "big", "5e-324", b"\xff")
    connection.ok("PEXPIREAT", "scores", 4_000_000_000_000)
    connection.ok("ZADD", "wide", *[word for n in range(4000) for word in (n / 7, f"{n:050}")])
    # Over 256 KiB, so that it is read page by page.
    connection.send(b"".join(encode("XADD", "log", f"{n}-1", "n", n, "", "\r\n" * 150)
                             for n in range(1, 1201)))
    for _ in range(1200):
        connection.read()
    connection.ok("XGROUP", "CREATE", "log", "workers", "0")
    connection.ok("XGROUP", "CREATECONSUMER", "log", "workers", "idle")
    for consumer, count in ("ann", 30), ("bob", 5):
        connection.ok("XREADGROUP", "GROUP", "workers", consumer, "COUNT", count, "STREAMS", "log",
                      ">")
    connection.ok("XCLAIM", "log", "workers", "bob", 0, "3-1", "RETRYCOUNT", 9, "IDLE", 10**9)
    connection.ok("XDEL", "log", "2-1", "1200-1")  # One is pending, and one is the last.
    connection.ok("XGROUP", "CREATE", "empty", "g", "$", "MKSTREAM")
    connection.ok("XADD", "full", f"{2**64 - 1}-{2**64 - 1}", "a", "b")


def new_types_of(command):
    """What fill_with_new_types has made, without ages."""
    pending = command("XPENDING", "log", "workers", "-", "+", 100)
    zsets = [command("ZRANGE", key, 0, -1, "WITHSCORES") for key in ("scores", "wide")]
    return [[(pairs[::2], list(map(float, pairs[1::2]))) for pairs in zsets],
            command("PEXPIRETIME", "scores"), command("XRANGE", "full", "-", "+"),
            command("XRANGE", "log", "-", "+"), command("XINFO", "STREAM", "log")[6:],
            command("XINFO", "GROUPS", "log"), command("XINFO", "GROUPS", "empty"),
            [(entry, owner, age > 10**8, count) for entry, owner, age, count in pending]]


@case("sorted sets and streams are imported, verified, backed up and restored")
def new_types():
    target = keyspace(23)
    port = start_redis()
    with Resp(port) as connection:
        fill_with_new_types(connection)
        wanted = new_types_of(connection.ok)
    contains(from_redis(port, *target)[0], "all 5 keys")
    equal(new_types_of(lambda *words: ask(target, *words)), wanted)
    backups = new_directory()
    for name, flags in ("whole", []), ("later", ["--since", backups / "whole"]):
        code, out, err = run([QUORATE, "backup", backups / name, "--keyspace", "k23", *flags,
                              "--http", f"127.0.0.1:{node.http(1)}"])
        equal(code, 0, out + err)
    with Serve(1) as other:
        other.start_all()
        code, out, err = run([QUORATE, "restore", backups / "later", "--port", other.resp(1),
                              "--http", f"127.0.0.1:{other.http(1)}"])
        equal(code, 0, out + err)
        with Resp(other.resp(1)) as connection:
            connection.ok("SELECT", 23)
            equal(new_types_of(connection.ok), wanted)
    ask(target, "ZINCRBY", "wide", "1e-9", f"{3000:050}")
    ask(target, "XACK", "log", "workers", "33-1")
    ask(target, "DEL", "empty")
    result = json.loads(from_redis(port, *target, "--verify-only", "-o", "json", code=1)[0])
    equal((result["different"]["examples"], result["missing"]["examples"]),
          (["log", "wide"], ["empty"]))
    contains(from_redis(port, *target, "--replace")[0], "all 5 keys")


@case("small streams are read in a pipeline, and every kind of difference is found")
def small_streams():
    changes = [("XADD", "*", "f", 1), ("XDEL", "3-1"), ("XACK", "g", "1-1"), ("SET", "string"),
               ("XCLAIM", "g", "bob", 0, "1-1", "JUSTID"), ("XSETID", "99-9"),
               ("XGROUP CREATE", "h", 0), ("XGROUP SETID", "g", 0),
               ("XGROUP CREATECONSUMER", "g", "eve")]
    target, port = keyspace(27), start_redis()
    with Resp(port) as source:
        for key in range(len(changes) + 1):
            for number in range(1, 31):
                source.ok("XADD", key, f"{number}-1", "f", number)
            for group, consumer, count in ("g", "ann", 20), ("later", "bob", 1):
                source.ok("XGROUP", "CREATE", key, group, 0)
                source.ok("XREADGROUP", "GROUP", group, consumer, "COUNT", count, "STREAMS", key,
                          ">")
        contains(from_redis(port, *target)[0], f"all {len(changes) + 1} keys")
        expect(b"cmdstat_xrange" not in source.ok("INFO", "commandstats"))
        theirs, ours = ([(group[:12], [consumer[:4] for consumer in group[13]])
                         for group in command("XINFO", "STREAM", 0, "FULL", "COUNT", 0)[-1]]
                        for command in (source.ok, lambda *words: ask(target, *words)))
        equal(ours, theirs, "groups, with the times of pending entries and consumers")
    for key, (name, *words) in enumerate(changes):
        ask(target, *name.split(), key, *words)
    result = json.loads(from_redis(port, *target, "--verify-only", "-o", "json", code=1)[0])
    equal((result["different"]["count"], result["same"]), (len(changes), 1))


@case("words that read like options are imported as data, and a refused key leaves nothing")
def data_and_refusals():
    port = start_redis()
    elements = [b"x", b"AFTER", b"twelve chars or more"]
    resp(port, "RPUSH", "list", *elements)
    target = keyspace(4)
    contains(from_redis(port, *target)[0], "the 1 key of")
    equal(ask(target, "LRANGE", "list", 0, -1), elements)
    resp(port, "DEL", "list")
    resp(port, "HSET", "hash", "a", "1")
    resp(port, "EXPIRE", "hash", 3600)
    target = keyspace(5, "--engine", "leaderless")
    contains(from_redis(port, *target, code=1)[1], "1 key was refused")
    equal(ask(target, "EXISTS", "hash"), 0)


@case("a keyspace is not imported into itself")
def itself():
    target = keyspace(6)
    ask(target, "RPUSH", "list", *["x" * 1000] * 1000)
    _, err = from_redis(node.resp(1), "--db", 6, *target, "--replace", code=1)
    contains(err, "source and target are both keyspace 6")
    equal(ask(target, "LLEN", "list"), 1000)


def dump(numbers, value=b"v", **members):
    kvs = [{"key": base64.b64encode(b"k%d" % number).decode(),
            "value": base64.b64encode(value).decode()} for number in numbers]
    return json.dumps({"header": HEADER, "kvs": kvs, "count": len(kvs), **members}).encode()


@case("an etcd dump that is truncated, or is no list of keys, changes nothing")
def wrong_dumps():
    target = keyspace(7)
    for text, message in (
            (dump([1, 2], more=True, count=5), "is incomplete"),
            (dump([1, 2], count="5"), "is incomplete"),
            (dump([1, 2], more=True, count=5) + dump([5]), "is incomplete"),
            (json.dumps({"header": HEADER, "count": 5}).encode(), "is incomplete"),
            (json.dumps({"header": HEADER, "members": [{"ID": 1}]}).encode(), "etcd members"),
            (b'{"error":"etcdserver: no leader","code":14}', "an error message"),
            (dump([1]) + b'{"code":14,"message":"etcdserver: no leader"}', "an error message"),
            (b"{}", "not a list of etcd keys"),
            (dump([1]).decode().encode("utf-16")[:-1], "UTF-16"),
            (dump([1, 2], value=b""), "--allow-empty-values")):
        contains(quorate_import("etcd", "-", *target, code=1, stdin=text)[1], message, text)
    equal(ask(target, "DBSIZE"), 0)


@case("a complete etcd dump is taken in pages, from a pipe, with a BOM or from the gateway")
def sound_dumps():
    target = [*keyspace(8), "--replace"]
    for path, text, flags in (
            ("-", dump([1, 2], more=True, count=3) + dump([3]), []),
            ("/dev/stdin", dump([1, 2, 3]), []),
            ("-", codecs.BOM_UTF8 + dump([1, 2, 3]), []),
            ("-", dump([1, 2, 3], value=b""), ["--allow-empty-values"])):
        contains(quorate_import("etcd", path, *target, *flags, stdin=text)[0], "all 3 keys")


@case("a key with a lease becomes permanent, or is left out, only if the user says so")
def leased_keys():
    target = keyspace(9)
    text = json.dumps({"header": HEADER, "count": "2", "kvs": [
        {"key": "YQ==", "value": "YQ==", "lease": "7587"}, {"key": "Yg==", "value": "Yg=="}]})
    for flags, code, message, values in (
            ([], 1, "1 key with a lease", [None, None]),
            (["--leased", "skip"], 0, "1 key had a lease in etcd, and is left out", [None, b"b"]),
            (["--leased", "persist", "--replace"], 0, "and does not expire", [b"a", b"b"])):
        out, err = quorate_import("etcd", "-", *target, *flags, "-o", "json", code=code,
                                  stdin=text.encode())
        contains(err, message)
        equal(ask(target, "MGET", "a", "b"), values)
    contains(json.loads(out)["note"], "1 key had a lease")


if __name__ == "__main__":
    main()

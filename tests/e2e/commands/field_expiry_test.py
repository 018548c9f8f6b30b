#!/usr/bin/python3
"""Hash fields that expire, in feeds, notifications, scripts, reshards, backups and imports."""

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, QUORATE, STEADY_LEADERS, Dev, Resp, case, contains, equal, main,
                     new_directory, run, wait_until)
from helpers.peer_server import start_peer

dev = Dev(3, options=["--", "--shards", "2", *STEADY_LEADERS])
FAR = 4000000000123
NAMES = [f"field {i}" for i in range(1500)]


def quorate(cluster, *words):
    where = ["--port", cluster.resp(1)] if words[0] == "restore" else []
    code, out, err = run([QUORATE, *words, *where, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, f"{words}: {out} {err}")
    return out


def set_fields(client, key, names, *options):
    client.ok("HSETEX", key, *options, "FIELDS", len(names),
              *[word for name in names for word in (name, "v")])


def times(client, key):
    return (client.ok("HPEXPIRETIME", key, "FIELDS", len(NAMES), *NAMES),
            client.ok("PEXPIRETIME", key))


@case("fields expire on every replica while nobody reads them, with events")
def events():
    dev.start()
    with Resp(dev.resp(1)) as client, Resp(dev.resp(2)) as subscriber:
        client.ok("CONFIG", "SET", "notify-keyspace-events", "Kghx")
        subscriber.ok("CONFIG", "SET", "notify-keyspace-events", "Kghx")
        subscriber.ok("SUBSCRIBE", "__keyspace@0__:session")
        position = client.ok("Q.WATCH", "session")[0]
        client.ok("HSET", "session", "a", 1, "b", 2)
        for name, wanted in (("a", [b"hset", b"hexpire", b"hexpired"]),
                             ("b", [b"hexpire", b"hexpired", b"del"])):
            equal(client.ok("HPEXPIRE", "session", 50, "FIELDS", 1, name), [1])
            equal([subscriber.read()[2] for _ in wanted], wanted)
        # Node 1 serves the feed from its own replica, which may apply the expiry after node 2.
        changes = []
        while len(changes) < 5:
            position, page, _ = client.ok("Q.WATCH", "session", "FROM", position, "WAIT", 10000)
            assert page, f"the feed ends after {changes}"
            changes += [change[1] for change in page]
        equal(changes, [b"hset", b"hpexpire", b"hexpired", b"hpexpire", b"del"])
    for node in dev.all_nodes():
        with Resp(dev.resp(node)) as client:
            wait_until(lambda c=client: c.ok("Q.WITH", "LEVEL", "local", "EXISTS", "session") == 0,
                       IO_LIMIT_S, f"node {node} has removed the hash")


@case("scripts and transactions have the new commands, and access rules cover their keys")
def scripts_and_access():
    with Resp(dev.resp(2)) as client, Resp(dev.resp(2)) as user:
        script = ("redis.call('HSETEX', KEYS[1], 'PXAT', ARGV[1], 'FIELDS', 1, 'f', 'v') "
                  "redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))")
        client.ok("EVAL", script, 2, "{s}a", "{s}b", FAR)
        for words in (("MULTI",), ("HPEXPIRETIME", "{s}b", "FIELDS", 1, "f"),
                      ("HGETDEL", "{s}b", "FIELDS", 1, "f"), ("GEOADD", "{s}b", 1, 1, "m")):
            client.ok(*words)
        equal(client.ok("EXEC"), [[FAR], [b"v"], 1])
        client.ok("ACL", "SETUSER", "app", "on", ">secret", "~{s}*", "+@geo", "+@hash", "+msetex")
        user.ok("AUTH", "app", "secret")
        equal(user.ok("GEORADIUS", "{s}b", 1, 1, 1, "km", "STORE", "{s}c"), 1)
        equal(user.ok("MSETEX", 1, "{s}d", "a value is no key"), 1)
        for words in (("GEORADIUS", "{s}b", 1, 1, 1, "km", "STORE", "{s}c", "STOREDIST", "x{s}"),
                      ("MSETEX", 2, "{s}d", 1, "x{s}", 2), ("HTTL", "x", "FIELDS", 1, "f"),
                      ("DUMP", "{s}a")):
            contains(str(user.command(*words)), "NOPERM", str(words))
        client.ok("DEL", "{s}a", "{s}b", "{s}c", "{s}d")


@case("expiry times survive a reshard, a backup and a restore")
def reshard_and_backup():
    keys = [f"hash {i}" for i in range(6)]
    with Resp(dev.resp(1)) as client:
        for i, key in enumerate(keys):
            set_fields(client, key, NAMES[:500], *(("PXAT", FAR + i) if i % 2 else ()))
            set_fields(client, key, NAMES[500:1000], "PXAT", FAR)
        client.ok("PEXPIREAT", keys[1], FAR + 99)
        wanted = [times(client, key) for key in keys]
        for i, key in enumerate(keys):
            set_fields(client, key, NAMES[1000:], "PX", 1 + 100 * i)
        quorate(dev, "reshard", "default", "--shards", "5")
        wait_until(lambda: [times(client, key) for key in keys] == wanted, 30, "the same times")
        # The restore's own check leaves out what expires within minutes.
        set_fields(client, "soon", ["a"], "EX", 400)
        set_fields(client, "mixed", ["a"], "EX", 400)
        set_fields(client, "mixed", ["b"])
        soon = client.ok("HPEXPIRETIME", "mixed", "FIELDS", 2, "a", "b")
    backup = new_directory() / "backup"
    quorate(dev, "backup", backup, "--no-users")
    equal(max(path.read_bytes()[8] for path in backup.glob("*.shard")), 3, "the files' format")
    with Dev(1, options=["--", "--shards", "3"]) as target:
        quorate(target, "restore", backup)
        with Resp(target.resp(1)) as client:
            equal([times(client, key) for key in keys], wanted)
            equal(client.ok("HPEXPIRETIME", "mixed", "FIELDS", 2, "a", "b"), soon)
            equal((client.ok("HLEN", "soon"), client.ok("TTL", "soon")), (1, -1))


@case("an import from Valkey brings the times of fields, and its check compares them")
def imported():
    with start_peer("valkey-server") as valkey, Resp(dev.resp(1)) as client:
        client.ok("FLUSHDB")
        set_fields(valkey, "large", NAMES)
        set_fields(valkey, "large", NAMES[::7], "PXAT", FAR)
        set_fields(valkey, "small", NAMES[:2], "PXAT", FAR + 1)
        set_fields(valkey, "plain", NAMES[:2])
        valkey.ok("PEXPIREAT", "large", FAR + 2)
        words = [QUORATE, "import", "redis", f"redis://127.0.0.1:{valkey.socket.getpeername()[1]}",
                 "--port", dev.resp(1)]
        code, out, err = run(words)
        equal(code, 0, out + err)
        for key in ("large", "small", "plain"):
            equal(times(client, key), times(valkey, key), key)
        client.ok("HPERSIST", "large", "FIELDS", 1, NAMES[7])
        code, out, err = run([*words, "--verify-only"])
        equal(code, 1, out + err)
        contains(out + err, "large")


@case("an import brings the times of fields also if INFO does not count them, or is refused")
def imported_without_counts():
    with Dev(1) as old, Dev(1) as new, Resp(old.resp(1)) as source, Resp(new.resp(1)) as copy:
        set_fields(source, "large", NAMES)
        set_fields(source, "large", NAMES[::7], "PXAT", FAR)
        set_fields(source, "small", NAMES[:2], "PXAT", FAR + 1)
        set_fields(source, "plain", NAMES[19::-1])

        def import_with(*rules):
            source.ok("ACL", "SETUSER", "reader", "reset", "on", ">secret", "~*", "+@read", *rules)
            copy.ok("FLUSHDB")
            url = f"redis://reader:secret@127.0.0.1:{old.standalone(1)}"
            return run([QUORATE, "import", "redis", url, "--port", new.resp(1)])

        for rule in "+info", "-info":
            code, out, err = import_with(rule)
            equal(code, 0, out + err)
            for key in ("large", "small", "plain"):
                equal(times(copy, key) == times(source, key), True, f"{key} with {rule}")
            equal(copy.ok("HKEYS", "plain"), source.ok("HKEYS", "plain"))
        code, out, err = import_with("-hpexpiretime")
        equal(code, 1, out + err)
        contains(err, "HPEXPIRETIME")


if __name__ == "__main__":
    main()

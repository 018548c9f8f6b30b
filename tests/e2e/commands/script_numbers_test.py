#!/usr/bin/env python3
# takes: 25 s
# time limit: 1200 s
"""Scripts that name fields by numbers find them after an upgrade from 0.3.0, until a switch."""
import json
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, run,
                     wait_until)
from helpers import old_clusters
from helpers.archiver import Archiver, url_of

LEGACY, SHORTEST = b"19.989999999999998", b"19.99"
BOOKS = ("a", "b", "c", "d")  # They are in different shards.
ADD = ("local sum = 0 for _, key in ipairs(KEYS) do "
       "sum = sum + redis.call('HINCRBY', key, 19.99, ARGV[1]) end return sum")
LIBRARY = f"#!lua name=books\nredis.register_function('add', function(KEYS, ARGV) {ADD} end)"
TEXTS = """
redis.call('GEOADD', KEYS[2], 0.0123, 0.0456, 'place')
redis.call('DEL', KEYS[1])
return {redis.call('ECHO', 19.99), redis.call('ZINCRBY', KEYS[1], '19.99', '0.1'),
        redis.call('ECHO', -tonumber('0')), redis.call('ECHO', 1e21), redis.call('ECHO', 2^62),
        redis.call('zscore', KEYS[1], '0.1'), redis.call('ZRANGE', KEYS[1], 0, -1, 'WITHSCORES'),
        redis.call('zscan', KEYS[1], 0), type(redis.pcall('ZSCAN', KEYS[1], 'x').err),
        redis.call('ZPOPMIN', KEYS[1]), redis.call('GEOPOS', KEYS[2], 'place')}"""
NOTICE = "scripts keep the 17-digit text of numbers in "

cluster = Serve(3, ["--shards", 2])
backups = cluster.directory  # The fixture has "old-tool" and "unfinalized".


def quorate(server, *words):
    code, output, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{server.http(1)}"], 120)
    equal(code, 0, output + errors)
    return output + errors


def ask(server, *words, node=1, keyspace=0):
    with Resp(server.resp(node), 60) as client:
        wait_until(lambda: client.command("SELECT", keyspace) == "OK"
                   and isinstance(client.command("DBSIZE"), int), 60, "the keyspace is served")
        return client.ok(*words)


def texts(server, **where):
    return ask(server, "EVAL", TEXTS, 2, "{t}scores", "{t}places", **where)


def settings(server, node=1):
    keyspaces = json.loads(http_get(server.http(node), "/v1/cluster")[2])["keyspaces"]
    return {keyspace["name"]: keyspace["script_numbers"] for keyspace in keyspaces}


def expect_setting(server, name, setting):
    wait_until(lambda: all(settings(server, node).get(name) == setting
                           for node in server.all_nodes()), 30, f"{name} is {setting}")
    equal(texts(server, keyspace=name)[:2], [LEGACY if setting == "legacy" else SHORTEST] * 2)


def expect_books_are_found(server, **where):
    for keys in (BOOKS[:1], BOOKS):
        equal(ask(server, "EVAL", ADD, len(keys), *keys, 0, **where), 5 * len(keys))
        equal(ask(server, "FCALL", "add", len(keys), *keys, 0, **where), 5 * len(keys))
    equal(ask(server, "EVAL_RO", "return redis.call('HGET', KEYS[1], 19.99)", 1, "b", **where),
          b"5")
    equal(ask(server, "HKEYS", "a", **where), [LEGACY])


@case("after finalizing, scripts see the numbers of 0.3.0 through every node, also across shards")
def upgrade():
    before = old_clusters.unpack("0.3.0", "script-numbers", cluster.directory)["texts"]
    contains(old_clusters.upgrade(cluster), NOTICE + "default;")
    for node in cluster.all_nodes():
        expect_books_are_found(cluster, node=node)
        equal(old_clusters.summary(texts(cluster, node=node)), before)
    long_script = "for i = 1, 3e7 do end " + ADD
    equal(ask(cluster, "EVAL", long_script, len(BOOKS), *BOOKS, 0), 5 * len(BOOKS))


@case("the legacy text outlasts a reshard and a crash, and new databases get it")
def lasts():
    quorate(cluster, "reshard", "default", "--shards", 3)
    for process in cluster.processes.values():
        process.stop(signal.SIGKILL)
    cluster.start_all()
    expect_books_are_found(cluster)
    ask(cluster, "SET", "key", 1, keyspace=4)
    expect_setting(cluster, "db4", "legacy")
    contains(run([QUORATE, "status"], env=url_of(cluster))[1], NOTICE + "default, db4;")


@case("keyspaces are switched one by one, and an archive restores the setting of its time")
def switch():
    quorate(cluster, "keyspace", "alter", "db4", "--script-numbers", "shortest")
    expect_setting(cluster, "db4", "shortest")
    quorate(cluster, "backup", backups / "finalized")
    with Archiver(url_of(cluster)) as archiver:
        expect_books_are_found(cluster)
        before = archiver.catch_up()
        quorate(cluster, "keyspace", "alter", "default", "--script-numbers", "shortest")
        expect_setting(cluster, "default", "shortest")
        after = archiver.catch_up()
    expect(NOTICE not in quorate(cluster, "upgrade", "finalize"))
    for setting, at in ("legacy", before), ("shortest", after):
        archiver.restore(at, "--keyspace", "default", "--as", setting, "--shards", 1)
        expect_setting(cluster, setting, setting)
    expect_books_are_found(cluster, keyspace="legacy")
    quorate(cluster, "keyspace", "alter", "default", "--script-numbers", "legacy")
    expect_setting(cluster, "default", "legacy")


@case("a new cluster has the shortest text, and a restore brings the text of the backup")
def restores():
    with Serve(1, ["--shards", 2]) as server:
        server.start_all()
        equal(settings(server), {"default": "shortest"})
        for name in ("old-tool", "unfinalized"):
            output = quorate(server, "restore", backups / name, "--as", name)
            equal("`legacy` is assumed" in output, name == "old-tool", output)
            expect_setting(server, name, "legacy")
            quorate(server, "keyspace", "drop", name, "--force")
        quorate(server, "restore", backups / "finalized")
        expect_books_are_found(server)
        expect_setting(server, "db4", "shortest")
        quorate(server, "restore", backups / "finalized", "--keyspace", "db4", "--as", "copy")
        expect_setting(server, "copy", "shortest")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
# takes: 15 s
# time limit: 1200 s
"""A rolling upgrade from release 0.3.0 under load, its rollback, and finalizing."""
import signal

import e2e_path  # noqa: F401
from harness import Resp, case, contains, encode, equal, expect, main, settled
from helpers import released, released_0_3
from helpers.released import NEWEST
from helpers.upgrade_cluster import (NODES, cluster, expect_refusal, expect_same_replicas, quorate,
                                     replace, start_released_cluster, wait_announced,
                                     wait_finalized)
from helpers.upgrade_load import Load

cluster.release = "0.3.0"


@case("under load: upgrading from 0.3.0, a rollback, upgrading again and finalizing lose nothing")
def rolling_upgrade():
    start_released_cluster()
    released_0_3.fill(cluster.resp(1), released.GENERATIONS[0])
    with Load(cluster) as load:
        load.wait_served()
        for node in (1, 2):
            replace(load, node, cluster.start)
        wait_announced(cluster, 1, [NEWEST, NEWEST, 3, 3])
        expect_refusal(1, [3, 4])
        code, out, err = quorate(cluster, 1, "member", "may-stop", 3, "--wait-s", 30)
        equal(code, 0, out + err)
        contains(err, "node 4 runs an older release")
        contains(quorate(cluster, 4, "member", "may-stop", 3)[2], "ask an upgraded one")
        released_0_3.fill(cluster.resp(1), released.GENERATIONS[1])
        # After a kill, the released program replays the log that the current one wrote.
        replace(load, 1, cluster.start_released, signal.SIGKILL)
        equal(cluster.data_version(1), "quorate-data 3")
        load.check(1)
        released_0_3.check(cluster.resp(1))
        for node in (1, 3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        contains(quorate(cluster, 2, "upgrade", "finalize")[1], f"finalized at version {NEWEST}")
        wait_finalized(cluster, NODES)
        load.wait_served()
        load.check_new_commands(3)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
    released_0_3.check(cluster.resp(3))


@case("0.3.0 refuses to open a finalized directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")


@case("a leader of 0.3.0 serves the pages that a transaction across shards fetches ahead")
def pages_fetched_ahead():
    fields = [word for field in range(400) for word in (field, "x" * 200)]
    pairs = [(key, field) for field in range(0, 400, 40) for key in range(30)]
    members = range(0, 60000, 301)
    with released.Mixed(2, ["--shards", 4, "--replication", 1]) as mixed:
        mixed.release = "0.3.0"
        for node in (1, 2):
            mixed.start_released(node)
        mixed.wait_ready()
        mixed.processes[1].stop()
        mixed.start(1)
        mixed.wait_ready()
        for key in range(30):
            settled(mixed.resp(1), "HSET", key, *fields)
        for key in "abcd":  # One in each shard, with inner pages.
            settled(mixed.resp(1), "ZADD", key, *[i // 2 for i in range(120000)])
        commands = [("HSET", key, field, key + field) for key, field in pairs]
        commands += [("ZINCRBY", key, 5000, member) for member in members for key in "abcd"]
        scores = [b"%d" % (member + 5000) for member in members]
        with Resp(mixed.resp(1)) as client:
            client.send(b"".join(encode(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
            equal([client.read() for _ in range(len(commands) + 2)][-1],
                  [0] * len(pairs) + [score for score in scores for _ in "abcd"])
        with Resp(mixed.resp(2)) as client:
            equal([client.ok("HGET", *pair) for pair in pairs],
                  [b"%d" % sum(pair) for pair in pairs])
            equal([client.ok("ZMSCORE", key, *members) for key in "abcd"], [scores] * 4)


def observe_version(client, key):
    """What differs between Redis 7.2, as 0.3.0 announced it, and 7.4."""
    stream = key + "s"
    client.ok("XGROUP", "CREATE", stream, "g", "$", "MKSTREAM")
    client.ok("XREADGROUP", "GROUP", "g", "c", "STREAMS", stream, ">")
    client.ok("RPUSH", key + "l", "a")
    for words in ("WATCH", key + "l"), ("LTRIM", key + "l", 0, -1), ("MULTI",):
        client.ok(*words)
    return [client.ok("EXEC"), client.ok("HELLO")[3],
            *client.ok("EVAL", "return {redis.REDIS_VERSION, redis.call('ECHO', 0.1), "
                       "redis.call('ZINCRBY', KEYS[1], 0.1, 'm')}", 1, key),
            len(client.ok("XINFO", "CONSUMERS", stream, "g")),
            isinstance(client.command("HSCAN", "none", 0, "NOVALUES"), list),
            client.command("XREAD", "STREAMS", stream, "+") is None]


@case("Redis 7.4 begins with the finalization; entries and cursors of 0.3.0 keep their meaning")
def redis_7_4():
    before = [[], b"7.2.0", b"7.2.0", *2 * [b"0.10000000000000001"], 0, False, False]
    names = sorted(b"k%d" % i for i in range(300))
    with released.Mixed(1, ["--shards", 2]) as mixed:
        mixed.release = "0.3.0"
        mixed.start_released(1)
        mixed.wait_ready()
        settled(mixed.resp(1), "MSET", *[word for name in names for word in (name, 1)])
        with Resp(mixed.resp(1)) as client:
            client.ok("SADD", "set", *names)
            pages = {words: client.ok(*words, 0, "MATCH", "k*")
                     for words in (("SCAN",), ("SSCAN", "set"))}
            equal(observe_version(client, "a"), before)
        mixed.processes[1].stop(signal.SIGKILL)
        mixed.start(1)
        mixed.wait_ready()
        settled(mixed.resp(1), "DBSIZE")
        with Resp(mixed.resp(1)) as client:
            equal(observe_version(client, "b"), before)
            contains(quorate(mixed, 1, "upgrade", "finalize")[1], f"finalized at version {NEWEST}")
            wait_finalized(mixed, [1])
            equal(quorate(mixed, 1, "keyspace", "alter", 0, "--script-numbers", "shortest")[0], 0)
            equal(observe_version(client, "c"),
                  [None, b"7.4.0", b"7.4.0", b"0.1", b"0.1", 1, True, True])
            equal(client.ok("ZSCORE", "a", "m"), b"0.1")
            equal(client.ok("XINFO", "CONSUMERS", "as", "g"), [])
            for words, (cursor, found) in pages.items():
                while cursor != b"0" and len(found) <= len(names):
                    cursor, page = client.ok(*words, cursor, "MATCH", "k*")
                    found += page
                equal(sorted(found), names)


if __name__ == "__main__":
    main()

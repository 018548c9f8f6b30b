#!/usr/bin/python3
"""Setting an eviction policy, and what clients, tools and backups learn of it."""
# takes: 20 s
import os
import re
import signal

import e2e_path  # noqa: F401
from harness import (Error, Resp, case, contains, encode, equal, expect, http_get, main,
                     new_directory, wait_until)
from helpers import redis_sources
from helpers.archiver import Archiver, url_of
from helpers.migration_tools import new_cluster, send, tool
from helpers.small_cache import (QUOTA, VALUE_SIZE, connect, create_cache, described, fields_of,
                                 fill, findings)


@case("a policy needs a quota and the Raft engine, outlasts a crash, and is not inherited")
def setting():
    with new_cluster() as cluster:
        for flags, code, message in (
                (["--eviction", "allkeys-lru"], 1, "needs a quota"),
                (["--eviction", "lru", "--quota", "1M"], 2, "volatile-ttl"),
                (["--eviction", "allkeys-lru", "--quota", "1M", "--engine", "leaderless"], 1,
                 "leaderless keyspace cannot")):
            contains(tool(cluster, "keyspace", "create", "wrong", *flags, code=code), message)
        for value in ('"ALLKEYS-LRU"', "null", "1", '"allkeys-lru\\u0000"'):
            status, _, body = http_get(cluster.http(1), "/v1/cluster/keyspaces/default", "PATCH",
                                       {"Content-Type": "application/json"},
                                       f'{{"quota": 1, "eviction": {value}}}')
            equal(status, 400, body)
        contains(tool(cluster, "keyspace", "alter", 0, "--quota", "1M", "--eviction",
                      "volatile-ttl"), "keyspace default evicts by volatile-ttl")
        contains(tool(cluster, "keyspace", "alter", 0, "--quota", 0, code=1), "noeviction")
        cluster.processes[1].stop(signal.SIGKILL)
        cluster.start_all()
        equal(described(cluster, "default")["eviction"], "volatile-ttl")
        equal(send(cluster.resp(1), "SELECT 5; SET a 1; CONFIG GET maxmemory-policy")[2],
              [b"maxmemory-policy", b"noeviction"])
        tool(cluster, "keyspace", "alter", 0, "--quota", 0, "--eviction", "noeviction")
        equal({"quota", "eviction"} & set(described(cluster, "default")), set())


@case("INFO, CONFIG and SWAPDB go by the selected database, also in a pipeline")
def selected():
    with new_cluster() as cluster:
        create_cache(cluster)
        replies = send(cluster.resp(1), "INFO; SELECT 1; INFO; INFO memory; SELECT 0; INFO")
        equal([fields_of(reply)["maxmemory_policy"] for reply in replies if reply != "OK"],
              ["noeviction", "allkeys-lru", "allkeys-lru", "noeviction"])
        for database, value, message in (
                (0, "noeviction", None), (1, "ALLKEYS-LRU", None),
                (0, "allkeys-lru", "alter default --quota SIZE --eviction allkeys-lru`"),
                (1, "noeviction", "alter cache --eviction noeviction`"),
                (1, "any", "alter cache --eviction POLICY`")):
            with connect(cluster, database) as client:
                reply = client.command("CONFIG", "SET", "maxmemory-policy", value)
                contains(str(reply), message or "OK")
                equal(isinstance(reply, Error), message is not None)
        contains(str(send(cluster.resp(1), "SWAPDB 0 1")[0]), "noeviction and allkeys-lru")
        tool(cluster, "keyspace", "alter", 0, "--quota", "1M", "--eviction", "allkeys-lru")
        equal(send(cluster.resp(1), "SWAPDB 0 1"), ["OK"])


@case("subscribers, INFO, the keyspace list, status and metrics all count the same evictions")
def counts():
    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as client, connect(cluster) as subscriber:
            client.ok("CONFIG", "SET", "notify-keyspace-events", "Ee")
            subscriber.ok("SUBSCRIBE", "__keyevent@1__:evicted")
            fill(client, 2 * QUOTA)

            def agreed_count():
                """Eviction may still go on, and the statistics follow it."""
                keys = client.ok("KEYS", "*")
                gone = 2 * QUOTA // VALUE_SIZE - len(keys)
                live = sum(len(key) + VALUE_SIZE for key in keys)
                info, listed = fields_of(client.ok("INFO")), described(cluster)
                page = http_get(cluster.http(1), "/metrics")[2].decode()
                agree = [live <= QUOTA == int(info["keyspace_quota"]),
                         live == int(info["keyspace_live_bytes"]) == listed["live_bytes"],
                         gone == int(info["keyspace_evicted_keys"]) == listed["evicted_keys"],
                         gone == int(info["evicted_keys"]),
                         f"used, {gone} keys evicted" in tool(cluster, "status"),
                         f'keyspace_evicted_keys_total{{keyspace="cache"}} {gone}\n' in page,
                         f'keyspace_live_bytes{{keyspace="cache"}} {live}\n' in page]
                if not all(agree):
                    raise ValueError(agree)
                return gone
            gone = wait_until(agreed_count, 30, "all counts agree")
            equal(client.ok("EXISTS", *(subscriber.read()[2] for _ in range(gone))), 0)
            equal(findings(cluster, "quota"), [])
            client.ok("CONFIG", "RESETSTAT")
            equal(fields_of(client.ok("INFO", "stats"))["evicted_keys"], "0")


@case("doctor names queues under an allkeys- policy, and a cache that has nothing to evict")
def doctor():
    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as client, connect(cluster) as worker:
            client.ok("XADD", "log", "*", "a", 1)
            equal(findings(cluster, "eviction"), [])
            worker.send(encode("BRPOP", "jobs", 0))
            client.ok("XGROUP", "CREATE", b"jobs\x1b[2J\xff", "workers", "$", "MKSTREAM")
            wait_until(lambda: len(findings(cluster, "eviction")) == 2, 30, "two findings")
            blocked, group = findings(cluster, "eviction")
            contains(blocked[1], "1 client is blocked or consuming in keyspace cache")
            contains(group[1], "in keyspace cache has a consumer group")
            expect("\x1b" not in group[1], group[1])
            tool(cluster, "keyspace", "alter", "cache", "--eviction", "volatile-lru")
            equal(findings(cluster, "eviction"), [])
            wait_until(lambda: "OOM" in str(client.command("SET", os.urandom(8), "x" * 20000)), 30,
                       "writes are refused")
            ((result, text),) = wait_until(lambda: findings(cluster, "quota"), 30, "a finding")
            equal(result, "wrong")
            contains(text, "no key may be evicted")


def held_keys(cluster, database):
    with connect(cluster, database) as client:
        return sorted(client.ok("KEYS", "*"))


@case("a backup and an archive keep the policy, and a restore evicts nothing")
def backups():
    directory = new_directory() / "backup"
    with new_cluster() as source, new_cluster() as target, Archiver(url_of(source)) as archiver:
        # Keys without a TTL keep this cache above its quota, where loading them would get OOM.
        create_cache(source, "volatile-lru")
        tool(source, "keyspace", "alter", "cache", "--quota", "1G")
        with connect(source) as cache, connect(source, 0) as other:
            fill(cache, 2 * QUOTA)
            fill(other, 2 * QUOTA)
        tool(source, "keyspace", "alter", "cache", "--quota", QUOTA)
        tool(source, "backup", directory)
        tool(target, "keyspace", "alter", 0, "--quota", QUOTA, "--eviction", "allkeys-random")
        for flags in [], ["--keyspace", 0, "--in-place"]:
            contains(tool(target, "restore", directory, *flags, code=1), "--remove-eviction")
        settings = described(target, "default")
        equal((settings["quota"], settings["eviction"]), (QUOTA, "allkeys-random"))
        tool(target, "restore", directory, "--keyspace", 0, "--as", "beside")
        tool(target, "keyspace", "drop", "beside", "--force")
        tool(target, "restore", directory, "--remove-eviction")
        equal(held_keys(target, 0), held_keys(source, 0))
        expect("eviction" not in described(target, "default"))
        # As if the restore had been interrupted before its last step.
        marker = re.findall(r"restoring-\w+", target.processes[1].stderr())[-1]
        tool(target, "keyspace", "alter", "default", "--rename", marker)
        tool(target, "keyspace", "alter", "cache", "--eviction", "allkeys-random")
        contains(tool(target, "restore", directory), "it is done again")
        archiver.restore(archiver.catch_up(), "--keyspace", "cache", "--as", "copy")
        for cluster, name in ((target, "cache"), (source, "copy")):
            settings = described(cluster, name)
            equal((settings["quota"], settings["eviction"]), (QUOTA, "volatile-lru"))
            equal(held_keys(cluster, name), held_keys(source, 1))


@case("a node that is recovered alone keeps the policy, and evicts", long_only=True)
def recovery():
    with new_cluster(nodes=3) as cluster:
        create_cache(cluster)
        with connect(cluster) as client:
            fill(client, QUOTA // 2)
        for process in cluster.processes.values():
            process.stop()
        cluster.recover_alone(1)
        cluster.start(1)
        cluster.wait_ready([1])
        with connect(cluster) as client:
            fill(client, 3 * QUOTA)
            wait_until(lambda: client.ok("DBSIZE") <= QUOTA // VALUE_SIZE, 30, "keys are evicted")


@case("import reports the source's policy, sets none, and advises the imported size as the quota")
def importing():
    with new_cluster() as cluster, redis_sources.one_server() as servers:
        port = servers[0].port
        send(port, "CONFIG SET maxmemory 64mb maxmemory-policy allkeys-lfu; SET a 1")
        send(port, "HSET page body 0123456789")
        output = tool(cluster, "import", "redis", f"127.0.0.1:{port}")
        contains(output, "--quota SIZE --eviction allkeys-lfu")
        contains(output, "in keyspace 0, about `--quota 20` holds as much")
        expect("eviction" not in described(cluster, "default"))
        create_cache(cluster)
        with Resp(port) as client:
            fill(client, 10 * QUOTA)
        contains(tool(cluster, "import", "redis", f"127.0.0.1:{port}", "--keyspace", 1, code=1),
                 "keyspace 1 has an eviction policy")


if __name__ == "__main__":
    main()

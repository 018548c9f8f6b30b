#!/usr/bin/python3
"""What maxmemory does beside a cache, and how operators see hits, misses and refused writes."""
# takes: 30 s
import json
import os
import re

import e2e_path  # noqa: F401
from harness import Resp, case, contains, encode, equal, expect, http_get, main, wait_until
from helpers.migration_tools import new_cluster, send, tool
from helpers.small_cache import QUOTA, connect, create_cache, fields_of, fill, findings

MIB = 1 << 20


def status_of(cluster, node=1):
    return json.loads(http_get(cluster.http(node), "/status")[2])


def worst_finding(cluster):
    worst = status_of(cluster)["findings"][0]
    return worst["code"], worst["severity"]


def full_keyspaces(cluster):
    return [each["name"] for each in status_of(cluster)["keyspaces"] if each.get("full")]


@case("a maxmemory of 32 MiB refuses no write, and doctor says that it pushes data out of memory")
def usual_limit():
    with new_cluster() as cluster:
        create_cache(cluster)
        tool(cluster, "keyspace", "alter", "cache", "--quota", "64M")
        with connect(cluster) as cache, connect(cluster, 0) as queue:
            cache.ok("CONFIG", "SET", "maxmemory", "32mb")
            for first in range(0, 40_000, 500):
                cache.send(b"".join(encode("SET", f"page:{first + i}", os.urandom(1000))
                                    for i in range(500)))
                equal({str(cache.read()) for _ in range(500)}, {"OK"})
                queue.ok("LPUSH", "jobs", first)
                queue.ok("EVAL", "return redis.call('LPUSH', KEYS[1], 1)", 1, "jobs")
                cache.ok("GET", f"page:{first // 2}")
            expect(int(fields_of(queue.ok("INFO", "memory"))["used_memory"]) > 32 * MIB)
            equal(cache.ok("DBSIZE"), 40_000)
            wait_until(lambda: re.search("maxmemory leaves.*quorate keyspace alter",
                                         str(findings(cluster, "cache"))), 30, "doctor's note")
            equal(findings(cluster, "maxmemory"), [])
            cache.ok("CONFIG", "SET", "maxmemory", 0)
            wait_until(lambda: "maxmemory" not in str(findings(cluster, "cache")), 30, "no note")


@case("a maxmemory that is too small for a node refuses writes, and status and doctor say so")
def small_limit():
    with new_cluster() as cluster, connect(cluster, 0) as client:
        for limit, refuses in (("1mb", True), (0, False)):
            client.ok("CONFIG", "SET", "maxmemory", limit)
            equal([str(client.command("SET", "a", 1)).startswith("OOM"),
                   "above its maxmemory" in status_of(cluster)["verdict"],
                   status_of(cluster)["memory"]["over_maxmemory"],
                   [result for result, _ in findings(cluster, "maxmemory")] == ["wrong"]],
                  [refuses] * 4)


@case("INFO gives a cache's live bytes, and its quota as maxmemory while the node has no limit")
def info():
    def sizes(client):
        fields = fields_of(client.ok("INFO", "memory"))
        return int(fields["used_memory_dataset"]), int(fields["maxmemory"])

    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as cache, connect(cluster, 0) as other:
            cache.ok("SET", "key", "value")
            other.ok("SET", "key", "value")
            wait_until(lambda: sizes(cache) == (8, QUOTA), 30, "the cache's sizes")
            equal(sizes(other), (0, 0))
            equal(cache.ok("CONFIG", "GET", "maxmemory")[1], b"0")
            cache.ok("CONFIG", "SET", "maxmemory", "1gb")
            equal([sizes(cache), sizes(other)], [(8, 1 << 30), (0, 1 << 30)])
            equal(fields_of(cache.ok("INFO", "memory"))["keyspace_quota"], str(QUOTA))


@case("metrics count each node's hits and misses by keyspace, and status those of the cluster")
def hits():
    with new_cluster(nodes=3) as cluster:
        create_cache(cluster)
        for node in (2, 3):
            with Resp(cluster.resp(node)) as client:
                wait_until(lambda: b"name=cache" in client.ok("INFO", "keyspaces"), 30, "the map")
        send(cluster.resp(2), "SELECT 1; SET a 1; GET a; GET b; MGET a a c; GETEX a; LLEN a")
        send(cluster.resp(3), "GET a; SELECT 1; HGETALL b")
        equal([http_get(cluster.http(3), f"/v1/cache/{key}")[0] for key in "aab"], [200, 200, 404])
        for node, counts in ((1, [0, 0]), (2, [4, 2]), (3, [2, 2])):
            page = http_get(cluster.http(node), "/metrics")[2].decode()
            found = re.findall(r'keyspace_(?:hits|misses)_total{keyspace="cache"} (\d+)', page)
            equal(list(map(int, found)), counts, f"node {node}")
            wait_until(lambda: status_of(cluster, node)["keyspace_reads"] == {
                "default": {"hits": 0, "misses": 1}, "cache": {"hits": 6, "misses": 4}},
                30, f"node {node} knows all counts")
        contains(tool(cluster, "status"),
                 "keyspace cache has a hit ratio of 60.0 %: 6 hits, 4 misses")


@case("status names a keyspace that refuses writes, with or without a policy, until it has room")
def full():
    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as client:
            fill(client, 2 * QUOTA)
            equal(full_keyspaces(cluster), [])
            for policy, error, code in (("volatile-lru", "OOM", "cache_full"),
                                        ("noeviction", "NOSPACE", "keyspace_full")):
                tool(cluster, "keyspace", "alter", "cache", "--quota", 1000, "--eviction", policy)
                wait_until(lambda: str(client.command("SET", "a", 1)).startswith(error), 30, error)
                equal(full_keyspaces(cluster), ["cache"])
                contains(tool(cluster, "status").splitlines()[0],
                         "; keyspace cache is full and refuses writes")
                equal(worst_finding(cluster), (code, "critical"))
            tool(cluster, "keyspace", "alter", "cache", "--quota", "1G")
            expect("full" not in status_of(cluster)["verdict"] and not full_keyspaces(cluster))


@case("every node's status names the full disks while they refuse writes, and only then")
def full_disks():
    def expect_named(numbers, reply):
        def named(node):
            return [each["number"] for each in status_of(cluster, node)["nodes"]
                    if each.get("disk_full")]
        for node in (1, 2, 3):
            wait_until(lambda: str(send(cluster.resp(node), "SET a 1")[0]).startswith(reply)
                       and named(node) == numbers, 30, f"node {node} names {numbers}")
        return tool(cluster, "status").splitlines()[0]

    def restart(node, **settings):
        cluster.processes[node].stop()
        cluster.start(node, **settings)
        wait_until(lambda: cluster.is_ready(node), 30, "it is ready")

    with new_cluster(nodes=3) as cluster:
        restart(3, **{"disk-reserve": "1P"})
        wait_until(lambda: "disk_low" in str(status_of(cluster)["refills"]), 30, "its report")
        expect("disk" not in expect_named([], "OK"))
        wait_until(lambda: worst_finding(cluster) == ("disk_low", "warning"), 30, "the finding")
        restart(2, **{"disk-reserve": "1P"})
        contains(expect_named([2, 3], "NOSPACE"),
                 "; writes are refused for lack of disk space on node 2, node 3")
        equal(worst_finding(cluster), ("disk_full", "critical"))
        restart(2)
        expect("disk" not in expect_named([], "OK"))


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 25 s
"""Four nodes in three zones, with TLS: leader zones, slow disks, and work over long links."""
import concurrent.futures
import contextlib
import random
import statistics
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Serve, case, contains, encode, equal, expect,
                     limits_case, main, note, record_limit, run, wait_until)
from helpers.preload_library import preload
from helpers.slow_link import SlowServe
from helpers.tls_harness import Authority, TlsServe, context

ZONES = {1: "a", 2: "b", 3: "c", 4: "c"}
DELAY_S = 0.03
WAIT_S = 60


class Cluster(SlowServe, TlsServe):
    def command(self, node, **changes):
        return super().command(node, zone=ZONES[node], **changes)

    def tool(self, *words, fails=False, wait_s=WAIT_S):
        code, out, err = run([QUORATE, *words, "--url", f"https://127.0.0.1:{self.http(2)}",
                              "--tls-ca", self.ca], wait_s)
        equal(code != 0, fails, err)
        return err if fails else out

    def leading_zones(self):
        return {ZONES.get(shard["leader"]) for shard in self.status(2)["shards"]}

    def prefer(self, zone):
        self.tool("keyspace", "alter", "default", "--leader-zone", zone)
        wait_until(lambda: self.leading_zones() == {zone}, WAIT_S, f"the leaders are in {zone}")


@contextlib.contextmanager
def started(shards):
    authority = Authority()
    options = ["--shards", shards, "--replication", 3, "--prefer-leader-ms", 200,
               *authority.flags()]
    with Cluster(4, context(authority.ca, authority.pair("client")), options) as cluster:
        cluster.ca = authority.ca
        for node in ZONES:
            cluster.start(node, env={"LD_PRELOAD": preload("slow_sync"),
                                     "SLOW_SYNC_FILE": str(cluster.directory / f"slow{node}")})
        cluster.wait_ready()
        listed = "nodes in zone a: 1\nnodes in zone b: 2\nnodes in zone c: 3 4\n"
        wait_until(lambda: listed in cluster.tool("member", "list", "--output", "table"), WAIT_S,
                   "the map has the zones")
        yield cluster


def timed(client, commands):
    """The replies to a pipeline, and the longest wait for the next one."""
    replies, longest, last = [], 0, time.monotonic()
    client.send(b"".join(encode(*command) for command in commands))
    for _ in commands:
        replies.append(client.read())
        longest, last = max(longest, time.monotonic() - last), time.monotonic()
    equal([reply for reply in replies if isinstance(reply, Error)], [])
    return replies, longest


@case("leaders go to their keyspace's zone, and leave it only for a disk that is much slower")
def leader_zone():
    with started(2) as cluster, cluster.client(4) as client:
        for zone, text in (("moon", "no node is in zone moon"), ("a b", "the name of a zone")):
            contains(cluster.tool("keyspace", "alter", "default", "--leader-zone", zone,
                                  fails=True), text)
        contains(cluster.tool("keyspace", "create", "loose", "--engine", "leaderless",
                              "--leader-zone", "a", fails=True), "has no leaders")
        cluster.prefer("c")
        cluster.prefer("a")
        wait_until(lambda: "keyspace default prefers zone a: 2 of 2 leaders are there"
                   in cluster.tool("status", "--output", "table"), WAIT_S, "status shows the zone")

        def zones_after_writes():
            client.command("INCR", "a")
            client.command("INCR", "b")
            return cluster.leading_zones()

        (cluster.directory / "slow1").touch()
        wait_until(lambda: zones_after_writes() <= {"b", "c"}, WAIT_S, "node 1 hands over")
        equal([shard["in_leader_zone"] for shard in cluster.status(2)["shards"]], [False] * 2)
        (cluster.directory / "slow1").unlink()
        if LONG:
            wait_until(lambda: zones_after_writes() == {"a"}, WAIT_S, "the leaders are back")
            equal(cluster.processes[1].stderr().count("event=disk_slow"), 1)
        cluster.tool("keyspace", "alter", "default", "--leader-zone", "none")
        expect("leader_zone" not in cluster.status(2)["keyspaces"][0])


@case("over long links, scripts and functions run after a pause as fast as INCR", long_only=True)
def round_trips():
    with started(1) as cluster, cluster.client(2) as client:
        cluster.prefer("a")
        sha = client.ok("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
        client.ok("FUNCTION", "LOAD", "#!lua name=counting\nredis.register_function('count', "
                  "function(keys) return redis.call('INCR', keys[1]) end)")
        cluster.limit(0, DELAY_S)
        times = {("INCR", "a"): [], ("EVALSHA", sha, 1, "a"): [], ("FCALL", "count", 1, "a"): []}
        for _ in range(5):
            time.sleep(1.6)  # Longer than a lease.
            for command, seconds in times.items():
                seconds.append(timed(client, [command])[1])
        equal(client.ok("GET", "a"), b"15")
        plain, script, function = map(statistics.median, times.values())
        note(f"INCR {plain:.3f} s, EVALSHA {script:.3f} s, FCALL {function:.3f} s")
        record_limit("a script's time, of that of INCR", max(script, function) / plain, 1.3)


@case("a large queue stays in use, whole and in order while it moves over long links")
def large_key():
    count = 100000 if LONG else 6000
    noise = random.randbytes(1 << 20)
    stop = threading.Event()

    def item(number):
        at = number * 997 % 1000000
        return b"%08d" % number + noise[at:at + 992]

    def use(node, command, reply, depth):
        done = longest = 0
        with cluster.client(node) as user:
            while not stop.is_set():
                numbers = range(done, done + depth)
                replies, wait = timed(user, [command(number) for number in numbers])
                expect(reply is None or replies == list(map(reply, numbers)), "out of order")
                done, longest = done + depth, max(longest, wait)
        return done, longest

    with started(1) as cluster, cluster.client(1) as client:
        cluster.prefer("a")
        for first in range(0, count, 500):  # The key's slot goes to the second shard.
            client.ok("RPUSH", "a", *map(item, range(first, first + 500)))
        cluster.limit(0, DELAY_S)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            users = [pool.submit(use, 2, lambda n: ("RPUSH", "a", item(count + n)), None, 50),
                     pool.submit(use, 4, lambda n: ("LPOP", "a"), item, 1)]
            began = time.monotonic()
            try:
                cluster.tool("reshard", "default", "--shards", 2)
            finally:
                stop.set()
            note(f"{count / 1000:.0f} MB were resharded in {time.monotonic() - began:.1f} s")
        (pushed, push_wait), (popped, pop_wait) = (user.result() for user in users)
        record_limit("longest wait for the key, s", max(push_wait, pop_wait), 1)
        cluster.limit(0)
        numbers = range(popped, count + pushed)
        equal(client.ok("LLEN", "a"), len(numbers))
        for first in range(0, len(numbers), 5000):
            expect(client.ok("LRANGE", "a", first, first + 4999)
                   == list(map(item, numbers[first:first + 5000])), f"items from {first} differ")


@case("a large hash moves although its writers outrun the copy, and none starves", long_only=True)
def rewritten_hash():
    count = 100000
    noise = random.randbytes(1 << 20)
    stop = threading.Event()
    versions = [0] * count

    def value(field):
        at = (field + versions[field]) * 997 % 1000000
        return noise[at:at + 1000]

    def rewrite(node, depth):
        longest = 0
        with cluster.client(node) as user:
            while not stop.is_set():
                fields = random.sample(range(node - 1, count, len(ZONES)), depth)
                for field in fields:
                    versions[field] += 1
                _, wait = timed(user, [("HSET", "a", field, value(field)) for field in fields])
                longest = max(longest, wait)
        return longest

    with started(1) as cluster, cluster.client(1) as client:
        cluster.prefer("a")
        batches = [range(first, first + 500) for first in range(0, count, 500)]
        for fields in batches:
            client.ok("HSET", "a", *(word for field in fields for word in (field, value(field))))
        cluster.limit(0, DELAY_S)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            users = pool.map(rewrite, ZONES, (400, 400, 50, 1))
            began = time.monotonic()
            try:
                cluster.tool("reshard", "default", "--shards", 2, wait_s=5 * WAIT_S)
            finally:
                stop.set()
            note(f"resharded in {time.monotonic() - began:.1f} s, under {sum(versions)} writes")
        waits = list(users)
        note("longest waits by node, s: " + ", ".join(f"{wait:.2f}" for wait in waits))
        record_limit("longest wait for the hash, s", max(waits), 1)
        cluster.limit(0)
        equal(client.ok("HLEN", "a"), count)
        for fields in batches:
            expect(client.ok("HMGET", "a", *fields) == list(map(value, fields)), f"{fields} differ")


@case("a restore sets the leader zone, or warns that the cluster lacks it")
def restored_zone():
    with started(1) as cluster:
        cluster.prefer("b")
        backup = cluster.directory / "backup"
        cluster.tool("backup", backup)
        cluster.tool("keyspace", "alter", "default", "--leader-zone", "none")
        cluster.tool("restore", backup)
        cluster.tool("restore", backup, "--keyspace", "default", "--as", "copy")
        wait_until(lambda: [keyspace.get("leader_zone") for keyspace
                            in cluster.status(2)["keyspaces"]] == ["b", "b"], WAIT_S, "two zones")
        with Serve(1) as other:
            other.start_all()
            code, _, err = run([QUORATE, "restore", backup, "--url",
                                f"http://127.0.0.1:{other.http(1)}"], WAIT_S)
            equal(code, 0, err)
            contains(err, 'the leader zone "b" is not restored, because no node is in it')


limits_case("scripts and moving keys stay within their time limits")

if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 25 s
"""Bulk data on slow links causes no election, and is sent once.

On a starved machine a node, or this process with its links, can pause for longer than the default
election timeout. So the timeouts are longer here, and the links slower in proportion: as with the
defaults at 100 Mbit/s, a heartbeat that waited behind one value would come far too late.
"""
import contextlib
import os
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, STEADY_LEADERS, case, encode, equal, expect, main, note,
                     wait_until)
from helpers.settling import wait_settled
from helpers.slow_link import SlowServe
from helpers.tls_harness import Authority, TlsServe, context, must

SIZE = 16 << 20
CROSSING_S = 4.8  # Of one value: 1.9 times the longest election timeout.
RATE = SIZE / CROSSING_S
DELAY_S = 0.015
LIMIT_S = 90


class Cluster(SlowServe, TlsServe):
    def client(self, node=1):
        client = super().client(node)
        client.socket.settimeout(LIMIT_S)
        return client

    def admin(self, node, *words):
        return must(QUORATE, *words, "--url", f"https://127.0.0.1:{self.http(node)}", "--tls-ca",
                    self.ca)


@contextlib.contextmanager
def started():
    """Four nodes with TLS, and one shard on three of them."""
    authority = Authority()
    options = ["--shards", 1, "--replication", 3, "--memory", "1G", *STEADY_LEADERS,
               "--request-timeout-ms", LIMIT_S * 1000, *authority.flags()]
    with Cluster(4, context(authority.ca, authority.pair("client")), options) as cluster:
        cluster.ca = authority.ca
        cluster.start_all()
        wait_settled(cluster, may_fail=1, tls=cluster.settings)
        cluster.limit(RATE, DELAY_S)
        yield cluster


def noise(size):
    """The links are threads of this process. random.randbytes would hold the interpreter's lock,
    and on a busy machine stop all heartbeats for longer than an election timeout."""
    return os.urandom(size)


def terms(cluster):
    pages = [cluster.status(node) for node in cluster.all_nodes()]
    return [group["term"] for page in pages for group in (page["map_group"], page["shards"][0])]


@contextlib.contextmanager
def crosses_links(cluster, copies, what, size=SIZE):
    terms_before, bytes_before, began = terms(cluster), cluster.bytes_sent(), time.monotonic()
    yield
    took = time.monotonic() - began
    wait_settled(cluster, may_fail=1, tls=cluster.settings)
    sent = (cluster.bytes_sent() - bytes_before) / size
    note(f"{what}: {took:.2f} s, {sent:.2f} copies")
    equal(terms(cluster), terms_before, what)
    expect(sent < copies + 0.5, f"{what}: {sent:.2f} copies were sent, not {copies}")


@case("a 16 MiB value crosses each slow link once, from any node, with no election")
def large_value():
    with started() as cluster:
        replicas, leader = cluster.status(1)["shards"][0]["replicas"], cluster.leader()
        for node in cluster.all_nodes() if LONG else set(cluster.all_nodes()) - set(replicas):
            value = noise(SIZE)
            with cluster.client(node) as client:
                with crosses_links(cluster, 2 + (node != leader), f"SET at {node}"):
                    client.ok("SET", "large", value)
                with crosses_links(cluster, node != leader, f"GET at {node}"):
                    expect(client.command("GET", "large") == value)


@case("a value in a leaderless keyspace causes no election, and crosses links of 100 Mbit/s once",
      long_only=True)
def large_leaderless_value():
    with started() as cluster:
        cluster.admin(1, "keyspace", "create", "loose", "--engine", "leaderless", "--shards", 1,
                      "--rf", 3, "--level", "quorum", "--number", 1, "--value-size-max", SIZE)
        wait_settled(cluster, may_fail=1, tls=cluster.settings)
        replicas = cluster.status(1)["shards"][1]["replicas"]
        before = terms(cluster)
        with cluster.client(replicas[0]) as client:
            client.ok("SELECT", 1)
            client.ok("SET", "large", noise(SIZE))
        wait_settled(cluster, may_fail=1, tls=cluster.settings)
        equal(terms(cluster), before)
        # Repair has fixed timers of 2 to 5 s, so copies are counted at the unscaled rate.
        cluster.limit(100e6 / 8, DELAY_S)
        for node in cluster.all_nodes():
            with cluster.client(node) as client:
                client.ok("SELECT", 1)
                with crosses_links(cluster, 2 + (node not in replicas), f"SET at {node}"):
                    client.ok("SET", f"large{node}", noise(SIZE))


@case("so does a large function library, which the cluster map's group holds", long_only=True)
def large_library():
    code = ("#!lua name=large\nredis.register_function('one', function() return 1 end)\n--" +
            noise(6 << 20).hex())
    with started() as cluster:
        leader = wait_until(lambda: cluster.status(1)["map_group"]["leader"], 30, "a leader")
        with cluster.client(leader) as client, crosses_links(cluster, 2, "LOAD", len(code)):
            equal(client.command("FUNCTION", "LOAD", code), b"large")


@case("any node changes the cluster map while large writes are still on the links", long_only=True)
def map_overtakes():
    with started() as cluster, contextlib.ExitStack() as stack:
        cluster.limit(400_000)
        before = terms(cluster)
        for node in cluster.all_nodes():
            client = stack.enter_context(cluster.client(node))
            client.send(encode("SET", "large", noise(SIZE)))
        wait_until(lambda: cluster.bytes_sent() > 4 * SIZE, 30, "the writes are queued")
        for node in cluster.all_nodes():
            cluster.admin(node, "keyspace", "alter", "default", "--quota", f"{node}0G")
            wait_until(lambda: len({cluster.status(other)["map_version"]
                                    for other in cluster.all_nodes()}) == 1, 20, "all have the map")
        equal(terms(cluster), before)


if __name__ == "__main__":
    main()

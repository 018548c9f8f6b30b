#!/usr/bin/python3
# takes: 5 s
"""Followers replace a leader whose process has exited, without waiting for an election timeout.

Only node 1 has ordinary timeouts, so it leads every shard at first. The others would wait for ten
minutes: if one of them leads, it has acted on evidence of an exit.
"""
import re
import signal

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, equal, expect, http_get, main, wait_until
from helpers.peer_proxy import Proxy
from helpers.tls_harness import Authority, TlsServe, context

SHARDS = 4
OPTIONS = ["--shards", SHARDS, "--prefer-leader-ms", 0]
PATIENT = {"election_min_ms": 599000, "election_max_ms": 600000}
LIMIT_S = 30
KEYS = [f"key{number}" for number in range(20)]


class Proxied(Serve):
    """The other nodes reach node 1 through a proxy."""

    def proxy_port(self):
        return self.peer(1) + 1

    def cluster(self):
        return super().cluster().replace(f":{self.peer(1)}", f":{self.proxy_port()}")


def start(cluster, **first):
    cluster.start(1, **first)
    for node in cluster.all_nodes()[1:]:
        cluster.start(node, **PATIENT)
    cluster.wait_ready()


def leaders(cluster, node):
    return {shard["leader"] for shard in cluster.status(node)["shards"]}


def elections(cluster):
    """Those that nodes 2 and 3 have stood for."""
    pages = [http_get(cluster.http(node), "/metrics")[2].decode() for node in (2, 3)]
    return sum(int(re.search(r"^quorate_elections_total (\d+)", page, re.M)[1]) for page in pages)


def count_all(connection, wanted):
    with connection:
        equal([connection.command("INCR", key) for key in KEYS], [wanted] * len(KEYS))


def wait_until_replaced(cluster):
    wait_until(lambda: not leaders(cluster, 2) & {0, None, 1}, LIMIT_S, "survivors lead all shards")


@case("a proxy that restarts deposes no leader; kill -9 does, and the writes go on")
def proxy_and_kill():
    with Proxied(3, OPTIONS) as cluster:
        proxy = Proxy(cluster.proxy_port(), cluster.peer(1))
        start(cluster, advertise=f"127.0.0.1:{cluster.proxy_port()}")
        count_all(Resp(cluster.resp(2)), 1)

        def refusals():
            return [cluster.processes[node].stderr().count("event=peer_unreachable peer=1 ")
                    for node in (2, 3)]
        before = refusals()
        proxy.close()
        wait_until(lambda: all(now > then for now, then in zip(refusals(), before)), LIMIT_S,
                   "both followers are refused")
        proxy = Proxy(cluster.proxy_port(), cluster.peer(1))
        count_all(Resp(cluster.resp(2)), 2)
        wait_until(lambda: leaders(cluster, 2) == {1}, LIMIT_S, "node 1 still leads")

        cluster.processes[1].stop(signal.SIGKILL)
        proxy.close()
        wait_until_replaced(cluster)
        count_all(Resp(cluster.resp(2)), 3)


@case("a stopping leader hands over in one election, also where followers cannot see its exit")
def hand_over():
    with Proxied(3, OPTIONS) as cluster:
        proxy = Proxy(cluster.proxy_port(), cluster.peer(1))
        start(cluster, advertise=f"127.0.0.1:{cluster.proxy_port()}")
        count_all(Resp(cluster.resp(2)), 1)
        before = elections(cluster)
        equal(cluster.processes[1].stop(), 0)
        wait_until_replaced(cluster)
        count_all(Resp(cluster.resp(2)), 2)
        held = elections(cluster) - before
        expect(held <= SHARDS + 1, f"{held} elections for {SHARDS} shards and the cluster map")
        proxy.close()


@case("a leader that restarts is replaced although no connection was refused")
def restart():
    with Proxied(3, OPTIONS) as cluster:
        proxy = Proxy(cluster.proxy_port(), cluster.peer(1))
        advertise = f"127.0.0.1:{cluster.proxy_port()}"
        start(cluster, advertise=advertise)
        count_all(Resp(cluster.resp(2)), 1)
        cluster.processes[1].stop(signal.SIGKILL)
        cluster.start(1, advertise=advertise, **PATIENT)
        wait_until_replaced(cluster)
        count_all(Resp(cluster.resp(2)), 2)
        proxy.close()


@case("five replicas over TLS, with lease reads, replace a killed leader", long_only=True)
def five_with_tls():
    authority = Authority()
    options = [*OPTIONS, *authority.flags(), "--replication", 5, "--lease-reads"]
    with TlsServe(5, context(authority.ca), options) as cluster:
        start(cluster)
        count_all(cluster.client(2), 1)
        cluster.processes[1].stop(signal.SIGKILL)
        wait_until_replaced(cluster)
        count_all(cluster.client(2), 2)


@case("the cells of a killed process are all replaced", long_only=True)
def cells():
    with Serve(3, [*OPTIONS, "--cells", 2]) as cluster:
        start(cluster)
        count_all(Resp(cluster.resp(2)), 1)
        cluster.processes[1].stop(signal.SIGKILL)
        count_all(Resp(cluster.resp(2)), 2)


main()

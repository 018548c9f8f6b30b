#!/usr/bin/env python3
# takes: 20 s
# time limit: 1200 s
"""A reply that exceeds a frame between nodes comes through every node that has the memory."""
import concurrent.futures
import random

import e2e_path  # noqa: F401
from harness import Error, Resp, Serve, case, contains, encode, equal, expect, main, note, settled
from helpers import released

LIMIT_S = 120
ITEMS = [random.Random(i).randbytes(1024) * 1024 for i in range(45)]
READ = ("LRANGE", "list", 0, -1)
ONE_REPLICA = ["--shards", 1, "--replication", 1, "--request-timeout-ms", 20000]

cluster = Serve(3, ONE_REPLICA)


def fill(server):
    settled(server.resp(1), "DBSIZE")
    with Resp(server.resp(1), LIMIT_S) as client:
        for item in ITEMS:
            client.ok("RPUSH", "list", item)


def read(server, node, words=READ):
    settled(server.resp(node), "DBSIZE")
    with Resp(server.resp(node), LIMIT_S) as client:
        return client.command(*words)


def expect_items(reply):
    expect(reply == ITEMS, str(reply) if isinstance(reply, Error) else "the items differ")


@case("45 MiB come through every node, in their place in a pipeline")
def pipelined():
    cluster.start_all()
    fill(cluster)
    for node in cluster.all_nodes():
        with Resp(cluster.resp(node), LIMIT_S) as client:
            client.send(encode(*READ) + encode("RPUSH", "list", "x") + encode("RPOP", "list"))
            expect_items(client.read())
            equal([client.read(), client.read()], [len(ITEMS) + 1, b"x"])


@case("a node with too little memory answers TOOBIG, and serves a smaller range")
def small_node():
    cluster.processes[3].stop()
    cluster.start(3, memory="80M")
    cluster.wait_ready()
    contains(str(read(cluster, 3))[:200], "TOOBIG")
    expect(read(cluster, 3, ("LRANGE", "list", 0, 1)) == ITEMS[:2])


@case("a leader with a small budget serves many such reads at once, within that budget")
def concurrent_reads():
    cluster.processes[1].stop()
    cluster.start(1, memory="256M")
    cluster.wait_ready()
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda _: expect_items(read(cluster, 2)), range(6)))
    with open(f"/proc/{cluster.processes[1].pid}/status") as status:
        peak_mib = int(status.read().split("VmHWM:")[1].split()[0]) // 1024
    note(f"the leader's peak: {peak_mib} MiB")
    expect(peak_mib <= 256)


@case("the previous release and this one send each other such replies")
def upgrade():
    with released.Mixed(3, ONE_REPLICA) as mixed:
        mixed.start_all_released()
        fill(mixed)
        mixed.upgrade(2)
        expect_items(read(mixed, 2))
        mixed.upgrade(1)
        expect_items(read(mixed, 3))


if __name__ == "__main__":
    main()

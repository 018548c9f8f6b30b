#!/usr/bin/python3
"""Nodes that join a running cluster, with real processes, move, and lose their disks."""
# time limit: 300 s
import json
import time

import e2e_path  # noqa: F401
from harness import (Serve, case, contains, equal, expect, http_get, main, settled, wait_until)

LIMIT_S = 30


class Growing(Serve):
    """Three nodes that form a cluster, and places for more."""

    def __init__(self, extra=1):
        super().__init__(3 + extra)

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in (1, 2, 3))

    def start_three(self):
        for node in (1, 2, 3):
            self.start(node)
        self.wait_ready((1, 2, 3))

    def peer_address(self, node):
        return f"127.0.0.1:{self.peer(node)}"

    def join(self, node, through=(1,), **changes):
        contacts = ",".join(self.peer_address(member) for member in through)
        return self.start(node, cluster=None, join=contacts, **changes)

    def members(self, node):
        return {int(entry["id"].split("-")[-1]): entry["address"] if "address" in entry else entry
                for entry in self.status(node)["nodes"]}

    def wait_members(self, asked, count):
        for node in asked:
            wait_until(lambda node=node: len(self.status(node)["nodes"]) == count, LIMIT_S,
                       f"node {node} knows {count} members")


def readyz(cluster, node):
    code, _, body = http_get(cluster.http(node), "/readyz")
    return code, body.decode() if isinstance(body, bytes) else body


@case("a fourth node joins three, is seen by all, serves, and needs no flag after kill -9")
def join_and_restart():
    with Growing() as cluster:
        cluster.start_three()
        equal(settled(cluster.resp(1), "SET", "key", "before"), "OK")
        cluster.join(4, through=(2, 1))
        cluster.wait_members((1, 2, 3, 4), 4)
        cluster.wait_ready((4,))
        equal(settled(cluster.resp(4), "GET", "key"), b"before")
        equal(settled(cluster.resp(4), "SET", "key", "after"), "OK")
        cluster.processes[4].kill()
        cluster.start(4, cluster=None)
        cluster.wait_ready((4,))
        equal(len(cluster.status(4)["nodes"]), 4)
        equal(settled(cluster.resp(4), "GET", "key"), b"after")
        equal(settled(cluster.resp(3), "GET", "key"), b"after")


@case("a node may wait for the cluster that it is to join, and says so")
def joins_later():
    with Growing() as cluster:
        process = cluster.join(4, through=(1, 2, 3))
        wait_until(lambda: "waiting to be let into the cluster of" in readyz(cluster, 4)[1],
                   LIMIT_S, "node 4 says what it waits for")
        expect(readyz(cluster, 4)[0] == 503)
        cluster.start_three()
        cluster.wait_members((1, 4), 4)
        cluster.wait_ready((4,))
        contains(process.stderr(), "event=invited")


@case("a node that moves to another address with its disk stays the same node")
def moves():
    with Growing(extra=2) as cluster:
        cluster.start_three()
        cluster.join(4)
        cluster.wait_members((1, 2, 3, 4), 4)
        cluster.wait_ready((4,))
        cluster.processes[4].kill()
        cluster.start(4, cluster=None, peer=cluster.peer_address(5))
        wait_until(lambda: cluster.peer_address(5) in json.dumps(cluster.status(1)), LIMIT_S,
                   "node 1 knows the new address")
        cluster.wait_ready((4,))
        equal(len(cluster.status(1)["nodes"]), 4)


@case("a member's disk under another member's address is refused with a sentence")
def other_disk():
    with Growing() as cluster:
        cluster.start_three()
        cluster.processes[3].kill()
        cluster.processes[2].kill()
        process = cluster.start(3, name="wrong", data_dir=cluster.data_directory(2))
        equal(process.wait(), 1)
        contains(process.stderr(), "the data directory belongs to another member")


@case("a listed node whose disk is gone comes back as a new node")
def lost_disk():
    with Growing() as cluster:
        cluster.start_three()
        equal(settled(cluster.resp(1), "SET", "key", "value"), "OK")
        cluster.processes[3].kill()
        time.sleep(6)  # Those who were heard a moment ago are not replaced.
        cluster.start(3, data_dir=cluster.data_directory(4))
        wait_until(lambda: 4 in cluster.members(1), LIMIT_S, "it has a new number")
        cluster.wait_ready((3,))
        equal(settled(cluster.resp(3), "GET", "key"), b"value")
        contains(cluster.processes[3].stderr(), "event=rejoining")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""A replacement never lowers fault tolerance, and ends in spite of a second failure."""
# time limit: 900 s
# takes: 25 s
import json
import re
import shutil

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Process, Resp, Serve, case, contains, equal, expect, http_get,
                     main, run, settled, wait_until)

REPEATS = 20 if LONG else 1
FOUNDERS = (1, 2, 3)


class Cluster(Serve):
    """Three founders; places 4 and 5 are for replacements."""

    def __init__(self, *options):
        super().__init__(5, options=options)
        for node in FOUNDERS:
            self.start(node)
        self.wait_ready(FOUNDERS)

    def address(self, node):
        return f"127.0.0.1:{self.peer(node)}"

    def cluster(self):
        return ",".join(self.address(node) for node in FOUNDERS)

    def quorate(self, *words):
        code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(2)}"], limit_s=60)
        equal(code, 0, f"{words}: {out} {err}")
        return out

    def await_invite(self, place):
        command = self.command(place, cluster=None) + ["--await-invite"]
        self.processes[place] = Process(command, self.directory, f"node{place}")

    def replace(self, number, place, *flags):
        self.await_invite(place)
        return self.quorate("member", "replace", str(number), self.address(place), *flags)

    def document(self):
        return json.loads(http_get(self.http(2), "/v1/cluster")[-1])

    def wait_for_members(self, numbers):
        """They are the only members, and every group is at rest on all of them."""
        def is_there():
            document = self.document()
            return ([node["number"] for node in document["nodes"]] == numbers and
                    all(sorted(group["replicas"]) == numbers
                        for group in [document["map_group"], *document["shards"]]))
        wait_until(is_there, 60, f"every group is on nodes {numbers}")

    def expect_three_replicas_throughout(self):
        moves = re.findall(r"shard \d+ has moved from nodes [\d, ]+ to ([\d, ]+)",
                           self.processes[2].stderr())
        expect(moves, "the log names the moves")
        equal([move for move in moves if move.count(",") != 2], [], "groups that have shrunk")


@case("the cluster map and a keyspace on all nodes keep three voters through replace and rejoin")
def three_voters():
    with Cluster() as cluster:
        cluster.quorate("keyspace", "create", "everywhere", "--rf", "all", "--shards", "1")
        contains(cluster.replace(3, 4), "the cluster map: 3 of 3 voters live now, 3 of 3 after")
        cluster.wait_for_members([1, 2, 4])
        cluster.expect_three_replicas_throughout()
        cluster.processes[1].kill()
        shutil.rmtree(cluster.data_directory(1))
        cluster.start(1)
        cluster.wait_for_members([2, 4, 5])
        cluster.expect_three_replicas_throughout()


@case("a replacement right after another node has died leaves the cluster map with a leader")
def dead_bystander():
    for _ in range(REPEATS):
        with Cluster() as cluster:
            cluster.processes[1].kill()
            equal(settled(cluster.resp(2), "SET", "key", "value"), "OK")
            cluster.replace(3, 4, "--force", "--wait-s", "30")
            equal(sorted(cluster.document()["map_group"]["replicas"]), [1, 2, 4])
            cluster.quorate("keyspace", "alter", "default", "--floor", "linearizable")
            cluster.expect_three_replicas_throughout()


@case("a replacement that dies is replaced in turn, also with a leaderless keyspace")
def second_replacement():
    for _ in range(REPEATS):
        with Cluster("--dead-after-ms", "1500") as cluster:
            cluster.quorate("keyspace", "create", "carts", "--engine", "leaderless",
                            "--number", "1")
            with Resp(cluster.resp(2)) as client:
                client.ok("SELECT", "1")
                wait_until(lambda client=client: client.command("SET", "key", "value") == "OK", 20,
                           "the new keyspace takes a write")
            cluster.processes[3].kill()
            cluster.replace(3, 4, "--no-wait")
            wait_until(lambda cluster=cluster: any(
                4 in shard["target"] for shard in cluster.document()["shards"]
                if shard["keyspace"] == "carts"), 30, "shards begin to move")
            cluster.processes[4].kill()
            cluster.replace(4, 5, "--wait-s", "40")
            cluster.wait_for_members([1, 2, 5])
            cluster.wait_ready([5])
            with Resp(cluster.resp(5)) as client:
                client.ok("SELECT", "1")
                equal(client.command("GET", "key"), b"value")
            cluster.expect_three_replicas_throughout()


@case("a replacement that dies is cancelled, and the old node stays")
def cancel():
    for _ in range(REPEATS):
        with Cluster("--dead-after-ms", "1500", "--shards", "64", "--moves-max", "1") as cluster:
            cluster.replace(3, 4, "--no-wait")
            cluster.processes[4].kill()
            contains(cluster.quorate("member", "drain", "3", "--undo"), "is normal again")
            cluster.quorate("member", "remove", "4", "--wait-s", "40")
            cluster.wait_for_members([1, 2, 3])


@case("adding the address of a member that has lost its disk fails, and names the repair")
def add_instead_of_replace():
    with Cluster("--shards", "1") as cluster:
        cluster.processes[3].kill()
        shutil.rmtree(cluster.data_directory(3))
        cluster.await_invite(3)
        wait_until(lambda: not cluster.document()["nodes"][2]["alive"], 30, "node 3 is missed")
        for node, wanted in (1, 200), (2, 200), (3, 409):
            equal(http_get(cluster.http(2), "/v1/cluster/nodes", "POST",
                           {"Content-Type": "application/json"},
                           json.dumps({"address": cluster.address(node)}), 30)[0], wanted)
        code, out, err = run([QUORATE, "member", "add", cluster.address(3),
                              "--http", f"127.0.0.1:{cluster.http(2)}"])
        equal((code, out), (1, ""), err)
        contains(err, f"quorate member replace 3 {cluster.address(3)}")
        cluster.quorate("member", "replace", "3", cluster.address(3))
        cluster.wait_for_members([1, 2, 4])


main()

#!/usr/bin/python3
# takes: 80 s
# time limit: 600 s
"""Removals of nodes with leaderless data: the last replica, handovers, and restarts."""
import concurrent.futures
import json
import re
import time
import urllib.request

from view_cluster import SETTLE_S, Client, Partitioned, Sharded, host_of

from harness import QUORATE, Serve, case, contains, equal, expect, http_get, main, run, wait_until
from helpers import released

# Longer than both profiles wait for a silent node, and than MEMBER_PROBE_VALID_MS.
SILENCE_S = 4.5


def filled(cluster):
    cluster.form()
    client = Client(cluster)
    keys = client.fill(1, 20)
    for node in cluster.first:
        client.read_back(node, keys)
    return client, keys


def native_address(cluster, node):
    return f"{host_of(node)}:{cluster.port + 1}"


def tool(cluster, node, *words):
    return run([QUORATE, *words, "--http", native_address(cluster, node)])[1]


def set_aside(cluster, node):
    return sorted((cluster.directory / f"data{node}").glob("removed-*"))


def wait_until_idle(cluster, node):
    wait_until(lambda: "waiting to be invited" in cluster.native(node, "/status")["waiting_for"],
               SETTLE_S, f"node {node} is idle")


def wait_until_handed_over(cluster, node):
    wait_until(lambda: "event=writes_handed_over" in cluster.processes[node].stderr(), SETTLE_S,
               f"node {node} hands its writes over")
    equal(set_aside(cluster, node), [])


def stop_during_removal(cluster):
    """Node 5 is alone in its partition, and stops while its removal waits for node 4."""
    def is_resharding():
        return any(each.get("reshard") for each in cluster.native(5, "/status")["keyspaces"])
    cluster.kill(4)
    pool = concurrent.futures.ThreadPoolExecutor(1)
    removal = pool.submit(cluster.remove, 1, 5)
    pool.shutdown(wait=False)
    wait_until(is_resharding, SETTLE_S, "node 5 knows of the reshard")
    time.sleep(0.5)  # For its answer to node 1.
    cluster.kill(5)
    return removal


@case("partitioned: a node that restarts during its removal still hands over its partition")
def restarts_during_removal():
    with Partitioned(range(1, 6), 2) as cluster:
        client, keys = filled(cluster)
        stop_during_removal(cluster)
        time.sleep(SILENCE_S)
        cluster.start(4)
        cluster.start(5)
        cluster.wait_until_stable(range(1, 5))
        client.read_back(1, keys)
        wait_until_idle(cluster, 5)
        equal(set_aside(cluster, 5), [])


@case("partitioned: a repeated removal of a node that died during the first loses no key",
      long_only=True)
def second_removal():
    with Partitioned(range(1, 6), 2) as cluster:
        _, keys = filled(cluster)
        removal = stop_during_removal(cluster)
        cluster.start(4)
        status, answer = removal.result()
        equal(status, 503)
        contains(answer["error"], cluster.address(5))
        equal(cluster.remove(2, 5), (200, {"msg": "success", "number_of_partitions": 2}))
        Client(cluster).read_back(1, keys)


@case("partitioned: the voter of two returns after both were removed, and hands its write over")
def returns_to_removed_survivor():
    with Partitioned((1, 2), 2) as cluster:
        _, keys = filled(cluster)
        cluster.kill(2)
        Client(cluster).ask(1, "PUT", "lone", value="lone")
        cluster.kill(1)
        cluster.start(2)
        wait_until(lambda: cluster.remove(2, 1)[0] == 200, SETTLE_S, "node 1 is removed")
        contains(cluster.processes[2].stderr(), "event=goes_on_alone")
        cluster.start(3)
        wait_until(lambda: cluster.add(2, 3)[0] == 200, SETTLE_S, "node 3 is added")
        equal(cluster.remove(3, 2)[0], 200)
        wait_until_idle(cluster, 2)
        cluster.start(1)
        wait_until_handed_over(cluster, 1)
        Client(cluster).read_back(3, [*keys, "lone"])
        for node in (1, 2):
            wait_until_idle(cluster, node)
        for node in (1, 2):
            equal(cluster.add(3, node)[0], 200)


@case("partitioned: a partition of one node has K copies, which no answer shows")
def short_partition():
    with Partitioned((1, 2), 2) as cluster:
        client, keys = filled(cluster)
        cluster.start(3)
        wait_until(lambda: cluster.add(1, 3)[0] == 200, SETTLE_S, "node 3 is added")
        groups = client.read_back(1, keys)
        equal(cluster.groups(1), {0: [1, 2], 1: [3]})
        equal(cluster.key_count(1), cluster.key_count(2))
        equal(cluster.key_count(1) + cluster.key_count(3), len(keys))
        cluster.kill(3)
        for node in (1, 2):
            equal(cluster.key(node, "GET", next(key for key in keys if groups[key] == 1), None)[0],
                  503)
        equal(cluster.remove(1, 3), (200, {"msg": "success", "number_of_partitions": 1}))
        client.read_back(2, keys)


@case("partitioned: a short partition of the previous release gets K copies once finalized")
def short_partition_after_upgrade():
    with Partitioned((1, 2, 3), 2) as cluster:
        cluster.form(released.program())
        client = Client(cluster)
        keys = client.fill(1, 20)
        for node in cluster.first:
            cluster.processes[node].stop()
            cluster.start(node)
            cluster.wait_until_stable(cluster.first)
            client.fill(node, 20)
            for other in cluster.first:
                client.read_back(other, keys)

        def copies():
            return {len(shard["replicas"]) for shard in cluster.native(1, "/v1/cluster")["shards"]
                    if shard["keyspace"] == "partitioned"}
        equal(copies(), {1, 2})
        wait_until(lambda: "at version 8" in tool(cluster, 1, "upgrade", "finalize"), SETTLE_S,
                   "the upgrade is finalized")
        wait_until(lambda: copies() == {2}, SETTLE_S, "each partition has two replicas")
        equal(cluster.groups(1), {0: [1, 2], 1: [3]})
        cluster.kill(3)
        equal(cluster.remove(1, 3), (200, {"msg": "success", "number_of_partitions": 1}))
        client.read_back(2, keys)


@case("partitioned: a node removed while dead returns its keys, and undoes no later write")
def keys_come_back():
    with Partitioned(range(1, 4), 1) as cluster:
        _, keys = filled(cluster)
        rewritten, deleted, *_ = (key for key in keys if keys[key] == 2)
        cluster.kill(3)
        equal(cluster.remove(1, 3)[0], 200)
        client = Client(cluster)
        for key in (rewritten, deleted):
            client.ask(1, "PUT", key, value="newer")
        client.ask(1, "DELETE", deleted)
        cluster.start(3)
        wait_until_handed_over(cluster, 3)
        wait_until_idle(cluster, 3)
        client.read_back(2, set(keys) - {rewritten, deleted})
        equal(client.ask(2, "GET", rewritten)[1]["value"], "newer")
        equal(client.ask(2, "GET", deleted)[0], 404)


@case("partitioned: writes that come too late are reported, and the manual's steps merge them")
def late_writes():
    with Partitioned(range(1, 4), 1) as cluster:
        _, keys = filled(cluster)
        cluster.kill(1, 2, 3)
        for node in (1, 2):
            cluster.start(node, flags=("--removed-wait-ms", "0"))
        wait_until(lambda: cluster.remove(1, 3)[0] == 200, SETTLE_S, "node 3 is removed")
        cluster.start(3)
        wait_until_idle(cluster, 3)
        (aside,) = set_aside(cluster, 3)
        for node in (1, 3):
            wait_until(lambda n=node: str(aside) in tool(cluster, n, "status"), SETTLE_S,
                       f"status at node {node} names the file")
            contains(tool(cluster, node, "doctor"), str(aside))
        client = Client(cluster)
        equal(client.ask(1, "GET", next(key for key in keys if keys[key] == 2))[0], 404)

        aside.rename(cluster.directory / "data2" / f"{aside.name}.merge")
        cluster.kill(2)
        cluster.start(2)
        wait_until_handed_over(cluster, 2)
        client.read_back(1, keys)
        wait_until(lambda: cluster.native(3, "/status")["set_aside"] == [], SETTLE_S,
                   "the report ends")


def return_empty_before_rebuild(cluster):
    """The removed node 2 is still in the map, because the keyspace `default` has lost its majority.
    It restarts empty, but the rebuild of the map waits for node 3."""
    cluster.kill(2)
    equal(cluster.remove(1, 2)[0], 200)
    cluster.start(3)
    wait_until(lambda: cluster.add(1, 3)[0] in (200, 201), SETTLE_S, "node 3 is added")
    wait_until(lambda: states_at(cluster, 3) == ["normal"], SETTLE_S, "node 3 has joined")
    cluster.kill(3)
    cluster.start(2, is_empty=True)


def states_at(cluster, node):
    """The states of the members that have this node's address."""
    return [each["state"] for each in cluster.native(1, "/v1/cluster")["nodes"]
            if cluster.node_at(each["address"]) == node]


@case("sharded: a deleted node leaves although its successor joins before the map is rebuilt")
def successor_joins_first():
    with Sharded((1, 2), 1) as cluster:
        client, keys = filled(cluster)
        return_empty_before_rebuild(cluster)
        wait_until(lambda: states_at(cluster, 2) == ["removing", "normal"], SETTLE_S,
                   "the empty node has joined")
        time.sleep(SILENCE_S)  # Its answers as an empty node expire.
        cluster.start(3)
        cluster.wait_until_stable((1, 2, 3))
        client.read_back(1, keys)


@case("partitioned: a removed node that the map still lists does not rejoin when it restarts empty")
def removed_node_needs_invitation():
    with Partitioned((1, 2), 3) as cluster:
        client, keys = filled(cluster)
        return_empty_before_rebuild(cluster)
        time.sleep(SILENCE_S)
        equal(states_at(cluster, 2), ["removing"])
        cluster.start(3)
        cluster.wait_until_stable((1, 3))
        equal(cluster.add(1, 2)[0], 200)
        client.read_back(2, keys)


@case("sharded: the last complete replica is not evicted for an empty node")
def empty_node_is_no_replica():
    with Sharded(range(1, 5), 2) as cluster:
        client, keys = filled(cluster)
        cluster.start(5)
        cluster.wait_until_stable(range(1, 6))
        cluster.kill(3, 4)
        cluster.start(3, is_empty=True)
        time.sleep(SILENCE_S)
        wait_until(lambda: cluster.view(1) == [1, 2, 3, 5], SETTLE_S, "the empty node is listed")
        for status, answer in (cluster.reshard(1, 1), cluster.add_member(1, 2, 5)):
            equal(status, 503)
            contains(answer["error"], cluster.address(4))
        cluster.start(4)
        client.read_back(3, keys)


@case("sharded: a silent replica is evicted only if it is in the way, and returns its writes",
      long_only=True)
def eviction():
    with Sharded(range(1, 7), 2) as cluster:
        client, keys = filled(cluster)
        key = next(key for key in keys if keys[key] == 2)
        client.ask(4, "DELETE", key)
        equal(client.ask(6, "GET", key)[0], 404)
        cluster.kill(4, 5)
        client.ask(6, "PUT", key, value=key)
        cluster.kill(6)
        cluster.start(4)
        cluster.start(5)
        wait_until(lambda: cluster.view(1) == [1, 2, 3, 4, 5], SETTLE_S, "only node 6 is silent")
        equal(cluster.reshard(1, 2)[0], 200)
        equal(cluster.groups(1), {1: [1, 2, 3], 2: [4, 5, 6]})
        equal(cluster.reshard(1, 1)[0], 200)
        equal(cluster.groups(1), {1: [1, 2, 3, 4, 5]})
        cluster.start(6)
        cluster.wait_until_stable(range(1, 7))
        wait_until_handed_over(cluster, 6)
        Client(cluster).read_back(1, keys)


def send(port, method, path, body):
    """Repeats a native request until it succeeds."""
    def attempt():
        request = urllib.request.Request(f"http://127.0.0.1:{port}/v1/{path}", method=method,
                                         data=json.dumps(body).encode(),
                                         headers={"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=SETTLE_S):
            return True
    wait_until(attempt, SETTLE_S, f"{method} {path} succeeds")


@case("native: a node that returns during its removal hands over what it had to drop")
def native_return():
    with Serve(4, options=["--resume-alone", "--dead-after-ms", "2000"]) as cluster:
        cluster.start_all()
        for name, rf, shards in (("single", 1, 8), ("carts", 2, 1)):
            send(cluster.http(1), "POST", "cluster/keyspaces",
                 {"name": name, "engine": "leaderless", "rf": rf, "shards": shards})
        for key in range(40):
            send(cluster.http(1), "PUT", f"single/{key}", key)
        send(cluster.http(1), "PUT", "carts/shared?level=all", 1)
        leaver, other = next(shard["replicas"] for shard in cluster.status(1)["shards"]
                             if shard["keyspace"] == "carts")
        port = cluster.http(other)
        cluster.processes[other].kill()
        send(cluster.http(leaver), "PUT", "carts/unique?level=one", 2)
        cluster.processes[leaver].kill()
        cluster.start(other)
        send(port, "POST", f"cluster/nodes/{leaver}/remove", {})
        wait_until(lambda: any("lost_origin" in p.stderr() for p in cluster.processes.values()),
                   SETTLE_S, "the shard goes on without the node")
        # This change follows the one that drops the replica.
        send(port, "POST", "cluster/keyspaces", {"name": "later", "shards": 1})

        returned = cluster.start(leaver)
        wait_until(lambda: not returned.is_running(), 2 * SETTLE_S, "the removal ends")
        contains(returned.stderr(), "has left the cluster")
        for key in range(40):
            wait_until(lambda k=key: http_get(port, f"/v1/single/{k}")[2] == b"%d" % k, SETTLE_S,
                       f"key {key} was handed over")
        equal(sorted(cluster.data_directory(leaver).glob("removed*")), [])
        equal(http_get(port, "/v1/carts/unique?level=all")[2], b"2")


def expect_founders_to_stay_idle(cluster, seat):
    client, keys = filled(cluster)
    for node in (3, 4):
        cluster.start(node)
        wait_until(lambda n=node: seat(n)[0] == 200, SETTLE_S, f"node {node} is added")
    for node in (1, 2):
        equal(cluster.remove(3, node)[0], 200)
        wait_until_idle(cluster, node)
        equal(set_aside(cluster, node), [])
    cluster.kill(1, 2)
    for node in (1, 2):
        cluster.start(node)
    for node in (1, 2):
        wait_until_idle(cluster, node)
    expect(cluster.key(1, "PUT", "late", None, value="late")[0] >= 400, "an idle node took a write")
    expect(cluster.add(3, 1)[0] in (200, 201), "node 1 is added again")
    client.read_back(1, keys)


@case("partitioned: removed founders stay idle after a restart, and can be added again")
def partitioned_founders():
    with Partitioned((1, 2), 2) as cluster:
        expect_founders_to_stay_idle(cluster, lambda node: cluster.add(1, node))


@case("sharded: deleted founders stay idle after a restart, and can be added again", long_only=True)
def sharded_founders():
    with Sharded((1, 2), 1) as cluster:
        expect_founders_to_stay_idle(cluster, lambda node: cluster.add_member(1, 1, node))


def replace_all_members(cluster, seat):
    """Nodes 4 and 5 take over while node 3 is down. Returns a key that they have overwritten."""
    client, keys = filled(cluster)
    cluster.kill(3)
    wait_until(lambda: cluster.remove(1, 3)[0] == 200, SETTLE_S, "node 3 is removed")
    for node in (4, 5):
        cluster.start(node)
        wait_until(lambda n=node: seat(n)[0] == 200, SETTLE_S, f"node {node} is added")
    for node in (1, 2):
        equal(cluster.remove(4, node)[0], 200)
        wait_until_idle(cluster, node)
    cluster.wait_until_stable((4, 5))
    key = next(iter(keys))
    client.ask(4, "PUT", key, value="new")
    return key


def expect_referral(cluster, seat):
    key = replace_all_members(cluster, seat)
    cluster.kill(4, 5)
    cluster.start(3)
    wait_until(lambda: re.search(r"has gone on at 127\.0\.0\.[56]:",
                                 cluster.native(3, "/status")["waiting_for"]),
               SETTLE_S, "node 3 names a later member")
    for node in (4, 5):
        cluster.start(node)
    wait_until_handed_over(cluster, 3)
    expect("map_rebuilt" not in cluster.processes[3].stderr(), "node 3 has rebuilt the map")
    for node in (1, 2):
        wait_until_idle(cluster, node)
    equal(Client(cluster).ask(5, "GET", key)[1]["value"], "new")


@case("partitioned: removed nodes refer a returning node to the cluster, and it rebuilds no map")
def partitioned_referral():
    with Partitioned(range(1, 4), 3) as cluster:
        expect_referral(cluster, lambda node: cluster.add(1, node))


@case("sharded: deleted nodes refer a returning node to the cluster, and it rebuilds no map",
      long_only=True)
def sharded_referral():
    with Sharded(range(1, 4), 1) as cluster:
        expect_referral(cluster, lambda node: cluster.add_member(1, 1, node))


@case("partitioned: emptied nodes allow a rebuild, and the two maps are reported as a split brain")
def diverged_maps():
    def states(node):
        return [each["state"] for each in cluster.native(node, "/status")["foreign_clusters"]]
    with Partitioned(range(1, 4), 3) as cluster:
        key = replace_all_members(cluster, lambda node: cluster.add(1, node))
        cluster.kill(1, 2)
        cluster.start(3)
        for node in (1, 2):
            cluster.start(node, is_empty=True)
        cluster.wait_until_stable(range(1, 4))

        status, answer = cluster.add(3, 4)
        equal(status, 503)
        contains(answer["error"], "split brain")
        for node in range(1, 6):
            wait_until(lambda n=node: states(n) == ["diverged"], SETTLE_S,
                       f"node {node} reports the other side")
            contains(cluster.processes[node].stderr(), "event=split_brain ")
        contains(tool(cluster, 5, "status"), "split brain")
        contains(tool(cluster, 5, "doctor"), "another cluster map")
        cluster_id = cluster.native(5, "/status")["cluster_id"]
        equal(cluster.http(5, "POST", "/v1/cluster/split-brain/keep",
                           json.dumps({"cluster_id": cluster_id}),
                           {"Content-Type": "application/json"}, cluster.port + 1)[0], 409)
        equal(Client(cluster).ask(3, "GET", key)[1]["value"], key)

        cluster.kill(1, 2, 3)
        cluster.start(3, is_empty=True)
        for node in (4, 5):
            wait_until(lambda n=node: states(n) == [], SETTLE_S, f"the report of node {node} ends")
        equal(cluster.add(4, 3)[0], 200)
        equal(Client(cluster).ask(3, "GET", key)[1]["value"], "new")


if __name__ == "__main__":
    main()

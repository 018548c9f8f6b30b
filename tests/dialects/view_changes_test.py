#!/usr/bin/python3
# takes: 50 s
"""View changes of `sharded` and `partitioned` after failures, and the keys that they move."""
import collections
import concurrent.futures
import time

from view_cluster import SETTLE_S, Client, Partitioned, Sharded

from harness import case, contains, equal, expect, main, note, wait_until

RESHARDED = (200, {"result": "resharded"})
DELETED = (200, {"result": "deleted"})
ADDED = (201, {"result": "added"})
ADDED_TO_SHARD = (200, {"result": "node added to shard"})


def filled(cluster, count=40):
    """Forms the cluster, and writes keys that every replica has."""
    cluster.form()
    client = Client(cluster)
    keys = client.fill(1, count)
    for node in cluster.first:
        client.read_back(node, keys)
    return client, keys


@case("sharded: metadata that names a write lost with its node is served by an idle cluster")
def lost_write():
    with Sharded((1, 2), 1) as cluster:
        client, keys = filled(cluster, 1)
        time.sleep(1)  # The nodes fall silent once everything is stable.
        cluster.kill(1)
        client.ask(2, "PUT", "lost", value="lost")
        cluster.kill(2)
        cluster.start(1)
        cluster.start(2, is_empty=True)
        cluster.wait_until_stable((1, 2))
        for node in (1, 2):
            client.read_back(node, keys)
        equal(client.ask(2, "GET", "lost")[0], 404)
        equal(client.ask(2, "PUT", "lost", value="again")[0], 201)


@case("sharded: a reshard straight after two failures spreads the four live nodes")
def reshard_after_failures():
    with Sharded(range(1, 7), 2) as cluster:
        client, keys = filled(cluster)
        equal(cluster.groups(1), {1: [1, 2, 3], 2: [4, 5, 6]}, "the view is dealt in runs")
        cluster.kill(5, 6)
        equal(cluster.reshard(1, 3)[0], 400)
        equal(cluster.groups(1), {1: [1, 2, 3], 2: [4, 5, 6]}, "after a refusal")
        equal(cluster.reshard(1, 2), RESHARDED)
        equal(cluster.groups(1), {1: [1, 2], 2: [3, 4]})
        equal(cluster.view(1), [1, 2, 3, 4])
        cluster.kill(4)
        client.read_back(1, keys)


@case("sharded: another shard count after failures, but none while a whole shard is down",
      long_only=True)
def other_count():
    with Sharded(range(1, 8), 3) as cluster:
        client, keys = filled(cluster)
        before = cluster.groups(1)
        cluster.kill(*before[3])
        status, answer = cluster.reshard(1, 2)
        equal(status, 503)
        contains(answer["error"], "No replica of shard 3 answers")
        contains(answer["error"], cluster.address(before[3][0]))
        equal(cluster.groups(1), before)
        cluster.start(before[3][0])
        wait_until(lambda: before[3][0] in cluster.view(1), SETTLE_S, "one is back")
        equal(cluster.reshard(1, 2), RESHARDED)
        equal(cluster.groups(1), {1: [1, 3, 5], 2: [2, 4, 6]})
        client.read_back(2, keys)


@case("sharded: two dead nodes of one shard are deleted one by one", long_only=True)
def delete_dead():
    with Sharded(range(1, 7), 2) as cluster:
        client, keys = filled(cluster)
        cluster.kill(5, 6)
        equal(cluster.remove(1, 5), DELETED)
        status, answer = cluster.remove(1, 4)
        equal(status, 503, "the last live replica")
        contains(answer["error"], cluster.address(6))
        equal(cluster.remove(1, 6), DELETED)
        equal(cluster.groups(1), {1: [1, 2, 3], 2: [4]})
        client.read_back(1, keys)


@case("sharded: a deleted node's address is free once its shard has no silent replica",
      long_only=True)
def add_while_leaving():
    with Sharded(range(1, 7), 2) as cluster:
        filled(cluster)
        cluster.kill(5, 6)
        equal(cluster.remove(1, 5), DELETED)
        status, answer = cluster.add(1, 5)
        equal(status, 503)
        contains(answer["error"], "has not left its shard yet")
        contains(answer["error"], cluster.address(6))
        equal(cluster.remove(1, 6), DELETED)
        equal(cluster.add(1, 5), ADDED)


@case("sharded: a shard of two gets a new member while one is dead", long_only=True)
def member_after_failure():
    with Sharded(range(1, 5), 2) as cluster:
        client, keys = filled(cluster)
        cluster.start(5)
        cluster.wait_until_stable(range(1, 6))
        cluster.kill(4)
        equal(cluster.add_member(1, 2, 5), ADDED_TO_SHARD)
        equal(cluster.groups(1), {1: [1, 2], 2: [3, 4, 5]})
        cluster.kill(3)
        client.read_back(5, keys)


@case("sharded: an address where nothing runs is added, and so is a node that was just deleted")
def add_to_view():
    with Sharded(range(1, 4), 1) as cluster:
        client, keys = filled(cluster, 10)
        for node in (8, 9):
            equal(cluster.add(1, node), ADDED)
        equal(cluster.add(1, 9), (200, {"result": "already present"}))
        equal(cluster.remove(1, 9), DELETED)
        equal(cluster.remove(1, 9)[0], 404)
        cluster.start(8)
        cluster.wait_until_stable((1, 2, 3, 8))
        equal(cluster.remove(1, 3), DELETED)
        equal(cluster.view(1), [1, 2, 8])
        equal(cluster.add(1, 3), ADDED)
        equal(cluster.add_member(1, 1, 3), ADDED_TO_SHARD)
        equal(cluster.groups(1), {1: [1, 2, 3]})
        client.read_back(3, keys)


@case("sharded: a member that missed a deletion does not bring the deleted node back",
      long_only=True)
def stays_deleted():
    with Sharded(range(1, 6), 1) as cluster:
        cluster.form()
        cluster.start(6)
        cluster.wait_until_stable(range(1, 7))
        cluster.kill(1)
        equal(cluster.remove(2, 6), DELETED)
        wait_until(lambda: "waiting to be invited" in cluster.processes[6].stderr(), SETTLE_S,
                   "node 6 is idle")
        cluster.kill(2, 3, 4, 5)
        cluster.start(1)
        wait_until(lambda: "map_rebuild_waits" in cluster.processes[1].stderr(), SETTLE_S,
                   "node 1, by its old map, finds node 6 empty")
        for node in (2, 3, 4, 5):
            cluster.start(node)
        cluster.wait_until_stable(range(1, 6))
        time.sleep(3)  # A node that wants to join asks every second.
        cluster.wait_until_stable(range(1, 6))
        equal(cluster.add(1, 6), ADDED)
        cluster.wait_until_stable(range(1, 7))


def filled_with_much(cluster):
    """As `filled`, with so much more data that a new replica takes seconds to get it."""
    for node in cluster.first:
        cluster.start(node, flags=["--background-rate", "16M"])
    cluster.wait_until_stable(cluster.first)
    client = Client(cluster)
    for number in range(80):
        client.ask(1, "PUT", f"large{number}", value="v" * 900_000)
    return client, client.fill(1, 20)


def dies_while_added(cluster, node, add):
    """Kills the node while it is getting the keys of its group. `add` must fail, and say why."""
    def is_target():
        page = cluster.native(1, "/v1/cluster")
        return any(each["number"] in page["shards"][-1]["target"] for each in page["nodes"]
                   if cluster.node_at(each["address"]) == node)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        answer = pool.submit(add)
        wait_until(is_target, SETTLE_S, f"node {node} is a target")
        cluster.kill(node)
        status, body = answer.result()
    equal(status, 503)
    contains(body["error"], "does not answer")
    contains(body["error"], cluster.address(node))


@case("partitioned: a node that dies while it is added holds up no later change")
def partitioned_dies_while_added():
    with Partitioned(range(1, 6), 3) as cluster:
        client, keys = filled_with_much(cluster)
        cluster.start(6)
        cluster.start(7)
        dies_while_added(cluster, 6, lambda: cluster.add(1, 6))
        equal(cluster.groups(1), {0: [1, 2, 3], 1: [4, 5]})
        equal(cluster.add(1, 7)[0], 200)
        equal(cluster.remove(1, 5)[0], 200)
        cluster.start(6)
        wait_until(lambda: cluster.add(1, 6)[0] == 200, SETTLE_S, "node 6 is added")
        equal(cluster.groups(1), {0: [1, 2, 3], 1: [4, 6, 7]})
        client.read_back(6, keys)


@case("sharded: a node that dies while it is added to a shard holds up no later change")
def sharded_dies_while_added():
    with Sharded(range(1, 5), 2) as cluster:
        client, keys = filled_with_much(cluster)
        for node in (5, 6, 7):
            cluster.start(node)
            cluster.wait_until_stable(range(1, node + 1))
        dies_while_added(cluster, 5, lambda: cluster.add_member(1, 2, 5))
        for node in (6, 7):
            equal(cluster.add_member(1, 2, node), ADDED_TO_SHARD)
        status, answer = cluster.remove(1, 4)
        equal(status, 503)
        contains(answer["error"], "delete that one first")
        contains(answer["error"], cluster.address(5))
        equal(cluster.reshard(1, 2), RESHARDED)
        equal([len(nodes) for nodes in cluster.groups(1).values()], [3, 3])
        equal(cluster.remove(1, 4), DELETED)
        client.read_back(1, keys)


@case("a restarted replica serves its keys while all other nodes are down", long_only=True)
def restarted_alone():
    for cluster in (Sharded(range(1, 4), 1), Partitioned(range(1, 4), 3)):
        with cluster:
            client, keys = filled(cluster, 10)
            cluster.kill(1, 2, 3)
            cluster.start(2)
            client.read_back(2, keys)
            expect(client.ask(2, "PUT", "alone", value="yes")[0] in (200, 201), "a write")


@case("partitioned: an added node, which has no VIEW, restarts empty and gets its keys back",
      long_only=True)
def added_restarts_empty():
    with Partitioned(range(1, 4), 2) as cluster:
        client, keys = filled(cluster)
        cluster.start(4)
        equal(cluster.add(1, 4)[0], 200)
        cluster.kill(4)
        cluster.start(4, is_empty=True)
        cluster.wait_until_stable(range(1, 5))
        cluster.kill(3)
        client.read_back(4, keys)


@case("partitioned: only the keys of a partition that comes or goes move, also in the middle")
def consistent_hashing():
    with Partitioned(range(1, 4), 1) as cluster:
        cluster.form()
        cluster.start(4)
        client = Client(cluster)
        before = client.fill(1, 300)
        for change, node, number, groups in (
                (cluster.add, 4, 3, {0: [1], 1: [2], 2: [3], 3: [4]}),
                (cluster.remove, 2, 1, {0: [1], 2: [3], 3: [4]}),
                (cluster.add, 2, 1, {0: [1], 1: [2], 2: [3], 3: [4]})):
            equal(change(1, node)[0], 200)
            equal(cluster.groups(1), groups)
            after = client.read_back(1, before)
            moved = [key for key in before if before[key] != after[key]]
            note(f"{len(moved)} of 300 keys moved; an even share is 75")
            expect(all(number in (before[key], after[key]) for key in moved), "other keys moved")
            expect(len(moved) <= 1.2 * 75, "more than 1.2 times the minimum moved")
            counts = collections.Counter(after.values())
            equal({number: cluster.key_count(groups[number][0]) for number in groups}, counts)
            expect(all(0.75 <= count * len(groups) / 300 <= 1.25 for count in counts.values()),
                   f"unbalanced: {counts}")
            before = after


if __name__ == "__main__":
    main()

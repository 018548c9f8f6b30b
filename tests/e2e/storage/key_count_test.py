#!/usr/bin/python3
# takes: 20 s
# time limit: 900 s
"""Rows of keys vanish from db/ without any error. Checksums between replicas are off, so only the
count of keys in a backup, a snapshot or a recovery can notice it."""
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, encode, equal, expect, http_get, main,
                     run, settled, wait_until)
from helpers.preload_library import preload
from helpers.rocks_files import Database, is_key_row

LIMIT_S = 120
OPTIONS = ["--shards", 1, "--checksum-every-ms", 0, "--request-timeout-ms", 60000]
GROUP = 1
KEY_COUNT = 50
EXPIRING = ("k1", "k2")


def tool(nodes, *words, at=1):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{nodes.http(at)}"], LIMIT_S)


def local(nodes, node, key):
    with Resp(nodes.resp(node), LIMIT_S) as client:
        return client.command("GET", key, "LEVEL", "local")


def fill(nodes):
    nodes.start_all()
    for number in range(1, KEY_COUNT + 1):
        expiry = ("EX", 86400) if f"k{number}" in EXPIRING else ()
        settled(nodes.resp(1), "SET", f"k{number}", "v", *expiry, limit_s=LIMIT_S)
    for node in nodes.all_nodes():
        wait_until(lambda n=node: local(nodes, n, f"k{KEY_COUNT}") == b"v", LIMIT_S, "replication")


def lose_key(nodes, damaged, key="k1"):
    """Leaves all nodes stopped."""
    for process in nodes.processes.values():
        equal(process.stop(limit_s=LIMIT_S), 0)
    for node in damaged:
        with Database(nodes.data_directory(node)) as db:
            (name,) = [name for name in db.rows()
                       if is_key_row(name, GROUP) and name[13:] == key.encode()]
            db.delete(name)


def leader(nodes):
    (shard,) = json.loads(http_get(nodes.http(1), "/v1/cluster")[2])["shards"]
    return shard["leader"]


def plan_of(nodes, node):
    code, out, err = nodes.run_recover("plan", node, "-o", "json")
    equal(code, 0, err)
    return out, err


def start_with_damaged_leader(nodes, peer_env=None):
    fill(nodes)
    equal(tool(nodes, "leader", "move", GROUP, 1)[0], 0)
    lose_key(nodes, [1])
    for node in nodes.all_nodes():
        nodes.start(node, env=peer_env if node != 1 else None)
    nodes.wait_ready()
    wait_until(lambda: leader(nodes) == 1, LIMIT_S, "the damaged replica leads")


@case("a backup of a leader that lacks a key is taken from a peer, which then repairs the leader")
def repaired():
    with Serve(3, OPTIONS) as nodes:
        start_with_damaged_leader(nodes)
        code, out, err = tool(nodes, "backup", nodes.directory / "backup")
        equal(code, 0, err)
        contains(out, f"complete: {KEY_COUNT} keys")
        contains(err, f"it has {KEY_COUNT - 1} keys, but has counted {KEY_COUNT}")
        wait_until(lambda: local(nodes, 1, "k1") == b"v", LIMIT_S, "the replica is rebuilt")
        contains(nodes.processes[1].stderr(), "event=key_count_mismatch group=1 job=backup")
        for node in (2, 3):
            expect("event=replica_fenced" not in nodes.processes[node].stderr())


@case("a backup waits for the hand-over of a leader that lacks a key, if the peers sync slowly")
def slow_hand_over():
    with Serve(3, OPTIONS) as nodes:
        switch = nodes.directory / "slow"
        start_with_damaged_leader(nodes, {"LD_PRELOAD": preload("slow_sync"),
                                          "SLOW_SYNC_FILE": str(switch)})
        switch.touch()
        # A successor must first store the writes in flight.
        with Resp(nodes.resp(1), LIMIT_S) as writer:
            writer.send(encode("SET", "k3", "w"))
            code, out, err = tool(nodes, "backup", nodes.directory / "backup")
        equal(code, 0, err)
        contains(out, f"complete: {KEY_COUNT} keys")
        equal(err.count("cannot copy shard"), 1, err)


@case("an only replica that lacks a key serves on, is not backed up, and is salvaged by recover")
def salvaged():
    with Serve(1, OPTIONS) as nodes:
        fill(nodes)
        old, new = nodes.directory / "old", nodes.directory / "new"
        equal(tool(nodes, "backup", old)[0], 0)
        lose_key(nodes, [1])
        nodes.start_all()
        for since in ((), ("--since", old)):
            code, _, err = tool(nodes, "backup", new, *since)
            equal(code, 1, err)
            contains(err, "no sound replica of shard 1 was found")
        equal(settled(nodes.resp(1), "SET", "k3", "w"), "OK")
        contains(tool(nodes, "doctor")[1], "key_count_mismatch")
        equal(nodes.processes[1].stop(limit_s=LIMIT_S), 0)

        contains(nodes.recover_alone(1),
                 f"group 1 has {KEY_COUNT - 1} keys, but has counted {KEY_COUNT}")
        with Database(nodes.data_directory(1)) as db:
            index = [name for name in db.rows() if name.startswith(b"\0\0\0\1\5")]
        equal([name[-2:] for name in index], [b"k2"], "the expiry index")
        nodes.start_all()
        contains(tool(nodes, "backup", new)[1], f"complete: {KEY_COUNT - 1} keys")
        equal(settled(nodes.resp(1), "DBSIZE"), KEY_COUNT - 1)


def recover_pair(nodes):
    """Recovers the cluster from nodes 1 and 2, and returns the plan's text."""
    reports = [nodes.directory / f"{node}.json" for node in (1, 2)]
    for node, path in enumerate(reports, 1):
        path.write_text(plan_of(nodes, node)[0])
    text = run([QUORATE, "recover", "plan", *reports])[1]
    plan = nodes.directory / "plan.json"
    plan.write_text(run([QUORATE, "recover", "plan", *reports, "-o", "json"])[1])
    for node in (1, 2):
        code, _, err = nodes.run_recover("apply", node, plan)
        equal(code, 0, err)
    for node in (1, 2):
        nodes.start(node)
    nodes.wait_ready([1, 2])
    return text


@case("recover salvages a survivor that lacks a key if the sound one lacks committed writes")
def lagging_survivor():
    with Serve(4, [*OPTIONS, "--replication", 4]) as nodes:
        fill(nodes)
        equal(nodes.processes[2].stop(limit_s=LIMIT_S), 0)
        equal(settled(nodes.resp(1), "SET", "late", "v", limit_s=LIMIT_S), "OK")
        wait_until(lambda: local(nodes, 1, "late") == b"v", LIMIT_S, "replication")
        lose_key(nodes, [1])
        text = recover_pair(nodes)
        equal(settled(nodes.resp(1), "GET", "late", limit_s=LIMIT_S), b"v")
        contains(text, "Node 2 is sound, but lacks committed entries")
        wait_until(lambda: local(nodes, 2, "late") == b"v", LIMIT_S, "node 2 catches up")
        equal(local(nodes, 2, "k1"), None, "the replicas agree")


@case("recover goes on from the survivor that has all keys, and has the other one rebuilt")
def sound_survivor():
    with Serve(4, [*OPTIONS, "--replication", 4]) as nodes:
        fill(nodes)
        lose_key(nodes, [1])
        contains(recover_pair(nodes), "its state is known to be wrong")
        wait_until(lambda: local(nodes, 1, "k1") == b"v", LIMIT_S, "the replica is rebuilt")


main()

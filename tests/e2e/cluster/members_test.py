#!/usr/bin/python3
"""Members that come and go by hand: 3 -> 5 -> 4 real nodes, with the data checked at each step."""
# time limit: 300 s
import json
import shutil

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Serve, case, contains, equal, expect, main, run, settled,
                     wait_until)

KEYS = 200
# Nodes 1 to 3 form the cluster; the others have ports and nothing else.
cluster = Serve(6, options=["--shards", "8"])
founders = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in (1, 2, 3))


def quorate(*words, node=1, limit_s=90):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"], limit_s=limit_s)


def fine(*words, node=1):
    code, out, err = quorate(*words, node=node)
    equal(code, 0, f"{words}: {out} {err}")
    return out, err


def refused(*words, node=1):
    code, out, err = quorate(*words, node=node)
    equal(code, 1, f"{words}: {out} {err}")
    return err


def peer(node):
    return f"127.0.0.1:{cluster.peer(node)}"


def members():
    out, _ = fine("member", "list", "-o", "json")
    return {each["address"]: each for each in json.loads(out)}


def start_waiting(place):
    """A process on an empty directory that waits to be invited."""
    command = cluster.command(place, cluster=None) + ["--await-invite"]
    cluster.processes[place] = Process(command, cluster.directory, f"node{place}")


def keys_are_there(place):
    for i in range(KEYS):
        equal(settled(cluster.resp(place), "GET", f"key{i}"), b"value", f"key{i}")


@case("three nodes hold the data, and nobody waits at the address that is invited")
def three():
    for node in (1, 2, 3):
        cluster.start(node, cluster=founders)
    cluster.wait_ready([1, 2, 3])
    for i in range(KEYS):
        equal(settled(cluster.resp(1 + i % 3), "SET", f"key{i}", "value"), "OK")
    error = refused("member", "add", peer(6))
    contains(error, f"nobody at {peer(6)} asked to join")
    contains(error, "--await-invite")
    equal(len(members()), 3, "nothing was added")


@case("two more are added, one after the other, and get their share of the replicas")
def five():
    for place in (4, 5):
        start_waiting(place)
        out, err = fine("member", "add", peer(place), node=place - 2)
        contains(out, "the cluster map: ")
        contains(out, "joins")
        contains(err, "is normal")
    found = members()
    equal(len(found), 5)
    cluster.wait_ready([4, 5])
    for place in (4, 5):
        wait_until(lambda place=place: members()[peer(place)]["load"] > 0, 60,
                   f"the node at {peer(place)} holds something")
        keys_are_there(place)
    fine("member", "add", peer(4))
    equal(len(members()), 5, "whoever is a member already is not added again")


@case("a node that lost its disk is replaced by an empty one at another address")
def replace():
    victim = members()[peer(3)]["number"]
    cluster.processes[3].kill()
    shutil.rmtree(cluster.data_directory(3))
    wait_until(lambda: not members()[peer(3)]["alive"], 15, "it is known to be dead")
    start_waiting(6)
    out, err = fine("member", "replace", str(victim), peer(6))
    contains(out, "takes over")
    contains(err, f"node {victim} has left")
    found = members()
    expect(peer(3) not in found and peer(6) in found, found)
    equal(len(found), 5)
    cluster.wait_ready([6])
    keys_are_there(6)
    cluster.processes[2].stop()
    restarted = cluster.start(2, cluster=founders)
    cluster.wait_ready([2])
    expect("cluster_list_ignored" not in restarted.stderr(), "a replaced founder may stay listed")
    wait_until(lambda: all(each["alive"] for each in members().values()), 15, "all are alive")


@case("one is drained and removed: four are left, and every key is there")
def four():
    number = members()[peer(2)]["number"]
    fine("member", "drain", str(number))
    equal(members()[peer(2)]["load"], 0)
    fine("member", "remove", str(number))
    equal(len(members()), 4)
    cluster.processes[2].kill()
    for place in (1, 4, 5, 6):
        keys_are_there(place)
        equal(settled(cluster.resp(place), "SET", f"last{place}", "x"), "OK")


if __name__ == "__main__":
    main()

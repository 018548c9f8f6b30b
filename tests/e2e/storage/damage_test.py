#!/usr/bin/python3
# takes: 13 s
# time limit: 900 s
"""Corrupt table files and logs: a node heals from its peers, or waits and says what to do."""
import contextlib
import os

import e2e_path  # noqa: F401
from harness import (Error, Resp, Serve, case, contains, equal, expect, http_get, main, run,
                     wait_until)

LIMIT_S = 120
OPTIONS = ["--shards", "2", "--request-timeout-ms", "60000"]
VALUES = {f"k{number}": os.urandom(5000) for number in range(100)}


def fill(nodes):
    nodes.start_all()
    with Resp(nodes.resp(1), LIMIT_S) as client:
        for key, value in VALUES.items():
            wait_until(lambda k=key, v=value: client.command("SET", k, v) == "OK", LIMIT_S, "SET")
    for node in nodes.all_nodes():
        wait_until(lambda n=node: holds_all(nodes, n), LIMIT_S, f"node {node} has all values")


def holds_all(nodes, node):
    with contextlib.suppress(EOFError), Resp(nodes.resp(node), LIMIT_S) as client:
        for key, value in VALUES.items():
            got = client.command("GET", key, "LEVEL", "local")
            if got is None or isinstance(got, Error):
                return False
            equal(got, value, key)
        return True
    return False


def corrupt(nodes, node, pattern):
    """Stops the node, and flips a bit in a value in each such file that has one."""
    equal(nodes.processes[node].stop(limit_s=LIMIT_S), 0)
    count = 0
    for path in nodes.data_directory(node).glob(pattern):
        data = bytearray(path.read_bytes())
        at = data.find(VALUES["k50"][100:120])
        if at >= 0:
            data[at] ^= 1
            path.write_bytes(data)
            count += 1
    expect(count > 0, f"no file {pattern} holds the value")


def set_aside(nodes, node):
    return list(nodes.data_directory(node).glob("damaged-*"))


def wait_until_waiting(nodes, node, why):
    def says_why():
        status, _, body = http_get(nodes.http(node), "/readyz")
        return status == 503 and why in body.decode()
    wait_until(says_why, LIMIT_S, f"node {node} says {why}")
    equal(http_get(nodes.http(node), "/livez")[0], 200)
    wait_until(lambda: "event=damaged " in nodes.processes[node].stderr(), LIMIT_S, "it is logged")
    equal(set_aside(nodes, node), [])


def wait_until_healed(nodes, node):
    process = nodes.processes[node]
    wait_until(lambda: "event=damage_set_aside" in process.stderr(), LIMIT_S, "it sets aside")
    wait_until(lambda: nodes.is_ready(node) and holds_all(nodes, node), LIMIT_S, "it is refilled")
    expect(process.is_running(), "nobody had to restart it")
    (aside,) = set_aside(nodes, node)
    expect((aside / "identity").exists() and list(aside.glob("wal/*.seg")), "nothing is deleted")


@case("a node that meets a corrupt table file sets its data aside and is refilled")
def table_file():
    with Serve(3, OPTIONS) as nodes:
        fill(nodes)
        corrupt(nodes, 3, "db/*.sst")
        process = nodes.start(3)

        def has_met_it():
            with contextlib.suppress(OSError):
                holds_all(nodes, 3)
            return "event=node_failed" in process.stderr() or set_aside(nodes, 3)
        wait_until(has_met_it, LIMIT_S, "a read meets the damage")
        wait_until_healed(nodes, 3)


@case("a lone node with a corrupt log stays up, says what to do, and tries again when told")
def alone():
    with Serve(1, OPTIONS) as nodes:
        fill(nodes)
        equal(nodes.processes[1].stop(limit_s=LIMIT_S), 0)
        (segment,) = nodes.data_directory(1).glob("wal/*.seg")
        sound = segment.read_bytes()
        corrupt(nodes, 1, "wal/*.seg")
        code, _, err = run([*nodes.command(1), "--heal-damage=false"], limit_s=LIMIT_S)
        equal(code, 1, err)
        contains(err, segment.name)
        nodes.start(1)
        wait_until_waiting(nodes, 1, "Restore a backup")
        segment.write_bytes(sound)
        (nodes.data_directory(1) / "DAMAGED").unlink()
        wait_until(lambda: holds_all(nodes, 1), LIMIT_S, "it serves again")


@case("two damaged nodes of three keep their data; one heals if the other is back", long_only=True)
def majority():
    with Serve(3, OPTIONS) as nodes:
        fill(nodes)
        equal(nodes.processes[2].stop(limit_s=LIMIT_S), 0)
        sound = {path: path.read_bytes() for path in nodes.data_directory(2).glob("wal/*.seg")}
        for node in 2, 3:
            corrupt(nodes, node, "wal/*.seg")
        for node in 2, 3:
            nodes.start(node)
        for node in 2, 3:
            wait_until_waiting(nodes, node, "too few other replicas running")
        equal(nodes.processes[2].stop(limit_s=LIMIT_S), 0)
        for path, data in sound.items():
            path.write_bytes(data)
        (nodes.data_directory(2) / "DAMAGED").unlink()
        nodes.start(2)
        wait_until_healed(nodes, 3)


def damage_first_cell(nodes):
    equal(nodes.processes[3].stop(limit_s=LIMIT_S), 0)
    (nodes.data_directory(3) / "db" / "CURRENT").write_text("damaged")
    nodes.start(3)
    wait_until_healed(nodes, 3)


@case("a process of two cells is refilled as a whole when its first is damaged", long_only=True)
def cells():
    with Serve(3, [*OPTIONS, "--cells", "2"]) as nodes:
        fill(nodes)
        wait_until((nodes.data_directory(3) / "cell-2" / "map").exists, LIMIT_S, "the cell joins")
        damage_first_cell(nodes)
        expect(list(nodes.data_directory(3).glob("cell-2/damaged-*")), "the second cell goes, too")


@case("a second cell that has not joined yet does not keep the first from healing", long_only=True)
def cell_without_cluster():
    with Serve(3, [*OPTIONS, "--cells", "2"]) as nodes:
        fill(nodes)  # Nearly always sooner than the cell joins.
        damage_first_cell(nodes)


main()

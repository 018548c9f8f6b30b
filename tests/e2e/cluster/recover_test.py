#!/usr/bin/python3
"""A majority of the disks is gone for ever: real nodes, and `quorate recover` with what is left."""
# time limit: 300 s
import hashlib
import json
import os
import shutil
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, Skip, case, contains, equal, expect, main,
                     run, settled, wait_until)

KEYS = 100
cluster = Serve(4, options=["--shards", "4"])
founders = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in (1, 2, 3))
plan_file = cluster.directory / "plan.json"


def recover(*words):
    return run([QUORATE, "recover", *words], limit_s=60)


def plan(node, *words):
    return recover("plan", "--data-dir", str(cluster.data_directory(node)), *words)


def apply(node, *words):
    return recover("apply", "--data-dir", str(cluster.data_directory(node)), str(plan_file), *words)


def contents(directory):
    """Every file below a directory with the hash of its bytes."""
    return {str(path.relative_to(directory)): hashlib.sha256(path.read_bytes()).hexdigest()
            for path in sorted(directory.rglob("*")) if path.is_file()}


@case("a directory that a node runs on is not looked at: exit code 3")
def locked():
    for node in (1, 2, 3):
        cluster.start(node, cluster=founders)
    cluster.wait_ready([1, 2, 3])
    for i in range(KEYS):
        equal(settled(cluster.resp(1 + i % 3), "SET", f"key{i}", f"value{i}"), "OK")
    wait_until(lambda: all(settled(cluster.resp(1), "GET", f"key{i}", "LEVEL", "local")
                           == f"value{i}".encode() for i in range(KEYS)),
               10, "node 1, which will survive, has them all")
    code, _, error = plan(1)
    equal(code, 3, error)
    contains(error, "is in use by process")


@case("while a majority answers nothing is recovered")
def refused():
    cluster.processes[1].kill()
    code, _, error = plan(1, "--timeout-ms", "25000")
    equal(code, 1, error)
    contains(error, f"127.0.0.1:{cluster.peer(2)}")
    contains(error, "nothing is lost")


@case("with two of three disks gone clients are told that there is no majority")
def lost():
    for node in (2, 3):
        cluster.processes[node].kill()
        shutil.move(cluster.data_directory(node), cluster.directory / f"burnt{node}")
    cluster.start(1, cluster=founders)
    wait_until(lambda: cluster.status(1), 20, "node 1 answers HTTP")
    with Resp(cluster.resp(1), limit_s=30) as client:
        answer = client.command("SET", "key0", "lost")
    contains(str(answer), "CLUSTERDOWN")
    cluster.processes[1].stop()


@case("plan says what is left and what can be missing, and changes no byte")
def planned():
    before = contents(cluster.data_directory(1))
    code, out, error = plan(1)
    equal(code, 0, error)
    contains(out, "its majority is lost. It goes on from node 1")
    contains(out, "nothing: it is given up as lost")
    expect("function libraries" not in error, error)
    code, out, error = plan(1, "-o", "json")
    equal(code, 0, error)
    equal(contents(cluster.data_directory(1)), before, "the files of the directory")
    report = json.loads(out)
    equal([each["node"] for each in report["lost"]], [2, 3])
    equal({each["fate"] for each in report["groups"]}, {"forced"})
    equal(len(report["groups"]), 5)
    (cluster.directory / "a.json").write_text(out)
    code, out, error = recover("plan", str(cluster.directory / "a.json"), "-o", "json")
    equal(code, 0, error)
    equal(json.loads(out)["plan"], report["plan"], "the plan of the report alone")
    plan_file.write_text(out)


@case("somebody else at the address of a lost node is an obstacle that --force passes")
def reused():
    with socket.create_server(("127.0.0.1", cluster.peer(3))):
        code, _, error = apply(1)
        equal(code, 1)
        contains(error, f"there is an answer from node 3 (127.0.0.1:{cluster.peer(3)})")
        code, out, error = plan(1, "--force")
        equal(code, 0, error)
        contains(error, "forced although")
        contains(out, "its majority is lost")


@case("a plan that somebody has changed is refused")
def changed():
    text = plan_file.read_text()
    report = json.loads(text)
    report["plan"] = "0123456789abcdef"
    plan_file.write_text(json.dumps(report))
    code, _, error = apply(1)
    equal(code, 1)
    contains(error, "it was changed, or made by another version")
    plan_file.write_text(text)


@case("the plan is applied, and can be applied again")
def applies():
    code, out, error = apply(1)
    equal(code, 0, error)
    contains(out, "its old identity and map are in")
    code, _, error = apply(1)
    equal(code, 0, f"a second time: {error}")
    expect("chown" not in error, error)


@case("applied by root to the directory of another user, it says how to give the files back")
def other_owner():
    if os.geteuid() != 0:
        raise Skip("needs root to write into the directory of another user")
    os.chown(cluster.data_directory(1), 7480, 7481)
    error = apply(1)[2]
    os.chown(cluster.data_directory(1), 0, 0)
    contains(error, "chown -R 7480:7481 ")


@case("applied, the node serves all that was written, whatever list it is started with")
def applied():
    cluster.start(1, cluster=founders)
    cluster.wait_ready([1])
    for i in range(KEYS):
        equal(settled(cluster.resp(1), "GET", f"key{i}"), f"value{i}".encode())
    equal(settled(cluster.resp(1), "SET", "key0", "newer"), "OK")


@case("a node that comes back after all hears what has happened and stops")
def returned():
    shutil.move(cluster.directory / "burnt2", cluster.data_directory(2))
    process = cluster.start(2, cluster=founders)
    equal(process.wait(30), 1)
    contains(process.stderr(), "given up as lost")
    shutil.rmtree(cluster.data_directory(2))


@case("a new node joins and gets everything")
def joined():
    command = cluster.command(4, cluster=None) + ["--join", f"127.0.0.1:{cluster.peer(1)}"]
    cluster.processes[4] = Process(command, cluster.directory, "node4")
    cluster.wait_ready([4])

    def holds_all():
        code, out, _ = run([QUORATE, "member", "list", "--http",
                            f"127.0.0.1:{cluster.http(1)}", "-o", "json"], limit_s=20)
        members = {each["address"]: each for each in json.loads(out)} if code == 0 else {}
        return members.get(f"127.0.0.1:{cluster.peer(4)}", {}).get("load", 0) >= 4
    wait_until(holds_all, 90, "the new node has a replica of every shard")
    equal(settled(cluster.resp(4), "GET", "key0"), b"newer")
    for i in range(1, KEYS):
        equal(settled(cluster.resp(4), "GET", f"key{i}"), f"value{i}".encode())
    expect(cluster.processes[1].is_running(), "node 1 runs")


@case("two of five machines make their reports apart, and go on by one plan")
def apart():
    for process in cluster.processes.values():
        process.kill()
    with Serve(5, options=["--shards", "8"]) as five:
        five.start_all()
        for i in range(KEYS):
            equal(settled(five.resp(1 + i % 5), "SET", f"key{i}", f"value{i}"), "OK")
        for process in five.processes.values():
            process.kill()
        reports = []
        for node in (1, 2):
            code, out, error = recover("plan", "--data-dir", str(five.data_directory(node)),
                                       "-o", "json")
            equal(code, 0, error)
            reports.append(five.directory / f"{node}.json")
            reports[-1].write_text(out)
        code, out, error = recover("plan", *map(str, reports), "-o", "json")
        equal(code, 0, error)
        both = five.directory / "both.json"
        both.write_text(out)
        fates = {each["group"]: each["fate"] for each in json.loads(out)["groups"]}
        expect({"whole", "forced", "empty"} <= set(fates.values()), fates)
        for node in (1, 2):
            code, _, error = recover("apply", "--data-dir", str(five.data_directory(node)),
                                     str(both))
            equal(code, 0, error)
        code, _, error = recover("apply", "--data-dir", str(five.data_directory(1)),
                                 str(reports[1]))
        equal(code, 1)
        contains(error, "made without this directory")
        for node in (1, 2):
            five.start(node)
        five.wait_ready([1, 2])
        lost = 0
        for i in range(KEYS):
            value = settled(five.resp(1 + i % 2), "GET", f"key{i}")
            expect(value in (None, f"value{i}".encode()), value)
            lost += value is None
        expect(0 < lost < KEYS, f"{lost} keys were in groups of which no disk is left")


if __name__ == "__main__":
    main()

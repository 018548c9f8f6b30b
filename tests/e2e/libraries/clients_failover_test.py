#!/usr/bin/python3
# takes: 40 s
"""Stock clients, unchanged, while the node that they talk to is killed, and then the leader.

Each client is a program in its own language (client_programs.py), by itself and as a client of a
cluster, with RESP2 and RESP3 where it knows both, all of them at a time. What they are set to, and
what that means, is in docs/reference/clients.md; this suite holds the table there against itself.
"""
# time limit: 600 s
import re
import signal
import time

import e2e_path  # noqa: F401
import client_programs
from harness import (ROOT, Error, Resp, Serve, Skip, case, equal, expect, main, note, resp, run,
                     wait_until)

# (client, modes, protocols)
CLIENTS = [
    ("redis-cli", ("alone", "cluster"), (2, 3)),
    ("redis-py", ("alone", "cluster"), (2,)),
    ("redis-rb", ("alone", "cluster"), (2,)),
    ("perl Redis", ("alone",), (2,)),
    ("phpredis", ("alone", "cluster"), (2,)),
    ("ioredis", ("alone", "cluster"), (2,)),
    ("node-redis", ("alone", "cluster"), (2, 3)),
    ("valkey-glide", ("alone", "cluster"), (2, 3)),
]
KILLS = 2
WRITES = 50  # Acknowledged to each client between two faults.
LIMIT_S = 60

cluster = Serve(3, ["--shards", 4])
programs = []
home = []  # The node that the clients connect to.
missing = []  # The clients that are not installed.


def start_clients(port):
    for client, modes, protocols in CLIENTS:
        try:
            for mode in modes:
                for protocol in protocols:
                    programs.append(client_programs.Program(client, mode, protocol, port,
                                                            cluster.directory))
        except Skip as why:
            missing.append(f"{client}: {why}")


def skip_if_incomplete():
    """Ends a case that has judged the installed clients, but speaks of all."""
    if missing:
        raise Skip("; ".join(missing))


def leader_of_most():
    """The node with the most slots, which all nodes agree on."""
    views = [[(run[0], run[1], run[2][1]) for run in resp(cluster.resp(node), "CLUSTER", "SLOTS")]
             for node in cluster.all_nodes()]
    if views[0] != views[1] or views[0] != views[2]:
        return None
    slots = {}
    for first, last, port in views[0]:
        slots[port] = slots.get(port, 0) + last - first + 1
    return (max(slots, key=slots.get) - cluster.base) // 10 + 1


def wait_for_writes(what):
    """Every client goes on by itself."""
    before = {program.name: len(program.acked()) for program in programs}
    late = []

    def is_done():
        late[:] = [program for program in programs
                   if len(program.acked()) < before[program.name] + WRITES]
        return not late
    try:
        wait_until(is_done, LIMIT_S, what)
    except AssertionError as problem:
        raise AssertionError("\n".join([str(problem)] + [
            f"{program.name}: {program.stdout()[-300:]} {program.stderr()[-1000:]}"
            for program in late])) from None


@case("each client sets and gets, keeps bytes, pipelines, runs transactions, scans, tells errors")
def basics():
    cluster.start_all()
    home.append(wait_until(leader_of_most, 30, "all nodes name the same leaders"))
    start_clients(cluster.resp(home[0]))
    expect(programs, "no client at all")
    wait_for_writes("every client writes")
    wrong = []
    for program in programs:
        checks = dict(line.split(" ", 1) for line in program.lines("check"))
        equal(tuple(checks), client_programs.CHECKS, program.name)
        wrong += [f"{program.name}: {name}: {text}" for name, text in checks.items()
                  if text != "ok"]
    equal(wrong, [])
    skip_if_incomplete()


@case("the node that leads is killed: every client goes on, and what was acknowledged is there")
def killed():
    for kill in range(KILLS):
        leader = wait_until(leader_of_most, 30, "all nodes name the same leaders")
        node = home[0] if kill == 0 else leader
        cluster.processes[node].send_signal(signal.SIGKILL)
        cluster.processes[node].wait()
        time.sleep(1)  # The others elect; clients of this node knock in vain.
        cluster.start(node)
        cluster.wait_ready([node])
        wait_for_writes(f"every client writes after node {node} was killed")
    for program in programs:
        program.kill()
    lost = []
    for program in programs:
        acked = program.acked()
        with Resp(cluster.resp(2)) as connection:
            for number in acked:
                if connection.ok("GET", f"{program.prefix}:{number}") != b"%d" % number:
                    lost.append(f"{program.name}: {number}")
        failed = program.lines("failed")
        note(f"{program.name}: {len(acked)} acknowledged, {len(failed)} failed"
             + (f", the first: {failed[0][:150]}" if failed else ""))
    equal(lost, [])
    skip_if_incomplete()


@case("redis-benchmark ends well although another node that leads is killed")
def benchmark():
    client_programs.need("redis-benchmark")
    node = wait_until(leader_of_most, 30, "all nodes name the same leaders")
    other = node % 3 + 1
    load = client_programs.Process(
        ["redis-benchmark", "-p", cluster.resp(other), "-t", "get", "-n", 100000, "-c", 20, "-r",
         1000, "-q"], cluster.directory, "benchmark")
    time.sleep(0.5)
    cluster.processes[node].send_signal(signal.SIGKILL)
    cluster.processes[node].wait()
    equal(load.wait(120), 0, load.stderr())
    expect("GET:" in load.stdout() and "rror" not in load.stdout() + load.stderr(),
           load.stdout()[-1000:] + load.stderr())
    cluster.start(node)
    cluster.wait_ready([node])


@case("the table of clients in docs/reference/clients.md names these, and these versions")
def table():
    page = (ROOT / "docs/reference/clients.md").read_text()
    section = page.partition("## When the node that leads is killed")[2].partition("\n## ")[0]
    rows = dict(re.findall(r"^\| `([^`]+)` \| ([^|]+) \|", section, re.M))
    names = {client for client, _, _ in CLIENTS} | {"redis-benchmark"}
    equal(set(rows), names)
    for program in programs:
        version = re.search(r"(\d+\.\d+)[.\d]*$", program.lines("version")[0]).group(1)
        expect(version in rows[program.client], f"{program.name} is {version}, the table has "
                                                f"{rows[program.client]}")
    skip_if_incomplete()


main()

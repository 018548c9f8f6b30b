#!/usr/bin/python3
# takes: 25 s
# time limit: 600 s
"""A command runs within the memory budget, or is refused with nothing done.

tests/dialects/image_test.py runs the same sweep under a real limit.
"""
import pathlib
import re

import released
from harness import (LONG, QUORATE, Error, Resp, Serve, case, contains, equal, expect, main, note,
                     run, settled, wait_until)
from memory_sweep import BUDGET, COUNTERS, MIB, OPTIONS, VALUE, Sweep, commands_without_recipe

PATIENT = ("--request-timeout-ms", "100000")
# Nothing is flushed, so a start applies every entry again.
ROOMY = {"memory": "0", "log_keep_bytes": "4G", "table_memory": "1G"}
ELEMENT = b"e" * (MIB // 32)


def peak(nodes, node):
    """Resident memory without the program's files, which the kernel can drop."""
    status = pathlib.Path(f"/proc/{nodes.processes[node].pid}/status").read_text()
    sizes = {name: int(kib) << 10 for name, kib in re.findall(r"(\w+):\s*(\d+) kB", status)}
    return sizes["VmHWM"] - sizes["RssFile"]


def expect_within(nodes, node, what, budget=BUDGET):
    expect(peak(nodes, node) <= budget, lambda: f"{what}: {peak(nodes, node) >> 20} MiB")


def start(nodes, node, **settings):
    nodes.start(node, **settings)
    nodes.wait_ready([node])


def fill(port, mib):
    for _ in range(mib):
        settled(port, "RPUSH", "{k}queue", *[ELEMENT] * 32, limit_s=100)


def copy_in_multi(port):
    """Its result is held in memory twice."""
    with Resp(port, 100) as client:
        client.ok("MULTI")
        client.ok("COPY", "{k}queue", "{k}saved", "REPLACE")
        return client.command("EXEC")


def expect_refused(reply):
    expect(isinstance(reply, Error), "it was not refused")
    expect(re.match("TOOBIG .*memory budget", str(reply)), str(reply))


def sweep(**inputs):
    with Serve(1, ["--memory", BUDGET, *OPTIONS]) as nodes:
        def restart():
            nodes.processes[1].kill()
            start(nodes, 1)
        nodes.start_all()
        refused = Sweep(nodes.resp(1), **inputs).run(
            restart, lambda what: expect_within(nodes, 1, what), is_short=not LONG)
        note(f"{refused} commands were refused")
        expect(refused > 20, "the inputs are too small")


@case("every command on data has a recipe in the sweep")
def complete():
    equal(commands_without_recipe(), [])


@case("no command exceeds the budget: alone, in MULTI, in a script, across shards, or in a restart")
def large_elements():
    sweep(large=tuple(COUNTERS) if LONG else ["list"])


@case("the replica with the smallest budget sets the limit, also while it is down")
def unequal():
    with Serve(3, PATIENT) as nodes:
        for node, memory in enumerate(("0", "1G", "80M"), 1):
            nodes.start(node, memory=memory)
        nodes.wait_ready()
        fill(nodes.resp(1), 28)
        expect_refused(copy_in_multi(nodes.resp(1)))
        with Resp(nodes.resp(2), 100) as client:
            equal(client.ok("COPY", "{k}queue", "{k}saved"), 1)
        with Resp(nodes.resp(3), 100) as client:
            wait_until(lambda: client.command("Q.WITH", "LEVEL", "local", "LLEN", "{k}saved")
                       == 28 * 32, 100, "node 3 has the copy")
            expect_refused(client.command("LRANGE", "{k}saved", 0, -1))
        expect_within(nodes, 3, "the small replica")
        for node in nodes.all_nodes():
            nodes.processes[node].kill()
        for node in (1, 2):
            nodes.start(node, memory="0")
        nodes.wait_ready([1, 2])
        expect_refused(copy_in_multi(nodes.resp(1)))
        start(nodes, 3, memory="256M")
        wait_until(lambda: copy_in_multi(nodes.resp(1)) == [1], 100, "the limit is raised")


def replay(nodes, start_first):
    start_first(1, **ROOMY)
    nodes.wait_ready()
    fill(nodes.resp(1), 40)
    with Resp(nodes.resp(1), 100) as client:
        equal(client.ok("COPY", "{k}queue", "{k}saved"), 1)
    nodes.processes[1].kill()
    for _ in range(2):
        process = nodes.start(1, memory="80M")
        expect(process.wait(100) > 0, "it did not stop with an error")
        contains(process.stderr(), "it was not applied, and nothing is lost")
    needed = int(re.findall(r"--memory (\d+)M", process.stderr())[-1])
    for budget in (needed * MIB, BUDGET):
        start(nodes, 1, memory=budget)
        equal(settled(nodes.resp(1), "LLEN", "{k}saved"), 40 * 32)
        expect_within(nodes, 1, "the start", budget)
        nodes.processes[1].stop(limit_s=100)


@case("a node that cannot afford a committed entry stops, and names a budget that is enough")
def unaffordable():
    with Serve(1, PATIENT) as nodes:
        replay(nodes, nodes.start)


@case("so it does for an entry of 0.3.0; until the upgrade is finalized, it refuses new ones",
      long_only=True)
def older():
    with released.Mixed(1, PATIENT) as nodes:
        nodes.release = "0.3.0"
        replay(nodes, nodes.start_released)
        start(nodes, 1, memory="80M")
        with Resp(nodes.resp(1), 100) as client:
            expect_refused(client.command("COPY", "{k}queue", "{k}other"))
            expect_refused(copy_in_multi(nodes.resp(1)))
            code, _, errors = run([QUORATE, "upgrade", "finalize",
                                   "--http", f"127.0.0.1:{nodes.http(1)}"])
            equal(code, 0, errors)
            equal(client.ok("COPY", "{k}queue", "{k}other"), 1)
        expect_within(nodes, 1, "COPY")


@case("reads of a leaderless keyspace that repeat a large value are refused within the budget")
def leaderless():
    with Serve(3, ["--memory", BUDGET, *PATIENT]) as nodes:
        nodes.start_all()
        code, _, errors = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless",
                               "--rf", 3, "--number", 1, "--level", "quorum",
                               "--http", f"127.0.0.1:{nodes.http(1)}"])
        equal(code, 0, errors)
        with Resp(nodes.resp(1), 100) as client:
            client.ok("SELECT", 1)
            wait_until(lambda: client.command("SET", "string", VALUE[:MIB]) == "OK", 60, "a write")
            client.ok("HSET", "hash", "field", VALUE[:MIB])
            equal(client.ok("MGET", *["string"] * 4), [VALUE[:MIB]] * 4)
            expect_refused(client.command("HMGET", "hash", *["field"] * 160))
            expect_refused(client.command("MGET", *["string"] * 160))
            for i in range(100 if LONG else 0):
                wait_until(lambda i=i: client.command("SET", i, VALUE[:MIB]) == "OK", 60, "a write")
            if LONG:
                expect_refused(client.command("MGET", *range(100)))
        for node in nodes.all_nodes():
            expect_within(nodes, node, f"node {node}")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 31 s
# time limit: 2400 s
"""A command runs within the memory budget, or is refused with nothing done.

tests/dialects/image_test.py runs the same sweep under a cgroup's limit.
"""
import json
import re
import resource
import select
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, note, run, settled, wait_until)
from helpers import old_clusters
from helpers.memory_sweep import (BUDGET, CALL, COUNTERS, MIB, OPTIONS, VALUE, Sweep,
                                  commands_without_recipe, expect_within)

PATIENT = ("--request-timeout-ms", "100000")
# Nothing is flushed, so a start applies every entry again.
ROOMY = {"memory": "0", "log_keep_bytes": "4G", "table_memory": "1G"}
ELEMENT = b"e" * (MIB // 32)


def start(nodes, node, **settings):
    nodes.start(node, **settings)
    nodes.wait_ready([node])


def fill(port, mib):
    for _ in range(mib):
        settled(port, "RPUSH", "{k}queue", *[ELEMENT] * 32, limit_s=100)


def flush_count(nodes, node):
    page = http_get(nodes.http(node), "/metrics")[2]
    return int(re.search(rb"\nquorate_table_flushes_total (\d+)", page)[1])


def copy_in_multi(port):
    """Its result is held in memory twice."""
    with Resp(port, 100) as client:
        client.ok("MULTI")
        client.ok("COPY", "{k}queue", "{k}saved", "REPLACE")
        return client.command("EXEC")


def expect_refused(reply):
    expect(isinstance(reply, Error), "it was not refused")
    expect(re.match("TOOBIG .*memory budget", str(reply)), str(reply))


def limited_restart(nodes):
    """Starts node 1, and returns a function that kills it and starts it again.

    The long run sets RLIMIT_DATA, which also counts the untouched pages of stacks, buffers and
    Lua's arenas. So that limit is four budgets above an idle node; `take_peak` checks the budget.
    """
    env = {"MALLOC_CONF": "retain:false"} if LONG else {}
    start(nodes, 1, env=env)
    limit = nodes.processes[1].memory()["VmData"] + 4 * BUDGET

    def restart():
        nodes.processes[1].kill()
        process = nodes.start(1, env=env)
        if LONG:
            resource.prlimit(process.pid, resource.RLIMIT_DATA, (limit, limit))
        nodes.wait_ready()
    if LONG:
        note(f"RLIMIT_DATA is {limit >> 20} MiB")
        restart()
    return restart


def sweep(**inputs):
    with Serve(1, ["--memory", BUDGET, *OPTIONS]) as nodes:
        restart = limited_restart(nodes)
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


@case("large writes work that 0.3.0 served within the smallest budget")
def large_writes():
    spread = [word for i in range(6) for word in (f"k{i}", VALUE[:MIB])]
    for count, words, reply in ((1, ["RPUSH", "list", *[VALUE] * 8], 8),
                                (3, ["RPUSH", "list", *[VALUE] * 6], 6),
                                (1, ["MSET", *spread], "OK")):
        with Serve(count, ["--memory", BUDGET, *OPTIONS]) as nodes:
            nodes.start_all()
            with Resp(nodes.resp(1), 100) as client:
                equal(client.ok(*words), reply)
            for node in nodes.all_nodes():
                expect_within(nodes, node, words[0])


@case("so do a large reply and a large transaction, and a removal takes little memory")
def large_lists():
    with Serve(1, ["--memory", BUDGET, *PATIENT]) as nodes:
        nodes.start_all()
        fill(nodes.resp(1), 22)
        with Resp(nodes.resp(1), 100) as client:
            wait_until(lambda: client.command("LRANGE", "{k}queue", 0, -1) == [ELEMENT] * 22 * 32,
                       30, "there is memory for the reply")
            equal(copy_in_multi(nodes.resp(1)), [1])
            fill(nodes.resp(1), 38)
            equal(client.ok("LREM", "{k}queue", 0, ELEMENT), 60 * 32)
        expect_within(nodes, 1, "the commands")


@case("sustained writes of the largest values stay well within the budget", long_only=True)
def largest_values():
    with Serve(1, ["--memory", BUDGET, *OPTIONS]) as nodes:
        nodes.start_all()
        writer = Sweep(nodes.resp(1))
        for i in range(400):
            writer.must(["SET", f"k{i * 37 % 150}", VALUE])
        note(f"{expect_within(nodes, 1, 'the writes', BUDGET * 0.85) >> 20} MiB")


@case("a node serves reads of the earlier state while a large COPY is written")
def suspended_copy():
    with Serve(1, ["--memory", BUDGET, *PATIENT]) as nodes:
        nodes.start_all()
        fill(nodes.resp(1), 60)
        with Resp(nodes.resp(1), 100) as writer, Resp(nodes.resp(1), 100) as reader:
            writer.send(encode("COPY", "{k}queue", "{k}saved"))
            flushes = set()
            deadline = time.monotonic() + 100
            while not select.select([writer.socket], [], [], 0)[0] and time.monotonic() < deadline:
                flushes.add(flush_count(nodes, 1))
                expect(reader.ok("Q.WITH", "LEVEL", "local", "LLEN", "{k}saved") in (0, 60 * 32))
            equal(writer.read(), 1)
            expect(len(flushes) > 5, f"it answered only after the flushes {flushes}")
        logged = json.loads(http_get(nodes.http(1), "/v1/cluster/slowlog")[2])["entries"]
        equal([entry["execution_ms"] > 0 for entry in logged if entry["command"] == "copy"], [True])


@case("large copies in two shards survive a stop and a crash, and are notified", long_only=True)
def interrupted_copy():
    with Serve(3, ["--memory", BUDGET, *OPTIONS]) as nodes:
        nodes.start_all()
        clients = {tag: Resp(nodes.resp(1), 100) for tag in ("{a}", "{b}")}
        for tag in list(clients) * 30:
            settled(nodes.resp(1), "RPUSH", tag, *[ELEMENT] * 32, limit_s=100)
        for name in ("notified", "stop", "kill"):
            with Resp(nodes.resp(1), 100) as listener:
                listener.ok("CONFIG", "SET", "notify-keyspace-events", "EA")
                listener.ok("SUBSCRIBE", "__keyevent@0__:copy_to")
                before = flush_count(nodes, 3)
                for tag, client in clients.items():
                    client.send(encode("COPY", tag, tag + name))
                if name == "notified":
                    equal({listener.read()[2] for _ in clients}, {b"{a}notified", b"{b}notified"})
                else:
                    wait_until(lambda n=before: flush_count(nodes, 3) > n + 2, 100, "a spill")
                    getattr(nodes.processes[3], name)()
                    start(nodes, 3)
            for tag, client in clients.items():
                equal(client.read(), 1)
                wait_until(lambda key=tag + name: settled(nodes.resp(3), "Q.WITH", "LEVEL", "local",
                                                          "LPOS", key, ELEMENT, "COUNT", 0)
                           == list(range(30 * 32)), 100, "node 3 has the copy")


@case("suspended scripts together stay within the budget", long_only=True)
def suspended_scripts():
    script = """for i = 1, 600 do redis.call('COPY', KEYS[1], '{' .. KEYS[1] .. '}' .. i) end
                while true do end"""
    with Serve(1, ["--memory", BUDGET, "--shards", 16, "--script-time-ms", 500, *PATIENT]) as nodes:
        nodes.start_all()
        clients = [Resp(nodes.resp(1), 100) for _ in range(6)]
        for i, client in enumerate(clients):
            client.ok("SET", f"k{i}", ELEMENT)
        for i, client in enumerate(clients):
            client.send(encode("EVAL", script, 1, f"k{i}"))
        for client in clients:
            with client:
                contains(str(client.read()), "exceeded script-time-ms")
        expect_within(nodes, 1, "the scripts")


@case("a script is judged by the smallest replica", long_only=True)
def script_on_unequal():
    with Serve(3, ["--shards", 1, *PATIENT]) as nodes:
        for node, memory in enumerate(("0", "0", "80M"), 1):
            nodes.start(node, memory=memory)
        nodes.wait_ready()
        fill(nodes.resp(1), 60)
        with Resp(nodes.resp(1), 100) as client:
            expect_refused(client.command("EVAL", CALL, 1, "{k}queue", "SORT", "{k}queue", "ALPHA",
                                          "LIMIT", 0, 1, "STORE", "{k}first"))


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
            expect_refused(client.command("Q.WITH", "LEVEL", "local", "SORT_RO", "{k}saved",
                                          "ALPHA", *["GET", "#"] * 2))
        expect_within(nodes, 3, "the small replica")
        for node in nodes.all_nodes():
            nodes.processes[node].kill()
        for node in (1, 2):
            nodes.start(node, memory="0")
        nodes.wait_ready([1, 2])
        expect_refused(copy_in_multi(nodes.resp(1)))
        start(nodes, 3, memory="256M")
        wait_until(lambda: copy_in_multi(nodes.resp(1)) == [1], 100, "the limit is raised")


def replay(nodes):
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
        start(nodes, 1, **ROOMY)
        fill(nodes.resp(1), 40)
        # A lone COPY that gives way spills, and then fits.
        equal(copy_in_multi(nodes.resp(1)), [1])
        nodes.processes[1].kill()
        replay(nodes)


@case("so it does for an entry of 0.3.0", long_only=True)
def older():
    with Serve(1, PATIENT) as nodes:
        old_clusters.unpack("0.3.0", "large-copy", nodes.directory)
        replay(nodes)
        start(nodes, 1, memory="80M")
        equal(settled(nodes.resp(1), "COPY", "{k}queue", "{k}other", limit_s=100), 1)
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

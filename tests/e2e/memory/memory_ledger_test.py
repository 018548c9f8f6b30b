#!/usr/bin/python3
# takes: 25 s
# time limit: 7200 s
"""Large commands stay within the budget beside full caches, writers, clients that do not read and
compactions. They wait for memory, and the node serves others meanwhile.
"""
import re
import select
import sys

import e2e_path  # noqa: F401
from harness import (ROOT, Error, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, note, wait_until)
from helpers.memory_pressure import Pressure
from helpers.memory_sweep import CALL, COUNTERS, MIB, OPTIONS, Peaks, Sweep, expect_within

sys.path.insert(0, str(ROOT / "scripts"))
import slices  # noqa: E402

ELEMENT = b"e" * 32000
# One recipe for each way of holding memory.
SAMPLE = ["sort @list ALPHA LIMIT 0 1", "sort @list BY nosort STORE @to", "lrange @list 0 -1",
          "lpop @list @all", "copy @list @to", "mget @strings", "mset @to,@value*4",
          "rpush @to @value*15", "eval_ro @keep 80 @strings", "eval @loop 80 @strings SET @value"]


def metric(nodes, name):
    page = http_get(nodes.http(1), "/metrics", limit_s=100)[2].decode()
    return float(re.search(rf"^{re.escape(name)} (\S+)$", page, re.M)[1])


def closing_reasons(nodes):
    """Why node 1 has closed clients, without the many that held megabytes."""
    lines = re.findall(r".*client_closed.*", nodes.processes[1].stderr())
    return "\n".join([line for line in lines if not re.search(r"bytes=\d{7}", line)][-20:])


def fill(sweep, key, size):
    count = int(size) // len(ELEMENT) // 16 * 16
    for _ in range(count // 16):
        sweep.must(["RPUSH", key, *[ELEMENT] * 16])
    return count


def commands_near_the_limit(sweep, budget, check):
    """The sweep's inputs are too large for most commands. These must all be served."""
    limit = min((budget - 16 * MIB) * 3 // 4, budget - 38 * MIB)
    with sweep.while_filling():
        fill(sweep, "{a}sorted", limit * 0.9)
    count = fill(sweep, "{a}copied", min(limit * 0.4, 60 * MIB))
    sort = ["{a}sorted", "ALPHA", "LIMIT", 0, 1]
    copy = ["COPY", "{a}copied", "{a}to", "REPLACE"]
    for commands, reply in (([["SORT_RO", *sort]], [ELEMENT]),
                            ([["SORT", *sort, "STORE", "{a}to"]], 1),
                            ([["EVAL", CALL, 1, "{a}to", "SORT", *sort, "STORE", "{a}to"]], 1),
                            ([["LRANGE", "{a}copied", 0, -1]], [ELEMENT] * count),
                            ([["MULTI"], copy, ["EXEC"]], [1])):
        expect(sweep.must(*commands) == reply, f"the reply to {commands[0][0]}")
        check(commands[0][0])
    sweep.must(["DEL", "{a}sorted", "{a}copied", "{a}to"])


def under_pressure(mib, large, count=1, all_at_once=False, **choice):
    budget = mib * MIB
    with Serve(count, ["--memory", budget, *OPTIONS, "--script-time-ms", 60000]) as nodes:
        nodes.start_all()
        sweep = Sweep(nodes.resp(1), large, budget=budget)
        # A client that has read a large reply is served while the clients' memory is full.
        sweep.must(["SET", "{a}to", ELEMENT * 4], ["GET", "{a}to"])
        peaks = Peaks(nodes, budget)
        with Pressure(nodes.resp(1), budget) as pressure:
            sweep.while_filling = pressure.paused

            def check(what):
                peaks.record(what)
                if pressure.failures:
                    note(closing_reasons(nodes))
                pressure.check()
            commands_near_the_limit(sweep, budget, check)
            for kind in large if all_at_once else []:
                with sweep.while_filling():
                    sweep.fill(kind)
            refused = sweep.run(None, check, **choice) if large else 0
        check("the end")
        highest = ", ".join(str(size >> 20) for size in peaks.highest.values())
        note(f"peak {highest} of {mib} MiB; {refused} commands refused, "
             f"{metric(nodes, 'quorate_memory_waits_total'):.0f} waits; {pressure.writes} writes "
             f"and {pressure.pings} PINGs beside, the longest {pressure.longest_ping_s:.2f} s; "
             f"{pressure.closed_writers} writers closed")
        equal(peaks.excesses, [])
        expect(pressure.writes > 0 and pressure.pings > 0, "the other clients were not served")
        expect(pressure.closed_writers <= 1 + pressure.writes // 100, "writers were closed")


@case("commands near the limit are served within 128M under pressure")
def near_the_limit():
    under_pressure(128, [])


for size in (80, 256, 1024):
    case(f"a sample of the sweep stays within {size}M under pressure", long_only=True)(
        lambda mib=size: under_pressure(mib, ["list"], only=SAMPLE))
    case(f"the whole sweep stays within {size}M under pressure", long_only=True)(
        lambda mib=size: under_pressure(mib, tuple(COUNTERS), is_short=mib > 80))


@case("a command that spills for a minute lets compactions run, and stays within 80M",
      long_only=True)
def long_spill():
    under_pressure(80, ["set"], only=["sunionstore @to @set @set"])


@case("a sample stays within 80M beside compactions of ten times the budget", long_only=True)
def long_compactions():
    under_pressure(80, tuple(COUNTERS), all_at_once=True, only=SAMPLE)


@case("all of three nodes stay within 80M under pressure, also those that follow or forward",
      long_only=True)
def replicated():
    under_pressure(80, ["list"], count=3, only=SAMPLE)


@case("while an entry waits for a script's memory, PING and a third shard are served")
def only_its_shard_waits():
    script = "local kept = string.rep('x', 12 * 2 ^ 20) redis.log(redis.LOG_WARNING, 'holds') " \
             "while true do end"
    with Serve(1, ["--memory", "80M", "--shards", 3, "--script-time-ms", 60000,
                   "--request-timeout-ms", 100000]) as nodes:
        nodes.start_all()
        other = Sweep(nodes.resp(1))
        fill(other, "{a}list", 38 * MIB)
        with Resp(nodes.resp(1), 100) as holder, Resp(nodes.resp(1), 100) as waiter:
            holder.send(encode("EVAL_RO", script, 1, "{c}"))
            wait_until(lambda: "holds" in nodes.processes[1].stderr(), 100, "the script runs")
            waits = metric(nodes, "quorate_memory_waits_total")
            waiter.send(encode("SORT", "{a}list", "ALPHA", "LIMIT", 0, 1, "STORE", "{a}first"))
            wait_until(lambda: metric(nodes, "quorate_memory_waits_total") > waits, 100, "a wait")
            for i in range(1, 20):
                equal(other.must(["PING"], ["INCR", "{b}count"]), i)
            equal(other.must(["Q.WITH", "LEVEL", "local", "EXISTS", "{a}first"]), 0)
            equal(select.select([waiter.socket], [], [], 0)[0], [])
            other.must(["SCRIPT", "KILL"])
            expect(isinstance(holder.read(), Error))
            equal(waiter.read(), 1)
        expect_within(nodes, 1, "both")


@case("a large reply that is not read gives way to a command that needs its memory")
def unread_reply():
    with Serve(1, ["--memory", "80M", *OPTIONS]) as nodes:
        nodes.start_all()
        client = Sweep(nodes.resp(1))
        fill(client, "{a}list", 38 * MIB)
        with Resp(nodes.resp(1), 100) as stalled:
            stalled.send(encode("LRANGE", "{a}list", 0, 650))
            expect(select.select([stalled.socket], [], [], 100)[0], "no reply began")
            equal(client.must(["SORT", "{a}list", "ALPHA", "LIMIT", 0, 1, "STORE", "{a}to"]), 1)
            wait_until(lambda: "client_closed" in nodes.processes[1].stderr(), 100, "it is closed")
            contains(nodes.processes[1].stderr(), "a large command needs the memory")
        expect_within(nodes, 1, "both")


if __name__ == "__main__":
    main(slices.chosen)

#!/usr/bin/python3
"""Thousands of clients ask for much and read little: memory stays bounded, nobody else is slowed.

SLOW_READERS=10000 (`make bench NAME=slow-readers`) is the full crowd (slow_crowd.c), against
the memory that a server allows by default. Only that benchmark compares speeds: a normal load
measures the crowded server and a quiet one in turn, so that whatever else the machine does hits
both, the crowd's own work included. Compared are medians of ratios.
"""
# time limit: 1200 s
import os
import re
import statistics
import sys
import time

from chaos import ROOT, TOOLS, Process, Resp, Serve, case, expect, main, note, resp, wait_until

sys.path.insert(0, str(ROOT / "tests" / "bench"))
from generator import run_load  # noqa: E402
from harness import http_get  # noqa: E402
from probes import cpu_seconds  # noqa: E402

CLIENTS = int(os.environ.get("SLOW_READERS", "600"))
IS_FULL = CLIENTS >= 10000
MIB = 1024 * 1024
LIMIT_MIB = 512 if IS_FULL else 64
# Of docs/reference/limits.md: what each connection may have besides, its own structures included,
# and what a turn of the loop may bring before anybody looks.
OWN_KIB = 64
TURN_MIB = 96
SLOWER_MAX = 1.2
ROUNDS, ROUNDS_MAX = 5, 15
EVERY_MS = 10000 if IS_FULL else 1000

servers = {}


def memory_mib(pid, what):
    with open(f"/proc/{pid}/status") as file:
        return int(re.search(rf"{what}:\s+(\d+)", file.read()).group(1)) / 1024


def fill(port):
    with Resp(port) as client:
        client.ok("SET", "big", b"x" * MIB)
        client.ok("SET", "small", "v" * 100)
        for _ in range(10):
            client.ok("RPUSH", "list", *[b"e" * 1000] * 100)
        for first in range(0, 10000, 1000):
            client.ok("MSET", *[word for key in range(first, first + 1000)
                                for word in (f"bench:{key:010d}", "v" * 128)])


def start(name):
    server = Serve(1, ["--clients-max", CLIENTS + 1000, "--client-memory-max", f"{LIMIT_MIB}M"])
    server.start_all()
    fill(server.resp(1))
    servers[name] = server
    return server


def metric(server, name):
    _, _, page = http_get(server.http(1), "/metrics")
    return float(re.search(rf"^{name} (\S+)$", page.decode(), re.M).group(1))


def is_at_rest(pid):
    """The crowd has what it can get, and the server little to do."""
    before = cpu_seconds(pid)
    time.sleep(1)
    return cpu_seconds(pid) - before < 0.1


def load(server):
    """(requests a second, p99 in us) of a normal load; new connections each time."""
    found = run_load([server.resp(1)], reads=100, clients=20, keys=1000, warm_up_ms=200,
                     duration_ms=800)
    return found["ops_per_s"], found["p99_us"]


@case("a crowd that asks for much and reads little gets no more memory than it may have")
def bounded():
    server = start("crowded")
    pid = server.processes[1].pid
    before = memory_mib(pid, "VmRSS")
    crowd = Process([TOOLS / "slow_crowd", "--port", server.resp(1), "--http", server.http(1),
                     "--clients", CLIENTS, "--http-clients", min(CLIENTS // 10, 900),
                     "--every-ms", EVERY_MS], server.directory, "crowd")
    servers["crowd"] = crowd
    wait_until(lambda: "ready" in crowd.stdout(), 120, "everybody in the crowd has asked")
    wait_until(lambda: is_at_rest(pid), 600 if IS_FULL else 60, "the crowd has what it can get")
    used = metric(server, "quorate_client_memory_bytes") / MIB
    peak = memory_mib(pid, "VmHWM") - before
    allowed = LIMIT_MIB + CLIENTS * OWN_KIB / 1024 + TURN_MIB
    note(f"{CLIENTS} clients: {peak:.0f} MiB at most, of {allowed:.0f}; "
         f"{used:.0f} MiB of {LIMIT_MIB} counted now; closed for it: "
         f"{metric(server, 'quorate_clients_given_up_total'):.0f}")
    expect(used > LIMIT_MIB / 2, "the crowd did not ask for enough")
    expect(peak < allowed, f"{peak} MiB")


@case("a normal load beside the crowd is served without an error")
def served():
    expect(servers["crowd"].is_running(), "the crowd is gone")
    note(f"{load(servers['crowded'])[0]:.0f} requests a second")  # load() fails on any error.


def not_slowed():
    crowded, quiet = servers["crowded"], start("quiet")
    expect(servers["crowd"].is_running(), "the crowd is gone")
    faster, later = [], []
    while True:
        pair = [("crowded", crowded), ("quiet", quiet)]
        result = {name: load(server) for name, server in
                  (pair if len(faster) % 2 else reversed(pair))}
        faster.append(result["quiet"][0] / result["crowded"][0])
        later.append(result["crowded"][1] / result["quiet"][1])
        slower = statistics.median(faster), statistics.median(later)
        if len(faster) >= ROUNDS and max(slower) < SLOWER_MAX or len(faster) == ROUNDS_MAX:
            break
    note(f"{len(faster)} rounds: {slower[0]:.2f} times the requests, {slower[1]:.2f} times p99; "
         f"each {' '.join(f'{a:.2f}/{b:.2f}' for a, b in zip(faster, later))}")
    expect(max(slower) < SLOWER_MAX, slower)
    expect(quiet.processes[1].stop() == 0, "quiet")


if IS_FULL:
    case("a normal load beside the crowd is slowed by less than 20 %")(not_slowed)


@case("who asks for a large value beside the crowd hears BUSY until it has it, then goes first")
def large_values():
    port = servers["crowded"].resp(1)

    def first():
        client = Resp(port)
        reply = client.command("GET", "big")
        expect(reply == b"x" * MIB or str(reply).startswith("BUSY"), str(reply)[:200])
        return client if reply == b"x" * MIB else client.close()
    with wait_until(first, 60, "a large value") as client:
        for _ in range(20):
            expect(client.command("GET", "big") == b"x" * MIB, "one that was read before")


@case("the crowd leaves, and its memory is free again")
def gone():
    server, crowd = servers["crowded"], servers["crowd"]
    expect(crowd.stop() == 0, crowd.stderr())
    note(crowd.stdout())
    wait_until(lambda: metric(server, "quorate_client_memory_bytes") == 0, 30, "nothing is held")
    expect(resp(server.resp(1), "PING") == "PONG", "the server answers")
    expect(server.processes[1].stop() == 0, "crowded")


main()

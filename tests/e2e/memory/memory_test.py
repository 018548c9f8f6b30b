#!/usr/bin/python3
# takes: 2 s
# time limit: 600 s
"""The memory budget on real processes, by the bytes that a node accounts for.

The cases under load also judge resident memory; tests/dialects/image_test.py has a real limit.
"""
import re
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, free_base_port, http_get,
                     main, note, run, wait_until)
from helpers.memory_sweep import BUDGET, MIB, expect_within
from helpers.mixed_writes import MixedWrites

LOG_MAX = 9 * MIB
PATIENT = ("--request-timeout-ms", "100000")
# Nothing is flushed or compacted.
ROOMY = {"memory": "0", "log_keep_bytes": "4G", "table_memory": "1G"}


def metric(nodes, node, name):
    text = http_get(nodes.http(node), "/metrics", limit_s=60)[2].decode()
    return float(re.search(rf"^{name} (\S+)$", text, re.M).group(1))


def expect_within_budget(nodes, node):
    equal(metric(nodes, node, "quorate_memory_budget_bytes"), BUDGET)
    peak = expect_within(nodes, node, f"node {node}")
    note(f"node {node}: peak {peak >> 20} MiB")


def create_leaderless(nodes):
    def created():
        code, _, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless",
                            "--rf", nodes.nodes, "--number", "1", "--level", "quorum",
                            "--http", f"127.0.0.1:{nodes.http(1)}"])
        return code == 0 or "exists" in err
    wait_until(created, 60, "the keyspace is created")


def restart(nodes, node, **settings):
    nodes.start(node, **settings)
    nodes.wait_ready([node])


@case("below the minimum, or with a malformed share, a node refuses to start and says why")
def minimum():
    for words, wanted in ((["--memory", "79M"], "79M is below the minimum of 80M for a node"),
                          (["--memory", "100M", "--cells", "3"], "minimum of 176M"),
                          (["--memory", "128M", "--profile", "replicas"], "minimum of 240M"),
                          *((["--memory", share], f"'{share}' is not a whole percentage from 1%")
                            for share in ("0%", "101%", "12.5%", "%", "5%G", "-5%"))):
        code, _, err = run([QUORATE, "serve", "--check-config", *words])
        equal(code, 2, err)
        contains(err, wanted)


@case("cells share the budget, which is logged with its parts")
def cells():
    options = ["--memory", "128M", "--cells", "2", "--cell-port-step", "10"]
    with Serve(1, options, free_base_port(3)) as nodes:
        nodes.start_all()
        contains(nodes.processes[1].stderr(), f"event=memory_budget bytes={128 * MIB} "
                 f"source=setting table={12 * MIB} block_cache={4 * MIB} log={12 * MIB}")
        equal(metric(nodes, 1, "quorate_memory_budget_bytes"), 128 * MIB)
        equal(metric(nodes, 1, "quorate_log_memory_max_bytes"), 6 * MIB)


@case("a log written under a larger budget is recovered within a small one, in both engines",
      long_only=True)
def smaller_budget():
    with Serve(1, PATIENT) as nodes:
        restart(nodes, 1, shards="4", **ROOMY)
        create_leaderless(nodes)
        loads = [MixedWrites(nodes.resp(1), keyspace) for keyspace in (0, 1)]
        for load in loads:
            load.write(200 * MIB)
        expect(metric(nodes, 1, "quorate_log_memory_bytes") > 2 * LOG_MAX, "the log is small")
        loads[1].interrupt(nodes.processes[1].kill)
        for is_first in (True, False):
            nodes.start(1, shards="4", memory="80M")
            nodes.wait_ready(limit_s=240)  # The recovery writes some gigabytes.
            loaded = re.findall(r"loaded_bytes=(\d+)", nodes.processes[1].stderr())
            expect(loaded or not is_first, "the log was not compacted at the start")
            expect(all(int(size) <= LOG_MAX for size in loaded), f"loaded: {loaded}")
            for load in loads:
                load.verify()
            expect_within_budget(nodes, 1)
            nodes.processes[1].kill()


@case("a follower that was away catches up, and every node stays within its budget",
      long_only=True)
def follower():
    with Serve(3, ["--memory", "80M", "--shards", "4", *PATIENT]) as nodes:
        nodes.start_all()
        create_leaderless(nodes)
        loads = [MixedWrites(nodes.resp(1), keyspace) for keyspace in (0, 1)]
        nodes.processes[3].send_signal(signal.SIGSTOP)
        for load in loads:
            load.write(100 * MIB)
            wait_until(lambda: metric(nodes, 1, "quorate_log_memory_bytes") <= LOG_MAX, 60,
                       "the log is below its limit")
        nodes.processes[3].send_signal(signal.SIGCONT)
        for load in loads:
            load.write(30 * MIB)
        expect_within_budget(nodes, 1)
        nodes.processes[1].kill()
        for load in loads:
            load.verify(nodes.resp(3))
        for node in (2, 3):
            expect_within_budget(nodes, node)


if __name__ == "__main__":
    main()

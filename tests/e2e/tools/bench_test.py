#!/usr/bin/python3
# time limit: 600 s
"""`quorate bench` against nodes and against servers that misbehave; the report of `make bench`."""
import contextlib
import io
import itertools
import json
import signal
import socket
import sys
import threading
import time
import types
import unittest.mock

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Process, Resp, Serve, case, contains, encode, equal, expect,
                     free_base_port, main, need, new_directory, resp, run, wait_until)

sys.path.insert(0, str(ROOT / "tests" / "bench"))
import interfaces  # noqa: E402
import levelling  # noqa: E402
from generator import TOOLS, Load, run_load  # noqa: E402
from report import (background, capacity, loads, page, results, rows, systems,  # noqa: E402
                    targets, turns)

STALL_US = 400000
ONE_READER = ("--clients", 1, "--reads", 100)


def command(port, *flags):
    return [QUORATE, "bench", "--nodes", f"127.0.0.1:{port}", "--warm-up-ms", 0, *flags]


def bench(port, *flags, code=0):
    got, out, err = run(command(port, "-o", "json", *flags))
    equal(got, code, err)
    return json.loads(out)


def refused(port, flags, code, reason):
    got, _, err = run(command(port, *flags))
    equal(got, code, err)
    contains(err, reason)


def fake_server(pause_s=lambda number: 0, reply=b"$1\r\nv\r\n"):
    """The port of a server for ONE_READER."""
    listener = socket.create_server(("127.0.0.1", 0))

    def serve():
        with listener, listener.accept()[0] as client, contextlib.suppress(OSError):
            for number in itertools.count():
                if not client.recv(len(encode("GET", "k" * 16)), socket.MSG_WAITALL):
                    return
                time.sleep(pause_s(number))
                client.sendall(reply)
    threading.Thread(target=serve, daemon=True).start()
    return listener.getsockname()[1]


@case("a fill writes each key once, reads find them, and a cluster-aware client saves the hop")
def cluster():
    with systems.Quorate(3, 0, shards=6, options=["--prefer-leader-ms", 0]) as nodes:
        def forwarded(port, *flags):
            before = nodes.total("quorate_requests_forwarded_total")
            equal(bench(port, "--fill", "--keys", 600, "--pipeline", 3, *flags)["operations"], 600)
            return nodes.total("quorate_requests_forwarded_total") - before
        leaders = wait_until(nodes.leaders, 30, "leaders")
        port = nodes.resp(min(nodes.all_nodes(), key=leaders.count))
        reads = ("--reads", 100, "--keys", 600, "--distribution", "zipf", "--rate", 1000,
                 "--duration-ms", 100)
        equal(bench(port, *reads)["misses"], 100)
        expect(forwarded(port) > 300)
        wait_until(lambda: forwarded(port, "--cluster-aware") == 0, 20, "nothing is forwarded")
        equal(resp(port, "DBSIZE"), 600)
        equal(len(resp(port, "GET", "bench:0000000599")), 128)
        equal(bench(port, *reads, "--level", "linearizable")["misses"], 0)
        refused(port, [*reads, "--level", "nonsense"], 1, "100 requests failed")


@case("values larger than a socket's buffer arrive whole, in the keyspace that was named")
def keyspace():
    with Serve(1, ["--shards", 1]) as node:
        node.start_all()
        refused(node.resp(1), ["--keyspace", 77], 1, "keyspace")
        equal(run([QUORATE, "keyspace", "create", "other", "--rf", 1, "--shards", 1, "--number", 7,
                   "--http", f"127.0.0.1:{node.http(1)}"])[0], 0)
        with Resp(node.resp(1)) as client:
            wait_until(lambda: client.command("SELECT", 7) == "OK", 20, "the keyspace")
            bench(node.resp(1), "--keyspace", 7, "--fill", "--keys", 8, "--value-size", "1M",
                  "--clients", 1, "--pipeline", 8)
            equal(client.ok("STRLEN", "bench:0000000007"), 1 << 20)


@case("a stall shows in the percentiles of an open loop, where a closed loop omits it")
def stall():
    def pause_s(number):
        return STALL_US / 1e6 if number == 20 else 0
    closed = bench(fake_server(pause_s), *ONE_READER, "--duration-ms", 1000)
    opened = bench(fake_server(pause_s), *ONE_READER, "--duration-ms", 1000, "--rate", 200)
    expect(closed["max_us"] >= STALL_US > 2 * closed["p90_us"], closed)
    expect(opened["p90_us"] >= STALL_US / 2, opened)
    equal(sum(count for _, count in opened["histogram"]), 200)


@case("requests that a slow server leaves no place for are counted, and the run fails")
def overload():
    seen = bench(fake_server(lambda _: 0.01), *ONE_READER, "--rate", 10000, "--duration-ms", 100,
                 "--timeout-ms", 1000, code=1)
    equal(seen["unsent"] + seen["all_operations"], 1000)
    equal(sum(count for _, count in seen["histogram"]), 1000)


@case("Ctrl-C ends a run with its figures")
def interrupted():
    process = Process(command(fake_server(), *ONE_READER, "--duration-ms", 600000,
                              "--every-ms", 20), new_directory())
    wait_until(lambda: "ops/s" in process.stdout(), 20, "a line meanwhile")
    equal(process.stop(signal.SIGINT), 0)
    contains(process.stdout(), "throughput")


@case("no server, a silent one, a strange one and bad flags are errors with a reason")
def mistakes():
    refused(free_base_port(1), [], 1, "cannot reach")
    refused(fake_server(reply=b""), [*ONE_READER, "--timeout-ms", 200], 1, "no reply within")
    refused(fake_server(reply=b"HTTP/1.1 400\r\n"), ONE_READER, 1, "port for clients")
    refused(fake_server(reply=b"+OK\r\n+OK\r\n"), ONE_READER, 1, "not a valid reply")
    refused(1, ["--reads", 101], 2, "reads")
    refused(1, ["--value-size", "16M", "--clients", 64], 1, "cannot reach")
    refused(1, ["--value-size", "16M", "--clients", 65], 2, "in flight")


@case("etcd gets values larger than the window of HTTP/2, and a key that it lacks is told",
      long_only=True)
def etcd():
    need("etcd")
    with systems.Etcd(1, 20, 100000) as node:
        def misses(reads):
            return run_load([node.resp(1)], **node.flags(), tolerance=1, reads=reads, clients=2,
                            pipeline=4, rate=50, warm_up_ms=0, duration_ms=1000)["misses"]
        equal(misses(100), 50)
        node.fill()
        equal(misses(50), 0)
        equal(len(node.call(1, "kv/range", 10, key="bench:0000000019")["kvs"][0]["value"]), 133336)


@case("a template sends whole pipelines with new keys and ids, and reports errors and misses")
def template():
    with systems.Quorate(1, 0) as node:
        def load(commands, tolerance=0):
            return run_load([node.resp(1)], commands=commands, tolerance=tolerance, clients=2,
                            pipeline=2, keys=10**9, rate=200, warm_up_ms=0, duration_ms=100)
        equal(load("SET {key} {value};GET {same};INCR n REQID {id}")["all_operations"], 20)
        equal((resp(node.resp(1), "DBSIZE"), resp(node.resp(1), "GET", "n")), (21, b"20"))
        equal(load("GET {key};PING", tolerance=1)["misses"], 20)
        equal(load("MULTI;MGET n n;LRANGE none 0 1;EXEC;PING")["all_operations"], 20)
        code, _, err = run([TOOLS / "template_load", "LPOP n;PING", "--nodes",
                            f"127.0.0.1:{node.resp(1)}", "--warm-up-ms", 0, "--duration-ms", 10])
        equal(code, 1)
        contains(err, "WRONGTYPE")
        node.add_user()
        for commands, errors in (("ZADD z {number} {time}", 0), ("FLUSHALL", 20)):
            flags = {"login": node.login, "rate": 200, "warm_up_ms": 0, "duration_ms": 100}
            with Load([node.resp(1)], commands=commands, clients=2, **flags) as logged_in:
                logged_in.process.wait(60)
                equal(json.loads(logged_in.process.stdout())["errors"], errors)


@case("the relay delays both directions, and passes on the end of a connection")
def relay():
    port = free_base_port(1)
    process = Process([TOOLS / "delay_relay", 20000, port, fake_server(), port + 1, port + 2],
                      new_directory())
    wait_until(process.stdout, 10, "the relay listens")
    expect(bench(port, *ONE_READER, "--duration-ms", 100)["histogram"][0][0] >= 39000)
    with socket.create_server(("127.0.0.1", port + 2)) as listener, Resp(port + 1) as client:
        with listener.accept()[0] as accepted:
            accepted.sendall(b"+last\r\n")
        equal(client.read(), "last")
        expect(client.is_closed_by_peer())
    process.kill()


@case("the floor syncs each lone write on a majority, and a system that fails costs only its cell")
def row():
    entries = [*rows.closed_loop("", "floor", reads=0, clients=1).entries,
               *rows.closed_loop("", "read-floor", reads=100, clients=1).entries,
               *rows.closed_loop("", "single", level="nonsense").entries]
    options = types.SimpleNamespace(keys=10, rounds=1, seconds=0.7)
    with contextlib.redirect_stderr(io.StringIO()):
        ((_, cells),) = turns.measure_rows({"set": turns.Row("", entries)}, options)
    contains(cells["single"]["failed"], "requests failed")
    (floor,) = cells["floor"]["runs"]
    expect(2 <= floor["syncs"] / floor["all_operations"] <= 3, floor)
    (reads,) = cells["read-floor"]["runs"]
    equal((reads["syncs"], reads["misses"], len(reads["cpu_s"])), (0, 0, 2))

    directory = new_directory()
    for name in ("set", "set-c1"):
        setting = f"today, commit of-{name}; here"
        results.save(directory, name, {"title": "SET", "setting": setting, "cells": cells})
    path, report = directory / "page.md", directory / "REPORT.md"
    runs = directory / "README.md"
    for each in path, report, runs:
        each.write_text(f"by hand\n{page.BEGIN}stale\n{page.END}by hand too\n")
    text = page.publish(results.load(directory, rows.ROWS), path, report, directory).read_text()
    expect(text.startswith(f"by hand\n{page.BEGIN}\n| work |") and text.endswith("too\n"), text)
    expect("stale" not in text, text)
    contains(text, "\n- here\n")
    for part in ("\n- today, commit of-set; here: `set`\n", "(`set`) | floor | ", "(`set-c1`)",
                 "one node | failed"):
        contains(runs.read_text(), part)
    expect(not any(word in text for word in ("target", "verdict", "commit")), text)
    contains(report.read_text(), "0 met, 0 missed")


@case("verdicts follow from the figures, and neither quiet time nor a backlog hides short work")
def verdicts():
    def runs(figure, *each, **others):
        return {"runs": [{figure: value, **others} for value in each]}
    took_us = [100] * 200 + [200, 9000, 8000, 7000, 6000, 5000, 100, 100]
    intervals = [{"from_us": second * 10**6, "to_us": (second + 1) * 10**6, "histogram": [[us, 50]]}
                 for second, us in enumerate(took_us)]
    seen = intervals, [(200.2, 200.4)], 100000
    busy, quiet = background.busy_intervals(*seen), background.quiet_intervals(*seen)
    work = background.compare(busy, quiet, 1)
    sustained, short = {"measured_us": 30 * 10**6}, {"measured_us": 5 * 10**6}
    cells = {"set": {"quorate": runs("ops_per_s", 1, 130, 900, **sustained),
                     "replicated": runs("ops_per_s", *[100] * 3, **sustained),
                     "redis": runs("ops_per_s", *[260] * 3, **short)},
             "zadd": {"quorate": runs("ops_per_s", 100, 100, **short),
                      "replicated": runs("ops_per_s", 100, 100, **short)},
             "capacity": {"get-3": runs("capacity", 10), "get-12": runs("capacity", 29),
                          "set-24": runs("capacity", 60), "set-control": runs("capacity", 80)},
             "set-setups": {"quorate": runs("ops_per_s", *[80] * 5),
                            "tls": runs("ops_per_s", *[40] * 5)},
             "compaction": {"quorate": {"runs": [work] * 4 + [{**work, "compaction_cpu_s": 1}]}},
             "failover": {"quorate": runs("gap_s", 0.1), "etcd": runs("gap_s", 1)},
             "memory": {"quorate": {"runs": [{"resident_bytes": 348 << 20, "ops_per_s": 36,
                                              "cached_ops_per_s": 100}] * 5}}}
    judged = targets.judge({name: {"cells": each} for name, each in cells.items()})
    equal([(round(each["value"], 2), each["verdict"]) for each in judged if "value" in each],
          [(1.3, "not established"), (0.5, "(turns of 30 s : 5 s)"), (1, "met (turns of 5 s)"),
           (2.9, "(only 1 of 2 rounds)"), (0.75, "missed (only 1 of 2 rounds)"),
           (0.5, ""), (90, "(a compaction in only 1 of 5 turns)"), (0.1, "(only 1 of 5 rounds)"),
           (0.36, ""), (348, "")])
    equal(sum(bool(each["goal"]) for each in targets.judge({})), 10)


@case("runs of one build are pooled, and a ratio uses only those that measured both sides")
def pooling():
    def measured(pool, **rates):
        return {"pool": pool, "cells": {name: {"runs": [{"ops_per_s": rate}]}
                                        for name, rate in rates.items()}}
    row = {}
    for each in (measured("old", quorate=1, redis=1), measured("new", quorate=50, redis=100),
                 measured("new", quorate=999), measured("new", quorate=90, redis=100)):
        row = results.pooled(row, each)
    equal(results.values(row["cells"]["quorate"]), [50, 999, 90])
    verdict = page.headline_verdicts({"set": row}, "redis")["SET"]
    equal((verdict["ours"], verdict["value"], verdict["samples"]), (70, 0.7, [0.5, 0.9]))


@case("turns are not pooled across a change of the benchmark's scripts")
def changed_method():
    options = types.SimpleNamespace(seconds=1, keys=1)
    with unittest.mock.patch.object(results, "METHOD", new_directory()):
        before = results.pool_of(options)
        (results.METHOD / "capacity.py").write_text("NODES_PER_GENERATOR = 3")
        expect(results.pool_of(options) != before)


@case("a turn that fails keeps the earlier turns of its entry")
def late_failure():
    rates = [7]
    row = turns.Row("", [turns.Entry("a", "", None, lambda *_: {"ops_per_s": rates.pop()})])
    with turns.Pool() as pool, contextlib.redirect_stderr(io.StringIO()):
        cell = row.measure(pool, types.SimpleNamespace(rounds=3, keys=1))["a"]
    equal((results.values(cell), results.problem(cell)), ([7], "failed: pop from empty list"))


@case("sections are published with their own commits, and rows of an older release are dropped")
def commits():
    def measured(release, commit, *names):
        runs = [{"ops_per_s": 10, "measured_us": 30 * 10**6}] * 2
        return {"title": "", "setting": f"today, commit {commit}; here; Quorate {release}, etcd 3",
                "cells": {name: {"title": name, "runs": runs} for name in ("quorate", *names)}}
    folder = new_directory()
    path, report, readme = (folder / name for name in ("page.md", "report", "readme"))
    for each in path, report, readme, folder / "README.md":
        each.write_text(page.BEGIN + page.END)
    for saved in ({"set": measured("0.9.0", "old", "replicated"),
                   "script": measured("0.9.0", "old", "redis")},
                  {"zadd": measured("0.10.0", "first", "replicated")},
                  {"sadd": measured("0.10.0", "second", "replicated")}):
        page.publish(saved, path, report, folder, readme)
    equal(list(page.published(folder)), ["zadd", "sadd"])
    for part in ("| 0.10.0, first | ≥ 1 | met |", "| 0.10.0, second | ≥ 1 | met |",
                 "| SET / three Valkeys |  |  |  |  | ≥ 1 | not measured"):
        contains(report.read_text(), part)
    expect("0.9.0" not in path.read_text())
    contains(readme.read_text(), "| --- |\n| ZADD, pipeline 16 | 10 | 10 |\n\n")


@case("capacity counts only the requests between its two samples")
def requests():
    intervals = [{"from_us": second * 10**6, "to_us": (second + 1) * 10**6,
                  "histogram": [[5, 60], [9, 40]]} for second in range(5)]
    equal(capacity.requests_between(intervals, 1.5, 3.25), 175)


@case("the control of capacity gives each of its nodes an equal share of the slots")
def control():
    def cluster_slots(first_port):
        return [[shard * 16384 // 12, (shard + 1) * 16384 // 12 - 1, [b"", first_port + shard % 3]]
                for shard in range(12)]
    with capacity.serving_slots() as server:
        server.slot_map = capacity.striped_map([cluster_slots(3 * each) for each in range(8)])
        runs = resp(server.server_address[1], "CLUSTER", "SLOTS")
    equal([slot for first, last, _ in runs for slot in range(first, last + 1)], list(range(16384)))
    for port in range(24):
        share = sum(last + 1 - first for first, last, leader in runs if leader[1] == port) / 16384
        expect(0.98 < 24 * share < 1.02, (port, share))


@case("gaps between interfaces are ratios of summed costs, and the worst comes first")
def gaps():
    def cell(title, *turns):
        return {"title": title, "runs": [{"cpu_s": [cpu_s / 2] * 2, "all_operations": count,
                                          "client_cpu_s": 1, "written_bytes": 0}
                                         for cpu_s, count in turns]}
    cells = {"raft": cell("peer", (1, 10**6), (1, 10**6)),
             "one": cell("a", (1, 10**6), (1, 600000)),
             "causal": cell("b", (1, 10**6), (5, 10**6)), "all": {"title": "c", "failed": "why"}}
    saved = {"set-p16-many": {"title": "SET", "figure": "cpu", "cells": cells},
             "client": {"title": "GET", "figure": "cpu with client",
                        "cells": {name: cells[name] for name in ("raft", "causal")}}}
    equal(interfaces.gaps_table(saved).splitlines()[2:],
          ["| SET | c / peer | failed: why |  |  |",
           "| SET | b / peer | 3 : 1 | **3.00** | 1.00 5.00 |",
           "| GET | b / peer | 4 : 2 | **2.00** | 1.00 3.00 |",
           "| SET | a / peer | 1.25 : 1 | **1.25** | 1.00 1.67 |"])
    equal([line.split(" | ")[-1] for line in interfaces.targets_table(saved).splitlines()[2:6]],
          ["not established |", "missed |", "not measured: not run |",
           "not measured: the peer's count is 0 |"])


@case("the HTTP generator fills each key, passes causal metadata on, and counts what failed")
def http_load():
    def load(template, tolerance=0, **flags):
        return run_load([node.http(1)], "http", tolerance, commands=template, clients=2, keys=20,
                        fill=True, **flags)
    with systems.Quorate(1, 20) as node:
        node.leader()
        equal(load("GET /v1/default/k{number}", tolerance=1)["misses"], 20)
        load("PUT /v1/default/k{number}\n\n{value}", pipeline=3, value_size=200000)
        equal(resp(node.resp(1), "STRLEN", "k0000000019"), 200000)
        equal(load("GET /v1/default/k{number}", pipeline=3)["all_operations"], 20)
        resp(node.resp(1), "SET", "token-", '{"causal_payload":"seen"}')
        equal(load("GET /v1/default/token-{past}", tolerance=1)["misses"], 18)
        batch = "POST /v1/default\nContent-Type: application/json\n\n"
        for template in "GET /v1/default/k?level=no", batch + '[{"op":"get","key":"none"}]':
            with Load([node.http(1)], "http", template, keys=20, fill=True) as failing:
                equal(failing.process.wait(60), 1)
                equal(json.loads(failing.process.stdout())["errors"], 20)


@case("the soak accepts a warm-up, cycles and a spike, but no steady growth and no short run")
def soak_rule():
    def passes(shape, count=720):
        return levelling.has_levelled_off([shape(index) for index in range(count)], 0.05)
    expect(passes(lambda index: min(index, 240)), "a warm-up")
    expect(passes(lambda index: 100 + index % 50), "cycles")
    expect(passes(lambda index: 10**6 if index == 719 else 100), "a spike")
    expect(passes(lambda index: 100 if index < 480 else 105), "growth at the limit")
    expect(not passes(lambda index: 100 if index < 480 else 106), "growth past the limit")
    expect(not passes(lambda index: 100 + index % 50 + index / 20), "a leak under cycles")
    expect(passes(lambda index: 1, levelling.SAMPLES_MIN), "enough samples")
    expect(not passes(lambda index: 1, levelling.SAMPLES_MIN - 1), "too few samples")


@case("in the setting of a cloud, a confirmed write waits for two links and a sync in each system",
      long_only=True)
def cloud():
    need("valkey-server")
    latencies = systems.Latencies(sync_us=30000, link_us=10000)
    for kind, load in ((systems.Quorate, loads.generator(reads=0, clients=1)),
                       (systems.Redis, loads.confirmed("SET {key} {value}", clients=1))):
        with kind(3, 10, latencies=latencies) as system:
            run = load(system, system.ports("leader"), 0.2)
            expect(run["p50_us"] >= 49000, run)


@case("every published row that waits for no compaction or join runs, and is not run again",
      long_only=True)
def main_rows():
    sections = [*rows.TARGET_SECTIONS, "setups", "applications", "background", "failover", "large"]
    out = new_directory()
    names = {name for each in sections for name in rows.SECTIONS[each]} - {"compaction", "join"}
    names.add("offered-cloud")
    line = [ROOT / "tests/bench/bench.py", "--only", ",".join(names), "--rounds", 1, "--seconds",
            0.5, "--keys", 2000, "--out", out, "--data", new_directory(), "--resume"]
    code, _, err = run(line, limit_s=1400, env={"QUORATE_BIN": QUORATE})
    equal(code, 0, err)
    saved = results.load(out, names)
    equal(set(saved), names)
    absent = {name for name, each in saved.items() for cell in each["cells"].values()
              if "absent" in cell}
    contains((out / "report.md").read_text(), "| SET / three Valkeys with WAITAOF |")
    err = run(line, limit_s=240, env={"QUORATE_BIN": QUORATE})[2]
    equal({name for name in names if f"\n{name}, after" in f"\n{err}"}, absent)


@case("every row of the benchmarks of resident data and of eviction runs", long_only=True)
def memory_rows():
    need("valkey-server")
    need("kvrocks")
    for script, line_count, flags in (
            ("resident.py", 15, ["--scale", 0.002, "--rounds", 1, "--write-rounds", 1]),
            ("eviction.py", 25, ["--keys", 2000, "--hit-keys", 2000, "--rounds", 1])):
        code, out, err = run([ROOT / "tests/bench" / script, *flags], limit_s=900,
                             env={"QUORATE_BIN": QUORATE})
        equal(code, 0, err)
        equal(out.count("\n| ") - 2 * out.count("\n| ---") - out.count("\n|---"), line_count, out)


@case("every part of the benchmark of interfaces runs", long_only=True)
def interface_rows():
    need("valkey-server")
    need("kvrocks")
    code, out, err = run([ROOT / "tests/bench/interfaces.py", "--size", "short", "--keys", 2000,
                          "--shapes", "many", "--rounds", 1, "--out", new_directory(), "--data",
                          new_directory()], limit_s=600, env={"QUORATE_BIN": QUORATE})
    equal(code, 0, err)
    equal(out.partition("| interface / peer |")[2].count("**") // 2, 57, out)


main()

#!/usr/bin/python3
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
from unittest import mock

from harness import (QUORATE, ROOT, Process, Resp, Serve, case, contains, encode, equal, expect,
                     free_base_port, main, need, new_directory, resp, run, wait_until)

sys.path.insert(0, str(ROOT / "tests" / "bench"))
from generator import run_load  # noqa: E402
from report import background, page, results, systems, targets, turns  # noqa: E402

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
            equal(bench(port, "--fill", "--keys", 600, "--pipeline", 4, *flags)["operations"], 600)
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
    refused(fake_server(reply=b"+OK\r\n+OK\r\n"), ONE_READER, 1, "no reply to a request")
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


@case("the floor syncs each lone write on a majority, and a system that fails costs only its cell")
def row():
    entries = [turns.Entry("Quorate", turns.QUORATE_1, flags={"level": "nonsense"}),
               turns.Entry("floor", turns.FLOOR_3)]
    with turns.Pool(10) as pool, contextlib.redirect_stderr(io.StringIO()):
        cells = turns.Row("", entries, {"reads": 0, "clients": 1}).measure(pool, 1, 0.7)
    contains(cells["Quorate"]["failed"], "requests failed")
    (floor,) = cells["floor"]["runs"]
    expect(2 <= floor["syncs"] / floor["all_operations"] <= 3, floor)

    directory = new_directory()
    for name in ("set", "set-c1"):
        results.save(directory, "rows", name, {"setting": "here", "cells": cells})
    path = directory / "page.md"
    path.write_text(f"by hand\n{page.BEGIN}stale\n{page.END}by hand too\n")
    with mock.patch.object(page, "draw"):
        text = page.publish(results.load(directory, ["rows"]), path).read_text()
    expect(text.startswith("by hand\n") and text.endswith("too\n") and "stale" not in text, text)
    for part in ("(`set`) | Quorate | failed", "(`set-c1`)", "| floor | **", "0 met, 0 missed"):
        contains(text, part)


@case("verdicts follow from the figures, and neither quiet time nor a backlog hides short work")
def verdicts():
    def rates(*each):
        return {"runs": [{"ops_per_s": rate} for rate in each]}
    took_us = [100] * 200 + [200, 9000, 8000, 7000, 6000, 5000, 100, 100]
    intervals = [{"from_us": second * 10**6, "to_us": (second + 1) * 10**6, "histogram": [[us, 50]]}
                 for second, us in enumerate(took_us)]
    join = background.compare(intervals, [(200.2, 200.4)], [], rate=100000)
    cells = {"set": {"Quorate": rates(1, 75, 75, 80, 900), "floor": rates(*[100] * 5),
                     "etcd, 64 clients": rates(*[17] * 5)},
             "tail-set": {"Quorate": {"runs": [{"p50_us": 4, "p99_us": 9, "fdatasync_us": 1}]}},
             "join": {"Quorate": {"seen": "", **join}},
             "failover": {"Quorate": {"gaps_s": [0.4] * 29 + [1.6]}}}
    judged = targets.judge({name: {"cells": each} for name, each in cells.items()})
    equal([(round(each["value"], 2), each["verdict"]) for each in judged if "value" in each],
          [(4.41, "missed"), (0.75, "met"), (1, "met (only 1 of 5 rounds)"), (2, "missed"),
           (0.4, "met"), (1.6, "missed")])


main()

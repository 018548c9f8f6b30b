#!/usr/bin/python3
"""`make bench-tls`: what TLS costs Quorate, and what it costs redis-server.

usage: tests/bench/tls.py [--rounds N] [--duration-ms N] [--nodes N]

Four systems run side by side: a plain Quorate cluster, one with TLS for clients and between nodes,
and a redis-server that syncs every write, on a plain and on a TLS port. `quorate bench` drives them
in turn, and the order is reversed in every other round, so that a machine that speeds up or slows
down affects both sides of a ratio. Handshakes are not timed. Prints the medians as Markdown.
"""
import argparse
import json
import os
import pathlib
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import (QUORATE, STEADY_LEADERS, Process, Resp, Serve, answers_ping,  # noqa: E402
                     free_base_port, need, new_directory, wait_until)
from tls_harness import Authority, TlsServe, context, must  # noqa: E402

CONNECTIONS = 50
# Command, requests in flight on a connection, bytes of a value. A GET reads what the SET wrote.
WORKLOADS = [(command, pipeline, size) for pipeline, size in ((1, 128), (16, 128), (1, 16384))
             for command in ("SET", "GET")]


def leader_port(cluster, connect):
    def find():
        with connect(1) as connection:
            slots = connection.command("CLUSTER", "SLOTS")
        return slots[0][2][1] if isinstance(slots, list) and slots else None
    return wait_until(find, 30, "a leader")


def start_redis(authority):
    port = free_base_port(1)
    directory = new_directory()
    cert, key = authority.pair("node")
    Process([need("redis-server"), "--bind", "127.0.0.1", "--port", port, "--tls-port", port + 1,
             "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", authority.ca,
             "--tls-auth-clients", "no", "--dir", directory, "--save", "", "--appendonly", "yes",
             "--appendfsync", "always"], directory)
    wait_until(lambda: answers_ping(port), 10, "redis-server")
    return port


def measure(target, workload, duration_ms):
    command, pipeline, size = workload
    out = must(QUORATE, "bench", *target, "--clients", CONNECTIONS, "--pipeline", pipeline,
               "--value-size", size, "--reads", 100 if command == "GET" else 0, "--keys", 100,
               "--warm-up-ms", 100, "--duration-ms", duration_ms, "-o", "json")
    return json.loads(out)["ops_per_s"]


def report(rates, arguments):
    print(f"Requests a second; {arguments.nodes} nodes and the client on {os.cpu_count()} cores, "
          f"{CONNECTIONS} connections, medians of {arguments.rounds} rounds.\n")
    print("| workload | Quorate | with TLS | ratio | redis-server | with TLS | ratio |")
    print("|---|---:|---:|---:|---:|---:|---:|")
    for workload in WORKLOADS:
        cells = [f"{workload[0]}, {workload[2]:,} bytes, pipeline {workload[1]}"]
        for system in ("quorate", "redis"):
            plain, tls = rates[workload, system, False], rates[workload, system, True]
            ratio = statistics.median(b / a for a, b in zip(plain, tls))
            cells += [f"{statistics.median(plain):,.0f}", f"{statistics.median(tls):,.0f}",
                      f"{ratio:.2f}"]
        print("| " + " | ".join(cells) + " |")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--duration-ms", type=int, default=800, help="of each measurement")
    parser.add_argument("--nodes", type=int, default=3)
    arguments = parser.parse_args()
    authority = Authority()
    options = ["--shards", 1, *STEADY_LEADERS]
    with Serve(arguments.nodes, options) as plain:
        plain.start_all()  # Before the next ports are chosen.
        with TlsServe(arguments.nodes, context(authority.ca),
                      options + authority.flags()) as secure:
            secure.start_all()
            redis = start_redis(authority)
            ports = {("quorate", False): leader_port(plain, lambda node: Resp(plain.resp(node))),
                     ("quorate", True): leader_port(secure, secure.client),
                     ("redis", False): redis, ("redis", True): redis + 1}
            targets = [(system, has_tls, ["--nodes", f"127.0.0.1:{port}",
                                          *(["--tls-ca", authority.ca] if has_tls else [])])
                       for (system, has_tls), port in ports.items()]
            rates = {}
            for number in range(arguments.rounds):
                for workload in WORKLOADS:
                    for system, has_tls, target in targets[::-1 if number % 2 else 1]:
                        rate = measure(target, workload, arguments.duration_ms)
                        rates.setdefault((workload, system, has_tls), []).append(rate)
    report(rates, arguments)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""`make bench-tls`: what TLS costs Quorate, and what it costs redis-server.

usage: tests/bench/tls.py [--rounds N] [--requests N] [--nodes N]

Four systems run side by side: a plain Quorate cluster, one with TLS for clients and between nodes,
and a redis-server that syncs every write, on a plain and on a TLS port. redis-benchmark drives them
in turn, and the order is reversed in every other round, so that a machine that speeds up or slows
down affects both sides of a ratio. Prints the medians as Markdown.
"""
import argparse
import os
import pathlib
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import (STEADY_LEADERS, Process, Resp, Serve, answers_ping,  # noqa: E402
                     free_base_port, need, new_directory, wait_until)
from tls_harness import Authority, TlsServe, context, must  # noqa: E402

CONNECTIONS = 50
# Command, commands in a pipeline, bytes of a value, and requests as a multiple of --requests.
WORKLOADS = [("set", 1, 128, 1), ("get", 1, 128, 1), ("set", 16, 128, 4), ("get", 16, 128, 8),
             ("set", 1, 16384, 0.1), ("get", 1, 16384, 0.5)]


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


def measure(target, workload, requests):
    command, pipeline, size, share = workload
    count = max(int(requests * share), CONNECTIONS * pipeline)
    out = must(need("redis-benchmark"), *target, "-c", CONNECTIONS, "-P", pipeline, "-d", size,
               "-t", command, "-r", 1000, "-n", count, "--csv")
    return float(out.strip().splitlines()[-1].split(",")[1].strip('"'))


def report(rates, arguments):
    print(f"Requests a second; {arguments.nodes} nodes and the client on {os.cpu_count()} cores, "
          f"{CONNECTIONS} connections, medians of {arguments.rounds} rounds.\n")
    print("| workload | Quorate | with TLS | ratio | redis-server | with TLS | ratio |")
    print("|---|---:|---:|---:|---:|---:|---:|")
    for workload in WORKLOADS:
        cells = [f"{workload[0].upper()}, {workload[2]:,} bytes, pipeline {workload[1]}"]
        for system in ("quorate", "redis"):
            plain, tls = rates[workload, system, False], rates[workload, system, True]
            ratio = statistics.median(b / a for a, b in zip(plain, tls))
            cells += [f"{statistics.median(plain):,.0f}", f"{statistics.median(tls):,.0f}",
                      f"{ratio:.2f}"]
        print("| " + " | ".join(cells) + " |")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--requests", type=int, default=30000, help="of the unpipelined workloads")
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
            tls = ["--tls", "--cacert", authority.ca]
            targets = [
                ("quorate", False, ["-p", leader_port(plain, lambda n: Resp(plain.resp(n)))]),
                ("quorate", True, ["-p", leader_port(secure, secure.client), *tls]),
                ("redis", False, ["-p", redis]),
                ("redis", True, ["-p", redis + 1, *tls])]
            rates = {}
            for number in range(arguments.rounds):
                for workload in WORKLOADS:
                    for system, has_tls, target in targets[::-1 if number % 2 else 1]:
                        rate = measure(target, workload, arguments.requests)
                        rates.setdefault((workload, system, has_tls), []).append(rate)
    report(rates, arguments)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""`make bench NAME=idle`: what shards cost that nobody uses, on three real nodes.

usage: tests/bench/idle.py [--seconds S] [--shards N]

For 1 shard and for N, with quiet shards (the default) and with --quiet-after-ms 0, and once more
with one shard in ten written to: CPU time, messages to the other nodes, and memory, for each node.
Then how long a node with N shards takes until it is ready, after an orderly stop and after kill -9.
Prints Markdown. CPU time hardly depends on what else the machine does; times to ready do.
"""
import argparse
import contextlib
import os
import pathlib
import re
import signal
import statistics
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Resp, Serve, wait_until  # noqa: E402
from probes import cpu_seconds, machine  # noqa: E402

NODES = 3
WRITES_EVERY_S = 0.2  # To each of the shards that are written to.


def resident_mib(pid):
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", text).group(1)) / 1024


def dumps(process):
    """What the node says of itself at SIGUSR1: messages sent to the others so far."""
    known = len(re.findall(r"event=state_clients", process.stderr()))
    process.send_signal(signal.SIGUSR1)
    wait_until(lambda: len(re.findall(r"event=state_clients", process.stderr())) > known, 20,
               "the state in the log")
    last = process.stderr().rpartition("event=state ")[2]
    return sum(int(number) for number in re.findall(r" sent=(\d+)", last))


class Writes(threading.Thread):
    """Writes to one shard in ten, each some times a second."""

    def __init__(self, cluster, shards):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.tags = shards // 10
        self.end = threading.Event()

    def run(self):
        # Tags fall where they like: nearly as many shards as there are tags.
        with Resp(self.cluster.resp(1)) as client:
            while not self.end.is_set():
                start = time.monotonic()
                for number in range(self.tags):
                    client.ok("SET", f"{{t{number}}}", "v")
                    if self.end.is_set():
                        return
                self.end.wait(max(0, start + WRITES_EVERY_S - time.monotonic()))


def settle(seconds):
    """Elections are over and memory has its size; a group is quiet after half a second."""
    time.sleep(seconds)


def measure(cluster, seconds):
    pids = [process.pid for process in cluster.processes.values()]
    sent = [dumps(process) for process in cluster.processes.values()]
    cpu = [cpu_seconds(pid) for pid in pids]
    start = time.monotonic()
    time.sleep(seconds)
    passed = time.monotonic() - start
    cpu = [(cpu_seconds(pid) - before) / passed for pid, before in zip(pids, cpu)]
    sent = [(dumps(process) - before) / passed
            for process, before in zip(cluster.processes.values(), sent)]
    return {"cpu_ms": 1000 * statistics.mean(cpu), "messages": statistics.mean(sent),
            "resident_mib": statistics.mean(resident_mib(pid) for pid in pids)}


def time_to_ready(cluster, node, number):
    cluster.processes[node].stop(number)
    start = time.monotonic()
    cluster.start(node)
    cluster.wait_ready([node])
    return time.monotonic() - start


def row(name, result):
    return f"| {name} | {result['cpu_ms']:.1f} | {result['messages']:.0f} | " \
           f"{result['resident_mib']:.0f} |"


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--seconds", type=int, default=20)
    parser.add_argument("--shards", type=int, default=1000)
    options = parser.parse_args()
    many = options.shards
    lines = [f"# Idle shards, {NODES} nodes", "", f"- {machine()}", "",
             "| for each node | CPU ms/s | messages/s | resident MiB |", "|---|---|---|---|"]
    memory = {}
    ready = {}
    for shards, quiet_ms in ((1, 500), (1, 0), (many, 500), (many, 0)):
        flags = ["--shards", shards, "--quiet-after-ms", quiet_ms]
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Serve(NODES, flags))
            cluster.start_all()
            settle(options.seconds / 2)
            result = measure(cluster, options.seconds)
            quiet = "" if quiet_ms else ", never quiet"
            lines.append(row(f"{shards} shard{'s' if shards > 1 else ''}{quiet}", result))
            print(lines[-1], file=sys.stderr)
            memory[shards] = result["resident_mib"]
            if shards == 1:
                continue
            writes = Writes(cluster, shards)
            writes.start()
            settle(options.seconds / 4)
            lines.append(row(f"{shards} shards, one in ten written to{quiet}",
                             measure(cluster, options.seconds)))
            print(lines[-1], file=sys.stderr)
            writes.end.set()
            writes.join()
            if quiet_ms:
                ready = {"an orderly stop": time_to_ready(cluster, 2, signal.SIGTERM),
                         "kill -9": time_to_ready(cluster, 3, signal.SIGKILL)}
    lines += ["", f"- memory of a shard: {1024 * (memory[many] - memory[1]) / (many - 1):.0f} KiB"]
    lines += [f"- time to ready of a node with {many} shards after {how}: {seconds:.2f} s"
              for how, seconds in ready.items()]
    print("\n".join(lines))


if __name__ == "__main__":
    if not os.access(ROOT / "build/release/quorate", os.X_OK):
        raise SystemExit("idle: build/release/quorate is missing: make release")
    main()

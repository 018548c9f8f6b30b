#!/usr/bin/python3
"""`make bench NAME=catch-up`: repairs and planned changes under steady writes, on limited links.

Three nodes run with TLS, users and --memory 256M, each in a network namespace (needs root). For
each size and engine, one shard is loaded over unlimited links. Then the scenarios run on that
cluster, while clients overwrite random keys at a third of the link's rate:

  restart    each node is stopped for --down-s, and catches up before the next one stops
  replace    a node loses its disk, and a new one replaces it
  interrupt  the same, with two cuts of the new node's link and a change of leader
  reshard    the shard is split, while a client uses a list of --key-mb (Raft only)
  restore    the keyspace is backed up, and restored under another name
  large      SETs of 16 MiB, in a cluster of its own with 100 Mbit/s, 30 ms and --memory 1G

Prints a Markdown row for each result as it comes. Exits with 1 if a target is missed. If an event
loop waits for a CPU for more than half of the time, the run measures the machine and not the link.
"""
import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import statistics
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Error, Skip, equal, expect, temporary_directory, wait_until  # noqa: E402
from helpers.limited_cluster import (KEYSPACE, Client, Data, HashData, LimitedCluster,  # noqa: E402
                                     SteadyWrites)

MB, MIB, MBIT = 10**6, 1 << 20, 125_000
MEMORY_MIB = 256
SCENARIOS = ("restart", "replace", "interrupt", "reshard", "restore", "large")
ENGINES = ("raft", "leaderless")
SHAPES = {"strings": Data, "hashes": HashData}
FAILURES = (AssertionError, OSError, EOFError)


class Table:
    def __init__(self):
        self.subject = ""
        self.misses = 0
        print("| run | what | measured | target | |\n|---|---|---|---|---|", flush=True)

    def row(self, what, measured, target="", is_met=True):
        self.misses += not is_met
        verdict = "" if not target else "met" if is_met else "MISSED"
        measured = " ".join(str(measured).split())
        print(f"| {self.subject} | {what} | {measured} | {target} | {verdict} |", flush=True)

    def none_of(self, what, found):
        self.row(what, f"{len(found)}, such as {min(found)}" if found else 0, "0", not found)


def disk_usage(directory):
    """Allocated bytes; hard links count once."""
    blocks = {}
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = os.stat(os.path.join(parent, name))
                blocks[status.st_ino] = status.st_blocks
    return 512 * sum(blocks.values())


class Usage(threading.Thread):
    """Within `with`: each node's peak resident memory and disk, the CPU time of all nodes, and how
    busy the machine was."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.memory, self.disk, self.ticks = {}, {}, {}
        self.ticks_before = 0
        self.loads, self.waits_ns, self.written = [], {}, {}
        self.ended = threading.Event()

    def __enter__(self):
        for node in self.cluster.running():  # Resets the kernel's high-water mark.
            pathlib.Path(f"/proc/{self.cluster.processes[node].pid}/clear_refs").write_text("5")
        self.sample()
        self.ticks_before = sum(self.ticks.values())
        self.start()
        return self

    def __exit__(self, *ignored):
        self.ended.set()
        self.join()
        self.sample()

    def run(self):
        while not self.ended.wait(0.5):
            self.sample()

    def sample(self):
        self.loads.append(os.getloadavg()[0])
        for node in self.cluster.running():
            proc = pathlib.Path(f"/proc/{self.cluster.processes[node].pid}")
            with contextlib.suppress(OSError):
                self.ticks[proc] = sum(map(int, (proc / "stat").read_text().split()[13:15]))
                waited_ns = int((proc / "schedstat").read_text().split()[1])
                self.waits_ns.setdefault(proc, []).append(waited_ns)
                written = re.search(r"\nwrite_bytes: (\d+)", (proc / "io").read_text())[1]
                self.written.setdefault(proc, []).append(int(written))
                for kib in re.findall(r"VmHWM:\s*(\d+)", (proc / "status").read_text()):
                    self.memory[node] = max(self.memory.get(node, 0), int(kib) * 1024)
            used = disk_usage(self.cluster.data_directory(node))
            self.disk[node] = max(self.disk.get(node, 0), used)

    def cpu_s(self):
        return (sum(self.ticks.values()) - self.ticks_before) / os.sysconf("SC_CLK_TCK")

    def written_bytes(self):
        """The most that one process has written to its disk."""
        return max(counts[-1] - counts[0] for counts in self.written.values())

    def cpu_wait_s(self):
        """The most time that one event loop was ready to run without getting a CPU."""
        return max(waits[-1] - waits[0] for waits in self.waits_ns.values()) / 1e9


class Scenarios:
    """The scenarios that share a loaded cluster. Each returns the node that it has refilled."""

    def __init__(self, options, table, cluster, size):
        self.options, self.table, self.cluster = options, table, cluster
        self.data = SHAPES[options.shape](size, options.value_size)
        self.rate = options.mbit * MBIT
        self.limit_s = options.limit_s or 120 + 4 * options.cut_s + 10 * size / self.rate

    def measure(self, name):
        """Runs a scenario and prints the rows that all have. Returns the nodes' CPU seconds."""
        cluster, table = self.cluster, self.table
        if name == "reshard" and cluster.engine == "raft":
            self.fill_large_key()
        elections, leaders = cluster.unplanned_elections(), cluster.leader_count()
        writes = SteadyWrites(cluster, self.data, self.rate / 3, cluster.members)
        began = time.monotonic()
        with Usage(cluster) as usage, contextlib.nullcontext() if name == "load" else writes:
            receiver = getattr(self, name)(writes)
        took_s = time.monotonic() - began
        table.row("duration; CPU of all nodes", f"{took_s:.0f} s; {usage.cpu_s():.1f} s", "ends")
        table.row("load average; an event loop's wait for a CPU",
                  f"{statistics.mean(usage.loads):.1f}; {usage.cpu_wait_s() / took_s:.0%}")
        table.row("written to disk by a node", f"{usage.written_bytes() / MB:.0f} MB")
        table.none_of("unplanned elections", cluster.unplanned_elections() - elections)
        table.row("new leaders, planned or not", cluster.leader_count() - leaders)
        if name != "load":
            table.none_of("client errors", writes.errors)
            rate = writes.written() / took_s
            table.row("steady writes", f"{rate / MB:.1f} MB/s of {writes.rate / MB:.1f} offered")
        self.report_peaks(usage, receiver)
        self.data.verify(cluster, cluster.members[-1])
        return usage.cpu_s()

    def report_peaks(self, usage, receiver):
        others = [node for node in self.cluster.members if node != receiver]
        roles = {"senders": others, "receiver": [receiver]} if receiver else {"any node": others}
        for role, nodes in roles.items():
            memory = max(usage.memory[node] for node in nodes) / MIB
            disk = max(usage.disk[node] for node in nodes)
            self.table.row(f"peak memory, {role}", f"{memory:.0f} MiB", f"{MEMORY_MIB} MiB",
                           memory <= MEMORY_MIB)
            self.table.row(f"peak disk, {role}",
                           f"{disk / MB:.0f} MB, {disk / self.data.size:.2f} times the data")

    def load(self, _):
        self.table.row("writes repeated because of overload", self.data.load(self.cluster))
        for node in self.cluster.members:
            self.cluster.wait_caught_up(node, self.limit_s)
        self.cluster.network.set_rate(self.rate)

    def restart(self, writes):
        for node in self.cluster.members:
            writes.avoid(node)
            self.cluster.stop(node)
            time.sleep(self.options.down_s)
            self.cluster.start(node)
            self.cluster.wait_caught_up(node, self.limit_s)

    def replace(self, writes, interruptions=()):
        cluster, size = self.cluster, self.data.size
        old = next(node for node in cluster.members if node != cluster.shards()[0]["leader"])
        writes.avoid(old)
        new = cluster.begin_replacement(old)
        began, written_before, outage_s = time.monotonic(), writes.written(), 0
        for number, interruption in enumerate(interruptions, 1):
            due = size * number / (len(interruptions) + 1)
            wait_until(lambda: time.sleep(0.2) or cluster.network.received(new) >= due,
                       self.limit_s, f"node {new} has received {due / MB:.0f} MB")
            outage_s += interruption(new)
        cluster.wait_caught_up(new, self.limit_s)
        took_s, written = time.monotonic() - began, writes.written() - written_before
        sent, sent_max = cluster.network.received(new), 1.3 * size + written
        self.table.row("bytes to refill", f"{sent / MB:.0f} MB",
                       f"{sent_max / MB:.0f} MB: 1.3 times the data, and {written / MB:.0f} MB "
                       "of writes", sent <= sent_max)
        write_rate = written / took_s
        ideal_s = (size + write_rate * outage_s) / (self.rate - write_rate)
        self.table.row("time to refill" + ", less the cuts" * bool(outage_s),
                       f"{took_s - outage_s:.1f} s",
                       f"{1.5 * ideal_s:.1f} s: 1.5 times what the spare rate allows",
                       took_s - outage_s <= 1.5 * ideal_s)
        cluster.wait_replaced(self.limit_s)
        return new

    def interrupt(self, writes):
        return self.replace(writes, (self.cut, self.change_leader, self.cut))

    def cut(self, node):
        self.cluster.network.set_cut(node, True)
        time.sleep(self.options.cut_s)
        self.cluster.network.set_cut(node, False)
        return self.options.cut_s

    def change_leader(self, receiver):
        if self.cluster.engine == "raft":
            shard = self.cluster.shards()[0]
            (other,) = set(self.cluster.members) - {receiver, shard["leader"]}
            self.cluster.cli("leader", "move", shard["id"], other)
            expect(receiver not in self.cluster.shards()[0]["replicas"],
                   "the leader changed only after the refill")
        return 0

    def large_key(self):
        """In the last slots, which a split moves."""
        return self.data.key(len(self.data.versions) - 1) + b":list"

    def fill_large_key(self):
        with Client(self.cluster, self.cluster.shards()[0]["leader"]) as client:
            for _ in range(self.options.key_mb):
                client.ok("RPUSH", self.large_key(), *(os.urandom(1000) for _ in range(1000)))

    def reshard(self, _):
        cluster = self.cluster
        with concurrent.futures.ThreadPoolExecutor() as pool:
            command = pool.submit(cluster.cli, "reshard", KEYSPACE, "--shards", 2,
                                  limit_s=self.limit_s)
            if cluster.engine == "raft":
                self.use_large_key(command)
            command.result()
        equal(len(cluster.shards()), 2, "shards")

    def use_large_key(self, command):
        longest_s, errors, length = 0, [], self.options.key_mb * 1000
        with Client(self.cluster, self.cluster.members[0]) as client:
            while not command.done():
                began = time.monotonic()
                reply = client.command("RPUSH", self.large_key(), "more")
                longest_s = max(longest_s, time.monotonic() - began)
                length += not isinstance(reply, Error)
                if reply != length:
                    errors.append(f"{reply} instead of {length}")
                time.sleep(0.02)
            client.ok("DEL", self.large_key())
        self.table.row(f"longest wait on a key of {self.options.key_mb} MB", f"{longest_s:.2f} s",
                       "1 s", longest_s < 1)
        self.table.none_of("errors on that key", errors)
        frozen_ms = max(self.cluster.status(node)["handed_over"]["longest_pause_ms"]
                        for node in self.cluster.members)
        self.table.row("longest freeze of any key", f"{frozen_ms / 1000:.2f} s")

    def restore(self, _):
        with temporary_directory() as directory:
            self.cluster.cli("backup", directory / "backup", "--keyspace", KEYSPACE,
                             limit_s=self.limit_s)
            self.cluster.cli("restore", directory / "backup", "--keyspace", KEYSPACE,
                             "--as", "restored", limit_s=self.limit_s)


def set_large_values(table, cluster):
    cluster.cli("keyspace", "alter", KEYSPACE, "--value-size-max", "16M")
    cluster.network.set_rate(100 * MBIT)
    elections, errors, times = cluster.unplanned_elections(), [], []
    with SteadyWrites(cluster, Data(10 * MB), 100 * MBIT / 3, cluster.members) as writes:
        for node in cluster.members:
            value = os.urandom(16 * MIB)
            time.sleep(2)
            with Client(cluster, node) as client:
                began = time.monotonic()
                reply = client.command("SET", f"large:{node}", value)
                times.append(f"{time.monotonic() - began:.1f} s")
                errors += [f"node {node}: {reply}"] * (reply != "OK")
    table.row("SET at each node", "; ".join(times + errors), "succeeds", not errors)
    table.none_of("unplanned elections", cluster.unplanned_elections() - elections)
    table.none_of("errors of other clients", writes.errors)


@contextlib.contextmanager
def reported(options, table, cluster):
    """A failure becomes a row, and ends the use of that cluster. Its logs are kept."""
    logs = options.logs / re.sub(r"[^\w.]+", "-", table.subject)
    with cluster:
        try:
            yield cluster
        except FAILURES as failure:
            table.row("failure", repr(failure)[-600:], "ends", False)
        finally:
            shutil.rmtree(logs, ignore_errors=True)
            logs.mkdir(parents=True)
            for process in cluster.all_processes:
                shutil.copy(process.err_path, logs)


def run_size(options, table, engine, gigabytes):
    """Returns the CPU seconds of each scenario that has ended."""
    cpu_s = {}
    table.subject = subject = f"{engine}, {gigabytes:g} GB of {options.shape}"
    # The default rate of snapshots is below that of a fast link.
    flags = ["--background-rate", max(32 * MIB, options.mbit * MBIT)]
    cluster = LimitedCluster(engine, f"{MEMORY_MIB}M", options.round_trip_ms, flags)
    with reported(options, table, cluster):
        scenarios = Scenarios(options, table, cluster, gigabytes * 1000 * MB)
        for name in ("load", *(name for name in SCENARIOS[:-1] if name in options.scenarios)):
            table.subject = f"{subject}, {name}"
            cpu_s[name] = scenarios.measure(name)
    return cpu_s


def run_engine(options, table, engine):
    if "large" in options.scenarios:
        table.subject = f"{engine}, 16 MiB"
        with reported(options, table, LimitedCluster(engine, "1G", 30)) as cluster:
            set_large_values(table, cluster)
    if set(options.scenarios) == {"large"}:
        return
    cpu_s = {size: run_size(options, table, engine, size) for size in sorted(options.gb)}
    small, large = min(cpu_s), max(cpu_s)
    for name in ("replace", "interrupt"):
        if small < large and name in cpu_s[small] and name in cpu_s[large]:
            ratio, ratio_max = cpu_s[large][name] / cpu_s[small][name], 1.2 * large / small
            table.subject = f"{engine}, {name}"
            table.row(f"CPU for {large / small:g} times the data", f"{ratio:.1f} times",
                      f"{ratio_max:g} times", ratio <= ratio_max)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)

    def add(flag, default, text, **more):
        parser.add_argument(flag, default=default, help=text + " (default: %(default)s)", **more)
    add("--gb", [0.5, 5], "sizes of the data on each node", type=float, nargs="+")
    add("--mbit", 100, "rate of each node's incoming link", type=int)
    add("--round-trip-ms", 0, "between nodes; a delay costs CPU and slows the load", type=int)
    add("--engines", ENGINES, "to run", choices=ENGINES, nargs="+")
    add("--scenarios", SCENARIOS, "to run, always in this order", choices=SCENARIOS, nargs="+")
    add("--shape", "strings", "of the values; a hash has fields of 512 bytes", choices=SHAPES)
    add("--value-size", 16384, "in bytes", type=int)
    add("--down-s", 10, "how long a restarted node is down", type=float)
    add("--cut-s", 30, "length of each cut", type=float)
    add("--key-mb", 100, "size of the large key in the reshard", type=int)
    add("--limit-s", 0, "when a step counts as endless; 0: by size and rate", type=float)
    add("--logs", ROOT / "build" / "bench" / "catch-up", "for the nodes' logs", type=pathlib.Path)
    options = parser.parse_args()
    if min(options.mbit, options.value_size) < 1 or min(options.gb) * 1e9 < 4 * options.value_size:
        parser.error("--mbit and --value-size must be positive, and --gb must hold four values")
    table = Table()
    try:
        for engine in options.engines:
            run_engine(options, table, engine)
    except Skip as why:
        sys.exit(str(why))
    sys.exit(1 if table.misses else 0)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""`make bench NAME=contention`: applications on eight shards against one, without hash tags.

Each workload runs on a new cluster of three nodes with one shard, and then on one with eight. CPU
time is that of all nodes. Prints Markdown. A missed target is no failure; the exit code is 1 if a
workload fails to run. QUORATE_BIN chooses the program.
"""
import argparse
import asyncio
import collections
import dataclasses
import json
import pathlib
import random
import resource
import shutil
import signal
import sys
import time
from collections.abc import Callable
from functools import partial

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
import node_packages  # noqa: E402
from harness import (QUORATE, Error, Resp, Serve, Skip, encode, equal, expect,  # noqa: E402
                     http_get, need, run, settled)
from helpers.following import Importer, Redis  # noqa: E402
from probes import cpu_seconds, machine  # noqa: E402

QUEUES = ROOT / "tests" / "bench" / "queues"
LIMIT_S = 30
SUM = """local sum = 0
for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
  sum = sum + redis.call('HGET', 'job:' .. id, 'n')
end
return sum"""
RATE, CPU, ENTRIES, ERRORS = "per second", "CPU ms each", "log entries each", "errors"
Figures = dict[str, float]


class Meter:
    """What the cluster has spent since this was created."""

    def __init__(self, cluster: Serve) -> None:
        self.cluster = cluster
        self.began = self.read()

    def read(self) -> tuple[float, float, float]:
        lines = http_get(self.cluster.http(1), "/metrics")[2].decode().splitlines()
        return (time.monotonic(),
                sum(cpu_seconds(node.pid) for node in self.cluster.processes.values()),
                sum(float(line.split()[-1]) for line in lines
                    if line.startswith("quorate_shard_commit_index")))

    def per(self, count: int) -> Figures:
        seconds, cpu, entries = (now - was for now, was in zip(self.read(), self.began))
        return {RATE: count / seconds, CPU: 1000 * cpu / count, ENTRIES: entries / count}


def pipeline(client: Resp, commands: list[tuple]) -> object:
    """Returns the last reply, and raises the first error."""
    client.send(b"".join(encode(*words) for words in commands))
    replies = [client.read() for _ in commands]
    for reply in replies:
        if isinstance(reply, Error):
            raise reply
    return replies[-1]


def counter(clients: int, cluster: Serve, seconds: float) -> Figures:
    outcomes: collections.Counter[bytes] = collections.Counter()

    async def order(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, end: float) -> None:
        while time.monotonic() < end:
            writer.write(b"MULTI\r\nSET order:%d x\r\nINCR orders\r\nEXEC\r\n"
                         % random.getrandbits(60))
            head = [await reader.readuntil() for _ in range(4)][-1].split()[0]
            for _ in range(2 if head == b"*2" else 0):
                await reader.readuntil()
            outcomes[head] += 1
        writer.close()

    async def crowd() -> Meter:
        links = [await asyncio.open_connection("127.0.0.1", cluster.resp(1 + i % 3))
                 for i in range(clients)]
        meter, end = Meter(cluster), time.monotonic() + seconds
        await asyncio.wait_for(asyncio.gather(*(order(*link, end) for link in links)),
                               seconds + LIMIT_S)
        return meter

    meter = asyncio.run(crowd())
    done = outcomes.pop(b"*2", 0)
    expect(done > 0, f"only errors: {dict(outcomes)}")
    figures = {**meter.per(done), ERRORS: outcomes.total()}
    if not outcomes:
        equal(int(settled(cluster.resp(1), "GET", "orders")), done, "the counter")
    return figures


def run_queue(cluster: Serve, seconds: float, command: list, env: dict[str, str]) -> Figures:
    meter = Meter(cluster)
    code, out, err = run(command, limit_s=seconds + LIMIT_S, env={"TAG": "", **env})
    equal(code, 0, err)
    counts = json.loads(out.splitlines()[-1])
    return {**meter.per(counts["all_operations"]), RATE: counts["operations"] / seconds}


def bullmq(jobs: int, concurrency: int, cluster: Serve, seconds: float) -> Figures:
    return run_queue(cluster, seconds, [need("node"), QUEUES / "bullmq.js", cluster.resp(1), 1,
                                        seconds, jobs, concurrency], node_packages.ENVIRONMENT)


def sidekiq(cluster: Serve, seconds: float) -> Figures:
    return run_queue(cluster, seconds,
                     [need("sidekiq"), "-c", 10, "-q", "critical", "-q", "default", "-q", "low",
                      "-r", QUEUES / "sidekiq.rb"], {"BENCH": f"{cluster.resp(1)} 1 {seconds} 50"})


def with_prefixes(load: Callable[[Serve, float], Figures], cluster: Serve,
                  seconds: float) -> Figures:
    """Runs the load to be sampled, adds the rules that `reshard` proposes, and runs it again."""
    def reshard(*flags: str) -> str:
        code, out, err = run([QUORATE, "reshard", "default", *cluster.options, *flags, "--http",
                              f"127.0.0.1:{cluster.http(1)}", "-o", "json"])
        equal(code, 0, err)
        return out
    if len(cluster.status(1)["shards"]) > 1:
        for _ in range(3):
            load(cluster, seconds)
            proposed = json.loads(reshard("--dry-run"))["prefixes"]
            if proposed:
                break
        expect(proposed, "no prefix is proposed")
        reshard(*(f"--prefix={row['prefix']}" for row in proposed))
    return load(cluster, seconds)


def repeat(cluster: Serve, seconds: float, step: Callable[[Resp], None]) -> Figures:
    """Runs the step at each node in turn, once the nodes have finished storing their data."""
    for _ in range(20):
        meter = Meter(cluster)
        time.sleep(0.5)
        if meter.per(1)[CPU] < 50:
            break
    clients = [Resp(cluster.resp(node), LIMIT_S) for node in cluster.all_nodes()]
    meter, end, count = Meter(cluster), time.monotonic() + seconds, 0
    while time.monotonic() < end:
        step(clients[count % len(clients)])
        count += 1
    return meter.per(count)


def large_hash(cluster: Serve, seconds: float) -> Figures:
    fields, value = range(100_000), b"v" * 2000
    with Resp(cluster.resp(1), LIMIT_S) as client:
        for first in fields[::500]:
            client.ok("HSET", "a", *(word for i in fields[first:][:500] for word in (i, value)))

    def step(client: Resp) -> None:
        # The keys a and b are in different shards.
        read = [("MULTI",), ("HMGET", "a", *random.sample(fields, 100)), ("GET", "b"), ("EXEC",)]
        expect(pipeline(client, read) == [[value] * 100, None], "wrong fields")
    return repeat(cluster, seconds, step)


def found_keys(cluster: Serve, seconds: float) -> Figures:
    ids = range(2000)
    with Resp(cluster.resp(1), LIMIT_S) as client:
        pipeline(client, [("RPUSH", "ids", *ids), *(("HSET", f"job:{i}", "n", 1) for i in ids)])
    return repeat(cluster, seconds, lambda at: equal(at.ok("EVAL", SUM, 1, "ids"), len(ids)))


def follow(cluster: Serve, seconds: float) -> Figures:
    """A stopped importer catches up on writes to random fields of 2,000 hashes of 10 KB."""
    count = int(seconds * 6000)
    with Redis() as source:
        fields = [word for i in range(50) for word in (i, "v" * 200)]
        pipeline(source.connection, [("HSET", f"hash:{i}", *fields) for i in range(2000)])
        with Importer(source.address, cluster) as importer:
            importer.catch_up(source)
            importer.process.send_signal(signal.SIGSTOP)
            pipeline(source.connection, [("HSET", f"hash:{random.randrange(2000)}",
                                          random.randrange(50), f"{i:200}") for i in range(count)])
            meter = Meter(cluster)
            importer.process.send_signal(signal.SIGCONT)
            has_caught_up = source.ok("WAIT", 1, 1000 * LIMIT_S) == 1
            figures = meter.per(count)
            if has_caught_up:
                importer.verify()
    expect(has_caught_up, f"not caught up after {LIMIT_S} s")
    return figures


@dataclasses.dataclass
class Workload:
    title: str
    measure: Callable[[Serve, float], Figures]
    # The figures to print. A target is the least ratio of RATE, the greatest ratio of CPU, or the
    # greatest value of another figure.
    targets: dict[str, float | None]


WORKLOADS = {
    **{f"counter-{clients}": Workload(f"shared counter, {clients:,} clients",
                                      partial(counter, clients),
                                      {RATE: None, ENTRIES: 5, CPU: 4, ERRORS: 0})
       for clients in (50, 200, 1000)},
    "bullmq": Workload("BullMQ", partial(bullmq, 50, 10), {RATE: 0.5, CPU: None, ENTRIES: None}),
    "bullmq-prefix": Workload("BullMQ, with the proposed prefix",
                              partial(with_prefixes, partial(bullmq, 50, 10)),
                              {RATE: 0.5, CPU: None}),
    "bullmq-serial": Workload("BullMQ, one job at a time", partial(bullmq, 1, 1),
                              {RATE: None, CPU: None}),
    "sidekiq": Workload("Sidekiq with three queues", sidekiq, {RATE: 0.6, CPU: None}),
    "sidekiq-prefix": Workload("Sidekiq, with the proposed prefix", partial(with_prefixes, sidekiq),
                               {RATE: 0.6, CPU: None}),
    "large-hash": Workload("100 fields of a 200 MB hash", large_hash, {CPU: 5}),
    "found-keys": Workload("a script that sums 2,000 found keys", found_keys, {CPU: 5}),
    "follow": Workload("`import redis --follow`, writes", follow, {RATE: 0.3, CPU: None}),
}


def measure(workload: Workload, shards: int, seconds: float) -> Figures:
    cluster = Serve(3, ["--shards", shards])
    try:
        with cluster:
            cluster.start_all()
            equal(settled(cluster.resp(1), "DBSIZE"), 0)
            return workload.measure(cluster, seconds)
    finally:
        shutil.rmtree(cluster.directory)


def verdict(figure: str, target: float | None, value: float, ratio: float) -> str:
    if target is None:
        return ""
    text, is_met = ((f"ratio at least {target}", ratio >= target) if figure == RATE else
                    (f"ratio at most {target}", ratio <= target) if figure == CPU else
                    (f"at most {target}", value <= target))
    return f"{text}: {'met' if is_met else '**missed**'}"


def report(workload: Workload, seconds: float) -> bool:
    """Prints the workload's rows, and returns whether it ran."""
    results = []
    for shards in (1, 8):
        try:
            results.append(measure(workload, shards, seconds))
        except (AssertionError, EOFError, Error, OSError, Skip) as error:
            why = " ".join(repr(error).split())[:200]
            print(f"| {workload.title} | | | | | **failed** with --shards {shards}: {why} |")
            return False
    for figure, target in workload.targets.items():
        one, eight = (figures[figure] for figures in results)
        ratio = eight / one if one else float("nan")
        cells = [f"{value:,.0f}" if value >= 100 else f"{value:.3g}" for value in (one, eight)]
        print(f"| {workload.title} | {figure} | {' | '.join(cells)} | "
              f"{f'{ratio:.2f}' if one else ''} | {verdict(figure, target, eight, ratio)} |",
              flush=True)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(WORKLOADS)} (all)")
    parser.add_argument("--seconds", type=float, default=4, help="of each run (%(default)s)")
    options = parser.parse_args()
    names = options.names or list(WORKLOADS)
    for name in set(names) - set(WORKLOADS):
        parser.error(f"no workload is called {name}")
    if options.seconds < 0.1:
        parser.error("--seconds begins at 0.1")
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    if any(name.startswith("bullmq") for name in names):
        node_packages.install()
    print(f"{machine()}\n\n| work | figure | one shard | eight | ratio | target |\n{'|---' * 6}|")
    return 0 if all([report(WORKLOADS[name], options.seconds) for name in names]) else 1


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/python3
"""The shipped alerts agree with `doctor` on real faults: promtool evaluates recorded metrics."""
# long only: needs promtool, which comes with Debian's prometheus package
# takes: 180 s
import collections
import contextlib
import json
import pathlib
import random
import re
import signal
import time

import yaml

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Resp, Serve, case, equal, http_get, main, need, new_directory,
                     run, settled, wait_until)
from helpers.preload_library import preload
from helpers.refills import wait_log_is_cut
from helpers.skewed_clocks import Skewed
from helpers.slow_link import SlowServe

ALERTS = ROOT / "packaging" / "alerts.yml"
LIMIT_S = 90
SCRAPES = 12
SHORT_LOG = ("--log-keep-bytes", "256K", "--wal-segment-size", "1M")
# The replay has its own clock, and the test machine's disk may really be slow.
UNJUDGED = {"ClockOff", "DiskSlow"}


class Observed:
    """For a Serve: light writes at node 1, `doctor` and scrapes."""

    database = 0

    def admin(self, *words):
        return run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(1)}"], 2 * LIMIT_S)

    def write(self, key="key", size=10):
        with Resp(self.resp(1)) as client:
            return [client.command("SELECT", self.database),
                    client.command("SET", key, random.randbytes(size))] == ["OK", "OK"]

    def await_tolerance(self):
        equal(self.admin("member", "may-stop", 1, "--wait-s", LIMIT_S)[0], 0)

    def await_finding(self, check, node=3, result="wrong"):
        """Findings about the whole cluster have the node None."""
        def is_found():
            self.write()
            findings = json.loads(self.admin("doctor", "--output", "json")[1])["findings"]
            return any((one["node"], one["check"], one["result"]) == (node, check, result)
                       for one in findings)
        wait_until(is_found, LIMIT_S, f"doctor's check {check} is {result}")

    def record(self, count=SCRAPES, silent=()):
        """Scrapes under light writes: a list of {series: value}."""
        scrapes = [{} for _ in range(count)]
        for scrape in scrapes:
            self.write()
            time.sleep(0.2)
            for node in self.all_nodes():
                page = "up 0" if node in silent else \
                    http_get(self.http(node), "/metrics")[2].decode() + "up 1"
                for line in page.splitlines():
                    series, _, value = line.rpartition(" ")
                    name, _, labels = series.rstrip("}").partition("{")
                    if not line.startswith("#"):
                        scrape[f'{name}{{job="quorate",instance="db{node}",{labels}}}'] = value
        return scrapes


class SkewedCluster(Observed, Skewed):
    pass


class SingleNode(Observed, Serve):
    pass


class Cluster(Observed, SlowServe):
    """Three nodes. Faults hit node 3, which leads nothing."""

    def start(self, node, **changes):
        return super().start(node, env={"LD_PRELOAD": preload("slow_sync"),
                                        "SLOW_SYNC_FILE": str(self.directory / f"slow{node}"),
                                        "HUNG_SYNC_FILE": str(self.directory / f"hung{node}")},
                             **changes)

    def add_leaderless(self):
        """Its number is 1."""
        equal(self.admin("keyspace", "create", "loose", "--engine", "leaderless", "--shards", 1,
                         "--rf", 3, "--level", "quorum", "--number", 1)[0], 0)

    def leave_behind(self):
        """Stops node 3, and writes more than the others keep for it with SHORT_LOG."""
        self.processes[3].stop()
        count, size = 200, 100_000
        for key in range(count):
            wait_until(lambda: self.write(key, size), LIMIT_S, "a write")
        wait_log_is_cut(self, 3, count * size)


@contextlib.contextmanager
def healthy_cluster(*options):
    need("promtool")
    with Cluster(3, ["--shards", 1, *options]) as cluster:
        cluster.start_all()
        equal(cluster.admin("leader", "evict", 3)[0], 0)
        cluster.await_tolerance()
        yield cluster


def expect_alerts(scrapes, *names, ever=False, minutes=1):
    """Exactly these alerts fire at the last scrape or, with `ever`, at any. The scrapes are
    replayed `minutes` apart."""
    values = collections.defaultdict(lambda: ["stale"] * len(scrapes))
    for at, scrape in enumerate(scrapes):
        for series, value in scrape.items():
            values[series][at] = value
    unjudged = "|".join(UNJUDGED - set(names))
    firing = f'ALERTS{{alertstate="firing",alertname!~"Quorate({unjudged})"}}'
    path = new_directory() / "test.yml"
    settings = {"rule_files": [str(ALERTS)], "evaluation_interval": f"{minutes}m"}
    path.write_text(yaml.safe_dump({**settings, "tests": [{
        "interval": f"{minutes}m",
        "input_series": [{"series": one, "values": " ".join(values[one])} for one in values],
        "promql_expr_test": [{
            "expr": f"max by (alertname) ({f'max_over_time({firing}[1h])' if ever else firing})",
            "eval_time": f"{(len(scrapes) - 1) * minutes}m",
            "exp_samples": [{"labels": f'{{alertname="Quorate{name}"}}', "value": 1}
                            for name in names]}]}]}))
    code, out, err = run([need("promtool"), "test", "rules", path])
    equal(code, 0, out + err)


@case("a healthy cluster raises no alert, nor does a short restart")
def healthy():
    with healthy_cluster() as cluster:
        scrapes = cluster.record()
        cluster.processes[3].stop()
        scrapes += cluster.record(1, silent=[3])
        cluster.start(3)
        cluster.await_tolerance()
        expect_alerts(scrapes + cluster.record(), ever=True)


@case("a follower's hung disk raises an alert under light writes, in each engine, until it works")
def hung_disk():
    with healthy_cluster() as cluster:
        cluster.add_leaderless()
        for cluster.database in (0, 1):
            wait_until(cluster.write, LIMIT_S, "a write")
            cluster.await_tolerance()
            (cluster.directory / "hung3").touch()
            cluster.await_finding("refill")
            scrapes = cluster.record()
            (cluster.directory / "hung3").unlink()
            expect_alerts(scrapes, "FaultToleranceLost")
            cluster.await_tolerance()
            expect_alerts(scrapes + cluster.record(5))


@case("a frozen process and a dead one raise the same alerts")
def silent_node():
    with healthy_cluster() as cluster:
        for number in (signal.SIGSTOP, signal.SIGKILL):
            cluster.processes[3].send_signal(number)
            cluster.await_finding("peers")
            expect_alerts(cluster.record(silent=[3]),
                          "FaultToleranceLost", "NodeDown", "TargetDown")


@case("a disk below its reserve costs fault tolerance, and a slow one does not")
def poor_disks():
    with healthy_cluster() as cluster:
        (cluster.directory / "slow3").touch()
        cluster.await_finding("disk")
        expect_alerts(cluster.record(), "DiskSlow")
        (cluster.directory / "slow3").unlink()
        cluster.processes[3].stop()
        cluster.start(3, **{"disk-reserve": "1P"})
        cluster.await_finding("space")
        expect_alerts(cluster.record(), "DiskFull", "FaultToleranceLost")


@case("a replica that needs long for its snapshot raises an alert")
def slow_refill():
    with healthy_cluster(*SHORT_LOG) as cluster:
        cluster.leave_behind()
        cluster.links[3].rate = 300_000
        cluster.start(3)
        cluster.await_finding("refill")
        expect_alerts(cluster.record(), "FaultToleranceLost")


@case("snapshots that cannot be stored raise an alert, at short and at the longest pauses")
def failing_snapshots():
    def next_attempt():
        scrape = cluster.record(1)[0]
        counts = [int(value) for series, value in scrape.items() if "snapshot_attempts" in series]
        return max(counts, default=0) > len(scrapes) and scrape

    with healthy_cluster(*SHORT_LOG) as cluster:
        cluster.leave_behind()
        cluster.links[3].rate = 300_000
        cluster.start(3)
        cluster.wait_ready([1])
        staging = cluster.data_directory(3) / "snapshots"
        wait_until(lambda: (staging / "part-0").exists(), LIMIT_S, "the first attempt")
        staging.rename(cluster.directory / "moved")
        staging.touch()
        cluster.links[3].rate = 0
        scrapes = []
        while len(scrapes) < 5:
            scrapes.append(wait_until(next_attempt, LIMIT_S, "another attempt"))
        cluster.await_finding("refill")
        for pause in (1, 12):
            expect_alerts([scrape for scrape in scrapes for _ in range(pause)] + scrapes[-1:],
                          "FaultToleranceLost", "SnapshotFailing")
        staging.unlink()
        cluster.await_tolerance()
        expect_alerts(scrapes + cluster.record(5))


@case("a leaderless state transfer that stalls raises an alert, until it goes on")
def stalled_transfer():
    with healthy_cluster(*SHORT_LOG) as cluster:
        cluster.add_leaderless()
        cluster.database = 1
        wait_until(cluster.write, LIMIT_S, "a write")
        cluster.await_tolerance()
        cluster.leave_behind()
        cluster.links[3].rate = 300_000
        process = cluster.start(3)
        wait_until(lambda: "transfer_begins" in process.stderr(), LIMIT_S, "a transfer begins")
        (cluster.directory / "hung3").touch()
        cluster.links[3].rate = 0
        cluster.await_finding("transfer")
        scrapes = cluster.record()
        (cluster.directory / "hung3").unlink()
        expect_alerts(scrapes, "FaultToleranceLost", "TransferStalled")
        cluster.await_tolerance()
        expect_alerts(scrapes + cluster.record(5))


def corrupt_memory(process, old, new):
    """Replaces bytes in the heap of a frozen node, as faulty RAM would."""
    directory = pathlib.Path(f"/proc/{process.pid}")
    with open(directory / "mem", "r+b", buffering=0) as memory:
        for start, end in re.findall(r"^(\w+)-(\w+) rw-p 0+ 00:00 0 *$",
                                     (directory / "maps").read_text(), re.M):
            memory.seek(int(start, 16))
            for found in re.finditer(old, memory.read(int(end, 16) - int(start, 16))):
                memory.seek(int(start, 16) + found.start())
                memory.write(new)


@case("a leaderless key on which no majority agrees raises an alert, until it is written again")
def differing_keys():
    def corrupt_two():
        value = random.randbytes(16).hex().encode()
        with Resp(cluster.resp(1)) as client:
            client.ok("SELECT", 1)
            client.ok("Q.WITH", "LEVEL", "all", "SET", "odd", value)
        for node in (2, 3):
            cluster.processes[node].send_signal(signal.SIGSTOP)
        for node in (2, 3):
            corrupt_memory(cluster.processes[node], value, b"%032d" % node)
        for node in (2, 3):
            cluster.processes[node].send_signal(signal.SIGCONT)

    with healthy_cluster("--checksum-every-ms", 500) as cluster:
        cluster.add_leaderless()
        cluster.database = 1
        wait_until(cluster.write, LIMIT_S, "a write")
        cluster.await_tolerance()
        corrupt_two()
        cluster.await_finding("replicas")
        cluster.await_tolerance()
        scrapes = cluster.record()
        expect_alerts(scrapes, "KeysDiffer")
        wait_until(lambda: cluster.write("odd"), LIMIT_S, "a write")
        for node in cluster.all_nodes():
            cluster.await_finding("replicas", node, "fine")
        expect_alerts(scrapes + cluster.record(1))


@case("clocks of which no two agree raise an alert, until they are corrected")
def wrong_clocks():
    need("promtool")
    with SkewedCluster([0, 0, 0], shards=1) as cluster:
        cluster.start_all()
        cluster.await_tolerance()
        cluster.shift([2], 1000)
        cluster.shift([3], -1000)
        cluster.await_finding("time")
        scrapes = cluster.record()
        expect_alerts(scrapes, "TimeWrong")
        cluster.shift([2, 3], 0)
        for node in cluster.all_nodes():
            cluster.await_finding("time", node, "fine")
        expect_alerts(scrapes + cluster.record(1))


@contextlib.contextmanager
def single_node():
    need("promtool")
    with SingleNode(1, ["--shards", 1]) as node:
        node.start_all()
        yield node


@case("a single node raises no alert, unless it ignores a --cluster list")
def ignored_list():
    with single_node() as node:
        expect_alerts(node.record(), ever=True)
        node.processes[1].stop()
        node.start(1, cluster=f"{node.cluster()},127.0.0.1:{node.standalone(1)}")
        node.wait_ready()
        node.await_finding("list", 1)
        expect_alerts(node.record(), "ClusterListIgnored")


@case("expiry that an abandoned import holds raises an alert after a day")
def held_expiry():
    with single_node() as node:
        settled(node.resp(1), "Q.HOLDEXPIRY")
        node.await_finding("expiry", None)
        scrapes = node.record(13)
        expect_alerts(scrapes[:-1], minutes=120)
        expect_alerts(scrapes, "ExpiryHeld", minutes=120)
        settled(node.resp(1), "Q.RESUMEEXPIRY")
        expect_alerts(scrapes[1:] + node.record(1), minutes=120)


if __name__ == "__main__":
    main()

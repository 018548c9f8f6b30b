#!/usr/bin/python3
"""The shipped alerts agree with `doctor` on real faults: promtool evaluates recorded metrics."""
# long only: needs promtool, which comes with Debian's prometheus package
# takes: 90 s
import collections
import contextlib
import json
import random
import signal
import time

import yaml

from harness import (QUORATE, ROOT, Resp, case, equal, http_get, main, need, new_directory, run,
                     wait_until)
from slow_link import SlowServe

ALERTS = ROOT / "packaging" / "alerts.yml"
SHIM = ROOT / "tests" / "e2e" / "preload" / "slow_sync.c"
LIMIT_S = 90
SCRAPES = 12  # They are replayed a minute apart.
# The replay has its own clock, and the test machine's disk may really be slow.
UNJUDGED = {"ClockOff", "DiskSlow"}


class Cluster(SlowServe):
    """Three nodes. Faults hit node 3, which leads nothing."""

    database = 0

    def start(self, node, **changes):
        return super().start(node, env={"LD_PRELOAD": str(self.directory / "slow_sync.so"),
                                        "SLOW_SYNC_FILE": str(self.directory / f"slow{node}"),
                                        "HUNG_SYNC_FILE": str(self.directory / f"hung{node}")},
                             **changes)

    def admin(self, *words):
        return run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(1)}"], 2 * LIMIT_S)

    def write(self, key="key", size=10):
        with Resp(self.resp(1)) as client:
            return [client.command("SELECT", self.database),
                    client.command("SET", key, random.randbytes(size))] == ["OK", "OK"]

    def await_tolerance(self):
        equal(self.admin("member", "may-stop", 1, "--wait-s", LIMIT_S)[0], 0)

    def await_finding(self, check):
        def is_found():
            self.write()
            findings = json.loads(self.admin("doctor", "--output", "json")[1])["findings"]
            return any((one["node"], one["check"], one["result"]) == (3, check, "wrong")
                       for one in findings)
        wait_until(is_found, LIMIT_S, f"doctor's check {check} fails")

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


@contextlib.contextmanager
def healthy_cluster(*options):
    need("promtool")
    with Cluster(3, ["--shards", 1, *options]) as cluster:
        equal(run(["cc", "-shared", "-fPIC", "-o", cluster.directory / "slow_sync.so", SHIM])[0], 0)
        cluster.start_all()
        equal(cluster.admin("leader", "evict", 3)[0], 0)
        cluster.await_tolerance()
        yield cluster


def expect_alerts(scrapes, *names, ever=False):
    """Exactly these alerts fire at the last scrape or, with `ever`, at any."""
    values = collections.defaultdict(lambda: ["stale"] * len(scrapes))
    for at, scrape in enumerate(scrapes):
        for series, value in scrape.items():
            values[series][at] = value
    unjudged = "|".join(UNJUDGED - set(names))
    firing = f'ALERTS{{alertstate="firing",alertname!~"Quorate({unjudged})"}}'
    path = new_directory() / "test.yml"
    path.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": one, "values": " ".join(values[one])} for one in values],
        "promql_expr_test": [{
            "expr": f"max by (alertname) ({f'max_over_time({firing}[1h])' if ever else firing})",
            "eval_time": f"{len(scrapes) - 1}m",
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
        equal(cluster.admin("keyspace", "create", "loose", "--engine", "leaderless", "--shards", 1,
                            "--rf", 3, "--level", "quorum", "--number", 1)[0], 0)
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
    with healthy_cluster("--log-keep-bytes", "256K", "--wal-segment-size", "1M") as cluster:
        cluster.processes[3].stop()
        for key in range(200):
            wait_until(lambda: cluster.write(key, 100_000), LIMIT_S, "a write")
        cluster.links[3].rate = 300_000
        cluster.start(3)
        cluster.await_finding("refill")
        expect_alerts(cluster.record(), "FaultToleranceLost")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""`make bench NAME=soak`: do memory, disk and CPU time level off under a steady load?

Three nodes with TLS and users serve BullMQ, Sidekiq and redis-py (soak_load.py) on both engines and
in a keyspace that evicts, and an archiver follows them. The data fits in memory, unless
--small-caches is given. Nodes 2 and 3 are restarted in turn, by SIGTERM and by SIGKILL. Node 1
never is, and the archiver only during the warm-up, so that their leaks show.

The first third of the run is the warm-up. A measurement has levelled off if its median in the last
third exceeds that in the middle third by at most its limit in levelling.py. At the end, no
acknowledged write or job may be missing, and a restore of the archive must equal the cluster.

Prints a Markdown row for each result, and exits with 1 if a target is missed. SIGINT ends the load
early and goes on to the report; SIGTERM aborts. With root, it runs in its own network namespace.
"""
import argparse
import base64
import collections
import csv
import ctypes
import itertools
import os
import pathlib
import re
import shutil
import signal
import sys
import time

from catch_up import FAILURES, MIB, ROOT, Table, disk_usage  # It adds tests/e2e to the path.
import harness
import levelling
import node_packages
import probes
from harness import Resp, Serve, Skip, equal, expect, http_get
from helpers import redis_values
from helpers.application_cluster import PASSWORD, ApplicationCluster
from helpers.archiver import Archiver, now_ms, url_of
from helpers.hosts import CLONE_NEWNET, do
from report.systems import metric
from soak_load import CACHE, CACHE_QUOTA, LEADERLESS, LIMIT_S, RAFT, TABLE, start_applications

SAMPLE_S = 10
DOWN_S = 5
NODE_FLAGS = ("--shards", 3, "--log-keep-bytes", "2M", "--wal-segment-size", "1M",
              "--heartbeat-ms", 200, "--election-min-ms", 2000, "--election-max-ms", 3000,
              "--request-timeout-ms", 30000)
SMALL_CACHES = ("--memory", "128M", "--table-memory", "4M")
TABLE_KEYS = 100_000
ARCHIVER_FLAGS = ("--retain-s", 120, "--base-interval-s", 60, "--leaderless-interval-s", 60)
RESTARTS = [(2, signal.SIGTERM), (3, signal.SIGKILL), (2, signal.SIGKILL), (3, signal.SIGTERM)]


def metrics_page(cluster, node):
    login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
    status, _, body = http_get(cluster.http(node), "/metrics", limit_s=LIMIT_S,
                               headers={"Authorization": f"Basic {login}"}, tls=cluster.settings)
    equal(status, 200, f"metrics of node {node}")
    return body.decode()


def read_all(client):
    """The deadline and value of each key, by keyspace and name."""
    found = {}
    for keyspace in (RAFT, LEADERLESS, CACHE):
        client.ok("SELECT", keyspace)
        for key in client.ok("KEYS", "*"):
            deadline_ms = client.ok("PEXPIRETIME", key)
            found[keyspace, key] = deadline_ms, redis_values.contents(client, key)
    return found


class Soak:
    def __init__(self, options, cluster):
        self.options, self.cluster = options, cluster
        urls = ",".join(f"https://127.0.0.1:{cluster.http(node)}" for node in cluster.all_nodes())
        self.archiver = Archiver({"QUORATE_URL": urls, "QUORATE_TLS_CA": cluster.login["ca"],
                                  "QUORATE_USER": "admin", "QUORATE_PASSWORD": PASSWORD},
                                 *ARCHIVER_FLAGS)
        self.applications = []
        self.samples = []
        self.counters = collections.Counter()  # Their last values, by process and name.
        self.restarts = 0
        self.began = time.monotonic()
        self.is_interrupted = False

    def processes(self):
        return {**{f"node{node}": each for node, each in self.cluster.processes.items()},
                "archiver": self.archiver.process}

    def save_log(self, name):
        with open(self.options.output / f"{name}.log", "a") as log:
            log.write(self.processes()[name].stderr())

    def increase(self, process, name, value):
        before, self.counters[process, name] = self.counters[process, name], value
        return value - before

    def total(self, name):
        return sum(value for (_, each), value in self.counters.items() if each == name)

    def sample(self):
        row = {"seconds": time.monotonic() - self.began, "load": os.getloadavg()[0], "commands": 0}
        for name, process in self.processes().items():
            expect(process.is_running(), f"{name} has ended with {process.child.returncode}")
        for node, process in self.cluster.processes.items():
            page = metrics_page(self.cluster, node)
            (self.options.output / f"node{node}.metrics").write_text(page)
            equal(metric(page, "quorate_divergences_total"), 0, f"divergences at node {node}")
            commands = metric(page, "quorate_commands_total")
            row["commands"] += self.increase(process, "commands", commands)
            row[f"node{node} disk_mib"] = disk_usage(self.cluster.data_directory(node)) / MIB
            row[f"node{node} log_mib"] = metric(page, "quorate_log_disk_bytes") / MIB
        row["archiver disk_mib"] = disk_usage(self.archiver.destination) / MIB
        clients_s = self.increase(None, "clients", time.process_time())
        for name, process in self.processes().items():
            cpu_s = self.increase(process, "cpu", probes.cpu_seconds(process.pid))
            row[f"{name} us_per_command"] = 1e6 * cpu_s / max(row["commands"], 1)
            row[f"{name} cpu_percent_of_clients"] = 100 * cpu_s / clients_s
            row[f"{name} anonymous_mib"] = probes.anonymous_bytes(process.pid) / MIB
            row[f"{name} rss_mib"] = probes.resident_bytes(process.pid) / MIB
            row[f"{name} descriptors"] = len(os.listdir(f"/proc/{process.pid}/fd"))
        with open(self.options.output / "samples.csv", "a", newline="") as file:
            if not self.samples:
                csv.writer(file).writerow(row)
            csv.writer(file).writerow(f"{value:.1f}" for value in row.values())
        self.samples.append(row)

    def stop(self, name, how):
        code = self.processes()[name].stop(how, LIMIT_S)
        equal(code, 0 if how == signal.SIGTERM else -how, f"exit code of {name}")
        self.save_log(name)

    def restart(self, node, how):
        self.stop(f"node{node}", how)
        time.sleep(DOWN_S)
        self.cluster.start(node)
        self.cluster.wait_ready([node])
        self.restarts += 1
        if self.restarts <= 2:
            self.stop("archiver", how)
            self.archiver.start()

    def interrupt(self, *ignored):
        self.is_interrupted = True

    def run_load(self, table):
        self.applications = start_applications(self.cluster, self.options.output, TABLE_KEYS)
        signal.signal(signal.SIGINT, self.interrupt)
        self.began = restarted = time.monotonic()
        restarts = itertools.cycle(RESTARTS)
        while not self.is_interrupted and time.monotonic() < self.began + 60 * self.options.minutes:
            if time.monotonic() >= restarted + self.options.restart_s:
                restarted = time.monotonic()
                self.restart(*next(restarts))
            time.sleep(SAMPLE_S)
            self.sample()
            for application in self.applications:
                expect(application.is_alive(), f"the application '{application.name}' has ended")
        page = metrics_page(self.cluster, 1)
        table.row("node1: flushes; MiB logged",
                  f"{metric(page, 'quorate_table_flushes_total'):.0f}; "
                  f"{metric(page, 'quorate_log_written_bytes_total') / MIB:.0f}")
        evicted = re.search(r"^quorate_keyspace_evicted_keys_total\S* (\S+)", page, re.M)[1]
        table.row("keys evicted", evicted, "some", float(evicted) > 0)
        if not self.options.small_caches:
            ratio = metric(page, "quorate_data_in_memory_ratio")
            table.row("node1: share of its data in memory", ratio, "1", ratio == 1)

    def judge_growth(self, table):
        expect(len(self.samples) >= levelling.SAMPLES_MIN, "the run was too short to judge")
        seconds = self.samples[-1]["seconds"]
        table.row("minutes; restarts of nodes; commands; cores used by the nodes and the archiver",
                  f"{seconds / 60:.0f}; {self.restarts}; {self.total('commands'):.0f}; "
                  f"{self.total('cpu') / seconds:.2f}")
        for column in sorted(self.samples[0].keys() - {"seconds"}):
            values = [row[column] for row in self.samples]
            medians = ", ".join(f"{each:.1f}" for each in levelling.medians_of_thirds(values))
            limit = levelling.GROWTH_MAX.get(column.split()[-1])
            # A restarted node's memory mostly shows how long ago it started.
            if limit is None or column in ("node2 anonymous_mib", "node3 anonymous_mib"):
                table.row(f"{column}, by thirds", medians)
            else:
                table.row(f"{column}, by thirds", medians, f"{limit:+.0%}",
                          levelling.has_levelled_off(values, limit))

    def check_applications(self, table):
        for application in self.applications:
            application.finish(table)

    def check_restore(self, table):
        archiver, quiet_ms = self.archiver, now_ms()
        archiver.wait(lambda: time.sleep(2) or any(
            base["time_ms"] > quiet_ms for base in archiver.listing()["bases"]),
            "a base has the last leaderless writes", 2 * LIMIT_S)
        at_ms = archiver.catch_up()
        archiver.stop()
        span = archiver.listing()["ranges"][-1]["span"]  # Also counts the spans that have expired.
        table.row("gaps in the archive", span, "0", span == 0)
        with Serve() as target:
            target.start_all()
            Archiver(url_of(target), destination=archiver.destination).restore(
                at_ms, "--rf", 1, "--no-users", "--allow-earlier")
            with self.cluster.connect(self.cluster.resp(1)) as source, \
                    Resp(target.resp(1), LIMIT_S) as restored:
                states = [read_all(source), read_all(restored)]
        expired_ms = now_ms() + 1000
        wanted, got = ({key: entry for key, entry in state.items()
                        if entry[0] == -1 or entry[0] > expired_ms} for state in states)
        table.row("keys compared", len(wanted), "some", bool(wanted))
        table.none_of("keys that differ", [key for key in wanted.keys() | got.keys()
                                           if wanted.get(key) != got.get(key)])

    def run(self, table):
        self.cluster.cli("keyspace", "create", "loose", "--number", LEADERLESS, "--shards", 2,
                         "--engine", "leaderless", "--level", "quorum")
        self.cluster.cli("keyspace", "create", "cache", "--number", CACHE, "--shards", 3,
                         "--quota", CACHE_QUOTA, "--eviction", "allkeys-lru")
        self.cluster.cli("keyspace", "create", "table", "--number", TABLE, "--shards", 1)
        stages = {"load": self.run_load, "growth": self.judge_growth,
                  "writes": self.check_applications, "restore": self.check_restore}
        with self.archiver:
            for table.subject, stage in stages.items():
                try:
                    stage(table)
                except FAILURES as failure:
                    table.row("failure", failure, "none", False)
        for name, process in self.processes().items():
            process.kill()
            self.save_log(name)
        if table.misses:
            shutil.copytree(self.cluster.directory, self.options.output / "cluster")
            shutil.copytree(self.archiver.destination, self.options.output / "archive")


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=120, help="of load (default: %(default)s)")
    parser.add_argument("--restart-s", type=float, default=120,
                        help="time between restarts (default: %(default)s)")
    parser.add_argument("--small-caches", action="store_true", help="most data is only on disk")
    parser.add_argument("--output", type=pathlib.Path,
                        default=ROOT / "build" / "bench" / time.strftime("soak-%Y%m%d-%H%M%S"),
                        help="a new directory for samples.csv, the logs and, after a miss, the "
                             "data (default: build/bench/soak-TIME)")
    options = parser.parse_args()
    if min(options.minutes, options.restart_s) <= 0:
        parser.error("times must be positive")
    if options.output.exists():
        parser.error(f"{options.output} exists")
    return options


def main():
    options = parse_options()
    harness.READY_LIMIT_S = LIMIT_S  # The long run may share the machine.
    try:
        node_packages.install()
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
            do("ip", "link", "set", "lo", "up")
        options.output.mkdir(parents=True)
        print(f"{probes.machine()}. Samples and logs: {options.output}\n")
        table = Table()
        flags = NODE_FLAGS + SMALL_CACHES * options.small_caches
        with ApplicationCluster("standalone", flags, is_secure=True) as cluster:
            Soak(options, cluster).run(table)
    except Skip as why:
        sys.exit(str(why))
    sys.exit(1 if table.misses else 0)


if __name__ == "__main__":
    main()

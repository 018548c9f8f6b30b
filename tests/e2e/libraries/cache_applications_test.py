#!/usr/bin/python3
"""Caches and job queues in different databases of one cluster."""
# takes: 45 s
# time limit: 600 s
import json
import re
import time

import e2e_path  # noqa: F401
import node_packages
from harness import (DEFAULT_SHARDS, LONG, QUORATE, ROOT, Process, case, equal, expect, main, need,
                     new_directory, note, run, wait_until)
from helpers import django_package
from helpers.application_cluster import PASSWORD, ApplicationCluster
from helpers.archiver import url_of
from helpers.migration_tools import new_cluster, tool
from helpers.small_cache import described

HERE = ROOT / "tests/e2e/helpers/applications"
QUOTA = (32 if LONG else 4) << 20
TIMES = 10
# A worker's lock on a job can expire during a failover; the job then runs again.
OF_A_FAILOVER = re.compile(r"OUTCOMEUNKNOWN|TRYAGAIN|CLUSTERDOWN|\block\b", re.I)


def start_queues(**connection):
    node_packages.install()
    process = Process([need("node"), HERE / "queues_beside_cache.js",
                       json.dumps({"host": "127.0.0.1", **connection})], new_directory(), "bullmq",
                      env=node_packages.ENVIRONMENT)
    wait_until(lambda: "ready" in process.stdout() or not process.is_running(), 60, "BullMQ starts")
    expect(process.is_running(), process.stderr())
    return process


def reports_of(process):
    return [json.loads(line) for line in process.stdout().split("\n")[:-1]]


@case("Django writes ten times its quota beside BullMQ, through a failover, with users and TLS")
def cache_beside_queues():
    python = django_package.python()
    with ApplicationCluster("standalone", [DEFAULT_SHARDS], is_secure=True) as cluster:
        cluster.cli("keyspace", "create", "cache", "--number", 1, "--shards", 4,
                    "--quota", QUOTA, "--eviction", "allkeys-lru")
        status = json.loads(cluster.cli("status", "-o", "json"))
        shard = next(each for each in status["shards"] if each["keyspace"] == "cache")
        # The node that dies leads the queues and a part of the cache.
        for each in (shard, next(each for each in status["shards"] if each["keyspace"] != "cache")):
            cluster.cli("leader", "move", each["id"], 3)
        queues = start_queues(port=cluster.port(2), **cluster.login)
        url = (f"rediss://shop:{PASSWORD}@127.0.0.1:{cluster.port(1)}/1"
               f"?ssl_ca_certs={cluster.login['ca']}")
        django = Process([python, HERE / "django_cache.py", url, QUOTA, TIMES], new_directory(),
                         "django")
        counted = []

        def has_reports(count):
            info = cluster.until_done("INFO", "keyspaces").decode()
            counted.append(int(re.search(r"name=cache,.*live_bytes=(\d+)", info).group(1)))
            time.sleep(0.2)  # Each sample costs a TLS handshake.
            return len(reports_of(django)) >= count or not django.is_running()

        def wait_for_reports(last):
            for count in range(len(reports_of(django)) + 1, last + 1):
                wait_until(lambda: has_reports(count), 100,
                           f"Django has written {count} half quotas")

        wait_for_reports(6)
        cluster.processes[3].kill()
        wait_for_reports(12)
        cluster.start(3)
        wait_for_reports(2 * TIMES)
        equal(django.wait(), 0, django.stderr())
        equal(queues.stop(limit_s=90), 0, queues.stderr())

    reports, jobs = reports_of(django), json.loads(queues.stdout().splitlines()[-1])
    held = [report["held"] / QUOTA for report in reports if report["written"] >= 1.5 * QUOTA]
    note(f"live data: {min(held):.3f} to {max(held):.3f} of the quota, and at most "
         f"{max(counted) / QUOTA:.3f} by the cluster's count; {jobs['count']} jobs")
    expect(reports[-1]["written"] >= TIMES * QUOTA)
    equal([error for error in reports[-1]["errors"] + jobs["errors"]
           if not OF_A_FAILOVER.search(error)], [], "errors")
    expect(jobs["count"] > 0 and not jobs["lost"], str(jobs))
    expect("Eviction policy" not in queues.stderr(), queues.stderr())
    expect(0.9 <= min(held) and max(held) <= 1.1 and max(counted) <= 1.1 * QUOTA, str(held))


@case("a rate limiter beside a page cache allows exactly its limit, and BullMQ sees no error")
def limiter_beside_pages():
    with new_cluster(nodes=3) as cluster:
        tool(cluster, "keyspace", "create", "cache", "--number", 1, "--shards", 16,
             "--quota", "64M", "--eviction", "allkeys-lru")
        queues = start_queues(port=cluster.resp(1))
        code, out, err = run([need("node"), HERE / "limiter_beside_pages.js", cluster.resp(1), 1],
                             200, env=node_packages.ENVIRONMENT)
        equal(code, 0, err)
        equal(queues.stop(limit_s=90), 0, queues.stderr())
        evicted = described(cluster)["evicted_keys"]

    requests, jobs = json.loads(out), json.loads(queues.stdout().splitlines()[-1])
    note(f"{evicted} keys evicted, {jobs['count']} jobs")
    expect(evicted > 500 and jobs["count"] > 0)
    equal((jobs["errors"], jobs["lost"]), ([], []))
    equal(set(requests["allowed"]), {requests["limit"]})


@case("Sidekiq and BullMQ warn of eviction only in the database that has a policy")
def warnings():
    script = new_directory() / "jobs.rb"
    script.write_text("Sidekiq.configure_server { |it| it.on(:startup) { puts 'started' } }\n"
                      "$stdout.sync = true\n")
    with new_cluster() as cluster:
        # Connections begin in database 0, so the libraries must ask after their SELECT.
        tool(cluster, "keyspace", "alter", "default", "--quota", "1G", "--eviction", "allkeys-lfu")
        for database, warns in ((0, True), (3, False)):
            sidekiq = Process([need("sidekiq"), "-r", script], new_directory(), "sidekiq",
                              env={"REDIS_URL": f"redis://127.0.0.1:{cluster.resp(1)}/{database}"})
            bullmq = start_queues(port=cluster.resp(1), db=database)
            wait_until(lambda: "started" in sidekiq.stdout(), 60, "Sidekiq starts")
            equal(["allkeys-lfu" in sidekiq.stdout(), "allkeys-lfu" in bullmq.stderr()],
                  [warns, warns], f"warnings in database {database}")
            if warns:
                wait_until(lambda: "blocked or consuming" in run([QUORATE, "doctor"],
                                                                 env=url_of(cluster))[1],
                           30, "doctor sees the workers")
            sidekiq.kill()
            bullmq.kill()


if __name__ == "__main__":
    main()

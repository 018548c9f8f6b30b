#!/usr/bin/python3
# takes: 20 s
"""An archive agrees with the cluster that it comes from, or says that it does not."""
import json
import shutil

from archiver import Archiver, url_of
from harness import Serve, case, contains, equal, main, new_directory
from point_in_time import select


def started(*flags, nodes=1):
    cluster = Serve(nodes, ["--shards", 1, *flags])
    cluster.start_all()
    return cluster


def write(cluster, prefix, count):
    client = select(cluster, 0)
    for number in range(count):
        client.ok("SET", f"{prefix}{number}", number)


def rehearse(archiver, *flags):
    return json.loads(archiver.restore("latest", "--verify-only", "-o", "json", *flags))


def revert_and_resume(is_abandoned_in_base, real_count):
    with started() as cluster:
        write(cluster, "common", 3)
        cluster.processes[1].stop()
        snapshot = new_directory() / "snapshot"
        shutil.copytree(cluster.data_directory(1), snapshot)
        cluster.start_all()
        write(cluster, "abandoned", 20 if is_abandoned_in_base else 0)
        with Archiver(url_of(cluster)) as archiver:
            write(cluster, "abandoned", 0 if is_abandoned_in_base else 20)
            archiver.catch_up()
            archiver.stop()
            cluster.processes[1].stop()
            shutil.rmtree(cluster.data_directory(1))
            shutil.copytree(snapshot, cluster.data_directory(1))
            cluster.start_all()
            write(cluster, "real", real_count)
            archiver.start()
            archiver.catch_up()
            equal(rehearse(archiver)["keys"], 3 + real_count)
            contains(archiver.backup("--list"), "the history forked")


@case("a cluster that is reverted to a disk snapshot gets a gap, and not a spliced log")
def reverted():
    revert_and_resume(False, 100)


@case("a revert is noticed if the abandoned writes are only in the base")
def reverted_before_base():
    revert_and_resume(True, 100)


@case("a revert is noticed if the new log is shorter, or as long", long_only=True)
def reverted_and_short():
    revert_and_resume(False, 5)
    revert_and_resume(False, 20)


main()

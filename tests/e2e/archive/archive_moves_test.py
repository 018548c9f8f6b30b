#!/usr/bin/python3
# takes: 60 s
# time limit: 600 s
"""An archive whose archiver is stopped while replicas leave their nodes and return."""
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, run,
                     settled, wait_until)
from helpers.archiver import LIMIT_S, Archiver, now_ms, url_of

SMALL_LOG = ["--shards", 1, "--log-keep-bytes", "64K", "--wal-segment-size", "64K"]


def write(cluster, name):
    """Sets a key, and writes so much more that a new replica needs a snapshot."""
    equal(settled(cluster.resp(1), "SET", name, "1", limit_s=LIMIT_S), "OK")
    for _ in range(20):
        settled(cluster.resp(1), "SET", "filler", "f" * 30000, limit_s=LIMIT_S)


def page(cluster, node, path):
    return json.loads(http_get(cluster.http(node), "/v1/cluster" + path)[2])


def member(cluster, at, *words):
    """Returns the command's warnings and progress."""
    code, out, err = run([QUORATE, "member", *words], LIMIT_S, env=url_of(cluster, at))
    equal(code, 0, out + err)
    return err


def stop_archiver(cluster, archiver):
    archiver.catch_up()
    archiver.stop()
    wait_until(lambda: page(cluster, 1, "/archives")["archives"][0]["silent_ms"] > 7000, LIMIT_S,
               "the archive is behind")


def restart(cluster, node):
    cluster.processes[node].kill()
    cluster.start(node)
    cluster.wait_ready()


def keys_at(archiver, cluster, at):
    archiver.restore(at, "--keyspace", "default", "--as", f"copy{at}", "--shards", 1)
    with Resp(cluster.resp(1), LIMIT_S) as client:
        client.ok("SELECT", f"copy{at}")
        return {key.decode() for key in client.ok("KEYS", "drain*")}


@case("each node is drained, restarted and taken back twice, and the archive has no gap")
def drains():
    with Serve(4, SMALL_LOG) as cluster:
        cluster.start_all()
        write(cluster, "first")
        with Archiver(url_of(cluster)) as archiver:
            stop_archiver(cluster, archiver)
            times = []
            for turn, node in enumerate(2 * list(cluster.all_nodes())):
                write(cluster, f"drain{turn}")
                times.append(now_ms())
                retired = cluster.processes[node].stderr().count("replica_retired group=1 ")
                had_shard = node in page(cluster, node, "")["shards"][0]["replicas"]
                member(cluster, node % 4 + 1, "drain", node)
                wait_until(lambda: cluster.processes[node].stderr().count(
                    "replica_retired group=1 ") >= retired + had_shard, LIMIT_S, "it is deleted")
                restart(cluster, node)
                member(cluster, node % 4 + 1, "drain", node, "--undo")
            for node in cluster.all_nodes():
                restart(cluster, node)
            archiver.start()
            archiver.catch_up()
            equal(len(archiver.listing()["ranges"]), 1, archiver.process.stderr())
            equal(keys_at(archiver, cluster, times[0]), {"drain0"})
            equal(keys_at(archiver, cluster, times[5]), {f"drain{turn}" for turn in range(6)})
            wait_until(lambda: not any((cluster.data_directory(node) / "archives.kept").exists()
                                       for node in cluster.all_nodes()), LIMIT_S, "it is released")


@case("drain and remove warn only of a node that alone has entries for a stopped archiver")
def warnings():
    with Serve(4, SMALL_LOG) as cluster:
        cluster.start_all()
        write(cluster, "first")
        with Archiver(url_of(cluster)) as archiver:
            stop_archiver(cluster, archiver)
            write(cluster, "second")
            shared = page(cluster, 1, "")["shards"][0]["replicas"][0]
            expect("archive" not in member(cluster, 1, "drain", shared), "others have its log")
            member(cluster, 1, "drain", shared, "--undo")
            archiver.quorate("keyspace", "create", "lone", "--shards", 1, "--rf", 1)
            wait_until(lambda: http_get(cluster.http(1), "/v1/lone/k", "PUT", body=b"1")[0] == 200,
                       LIMIT_S, "a write")
            only, = page(cluster, 1, "")["shards"][-1]["replicas"]
            for verb, advice in (("drain", "Keep that node running"), ("remove", "has left")):
                if verb == "remove":
                    code, _, err = run([QUORATE, "member", verb, only], LIMIT_S,
                                       env=url_of(cluster, only % 4 + 1))
                    equal(code, 1, err)
                    contains(err, "--force accepts the gap")
                err = member(cluster, only % 4 + 1, verb, only, "--force", "--no-wait")
                contains(err, "warning: archive")
                contains(err, f"that no answering node has, apart from node {only}")
                contains(err, advice)


main()

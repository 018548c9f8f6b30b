#!/usr/bin/python3
"""Nodes that restart with empty directories never found a second cluster beside a survivor."""
import http.client
import json
import shutil
import signal
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Serve, case, contains, equal, expect, free_base_port,
                     http_get, main, new_directory, note, resp, wait_until)

# A majority founds a cluster 2 s after it has met: absence has to be watched for longer.
OBSERVE_S = 3
MAJORITY = ["--bootstrap", "majority", "--shards", "2"]


def wipe(cluster, *nodes):
    for node in nodes:
        cluster.processes[node].kill()
        shutil.rmtree(cluster.data_directory(node))


def waiting_text(cluster, node):
    status, _, body = http_get(cluster.http(node), "/readyz")
    equal(status, 503, f"/readyz of the empty node {node}")
    return json.loads(body)["detail"]


def wait_for_text(cluster, node, part):
    wait_until(lambda: part in waiting_text(cluster, node), 20, f"node {node} says {part!r}")


def expect_no_founding(processes):
    end = time.monotonic() + OBSERVE_S
    while time.monotonic() < end:
        for process in processes:
            expect(process.is_running() and "cluster_formed" not in process.stderr(),
                   process.stderr)
        time.sleep(0.1)


@case("a node that starts after a majority has formed the cluster is not said to have lost a disk")
def late_founder():
    with Serve(3, options=MAJORITY) as cluster:
        members = [cluster.start(1), cluster.start(2)]
        cluster.wait_ready([1, 2])
        late = cluster.start(3)
        cluster.wait_ready()
        for member in members:
            expect("disk was lost" not in member.stderr(), member.stderr)
        contains(late.stderr(), "the cluster has formed already, and this node joins it now")
        expect("this node's disk was lost" not in late.stderr(), late.stderr)


@case("an empty majority waits for a stalled survivor, and remembers it after it has gone")
def stalled_survivor():
    with Serve(3, options=MAJORITY) as cluster:
        cluster.start_all()
        equal(resp(cluster.resp(1), "SET", "k", "v"), "OK")
        wipe(cluster, 2, 3)
        cluster.processes[1].send_signal(signal.SIGSTOP)
        empty = [cluster.start(node) for node in (2, 3)]
        wait_for_text(cluster, 2, "accepts connections but has not answered")
        expect_no_founding(empty)
        cluster.processes[1].send_signal(signal.SIGCONT)
        wait_for_text(cluster, 2, "already exists")
        contains(waiting_text(cluster, 2), "quorate recover")

        cluster.processes[1].kill()
        cluster.processes[2].kill()
        wipe(cluster, 3)
        empty = [cluster.start(node) for node in (2, 3)]
        wait_for_text(cluster, 3, "already exists")
        expect_no_founding(empty)

        wipe(cluster, 2, 3)  # What the text says to do to discard the cluster.
        for node in (2, 3):
            cluster.start(node)
        wait_until(lambda: resp(cluster.resp(2), "SET", "k", "new") == "OK", 30, "a new cluster")


def ask(address, method, path, body):
    connection = http.client.HTTPConnection(address, timeout=10)
    try:
        connection.request(method, path, json.dumps(body), {"Content-Type": "application/json"})
        return connection.getresponse().status
    finally:
        connection.close()


def sharded_restart(gap_s):
    directory = new_directory()
    port = free_base_port(1) // 2 + 5000
    view = [f"127.0.0.{number}:{port}" for number in (2, 3, 4)]

    def start(place, name):
        return Process([QUORATE, "serve", "--data-dir", directory / name], directory, name,
                       env={"SOCKET_ADDRESS": view[place], "VIEW": ",".join(view),
                            "SHARD_COUNT": "1"})

    write = {"value": 1, "causal-metadata": None}
    processes = [start(place, f"old{place}") for place in range(3)]
    try:
        wait_until(lambda: ask(view[0], "PUT", "/kvs/x", write) in (200, 201), 30, "a write")
        for process in processes[1:]:
            process.kill()
        processes.append(start(1, "new1"))
        time.sleep(gap_s)
        processes.append(start(2, "new2"))
        for address, process in zip(view[1:], processes[3:]):
            wait_until(lambda address=address: ask(address, "GET", "/kvs/x", write) == 200, 30,
                       "the survivor's key at an empty node")
            contains(process.stderr().split("cluster_formed")[0], "event=invited")
    except AssertionError:
        for process in processes:
            note(process.stderr()[-2000:])
        raise
    finally:
        for process in processes:
            process.kill()


@case("profile sharded: two of three nodes restarted empty, together or apart, found no cluster",
      long_only=True)
def sharded():
    sharded_restart(0)
    sharded_restart(3)


if __name__ == "__main__":
    main()

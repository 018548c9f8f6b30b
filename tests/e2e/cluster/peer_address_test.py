#!/usr/bin/python3
# takes: 8 s
"""Peers that have a name or an unusual port."""
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Serve, case, contains, equal, main, run, wait_until
from helpers.preload_library import preload


def join_stalled(cluster, node, contact):
    """Starts a node whose first lookup of `contact` never ends."""
    begun = cluster.directory / "begun"
    env = {"LD_PRELOAD": preload("stalled_lookup"), "STALLED_LOOKUP_FILE": str(begun)}
    process = cluster.start(node, env, cluster=None, join=contact)
    wait_until(begun.exists, 30, "the lookup begins")
    return process


@case("a lookup that gets no answer is repeated")
def repeated_lookup():
    with Serve(2) as cluster:
        cluster.start(1)
        process = join_stalled(cluster, 2, f"once.test:{cluster.peer(1)}")
        wait_until(lambda: "event=peer_connected" in process.stderr(), 30, "the node connects")


@case("a node stops without waiting for a name server that does not answer")
def stalled_lookup():
    with Serve(1) as alone:
        process = join_stalled(alone, 1, "stalled.test:7482")
        equal(process.stop(limit_s=30), 0)
        contains(process.stderr(), "event=stopped")


@case("nodes find each other by name, and doctor names the peer address of one that is down")
def doctor_names_address():
    with Serve(2, ["--shards", "1"]) as cluster:
        names = [f"localhost:{cluster.peer(node)}" for node in cluster.all_nodes()]
        for node, name in enumerate(names, 1):
            cluster.start(node, cluster=",".join(names), peer=name)
        cluster.wait_ready()
        cluster.processes[2].kill()

        def findings():
            out = run([QUORATE, "doctor", "-o", "json", "--http",
                       f"127.0.0.1:{cluster.http(1)}"])[1]
            return [each["text"] for each in json.loads(out)["findings"]
                    if each["check"] == "peers"]
        contains(wait_until(findings, 30, "doctor misses a node")[0], f"peer address {names[1]} ")


if __name__ == "__main__":
    main()

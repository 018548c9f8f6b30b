#!/usr/bin/python3
# takes: 5 s
"""Peers that have a name or an unusual port."""
import json

from harness import (QUORATE, ROOT, Serve, case, contains, equal, main, need, run, wait_until)


@case("a node stops without waiting for a name server that does not answer")
def stalled_lookup():
    with Serve(1) as alone:
        library, begun = alone.directory / "stalled_lookup.so", alone.directory / "begun"
        source = ROOT / "tests" / "e2e" / "preload" / "stalled_lookup.c"
        equal(run([need("cc"), "-shared", "-fPIC", "-o", library, source])[0], 0)
        process = alone.start(1, {"LD_PRELOAD": str(library), "STALLED_LOOKUP_FILE": str(begun)},
                              cluster=None, join="stalled.test:7482")
        wait_until(begun.exists, 30, "the lookup begins")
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

#!/usr/bin/python3
"""The dialects over HTTP, in a cluster whose restore is unfinished."""
# takes: 5 s
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import QUORATE, Serve, case, equal, http_get, main, run, wait_until  # noqa: E402

WAIT_S = 60
PATHS = {"raft-keys": "/keys/k", "partitioned": "/kvs?key=k", "sharded": "/kvs/k"}


def check(profile):
    with Serve(1, ["--profile", profile]) as node:
        port = node.resp(1) + 5
        address = f"127.0.0.1:{port}"
        if profile == "raft-keys":
            node.options += [port, f"127.0.0.1:{node.peer(1)}"]
        node.start(1, cluster=None, peer=None,
                   env={"IPPORT": address, "SOCKET_ADDRESS": address, "VIEW": address, "K": "1"})
        node.wait_ready()
        wait_until(lambda: http_get(port, PATHS[profile])[0] in (200, 404), WAIT_S, "an answer")
        code, _, errors = run([QUORATE, "keyspace", "alter", 0, "--rename",
                               "restoring-0123456789abcdef_all",
                               "--http", f"127.0.0.1:{node.http(1)}"])
        equal(code, 0, errors)
        wait_until(lambda: http_get(port, PATHS[profile])[0] >= 500, WAIT_S, "an error")


for name in PATHS:
    case(f"{name} calls no key absent while the restore is unfinished")(lambda n=name: check(n))

if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""ioredis and node-redis unchanged. Installs them into build/node when they are not there."""
# time limit: 300 s
import re

import e2e_path  # noqa: F401
import node_packages
from harness import STEADY_LEADERS, Dev, case, equal, expect, http_get, main, note, run

dev = Dev(3, options=["--", *STEADY_LEADERS])


def prepare():
    node_packages.install()
    if dev.process is None:
        dev.start()


def smoke(script):
    prepare()
    code, out, err = run(["node", node_packages.HERE / script, dev.resp(1), dev.resp(2)],
                         limit_s=60,
                         env=node_packages.ENVIRONMENT)
    note(out)
    equal(code, 0, err[-1000:])
    expect(out.count("\nok ") >= 6 and "not ok" not in out, "all checks ran")


@case("ioredis runs its smoke script")
def ioredis():
    smoke("ioredis_smoke.js")


@case("ioredis's transactions of reads, Huey's poll and a lookup script add no entry")
def ioredis_no_ops():
    def unlogged():
        pages = b"".join(http_get(dev.http(node), "/metrics")[-1] for node in (1, 2, 3))
        return sum(map(int, re.findall(rb"^quorate_unlogged_writes_total (\d+)", pages, re.M)))
    prepare()
    before = unlogged()
    code, _, err = run(["node", node_packages.HERE / "ioredis_no_ops.js", dev.resp(1)], limit_s=60,
                       env=node_packages.ENVIRONMENT)
    equal(code, 0, err[-1000:])
    # Of 20 rounds of three requests, the first may be logged.
    expect(unlogged() - before >= 57, f"{unlogged() - before} of 60 requests had no entry")


@case("node-redis runs its smoke script")
def node_redis():
    smoke("node_redis_smoke.js")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""ioredis and node-redis unchanged. Installs them into build/node when they are not there."""
# time limit: 300 s
import node_packages
from harness import STEADY_LEADERS, Dev, case, equal, expect, main, note, run

dev = Dev(3, options=["--", *STEADY_LEADERS])


def smoke(script):
    node_packages.install()
    if dev.process is None:
        dev.start()
    code, out, err = run(["node", node_packages.HERE / script, dev.resp(1), dev.resp(2)],
                         limit_s=60,
                         env=node_packages.ENVIRONMENT)
    note(out)
    equal(code, 0, err[-1000:])
    expect(out.count("\nok ") >= 6 and "not ok" not in out, "all checks ran")


@case("ioredis runs its smoke script")
def ioredis():
    smoke("ioredis_smoke.js")


@case("node-redis runs its smoke script")
def node_redis():
    smoke("node_redis_smoke.js")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 15 s
# time limit: 1500 s
"""Finalizing an upgrade from 0.7.0 leaves the factor that a client of `replicas` has chosen."""
import json

from replicas_manager import NODE_PORTS_AWAY, Manager  # First: it sets the path to the harness.

from harness import QUORATE, READY_LIMIT_S, case, equal, main, run, wait_until
from helpers import released


@case("finalizing neither lists nor raises the dialect's keyspace")
def keeps_factor():
    manager = Manager()
    manager.start(program=released.program())
    manager.use("consistent", 2)
    manager.write_all("key", 10)
    manager.end()
    manager.start()

    def tool(*words):
        address = f"127.0.0.1:{manager.port + NODE_PORTS_AWAY + 1}"
        code, out, errors = run([QUORATE, *words, "-o", "json", "--http", address])
        if code != 0:
            raise ValueError(errors)
        return json.loads(out)
    equal(tool("upgrade", "status")["raises_rf"], [])
    wait_until(lambda: tool("upgrade", "finalize"), READY_LIMIT_S, "the upgrade is finalized")
    equal({each["name"]: (each["rf"], each.get("rf_wanted")) for each in tool("keyspace", "list")},
          {"default": ("all", None), "replicas": (2, 2)})
    manager.all_readable("key", 10)
    manager.end()


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 20 s
# time limit: 1500 s
"""A closed cluster of release 0.7.0 has no secret until its upgrade is finalized."""
import time

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, case, equal, expect, main, new_directory, run, wait_until
from helpers.released import Mixed

LIMIT_S = 60
FOUNDERS = (1, 2, 3)
ADMIN = {"QUORATE_USER": "admin", "QUORATE_PASSWORD": "made-up-for-this-test"}


@case("a closed cluster runs with both releases, and finalizing shuts out the uninvited")
def finalizing():
    password_file = new_directory() / "password"
    password_file.write_text(ADMIN["QUORATE_PASSWORD"])
    with Mixed(4) as cluster:
        flags = {"cluster": ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in FOUNDERS),
                 "admin_password_file": password_file}

        def must(node, *words):
            command = [QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"]
            wait_until(lambda: run(command, env=ADMIN)[0] == 0, LIMIT_S, words)

        def wait_for_event(node, event):
            process = cluster.processes[node]
            wait_until(lambda: f"event={event} " in process.stderr(), LIMIT_S, event)

        def count_once(node, name):
            with Resp(cluster.resp(node), LIMIT_S) as client:
                wait_until(lambda: client.command("AUTH", *ADMIN.values()) == "OK" and
                           client.command("INCR", name, "REQID", f"{began_ms}-{name}") == 1,
                           LIMIT_S, f"the first reply for {name}")

        for node in FOUNDERS:
            cluster.start_released(node, **flags)
        cluster.wait_ready(FOUNDERS)
        began_ms = int(time.time() * 1000)
        count_once(1, "released")
        for node in FOUNDERS:
            cluster.processes[node].stop()
            cluster.start(node, **flags)
            cluster.wait_ready([node])
            must(node, "user", "set", "shop", f"~shop{node}:*")
            count_once(node, "mixed")
            expect(not (cluster.data_directory(node) / "secret").exists(), "a secret at version 7")

        must(1, "upgrade", "finalize")
        for node in FOUNDERS:
            wait_for_event(node, "peer_secret_settled")
        for name in ("released", "mixed"):  # Ids without a user still answer retries.
            count_once(2, name)
        cluster.start(4, cluster=None, join=f"127.0.0.1:{cluster.peer(2)}")
        wait_for_event(4, "peer_not_admitted")
        must(3, "member", "add", f"127.0.0.1:{cluster.peer(4)}")
        must(4, "user", "set", "shop", "off")
        equal(len({(cluster.data_directory(node) / "secret").read_bytes()
                   for node in cluster.all_nodes()}), 1)


if __name__ == "__main__":
    main()

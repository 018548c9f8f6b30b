#!/usr/bin/python3
# takes: 10 s
"""A node whose log was cut short, among nodes of the previous release."""
import time

import e2e_path  # noqa: F401
from harness import Resp, case, equal, expect, main, settled, wait_until
from helpers.released import Mixed

LIMIT_S = 60
PAID = b"paid-in-full-" * 8


@case("it waits for the old node that has the write, and the old program ignores the file cut")
def _():
    with Mixed(3, ["--shards", 1]) as nodes:
        nodes.start_all_released()
        nodes.upgrade(2)
        nodes.processes[3].stop()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            wait_until(lambda: client.command("SET", "order", PAID) == "OK", LIMIT_S, "the write")
        for process in nodes.processes.values():
            process.kill()
        (path,) = nodes.data_directory(2).glob("wal/*.seg")
        data = path.read_bytes()
        path.write_bytes(data[:data.index(PAID)] + b"P")
        nodes.start(2)
        nodes.start_released(3)
        wait_until(lambda: "event=log_cut " in nodes.processes[2].stderr(), LIMIT_S, "it is cut")
        time.sleep(3)  # Several election timeouts.
        expect(not nodes.is_ready(3), "no leader is elected")
        nodes.start_released(1)
        nodes.wait_ready()
        equal(settled(nodes.resp(3), "GET", "order"), PAID)
        nodes.processes[2].stop()
        (nodes.data_directory(2) / "wal/cut").touch()
        nodes.start_released(2)
        nodes.wait_ready()


main()

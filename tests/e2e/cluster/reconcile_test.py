#!/usr/bin/python3
# takes: 20 s
"""Membership under an orchestrator: --auto-join, `member reconcile` and `member may-stop self`."""
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Process, Serve, case, contains, equal, main, run, settled, wait_until

LIMIT_S = 120


class Nodes(Serve):
    """Five nodes with the same settings, of which three are founders."""

    def __init__(self, *options):
        super().__init__(5, ["--auto-join", "--shards", "4", *options])

    def addresses(self, count):
        return [f"127.0.0.1:{self.peer(node)}" for node in range(1, count + 1)]

    def cluster(self):
        return ",".join(self.addresses(3))

    def quorate(self, *words, code=0, node=1):
        """Its output, or after a failure its messages."""
        got, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(node)}"], LIMIT_S)
        equal(got, code, f"{words}: {out}{err}")
        return err if code else out

    def reconcile(self, count, *flags, code=0):
        return self.quorate("member", "reconcile", *self.addresses(count), *flags, code=code)

    def states(self):
        return [node["state"] for node in json.loads(self.quorate("member", "list", "-o", "json"))]


def shrink_and_grow(nodes, cells):
    equal(settled(nodes.resp(1), "SET", "kept", "yes"), "OK")
    nodes.reconcile(3, "--drain-only")
    contains(nodes.reconcile(3, "--wait-s", "1", code=1), "is drained, but still runs")
    nodes.processes[5].stop()
    equal(len(json.loads(nodes.reconcile(4, "-o", "json"))), 4 * cells)
    equal(nodes.states(), ["normal"] * 4 * cells)

    equal(nodes.start(5).wait(LIMIT_S), 1, "it learns of its removal")
    nodes.start(5)
    nodes.reconcile(5)
    equal(len(list(nodes.directory.glob("node5.removed-*/identity"))), 1)
    equal(settled(nodes.resp(5), "GET", "kept"), b"yes")


@case("unlisted nodes join, leave only when drained and stopped, and can join again")
def lifecycle():
    with Nodes() as nodes:
        nodes.start_all()
        number = json.loads(nodes.quorate("member", "may-stop", "self", "--wait-s", "60", "-o",
                                          "json", node=2))["node"]
        equal(number, 2)
        contains(nodes.reconcile(3, "127.0.0.1:1", "--wait-s", "1", code=1),
                 "127.0.0.1:1 has not joined")
        contains(nodes.reconcile(3, "db:port", code=2), "not a peer address")
        contains(nodes.reconcile(2, "--drain-only", code=1), "is normal again")
        equal(nodes.states(), ["normal"] * 5)
        shrink_and_grow(nodes, 1)


@case("reconcile waits for the first member, and fails on a cluster that stays unreachable")
def unreachable():
    with Nodes() as nodes:
        url = ",".join(f"http://127.0.0.1:{nodes.http(node)}" for node in (1, 2, 3))
        command = [QUORATE, "member", "reconcile", *nodes.addresses(3), "--url", url]
        waiting = Process([*command, "--wait-s", str(LIMIT_S)], nodes.directory, "reconcile")
        wait_until(lambda: "waiting: no node" in waiting.stderr(), LIMIT_S, "it waits")
        nodes.start(1)  # Alone it answers, but is no member.
        for flag in ("--wait-s", "--unreachable-s"):
            code, _, err = run([*command, "--drain-only", flag, "1"], LIMIT_S)
            equal(code, 1, err)
            contains(err, f"within {flag}")
        nodes.start(2)
        nodes.start(3)
        equal(waiting.wait(LIMIT_S), 0, waiting.stderr())


@case("an address stands for all cells of its process", long_only=True)
def with_cells():
    with Nodes("--cells", "2") as nodes:
        nodes.start_all()
        wait_until(lambda: nodes.states() == ["normal"] * 10, LIMIT_S, "all cells have joined")
        shrink_and_grow(nodes, 2)


if __name__ == "__main__":
    main()

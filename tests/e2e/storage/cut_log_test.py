#!/usr/bin/python3
# takes: 40 s
"""A node whose last batch of the log is damaged does not decide an election by itself."""
import contextlib
import time

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, contains, equal, expect, main, run, wait_until

LIMIT_S = 60
PAID = b"paid-in-full-" * 8


def tool(nodes, node, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{nodes.http(node)}"])


def damage(nodes, node):
    """Spoils the batch with the value, and drops any later one."""
    (path,) = nodes.data_directory(node).glob("wal/*.seg")
    data = path.read_bytes()
    path.write_bytes(data[:data.index(PAID)] + b"P")


@contextlib.contextmanager
def stopped_after_a_write():
    """Three stopped nodes, of which 1 and 2 have the write."""
    with Serve(3, ["--shards", 1]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            client.ok("SET", "order", "open")
            wait_until(lambda: order_at(nodes, 3, "LEVEL", "local") == b"open", LIMIT_S,
                       "node 3 has the old value")
            nodes.processes[3].stop()
            wait_until(lambda: client.command("SET", "order", PAID) == "OK", LIMIT_S, "the write")
        for process in nodes.processes.values():
            process.kill()
        yield nodes


def order_at(nodes, node, *options):
    with Resp(nodes.resp(node), LIMIT_S) as client:
        return client.command("GET", "order", *options)


def wait_until_advised(nodes, node):
    wait_until(lambda: "`quorate recover without 1`" in tool(nodes, node, "status")[1], LIMIT_S,
               f"the status of node {node} names the command")
    time.sleep(2)  # Several election timeouts.
    expect(not nodes.is_ready(3), "no leader is elected")


def wait_until_covered(nodes, node):
    wait_until(lambda: not (nodes.data_directory(node) / "wal/cut").exists(), LIMIT_S, "covered")


@case("a shard waits for the node that has the write, also after a second restart")
def _():
    with stopped_after_a_write() as nodes:
        damage(nodes, 2)
        nodes.start(2)
        nodes.start(3)
        wait_until_advised(nodes, 3)
        nodes.processes[2].kill()
        nodes.start(2)
        wait_until_advised(nodes, 2)
        nodes.start(1)
        nodes.wait_ready()
        equal(order_at(nodes, 3), PAID)
        wait_until_covered(nodes, 2)
        nodes.processes[1].kill()
        wait_until(lambda: order_at(nodes, 3) == PAID, LIMIT_S, "node 2 votes as usual again")


@case("recover without goes on when that node is gone, and refuses one that runs")
def _():
    with stopped_after_a_write() as nodes:
        damage(nodes, 2)
        nodes.start(2)
        nodes.start(3)
        wait_until_advised(nodes, 3)
        for operand, text in (("2", "is running"), ("9", "no such node"), ("x", "its number")):
            code, _, error = tool(nodes, 3, "recover", "without", operand)
            expect(code != 0)
            contains(error, text)
        code, out, error = tool(nodes, 3, "recover", "without", 1)
        equal(code, 0, error)
        contains(out, "2 replicas with a cut log")
        nodes.wait_ready([2, 3])
        equal(order_at(nodes, 3), b"open")


@case("when all logs are cut, the most complete one wins without an operator")
def _():
    with stopped_after_a_write() as nodes:
        damage(nodes, 2)
        for node in (1, 3):
            (path,) = nodes.data_directory(node).glob("wal/*.seg")
            with path.open("ab") as segment:
                segment.write(b"the remains of a torn batch")
        nodes.start_all()
        equal(order_at(nodes, 3), PAID)
        for node in nodes.all_nodes():
            contains(nodes.processes[node].stderr(), "event=log_cut ")
            wait_until_covered(nodes, node)


@contextlib.contextmanager
def stopped_after_a_quorum_write():
    """Three stopped nodes. Node 1 has a leaderless write that node 2 has confirmed and lost."""
    with Serve(3, ["--shards", 1]) as nodes:
        nodes.start_all()
        code, _, error = tool(nodes, 1, "keyspace", "create", "carts", "--engine", "leaderless",
                              "--shards", 1, "--number", 1)
        equal(code, 0, error)
        wait_until(lambda: in_carts(nodes, 1, "all", "SET", "order", "open") == "OK", LIMIT_S,
                   "all nodes have the old value")
        nodes.processes[3].stop()
        wait_until(lambda: in_carts(nodes, 1, "quorum", "SET", "order", PAID) == "OK", LIMIT_S,
                   "the write")
        for process in nodes.processes.values():
            process.kill()
        damage(nodes, 2)
        yield nodes


def in_carts(nodes, node, level, *command):
    with Resp(nodes.resp(node), LIMIT_S) as client:
        if client.command("SELECT", 1) != "OK":
            return None
        client.ok("CLIENT", "LEVEL", level)
        return client.command(*command)


def start_without_the_intact_copy(nodes):
    nodes.start(2)
    nodes.start(3)
    wait_until(lambda: "`quorate recover without 1`" in tool(nodes, 3, "status")[1], LIMIT_S,
               "the status names the command")
    for node in (2, 3):
        wait_until(lambda: in_carts(nodes, node, "one", "GET", "order") == b"open", LIMIT_S,
                   "weaker levels are served")
        contains(str(in_carts(nodes, node, "quorum", "GET", "order")), "NOREPLICAS")


@case("a cut leaderless replica is in no read quorum until the intact copy is back")
def _():
    with stopped_after_a_quorum_write() as nodes:
        start_without_the_intact_copy(nodes)
        contains(str(in_carts(nodes, 3, "quorum", "SET", "order", "new")), "nothing was done")
        nodes.start(1)
        wait_until_covered(nodes, 2)
        nodes.processes[1].kill()
        wait_until(lambda: in_carts(nodes, 3, "quorum", "GET", "order") == PAID, LIMIT_S,
                   "node 2 counts again, and has the write")


@case("recover without lets a cut leaderless replica count")
def _():
    with stopped_after_a_quorum_write() as nodes:
        start_without_the_intact_copy(nodes)
        code, out, error = tool(nodes, 3, "recover", "without", 1)
        equal(code, 0, error)
        contains(out, "3 replicas with a cut log")
        wait_until_covered(nodes, 2)
        for node in (2, 3):
            equal(in_carts(nodes, node, "quorum", "GET", "order"), b"open")


@case("kill -9 cuts no log, so two of three nodes go on")
def _():
    with stopped_after_a_write() as nodes:
        nodes.start(2)
        nodes.start(3)
        nodes.wait_ready([2, 3])
        equal(order_at(nodes, 3), PAID)


class Zones(Serve):
    def command(self, node, **changes):
        return super().command(node, zone="east" if node <= 2 else "west", **changes)


@case("recover zone does not claim that a cut log has every acknowledged write")
def _():
    with Zones(4, ["--shards", 1]) as nodes:
        nodes.start_all()
        wait_until(lambda: tool(nodes, 1, "keyspace", "alter", "default", "--rf", 4,
                                "--span-zones")[0] == 0, LIMIT_S, "the rule is set")
        wait_until(lambda: [rule["in_force"] for rule in nodes.status(1)["span_zones"]] == [True],
                   LIMIT_S, "the rule is in force")
        nodes.processes[4].stop()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            wait_until(lambda: client.command("SET", "order", PAID) == "OK", LIMIT_S, "the write")
        for process in nodes.processes.values():
            process.kill()
        damage(nodes, 3)
        nodes.start(3)
        nodes.start(4)

        def is_refused():
            code, out, error = tool(nodes, 3, "recover", "zone", "east")
            expect(code != 0, out)
            return "writes may be lost" in out + error
        wait_until(is_refused, LIMIT_S, "the command names the risk")
        code, out, error = tool(nodes, 3, "recover", "zone", "east", "--allow-loss")
        equal(code, 0, out + error)
        expect("no acknowledged write is lost" not in out.lower(), out)
        wait_until(lambda: order_at(nodes, 4) is None, LIMIT_S, "the survivors serve")
        wait_until_covered(nodes, 3)


main()

#!/usr/bin/python3
"""Blocking commands on real connections, and writes through the death of their leader."""
# takes: 6 s
import re
import signal
import socket

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, LONG, Error, Resp, Serve, case, contains, encode, equal,
                     expect, main, settled, wait_until)

NODES = 4
# So that a stalled machine does not turn a pause into an error.
cluster = Serve(NODES, options=[DEFAULT_SHARDS, "--request-timeout-ms", "60000"])
LIMIT_S = 60


def started():
    if not cluster.processes:
        cluster.start_all()
    cluster.wait_ready()


def connect(node):
    return Resp(cluster.resp(node), LIMIT_S)


def ask(node, *words):
    with connect(node) as client:
        return client.command(*words)


def await_blocked(node, count):
    wanted = b"blocked_clients:%d\r" % count
    wait_until(lambda: wanted in ask(node, "INFO", "clients"), LIMIT_S, f"{count} blocked")


def blocked(node, data):
    client = connect(node)
    client.send(data)
    await_blocked(node, 1)
    return client


def shard_leader():
    return ask(1, "CLUSTER", "SLOTS")[0][2][1]


@case("a waiter at each node gets one element, and then the commands behind it run")
def waits():
    started()
    clients = [blocked(node, encode("BLPOP", "q", 0) + encode("GET", "done"))
               for node in cluster.all_nodes()]
    expect(re.search(rb"cmd=blpop .*flags=b ", ask(1, "CLIENT", "LIST")))
    equal(ask(1, "SET", "done", "yes"), "OK")
    equal(ask(2, "RPUSH", "q", *range(NODES)), NODES)
    equal(sorted(int(client.read()[1]) for client in clients), list(range(NODES)))
    for node, client in zip(cluster.all_nodes(), clients):
        equal(client.read(), b"yes")
        await_blocked(node, 0)
        client.close()


@case("a timeout is nil, a transaction does not wait, and a request id is refused")
def no_wait():
    started()
    with connect(3) as client:
        equal(client.command("BRPOP", "empty", 0.01), None)
        client.ok("MULTI")
        client.command("BLPOP", "empty", 0)
        equal(client.command("EXEC"), [None])
        contains(str(client.command("Q.WITH", "REQID", "1-a", "BLPOP", "empty", 0)), "REQID")


@case("a client that has closed its connection takes nothing, and runs nothing more")
def closed():
    started()
    blocked(2, encode("BLPOP", "left", 0) + encode("SET", "ran", 1)).close()
    await_blocked(2, 0)
    with blocked(2, encode("BLPOP", "left", 0)) as client:
        client.socket.shutdown(socket.SHUT_WR)
        equal(client.file.read(), b"*-1\r\n", "what a client gets that has closed its side")
    equal(ask(1, "RPUSH", "left", "a"), 1)
    equal(ask(2, "LPOP", "left"), b"a")
    equal(ask(2, "GET", "ran"), None)


@case("CLIENT UNBLOCK ends a wait with nil or an error")
def unblock():
    started()
    with connect(1) as client:
        number = client.command("CLIENT", "ID")
        equal(ask(1, "CLIENT", "UNBLOCK", number), 0)
        client.send(encode("BLPOP", "none", 0) + encode("XREAD", "BLOCK", 0, "STREAMS", "s", "$"))
        await_blocked(1, 1)
        equal(ask(1, "CLIENT", "UNBLOCK", number), 1)
        equal(client.read(), None)
        await_blocked(1, 1)
        equal(ask(1, "CLIENT", "UNBLOCK", number, "ERROR"), 1)
        equal(str(client.read()), "UNBLOCKED client unblocked via CLIENT UNBLOCK")


@case("a node that stops tells its waiters", long_only=True)
def stops():
    started()
    with blocked(4, encode("BLPOP", "none", 0)) as client:
        equal(cluster.processes[4].stop(), 0)
        contains(str(client.read()), "UNBLOCKED this node is stopping")
    cluster.start(4)


def count_through(fault, rounds):
    """Every other node pipelines increments, plain and in transactions, and has a waiter."""
    started()
    settled(cluster.resp(1), "DEL", *(f"n{node}" for node in cluster.all_nodes()))
    port = shard_leader()
    leader = next(node for node in cluster.all_nodes() if cluster.resp(node) == port)
    others = [node for node in cluster.all_nodes() if node != leader]
    waiters = [blocked(node, encode("BLPOP", "after", 0)) for node in others]
    clients = {node: connect(node) for node in others}
    for turn in range(rounds):
        for node, client in clients.items():
            increment = encode("INCR", f"n{node}")
            client.send(increment * 99 + encode("MULTI") + increment + encode("EXEC"))
        if turn == rounds // 2:
            cluster.processes[leader].send_signal(fault)
        first = 100 * turn + 1
        for client in clients.values():
            replies = [client.read() for _ in range(102)]
            expect(not any(isinstance(reply, Error) for reply in replies), str(replies))
            equal(replies, [*range(first, first + 99), "OK", "QUEUED", [first + 99]])
    equal(ask(others[0], "RPUSH", "after", 1, 2, 3), 3)
    equal(sorted(waiter.read()[1] for waiter in waiters), [b"1", b"2", b"3"])
    for client in [*waiters, *clients.values()]:
        client.close()
    cluster.processes[leader].kill()
    cluster.start(leader)


@case("writes and waiters go on when the leader is killed, paused or stopped")
def failover():
    for fault in [signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM] * (3 if LONG else 1):
        count_through(fault, 20)


main()

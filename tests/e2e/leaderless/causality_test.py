#!/usr/bin/python3
"""Causality across engines on real nodes: who sees an effect finds its cause in the other one."""
import http.client
import signal

import e2e_path  # noqa: F401
from harness import QUORATE, Error, Resp, Serve, case, equal, expect, main, resp, run, wait_until

NODES = (1, 2, 3)
cluster = Serve(3, options=["--shards", "4", "--request-timeout-ms", "1000"])
founders = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in NODES)


@case("a value brings what its writer had seen, at whatever node both are read")
def effects_have_causes():
    for node in NODES:
        cluster.start(node, cluster=founders)
    cluster.wait_ready(list(NODES))
    code, out, err = run([QUORATE, "keyspace", "create", "carts", "--engine", "leaderless",
                          "--rf", "3", "--number", "1", "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, out + err)
    for node in NODES:
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", "1") == "OK", 10,
                   "the node knows the keyspace")
    # Each round has its own cart. The rounds' writers know nothing of each other, so their writes
    # to one key would be concurrent, and the earlier one could win.
    for i in range(1, 60):
        with Resp(cluster.resp(1 + i % 3)) as writer, Resp(cluster.resp(1 + (i + 1) % 3)) as reader:
            writer.ok("SELECT", "1")
            writer.ok("SET", f"cart:{i}", str(i))
            writer.ok("SELECT", "0")
            writer.ok("SET", "order", str(i))
            order = int(reader.command("GET", "order", "LEVEL", "causal") or 0)
            reader.ok("SELECT", "1")
            cart = int(reader.command("GET", f"cart:{order}") or 0)
            equal(cart, order, "the cart of the order that was seen")
            reader.ok("Q.AFTER", writer.command("Q.TOKEN"))
            reader.ok("SELECT", "0")
            equal(reader.command("GET", "order", "LEVEL", "causal"), str(i).encode())


@case("a token goes from node to node over HTTP")
def tokens_over_http():
    token = ""
    for i in range(100):
        for method, node in (("PUT", 1 + i % 3), ("GET", 1 + (i + 1) % 3)):
            connection = http.client.HTTPConnection("127.0.0.1", cluster.http(node), timeout=20)
            connection.request(method, "/v1/default/h?level=causal",
                               headers={"Quorate-Token": token},
                               body=str(i) if method == "PUT" else None)
            answer = connection.getresponse()
            body = answer.read()
            connection.close()
            equal(answer.status, 200, body)
            token = answer.headers["Quorate-Token"]
        equal(body, str(i).encode())


@case("a node without a majority answers causal reads of what its client has seen")
def alone():
    with Resp(cluster.resp(3)) as client:
        client.ok("SET", "k", "seen")
        wait_until(lambda: client.command("GET", "k", "LEVEL", "local") == b"seen", 10,
                   "the replica has it")
        equal(client.command("GET", "k", "LEVEL", "causal"), b"seen")
        for node in (1, 2):
            cluster.processes[node].send_signal(signal.SIGSTOP)
        try:
            equal(client.command("GET", "k", "LEVEL", "causal"), b"seen")
            reply = client.command("GET", "k")
            expect(isinstance(reply, Error), f"a linearizable read was answered {reply!r}")
        finally:
            for node in (1, 2):
                cluster.processes[node].send_signal(signal.SIGCONT)


main()

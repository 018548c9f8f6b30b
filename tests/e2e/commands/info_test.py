#!/usr/bin/python3
"""INFO counts what happens, and a CONFIG SET is reported as one node's."""
# takes: 10 s
import contextlib
import json
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, encode, equal, expect, main, run,
                     wait_until)

WAIT_S = 60


@contextlib.contextmanager
def serving(*options, nodes=1):
    with Serve(nodes, ["--shards", "1", *options]) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1), WAIT_S) as client:
            yield cluster, client


def info(client, *names):
    lines = client.ok("INFO").decode().splitlines()
    fields = dict(line.split(":", 1) for line in lines if ":" in line)
    return [int(fields[name]) for name in names]


@case("reads, writes, turns, scripts and expired fields are counted, and RESETSTAT zeroes them")
def counted():
    with serving() as (_, client):
        client.ok("HSET", "h", "a", 1, "b", 2, "c", 3)
        client.ok("HPEXPIRE", "h", 200, "FIELDS", 2, "a", "b")
        client.ok("EVAL", "return 1", 0)
        wait_until(lambda: info(client, "expired_subkeys") == [2], WAIT_S, "two fields expire")
        for _ in range(50):
            client.ok("PING")
        names = ("total_reads_processed", "total_writes_processed", "eventloop_cycles")
        expect(min(info(client, *names)) >= 50, info(client, *names))
        for name in ("eventloop_duration_sum", "used_memory_scripts", "aof_current_size"):
            expect(info(client, name)[0] > 0, name)
        client.ok("CONFIG", "RESETSTAT")
        equal(info(client, "expired_subkeys", "total_reads_processed"), [0, 1])


@case("blocked clients' keys and timeouts are counted while they wait")
def blocked():
    names = ("clients_in_timeout_table", "total_blocking_keys", "total_blocking_keys_on_nokey")
    with serving() as (cluster, client):
        client.ok("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
        with Resp(cluster.resp(1)) as popper, Resp(cluster.resp(1)) as reader:
            popper.send(encode("BLPOP", "{l}a", "{l}b", 1000))
            reader.send(encode("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">"))
            wait_until(lambda: info(client, *names) == [1, 3, 1], WAIT_S, "both wait")
            client.ok("RPUSH", "{l}a", "x")
            wait_until(lambda: info(client, *names) == [0, 1, 1], WAIT_S, "one is served")
        wait_until(lambda: info(client, *names) == [0, 0, 0], WAIT_S, "the other has left")


@case("subscribers that are closed for client-memory-max count as evicted clients")
def evicted():
    with serving("--client-memory-max", "1M") as (cluster, client), contextlib.ExitStack() as stack:
        for _ in range(4):
            subscriber = stack.enter_context(socket.create_connection(("127.0.0.1",
                                                                       cluster.resp(1))))
            subscriber.sendall(encode("SUBSCRIBE", "news"))

        def is_evicted():
            for _ in range(20):
                client.ok("PUBLISH", "news", "x" * 20000)
            return info(client, "evicted_clients")[0] > 0
        equal(info(client, "evicted_clients"), [0])
        wait_until(is_evicted, WAIT_S, "a subscriber is evicted")


@case("CONFIG SET answers OK, and the log and doctor say that it has changed only one node")
def one_node():
    with serving(nodes=2) as (cluster, client):
        def notes():
            out = run([QUORATE, "doctor", "-o", "json", "--http",
                       f"127.0.0.1:{cluster.http(2)}"])[1]
            return [(each["result"], each["text"]) for each in json.loads(out)["findings"]
                    if each["check"] == "settings"]
        equal(info(client, "cluster_connections"), [1])
        equal(client.command("CONFIG", "SET", "timeout", 0), "OK")
        equal(notes(), [], "the value is the same")
        equal(client.command("CONFIG", "SET", "slowlog-log-slower-than", 5, "timeout", 900), "OK")
        (result, text), = notes()
        equal(result, "note")
        contains(text, "slowlog-log-slower-than, timeout. It reaches only the node that gets it")
        contains(cluster.processes[1].stderr(), 'scope="only this node, until it restarts"')


if __name__ == "__main__":
    main()

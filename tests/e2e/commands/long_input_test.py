#!/usr/bin/python3
# takes: 8 s
# time limit: 900 s
"""Pipelines that are written before any reply is read, and commands with very many arguments."""
import os

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, QUORATE, Error, Resp, Serve, case, contains, encode, equal,
                     expect, main, run, wait_until)

IS_LONG = os.environ.get("QUORATE_LONG") == "1"
LIMIT_S = 300
PATIENT = (DEFAULT_SHARDS, "--request-timeout-ms", "100000")


@case("a pipeline far beyond the kernel's buffers is served in order, although nobody reads")
def served():
    # The short run has fewer and larger commands: 24 MB in each direction.
    count, size = (1_000_000, 24) if IS_LONG else (12_000, 2000)
    with Serve(1, PATIENT) as node:
        node.start_all()
        with Resp(node.resp(1), LIMIT_S) as client:
            key, value = b"k" * size, b"v" * max(size, 100)
            client.ok("SET", key, value)
            client.send((encode("GET", key) * (count // 10) + encode("INCR", "n")) * 10)
            for part in range(10):
                for _ in range(count // 10):
                    equal(client.read(), value)
                equal(client.read(), part + 1)
            equal(client.command("PING"), "PONG")


@case("past the memory for clients it gets the replies so far and an error; the rest is not done")
def overrun():
    with Serve(1, [*PATIENT, "--client-memory-max", "4M"]) as node:
        node.start_all()
        with Resp(node.resp(1), LIMIT_S) as client:
            client.send((encode("ECHO", b"x" * 30_000) + encode("INCR", "n")) * 3000)
            done = 0
            while not isinstance(reply := client.read(), Error):
                done = reply if isinstance(reply, int) else done
            contains(str(reply), "TOOBIG the pipeline does not fit into client-memory-max")
            expect(client.is_closed_by_peer())
        expect(done < 3000)
        with Resp(node.resp(1), LIMIT_S) as client:
            equal(int(client.ok("GET", "n") or 0), done, "exactly what was answered is done")


@case("more large writes than a node may hold wait for their turn, also when some clients leave")
def large_writes():
    # Sixteen at a time may be in flight, and the window lets eight of these pass.
    with Serve(1, [*PATIENT, "--waiting-max", "16"]) as node:
        node.start_all()
        clients = [Resp(node.resp(1), LIMIT_S) for _ in range(24)]
        write = encode("SET", "k", b"v" * (1 << 20))
        for client in clients:
            client.send(write[:-1])
        for client in clients:
            client.send(write[-1:])
        for client in clients[::4]:
            client.close()
        for number, client in enumerate(clients):
            if number % 4 != 0:
                with client:
                    equal(client.read(), "OK")


@case("a command may have far more than 65,536 arguments, except in a leaderless keyspace")
def many_arguments():
    count = 1_000_000 if IS_LONG else 70_000
    with Serve(1, PATIENT) as node:
        node.start_all()
        code, _, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless",
                            "--shards", "1", "--number", "1", "--http",
                            f"127.0.0.1:{node.http(1)}"])
        equal(code, 0, err)
        with Resp(node.resp(1), LIMIT_S) as client:
            equal(client.ok("RPUSH", "list", *range(count)), count)
            equal(client.ok("LINDEX", "list", -1), str(count - 1).encode())
            wait_until(lambda: client.command("SELECT", 1) == "OK", 60, "the keyspace is known")
            contains(str(client.command("DEL", *range(70_000))), "TOOBIG in a leaderless keyspace")
            client.send(b"*1048577\r\n")
            contains(str(client.read()), "TOOBIG a command may have at most 1048576 arguments")


@case("a small memory budget lowers that limit, and says to what")
def small_budget():
    with Serve(1, [*PATIENT, "--memory", "80M"]) as node:
        node.start_all()
        with Resp(node.resp(1), LIMIT_S) as client:
            contains(str(client.command("RPUSH", "list", *range(70_000))),
                     "TOOBIG within this node's memory budget a command may have at most 65536")
            equal(client.ok("EXISTS", "list"), 0)


main()

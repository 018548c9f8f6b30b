#!/usr/bin/python3
"""Leaderless writes cover their client's past: five nodes, three replicas."""
# time limit: 120 s
import random

import e2e_path  # noqa: F401
from harness import QUORATE, Error, Resp, Serve, case, equal, main, resp, run, wait_until

NODES = (1, 2, 3, 4, 5)
LWW, SIBLINGS = "1", "2"
# Commands on one key, each with its reply.
SEQUENCES = [
    (LWW, [("SADD m", 1), ("SREM m", 1), ("SMEMBERS", [])]),
    (LWW, [("HSET f v", 1), ("DEL", 1), ("EXISTS", 0)]),
    (LWW, [("INCRBY 5", 5), ("SET 0", "OK"), ("GET", b"0")]),
    (LWW, [("INCRBY 5", 5), ("DEL", 1), ("INCR", 1)]),
    (LWW, [("SET x", "OK"), ("DEL", 1), ("SADD m", 1)]),
    (LWW, [("SET x", "OK"), ("SADD m", "WRONGTYPE"), ("GET", b"x")]),
    (SIBLINGS, [("SET x", "OK"), ("DEL", 1), ("GET", None)]),
    (SIBLINGS, [("INCRBY 5", 5), ("SET 0", "OK"), ("GET", b"0")]),
]
cluster = Serve(len(NODES), options=["--shards", "1"])
connections = {}
draw = random.Random(1)


def ask(connection, command, key):
    name, *arguments = command.split()
    reply = connection.command(name, key, *arguments)
    return str(reply).split()[0] if isinstance(reply, Error) else reply


def play(name, choose_node, level="causal", carries_token=False):
    for attempt in range(12):
        for number, (keyspace, steps) in enumerate(SEQUENCES):
            key = f"{name}:{attempt}:{number}"
            token = ""
            for command, wanted in steps:
                connection = connections[choose_node(attempt), keyspace]
                connection.ok("CLIENT", "LEVEL", level)
                if carries_token:
                    connection.ok("Q.AFTER", token)
                equal(ask(connection, command, key), wanted, f"{command} of {steps} on {key}")
                if carries_token:
                    token = connection.ok("Q.TOKEN")


@case("five nodes hold two keyspaces of three replicas")
def start():
    cluster.start_all()
    for keyspace, conflicts in ((LWW, "lww"), (SIBLINGS, "siblings")):
        code, out, err = run([QUORATE, "keyspace", "create", conflicts, "--engine", "leaderless",
                              "--conflicts", conflicts, "--rf", "3", "--shards", "4", "--number",
                              keyspace, "--http", f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, out + err)
        for node in NODES:
            wait_until(lambda n=node, k=keyspace: resp(cluster.resp(n), "SELECT", k) == "OK", 20,
                       "the node knows the keyspace")
            connection = connections[node, keyspace] = Resp(cluster.resp(node))
            connection.ok("SELECT", keyspace)
            for i in range(16):
                wait_until(lambda c=connection, i=i: c.command("SET", f"warm{i}", "1", "LEVEL",
                                                               "all") == "OK", 20, "it is served")


@case("one connection sees its own removals and resets, with or without a replica on its node")
def one_connection():
    play("one", lambda attempt: NODES[attempt % len(NODES)])


@case("so does a client that takes its token to another node with each command")
def moving_client():
    play("moving", lambda attempt: draw.choice(NODES), carries_token=True)


@case("at quorum and all, clients that share no token see each other's writes covered")
def separate_clients():
    for level in ("quorum", "all"):
        play(level, lambda attempt: draw.choice(NODES), level=level)


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 55 s
"""Hundreds of small requests with large replies, which arrive at one moment, keep every node within
its budget, whichever way their replies take."""
import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import e2e_path  # noqa: F401
from harness import Error, Resp, Serve, case, encode, equal, expect, main, note, settled
from helpers.memory_sweep import MIB, take_peak
from helpers.settling import wait_settled

BUDGET_MIB = 128
CLIENTS = 300
LIMIT_S = 120
PAGE = os.urandom(500_000).hex().encode()
GET = "return redis.call('GET', KEYS[1])"
COUNT_AND_GET = f"redis.call('INCR', KEYS[2]) {GET}"
# The tags a and b are in different shards.
HERE, ALSO_HERE, ELSEWHERE = "{a}page", "{a}count", "{b}count"


def transaction(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


KINDS = {
    "a transaction that only reads": transaction(("GET", HERE)),
    "a transaction that writes": transaction(("INCR", ALSO_HERE), ("GET", HERE)),
    "a transaction across shards": transaction(("INCR", ELSEWHERE), ("GET", HERE)),
    "a script that only reads": [("EVAL", GET, 1, HERE)],
    "a script that writes": [("EVAL", COUNT_AND_GET, 2, HERE, ALSO_HERE)],
    "a script across shards": [("EVAL", COUNT_AND_GET, 2, HERE, ELSEWHERE)],
    "a SET whose condition fails": [("SET", HERE, "other", "NX", "GET")],
    "an MGET across shards": [("MGET", ELSEWHERE, HERE)],
}


def last_reply(client):
    """None if the node has closed the connection."""
    with contextlib.suppress(EOFError, ConnectionError):
        reply = client.read()
        return reply[-1] if isinstance(reply, list) else reply


def crowd(nodes, node, commands):
    """Returns how many clients got the page. The others were refused or closed."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(CLIENTS) as pool:
        clients = [stack.enter_context(Resp(nodes.resp(node), LIMIT_S)) for _ in range(CLIENTS)]
        for client in clients:
            for words in commands[:-1]:
                client.ok(*words)
        nodes.processes[node].send_signal(signal.SIGSTOP)
        for client in clients:
            client.send(encode(*commands[-1]))
        nodes.processes[node].send_signal(signal.SIGCONT)
        replies = list(pool.map(last_reply, clients))
    equal({reply[:80] for reply in replies
           if reply not in (PAGE, None) and not isinstance(reply, Error)}, set())
    return replies.count(PAGE)


def add_case(kind, commands):
    @case(f"a crowd that sends {kind} stays within the budget, at each node")
    def stays_within():
        with Serve(3, ["--memory", f"{BUDGET_MIB}M", "--shards", 2]) as nodes:
            nodes.start_all()
            wait_settled(nodes)
            equal(settled(nodes.resp(1), "SET", HERE, PAGE), "OK")
            for node in nodes.all_nodes():
                served = crowd(nodes, node, commands)
                peaks = [take_peak(nodes, each) // MIB for each in nodes.all_nodes()]
                note(f"node {node} served {served} of {CLIENTS}; peaks in MiB: {peaks}")
                expect(served > 0 and max(peaks) <= BUDGET_MIB)


for name, sent in KINDS.items():
    add_case(name, sent)

if __name__ == "__main__":
    main()

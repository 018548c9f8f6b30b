#!/usr/bin/python3
"""Once a user's deletion or loss of rights has been answered, no node serves the old rights."""
# takes: 25 s
import contextlib
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, run, wait_until)

WAIT_S = 60
HTTP_WRITE = (b"PUT /v1/default/mark HTTP/1.1\r\nAuthorization: Basic Zm9ybWVyOmFueQ==\r\n"
              b"Host: localhost\r\nContent-Length: 1\r\n\r\n1")
HTTP_DROP = (b"DELETE /v1/cluster/keyspaces/kept HTTP/1.1\r\nHost: localhost\r\n"
             b"Authorization: Basic Zm9ybWVyOmFueQ==\r\n\r\n")
nodes = Serve(3, options=["--shards", "2"])


def must(client, *words):
    wait_until(lambda: not isinstance(client.command(*words), Error), WAIT_S, words)


def tool(*words):
    return run([QUORATE, *words, "--url", f"http://127.0.0.1:{nodes.http(1)}"])


def lead_at(node):
    for shard in (0, 1, 2):
        wait_until(lambda shard=shard: tool("leader", "move", shard, node if shard else 1)[0] == 0,
                   WAIT_S, f"shard {shard} has moved")


def log_in(node):
    client = Resp(nodes.resp(node), WAIT_S)
    must(client, "AUTH", "former", "any")
    must(client, "GET", "card")
    return client


def read_all(client):
    """The bytes that arrive until the first reply or the end of the connection."""
    with contextlib.suppress(ConnectionResetError):
        return client.socket.recv(65536)
    return b""


def check_stalled_node(leader, *revocation):
    """Node 3 stalls meanwhile, and has its clients' requests before it has the change."""
    lead_at(leader)
    with Resp(nodes.resp(1), WAIT_S) as admin, contextlib.ExitStack() as stack:
        must(admin, "ACL", "SETUSER", "former", "on", "nopass", "~*", "+@all")
        must(admin, "SET", "card", "before")
        requests = [encode("GET", "card"), encode("SET", "mark", 1),
                    encode("MSET", "mark", 1, "a", 1, "b", 1, "c", 1),
                    encode("EVAL", "return redis.call('set', KEYS[1], 1)", 1, "mark")]
        clients = {stack.enter_context(log_in(3)): request for request in requests}
        clients[stack.enter_context(Resp(nodes.http(3), WAIT_S))] = HTTP_WRITE
        innocent = stack.enter_context(Resp(nodes.resp(3), WAIT_S))
        must(innocent, "PING")
        nodes.processes[3].send_signal(signal.SIGSTOP)
        try:
            must(admin, "ACL", *revocation)
            must(admin, "SET", "card", "later")
            for client, request in clients.items():
                client.send(request)
            innocent.send(encode("GET", "card"))
        finally:
            nodes.processes[3].send_signal(signal.SIGCONT)
        for client in clients:
            answer = read_all(client)
            expect(not answer or answer.startswith((b"-", b"HTTP/1.1 40")), answer)
        contains(read_all(innocent).decode(), "later")
        must(innocent, "SET", "other", 1)
        equal(admin.ok("EXISTS", "mark", "a", "b", "c"), 0)


@case("a follower that has stalled serves no deleted user")
def deleted():
    nodes.start_all()
    check_stalled_node(1, "DELUSER", "former")


@case("a follower that has stalled serves no keys that a user has lost")
def reduced():
    check_stalled_node(1, "SETUSER", "former", "resetkeys", "~own:*")


@case("a leader that has stalled serves no deleted user")
def stalled_leader():
    check_stalled_node(3, "DELUSER", "former")


@case("a node that has stalled drops no keyspace for a deleted administrator")
def administration():
    lead_at(1)
    equal(tool("keyspace", "create", "kept")[0], 0)
    with Resp(nodes.resp(1), WAIT_S) as admin, Resp(nodes.http(3), WAIT_S) as client:
        must(admin, "ACL", "SETUSER", "former", "reset", "on", "nopass", "~*", "+@all")
        client.send(HTTP_WRITE.replace(b"mark", b"login"))
        contains(read_all(client).decode(), "HTTP/1.1 200")
        nodes.processes[3].send_signal(signal.SIGSTOP)
        try:
            must(admin, "ACL", "DELUSER", "former")
            client.send(HTTP_DROP)
        finally:
            nodes.processes[3].send_signal(signal.SIGCONT)
        answer = read_all(client)
        expect(not answer or b"HTTP/1.1 401" in answer, answer)
        must(admin, "ACL", "SETUSER", "later")
    contains(tool("keyspace", "list")[1], "kept")


@case("a command in flight that is still allowed survives the loss of another right")
def still_allowed():
    lead_at(1)
    with Resp(nodes.resp(1), WAIT_S) as admin:
        must(admin, "ACL", "SETUSER", "former", "on", "nopass", "~*", "+@all")
        with log_in(3) as client:
            nodes.processes[3].send_signal(signal.SIGSTOP)
            try:
                must(admin, "ACL", "SETUSER", "former", "-flushall")
                client.send(encode("INCR", "count"))
            finally:
                nodes.processes[3].send_signal(signal.SIGCONT)
            equal(read_all(client), b":1\r\n")


@case("a revocation that a shard's only node has not confirmed says so")
def unconfirmed():
    code, _, errors = tool("keyspace", "create", "single", "--rf", 1, "--shards", 3)
    equal(code, 0, errors)
    wait_until(lambda: http_get(nodes.http(3), "/readyz/single")[0] == 200, WAIT_S, "it serves")
    with Resp(nodes.resp(1), WAIT_S) as admin:
        nodes.processes[3].kill()
        contains(str(admin.command("ACL", "DELUSER", "former")), "has not confirmed it")
        equal(admin.ok("ACL", "GETUSER", "former"), None)


if __name__ == "__main__":
    main()

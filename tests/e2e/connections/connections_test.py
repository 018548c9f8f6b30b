#!/usr/bin/python3
# takes: 12 s
"""Connections at the limit of a node, and when it stops."""
import contextlib
import http.client
import json
import re
import resource
import select
import signal
import socket
import time
import urllib.parse

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, encode, equal, expect, http_get, main, wait_until

PLACES = 1024
OVERFLOW = 128
LIMIT_S = 30  # Below the wait of a poll: one that ends within it has ended early.
PAUSE_MAX_S = 0.4  # A stopping node waits 0.5 s for the next request on a kept connection.
CHANGES = "/v1/cluster/keyspaces/default/changes"

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


class Node(contextlib.ExitStack):
    """One node, and the sockets that a case has opened to it."""

    def __init__(self):
        super().__init__()
        self.cluster = self.enter_context(Serve(1, ["--shards", "1", "--drain-ms", "60000"]))
        self.cluster.start_all()
        self.process = self.cluster.processes[1]
        self.port = self.cluster.http(1)
        self.position = json.loads(self.get(CHANGES)[2])["position"]

    def get(self, path, **more):
        return http_get(self.port, path, limit_s=LIMIT_S, **more)

    def connect(self, request=""):
        client = self.enter_context(socket.create_connection(("127.0.0.1", self.port), LIMIT_S))
        client.sendall(request.encode())
        return client

    def poll_path(self):
        return f"{CHANGES}?" + urllib.parse.urlencode(
            {"from": self.position, "prefix": "quiet", "wait": 60000})

    def poll(self, version="1.1"):
        return self.connect(f"GET {self.poll_path()} HTTP/{version}\r\nHost: a\r\n\r\n")

    def watch(self):
        client = self.enter_context(Resp(self.cluster.resp(1), LIMIT_S))
        client.send(encode("PING") +
                    encode("Q.WATCH", "quiet", "FROM", self.position, "WAIT", 60000))
        equal(client.read(), "PONG")
        return client

    def fill(self, count, connect):
        """In steps, so that the kernel's backlog never overflows."""
        clients = []
        while len(clients) < count:
            clients += [connect() for _ in range(min(100, count - len(clients)))]
            equal(self.get("/livez")[0], 200, f"/livez beside {len(clients)} connections")
        return clients

    def metric(self, name):
        status, _, body = self.get("/metrics")
        equal(status, 200, "/metrics")
        return float(re.search(rf"^{re.escape(name)} (\S+)", body.decode(), re.M)[1])

    def expect_to_serve(self):
        for path in ("/livez", "/readyz?level=local", "/status"):
            equal(self.get(path)[0], 200, path)
        equal(self.get("/v1/default/k?wait=30000", method="PUT", body="v")[0], 200, "a write")
        equal(self.get("/v1/default/k?wait=30000")[2], b"v")

    def gets_regular_place(self):
        return self.get("/livez")[1]["Connection"] == "keep-alive"


def answer_on(client):
    response = http.client.HTTPResponse(client)
    response.begin()
    return response.status, response.getheader("Connection"), response.read()


def expect_empty_last_answer(client):
    status, connection, body = answer_on(client)
    equal((status, connection), (200, "close"))
    page = json.loads(body)
    equal((page["changes"], page["missed"]), ([], False))
    equal(client.recv(1), b"")
    return page["position"]


def readable(clients):
    poller = select.poll()
    for client in clients:
        poller.register(client, select.POLLIN)
    ready = {fd for fd, _ in poller.poll(0)}
    return [client for client in clients if client.fileno() in ready]


@case("abandoned long polls of HTTP/1.0, HTTP/1.1 and Q.WATCH are closed before their wait is over")
def abandoned():
    with Node() as node:
        before = node.metric("process_open_fds")
        clients = node.fill(PLACES - 200, lambda: node.poll("1.0"))
        clients += node.fill(50, node.poll) + node.fill(50, node.watch)
        expect(node.metric("process_open_fds") > before + PLACES - 150, "the polls do not wait")
        for client in clients:
            client.close()
        wait_until(lambda: node.metric("process_open_fds") < before + 25, LIMIT_S, "they are gone")
        node.expect_to_serve()


@case("an HTTP/1.0 client that only ends its side gets a position that misses nothing")
def half_closed():
    with Node() as node:
        client = node.poll("1.0")
        client.shutdown(socket.SHUT_WR)
        node.position = expect_empty_last_answer(client)
        equal(node.get("/v1/default/quiet?wait=30000", method="PUT", body="v")[0], 200)
        equal([each["key"] for each in json.loads(node.get(node.poll_path())[2])["changes"]],
              ["quiet"])


@case("idle connections past the limit keep out neither probes nor clients, and the oldest go")
def idle():
    with Node() as node:
        clients = node.fill(PLACES + OVERFLOW + 50, node.connect)
        node.expect_to_serve()
        wait_until(node.gets_regular_place, LIMIT_S, "an idle connection gives way")
        equal(clients[0].recv(1), b"", "the oldest")
        equal(readable(clients[PLACES - 100:PLACES - 10]), [], "younger ones")
        expect(node.metric('quorate_clients_closed_total{reason="evicted"}') > 0, "not counted")


@case("long polls that a proxy keeps open give way with an empty answer")
def kept_polls():
    with Node() as node:
        clients = node.fill(PLACES, node.poll)
        node.expect_to_serve()
        wait_until(node.gets_regular_place, LIMIT_S, "a long poll gives way")
        expect_empty_last_answer(wait_until(lambda: readable(clients), LIMIT_S, "an answer")[0])
        equal(readable(clients[PLACES - 100:PLACES - 10]), [], "younger ones")


@case("a stopping node answers its long polls, with Connection: close, and waits for no subscriber")
def stop_with_polls():
    with Node() as node:
        polls = [node.poll("1.0"), node.poll("1.1")]
        watch = node.watch()
        subscriber = node.enter_context(Resp(node.cluster.resp(1), LIMIT_S))
        equal(subscriber.command("SUBSCRIBE", "__keyspace@0__:quiet")[0], b"subscribe")
        node.connect()
        equal(node.get("/livez")[0], 200)
        node.process.send_signal(signal.SIGTERM)
        for client in polls:
            expect_empty_last_answer(client)
        equal(watch.read()[1:], [[], 0])
        equal(node.process.wait(LIMIT_S), 0)


@case("a client that writes on a kept connection is told of the stop before its next write")
def stop_under_kept_connection():
    def is_told():
        """False only if the client was too slow for the node to wait for it."""
        with Node() as node:
            client = node.connect()
            began = time.monotonic()
            for count in range(100000):
                previous, began = began, time.monotonic()
                try:
                    client.sendall(b"PUT /v1/default/k HTTP/1.1\r\nHost: a\r\n"
                                   b"Content-Length: 1\r\n\r\nv")
                    status, connection, _ = answer_on(client)
                except ConnectionError:
                    expect(time.monotonic() - previous > PAUSE_MAX_S,
                           "the connection ends without notice")
                    return False
                if connection == "close":
                    equal((count > 5, status), (True, 200), f"write {count}")
                    equal(node.process.wait(LIMIT_S), 0)
                    return True
                if count == 5:
                    node.process.send_signal(signal.SIGTERM)
        raise AssertionError("the node does not stop")
    expect(any(is_told() for _ in range(5)), "the client stalled in each of five runs")


if __name__ == "__main__":
    main()

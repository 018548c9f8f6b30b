#!/usr/bin/python3
# takes: 15 s
"""Long commands survive the loss of their node, and none continues in another cluster."""
import contextlib
import functools
import json
import select
import signal
import socket
import threading
import time
from pathlib import Path

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, STEADY_LEADERS, Process, Resp, Serve, case, contains, equal,
                     expect, http_get, main, new_directory, resp, run, settled, wait_until)
from helpers.peer_server import start_peer
from helpers.shell_terminal import Terminal

ONE_SHARD = ["--shards", "1"]
KEYS = 3000
LIST = [b"%d" % i for i in range(60000)]  # Written in 60 steps, each after the one before.


class Forward:
    """A port forward to `first`. When a client sends `trigger`, it breaks and leads to `second`.
    If that is a function, it is called instead, before the data goes on."""

    def __init__(self, first, trigger, second):
        self.target, self.trigger, self.second = first, trigger, second
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.relay, args=self.listener.accept()[:1],
                             daemon=True).start()

    def relay(self, near):
        target = self.target
        with near, contextlib.suppress(OSError), \
                socket.create_connection(("127.0.0.1", target)) as far:
            while True:
                for side in select.select([near, far], [], [])[0]:
                    data = side.recv(65536)
                    if side is near and self.trigger in data:
                        if callable(self.second):
                            self.second()
                        else:
                            self.target = self.second
                    if not data or target != self.target:
                        return
                    (far if side is near else near).sendall(data)


@functools.cache
def tools():
    """Commands that each bring the same data into a cluster."""
    source = start_peer("redis-server")
    source.ok("MSET", *[word for i in range(KEYS) for word in (f"new{i}", i)])
    source.ok("RPUSH", "list", *LIST)
    source.ok("SAVE")
    port, directory = (source.ok("CONFIG", "GET", name)[1].decode() for name in ("port", "dir"))
    commands = {"redis": ["import", "redis", f"127.0.0.1:{port}"],
                "rdb": ["import", "rdb", f"{directory}/dump.rdb"],
                "restore": ["restore", f"{directory}/backup"]}
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        for words in commands["rdb"], ["backup", f"{directory}/backup"]:
            code, _, err = run([QUORATE, *words, "--url", f"redis://127.0.0.1:{cluster.resp(1)}"])
            equal(code, 0, err)
    return commands


def keyspace_names(cluster):
    page = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])
    return [keyspace["name"] for keyspace in page["keyspaces"]]


@case("a command whose address comes to lead to another cluster stops, and leaves that alone")
def other_cluster():
    prune = ["--replace", "--prune"]
    with Serve(1, ONE_SHARD) as meant, Serve(1, ONE_SHARD) as other:
        for cluster in meant, other:
            cluster.start_all()
            settled(cluster.resp(1), "ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all",
                    "-info")
        settled(other.resp(1), "SET", "own", 1)
        for words, trigger, wanted in (
                (tools()["redis"] + prune, b"RPUSH", 1), (tools()["rdb"] + prune, b"RPUSH", 1),
                (tools()["redis"] + prune + ["--force"], b"SCAN", 1),
                (["delete", "own"], b"DEL", 5), (["scan"], b"SCAN", 1)):
            forward = Forward(meant.resp(1), trigger, other.resp(1))
            code, _, err = run([QUORATE, *words, "--url", f"redis://app:any@{forward.address}"])
            equal(resp(other.resp(1), "KEYS", "*")[:5], [b"own"], words)
            equal(code, wanted, err)
            contains(err, "another cluster")
        forward = Forward(meant.resp(1), b"ECHO", other.resp(1))
        shell = Terminal(new_directory(), "--url", f"redis://app:any@{forward.address}")
        contains(shell.type("ECHO a\n"), "no answer")
        contains(shell.type("FLUSHDB\n"), "another cluster")
        equal((shell.close(), resp(other.resp(1), "KEYS", "*")), (1, [b"own"]))
        settled(meant.resp(1), "FLUSHDB")
        forward = Forward(meant.http(1), b"PATCH", other.http(1))
        code, _, err = run([QUORATE, *tools()["restore"], "--http", forward.address,
                            "--port", meant.resp(1)])
        equal((code, keyspace_names(other)), (1, ["default"]), err)
        contains(err, "another cluster")
        forward = Forward(meant.http(1), b"/metrics", other.http(1))
        contains(run([QUORATE, "top", "--once", "--every-ms", 100, "--http", forward.address])[1],
                 "another cluster")
        forward = Forward(meant.http(1), b"may-stop", other.http(1))
        code, _, err = run([QUORATE, "member", "may-stop", 1, "--wait-s", 30,
                            "--http", forward.address])
        equal(code, 1, err)
        contains(err, "another cluster")
        named = {"Quorate-Cluster": resp(meant.resp(1), "Q.IDENTITY")[0].decode()}
        equal([http_get(cluster.http(1), "/v1/default/own", "PUT", named, b"2")[0] // 100
               for cluster in (meant, other)], [2, 4])
        equal(resp(other.resp(1), "GET", "own"), b"1")


def lose_node(words, number):
    if words[0] == "restore":  # The backup has one replica, which may be placed on the lost node.
        words = [*words, "--rf", 3]
    with Serve(3, ONE_SHARD) as cluster:
        cluster.start_all()
        lost = cluster.leader()
        port = cluster.resp(lost % 3 + 1)
        wait_until(lambda: all(resp(cluster.resp(lost), "Q.IDENTITY")), 20, "addresses are known")
        tool = Process([QUORATE, *words, "--url", f"redis://127.0.0.1:{cluster.resp(lost)}",
                        "--timeout-ms", 8000], new_directory())
        with Resp(port) as connection:
            connection.ok("Q.IDENTITY", "RESTORE")
            # No pause between the questions, so that the tool is caught at work.
            wait_until(lambda: any(connection.command("EXISTS", "list") == 1 for _ in range(2000)),
                       60, "the tool writes")
        cluster.processes[lost].send_signal(number)
        equal(tool.wait(120), 0, tool.stderr())
        if number == signal.SIGSTOP:
            cluster.processes[lost].send_signal(signal.SIGCONT)
            # Logged writes, which commit after what the node has sent on waking.
            settled(cluster.resp(lost), "SET", "barrier", 1)
            settled(cluster.resp(lost), "DEL", "barrier")
        equal(settled(port, "DBSIZE"), KEYS + 1)
        expect(settled(port, "LRANGE", "list", 0, -1) == LIST, "the list differs")


@case("restore and imports finish although the only node that they were given is killed")
def killed_node():
    for name in tools() if LONG else ("restore", "redis"):
        lose_node(tools()[name], signal.SIGKILL)


@case("a node that hung does not delete, when it resumes, what the import has written meanwhile")
def stale_batch():
    def freeze():
        process.send_signal(signal.SIGSTOP)
        wait_until(lambda: ") T " in Path(f"/proc/{process.pid}/stat").read_text(), 10, "it stops")

    with Serve(3, ONE_SHARD + list(STEADY_LEADERS)) as cluster:
        cluster.start_all()
        port, frozen = cluster.resp(cluster.leader()), cluster.leader() % 3 + 1
        process = cluster.processes[frozen]
        forward = Forward(cluster.resp(frozen), b"DEL\r\n$4\r\nlist", freeze)
        code, _, err = run([QUORATE, *tools()["rdb"], "--replace", "--timeout-ms", 3000,
                            "--url", f"redis://{forward.address},127.0.0.1:{port}"])
        equal(code, 0, err)
        process.send_signal(signal.SIGCONT)
        for _ in range(20):
            settled(cluster.resp(frozen), "SET", "barrier", 1)
        equal(settled(port, "LLEN", "list"), len(LIST))


@case("a command waits for a slow login while the node answers, and names a silence as such")
def slow_login():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        settled(cluster.resp(1), "ACL", "SETUSER", "app", "on", "nopass", "~*", "+@all")
        settled(cluster.resp(1), "SET", "key", "value")

        def get(address, timeout_ms):
            return run([QUORATE, "get", "key", "--timeout-ms", timeout_ms,
                        "--url", f"redis://app:any@{address}"])

        forward = Forward(cluster.resp(1), b"AUTH", lambda: time.sleep(4))
        code, out, err = get(forward.address, 3000)
        equal((code, out.strip()), (0, "value"), err)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            contains(get(f"127.0.0.1:{silent.getsockname()[1]}", 300)[2], "no answer from")


@case("restore and imports finish although their only given node hangs", long_only=True)
def hanging_node():
    for words in tools().values():
        lose_node(words, signal.SIGSTOP)


if __name__ == "__main__":
    main()

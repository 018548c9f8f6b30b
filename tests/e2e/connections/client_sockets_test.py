#!/usr/bin/python3
# takes: 3 s
"""How connections begin and end: Unix sockets, HELLO, and clients that close without reading."""
import socket
import struct

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, contains, equal, expect, main, settled, wait_until
from helpers.tls_harness import Authority, TlsServe, context

cluster = Serve(3)


class UnixResp(Resp):
    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(20)
        self.socket.connect(str(path))
        self.file = self.socket.makefile("rb")


def send_and_close(client, commands, resets):
    with client:
        client.ok("PING")
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))
        client.send("".join(f"{command}\r\n" for command in commands).encode())


def until(wanted, *words):
    wait_until(lambda: settled(cluster.resp(1), *words) == wanted, 20, f"{words} gives {wanted}")


@case("commands that arrived whole are run though their sender closes or resets")
def whole_commands():
    cluster.start_all()
    for i in range(12):
        send_and_close(Resp(cluster.resp(1 + i % 3)),
                       ["PING", "MULTI", "INCR a", "EXEC", "GET a", "PUBLISH ch x",
                        "EVAL return(1) 0", "INCR b"], i % 2)
    until([b"12", b"12"], "MGET", "a", "b")


@case("after a close, a blocked command and those behind it are cancelled, and so is an open MULTI")
def cancelled_commands():
    for resets in (0, 1):
        for first in ("BLPOP empty 0", "MULTI"):
            send_and_close(Resp(cluster.resp(2)),
                           ["CLIENT SETNAME gone", "INCR before", first, "INCR never"], resets)
    until(b"4", "GET", "before")
    wait_until(lambda: b"name=gone" not in settled(cluster.resp(2), "CLIENT", "LIST"), 20,
               "their sessions end")
    equal(settled(cluster.resp(2), "GET", "never"), None)


@case("a listener with TLS serves a Unix socket without, with its settings, also after a kill")
def unix_socket():
    authority = Authority()
    with TlsServe(1, context(authority.ca), [*authority.flags(), "--cells", "2"]) as node:
        path = node.directory / "socket"
        for count in (2, 4):
            process = node.start(1, listener=f"name=client,unix={path},unix-mode=660,hello=redis")
            node.wait_ready()
            equal(path.stat().st_mode & 0o777, 0o660)
            for sender in (UnixResp(path), node.client()):
                send_and_close(sender, ["PING", "GET n", "PUBLISH ch x", "INCR n"], 0)
            with UnixResp(path) as client:
                wait_until(lambda: client.command("GET", "n") == b"%d" % count, 20, "both wrote")
                equal(client.ok("HELLO")[:2], [b"server", b"redis"])
                equal(client.ok("CONFIG", "GET", "unixsocket"), [b"unixsocket", bytes(path)])
                contains(client.ok("CLIENT", "INFO").decode(), "flags=U")
            (process.kill if count == 2 else process.stop)()
        expect(not path.exists(), "a stop removes the socket")


@case("a Unix socket replaces neither another file nor a socket that is in use")
def unix_path_taken():
    with Serve(1) as node, socket.socket(socket.AF_UNIX) as other:
        other.bind(str(node.directory / "used"))
        other.listen()
        (node.directory / "file").write_text("kept")
        for name, cause in (("used", "already in use"), ("file", "already exists")):
            process = node.start(1, listener=f"name=client,unix={node.directory / name}")
            expect(process.wait() != 0)
            contains(process.stderr(), cause)
            expect((node.directory / name).exists())


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 3 s
"""How connections begin and end."""
import socket
import struct

from harness import Resp, Serve, case, equal, main, settled, wait_until

cluster = Serve(3)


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


if __name__ == "__main__":
    main()

#!/usr/bin/python3
"""The port for applications, which `quorate serve` opens unless its Redis ports are configured."""
# takes: 5 s
import contextlib
import socket

import e2e_path  # noqa: F401
from harness import (FOUND_AT_ONCE, QUORATE, READY_LIMIT_S, Process, Resp, case, contains, equal,
                     expect, main, new_directory, run, wait_until)

TOOLS, APPLICATIONS = 7480, 7483


@contextlib.contextmanager
def serving(*flags):
    directory = new_directory()
    process = Process([QUORATE, "serve", "--data-dir", directory / "data", *flags], directory,
                      "node", env=FOUND_AT_ONCE)
    try:
        wait_until(lambda: "event=serving" in process.stderr() or not process.is_running(),
                   READY_LIMIT_S, "the node listens")
        expect(process.is_running(), process.stderr)
        yield process
    finally:
        process.kill()


def listeners():
    with Resp(TOOLS) as client:
        return client.ok("INFO", "listeners").decode()


@case("a node without settings serves Redis applications on 7483 of loopback")
def opens():
    for flags in ((), ("--cells", 2)):
        with serving(*flags) as node:
            contains(node.stderr(), "listener=standalone address=127.0.0.1:7")
            for _ in range(2):
                with Resp(APPLICATIONS) as client:
                    contains(client.ok("INFO", "server").decode(), "redis_mode:standalone")
                    wait_until(lambda: client.command("SET", "a", 1) == "OK", READY_LIMIT_S,
                               "a write succeeds")


@case("the port for applications needs the same login as the others")
def needs_login():
    password = new_directory() / "password"
    password.write_text("a long enough password\n")
    with serving("--admin-password-file", password), Resp(APPLICATIONS) as client:
        wait_until(lambda: "NOAUTH" in str(client.command("GET", "a")), READY_LIMIT_S,
                   "a read without a login is refused")


@case("if 7483 is taken, the node says so, goes on, and does not advertise it")
def taken():
    with socket.create_server(("127.0.0.1", APPLICATIONS)):
        with serving() as node:
            contains(node.stderr(), "event=listener_skipped listener=standalone reason=\"cannot "
                     "listen on 127.0.0.1:7483: address already in use")
            expect("event=listening listener=standalone" not in node.stderr())
            expect("standalone" not in listeners())
        with serving("--cells", 2) as node:
            contains(node.stderr(), "event=listener_skipped")
        code, _, errors = run([QUORATE, "serve", "--data-dir", new_directory(), "--listener",
                               "name=standalone,listen=127.0.0.1:7483,mode=standalone"])
        expect(code != 0, "a port that was asked for is not skipped")
        contains(errors, "address already in use")


@case("7483 stays closed if the Redis ports are configured, or a setting needs that port")
def left_alone():
    def is_opened(*flags):
        code, out, errors = run([QUORATE, "serve", "--print-config", *flags])
        equal(code, 0, errors)
        return "name=standalone" in out
    expect(is_opened())
    for flags in (("--listen", "127.0.0.1:7480"), ("--listener", "name=client,moved=never"),
                  ("--http", "127.0.0.1:7483"), ("--peer", "127.0.0.1:7483"),
                  ("--cluster", "127.0.0.1:7482,127.0.0.1:7483"), ("--join", "127.0.0.1:7483"),
                  ("--cells", 2, "--cell-port-step", 3)):
        expect(not is_opened(*flags), flags)


if __name__ == "__main__":
    main()

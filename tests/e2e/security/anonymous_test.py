#!/usr/bin/python3
"""What a client may cost a secured node before it logs in, and who may read the node's files."""
# takes: 6 s
import base64
import os
import select
import socket
import stat

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, run, wait_until)

password_file = new_directory() / "password"
password_file.write_text("secret\n")
server = Serve(1, options=["--shards", "1", "--admin-password-file", password_file])
MEBIBYTE = 1 << 20


def basic(password):
    return "Basic " + base64.b64encode(b"admin:" + password).decode()


def connect(port, source="127.0.0.1"):
    return socket.create_connection(("127.0.0.1", port), IO_LIMIT_S, (source, 0))


def logged_in():
    client = Resp(server.resp(1))
    wait_until(lambda: client.command("AUTH", "admin", "secret") == "OK", 30, "the login")
    return client


def closed(sockets):
    """Those that the node has closed; it sends them nothing else."""
    return select.select(sockets, [], [], 0)[0]


@case("a large HTTP body is read only after its login has been checked")
def bodies():
    os.umask(0o022)
    server.start_all()
    # The first login waits for its hash while the body is arriving.
    wait_until(lambda: http_get(server.http(1), "/v1/default/big", "PUT",
                                {"Authorization": basic(b"secret")}, bytes(MEBIBYTE))[0] == 200,
               30, "the administrator writes")
    head = "PUT /v1/default/big HTTP/1.1\r\nHost: x\r\n"
    length = f"Content-Length: {MEBIBYTE}\r\n"
    for rest in (f"{length}\r\n", f"{length}Expect: 100-continue\r\n\r\n",
                 f"Transfer-Encoding: chunked\r\n\r\n{MEBIBYTE:x}\r\n" + "x" * 20000,
                 f"{length}Authorization: {basic(b'guess')}\r\n\r\n"):
        with connect(server.http(1)) as client:
            client.sendall((head + rest).encode())
            answer = client.makefile("rb").read()
        expect(answer.startswith(b"HTTP/1.1 401 ") and b"Connection: close" in answer, answer)
    with logged_in() as client:
        equal(client.command("STRLEN", "big"), MEBIBYTE)


@case("the oldest connections without a login are closed past 100 from one address")
def too_many():
    with logged_in() as member, connect(server.resp(1), "127.0.0.2") as other:
        crowd = [connect(server.resp(1)) for _ in range(110)]
        wait_until(lambda: len(closed(crowd)) >= 10, 30, "ten are closed")
        equal(closed(crowd + [other]), crowd[:10])
        equal(member.command("PING"), "PONG")
        for client in crowd:
            client.close()


@case("a client without a login that reads no replies is not read ahead")
def unread_replies():
    with connect(server.resp(1)) as client:
        client.settimeout(1.5)
        sent = 0
        try:
            while sent < 64 * MEBIBYTE:
                sent += client.send(b"PING\r\n" * 10000)
        except (TimeoutError, ConnectionError):
            pass
        expect(sent < 64 * MEBIBYTE, "more was taken than the kernel's buffers hold")


@case("a request that drips in is cut off before a login, and not after one", long_only=True)
def dripping():
    with logged_in() as member, connect(server.http(1)) as web, connect(server.resp(1)) as redis:
        web.sendall(b"GET /")
        redis.sendall(b"AUTH ")

        def drip():
            for client in {web, redis} - set(closed([web, redis])):
                client.send(b"x")
            return len(closed([web, redis])) == 2
        wait_until(drip, 40, "both are closed")
        equal(member.command("PING"), "PONG")
    contains(server.processes[1].stderr(), 'reason="did not log in"')


@case("only its owner may read the data directory, and a link in it is not followed")
def modes():
    equal(server.processes[1].stop(), 0)
    directory = server.data_directory(1)
    paths = [directory, *directory.rglob("*")]
    expect(directory / "db" / "CURRENT" in paths, paths)
    equal([path for path in paths if stat.S_IMODE(path.stat().st_mode) & 0o077], [])
    (directory / "LOCK").unlink()
    (directory / "LOCK").symlink_to(password_file)
    code, _, err = run(server.command(1))
    equal((code, password_file.read_text()), (1, "secret\n"), err)


if __name__ == "__main__":
    main()

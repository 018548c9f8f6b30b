#!/usr/bin/python3
# takes: 20 s
"""TLS handshakes take turns with requests. The node is paused while its input piles up."""
import asyncio
import collections
import contextlib
import os
import resource
import select
import signal
import socket
import ssl
import time

import e2e_path  # noqa: F401
from harness import LONG, case, encode, equal, expect, main, new_directory, note, wait_until
from helpers.tls_harness import Authority, TlsResp, TlsServe, context

CROWD = 900 if LONG else 300
PASSWORD = "a long enough password"


class Handshake:
    """A TLS client whose ciphertext the test moves."""

    def __init__(self, port, settings):
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = settings.wrap_bio(self.incoming, self.outgoing, server_hostname="127.0.0.1")
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.do_handshake()
        self.socket = socket.create_connection(("127.0.0.1", port), 120)

    def send(self):
        self.socket.sendall(self.outgoing.read())

    def complete(self, step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                received = self.socket.recv(65536)
                expect(received, "the node has closed a connection")
                self.incoming.write(received)

    def prepare_ping(self):
        self.complete(self.tls.do_handshake)
        self.tls.write(encode("PING"))


def with_password(authority):
    password = new_directory() / "password"
    password.write_text(PASSWORD)
    password.chmod(0o600)
    return [*authority.flags("node"), "--admin-password-file", password]


def answer_order(poll, count):
    """Waits for the first input of `count` sockets. epoll lists them in the order in which they
    became readable, however late this process runs."""
    order = []
    while len(order) < count:
        events = poll.poll(120)
        expect(events, f"only {len(order)} of {count} clients were answered")
        order += [descriptor for descriptor, _ in events]
    return order


@case("a request and a handshake under way are served before a crowd, which is then answered")
def crowd_waits():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, [*authority.flags("node"), "--tls-mode", "optional"]) as node:
        node.start_all()
        with TlsResp(node.resp(1), settings) as connected, select.epoll() as poll:
            crowd = [Handshake(node.resp(1), settings) for _ in range(CROWD)]
            wait_until(lambda: connected.ok("CLIENT", "LIST").count(b"\n") > CROWD, 60, "accepts")
            begun = Handshake(node.resp(1), settings)
            begun.send()
            begun.prepare_ping()
            for client in (*crowd, begun, connected):
                poll.register(client.socket, select.EPOLLIN | select.EPOLLONESHOT)
            node.processes[1].send_signal(signal.SIGSTOP)
            try:
                for client in (*crowd, begun):
                    client.send()
                connected.send(encode("PING"))
            finally:
                node.processes[1].send_signal(signal.SIGCONT)
            order = answer_order(poll, CROWD + 2)
            equal(connected.read(), "PONG")
            equal(begun.complete(begun.tls.read), b"+PONG\r\n")
            count = max(order.index(client.socket.fileno()) for client in (begun, connected)) - 1
            note(f"{count} of {CROWD} handshakes were answered by then")
            expect(count < CROWD, "both have waited for the whole crowd")
        last = crowd.pop()
        last.prepare_ping()
        last.send()
        equal(last.complete(last.tls.read), b"+PONG\r\n")
        equal({client.socket.recv(1) for client in crowd}, {b"\x16"}, "a handshake record for each")


@case("a crowd that answers later than the limits of one handshake and of a login gets in")
def slow_crowd():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, with_password(authority)) as node:
        node.start_all()
        crowd = [Handshake(node.resp(1), settings) for _ in range(900)]
        for client in crowd[:10]:
            client.send()
        established = crowd[-120:]  # More than one address may have without a login.
        for client in established:
            client.send()
        for client in established:
            client.complete(client.tls.do_handshake)
            client.send()
        time.sleep(5.5)  # The clients are busy.
        for client in crowd[5:15] + established:
            client.send()
            client.prepare_ping()
            client.send()
            expect(client.complete(client.tls.read).startswith(b"-NOAUTH"))


@case("a client process that is short of CPU time gets its whole crowd in", long_only=True)
def starved_crowd():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, with_password(authority)) as node:
        node.start_all()
        crowd = [Handshake(node.resp(1), settings) for _ in range(200)]
        for client in crowd:
            client.send()
        for client in crowd:
            client.complete(client.tls.do_handshake)
            client.send()
            time.sleep(0.06)
        for client in crowd:
            client.prepare_ping()
            client.send()
            expect(client.complete(client.tls.read).startswith(b"-NOAUTH"))


@case("at a full port, a newcomer does not displace a handshake that waits for the node")
def full_port():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, [*authority.flags("node"), "--clients-max", 20]) as node:
        node.start_all()
        node.processes[1].send_signal(signal.SIGSTOP)
        try:
            crowd = [Handshake(node.resp(1), settings) for _ in range(60)]
            for client in crowd:
                client.send()
        finally:
            node.processes[1].send_signal(signal.SIGCONT)
        for client in crowd[:5]:
            client.prepare_ping()
            client.send()
            equal(client.complete(client.tls.read), b"+PONG\r\n")


@case("at a full port, handshakes that arrive byte by byte give way to a newcomer")
def trickling_crowd():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, [*authority.flags("node"), "--clients-max", 5]) as node:
        node.start_all()
        with TlsResp(node.resp(1), settings) as connected:
            crowd = [Handshake(node.resp(1), settings) for _ in range(4)]

            def send_bytes():
                for client in crowd:
                    with contextlib.suppress(OSError):  # Under load its time may have run out.
                        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                        client.socket.sendall(client.outgoing.read(1))

            for _ in range(80):
                send_bytes()
                equal(connected.ok("PING"), "PONG")
            node.processes[1].send_signal(signal.SIGSTOP)
            try:
                send_bytes()
                newcomer = Handshake(node.resp(1), settings)
                newcomer.send()
            finally:
                node.processes[1].send_signal(signal.SIGCONT)
            newcomer.prepare_ping()
            newcomer.send()
            equal(newcomer.complete(newcomer.tls.read), b"+PONG\r\n")


@case("at a full port, clients that do not log in give way, and those that have logged in stay")
def anonymous_crowd():
    authority = Authority()
    settings = context(authority.ca)

    def log_in(user="app"):
        with contextlib.suppress(OSError, EOFError):
            client = TlsResp(node.resp(1), settings)
            client.socket.settimeout(120)
            return client if client.command("AUTH", user, PASSWORD) == "OK" else None

    def log_in_beside(crowd):
        for number, client in enumerate(crowd):
            with contextlib.suppress(OSError):  # Half of them keep a password check under way.
                client.send(encode("AUTH", "guest", os.urandom(8).hex()) if number % 2
                            else encode("PING"))
        return log_in()

    with TlsServe(1, settings, [*with_password(authority), "--clients-max", 9]) as node:
        node.start_all()
        inside = [wait_until(lambda: log_in("admin"), 60, "the first login")]
        inside[0].ok("ACL", "SETUSER", "app", "on", "nopass", "+ping")  # It has no reserved place.
        crowd = [TlsResp(node.resp(1), settings) for _ in range(8)]
        for _ in crowd:
            inside.append(wait_until(lambda: log_in_beside(crowd), 60, "a newcomer logs in"))
        equal(log_in(), None)
        equal([client.ok("PING") for client in inside], ["PONG"] * 9)


@case("5,000 clients of one process connect at once, retry, and all log in", long_only=True)
def whole_crowd():
    count, authority, failures = 5000, Authority(), collections.Counter()
    settings = context(authority.ca)
    settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE  # Saves the test CPU time.
    asyncio.sslproto.SSLProtocol.max_size = 16384  # The default takes 1.3 GB for this crowd.
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    async def log_in(port):
        while True:
            try:
                reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=settings,
                                                               ssl_handshake_timeout=300)
                writer.write(encode("AUTH", "admin", PASSWORD))
                reply = await reader.readline()
                if reply == b"+OK\r\n":
                    return writer
                writer.close()
                failures[reply] += 1
            except OSError as error:
                failures[type(error).__name__] += 1
            await asyncio.sleep(0.1)

    async def connect_all(node):
        tasks = [asyncio.create_task(log_in(node.resp(1))) for _ in range(count)]
        done, _ = await asyncio.wait(tasks, timeout=300)
        note(f"retries: {dict(failures)}")
        equal(len([task.result() for task in done]), count)

    with TlsServe(1, settings, with_password(authority)) as node:
        node.start_all()
        asyncio.run(connect_all(node))


if __name__ == "__main__":
    main()

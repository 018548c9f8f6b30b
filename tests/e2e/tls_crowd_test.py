#!/usr/bin/python3
# takes: 20 s
"""TLS handshakes take turns with requests. The node is paused while its input piles up."""
import contextlib
import resource
import select
import signal
import socket
import ssl
import time

from harness import LONG, case, encode, equal, expect, main, new_directory, note, wait_until
from tls_harness import Authority, TlsResp, TlsServe, context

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


def answered(crowd):
    poll = select.poll()
    for client in crowd:
        poll.register(client.socket, select.POLLIN)
    return len(poll.poll(0))


@case("a request and a handshake under way are served before a crowd, which is then answered")
def crowd_waits():
    authority = Authority()
    settings = context(authority.ca)
    with TlsServe(1, settings, [*authority.flags("node"), "--tls-mode", "optional"]) as node:
        node.start_all()
        with TlsResp(node.resp(1), settings) as connected:
            crowd = [Handshake(node.resp(1), settings) for _ in range(CROWD)]
            wait_until(lambda: connected.ok("CLIENT", "LIST").count(b"\n") > CROWD, 60, "accepts")
            begun = Handshake(node.resp(1), settings)
            begun.send()
            begun.prepare_ping()
            node.processes[1].send_signal(signal.SIGSTOP)
            try:
                for client in (*crowd, begun):
                    client.send()
                connected.send(encode("PING"))
            finally:
                node.processes[1].send_signal(signal.SIGCONT)
            equal(connected.read(), "PONG")
            equal(begun.complete(begun.tls.read), b"+PONG\r\n")
            count = answered(crowd)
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


@case("5,000 clients of one process connect at once, retry, and all log in", long_only=True)
def whole_crowd():
    count, authority, failures = 5000, Authority(), []
    settings = context(authority.ca)
    settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE  # Saves the test CPU time.
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def log_in(client):
        try:
            client.complete(client.tls.do_handshake)
            client.tls.write(encode("AUTH", "admin", PASSWORD))
            client.send()
        except (OSError, AssertionError) as error:
            failures.append(repr(error))

    def is_in(client):
        with contextlib.suppress(OSError, AssertionError):
            if client.complete(client.tls.read) == b"+OK\r\n":
                return True
        client.socket.close()
        return False

    with TlsServe(1, settings, with_password(authority)) as node:
        node.start_all()
        inside = []
        for _ in range(10):
            crowd = []
            for _ in range(count - len(inside)):
                crowd.append(Handshake(node.resp(1), settings))
                crowd[-1].send()
            for client in crowd:
                log_in(client)
            inside += filter(is_in, crowd)
            note(f"{len(inside)} are in; failed handshakes: {len(failures)} {set(failures)}")
            if len(inside) == count:
                break
        equal(len(inside), count)


if __name__ == "__main__":
    main()

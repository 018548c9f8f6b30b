#!/usr/bin/python3
# takes: 8 s
"""TLS handshakes take turns with requests. The node is paused while its input piles up."""
import contextlib
import select
import signal
import socket
import ssl

from harness import LONG, case, encode, equal, expect, main, note, wait_until
from tls_harness import Authority, TlsResp, TlsServe, context

CROWD = 900 if LONG else 300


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
        # One process cannot verify all these certificates within the handshakes' time limit.
        last = crowd.pop()
        last.prepare_ping()
        last.send()
        equal(last.complete(last.tls.read), b"+PONG\r\n")
        equal({client.socket.recv(1) for client in crowd}, {b"\x16"}, "a handshake record for each")


if __name__ == "__main__":
    main()

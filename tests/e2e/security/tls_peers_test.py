#!/usr/bin/python3
"""TLS between nodes: who is refused, stalled handshakes, reloads, CA rotation, moving to TLS."""
# takes: 30 s
import contextlib
import signal
import socket
import ssl
import time

import e2e_path  # noqa: F401
from harness import (Error, Resp, case, contains, equal, expect, http_get, leader_of, main,
                     wait_until)
from helpers.tls_harness import NODE, Authority, TlsServe, connect, context, replace

ours = Authority()
theirs = Authority()
FAILURES = 'quorate_tls_handshake_failures_total{port="peer"}'
PLAIN_PEERS = 'quorate_tls_plain_connections{port="peer"}'


def is_accepted_as_peer(port, pair, version=ssl.TLSVersion.TLSv1_3):
    """A node hangs up on bytes that are no frame; on a certificate that it refuses it alerts."""
    settings = context(ours.ca, pair)
    settings.maximum_version = version
    try:
        with connect(port, settings) as connection:
            connection.sendall(b"no frame" * 8)
            return connection.recv(1) == b""
    except ssl.SSLError as error:
        contains(str(error), "alert")
        return False


@case("a peer with no, an expired, a foreign, a client or an unlisted certificate is refused")
def refused_peers():
    expired = ours.openssl("expired", NODE + ",DNS:node", days=0)
    expired_at = time.time() + 1
    ours.cert("node", "listed", "a.db.example")
    ours.cert("node", "unlisted")
    refused = {"none": None, "foreign": theirs.pair("node"), "client": ours.pair("client"),
               "any purpose": ours.openssl("any", "subjectAltName=DNS:node"),
               "client with a name": ours.openssl(
                   "named", "extendedKeyUsage=clientAuth\nsubjectAltName=DNS:node"),
               "server": ours.openssl(
                   "web", "extendedKeyUsage=serverAuth\nsubjectAltName=DNS:node"),
               "unlisted": ours.pair("unlisted"), "expired": expired}
    options = [*ours.flags(), "--tls-peer-names", "node, *.db.example", "--shards", 1]
    with TlsServe(1, context(ours.ca), options) as one:
        one.start_all()
        wait_until(lambda: time.time() > expired_at, 5, "the certificate expires")
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            for name, pair in refused.items():
                expect(not is_accepted_as_peer(one.peer(1), pair, version), f"{name}, {version}")
            for name in ("node", "listed"):
                expect(is_accepted_as_peer(one.peer(1), ours.pair(name), version), name)
        with Resp(one.peer(1)) as plain:
            plain.send(b"QRF1" + bytes(60))
            expect(plain.is_closed_by_peer())
        equal(one.metric(1, FAILURES), 2 * len(refused) + 1)
        contains(one.log(1), "it showed no certificate")


@case("a node sends nothing to a server that shows no node certificate for its address")
def refused_servers():
    wrong = [theirs.pair("node"), ours.pair("client"),
             ours.openssl("site", "extendedKeyUsage=serverAuth\nsubjectAltName=IP:127.0.0.1"),
             ours.openssl("far", NODE.replace("127.", "10."))]
    with TlsServe(2, context(ours.ca), [*ours.flags(), "--tls-mode", "optional"]) as two, \
            socket.create_server(("127.0.0.1", two.peer(2))) as server:
        server.settimeout(10)
        two.start(1)
        for pair in [*wrong, ours.pair("node")]:
            settings = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            settings.load_cert_chain(*pair)
            plain = server.accept()[0]
            plain.settimeout(10)
            equal(plain.recv(1, socket.MSG_PEEK), b"\x16", "no fallback after a refusal")
            try:
                with settings.wrap_socket(plain, server_side=True) as connection:
                    first = connection.recv(4)
            except (ssl.SSLError, ConnectionError):
                first = None
            equal(first, None if pair in wrong else b"QRF1", str(pair[0]))
        contains(two.log(1), "TLS: its certificate is refused")


@case("stalled handshakes are ended, and do not keep a node from the peer port")
def stalled_handshakes():
    with TlsServe(1, context(ours.ca), [*ours.flags(), "--shards", 1]) as one, \
            contextlib.ExitStack() as stack:
        one.start_all()
        ports = [one.resp(1), one.http(1)] * 2 + [one.peer(1)] * 300
        stalled = [stack.enter_context(Resp(port, limit_s=40)) for port in ports]
        for connection in stalled[:2] + stalled[-2:]:
            connection.send(b"\x16\x03\x01\x02\x00\x01")
        expect(is_accepted_as_peer(one.peer(1), ours.pair("node")), "a node gets in")
        with one.client() as served:
            expect(all(connection.is_closed_by_peer() for connection in stalled))
            equal(served.ok("PING"), "PONG", "the limit ends with the handshake")
        equal(one.metric(1, FAILURES), 300)


class Writes:
    """Distinct keys through any connection; all that were acknowledged must be there later."""

    def __init__(self):
        self.keys = []

    def add(self, connection):
        for _ in range(4):
            key = f"key{len(self.keys)}"
            wait_until(lambda: not isinstance(connection.command("SET", key, key), Error), 30,
                       "a write")
            self.keys.append(key)

    def verify(self, connection):
        equal([connection.ok("GET", key) for key in self.keys], [key.encode() for key in self.keys])


@case("certificates and the CA are replaced without a restart, and bad files change nothing")
def rotation():
    new = Authority()
    cluster = TlsServe(3, None, ["--shards", 2])
    both = cluster.directory / "both.crt"
    replace(both, ours.ca, new.ca)
    cluster.settings = context(both)
    writes = Writes()

    def path(node, kind):
        return cluster.directory / f"{node}.{kind}"

    def install(node, cas, authority):
        replace(path(node, "ca"), cas)
        replace(path(node, "crt"), authority.pair("node")[0])
        replace(path(node, "key"), authority.pair("node")[1])

    def roll(cas, authority, by_signal):
        for node in cluster.all_nodes():
            before = cluster.metric(node, "quorate_tls_reloads_total")
            install(node, cas, authority)
            if by_signal:
                cluster.processes[node].send_signal(signal.SIGHUP)
            wait_until(lambda: cluster.metric(node, "quorate_tls_reloads_total") > before, 10,
                       "a reload")
            writes.add(kept)

    with cluster:
        for node in cluster.all_nodes():
            install(node, ours.ca, ours)
            cluster.start(node, tls_ca=path(node, "ca"), tls_cert=path(node, "crt"),
                          tls_key=path(node, "key"))
        cluster.wait_ready()
        with cluster.client() as kept, connect(cluster.peer(1),
                                               context(ours.ca, ours.pair("node"))) as old_peer:
            replace(path(1, "key"), new.pair("node")[1])
            wait_until(lambda: cluster.metric(1, "quorate_tls_reload_failing") == 1, 10, "failing")
            contains(cluster.log(1), "is not the key")
            roll(both, ours, by_signal=True)
            equal(cluster.metric(1, "quorate_tls_reload_failing"), 0)
            roll(both, new, by_signal=False)
            expect("peer_lost" not in cluster.log(1), "new certificates break no link")
            roll(new.ca, new, by_signal=True)
            with contextlib.suppress(ConnectionResetError):
                equal(old_peer.recv(1), b"", "a peer of the old CA is disconnected")
        cluster.settings = context(new.ca)
        for node in cluster.all_nodes():
            with cluster.client(node) as connection:
                writes.add(connection)
                writes.verify(connection)


@case("a plain cluster moves to TLS node by node, and serves all the while")
def rolling_move():
    cluster = TlsServe(3, context(ours.ca), ["--shards", 2])
    modes = dict.fromkeys(cluster.all_nodes())
    writes = Writes()
    cert, key = ours.pair("node")

    def client(node):
        return cluster.client(node) if modes[node] == "required" else Resp(cluster.resp(node))

    def restart(node, mode):
        equal(cluster.processes[node].stop(), 0)
        cluster.start(node, tls_ca=ours.ca, tls_cert=cert, tls_key=key, tls_mode=mode)
        modes[node] = mode
        cluster.wait_ready([node])
        for each in cluster.all_nodes():
            with client(each) as connection:
                writes.add(connection)

    with cluster:
        for node in cluster.all_nodes():
            cluster.start(node)
        wait_until(lambda: all(http_get(cluster.http(node), "/readyz")[0] == 200
                               for node in cluster.all_nodes()), 30, "the plain cluster")
        restart(1, "optional")
        wait_until(lambda: cluster.metric(1, PLAIN_PEERS) == 4, 10, "two for each peer")
        restart(2, "optional")
        restart(3, "optional")
        wait_until(lambda: all(cluster.metric(node, PLAIN_PEERS) == 0
                               for node in cluster.all_nodes()), 10, "no plain peer is left")
        for node in cluster.all_nodes():
            restart(node, "required")
        with cluster.client() as connection:
            writes.verify(connection)


@case("keepalive connections stay open on loopback too, so a late turn costs no handshake")
def standby():
    def callers(port):
        with open("/proc/net/tcp") as table:
            rows = [line.split() for line in table]
        return {row[2] for row in rows if row[1].endswith(f":{port:04X}") and row[3] == "01"}

    def are_three_and_stay(port):
        before = callers(port)
        time.sleep(1.2)  # The thread closes what it does not need twice a second.
        return len(before) == 3 and callers(port) == before

    with TlsServe(2, context(ours.ca), [*ours.flags(), "--shards", 1]) as cluster:
        cluster.start_all()
        wait_until(lambda: are_three_and_stay(cluster.peer(1)), 30, "data, control and keepalives")


@case("a leader whose loop is held up stays leader over TLS", long_only=True)
def keepalives():
    # A handover to the preferred leader would raise the term too.
    options = [*ours.flags(), "--shards", 1, "--script-time-ms", 2500, "--quiet-after-ms", 0,
               "--prefer-leader-ms", 0]
    with TlsServe(3, context(ours.ca), options) as cluster:
        cluster.start_all()
        before = cluster.status(1)
        node = leader_of(before)
        with cluster.client(node) as connection:
            connection.ok("SET", "k", "v")
            time.sleep(1)  # The keepalive thread learns of the links twice a second.
            expect(isinstance(connection.command("EVAL", "while true do end", 1, "k"), Error))
            connection.ok("SET", "k", "v")
        equal(cluster.status(node)["shards"][0]["term"], before["shards"][0]["term"])


if __name__ == "__main__":
    main()

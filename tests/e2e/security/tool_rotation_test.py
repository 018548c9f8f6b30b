#!/usr/bin/python3
# takes: 20 s
"""Commands that keep running follow a rotation of the CA, their certificate and their password."""
import contextlib
import os
import pty
import select
import subprocess

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, expect, free_base_port, main, new_directory, run,
                     wait_until)
from helpers.archiver import LIMIT_S, Archiver
from helpers.following import Importer, Redis
from helpers.tls_harness import Authority, TlsResp, context, replace


class Secured(contextlib.ExitStack):
    """A node that demands a client certificate and a password, and the files of its tools."""

    def __init__(self):
        super().__init__()
        self.old, self.new, self.own = Authority(), Authority(), Authority()
        self.password = new_directory() / "password"
        self.password.write_text("the-first-password")
        self.trust(self.old)
        self.cluster = self.enter_context(Serve(1))
        self.env = {"QUORATE_URL": f"https://127.0.0.1:{self.cluster.http(1)}",
                    "QUORATE_TLS_CA": str(self.own.ca), "QUORATE_USER": "admin",
                    "QUORATE_TLS_CERT": str(self.own.pair("client")[0]),
                    "QUORATE_TLS_KEY": str(self.own.pair("client")[1]),
                    "QUORATE_PASSWORD_FILE": str(self.password)}
        self.serve(self.old)

    def trust(self, authority):
        replace(self.own.ca, self.old.ca, authority.ca)
        for path, source in zip(self.own.pair("client"), authority.pair("client")):
            replace(path, source)

    def quorate(self, *words):
        return run([QUORATE, *words], LIMIT_S, env=self.env)

    def serve(self, authority):
        self.authority = authority
        self.cluster.options = ["--shards", 1, *authority.flags(), "--tls-client-auth",
                                "--admin-password-file", self.password]
        self.cluster.start(1)
        wait_until(lambda: self.quorate("get", "absent")[0] == 4, LIMIT_S, "the node serves")

    def rotate_ca(self):
        self.cluster.processes[1].kill()
        self.trust(self.new)
        self.serve(self.new)

    def rotate_password(self):
        second = self.password.with_name("second")
        second.write_text("the-second-password")
        settings = context(self.authority.ca, self.authority.pair("client"))
        with TlsResp(self.cluster.resp(1), settings) as client:
            client.socket.settimeout(LIMIT_S)
            client.ok("AUTH", "admin", "the-first-password")
            client.ok("ACL", "SETUSER", "admin", ">the-second-password")
            client.ok("AUTH", "admin", "the-second-password")
            replace(self.password, second)
            client.ok("ACL", "SETUSER", "admin", "<the-first-password")


def wait_for(process, predicate, what):
    wait_until(lambda: predicate() or not process.is_running(), LIMIT_S, what)
    expect(process.is_running(), process.stderr)


@case("the archiver goes on after the CA and the password were rotated")
def archiver():
    with Secured() as secured, Archiver(secured.env) as archive:
        secured.rotate_ca()
        archive.catch_up()
        secured.rotate_password()
        archive.catch_up()


@case("so does an import that follows Redis", long_only=True)
def follower():
    with Secured() as secured, Redis() as source:
        following = Importer(source.address, secured.cluster)
        following.command = ["env", *[f"{name}={value}" for name, value in secured.env.items()],
                             QUORATE, "import", "redis", source.address]
        with following:
            for count, rotate in enumerate((secured.rotate_ca, secured.rotate_password)):
                rotate()
                source.ok("SET", "k", count)
                wait_for(following.process,
                         lambda: secured.quorate("get", "k")[1].strip() == str(count), "the key")


def read_screens(terminal):
    shown = b""
    while select.select([terminal], [], [], 0)[0]:
        shown += os.read(terminal, 65536)
    return shown


@case("so does top", long_only=True)
def top():
    terminal, inner = pty.openpty()
    with Secured() as secured:
        process = subprocess.Popen([QUORATE, "top", "--every-ms", "200"], stdin=inner, stdout=inner,
                                   env={**secured.env, "TERM": "xterm"})
        secured.callback(process.wait)
        secured.callback(process.kill)
        for rotate in (lambda: None, secured.rotate_ca, secured.rotate_password):
            rotate()
            read_screens(terminal)
            for _ in range(4):
                wait_until(lambda: b"1/1 nodes" in read_screens(terminal), LIMIT_S, "its node")


@case("an import follows its source through a rotation of the source's CA", long_only=True)
def source_ca():
    old, new = Authority(), Authority()
    port = free_base_port(1)
    trusted = new_directory() / "ca.crt"
    replace(trusted, old.ca)
    cert, key = old.pair("node")
    with Serve(1) as cluster, Redis("--tls-port", port + 1, "--tls-cert-file", cert,
                                    "--tls-key-file", key, "--tls-auth-clients", "no",
                                    "--tls-ca-cert-file", old.ca, port=port) as source:
        cluster.start_all()
        with Importer(f"rediss://127.0.0.1:{port + 1}", cluster, "--source-tls-ca",
                      trusted) as following:
            replace(trusted, old.ca, new.ca)
            cert, key = new.pair("node")
            source.ok("CONFIG", "SET", "tls-cert-file", str(cert), "tls-key-file", str(key))
            source.ok("CLIENT", "KILL", "TYPE", "replica")
            source.ok("SET", "k", 1)
            following.catch_up(source)


if __name__ == "__main__":
    main()

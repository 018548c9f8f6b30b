#!/usr/bin/python3
"""A separate certificate for the client ports, chains, and the handshake that proves a reload."""
# takes: 6 s
import socket
import ssl
import textwrap
import threading
import time

import e2e_path  # noqa: F401
from harness import QUORATE, case, contains, equal, expect, main, new_directory, run, wait_until
from helpers.tls_harness import (INTERMEDIATE, NODE, Authority, TlsServe, connect, context, must,
                                 replace)

SERVER = "extendedKeyUsage=serverAuth\nsubjectAltName=IP:127.0.0.1"
private = Authority()
public = Authority()
public.openssl("ca", INTERMEDIATE, issuer=None)  # That of `quorate cert` allows no intermediates.
public.openssl("upper", INTERMEDIATE)
public.openssl("lower", INTERMEDIATE, issuer="upper")
public.openssl("client", "extendedKeyUsage=clientAuth")
public.openssl("node", NODE)


def install(name, age_s=0, **how):
    """Replaces the serving files with a new certificate of the public CA, and returns the flags."""
    leaf, key = public.openssl(name, SERVER, issuer="lower", **how)
    time.sleep(age_s)
    chain, private_key = public.pair("serving")
    replace(chain, leaf, public.pair("lower")[0], public.pair("upper")[0])
    replace(private_key, key)
    return ["--tls-serving-cert", chain, "--tls-serving-key", private_key]


def name_shown(port, settings):
    with connect(port, settings) as connection:
        return connection.getpeercert()["subject"][-1][0][1]


def check_config(*flags):
    code, _, err = run([QUORATE, "serve", "--check-config", "--data-dir", new_directory(), *flags])
    return code, err


@case("client ports show the serving certificate, and a reload keeps it unless the new one works")
def serving_certificate():
    outside = context(public.ca)
    with TlsServe(2, outside, [*private.flags(), *install("first"), "--shards", 1]) as two:
        two.start_all()
        with two.client(2) as kept:
            kept.ok("SET", "k", "v")
            equal([name_shown(port, outside) for port in (two.resp(1), two.http(1))], ["first"] * 2)
            equal(name_shown(two.peer(1), context(private.ca, private.pair("node"))), "node")
            try:
                with connect(two.peer(1), context(private.ca, public.pair("node"))) as stranger:
                    stranger.recv(1)
                raise AssertionError("a certificate of the public CA was accepted from a peer")
            except ssl.SSLError as error:
                contains(str(error), "unknown ca")

            install("unusable", curve="brainpoolP256r1")
            wait_until(lambda: "a test handshake" in two.log(1), 10, "a refused reload")
            wait_until(lambda: two.metric(1, "quorate_tls_reload_failing") == 1, 10, "the metric")
            equal(name_shown(two.resp(1), outside), "first")
            install("second", days=5, age_s=1)  # In its first second it has all 5 days left.
            wait_until(lambda: name_shown(two.resp(1), outside) == "second", 10, "a reload")
            equal(kept.command("GET", "k"), b"v")
        wait_until(lambda: "certificate=serving days_left=4" in two.log(1), 10, "a warning")
        out = run([QUORATE, "doctor", "--url", f"https://127.0.0.1:{two.http(1)}"],
                  env={"SSL_CERT_FILE": str(public.ca)})[1]
        contains(out, "its serving certificate expires in 4 days")


def reissue(authority, name, issuer, days):
    """Another certificate for the name and key of a CA."""
    cert, key = authority.pair(name)
    request, settings, copy = (new_directory() / file for file in ("request", "settings", "copy"))
    settings.write_text(INTERMEDIATE + "\n")
    must("openssl", "x509", "-x509toreq", "-in", cert, "-signkey", key, "-out", request)
    must("openssl", "x509", "-req", "-in", request, "-CA", authority.pair(issuer)[0], "-CAkey",
         authority.pair(issuer)[1], "-days", days, "-extfile", settings, "-out", copy)
    return copy


@case("an expired cross-signed root does not stop a start, and each CA of a chain is warned of")
def chain_expiry():
    def days_left(name):
        end = one.metric(1, f'quorate_tls_expiry_timestamp_seconds{{certificate="{name}"}}')
        return round((end - time.time()) / 86400)
    public.openssl("older", INTERMEDIATE, issuer=None)
    flags = install("crossed")
    chain, leaf, lower = flags[1], public.pair("crossed")[0], public.pair("lower")[0]
    replace(chain, chain, reissue(public, "ca", "older", -1))
    with TlsServe(1, context(public.ca), flags) as one:
        one.start_all()
        wait_until(lambda: 'certificate=serving_ca days_left=-1 subject="/CN=ca"' in one.log(1), 10,
                   "a warning of the copy")
        replace(chain, leaf, lower, reissue(public, "upper", "ca", 3))
        wait_until(lambda: 'subject="/CN=upper"' in one.log(1), 10, "a warning of the intermediate")
        wait_until(lambda: days_left("serving_ca") == 3, 10, "the metric")
        equal(days_left("serving"), 30)
        out = run([QUORATE, "doctor", "--url", f"https://127.0.0.1:{one.http(1)}"],
                  env={"SSL_CERT_FILE": str(public.ca)})[1]
        contains(out, "its serving chain's CA expires in ")
    replace(chain, public.openssl("lapsed", SERVER, issuer="lower", days=-1)[0], lower)
    contains(check_config(*flags[:3], public.pair("lapsed")[1])[1], "certificate has expired")


@case("a single node needs only a serving certificate, and checks clients against tls-ca")
def serving_alone():
    flags = install("alone")
    password = new_directory() / "password"
    password.write_text("long and random\n")
    exposed = [*flags, "--admin-password-file", password, "--listen", "0.0.0.0:7480"]
    equal(check_config(*exposed), (0, ""))
    contains(check_config(*exposed, "--peer", "0.0.0.0:7482", "--advertise", "a:7482")[1],
             "--tls-cert")
    settings = context(public.ca, private.pair("client"))
    with TlsServe(1, settings, [*flags, "--tls-client-auth", "--tls-ca", private.ca]) as one:
        one.start_all()
        with one.client() as connection:
            connection.ok("SET", "k", "v")
        expect('certificate="node"' not in one.get(1, "/metrics")[1], "no node certificate")
        code, _, err = run([QUORATE, "get", "k", "--port", one.resp(1), *public.flags("client")])
        expect(code != 0, "a client certificate of the public CA")
        contains(err, "unknown CA")


@case("certificates with which nobody could connect are refused at the start, with the cause")
def refused_at_start():
    def serving(pair):
        return ["--tls-serving-cert", pair[0], "--tls-serving-key", pair[1]]
    private.openssl("koblitz", NODE, curve="secp256k1")
    good = install("good")
    for flags, cause in ((private.flags("koblitz"), "a test handshake"),
                         (serving(private.pair("koblitz")), "a test handshake"),
                         (serving(public.pair("client")), "not valid for a server"),
                         (serving(public.openssl("old", SERVER, days=-1)), "expired"),
                         (good[:2], "tls-serving-key is missing"),
                         ([*good, "--tls-client-auth"], "tls-ca is missing"),
                         ([*good, *private.flags()[:4]], "tls-key is missing")):
        code, err = check_config(*flags)
        equal(code, 2, err)
        contains(err, cause)
    for name, how in (("p521", {"curve": "P-521"}), ("edwards", {"key": "ed25519"})):
        private.openssl(name, NODE, **how)
        equal(check_config(*private.flags(name)), (0, ""), name)


@case("indented and UTF-16 PEM files are read whole, and other formats are named")
def file_formats():
    cert, key = private.pair("node")
    path = new_directory() / "file"

    def check_with(flag):
        files = {"--tls-ca": private.ca, "--tls-cert": cert, "--tls-key": key, flag: path}
        return check_config(*(word for pair in files.items() for word in pair))
    bundle = public.ca.read_text() + textwrap.indent(private.ca.read_text(), " \t")
    for flag, text in (("--tls-ca", bundle), ("--tls-key", key.read_text())):
        for encoding in ("ascii", "utf-8-sig", "utf-16"):
            path.write_text(text, encoding, newline="\r\n")
            equal(check_with(flag), (0, ""), f"{flag} in {encoding}")
    pkcs7 = ["crl2pkcs7", "-nocrl", "-certfile", cert]
    for flag, words, name in (
            ("--tls-cert", ["x509", "-in", cert, "-outform", "der"], "DER"),
            ("--tls-key", ["pkey", "-in", key, "-outform", "der"], "DER"),
            ("--tls-ca", pkcs7, "PKCS#7"), ("--tls-ca", [*pkcs7, "-outform", "der"], "PKCS#7"),
            ("--tls-cert", ["pkcs12", "-export", "-in", cert, "-inkey", key, "-passout", "pass:"],
             "PKCS#12")):
        must("openssl", *words, "-out", path)
        code, err = check_with(flag)
        equal(code, 2, err)
        contains(err, f"it is {name}")


@case("a chain is completed from tls-ca, and the subcommands read one in any order")
def chains():
    cert, key = public.openssl("leaf", NODE, issuer="lower")
    cas, reversed_chain = public.directory / "cas.pem", public.directory / "reversed.pem"
    replace(cas, public.ca, public.pair("upper")[0], public.pair("lower")[0])
    replace(reversed_chain, public.pair("upper")[0], public.pair("lower")[0], cert)
    flags = ["--tls-ca", cas, "--tls-cert", cert, "--tls-key", key, "--tls-client-auth"]
    with TlsServe(1, context(public.ca, public.pair("client")), flags) as one:
        one.start_all()
        must(QUORATE, "status", "--http", f"127.0.0.1:{one.http(1)}", "--tls-ca", public.ca,
             "--tls-cert", reversed_chain, "--tls-key", key)


@case("a subcommand says that a server hung up, and not that it speaks no HTTP")
def hang_up():
    with socket.create_server(("127.0.0.1", 0)) as server:
        def read_and_close():
            with server.accept()[0] as connection:
                connection.recv(65536)
        threading.Thread(target=read_and_close, daemon=True).start()
        err = run([QUORATE, "status", "--http", f"127.0.0.1:{server.getsockname()[1]}"])[2]
    contains(err, "hung up without an answer")


if __name__ == "__main__":
    main()

#!/usr/bin/python3
# takes: 15 s
"""Login by certificate: on RESP and HTTP, in the tools and in libquorate."""
import base64
import json

import e2e_path  # noqa: F401
import client_library
from harness import (QUORATE, case, contains, equal, expect, http_get, main, need, new_directory,
                     run, wait_until)
from helpers.tls_harness import Authority, TlsResp, TlsServe, context, must, replace

LIMIT_S = 60
CLIENT = "extendedKeyUsage=clientAuth"
RIGHTS = ("~*", "+@all", "-@admin")
ours, theirs, retired = Authority(), Authority(), Authority()
directory = new_directory()
TRUSTED, PASSWORD = directory / "trusted.crt", directory / "password"
replace(TRUSTED, ours.ca, retired.ca)
PASSWORD.write_text("of admin\n")
for authority in (ours, theirs, retired):
    authority.cert("client", "billing")
BILLING = ours.pair("billing")
cluster = TlsServe(2, context(ours.ca), ["--tls-ca", TRUSTED, *ours.flags()[2:], "--shards", 1,
                                         "--admin-password-file", PASSWORD])


def connect(pair=None, node=1):
    if not cluster.processes:
        cluster.start_all()
        set_user("billing", "on", "cert=billing", "~billing:*", "+@all", "-@admin")
    return TlsResp(cluster.resp(node), context(ours.ca, pair))


def as_admin(*words):
    with connect() as client:
        wait_until(lambda: client.command("AUTH", "admin", "of admin") == "OK", LIMIT_S, "admin")
        return client.command(*words)


def set_user(name, *rules):
    """Only the change of an existing user waits for all nodes."""
    for _ in range(2):
        equal(as_admin("ACL", "SETUSER", name, *rules), "OK")


def who(pair, node=1):
    with connect(pair, node) as client:
        reply = client.command("ACL", "WHOAMI")
        return reply.decode() if isinstance(reply, bytes) else str(reply)


def http(path, method="GET", headers=None, body=None, pair=BILLING):
    connect().close()
    status, _, answer = http_get(cluster.http(2), path, method, headers or {}, body,
                                 tls=context(ours.ca, pair))
    return status, answer.decode()


def basic(login):
    return {"Authorization": b"Basic " + base64.b64encode(login.encode())}


def is_closed(client):
    try:
        return client.file.read() == b""
    except ConnectionError:
        return True


@case("a tied certificate has its user's rights at every node, also after a restart")
def rights():
    with connect(BILLING, 2) as client:
        client.ok("SET", "billing:1", "paid")
        contains(str(client.command("GET", "shop:1")), "NOPERM")
        contains(client.ok("CLIENT", "INFO"), "user=billing")
    cluster.processes[2].stop()
    cluster.start(2)
    cluster.wait_ready()
    equal(must(need("redis-cli"), "-3", "-p", cluster.resp(2), "--tls", "--cacert", ours.ca,
               "--cert", BILLING[0], "--key", BILLING[1], "GET", "billing:1"), "paid\n")


@case("no other certificate logs in, the refusal says why, and its holder can use a password")
def refusals():
    set_user("client", "on", *RIGHTS)  # The name of a user is no tie.
    set_user("web", "on", "cert=dns:web.example", *RIGHTS)
    set_user("old", "on", "cert=old", "cert=server", *RIGHTS)
    both = ours.openssl("web", CLIENT + "\nsubjectAltName=DNS:web.example,URI:urn:shop")
    equal(who(both), "web")
    set_user("shop", "on", "cert=uri:urn:shop", *RIGHTS)
    equal(who(None), "NOAUTH Authentication required.")
    for pair, reason in (
            (ours.pair("client"), "no name that an enabled user is tied to: client"),
            (theirs.pair("billing"), "unable to get local issuer"),
            (theirs.openssl("billing2", CLIENT, issuer=None), "self-signed"),
            (ours.openssl("old", CLIENT, days=-1), "has expired"),
            (ours.openssl("server", "extendedKeyUsage=serverAuth"), "certificate purpose"),
            (ours.openssl("dns:web.example", CLIENT), "tied to: dns%3Aweb.example"),
            (ours.openssl("not billing", CLIENT), "tied to: not%20billing"),
            (ours.openssl("other", CLIENT + "\nsubjectAltName=DNS:billing"), "dns:billing"),
            (both, "the names of several users")):
        contains(who(pair), "NOAUTH")
        contains(who(pair), reason)
        status, answer = http("/v1/default/billing:1", pair=pair)
        equal(status, 401)
        contains(answer, reason)
        with connect(pair) as client:
            contains(str(client.command("AUTH", "billing", "")), "WRONGPASS")
            client.ok("AUTH", "admin", "of admin")


@case("a password takes precedence, and RESET or an empty password returns to the certificate")
def precedence():
    with connect(BILLING) as client:
        for login in (("admin", ""), ("billing", "wrong"), ("billing", "x" * 600)):
            contains(str(client.command("AUTH", *login)), "WRONGPASS")
        for back in (("RESET",), ("AUTH", "billing", "")):
            client.ok("AUTH", "admin", "of admin")
            equal(client.ok("ACL", "WHOAMI"), b"admin")
            client.ok(*back)
            set_user("unrelated", "off")
            equal(client.ok("ACL", "WHOAMI"), b"billing")


@case("HTTP requests log in by the certificate, but not those of a web page")
def over_http():
    large = "x" * 100000
    expect(http("/v1/default/billing:2", "PUT", body=large)[0] < 300, "a large body is taken")
    equal(http("/v1/default/billing:2"), (200, large))
    equal(http("/v1/default/shop:1")[0], 403)
    equal(http("/v1/cluster/users")[0], 403)
    equal(http("/v1/cluster/users", headers=basic("admin:of admin"))[0], 200)
    equal(http("/v1/default/billing:2", headers=basic("admin:wrong"))[0], 401)
    equal(http("/v1/default/billing:2", headers=basic("billing:"))[0], 200)
    for login in ({}, basic("billing:")):
        page = {"Origin": "http://localhost:8000", **login}
        equal(http("/v1/default/billing:2", "DELETE", page)[0], 401)
    status, answer = http("/v1/cluster/keyspaces/default/commands", "POST",
                          {"Content-Type": "application/json"},
                          json.dumps([["STRLEN", "billing:2"], ["GET", "shop:1"]]))
    equal(status, 200, answer)
    contains(answer, "100000")
    contains(answer, "NOPERM")


@case("the tools and libquorate log in by the certificate")
def tools():
    ours.cert("client", "operator")
    set_user("operator", "on", "cert=operator", "~*", "+@all")

    def quorate(name, *words, **variables):
        code, out, err = run([QUORATE, *words, *ours.flags(name)], env={
            "QUORATE_URL": f"rediss://127.0.0.1:{cluster.resp(1)}", **variables})
        return code, out + err

    equal(quorate("billing", "put", "billing:3", "due")[0], 0)
    equal(quorate("billing", "get", "billing:3", QUORATE_USER="billing"), (0, "due\n"))
    equal(quorate("billing", "user", "list")[0], 1)
    contains(quorate("operator", "user", "list")[1], "0 cert=billing")
    code, text = quorate("operator", "user", "set", "mail", "on cert=mail +ping")
    expect(code == 0 and "cannot log in" not in text, text)
    equal(quorate("operator", "backup", new_directory() / "backup")[0], 0)
    report = quorate("operator", "doctor", "--all")[1]
    expect("disk" in report and "open to all" not in report, report)
    library = client_library.load(client_library.install())
    with client_library.Handle(library, f"127.0.0.1:{cluster.resp(1)}", timeout_ms=60000) as handle:
        equal(library.quorate_set_tls(handle.db, *map(bytes, (ours.ca, *BILLING))), 0)
        equal(handle.get("billing:3"), (client_library.OK, b"due"))
        equal(handle.get("shop:1")[0], client_library.REFUSED)


@case("ties are listed, and bad ones are refused")
def rules():
    expect(b"user billing on cert=billing ~billing:* resetchannels +@all -@admin"
           in as_admin("ACL", "LIST"), "the rule is listed")
    equal(as_admin("ACL", "GETUSER", "billing")[-2:], [b"certificates", [b"billing"]])
    for rule, cause in (("cert=billing", "the user billing is tied"), ("cert=", "common name"),
                        ("cert=*.example", "no pattern"), ("cert=CN=x", "without CN="),
                        ("cert=" + "x" * 256, "255"), ("cert=a b", "Syntax error"),
                        ("(cert=x)", "Syntax error")):
        contains(str(as_admin("ACL", "SETUSER", "rival", rule)), cause)


@case("open connections follow a tie: they get it, lose it, and never move to another user")
def changes():
    ours.cert("client", "late")
    with connect(ours.pair("late"), 2) as client:
        contains(str(client.command("PING")), "NOAUTH")
        set_user("late", "on", "cert=late", *RIGHTS)
        equal(client.ok("ACL", "WHOAMI"), b"late")
    for ending in (("SETUSER", "late", "resetcerts"), ("SETUSER", "late", "off"),
                   ("SETUSER", "late", "reset", "on"), ("DELUSER", "late")):
        set_user("late", "on", "cert=late", *RIGHTS)
        with connect(ours.pair("late"), 2) as client:
            client.ok("PING")
            as_admin("ACL", *ending)
            expect(is_closed(client), ending)
        contains(who(ours.pair("late"), 2), "NOAUTH")


@case("taking a CA out of tls-ca closes the connections of its certificates, and no others")
def retiring():
    with connect(retired.pair("billing")) as old, connect(BILLING) as new, connect() as bare, \
            connect(theirs.pair("billing")) as foreign:
        equal([client.ok("ACL", "WHOAMI") for client in (old, new)], [b"billing"] * 2)
        for client in (bare, foreign):
            client.ok("AUTH", "admin", "of admin")
        replace(TRUSTED, ours.ca)
        expect(is_closed(old), "the connection ends")
        equal([client.ok("PING") for client in (new, bare, foreign)], ["PONG"] * 3)


@case("without tls-ca, a certificate of the system's CAs logs nobody in")
def system_cas():
    cert, key = ours.pair("node")
    serving = ["--tls-serving-cert", cert, "--tls-serving-key", key]
    for flags, user in (([], b"default"), (["--tls-ca", ours.ca], b"billing")):
        with TlsServe(1, context(ours.ca, BILLING), [*serving, *flags]) as one:
            one.start(1, env={"SSL_CERT_FILE": str(ours.ca)})
            one.wait_ready()
            with one.client() as client:
                client.ok("ACL", "SETUSER", "billing", "on", "cert=billing", *RIGHTS)
            with one.client() as client:
                equal(client.ok("ACL", "WHOAMI"), user)


if __name__ == "__main__":
    main()

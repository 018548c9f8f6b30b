#!/usr/bin/python3
"""TLS as clients see it: real clients, the subcommands, libquorate, large values, bad files."""
# takes: 15 s
import json
import random
import socket
import ssl

import redis

import e2e_path  # noqa: F401
import client_library as lib
import node_packages
from harness import (QUORATE, STEADY_LEADERS, Dev, Process, case, contains, encode,
                     equal, expect, free_base_port, http_get, main, need, new_directory,
                     raw_exchange, run, wait_until)
from helpers.tls_harness import (INTERMEDIATE, NODE, Authority, TlsResp, TlsServe, context, must,
                                 replace)

# More nodes than replicas, so that some requests are forwarded.
dev = Dev(4, options=["--tls", "--", "--shards", 4, *STEADY_LEADERS])
CA = dev.directory / "data" / "certs" / "ca.crt"
other = Authority()


def cluster():
    if dev.process is None:
        dev.start()
    return dev


def client(node=1):
    return TlsResp(cluster().resp(node), context(CA))


def quorate(*words, **variables):
    url = f"rediss://127.0.0.1:{cluster().resp(1)}"
    return run([QUORATE, *words], env={"QUORATE_URL": url, "QUORATE_TLS_CA": str(CA), **variables})


def succeeds(*words):
    code, out, err = quorate(*words)
    equal(code, 0, f"{words}: {err}")
    return out


@case("redis-cli, redis-py and curl connect over TLS")
def real_clients():
    equal(must(need("redis-cli"), "-p", cluster().resp(1), "--tls", "--cacert", CA, "SET", "k",
               "v"), "OK\n")
    with redis.Redis("localhost", dev.resp(2), ssl=True, ssl_ca_certs=str(CA)) as python:
        equal(python.get("k"), b"v")
    for version in ("1.2", "1.3"):
        page = must(need("curl"), "-sS", "--noproxy", "*", "--cacert", CA, f"--tlsv{version}",
                    "--tls-max", version, f"https://localhost:{dev.http(3)}/status")
        expect(json.loads(page)["shards"], page)


@case("ioredis connects over TLS, also as a cluster client")
def ioredis():
    node_packages.install()
    script = """
        const Redis = require("ioredis");
        const [port, file] = process.argv.slice(1);
        const tls = {ca: require("fs").readFileSync(file)};
        const one = new Redis({host: "127.0.0.1", port, tls});
        const all = new Redis.Cluster([{host: "127.0.0.1", port}], {redisOptions: {tls}});
        one.set("io", "redis").then(() => all.get("io")).then((value) => {
            console.log(value);
            process.exit(0);
        });"""
    code, out, err = run(["node", "-e", script, cluster().resp(1), CA],
                         env=node_packages.ENVIRONMENT)
    equal((code, out), (0, "redis\n"), err)


@case("a plain client is told that the port requires TLS, and nothing is carried out")
def plain_clients():
    equal(raw_exchange(cluster().resp(1), encode("SET", "plain", "1")),
          b"-ERR this port requires TLS\r\n")
    status, _, body = http_get(dev.http(1), "/status")
    equal((status, body), (426, b"this port requires TLS: use https://\n"))
    with client() as connection:
        equal(connection.ok("GET", "plain"), None)


@case("the subcommands work over TLS, with both engines")
def subcommands():
    succeeds("keyspace", "create", "carts", "--engine", "leaderless")
    for keyspace in ("default", "carts"):
        wait_until(lambda: quorate("put", "cli", "x", "--keyspace", keyspace)[0] == 0, 20, "a put")
        equal(succeeds("get", "cli", "--keyspace", keyspace).strip(), "x")
    contains(succeeds("status"), "4/4 nodes")
    contains(succeeds("member", "list"), str(dev.peer(4)))
    contains(succeeds("scan", "cl"), "cli")
    succeeds("backup", new_directory() / "backup")


@case("bench, doctor, top and shell work over TLS", long_only=True)
def slow_subcommands():
    succeeds("bench", "--duration-ms", 500, "--warm-up-ms", 0, "--clients", 4,
             "--value-size", 100000, "--keys", 100)
    contains(quorate("doctor")[1], "4/4 nodes")
    succeeds("top", "--once")
    code, out, err = run([QUORATE, "shell", f"rediss://127.0.0.1:{dev.resp(2)}", "--tls-ca", CA],
                         stdin=b"PING\n")
    equal((code, out), (0, "PONG\n"), err)


@case("an address without a scheme has the TLS of QUORATE_URL, or of restore's other address")
def inherited_tls():
    resp_at, http_at = f"127.0.0.1:{cluster().resp(1)}", f"127.0.0.1:{dev.http(1)}"
    # It leaves the scheme as the only reason for TLS.
    off = {"QUORATE_TLS": "false"}
    for words in (["status", "--http", http_at], ["status", "--url", http_at],
                  ["put", "k", "v", "--host", resp_at]):
        code, _, err = quorate(*words, **off)
        equal(code, 0, err)
    for words in (["--http", f"http://{http_at}"], ["--http", http_at, "--tls=false"]):
        contains(quorate("status", *words)[2], "requires TLS")
    backup = new_directory() / "backup"
    succeeds("backup", backup, "--keyspace", "default")
    restore = ["restore", backup, "--host", f"rediss://{resp_at}", "--http"]
    contains(quorate(*restore, http_at, QUORATE_URL="", **off)[2], "into a new cluster")
    contains(quorate(*restore, f"http://{http_at}")[2], "use TLS or none")


@case("the nodes of quorate dev do not take the TLS files of a client from the environment")
def dev_ignores_client_files():
    plain = Dev(1)
    cert, key = other.pair("client")
    plain.process = Process([QUORATE, "dev", "--nodes", 1, "--dir", plain.directory / "data",
                             "--base-port", plain.base, "--", "--shards", 1],
                            plain.directory, "dev",
                            env={"QUORATE_TLS_CA": str(other.ca), "QUORATE_TLS_CERT": str(cert),
                                 "QUORATE_TLS_KEY": str(key)})
    plain.wait_ready()
    equal(http_get(plain.http(1), "/livez")[0], 200)
    plain.process.stop()


@case("a subcommand says why it has no TLS connection")
def subcommand_errors():
    resp_port, http_port = cluster().resp(1), dev.http(1)
    for words, cause in (
            (["get", "k", "--port", resp_port], "requires TLS"),
            (["status", "--http", f"127.0.0.1:{http_port}"], "requires TLS"),
            (["get", "k", "--url", f"redis://127.0.0.1:{resp_port}"], "not redis://"),
            (["get", "k", "--port", resp_port, "--tls-ca", other.ca], "certificate"),
            (["status", "--url", f"https://127.0.0.1:{http_port}", "--tls-ca", other.ca],
             "certificate"),
            (["get", "k", "--port", resp_port, "--tls-ca", other.directory / "none"],
             "No such file"),
            (["get", "k", "--port", resp_port, "--tls-cert", other.pair("client")[0]], "its key")):
        code, _, err = run([QUORATE, *words])
        expect(code != 0, words)
        contains(err, cause, str(words))


@case("libquorate works over TLS, and sends nothing when its files are bad")
def library():
    loaded = lib.load(lib.install())
    address = f"127.0.0.1:{cluster().resp(1)}"
    large = random.randbytes(1_500_000)
    with lib.Handle(loaded, address) as db:
        equal(loaded.quorate_set_tls(db.db, bytes(CA), None, None), lib.OK)
        for number in range(20):
            equal(db.set(f"lib{number}", number), lib.OK, db.error())
        equal(loaded.quorate_set_tls(db.db, bytes(CA), None, None), lib.OK, "a reload")
        equal(db.set("lib", large), lib.OK)
        expect(db.get("lib") == (lib.OK, large), "the large value")
    with lib.Handle(loaded, address, timeout_ms=500) as db:
        equal(loaded.quorate_set_tls(db.db, bytes(other.ca), None, None), lib.OK)

        def names_certificate():
            equal(db.set("lib", "x"), lib.UNAVAILABLE)
            return "certificate" in db.error()
        # On a busy machine a request can time out before its handshake has ended.
        wait_until(names_certificate, 30, "the error names the certificate")
    with socket.create_server(("127.0.0.1", 0)) as server, \
            lib.Handle(loaded, f"127.0.0.1:{server.getsockname()[1]}", timeout_ms=100) as db:
        equal(loaded.quorate_set_tls(db.db, bytes(other.directory / "none"), None, None),
              lib.MISUSE)
        contains(db.error(), "No such file")
        equal(db.set("lib", "secret"), lib.UNAVAILABLE)
        server.setblocking(False)
        try:
            server.accept()
            raise AssertionError("it has connected without TLS")
        except BlockingIOError:
            pass


@case("a static program needs OpenSSL only if it calls quorate_set_tls")
def static_linking():
    prefix = lib.install()
    source = prefix / "program.c"
    for call, libraries in (("0", []), ("quorate_set_tls(db, 0, 0, 0)", ["-lssl", "-lcrypto"])):
        source.write_text('#include <quorate/quorate.h>\nint main(void) { struct quorate *db;\n'
                          f'return quorate_open("127.0.0.1:1", &db) || {call}; }}\n')
        must(need("cc"), source, "-I", prefix / "include", prefix / "lib" / "libquorate.a",
             *libraries, "-o", prefix / "program")
        must(prefix / "program")


@case("values around the size of a record, and large ones, pass through every node")
def large_values():
    for node, size in enumerate((16383, 16384, 16385, 65536, 131073, 2_000_000)):
        value = random.randbytes(size)
        with client(node % 4 + 1) as writer, client((node + 1) % 4 + 1) as reader:
            writer.ok("SET", f"large{size}", value)
            expect(reader.ok("GET", f"large{size}") == value, f"{size} bytes")


@case("a slow reader gets every reply, and holds nobody else up")
def slow_reader():
    value = random.randbytes(300_000)
    with client() as slow, client() as quick:
        quick.ok("SET", "slow", value)
        slow.send(encode("GET", "slow") * 60)
        for number in range(60):
            equal(quick.ok("PING"), "PONG")
            expect(slow.read() == value, f"reply {number}")


@case("a client that writes its whole pipeline before it reads is served")
def long_pipeline():
    value = random.randbytes(50_000)
    with client() as connection:
        connection.send(encode("ECHO", value) * 400)
        expect(all(connection.read() == value for _ in range(400)), "the replies")


def by_hand(port):
    """A TLS connection whose ciphertext the test moves: (socket, TLS, incoming, outgoing)."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context(CA).wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    plain = socket.create_connection(("127.0.0.1", port), 10)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    while True:
        try:
            tls.do_handshake()
            return plain, tls, incoming, outgoing
        except ssl.SSLWantReadError:
            plain.sendall(outgoing.read())
            incoming.write(plain.recv(65536))


def read_to_end(plain, tls, incoming):
    for chunk in iter(lambda: plain.recv(65536), b""):
        incoming.write(chunk)
    received = b""
    try:
        for chunk in iter(tls.read, b""):
            received += chunk
    except ssl.SSLError:
        pass
    return received


@case("records may be cut anywhere, and commands sent before the end are answered")
def fragments():
    for piece_max in (1, 7, 100_000):
        plain, tls, incoming, outgoing = by_hand(cluster().resp(1))
        with plain:
            for number in range(3):
                tls.write(encode("ECHO", number))
            try:
                tls.unwrap()
            except ssl.SSLWantReadError:
                pass
            while outgoing.pending:
                plain.sendall(outgoing.read(random.randint(piece_max // 2 + 1, piece_max)))
            equal(read_to_end(plain, tls, incoming), b"$1\r\n0\r\n$1\r\n1\r\n$1\r\n2\r\n")


@case("a damaged record ends its connection, and is not carried out")
def damaged_record():
    plain, tls, incoming, outgoing = by_hand(cluster().resp(1))
    with plain:
        tls.write(encode("SET", "damaged", "1"))
        data = bytearray(outgoing.read())
        data[-1] ^= 1
        plain.sendall(data)
        equal(read_to_end(plain, tls, incoming), b"")
    with client() as connection:
        equal(connection.ok("GET", "damaged"), None)


@case("import reads a rediss:// source that wants a client certificate")
def import_source():
    port = free_base_port(1)
    cert, key = other.pair("node")
    directory = new_directory()
    source = Process([need("redis-server"), "--port", 0, "--tls-port", port, "--bind", "127.0.0.1",
                      "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file",
                      other.ca, "--save", "", "--dir", directory], directory)
    settings = context(other.ca, other.pair("client"))
    with wait_until(lambda: TlsResp(port, settings), 10, "redis-server") as connection:
        connection.ok("SET", "imported", "yes")
    words = ["import", "redis", f"rediss://127.0.0.1:{port}", "--skip"]
    contains(quorate(*words)[2], "certificate")
    succeeds(*words, "--source-tls-ca", other.ca, "--source-tls-cert", other.pair("client")[0],
             "--source-tls-key", other.pair("client")[1])
    source.stop()
    equal(succeeds("get", "imported").strip(), "yes")


@case("with tls-client-auth only clients with a certificate are served, by each cell")
def client_certificates():
    settings = context(other.ca, other.pair("client"))
    options = [*other.flags(), "--tls-client-auth", "--cells", 2, "--shards", 2]
    with TlsServe(1, settings, options) as one:
        one.start_all()
        for number in range(4):  # The cells take connections in turn.
            with one.client() as connection:
                connection.ok("SET", f"cell{number}", number)
        for port in (one.resp(1), one.resp(1), one.http(1)):
            try:
                with TlsResp(port, context(other.ca)) as connection:
                    connection.command("PING")
                raise AssertionError("served without a certificate")
            except ssl.SSLError as error:
                contains(str(error), "certificate required")
        for words in (["get", "cell1", "--port", one.resp(1)],
                      ["status", "--http", f"127.0.0.1:{one.http(1)}"]):
            must(QUORATE, *words, *other.flags("client"))
            contains(run([QUORATE, *words, "--tls-ca", other.ca])[2], "certificate", words[0])
        replace(other.ca, other.ca)
        wait_until(lambda: one.log(1).count("event=tls_reloaded") == 2, 10, "both cells reload")


def check_config(*flags):
    code, _, err = run([QUORATE, "serve", "--check-config", "--data-dir", new_directory(), *flags])
    return code, err


@case("TLS and a password need no --insecure, and one of them is not enough")
def exposure():
    password = new_directory() / "password"
    password.write_text("long and random\n")
    public = ["--listen", "0.0.0.0:7480", "--http", "0.0.0.0:7481", "--peer", "0.0.0.0:7482",
              "--advertise", "node:7482"]
    secret = ["--admin-password-file", password]
    equal(check_config(*public, *other.flags(), *secret), (0, ""))
    equal(check_config(*public[4:], *other.flags()), (0, ""), "only the peer port is open")
    for flags, missing in ((secret, "--tls-cert"), (other.flags(), "--admin-password-file"),
                           ([*other.flags(), *secret, "--skip-auth"], "--skip-auth"),
                           ([*other.flags(), *secret, "--tls-mode", "optional"], "--tls-mode")):
        code, err = check_config(*public, *flags)
        equal(code, 2, err)
        contains(err, missing)


@case("files that cannot work are refused at the start, with the cause")
def bad_files():
    cert, key = other.pair("node")
    made = other.directory
    (made / "cut").write_bytes(cert.read_bytes()[:300])
    must(need("openssl"), "x509", "-in", cert, "-outform", "der", "-out", made / "der")
    must("openssl", "pkey", "-in", key, "-aes128", "-passout", "pass:x", "-out", made / "locked")
    for files, cause in (
            ((made / "none", key), "No such file"), ((made, key), "not a regular file"),
            ((made / "cut", key), "cut off"), ((made / "der", key), "PEM"),
            ((key, cert), "no certificate"), ((cert, cert), "no private key"),
            ((cert, made / "locked"), "encrypted"),
            ((cert, other.pair("client")[1]), "is not the key"),
            (other.pair("client"), "not a node certificate"),
            (other.openssl("any", "subjectAltName=IP:127.0.0.1"), "not a node certificate"),
            (other.openssl("far", NODE.replace("127.", "10.")), "does not name 127.0.0.1"),
            (other.openssl("weak", NODE, key="rsa:1024"), "too small"),
            (other.openssl("own", NODE, issuer=None), "not valid under")):
        code, err = check_config("--tls-ca", other.ca, "--tls-cert", files[0], "--tls-key",
                                 files[1])
        equal(code, 2, err)
        contains(err, cause)
    for flags, cause in ((other.flags()[2:], "tls-ca is missing"),
                         (["--tls-client-auth"], "tls-cert is missing"),
                         ([*other.flags(), "--tls-peer-names", "db1"], "tls-peer-names"),
                         ([*other.flags(), "--profile", "ring", "9000"], "profile")):
        contains(check_config(*flags)[1], cause)


@case("certificates from elsewhere work: RSA, a chain, one file with CRLF, a bundle of CAs")
def foreign_certificates():
    root, _ = other.openssl("root", INTERMEDIATE, issuer=None)
    middle, _ = other.openssl("middle", INTERMEDIATE, issuer="root", days=10)
    leaf, key = other.openssl("leaf", NODE, issuer="middle", key="rsa:2048")
    both, bundle = other.directory / "both.pem", other.directory / "bundle.pem"
    replace(both, key, middle, leaf)
    both.write_bytes(b"\xef\xbb\xbf" + both.read_bytes().replace(b"\n", b"\r\n"))
    replace(bundle, other.ca, root, other.ca)
    with TlsServe(2, context(root), ["--tls-cert", both, "--tls-key", both, "--shards", 1]) as two:
        two.start(1, tls_ca=bundle)
        two.start(2, tls_ca=middle)
        two.wait_ready()
        with two.client() as connection:
            connection.ok("SET", "k", "v")
        node, ca = (two.metric(1, f'quorate_tls_expiry_timestamp_seconds{{certificate="{kind}"}}')
                    for kind in ("node", "ca"))
        equal(round((node - ca) / 86400), 20, "the intermediate CA expires first")
        code, out, _ = run([QUORATE, "doctor", "--url", f"https://127.0.0.1:{two.http(1)}",
                            "--tls-ca", root])
        equal(code, 1, out)
        contains(out, "its CA expires in 9 days")


@case("quorate cert keeps keys private, replaces nothing unasked, and refuses bad names")
def cert_command():
    made = new_directory() / "a" / "certs"

    def cert(*words):
        return run([QUORATE, "cert", *words, "--dir", made])
    contains(cert("node", "db1")[2], "quorate cert ca")
    equal(cert("ca", "--days", 10)[0], 0)
    shown = json.loads(cert("node", "db1", "db1.example.,[fd00::1]", "*.db.example", "localhost",
                            "-o", "json")[1])[0]
    equal((shown["kind"], shown["hosts"]),
          ("node", ["db1", "db1.example", "fd00::1", "*.db.example", "localhost", "127.0.0.1",
                    "::1"]))
    ca = json.loads(must(QUORATE, "cert", "show", made / "ca.crt", "-o", "json"))[0]
    equal((ca["kind"], ca["expires"]), ("ca", shown["expires"]))
    equal([path.stat().st_mode & 0o777 for path in (made, made / "ca.key", made / "db1.key")],
          [0o700, 0o600, 0o600])
    must(need("openssl"), "verify", "-x509_strict", "-CAfile", made / "ca.crt", made / "db1.crt")
    before = (made / "db1.key").read_bytes()
    for words, code, cause in ((["ca"], 1, "--force"), (["client", "db1"], 1, "--force"),
                               (["node", "ca", "--force"], 2, "CA's"),
                               (["node", "../up"], 2, "name"),
                               (["node", "db2", "db2:7482"], 2, "port"),
                               (["node", "db2", "10.0.0.256"], 2, "IP address")):
        result = cert(*words)
        equal(result[0], code, str(words))
        contains(result[2], cause)
    equal((made / "db1.key").read_bytes(), before)
    contains(cert("client", "db1", "--force")[1], "client")


if __name__ == "__main__":
    main()

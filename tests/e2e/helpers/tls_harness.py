"""Certificates, clients and clusters for the TLS tests and the TLS benchmark."""
import json
import os
import socket
import ssl

from harness import IO_LIMIT_S, QUORATE, Resp, Serve, equal, http_get, need, new_directory, run

NODE = "extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=IP:127.0.0.1"
INTERMEDIATE = "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign"


def must(*command):
    code, out, err = run(command)
    equal(code, 0, f"{command}: {err}")
    return out


def replace(path, *sources):
    """Gives a file the contents of the sources, in one step."""
    temporary = path.with_suffix(".new")
    temporary.write_bytes(b"".join(source.read_bytes() for source in sources))
    temporary.chmod(0o600)
    os.replace(temporary, path)


class Authority:
    """A directory of `quorate cert`, with the certificates `node` and `client`."""

    def __init__(self):
        self.directory = new_directory()
        self.ca = self.directory / "ca.crt"
        self.cert("ca")
        self.cert("node", "node")
        self.cert("client", "client")

    def cert(self, *words):
        return must(QUORATE, "cert", *words, "--dir", self.directory)

    def pair(self, name):
        return self.directory / f"{name}.crt", self.directory / f"{name}.key"

    def flags(self, name="node"):
        cert, key = self.pair(name)
        return ["--tls-ca", self.ca, "--tls-cert", cert, "--tls-key", key]

    def openssl(self, name, extensions, issuer="ca", days=30, key="ec", curve="P-256"):
        """A certificate from elsewhere; issuer=None makes it self-signed."""
        cert, private = self.pair(name)
        request, settings = self.directory / "request", self.directory / "extensions"
        settings.write_text(extensions + "\n")
        kind = ["ec", "-pkeyopt", f"ec_paramgen_curve:{curve}"] if key == "ec" else [key]
        must(need("openssl"), "req", "-newkey", *kind, "-nodes", "-keyout", private, "-subj",
             f"/CN={name}", "-out", request)
        signer = ["-signkey", private] if issuer is None else [
            "-CA", self.pair(issuer)[0], "-CAkey", self.pair(issuer)[1]]
        must("openssl", "x509", "-req", "-in", request, *signer, "-days", days, "-extfile",
             settings, "-out", cert)
        return cert, private


def context(ca, pair=None):
    made = ssl.create_default_context(cafile=str(ca))
    made.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if pair is not None:
        made.load_cert_chain(*pair)
    return made


def connect(port, settings):
    plain = socket.create_connection(("127.0.0.1", port), IO_LIMIT_S)
    return settings.wrap_socket(plain, server_hostname="127.0.0.1")


class TlsResp(Resp):
    def __init__(self, port, settings):
        self.socket = connect(port, settings)
        self.file = self.socket.makefile("rb")


class TlsServe(Serve):
    """Nodes whose pages are asked for over TLS, with `settings`."""

    def __init__(self, nodes, settings, options=()):
        super().__init__(nodes, options)
        self.settings = settings

    def get(self, node, path):
        status, _, body = http_get(self.http(node), path, tls=self.settings)
        return status, body.decode()

    def is_ready(self, node):
        return self.get(node, "/readyz")[0] == 200

    def status(self, node):
        return json.loads(self.get(node, "/status")[1])

    def metric(self, node, name):
        lines = self.get(node, "/metrics")[1].splitlines()
        return float(next(line for line in lines if line.startswith(name + " ")).split()[-1])

    def client(self, node=1):
        return TlsResp(self.resp(node), self.settings)

    def log(self, node):
        return self.processes[node].stderr()

"""Three nodes with the listeners for applications, optionally with TLS and users."""
import harness
from harness import QUORATE, Resp, Serve, equal, run, wait_until
from helpers import tls_harness

PASSWORD = "a-long-test-password"


class ApplicationCluster(tls_harness.TlsServe):
    def __init__(self, mode, options=(), is_secure=False):
        super().__init__(3, None, options)
        self.mode = mode
        self.login = {}  # For libraries.
        if is_secure:
            authority = tls_harness.Authority()
            secret = self.directory / "password"
            secret.write_text(PASSWORD)
            secret.chmod(0o600)
            self.options += [*authority.flags(), "--admin-password-file", secret]
            self.settings = tls_harness.context(authority.ca)
            self.login = {"ca": str(authority.ca), "username": "shop", "password": PASSWORD}

    def __enter__(self):
        self.start_all()
        if self.settings:
            self.until_done("ACL", "SETUSER", "shop", "on", f">{PASSWORD}", "~*", "&*", "+@all",
                            "-@admin")
            for node in self.all_nodes():
                self.until_done("AUTH", "shop", PASSWORD, node=node)
        return self

    def port(self, node):
        return self.standalone(node) if self.mode == "standalone" else self.redis_cluster(node)

    def command(self, node, **changes):
        listener = f"name=apps,listen=127.0.0.1:{self.port(node)},mode={self.mode},hello=redis"
        return super().command(node, **{"listener": listener, **changes})

    def is_ready(self, node):
        return super().is_ready(node) if self.settings else Serve.is_ready(self, node)

    def connect(self, port):
        """A connection of the administrator."""
        connection = tls_harness.TlsResp(port, self.settings) if self.settings else Resp(port)
        connection.socket.settimeout(60)
        if self.settings:
            connection.command("AUTH", "admin", PASSWORD)
        return connection

    def until_done(self, *words, node=1):
        """Repeats a command at the default listener until its reply is no error."""
        def attempt():
            with self.connect(self.resp(node)) as connection:
                reply = connection.command(*words)
            if isinstance(reply, harness.Error):
                raise ValueError(reply)
            return [reply]
        return wait_until(attempt, 60, words[0])[0]

    def cli(self, *words):
        scheme = f"https://admin:{PASSWORD}@" if self.settings else "http://"
        trust = {"QUORATE_TLS_CA": self.login["ca"]} if self.settings else {}
        code, out, err = run([QUORATE, *words], limit_s=180,
                             env={"QUORATE_URL": f"{scheme}127.0.0.1:{self.http(1)}", **trust})
        equal(code, 0, out + err)
        return out

#!/usr/bin/python3
# takes: 10 s
"""A restore that could not give the backup's state refuses before it changes anything."""
import contextlib
import http.server
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, http_get, main, new_directory, resp,
                     run, settled)
from helpers import released


def take_backup():
    directory = new_directory() / "backup"
    with Serve(1, ["--shards", 1]) as source:
        source.start_all()
        settled(source.resp(1), "HSET", "hash", *[word for n in range(20) for word in (n, "v")])
        code, _, errors = run([QUORATE, "backup", directory, "--no-users",
                               "--http", f"127.0.0.1:{source.http(1)}"])
        equal(code, 0, errors)
    return directory


def expect_refusal(program, backup, target, http_port, reason):
    code, _, errors = run([program, "restore", backup, "--http", f"127.0.0.1:{http_port}",
                           "--port", target.resp(1)])
    contains(errors, reason)
    equal(code, 1)
    equal(resp(target.resp(1), "DBSIZE"), 0, "the keyspace is open and empty")
    code, listing, errors = run([QUORATE, "keyspace", "list",
                                 "--http", f"127.0.0.1:{target.http(1)}"])
    equal((code, "restoring" in listing), (0, False), listing + errors)


@contextlib.contextmanager
def proxy_without_metrics(port):
    class Handler(http.server.BaseHTTPRequestHandler):
        def relay(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, _, answer = (404, {}, b"") if self.path == "/metrics" else http_get(
                port, self.path, self.command, {"Content-Type": "application/json"}, body or None)
            self.send_response(status)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = relay

        def log_message(self, *ignored):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@case("without the cluster's time")
def unknown_time():
    backup = take_backup()
    with Serve(1, ["--shards", 1]) as target, proxy_without_metrics(target.http(1)) as port:
        target.start_all()
        settled(target.resp(1), "ACL", "SETUSER", "default", "-time")
        expect_refusal(QUORATE, backup, target, port, "neither /metrics nor TIME")


@case("into a cluster that is not finalized, with this release's tool and the previous one's",
      long_only=True)
def earlier_version():
    backup = take_backup()
    with released.Mixed(1, ["--shards", 1]) as target:
        target.start_all_released()
        expect_refusal(QUORATE, backup, target, target.http(1), "upgrade finalize")
        expect_refusal(released.program(), backup, target, target.http(1), "a later version")


main()

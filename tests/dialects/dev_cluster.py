"""A cluster of `quorate dev --profile`. Needs tests/e2e on the path."""
import json
import re

from harness import QUORATE, Process, equal, expect, http_get, new_directory, run, wait_until

FIRST_PORTS = {"raft-keys": 8080, "ring": 9000, "partitioned": 8081, "sharded": 8091,
               "replicas": 5000}


class Cluster:
    """A running `quorate dev` with the default --dir, below a directory of the test."""

    def __init__(self, *flags, directory=None, env=None):
        self.directory = directory or new_directory()
        self.process = Process([QUORATE, "dev", *flags], self.directory, "dev", env=env,
                               cwd=self.directory)

    def __enter__(self):
        wait_until(lambda: "Ctrl-C" in self.process.stdout() or not self.process.is_running(), 60,
                   "the cluster is ready")
        expect(self.process.is_running(), self.process.stderr())
        self.banner = self.process.stdout()
        self.console = int(re.search(r"console: \w+://127.0.0.1:(\d+)", self.banner).group(1))
        self.hints = re.findall(r"^  (.*)", self.banner, re.M)
        return self

    def __exit__(self, *_):
        self.process.stop()

    def dev(self, *words, code=0, env=None):
        got, out, err = run([QUORATE, "dev", *words], cwd=self.directory, env=env)
        equal(got, code, f"{words}: {out} {err}")
        return out + err

    def lab(self, path, method="POST"):
        access = json.loads(http_get(self.console, "/v1/cluster/lab")[2])
        status, _, body = http_get(int(access["url"].rpartition(":")[2]), f"/v1/lab{path}", method,
                                   {"Authorization": f"Bearer {access['token']}"})
        equal(status, 200, body)
        return json.loads(body)

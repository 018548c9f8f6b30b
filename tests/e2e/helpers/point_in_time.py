"""An archiver beside a cluster, and restores from its archive."""
import datetime
import json

from harness import QUORATE, Resp, equal, new_directory, run, wait_until
from helpers.archiver import Archiver, now_ms, url_of

LIMIT_S = 180


def zoned_text(ms):
    zone = datetime.timezone(datetime.timedelta(hours=-3, minutes=-30))
    return datetime.datetime.fromtimestamp(ms / 1000, zone).isoformat(timespec="milliseconds")


def at_node(cluster):
    return ["--http", f"127.0.0.1:{cluster.http(1)}"]


def quorate(*words, code=0, env=None):
    """Its stdout and stderr."""
    got, out, err = run([QUORATE, *words], LIMIT_S, env=env)
    equal(got, code, f"{words}: {out}{err}")
    return out, err


def select(cluster, number):
    client = Resp(cluster.resp(1), LIMIT_S)
    wait_until(lambda: client.command("SELECT", number) == "OK", LIMIT_S, "SELECT")
    return client


class Archive(Archiver):
    def __init__(self, cluster, destination=None, env=None):
        self.scratch = new_directory()
        super().__init__({**url_of(cluster), "TMPDIR": str(self.scratch), **(env or {})},
                         destination=destination)

    def restore_to(self, cluster, ms, *flags, code=0):
        """The report and the warnings. Without `ms` it restores the latest state."""
        at = ["--at", zoned_text(ms)] if ms is not None else []
        out, err = quorate("restore", self.destination, *at, *at_node(cluster), "-o", "json",
                           *flags, code=code, env=self.env)
        equal(list(self.scratch.iterdir()), [], "scratch files")
        return json.loads(out) if code == 0 else None, err

    def copy(self, cluster, ms, keyspace="default", flags=()):
        """A client of a new keyspace that holds `keyspace` as it was then, and the warnings."""
        report, err = self.restore_to(cluster, ms, "--keyspace", keyspace, "--as",
                                      f"copy{now_ms()}", "--shards", 1, "--rf", 1, *flags)
        return select(cluster, report["number"]), err

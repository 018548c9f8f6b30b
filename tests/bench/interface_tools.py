"""For interfaces.py: the tools that move data. A turn is one run of a tool over all keys.

Its CPU time is that of the tool and of the servers that it uses, until the target has flushed.
`--follow` has benchmarks of its own: archive.py and follow.py.
"""
import shutil

from harness import QUORATE
from interface_rows import ANY_LEADER, RAFT, VALKEYS
from report import loads
from report.systems import SETTLE_LIMIT_S, Quorate, Redis
from report.turns import REDIS, Entry, counted_load


class Source(Quorate):
    """Has only the generator's strings, so that a tool moves exactly `keys` keys."""

    def __init__(self, *data):
        super().__init__(3, *data, options=ANY_LEADER)

    def prepare(self):
        self.fill()
        self.finish_work()


class ValkeySource(Redis):
    def __init__(self, *data):
        super().__init__(1, *data)

    def prepare(self):
        self.fill()


def tool(cluster, *words):
    """Runs it on that cluster, and returns its CPU time."""
    url = f"http://127.0.0.1:{cluster.http(cluster.leader())}"
    return loads.output_and_cpu([QUORATE, *words, "--url", url], SETTLE_LIMIT_S)[1]


def with_cpu_of(server, *arguments):
    """As `tool`, plus the CPU time of one more system."""
    before = server.cpu_seconds()
    return tool(*arguments) + server.cpu_seconds() - before


def copying(action, target_kind=None, before=None):
    """The turn of an entry whose system is the source. action(source, target) returns the CPU time
    of all but the target, which is new or else the source. before(source) is not measured."""
    def turn(source, _options):
        def load(target, _ports, _seconds):
            cpu_s = action(source, target)
            if target is not source:
                target.finish_work()
            return {"all_operations": source.keys, "client_cpu_s": cpu_s}

        if before:
            before(source)
        if target_kind is None:
            return counted_load(source, load, "leader", 0, is_sustained=False)
        with target_kind(source.keys, source.value_size) as target:
            return counted_load(target, load, "leader", 0, is_sustained=False)
    return turn


def save(source, _target=None):
    with source.client(1) as client:
        client.ok("SAVE")
    return 0


def fill(_source, target):
    return target.fill()["client_cpu_s"]


def remove_backup(source):
    shutil.rmtree(source.directory / "backup", ignore_errors=True)


def backup(source, _target=None):
    return tool(source, "backup", source.directory / "backup")


def ensure_backup(source):
    if not (source.directory / "backup").exists():
        backup(source)


def restore(source, target):
    return tool(target, "restore", source.directory / "backup")


def export_rdb(source, _target):
    return tool(source, "export", "rdb", source.directory / "dump.rdb", "--replace")


def export_redis(source, target):
    return with_cpu_of(source, source, "export", "redis", f"127.0.0.1:{target.resp(1)}")


def import_rdb(source, target):
    return tool(target, "import", "rdb", source.data_directory(1) / "dump.rdb")


def import_redis(source, target):
    return with_cpu_of(source, target, "import", "redis", f"127.0.0.1:{source.resp(1)}")


def rows(shape):
    def row(title, *entries):
        return shape.row(f"{title}, with the tool's CPU time", list(entries), "cpu with client")

    def ours(words, kind, turn):
        return Entry(words.replace(" ", "-"), f"`{words}`", kind, turn)

    if shape.name == "few":  # That would time the start of a process.
        return {}
    return {
        "to-file": row("all keys into a file",
                       Entry("valkey", "Valkey's SAVE", ValkeySource, copying(save)),
                       ours("backup", Source, copying(backup, before=remove_backup)),
                       ours("export rdb", Source, copying(export_rdb))),
        "to-cluster": row("all keys into three empty nodes",
                          Entry("valkeys", "pipelined SETs into three Valkeys", ValkeySource,
                                copying(fill, VALKEYS)),
                          ours("restore", Source, copying(restore, RAFT, ensure_backup)),
                          ours("import rdb", ValkeySource, copying(import_rdb, RAFT, save)),
                          ours("import redis", ValkeySource, copying(import_redis, RAFT))),
        "to-valkey": row("all keys into an empty Valkey",
                         Entry("valkey", "pipelined SETs", ValkeySource, copying(fill, REDIS)),
                         ours("export redis", Source, copying(export_redis, REDIS)))}

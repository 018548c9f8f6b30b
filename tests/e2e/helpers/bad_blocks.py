"""A shard in several table files on several levels, of which one block can be made bad.

Below the shard's rows lie older values of its keys, and keys that a range deletion hides. So a read
that leaves out a file or a level returns too few keys, too many, or wrong values.
"""
import collections
import contextlib
import json
import random
import shutil

from harness import QUORATE, Resp, Serve, equal, expect, http_get, run, wait_until
from helpers.preload_library import preload
from helpers.rocks_files import Database, is_key_row

LIMIT_S = 120
KEY_COUNT = 120
VALUE_SIZE = 20_000
BOTTOM_FILE_SIZE = 50 * VALUE_SIZE
OPTIONS = ["--shards", 1, "--table-memory", "1M", "--heal-damage=false", "--election-min-ms", 300,
           "--election-max-ms", 400, "--request-timeout-ms", 60000, "--preload=false"]

# `is_live`: the block holds a key's current value, so every whole scan reads it.
Block = collections.namedtuple("Block", "level file name place offset is_live")


class Sample:
    """Two nodes, and keyspace k with one shard. The files of `holder` have the bad block."""

    def __init__(self, engine, replica_count, is_flat=False):
        self.nodes = Serve(2, OPTIONS)
        self.switch, self.hit = self.nodes.directory / "fault", self.nodes.directory / "hit"
        self.env = {"LD_PRELOAD": preload("bad_block"), "BAD_BLOCK_FILE": str(self.switch),
                    "BAD_BLOCK_HIT": str(self.hit)}
        self.values = {b"k%d" % n: random.randbytes(VALUE_SIZE) for n in range(KEY_COUNT)}
        self.old_values = {key: random.randbytes(VALUE_SIZE) for key in self.values}
        self.checksum_every_ms = 0
        self.level = "local" if engine == "raft" else "one"
        self.holder = 1
        self.start()
        self.must("keyspace", "create", "k", "--number", 1, "--engine", engine, "--shards", 1,
                  "--rf", replica_count)
        (shard,) = self.shards()
        self.group, self.holder = shard["id"], shard["replicas"][0]
        with self.client(self.holder) as client:
            for key, value in self.values.items():
                wait_until(lambda k=key, v=value: client.command("SET", k, v) == "OK", LIMIT_S, key)
        self.expect_whole_replicas()
        self.backup = self.nodes.directory / "whole"
        self.must("backup", self.backup, "--keyspace", "k")
        for process in self.nodes.processes.values():
            equal(process.stop(limit_s=LIMIT_S), 0)
        self.blocks = list(self.find_blocks(self.spread_over_levels(is_flat)))
        for node in self.nodes.all_nodes():
            self.nodes.data_directory(node).rename(self.nodes.directory / f"saved{node}")

    # --- The files ---

    def spread_over_levels(self, is_flat):
        """With `is_flat`, all upper files are in level 0, so the next compaction reads them all."""
        directory = self.nodes.data_directory(self.holder)
        with Database(directory, f"target_file_size_base={BOTTOM_FILE_SIZE};"
                      "level_compaction_dynamic_level_bytes=true") as db:
            rows = db.rows()
            names = [name for name in rows if is_key_row(name, self.group)]
            equal(len(names), KEY_COUNT)
            # Only the first of the last level's two boundaries is under a range deletion.
            upper = [names[5:25], names[35:55], names[15:30]]
            for name in names:
                key = name[13:]
                old = rows[name].replace(self.values[key], self.old_values[key])
                is_covered = any(name in part for part in upper)
                db.put(name, old if is_covered else rows[name])
                if is_covered and name[-1] % 4 == 0:
                    db.put(name + b"-deleted", old)
            db.compact()
        settings = f"level_compaction_dynamic_level_bytes={str(is_flat).lower()}"
        with Database(directory, settings) as db:
            for part in upper:
                # The last file overlaps the first, which therefore has old values there.
                db.ingest({name: rows[name].replace(self.values[name[13:]],
                                                    self.old_values[name[13:]])
                           if part is upper[0] and name in upper[2] else rows[name]
                           for name in part}, (part[0], part[-1] + b"\xff"))
            levels = db.levels()
        expect(len(levels) == (2 if is_flat else 3) and len(levels[6]) >= 3, levels)
        return levels

    def find_blocks(self, levels):
        for level, names in levels.items():
            for number, name in enumerate(names):
                data = (self.nodes.data_directory(self.holder) / "db" / name).read_bytes()
                found = sorted((data.find(value), values is self.values)
                               for values in (self.values, self.old_values)
                               for value in values.values() if value in data)
                places = {"first": 0, "middle": len(found) // 2, "last": -1} if found else {}
                for place, index in places.items():
                    yield Block(level, number, name, place, *found[index])

    def reset(self):
        """Leaves the nodes stopped, with the data of the sample."""
        self.stop()
        self.end_fault()
        self.hit.unlink(missing_ok=True)
        for node in self.nodes.all_nodes():
            shutil.rmtree(self.nodes.data_directory(node), ignore_errors=True)
            shutil.copytree(self.nodes.directory / f"saved{node}", self.nodes.data_directory(node))

    def path_of(self, block):
        return self.nodes.data_directory(self.holder) / "db" / block.name

    def begin_fault(self, kind, block):
        """A file that a compaction has replaced already gets no fault."""
        with contextlib.suppress(FileNotFoundError):
            new = self.switch.with_suffix(".new")
            new.write_text(f"{kind[0]} {self.path_of(block).stat().st_ino} {block.offset}")
            new.rename(self.switch)

    def end_fault(self):
        self.switch.unlink(missing_ok=True)

    # --- The nodes ---

    def start_node(self, node):
        self.nodes.start(node, env=self.env if node == self.holder else None,
                         checksum_every_ms=self.checksum_every_ms)

    def start(self):
        for node in self.nodes.all_nodes():
            self.start_node(node)
        self.nodes.wait_ready()

    def stop(self):
        for process in self.nodes.processes.values():
            process.kill()

    def has_stopped(self):
        return not self.nodes.processes[self.holder].is_running()

    def restart_if_stopped(self):
        """A node may stop for damage, and for nothing else."""
        if self.has_stopped():
            equal(self.nodes.processes[self.holder].wait(), 1, "the exit code")
            (self.nodes.data_directory(self.holder) / "DAMAGED").unlink(missing_ok=True)
            self.start_node(self.holder)

    def tool(self, *words):
        return [QUORATE, *words, "--http", f"127.0.0.1:{self.nodes.http(self.holder)}"]

    def must(self, *words):
        code, out, err = run(self.tool(*words), LIMIT_S)
        equal(code, 0, err)
        return out

    def cluster(self):
        return json.loads(http_get(self.nodes.http(self.holder), "/v1/cluster")[2])

    def shards(self):
        return [shard for shard in self.cluster()["shards"] if shard["keyspace"] == "k"]

    def metric(self, name, node=None):
        page = http_get(self.nodes.http(node or self.holder), "/metrics")[2].decode()
        return sum(float(line.split()[1]) for line in page.splitlines()
                   if line.startswith(f"quorate_{name} "))

    @contextlib.contextmanager
    def client(self, node):
        def is_settled():
            try:
                return client.command("SELECT", 1) == "OK"
            except (ConnectionError, EOFError):
                return True  # The node has stopped, so the caller's first command fails too.
        with Resp(self.nodes.resp(node), LIMIT_S) as client:
            wait_until(is_settled, LIMIT_S, "SELECT")
            yield client

    def wait_for(self, predicate, what):
        """Restarts the holder if it stops meanwhile, for damage that it had read before."""
        def attempt():
            self.restart_if_stopped()
            with contextlib.suppress(OSError, EOFError, KeyError):
                return predicate()
            return False
        wait_until(attempt, LIMIT_S, what)

    def expect_whole_replicas(self):
        def is_whole(node):
            with self.client(node) as client:
                return all(client.command("GET", key, "LEVEL", self.level) == value and
                           client.command("GET", key + b"-deleted", "LEVEL", self.level) is None
                           for key, value in self.values.items())
        for node in self.nodes.all_nodes():
            self.wait_for(lambda n=node: is_whole(n), f"node {node} returns every key")

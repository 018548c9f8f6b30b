#!/usr/bin/python3
# takes: 40 s
# time limit: 1200 s
"""Every job that reads a whole shard from RocksDB is whole or fails, whichever block is bad.

A block is unreadable, damaged, or cold: not cached, on a slow disk. The long run tries the first,
the last and a middle block of every file of the sample (bad_blocks.py). The short one tries the
first block of the last level's third file, where RocksDB 7.8 loses the error.
"""
import contextlib
import functools
import itertools
import json
import random
import shutil

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Process, case, equal, expect, http_get, main, note, run,
                     wait_until)
from helpers.bad_blocks import KEY_COUNT, LIMIT_S, Sample

KINDS = ("unreadable", "damaged")
FILLER_SIZE = 100_000


class Failed(Exception):
    """The job has reported an error."""


def ask(client, *words):
    reply = client.command(*words)
    if isinstance(reply, Error):
        raise Failed(reply)
    return reply


# --- Jobs that return their result ---


def scan(sample):
    keys, cursor = set(), None
    with sample.client(sample.holder) as client:
        while cursor != b"0":
            cursor, page = ask(client, "SCAN", cursor or 0, "COUNT", 1)
            keys.update(page)
    equal(keys ^ set(sample.values), set(), "keys that are missing or deleted")


def keys(sample):
    with sample.client(sample.holder) as client:
        equal(set(ask(client, "KEYS", "*")) ^ set(sample.values), set(), "missing or deleted")


def dbsize(sample):
    with sample.client(sample.holder) as client:
        equal(ask(client, "DBSIZE"), KEY_COUNT)


def sums_of(backup):
    (keyspace,) = json.loads((backup / "manifest.json").read_text())["backup"]["keyspaces"]
    return [(shard["keys"], shard["digest"]) for shard in keyspace["data"]]


def backup(sample, *flags):
    """The tool would wait for a node that has stopped."""
    path = sample.nodes.directory / "backup"
    shutil.rmtree(path, ignore_errors=True)
    tool = Process(sample.tool("backup", path, "--keyspace", "k", *flags), sample.nodes.directory)
    wait_until(lambda: not tool.is_running() or sample.has_stopped(), LIMIT_S, "the backup ends")
    if tool.is_running() or tool.wait() != 0:
        tool.kill()
        raise Failed(tool.stderr())
    equal(sums_of(path), sums_of(sample.backup), "keys and digest")


def incremental_backup(sample):
    backup(sample, "--since", sample.backup)


def backup_of_rows(sample):
    """As an archive takes it. Random values pass through LZ4 unchanged."""
    port = sample.nodes.http(sample.holder)

    def open_cut():
        status, _, body = http_get(port, f"/v1/cluster/shards/{sample.group}/cut", "POST",
                                   {"Content-Type": "application/json"}, '{"rows":true}')
        return status == 200 and json.loads(body)["cut"]
    cut, rows = wait_until(open_cut, LIMIT_S, "a cut"), b""
    for page in itertools.count():
        status, _, body = http_get(port, f"/v1/cluster/cuts/{cut}/rows?page={page}")
        if status == 409:  # The last page was the one before.
            break
        if status != 200:
            raise Failed(body)
        rows += body
    equal([key for key, value in sample.values.items() if value[100:200] not in rows], [])
    equal([key for key, value in sample.old_values.items() if value[100:200] in rows], [])


def run_foreground(sample, job, kind, block):
    sample.start()
    sample.begin_fault(kind, block)
    try:
        job(sample)
    except (Failed, OSError, EOFError):
        expect(kind != "cold" and sample.hit.exists(), "it has failed without a fault")


# --- Jobs in the background: each begins, and returns the condition of its end ---


def refill(sample):
    run(sample.tool("keyspace", "alter", "k", "--rf", 2), LIMIT_S)
    return lambda: len(sample.shards()[0]["replicas"]) == 2


def reshard(sample):
    run(sample.tool("reshard", "k", "--shards", 2, "--no-wait"), LIMIT_S)

    def has_ended():
        (keyspace,) = [each for each in sample.cluster()["keyspaces"] if each["name"] == "k"]
        return keyspace["shards"] == 2 and not keyspace["reshard"]
    return has_ended


def comparison(sample, counter):
    """Each round covers the whole shard, and begins only if the shard was written to."""
    def rounds():
        return sum(sample.metric(counter, node) for node in sample.nodes.all_nodes())

    def has_ended():
        for node, process in sample.nodes.processes.items():
            expect("event=replicas_disagree" not in process.stderr(), "the checksums differ")
            equal(sample.metric("copy_repairs_total", node) + sample.metric("copy_differing", node),
                  0, "keys that the scrub takes for wrong")
        with sample.client(sample.holder) as client:
            client.command("SET", "other", 1)
        return rounds_at_first() + 6 <= rounds()
    # The first count is taken in `has_ended`, whose callers expect that the holder may stop.
    rounds_at_first = functools.cache(rounds)
    return has_ended


def checksum(sample):
    return comparison(sample, "checksums_total")


def scrub(sample):
    return comparison(sample, "copy_comparisons_total")


def compaction(sample):
    """Flushes of these keys overlap all files of the sample."""
    upper = [block for block in sample.blocks if block.level == 0]

    def has_ended():
        with sample.client(sample.holder) as client:
            for number in range(20):
                client.command("SET", f"filler{number}", random.randbytes(FILLER_SIZE))
        return not any(sample.path_of(block).exists() for block in upper)
    return has_ended


def run_background(sample, job, kind, block):
    """The fault ends once it was met, and the job must then lead to whole replicas."""
    sample.checksum_every_ms = 50 if job in (checksum, scrub) else 0
    sample.start()
    sample.begin_fault(kind, block)
    has_ended = job(sample)

    def has_met_fault():
        with contextlib.suppress(OSError, EOFError):
            return sample.has_stopped() or (kind != "cold" and sample.hit.exists()) or has_ended()
    wait_until(has_met_fault, LIMIT_S, "the job ends or meets the fault")
    sample.end_fault()
    sample.wait_for(has_ended, "the job ends")
    sample.expect_whole_replicas()


# --- Offline ---


def run_recover(sample, _, kind, block):
    sample.begin_fault(kind, block)
    code, out, err = run([QUORATE, "recover", "plan", "-o", "json", "--data-dir",
                          sample.nodes.data_directory(sample.holder)], LIMIT_S, env=sample.env)
    if code != 0:
        expect(kind != "cold" and sample.hit.exists(), err)
        return
    (survivor,) = json.loads(out)["survivors"]
    (row,) = [row for row in survivor["groups"] if row["group"] == sample.group]
    if kind == "cold" or block.is_live:
        equal(row["fenced"], kind != "cold", "whether the replica is reported")


# --- The sweep ---


@functools.cache
def sample_of(*shape):
    return Sample(*shape)


def trials(sample, has_cold):
    """On a slow disk every block is cold, so one trial covers them all."""
    (boundary,) = [block for block in sample.blocks
                   if (block.level, block.file, block.place) == (6, 2, "first")]
    if LONG:
        return [("cold", boundary), *itertools.product(KINDS, sample.blocks)]
    return [("cold", boundary)] * has_cold + [(random.choice(KINDS), boundary)]


def sweep_case(what, job, runner, *shape):
    @case(f"{what} is whole or fails, whichever block is bad")
    def sweep():
        sample, hit_count = sample_of(*shape), 0
        chosen = trials(sample, job in (scan, keys))
        for kind, block in chosen:
            sample.reset()
            try:
                runner(sample, job, kind, block)
            except AssertionError as error:
                raise AssertionError(f"{kind} {block}: {error}") from error
            finally:
                sample.stop()
            hit_count += kind != "cold" and sample.hit.exists()
        note(f"{len(chosen)} trials; a bad block was read in {hit_count}")
        expect(hit_count > 0, "the job never read the bad block")


for engine, name in (("raft", "a Raft shard"), ("leaderless", "a leaderless shard")):
    sweep_case(f"SCAN of {name}", scan, run_foreground, engine, 1)
    sweep_case(f"KEYS of {name}", keys, run_foreground, engine, 1)
    sweep_case(f"a backup of {name}", backup, run_foreground, engine, 1)
    sweep_case(f"an incremental backup of {name}", incremental_backup, run_foreground, engine, 1)
    sweep_case(f"a reshard of {name}", reshard, run_background, engine, 1)
sweep_case("DBSIZE of a leaderless shard", dbsize, run_foreground, "leaderless", 1)
sweep_case("a backup of rows", backup_of_rows, run_foreground, "raft", 1)
sweep_case("a snapshot", refill, run_background, "raft", 1)
sweep_case("a state transfer", refill, run_background, "leaderless", 1)
sweep_case("the survey of quorate recover", None, run_recover, "raft", 1)
sweep_case("a round of checksums", checksum, run_background, "raft", 2)
sweep_case("a scrub", scrub, run_background, "leaderless", 2)
sweep_case("a compaction", compaction, run_background, "raft", 1, True)

main()

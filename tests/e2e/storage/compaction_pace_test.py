#!/usr/bin/python3
# takes: 15 s
"""Flushes and compactions leave the disk to the log, and RocksDB reports what steers them."""
import e2e_path  # noqa: F401
from harness import (LONG, Serve, case, contains, expect, limits_case, main, note, record_limit,
                     wait_until)
from helpers.preload_library import preload
from helpers.throttled_disk import disk_share, write_beside_compaction

QUEUED_MAX = 3 << 20


@case("on a slow disk a flush and a compaction queue few bytes, yield to the log, and end")
def slow_disk():
    with Serve(1, ["--shards", 1]) as node:
        outcome = write_beside_compaction(node, 32 if LONG else 3)
        note(f"{outcome.seconds:.1f} s; at most {outcome.queued_max} bytes were queued")
        record_limit("the longest INCR, seconds", max(outcome.waits_s), 0.5)
        expect(outcome.queued_max <= QUEUED_MAX, "the log waited behind too many bytes")
        expect(outcome.least_share < 1, "the disk allowance never fell")
        wait_until(lambda: disk_share(node) == 1, 60, "the allowance recovers")


@case("a node names the property or statistic that its RocksDB reports differently, and stops")
def changed_library():
    with Serve(1) as node:
        library = {"LD_PRELOAD": preload("changed_rocksdb")}
        for name in ("rocksdb.levelstats", "rocksdb.aggregated-table-properties",
                     "rocksdb.live-sst-files-size", "internal_delete_skipped_count"):
            process = node.start(1, {**library, "CHANGED_PROPERTY": name})
            expect(process.wait(60) > 0, process.stderr)
            contains(process.stderr(), f"does not report {name} as expected")
        node.start(1, library)
        node.wait_ready()


limits_case("a small write beside a compaction on a disk of 10 MB/s takes under 0.5 s")
main()

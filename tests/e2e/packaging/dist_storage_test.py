#!/usr/bin/python3
# time limit: 1800 s
# long only: it builds the program against Debian 13's libraries
# runs alone: it fetches the packages of the sysroot
"""The tests of disk faults, with the RocksDB 9 of the archive of `make dist`.

QUORATE_AMD64_ARCHIVE names an archive to test instead of building one.
"""
import os

import e2e_path  # noqa: F401
from harness import ROOT, SEED, case, contains, equal, main, run
from helpers.empty_root import with_rocksdb_9

LIMIT_S = 3000
SCRIPTS = ("chaos/power_cut", "chaos/fsync_fail", "chaos/full_disk", "e2e/storage/bad_blocks")


def script_case(name):
    @case(f"{name}_test.py passes with RocksDB 9")
    def script():
        settings = {"QUORATE_BIN": str(with_rocksdb_9()), "QUORATE_TEST_SEED": str(SEED),
                    "QUORATE_LONG": os.environ.get("QUORATE_LONG", "0")}
        code, out, err = run([ROOT / f"tests/{name}_test.py"], LIMIT_S, env=settings)
        equal(code, 0, f"{out[-8000:]} {err[-2000:]}")
        contains(out, "ok 1")
        equal([line for line in out.splitlines()
               if "# SKIP" in line and "only in the long run" not in line], [])


for each in SCRIPTS:
    script_case(each)

main()

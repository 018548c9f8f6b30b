#!/usr/bin/python3
# takes: 5 s
"""A starting node finds out whether its RocksDB library calls the hooks that it needs.

A copy of the library with a protected symbol calls its own function, as one that was linked with
-Bsymbolic-functions does.
"""
import pathlib
import re

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, http_get, main, new_directory,
                     run)

STATUS, KEY_TYPE, RANGE = "Status9CopyState", "DecodeNewFile4From", "KeyRangeNotExistsBeyond"
SYMBOL_SIZE, VISIBILITY_OFFSET, PROTECTED = 24, 5, 3


def output_of(*command):
    code, out, err = run(command)
    equal(code, 0, err)
    return out


def library():
    return pathlib.Path(re.search(r"librocksdb\S* => (\S+)", output_of("ldd", QUORATE))[1])


def version():
    return tuple(map(int, re.findall(r"\d+", library().name)))


def bypassing(function):
    """The environment of a node whose library does not call the hook for `function`."""
    sections = output_of("readelf", "--wide", "--sections", library())
    table = int(re.search(r"\.dynsym +DYNSYM +\w+ +(\w+)", sections)[1], 16)
    symbols = output_of("readelf", "--wide", "--dyn-syms", library())
    index, = re.findall(rf"^ *(\d+):.* _ZN\S*{function}[^.\s]*$", symbols, re.M)
    image = bytearray(library().read_bytes())
    image[table + int(index) * SYMBOL_SIZE + VISIBILITY_OFFSET] = PROTECTED
    directory = new_directory()
    (directory / library().name).write_bytes(image)
    return {"LD_LIBRARY_PATH": str(directory)}


def examine(env):
    """Returns the log, the metrics and the doctor's report of a node that serves."""
    with Serve() as server:
        process = server.start(1, env=env)
        server.wait_ready()
        _, _, metrics = http_get(server.http(1), "/metrics")
        _, report, _ = run([QUORATE, "doctor", "--all", "--url",
                            f"http://127.0.0.1:{server.http(1)}"])
        contains(report, "replicas")
        return process.stderr(), metrics.decode(), report


@case("the system's library calls every hook that it needs")
def called():
    log, metrics, report = examine(None)
    contains(metrics, "\nquorate_rocksdb_hooks_missing 0\n")
    expect("rocksdb_hook_missing" not in log + report, log + report)


@case("without a hook for range deletions a node serves, and says so in its log and in doctor")
def warns():
    function, effect = ((KEY_TYPE, "may be refused as damaged") if version() < (9, 1) else
                        (RANGE, "a compaction can abort the process"))
    log, metrics, report = examine(bypassing(function))
    warning, = re.findall(r"level=warn event=rocksdb_hook_missing .*", log)
    contains(warning, effect)
    contains(metrics, "\nquorate_rocksdb_hooks_missing 1\n")
    expect(re.search(r"^note +1 +rocksdb .*rocksdb_hook_missing", report, re.M), report)


@case("without the hook for read errors a node refuses to start, if its library loses them")
def refuses():
    if version() >= (8, 1):
        contains(examine(bypassing(STATUS))[1], "\nquorate_rocksdb_hooks_missing 0\n")
        return
    with Serve() as server:
        code, _, err = run(server.command(1), env=bypassing(STATUS))
        expect(code > 0, f"exit code {code}")
        contains(err, "does not report the read errors of iterators")


main()

#!/usr/bin/python3
# time limit: 1800 s
# long only: it installs a minimal Debian 13, and builds the program there
# runs alone: it fetches the packages of that system
"""Debian 13 has newer versions of gcc, RocksDB, libuv, llhttp and OpenSSL. A minimal system builds
this checkout as a user would, and runs the tests that depend on those libraries.

QUORATE_DEBIAN_13 names a directory that keeps the system between runs.
"""
import functools
import shlex

import e2e_path  # noqa: F401
import node_packages
from harness import ROOT, case, contains, equal, main, run
from helpers.hosts import chroot_command, do, forbid_service_starts, minimal_debian

BUILD_LIMIT_S = 1500
UNIT_TESTS = ("unit/store/rocks/rocks*", "unit/store/engine*", "unit/net/**/*", "wire/http*")
SCRIPTS = ("upgrade/fixtures", "connections/front_door", "connections/http_inputs", "security/tls",
           "connections/send_thread", "storage/damage", "storage/slow_disk",
           "storage/rocksdb_hooks")


def command(root, line):
    return chroot_command(root, "bash", "-ec", f"cd /quorate; {line}; exit", has_own_pids=True)


@functools.cache
def system():
    """Debian's essential packages, apt and make. The checkout comes with its npm packages."""
    root = minimal_debian("trixie", "QUORATE_DEBIAN_13", "--include=make")
    do(ROOT / "scripts" / "console.sh", "install", limit_s=BUILD_LIMIT_S)
    (root / "quorate").mkdir(exist_ok=True)
    do("rm", "-rf", *(path for path in (root / "quorate").iterdir() if path.name != "build"))
    do("cp", "-a", *(path for path in ROOT.iterdir() if path.name not in ("build", ".git")),
       root / "quorate", limit_s=BUILD_LIMIT_S)
    node_packages.install(root / "quorate" / "build" / "node", node_packages.HERE / "package.json")
    return root


def sh(line):
    return do(*command(system(), line), limit_s=BUILD_LIMIT_S)


def expect_passes(program):
    """Runs a test in a network of its own."""
    line = shlex.join(["unshare", "--net", "sh", "-ec", f"ip link set lo up; {program}"])
    code, out, err = run(command(system(), line), limit_s=BUILD_LIMIT_S)
    equal(code, 0, f"{program}: {out[-8000:]} {err[-2000:]}")
    contains(out, "ok 1")
    equal([line for line in out.splitlines()
           if "# SKIP" in line and "only in the long run" not in line], [], program)


@case("make release installs what it needs, and builds")
def release():
    contains(sh("make release; ldd build/release/quorate"), "librocksdb.so.9")
    forbid_service_starts(system())
    sh("scripts/install_deps.sh test")


@case("every package that another target needs can be installed")
def package_names():
    for name in ("runtime", "test-long", "bench", "cover"):
        sh(f"scripts/install_deps.sh {name} --list | "
           "xargs apt-get install --simulate --no-install-recommends")


@case("the simulator computes the same hash as on this machine")
def same_hash():
    line = "build/release/quorate-sim --seeds 10 --jobs 2"
    here = do("env", "-C", ROOT, *line.split(), limit_s=BUILD_LIMIT_S)
    equal(sh(line).splitlines()[-1], here.splitlines()[-1])


@case("the unit tests of the storage engine, the network and HTTP pass")
def unit_tests():
    names = ["_".join(["test", *path.relative_to(ROOT / "tests").parts]).removesuffix("_test.c")
             for pattern in UNIT_TESTS for path in (ROOT / "tests").glob(f"{pattern}_test.c")]
    sh(f"scripts/build.sh release tools {' '.join(names)}")
    for name in names:
        expect_passes(f"build/release/tests/{name}")


@case("S3 requests are signed correctly with its libcurl")
def s3_signing():
    expect_passes("python3 tests/e2e/backup/s3_store_test.py mock transient rotated download TLS")


def script_case(name):
    @case(f"{name}_test.py passes")
    def script():
        expect_passes(f"python3 tests/e2e/{name}_test.py")


for each in SCRIPTS:
    script_case(each)

main()

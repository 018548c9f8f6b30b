#!/usr/bin/python3
# time limit: 1800 s
# long only: it cross-compiles the program
# runs alone: it fetches the packages of the sysroot
"""The arm64 archive under qemu-user, in a root that has nothing else.

QUORATE_ARM64_ARCHIVE names an archive to test instead of building one.
"""
import shlex

import e2e_path  # noqa: F401
from harness import case, contains, equal, main, need, new_directory, run
from helpers.empty_root import EmptyRoot, built_archive, check_cluster, check_licences, must

PAGE_SIZE = 65536


def new_root():
    """From Linux 6.7 on, a user namespace has its own binfmt_misc. Older kernels refuse the mount.
    The rule matches the ELF machine number, and its flag F keeps qemu outside the root."""
    rule = shlex.quote(rf":arm64:M:18:\xb7\x00::{need('qemu-aarch64-static')}:F")
    mount = shlex.quote(str(new_directory()))
    return EmptyRoot(built_archive("arm64"),
                     f"mount -t binfmt_misc none {mount}; printf %s {rule} >{mount}/register")


@case("the archive has its libraries' licences, and names their sources")
def licences():
    check_licences(new_root())


@case("it runs a cluster with TLS, scripts, an encrypted backup on S3 and the console")
def cluster():
    check_cluster(new_root())


@case("its files and its jemalloc are built for pages of 64 KiB")
def large_pages():
    root = new_root()
    files = [path for path in (root.home / "lib/quorate").iterdir() if path.is_file()]
    headers = must("readelf", "--segments", "--wide", root.home / "bin/quorate", *files)
    equal(min(int(line.split()[-1], 16) for line in headers.splitlines() if " LOAD " in line),
          PAGE_SIZE)
    # jemalloc refuses to start on pages that are larger than its own.
    _, _, statistics = run(root.command("version"), env={"MALLOC_CONF": "stats_print:true"})
    contains(statistics, f"Page size: {PAGE_SIZE}")


main()

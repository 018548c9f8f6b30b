#!/usr/bin/python3
# time limit: 1800 s
# long only: it builds the program against Debian 13's libraries
# runs alone: it fetches the packages of the sysroot
"""The amd64 archive of `make dist`, in a root that has nothing else.

QUORATE_AMD64_ARCHIVE names an archive to test instead of building one.
"""
import functools
import re

import e2e_path  # noqa: F401
from harness import ROOT, case, equal, expect, main, new_directory
from helpers.empty_root import (EmptyRoot, built_archive, check_client_library, check_cluster,
                                check_licences, must)

GLIBC_MAX = (2, 34)  # docs/reference/platforms.md promises it.


@functools.cache
def root():
    return EmptyRoot(built_archive("amd64"))


def offered_sources():
    """(source package, version) of each binary package's newest version in Debian 13."""
    state = new_directory()
    (state / "lists/partial").mkdir(parents=True)
    (state / "sources.list").write_text(must(ROOT / "scripts/debian_sources.sh", "trixie"))
    options = [f"-oDir::{name}={state / path}" for name, path in (
        ("State", ""), ("State::status", "/dev/null"), ("Cache", ""),
        ("Etc::SourceList", "sources.list"), ("Etc::SourceParts", "lists/partial"))]
    must("apt-get", *options, "-oAPT::Sandbox::User=root", "update", "--error-on=any")
    expect(list(state.glob("lists/*trixie-security*Packages*")), "no list of security updates")
    offered = {}
    for text in must("apt-cache", *options, "show", "--no-all-versions",
                     *bundled_sources()).strip().split("\n\n"):
        fields = dict(re.findall(r"^(\w+): (.*)", text, re.M))
        source, _, version = fields.get("Source", fields["Package"]).partition(" ")
        offered[fields["Package"]] = source, version.strip("()") or fields["Version"]
    return offered


def bundled_sources():
    rows = re.findall(r"^([a-z]\S+) +(\S+)=(\d\S*)$", (root().home / "licenses/README").read_text(),
                      re.M)
    return {package: (source, version) for package, source, version in rows}


@case("the archive has its libraries' licences, and names their sources")
def licences():
    check_licences(root())


@case("each of its libraries is the newest that Debian 13 offers, with security updates")
def current():
    equal(bundled_sources(), offered_sources())


@case("it runs a cluster with TLS, scripts, an encrypted backup on S3 and the console")
def cluster():
    check_cluster(root())


@case("its C examples build against its libquorate on this system, and run")
def client_library():
    check_client_library(root())


@case("its libquorate needs no more than glibc 2.34 and OpenSSL 3.0")
def old_systems():
    versions = must("readelf", "--version-info", root().home / "lib/libquorate.so")
    glibc = max(tuple(map(int, number.split(".")))
                for number in re.findall(r"GLIBC_([\d.]+)", versions))
    expect(glibc <= GLIBC_MAX, f"glibc {glibc}")
    equal(set(re.findall(r"OPENSSL_([\d.]+)", versions)), {"3.0.0"})


main()

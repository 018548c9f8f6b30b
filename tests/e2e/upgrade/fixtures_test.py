#!/usr/bin/env python3
"""Each earlier release's data directory, backups and archives open with all their data."""
import json
import signal
import tarfile

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, http_get, main, run,
                     settled, wait_until)
from helpers import (released, released_0_2, released_0_3, released_0_4, released_0_5, released_0_6,
                     released_0_7)
from helpers.archiver import Archiver, url_of
from helpers.old_clusters import OLDEST, RELEASES, upgrade
from helpers.released import NEWEST

# collection_sizes of the data of 0.1.0, from an unfinalized 0.7.0, which converts nothing.
UNCONVERTED_SIZES = [235, 446, 187, 231, 443, 184]


def unpack(release, name, directory):
    with tarfile.open(released.FIXTURES / release / f"{name}.tar.xz") as archive:
        archive.extractall(directory)
    return directory / name


def quorate(server, *words):
    code, output, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{server.http(1)}"])
    equal(code, 0, output + errors)


def check_incremental(server, directory):
    """The node holds what the backup does."""
    code, output, errors = run([QUORATE, "backup", server.directory / "next", "--since", directory,
                                "-o", "json", "--http", f"127.0.0.1:{server.http(1)}"])
    expect(code == 0 and json.loads(output)["reused"] > 0, output + errors)
    quorate(server, "backup", server.directory / "next", "--verify")


def collection_sizes(server):
    """They tell the layouts apart: a small tree is one row."""
    return [settled(server.resp(1), "MEMORY", "USAGE", f"{generation}:{name}")
            for generation in released.GENERATIONS for name in ("list", "hash", "set")]


@case("a data directory of 0.1.0 opens with all its data, before and after finalizing")
def data_directory():
    with released.Mixed(1) as server:
        unpack("0.1.0", "data", server.directory).rename(server.data_directory(1))
        server.start_all()
        released.check(server.resp(1))
        equal(server.data_version(1), f"quorate-data {OLDEST}")
        status = [QUORATE, "upgrade", "status", "-o", "json", "--http",
                  f"127.0.0.1:{server.http(1)}"]
        wait_until(lambda: "event=conversion_done" in server.processes[1].stderr()
                   and json.loads(run(status)[1])["nodes"][0]["converting"] == 0, 60,
                   "the conversion is done")
        after = collection_sizes(server)
        expect(all(new < old for new, old in zip(after, UNCONVERTED_SIZES)), after)
        contains(http_get(server.http(1), "/metrics")[2], "\nquorate_converting_shards 0\n")
        released.check(server.resp(1))
        quorate(server, "upgrade", "finalize")
        wait_until(lambda: server.data_version(1) == f"quorate-data {NEWEST}", 30, "finalized")
        released.check(server.resp(1))
        for how in (signal.SIGKILL, signal.SIGTERM):
            server.processes[1].stop(how)
            server.start_all()
            released.check(server.resp(1))
        released.check_user(server.resp(1))


@case("a backup of 0.1.0 verifies, and restores with all its data")
def backup():
    with Serve(1, ["--shards", "2"]) as server:
        server.start_all()
        directory = unpack("0.1.0", "backup", server.directory)
        quorate(server, "restore", directory, "--verify-only")
        quorate(server, "restore", directory, "--port", server.resp(1))
        released.check(server.resp(1))
        check_incremental(server, directory)


def check(server, release):
    released.check(server.resp(1))
    if release >= "0.2.0":
        released_0_2.check(server.resp(1))
    if release >= "0.3.0":
        released_0_3.check(server.resp(1))
    if release >= "0.4.0":
        released_0_4.check(server.resp(1))
    if release >= "0.5.0":
        released_0_5.check(server.resp(1))
    if release >= "0.6.0":
        released_0_6.check(server.resp(1))
    if release >= "0.7.0":
        released_0_7.check(server.resp(1))


def add_cases(release):
    @case(f"a data directory of {release} opens with all its data, before and after finalizing")
    def opens():
        with released.Mixed(1) as server:
            unpack(release, "data", server.directory).rename(server.data_directory(1))
            server.start_all()
            check(server, release)
            equal(server.data_version(1), f"quorate-data {OLDEST}")
            quorate(server, "upgrade", "finalize")
            wait_until(lambda: server.data_version(1) == f"quorate-data {NEWEST}", 30, "finalized")
            check(server, release)
            for how in (signal.SIGKILL, signal.SIGTERM):
                server.processes[1].stop(how)
                server.start_all()
                check(server, release)
            released_0_2.check_script(server.resp(1))
            released.check_user(server.resp(1))

    @case(f"a backup of {release} verifies, and restores with all its data")
    def restores():
        with Serve(1, ["--shards", "2"]) as server:
            server.start_all()
            directory = unpack(release, "backup", server.directory)
            quorate(server, "restore", directory, "--verify-only")
            quorate(server, "restore", directory, "--port", server.resp(1))
            check(server, release)
            check_incremental(server, directory)


def add_killed_case(release):
    @case(f"a data directory of {release} opens whole if it is killed at each step",
          long_only=release != "0.1.0")
    def opens():
        with Serve(1) as server:
            unpack(release, "data", server.directory).rename(server.data_directory(1))
            upgrade(server, is_killed=True)
            check(server, release)


for one in RELEASES[1:]:
    add_cases(one)
for one in RELEASES:
    add_killed_case(one)


@case("a data directory of 0.6.0 keeps its recorded master, and its cache goes on evicting")
def master_and_cache():
    with released.Mixed(1) as server:
        unpack("0.6.0", "data", server.directory).rename(server.data_directory(1))
        server.start(1, listener=released_0_6.listener(server, 1))
        server.wait_ready()
        equal(released_0_6.recorded_masters(server), [1])
        released_0_6.fill(server.resp(1), "later")
        released_0_6.check(server.resp(1))


def check_archive(release, name, key_flags):
    with Serve(1, ["--shards", "2"]) as server:
        server.start_all()
        archiver = Archiver(url_of(server), destination=unpack(release, name, server.directory),
                            key_flags=key_flags)
        archiver.backup("--verify")
        archiver.restore(archiver.listing()["events"][0]["before"], "--allow-earlier")
        check(server, release)
        released.check_user(server.resp(1))


def add_archive_cases(release):
    @case(f"an encrypted, incremental backup of {release} restores with all its data")
    def encrypted_backup():
        with Serve(1, ["--shards", "2"]) as server:
            server.start_all()
            directory = unpack(release, "encrypted-backup", server.directory)
            quorate(server, "restore", directory, "--port", server.resp(1),
                    *released_0_4.key_flags())
            released_0_4.check(server.resp(1))

    @case(f"an archive of {release} verifies, and restores the time before its FLUSHDB")
    def plain_archive():
        check_archive(release, "archive", [])

    @case(f"an encrypted archive of {release} verifies, and restores the time before its FLUSHDB")
    def encrypted_archive():
        check_archive(release, "encrypted-archive", released_0_4.key_flags())


add_archive_cases("0.4.0")
add_archive_cases("0.5.0")
add_archive_cases("0.6.0")
add_archive_cases("0.7.0")

if __name__ == "__main__":
    main()

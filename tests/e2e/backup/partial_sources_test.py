#!/usr/bin/python3
# takes: 15 s
"""What backups, restores and exports do with an unfinished import, and with too many scripts."""
import e2e_path  # noqa: F401
from harness import Resp, case, contains, encode, equal, expect, main, new_directory, resp
from helpers.archiver import Archiver, url_of
from helpers.following import Redis
from helpers.migration_tools import new_cluster, send, tool

ALLOW = "--allow-unfinished-import"
SCRIPT_COUNT_MAX = 4096


def expect_refusals(begin, end):
    """The commands `begin` and `end` mark an import into database 1, and remove the mark."""
    folder = new_directory()
    backup, file = folder / "backup", folder / "dump.rdb"
    with new_cluster() as source, new_cluster() as target, Redis() as redis, \
            Archiver(url_of(source)) as archiver:
        send(source.resp(1), f"SET whole 1; SELECT 1; SET part 1; {begin}")
        tool(source, "backup", backup)
        contains(tool(source, "restore", backup, "--verify-only"), ALLOW)
        for flags in [], ["--once"], ["--keyspace", 1]:
            contains(tool(target, "restore", backup, *flags, code=1), ALLOW)
        contains(archiver.restore(archiver.catch_up(), env=url_of(target), code=1), ALLOW)
        equal(send(target.resp(1), "DBSIZE; SELECT 1; DBSIZE"), [0, "OK", 0])
        tool(source, "restore", backup, "--keyspace", 0, "--as", "other")
        tool(target, "restore", backup, ALLOW)
        equal(send(target.resp(1), "SELECT 1; GET part"), ["OK", b"1"])

        for export in ("export", "rdb", file), ("export", "redis", redis.address):
            contains(tool(target, *export, "--all", code=6), ALLOW)
        equal((list(folder.iterdir()), redis.ok("DBSIZE")), ([backup], 0))
        tool(target, "export", "rdb", file)
        tool(target, "export", "rdb", file, "--all", "--replace", "--force")
        tool(target, "export", "redis", redis.address, "--all", ALLOW)
        equal(send(redis.port, "SELECT 1; KEYS *"), ["OK", [b"part"]])
        send(target.resp(1), f"SELECT 1; {end}")
        expect(ALLOW not in tool(target, "export", "rdb", file, "--all", "--replace"))


@case("an unfinished import is backed up, but restored or exported only with the flag")
def recorded_import():
    expect_refusals("Q.IMPORT UNFINISHED 1", "Q.IMPORT NONE")


@case("so is that of a user without Q.IMPORT, which only a key marks")
def marked_import():
    expect_refusals("SET __quorate_import__:unfinished 1", "DEL __quorate_import__:unfinished")


@case("a full script cache does not stop a backup, which prefers the scripts of SCRIPT LOAD",
      long_only=True)
def many_scripts():
    backup = new_directory() / "backup"
    with new_cluster() as source, new_cluster() as target, Resp(source.resp(1), 60) as client:
        equal(client.ok("EVAL", "return 1", 0), 1)
        client.send(b"".join(encode("SCRIPT", "LOAD", f"return 'n{n}'")
                             for n in range(SCRIPT_COUNT_MAX)))
        loaded = [client.read() for _ in range(SCRIPT_COUNT_MAX)]
        contains(tool(source, "backup", backup), f"room for only {SCRIPT_COUNT_MAX}")
        tool(target, "restore", backup)
        equal(resp(target.resp(1), "SCRIPT", "EXISTS", *loaded), [1] * SCRIPT_COUNT_MAX)
        by_hash = ("EVALSHA", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", 0)
        contains(str(resp(target.resp(1), *by_hash)), "NOSCRIPT")
        equal([resp(target.resp(1), "EVAL", "return 1", 0), resp(target.resp(1), *by_hash)], [1, 1])


main()

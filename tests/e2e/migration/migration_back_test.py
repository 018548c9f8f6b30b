#!/usr/bin/python3
# takes: 8 s
# time limit: 1200 s
"""The way back from a move: what `--reopen` and `export` check, and what they allow."""
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, case, contains, encode, equal, expect, main,
                     new_directory, resp, wait_until)
from helpers.following import LIMIT_S, Importer, Redis, Relay, database
from helpers.migration_tools import CUT_OVER, FOLLOW, PAUSE, new_cluster, send, takes_writes, tool
from helpers.redis_sources import REDIS_6, REDIS_8, add_user, redis_cluster, with_sentinel

EXPORT = "+info +select +restore +flushall +flushdb +function|load"


def rdb_file(*records):
    path = new_directory() / "dump.rdb"
    path.write_bytes(b"REDIS0011\xfe\x00" + b"".join(records) + b"\xff" + bytes(8))
    return path


def interrupt_without_record(cluster):
    def drop_once_begun(request):
        if b"key:" in request and resp(cluster.resp(1), "DBSIZE") > 10:
            process.kill()
            raise OSError("the request is dropped")
    with Redis() as source:
        source.ok("EVAL", "for k = 1, 3000 do redis.call('SET', 'key:' .. k, k) end", 0)
        process = Process([QUORATE, "import", "redis", source.address, "--url",
                           "redis://" + Relay(cluster.resp(1), drop_once_begun).address],
                          new_directory(), "import")
        wait_until(lambda: not process.is_running(), LIMIT_S, "the import is interrupted")
        export = ("export", "redis", source.address, "--flush")
        contains(tool(cluster, *export, code=6), "unfinished")
        equal(source.ok("DBSIZE"), 3000)
        tool(cluster, "import", "redis", source.address, "--replace")
        equal(send(cluster.resp(1), "DBSIZE; FLUSHDB"), [3000, "OK"])
        send(source.port, "FLUSHDB; SELECT 1; SET k 1")
        with Importer(source.address, cluster, "--all") as importer:
            contains(tool(cluster, *export, "--keyspace", 1, code=6), "never cut over")
            importer.cut_over()
            importer.run("--reopen")
        contains(tool(cluster, *export, "--all"), "exported 1 key of")


@case("an export notices the interrupted import of a user without Q.IMPORT")
def without_right():
    with new_cluster() as cluster:
        send(cluster.resp(1), "ACL SETUSER default -q.import")
        interrupt_without_record(cluster)


@case("an export spares writes that the source took after the cut-over")
def later_writes(program="redis-server"):
    with Redis(program=program) as source, new_cluster() as cluster, \
            Importer(source.address, cluster) as importer, Resp(source.port, LIMIT_S) as worker:
        send(source.port, "SET k 1; SET brief 1 PX 300")
        worker.send(encode("BRPOP", "jobs", 0.3))
        importer.cut_over()
        importer.run("--reopen")
        worker.read()
        send(source.port, "PUBLISH c m; MULTI; GET brief; EXEC; EVAL return 0; SAVE")
        export = ("export", "redis", source.address, "--flush")
        for _ in range(2):
            tool(cluster, *export)
        backup = new_directory() / "backup"
        tool(cluster, "backup", backup)
        with new_cluster() as restored:
            tool(restored, "restore", backup)
            tool(restored, *export)
        source.ok("EVAL", "return redis.call('INCR', 'k')", 0)
        contains(tool(cluster, *export, code=6), "has taken writes since the cut-over")
        equal(source.ok("GET", "k"), b"2")
        tool(cluster, *export, "--force")
        equal(source.ok("GET", "k"), b"1")


@case("so it does with Redis 6, Redis 8 and Valkey", long_only=True)
def later_writes_elsewhere():
    for program in REDIS_6, REDIS_8, "valkey-server":
        later_writes(program)


@case("after --skip-modules, an export replaces a file, but not a server that has keys")
def skipped_modules():
    path = rdb_file(b"\x00\x01k\x01v", b"\x07\x03doc\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x00")
    with Redis() as source, new_cluster() as cluster:
        source.ok("SET", "doc", 1)
        tool(cluster, "import", "rdb", path, "--skip-modules")
        expect("unfinished" not in tool(cluster, "export", "rdb", rdb_file(), "--replace"))
        contains(tool(cluster, "export", "redis", source.address, "--flush", code=6), "left out")


@case("the files of a cluster go back once every master's is imported", long_only=True)
def files_of_masters():
    for program in REDIS_8, "valkey-server", "redis-server":
        with redis_cluster(program) as (low, high, _), new_cluster() as cluster:
            low.ok("SET", "b", 1)
            high.ok("SET", "a", 1)
            for master, code in (low, 6), (high, 0):
                master.ok("SAVE")
                path = master.ok("CONFIG", "GET", "dir")[1].decode() + "/dump.rdb"
                tool(cluster, "import", "rdb", path, "--replace")
                tool(cluster, "export", "redis", low.address, "--flush", code=code)
                equal(list(database(high.port)), [b"a"])
            tool(cluster, "export", "rdb", rdb_file(), "--replace")


@case("--reopen fails with a login that cannot tell whether the source is open")
def reopen_rights():
    for closes, reopens, lacking in ((FOLLOW + "+config", PAUSE, "+config|get"),
                                     (PAUSE, FOLLOW + "+config", "+client|unpause")):
        with Redis() as source, new_cluster() as cluster, \
                Importer(source.address, cluster, *add_user([source], closes)) as importer:
            importer.cut_over()
            add_user([source], reopens)
            contains(importer.run("--reopen", code=1), lacking)
            add_user([source], closes)
            importer.run("--reopen")
            source.ok("SET", "k", 1)


@case("--reopen restores min-replicas-max-lag 0, and the count that it had turned off")
def reopen_settings():
    with Redis("--min-replicas-to-write", 3, "--min-replicas-max-lag", 0) as source, \
            new_cluster() as cluster, \
            Importer(source.address, cluster, *add_user([source], FOLLOW + "+config")) as importer:
        importer.cut_over()
        expect(not takes_writes(source))
        importer.run("--reopen")
        equal([source.ok("CONFIG", "GET", "min-replicas-" + name)[1]
               for name in ("to-write", "max-lag")], [b"3", b"0"])


@case("under Sentinel, CLIENT UNPAUSE and an export go back, or name --reopen", long_only=True)
def unpause_under_sentinel():
    with with_sentinel() as servers, new_cluster() as cluster:
        master, login = servers[0], add_user(servers, PAUSE + "+pubsub|numsub +config|get")
        with Importer(master.address, cluster, *login) as importer:
            contains(importer.run(*CUT_OVER, code=1), "SENTINEL REMOVE")
            master.ok("SET", "k", 1)
            add_user(servers, PAUSE + "+config|get +config|set")
            contains(importer.run(*CUT_OVER), "CLIENT UNPAUSE alone does not")
        time.sleep(3)  # Sentinel publishes every 2 s, which must not count as a write.
        master.ok("CLIENT", "UNPAUSE")
        export = ("export", "redis", master.address, "--flush")
        contains(tool(cluster, *export, *add_user(servers, EXPORT), code=1), "is not enough")
        tool(cluster, *export)
        equal([server.ok("CONFIG", "GET", "min-replicas-to-write")[1] for server in servers],
              [b"0", b"0"])


main()

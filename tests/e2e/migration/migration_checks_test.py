#!/usr/bin/python3
# takes: 20 s
"""What import, cut-over and export check before they report success or delete data."""
import random
import signal
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, case, contains, equal, expect, free_base_port, main, new_directory,
                     resp, run, wait_until)
from helpers.following import LIMIT_S, Importer, Redis, Relay, database, expect_same
from helpers.migration_tools import CUT_OVER, FOLLOW, PAUSE, new_cluster, send, takes_writes, tool
from helpers.redis_sources import (REDIS_6, REDIS_8, add_user, redis_cluster, with_replica,
                                   with_sentinel)
from helpers.tls_harness import Authority

# --- All keys -----------------------------------------------------------------------------------


@case("--all fails unless it reads every slot of a Redis Cluster")
def every_slot():
    with redis_cluster() as servers, new_cluster() as cluster:
        low, high, _ = servers
        low.ok("SET", "b", 1)
        high.ok("SET", "a", 1)
        importer = Importer(low.address, cluster, *add_user(servers, "+@read +info"))
        for flags in [], ["--check"], ["--verify-only"]:
            contains(importer.run("--all", *flags, code=1), "allow +cluster|nodes")
        contains(importer.run(), "other masters were not read")
        contains(tool(cluster, "export", "redis", low.address, "--flush", code=6), "a tenth")
        add_user(servers, "+@read +info +cluster|nodes")
        importer.run("--all", "--replace")
        equal(send(cluster.resp(1), "DBSIZE; Q.IMPORT"), [2, "copied"])
        high.ok("CLUSTER", "DELSLOTS", 9000)
        contains(importer.run("--all", "--replace", code=1), "16383 of its 16384 slots")


@case("every database of a Valkey cluster comes here and goes back", long_only=True)
def cluster_databases():
    with redis_cluster("valkey-server", "--cluster-databases", 4) as (low, high, _), \
            new_cluster() as cluster:
        send(low.port, "SET b 0; SELECT 1; SET b 1")
        send(high.port, "SET a 0; SELECT 1; SET a 1; SELECT 2; SET a 2")
        before = [database(master.port, number) for master in (low, high) for number in range(3)]
        tool(cluster, "import", "redis", low.address, "--all")
        tool(cluster, "export", "redis", low.address, "--all", "--flush")
        equal([database(m.port, number) for m in (low, high) for number in range(3)], before)


@case("a scan that lists fewer keys than the source counts, or misses a new database, fails")
def counts():
    with Redis() as source, new_cluster() as cluster:
        source.ok("MSET", "a", 1, "b", 2)
        hiding = Relay(source.port, rewrite=lambda data: data.replace(
            b"COUNT\r\n$3\r\n950", b"MATCH\r\n$1\r\na"))
        contains(tool(cluster, "import", "redis", hiding.address, code=1), "has listed only 1")
        late = Relay(source.port, lambda data: b"SCAN" in data
                     and send(source.port, "SELECT 4; SET k 1"))
        contains(tool(cluster, "import", "redis", late.address, "--all", "--replace", code=1),
                 "database 4 of")


@case("connections that the source closes as idle are opened again")
def idle_timeout():
    with Redis() as source, new_cluster() as cluster:
        send(source.port, "SET a 0; SELECT 1; SET b 1")
        waits = [1]

        def time_out(request):
            if b"Q.IMPORT" in request and waits:
                time.sleep(waits.pop())
                source.ok("CLIENT", "KILL", "TYPE", "normal")
                time.sleep(0.1)
        code, out, err = run([QUORATE, "import", "redis", source.address, "--all", "--url",
                              "redis://" + Relay(cluster.resp(1), time_out).address], LIMIT_S)
        equal((code, waits), (0, []), out + err)
        equal(database(cluster.resp(1), 1), {b"b": (b"1", -1)})


# --- Going back ---------------------------------------------------------------------------------


@case("an export spares the source of an unfinished import, and databases outside the move")
def guarded_export():
    path = new_directory() / "dump.rdb"
    with Redis() as source, new_cluster() as cluster:
        send(source.port, "XGROUP CREATE s g 0 MKSTREAM; SELECT 2; MSET a 1 b 2")
        send(cluster.resp(1), "SELECT 2; SET own 1")
        export = ("export", "redis", source.address, "--flush")
        allow = "--allow-unfinished-import"
        with Importer(source.address, cluster) as importer:
            source.ok("XGROUP", "CREATECONSUMER", "s", "g", "idle")
            contains(tool(cluster, *export, code=6), "never cut over")
            contains(tool(cluster, *export, allow, code=6), "--force deletes them anyway")
            contains(tool(cluster, "export", "rdb", path, allow), "exported 1 key of")
            expect(b"__quorate" not in path.read_bytes())
            contains(tool(cluster, "export", "rdb", path, allow, "--replace", code=6),
                     "not replaced")
            contains(importer.run(*CUT_OVER, "--skip-databases"), "every change of database 0 of")
            importer.run("--reopen")
        contains(tool(cluster, *export, "--all", code=6), "the 2 keys of database 2")
        contains(tool(cluster, *export), "deleting the 1 key of database 0 at " + source.address)
        equal(source.ok("XINFO", "CONSUMERS", "s", "g")[0][1], b"idle")
        equal(len(database(source.port, 2)), 2)
        tool(cluster, *export, "--all", "--force")
        equal(list(database(source.port, 2)), [b"own"])


@case("an export empties a moved database that was drained here, and counts what has arrived")
def counted_export():
    with Redis() as source, new_cluster() as cluster:
        send(source.port, "SET a 1; SELECT 2; RPUSH queue job")
        tool(cluster, "import", "redis", source.address, "--all")
        send(cluster.resp(1), "SELECT 2; LPOP queue")
        tool(cluster, "export", "redis", source.address, "--all", "--flush")
        equal(database(source.port, 2), {})
        losing = Relay(source.port, lambda data: b"INFO" in data and resp(source.port, "DEL", "a"))
        contains(tool(cluster, "export", "redis", losing.address, code=1), "1 key fewer")
        replies = send(cluster.resp(1), "Q.IMPORT x 0; Q.IMPORT COPIED; Q.IMPORT COPIED 65536; "
                                        "Q.IMPORT NONE 0; Q.IMPORT COPIED 0 x; "
                                        "Q.IMPORT COPIED 0 DIGEST; Q.IMPORT COPIED 0 DIGEST -1; "
                                        "Q.IMPORT COPIED 0 ALL DIGEST 4294967296")
        equal({str(reply) for reply in replies}, {"ERR syntax error"})


# --- Closed to writes ---------------------------------------------------------------------------


@case("a master under Sentinel is never paused, and gets its own setting back")
def sentinel():
    with with_sentinel() as servers, new_cluster() as cluster, \
            Importer(servers[0].address, cluster, *add_user(servers, PAUSE)) as importer:
        servers[0].ok("CONFIG", "SET", "min-replicas-to-write", 1)
        contains(importer.run("--check"), "Sentinel may monitor")
        contains(importer.run(*CUT_OVER, code=1), "Allow +config|get +config|set")
        add_user(servers, PAUSE + "+config")
        equal(importer.cut_over()["source"], "refusing")
        expect(not takes_writes(servers[0]))
        add_user(servers, PAUSE + "-config +config|get")
        contains(importer.run("--reopen", code=1), "may still be closed")
        add_user(servers, PAUSE + "+config")
        importer.run("--reopen")
        equal([server.ok("CONFIG", "GET", "min-replicas-to-write")[1] for server in servers],
              [b"1", b"0"])


@case("a replica stays closed when it is promoted, and one that cannot be closed is named before")
def replicas():
    for rights in PAUSE, PAUSE + "+config":
        with with_replica() as (master, replica), new_cluster() as cluster, \
                Importer(master.address, cluster, *add_user([master], rights)) as importer:
            contains(importer.run(*CUT_OVER, code=1), f"the replica {replica.address}")
            master.ok("SET", "k", 1)
            add_user([replica], rights)
            contains(importer.run(*CUT_OVER), "with its 1 replica")
            contains(importer.run("--reopen", "--skip-replicas"), "reopened 1 server")
            replica.ok("REPLICAOF", "NO", "ONE")
            expect(not takes_writes(replica))


@case("a Redis whose scripts cannot be stopped is refused while it runs them", long_only=True)
def old_scripts():
    with Redis(program=REDIS_6) as source, new_cluster() as cluster, \
            Importer(source.address, cluster, *add_user([source], FOLLOW + "+config")) as importer:
        source.ok("EVAL", "return redis.call('RPUSH', 'jobs', 1)", 0)
        contains(importer.run("--check"), "lets scripts write")
        contains(importer.run(*CUT_OVER, code=1), "CONFIG RESETSTAT")
        source.ok("SET", "k", 1)
        source.ok("CONFIG", "RESETSTAT")
        contains(importer.run(*CUT_OVER), "closed to writes other than scripts")


@case("a cut-over notices missing keys, and writes that the source took since an interrupted one")
def incomplete_copy():
    with Redis() as source, new_cluster() as cluster, Importer(source.address, cluster) as importer:
        source.ok("MSET", "a", 1, "b", 2)
        importer.catch_up(source)
        send(cluster.resp(1), "DEL a")
        contains(importer.run(*CUT_OVER, code=1), "has only 1 key without")
        importer.says("following 127", 2)
        send(cluster.resp(1), "ACL SETUSER default -q.resumeexpiry")
        contains(importer.run(*CUT_OVER, code=1), "Repeat the command")
        send(cluster.resp(1), "ACL SETUSER default +@all")
        importer.run("--reopen")
        source.ok("SET", "a", 3)
        contains(importer.run(*CUT_OVER, code=1), "has taken writes")
        contains(importer.run(*CUT_OVER, "--force"), "may be missing")


@case("keys with an expiry time do not hide a missing key")
def expiring_keys():
    with Redis() as source, new_cluster() as cluster, \
            Importer(source.address, cluster, "--all", "--keyspace", "default") as importer:
        for number in range(2):
            send(source.port, f"SELECT {number}; SET lasting 1; SET session 1 EX 9000")
            importer.catch_up(source)
            send(cluster.resp(1), f"SELECT {number}; DEL lasting")
            contains(importer.run(*CUT_OVER, code=1), "has only 0 keys without expiry")
            importer.says("following 127", 2 + number)
        resp(cluster.resp(1), "DEL", "session")
        contains(importer.run(*CUT_OVER), "database 0 counts 1 more key than")
        importer.verify(code=1)


@case("expired keys and fields that the source still counts do not fail a cut-over", long_only=True)
def expired_keys():
    for program in "redis-server", REDIS_8, "valkey-server":
        with Redis("--enable-debug-command", "local", program=program) as source, \
                new_cluster("--shards", 4) as cluster:
            source.ok("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            lines = ("SET a# 1 PX 1; SET b# 1 PXAT 1; RPUSH c# 1; PEXPIRE c# 1; HSET d# f 1;"
                     "HPEXPIRE d# 5 FIELDS 1 f")
            send(source.port, lines)
            with Importer(source.address, cluster) as importer:
                send(source.port, lines.replace("#", ""))
                importer.catch_up(source)
                importer.cut_over()


# --- Every move can finish ----------------------------------------------------------------------


@case("FAILOVER promotes a replica, and not the importer")
def failover():
    with Redis() as master, Redis() as replica, new_cluster() as cluster, \
            Importer(master.address, cluster) as importer:
        replica.replicate(master)
        master.ok("SET", "k", 1)
        equal(master.ok("WAIT", 2, 1000 * LIMIT_S // 2), 2)
        importer.catch_up(master)
        master.ok("FAILOVER")
        importer.says(f"following {replica.address} again")


@case("a source with TLS, client certificates and a user is followed through failovers",
      long_only=True)
def failover_with_tls():
    authority = Authority()
    cert, key = authority.openssl("named", "subjectAltName=DNS:localhost")

    def server():
        port = free_base_port(1)
        return Redis("--tls-port", port + 1, "--tls-replication", "yes", "--tls-cert-file", cert,
                     "--tls-key-file", key, "--tls-ca-cert-file", authority.ca,
                     "--replica-announce-ip", "localhost", port=port)

    def push(master, job):
        master.ok("RPUSH", "jobs", job)
        equal(master.ok("WAIT", 2, 1000 * LIMIT_S // 2), 2)

    with server() as first, server() as second, new_cluster() as cluster:
        second.ok("REPLICAOF", "localhost", first.port + 1)
        wait_until(lambda: second.info("master_link_status") == "up", LIMIT_S, "it is in sync")
        with Importer(f"rediss://localhost:{first.port + 1}", cluster, "--source-tls-ca",
                      authority.ca, "--source-tls-cert", cert, "--source-tls-key", key,
                      *add_user([first, second], PAUSE)) as importer:
            push(first, 1)
            first.ok("FAILOVER")
            importer.says(f"following localhost:{second.port + 1} again")
            push(second, 2)
            wait_until(lambda: first.info("slave_repl_offset") == second.info("master_repl_offset"),
                       LIMIT_S, "the replica has everything")
            second.process.kill()
            first.ok("REPLICAOF", "NO", "ONE")
            first.ok("RPUSH", "jobs", 3)
            importer.says(f"following localhost:{first.port + 1} again")
            importer.cut_over()
        equal(database(cluster.resp(1)), {b"jobs": ([b"1", b"2", b"3"], -1)})
        expect(not takes_writes(first))


@case("a batch that keeps failing shrinks until it passes")
def shrinking():
    def drop_large(request):
        if request.count(b"INCR") > 10:
            raise OSError("the request is dropped")
    with Redis() as source, new_cluster() as cluster:
        importer = Importer(source.address, cluster)
        importer.command[-1] = "redis://" + Relay(cluster.resp(1), drop_large).address
        with importer:
            send(source.port, ";".join(["INCR n"] * 50))
            importer.catch_up(source)
        equal(resp(cluster.resp(1), "GET", "n"), b"50")


@case("a backlog of writes to large hashes is applied to eight shards", long_only=True)
def into_shards():
    with Redis() as source, new_cluster("--shards", 8, nodes=3) as cluster:
        source.ok("EVAL", "for k = 1, 2000 do for f = 1, 50 do "
                          "redis.call('HSET', k, f, ARGV[1]) end end", 0, "x" * 200)
        with Importer(source.address, cluster) as importer:
            importer.process.send_signal(signal.SIGSTOP)
            send(source.port, ";".join(f"HSET {random.randint(1, 2000)} {random.randint(1, 50)} {n}"
                                       for n in range(10000)))
            importer.process.send_signal(signal.SIGCONT)
            importer.catch_up(source)
            importer.verify()


@case("a library that an earlier attempt left under another name is replaced, or named")
def renamed_library():
    code = "#!lua name=%s\nredis.register_function('f', function() return %d end)"
    with Redis() as source, new_cluster() as cluster:
        resp(cluster.resp(1), "FUNCTION", "LOAD", code % ("old", 1))
        source.ok("FUNCTION", "LOAD", code % ("new", 2))
        importer = Importer(source.address, cluster)
        contains(importer.run("--follow", code=1), "FUNCTION DELETE")
        source.ok("FUNCTION", "LOAD", "REPLACE", code % ("new", 1))
        with importer:
            equal([library[1] for library in resp(cluster.resp(1), "FUNCTION", "LIST")], [b"new"])


@case("newer options of Redis 8 are followed where a copy needs none, and --check warns",
      long_only=True)
def newer_options():
    with Redis(program=REDIS_8) as source, new_cluster() as cluster, \
            Importer(source.address, cluster) as importer:
        for line in ("XADD s KEEPREF MAXLEN ~ 9 LIMIT 5 * KEEPREF v", "XADD s IDMP a b * f v",
                     "XADD s NOMKSTREAM IDMPAUTO a * f w", "XTRIM s MAXLEN 2 KEEPREF",
                     "SET a IFDNE", "SET a 1 IFEQ IFDNE GET", "SET a 2 IFDNE 0000000000000000",
                     "HSETEX h FIELDS 2 f 1 g 2 EX 900 FNX", "HEXPIRE h 999 FIELDS 1 f XX"):
            source.ok(*line.split())
        importer.catch_up(source)
        importer.says("a client sends", 2)
        expect_same(database(source.port), database(cluster.resp(1)))
        importer.verify()
        contains(importer.run("--check"), "xadd is not supported with IDMP or IDMPAUTO")


@case("an atomic slot migration loads a new snapshot", long_only=True)
def atomic_migration():
    for program in REDIS_8, "valkey-server":
        with redis_cluster(program) as (low, high, _), new_cluster() as cluster, \
                Importer(low.address, cluster, "--all") as importer:
            high.ok("RPUSH", "a", 1)
            if program == REDIS_8:
                low.ok("CLUSTER", "MIGRATION", "IMPORT", 15000, 16383)
            else:
                high.ok("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 15000, 16383,
                        "NODE", low.ok("CLUSTER", "MYID"))
            wait_until(lambda: low.connection.command("RPUSH", "a", 2) == 2, LIMIT_S, "it moves")
            importer.says(f"following {low.address} from", 2)
            wait_until(lambda: run([*importer.command, *CUT_OVER], LIMIT_S)[0] == 0, LIMIT_S,
                       "the cut-over succeeds")
            equal(database(cluster.resp(1)), {b"a": ([b"1", b"2"], -1)})


@case("a comparison after the cut-over ignores what a master does not replicate", long_only=True)
def compare_afterwards():
    for program in REDIS_8, "valkey-server":
        with Redis(program=program) as source, new_cluster() as cluster, \
                Importer(source.address, cluster) as importer:
            send(source.port, "XADD s 1 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >;"
                              "XREADGROUP GROUP g c STREAMS s 0; HSET h a 1 b 2; HSET i a 1;"
                              "HPEXPIRE h 2000 FIELDS 1 a; HPEXPIRE i 2000 FIELDS 1 a")
            importer.cut_over()
            wait_until(lambda: resp(cluster.resp(1), "HGET", "i", "a") is None, LIMIT_S,
                       "the fields expire")
            importer.verify()


@case("a file of Redis Enterprise is named as such")
def enterprise_file():
    path = new_directory() / "dump.rdb"
    path.write_bytes(b"REDIS0011\xfe\x00\x6b\x7f\xff\x00\x01k\x01v\xff" + bytes(8))
    with new_cluster() as cluster:
        contains(tool(cluster, "import", "rdb", path, code=1), "Redis Enterprise")


main()

#!/usr/bin/python3
# takes: 8 s
"""An import neither overwrites nor leaves behind keys unless it is told to."""
import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, contains, equal, main, run, settled
from helpers.following import Importer, Redis, Relay


def quorate(*words, code=0):
    got, out, err = run([QUORATE, *words])
    equal(got, code, out + err)
    return out + err


@case("--skip keeps the keys that a client creates after the import has looked for them")
def skip():
    with Serve(1, ["--shards", 4]) as cluster, Redis() as source:
        cluster.start_all()
        settled(cluster.resp(1), "DEL", "string")
        here = Resp(cluster.resp(1))
        for suffix in ("", " alone", "{stray"):
            source.ok("SET", "string" + suffix, "imported", "EX", 9999)
            source.ok("RPUSH", "list" + suffix, "imported")

        def create_meanwhile(request):
            if b"imported" in request or b"DEL" in request:
                if here.ok("SETNX", "string", "own"):
                    here.ok("RPUSH", "list", "own")
        relay = Relay(cluster.resp(1), create_meanwhile)
        output = quorate("import", "redis", source.address, "--skip", "--url",
                         f"redis://{relay.address}")
        equal((here.ok("GET", "string"), here.ok("LRANGE", "list", 0, -1)), (b"own", [b"own"]))
        contains(output, "2 keys were there before")
        equal(sorted(here.ok("KEYS", "*")), sorted(source.ok("KEYS", "*")))
        equal(here.ok("PEXPIRETIME", "string alone") > 0, True)

        url = f"redis://127.0.0.1:{cluster.resp(1)}"
        here.ok("SET", "string{string}quorate-import", "left by an interrupted import")
        quorate("import", "redis", source.address, "--skip", "--url", url)
        equal(sorted(here.ok("KEYS", "*")), sorted(source.ok("KEYS", "*")))

        quorate("keyspace", "create", "loose", "--engine", "leaderless", "--url", url)
        contains(quorate("import", "redis", source.address, "--skip", "--keyspace", "loose",
                         "--url", url, code=1), "is leaderless")


@case("a cut-over leaves a database with keys behind only with --skip-databases")
def databases():
    with Serve(1, ["--shards", 1]) as cluster, Redis() as source:
        cluster.start_all()
        source.ok("SELECT", 3)
        source.ok("SET", "job", 1)
        with Importer(source.address, cluster) as following:
            output = following.run("--cut-over", "--pause-ms", 20000, code=1)
            contains(output, "database 3 has keys that were not imported")
            source.ok("SET", "job", 2)
            following.cut_over("--skip-databases")


main()

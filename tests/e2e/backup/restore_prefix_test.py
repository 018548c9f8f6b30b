#!/usr/bin/python3
# takes: 10 s
"""`quorate restore --prefix`: some keys of a backup or an archive, in a keyspace of their own."""
import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, equal, main, new_directory, run,
                     wait_until)


@case("only the keys with the prefix are restored and verified, from a backup and from an archive")
def prefix():
    directory = new_directory()
    with Serve(1) as cluster:
        cluster.start_all()
        url = ("--url", f"http://127.0.0.1:{cluster.http(1)}")

        def tool(*words, code=0):
            got, out, err = run([QUORATE, *words, *url], cwd=directory)
            equal(got, code, f"{words}: {err}")
            return out + err

        with Resp(cluster.resp(1)) as connection:
            for owner in ("cart", "user"):
                connection.ok("MSET", *(word for i in range(300) for word in (f"{owner}:{i}", i)))
                connection.ok("RPUSH", f"{owner}:list", *range(3000))
                connection.ok("HSET", f"{owner}:hash", "a", 1, "b", 2)
                connection.ok("XADD", f"{owner}:stream", "1-1", "f", "v")
            connection.ok("SET", "cart:timed", "x", "EX", 3600)
            tool("backup", "backup")
            archiver = Process([QUORATE, "backup", "archive", "--follow", *url], directory,
                               cwd=directory)
            wait_until(lambda: "\nrestorable" in "\n" + run(
                [QUORATE, "backup", "archive", "--list"], cwd=directory)[1], 60, "a base")
            equal(archiver.stop(), 0)
            for name, (start, count, *source) in enumerate((
                    ("user:", 303, "backup"), ("cart:", 304, "backup", "--shift-deadlines"),
                    ("user:", 303, "archive", "--at", "latest"), ("none", 0, "backup"))):
                contains(tool("restore", *source, "--keyspace", 0, "--as", f"k{name}", "--prefix",
                              start), f"and verified: it holds {count} keys")
                connection.ok("SELECT", f"k{name}")
                equal((connection.ok("DBSIZE"), len(connection.ok("KEYS", start + "*"))),
                      (count, count))
                equal(connection.ok("LLEN", start + "list"), 3000 if count else 0)
        contains(tool("restore", "backup", "--prefix", "user:", code=2), "--prefix needs --as")


main()

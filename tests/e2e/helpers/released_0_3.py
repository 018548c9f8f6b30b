"""What the fixtures of release 0.3.0 contain beyond released_0_2.py."""
from harness import Resp, equal
from helpers.released import EXPIRES_AT_MS, GENERATIONS

DATABASE = 6
KEYSPACE = ("keyspace", "create", "accounts", "--shards", 2, "--rf", 1, "--number", DATABASE)
ACCOUNTS = [f"account {i}" for i in range(8)]  # In both shards.


def fill(port, generation):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        client.ok("HSET", f"{generation}:fields", "kept", 1, "expiring", 2, "expired", 3)
        client.ok("HPEXPIREAT", f"{generation}:fields", EXPIRES_AT_MS, "FIELDS", 1, "expiring")
        client.ok("HPEXPIRE", f"{generation}:fields", 1, "FIELDS", 1, "expired")
        client.ok("GEOADD", f"{generation}:places", 13.361389, 38.115556, "Palermo")
        client.ok("FUNCTION", "LOAD", f"#!lua name={generation}\n"
                  f"redis.register_function('{generation}', function() return 7 end)")
        client.ok("MULTI")
        for amount, name in enumerate(ACCOUNTS):
            client.ok("INCRBY", f"{generation}:{name}", amount)
        client.ok("EXEC")
        client.ok("RESTORE", f"{generation}:restored", 0, client.ok("DUMP", f"{generation}:places"))


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for generation in GENERATIONS:
            equal(client.ok("HPEXPIRETIME", f"{generation}:fields", "FIELDS", 3,
                            "kept", "expiring", "expired"), [-1, EXPIRES_AT_MS, -2])
            for name in ("places", "restored"):
                equal(client.ok("GEOHASH", f"{generation}:{name}", "Palermo"), [b"sqc8b49rny0"])
            equal(client.ok("FCALL", generation, 0), 7)
            equal(client.ok("MGET", *(f"{generation}:{name}" for name in ACCOUNTS)),
                  [str(amount).encode() for amount in range(len(ACCOUNTS))])
        equal(client.ok("DBSIZE"), (3 + len(ACCOUNTS)) * len(GENERATIONS))

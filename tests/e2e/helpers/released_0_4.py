"""What the fixtures of release 0.4.0 contain beyond released_0_3.py."""
from harness import Resp, equal, new_directory
from helpers.released import GENERATIONS

DATABASE = 7
# The commands that create the keyspace and give it a prefix rule.
SETUP = (("keyspace", "create", "queues", "--shards", 2, "--rf", 1, "--number", DATABASE),
         ("reshard", "queues", "--prefix", "queue:"))
ENCRYPTION_KEY = bytes(range(32)).hex()
HIGH_BIT = 1_000_000  # The bitmap has several chunks.
ADD_TO_PRICE = "return redis.call('HINCRBY', KEYS[1], tonumber(ARGV[1]), ARGV[2])"
PUSH_AND_PUBLISH = ("for _, key in ipairs(KEYS) do redis.call('RPUSH', key, 0.1) end "
                    "return redis.call('PUBLISH', 'jobs', 'pushed')")


def key_flags():
    path = new_directory() / "key"
    path.write_text(ENCRYPTION_KEY)
    path.chmod(0o600)
    return ["--encryption-key-file", path]


def _lists(generation):
    """Keys that the prefix rule keeps in one shard, and keys in both shards."""
    return [[f"{prefix}{generation}:{i}" for i in range(8)] for prefix in ("queue:", "")]


def fill(port, generation):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        client.ok("EVAL", ADD_TO_PRICE, 1, f"{generation}:prices", "19.99", 5)
        for keys in _lists(generation):
            client.ok("EVAL", PUSH_AND_PUBLISH, len(keys), *keys)
        client.ok("SETBIT", f"{generation}:bits", HIGH_BIT, 1)
        stream = f"{generation}:stream"
        client.ok("XGROUP", "CREATE", stream, "group", "$", "MKSTREAM")
        client.ok("XREADGROUP", "GROUP", "group", "idle", "STREAMS", stream, ">")
        for number in (1, 2, 3):
            client.ok("XADD", stream, number, "field", number)
        client.ok("XREADGROUP", "GROUP", "group", "busy", "COUNT", 2, "STREAMS", stream, ">")
        client.ok("XTRIM", stream, "MAXLEN", 2)


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for generation in GENERATIONS:
            equal(client.ok("HGETALL", f"{generation}:prices"), [b"19.99", b"5"])
            equal(client.ok("EVAL", "return redis.call('HGET', KEYS[1], 19.99)", 1,
                            f"{generation}:prices"), b"5")
            for key in sum(_lists(generation), []):
                equal(client.ok("LRANGE", key, 0, -1), [b"0.1"])
            equal(client.ok("BITPOS", f"{generation}:bits", 1), HIGH_BIT)
            equal(client.ok("STRLEN", f"{generation}:bits"), HIGH_BIT // 8 + 1)
            stream = f"{generation}:stream"
            equal([entry[0] for entry in client.ok("XRANGE", stream, "-", "+")], [b"2-0", b"3-0"])
            equal(client.ok("XPENDING", stream, "group"), [2, b"1-0", b"2-0", [[b"busy", b"2"]]])
            equal([one[1] for one in client.ok("XINFO", "CONSUMERS", stream, "group")],
                  [b"busy", b"idle"])
        equal(client.ok("DBSIZE"), 19 * len(GENERATIONS))

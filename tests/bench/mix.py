"""The loads that cost.py counts: the common reads and writes of every type.

A small collection is one of 500 with 10 elements each. A large one has 20,000 elements.
"""
import dataclasses
import hashlib
import itertools
import random

KEYS, SMALL_KEYS, SMALL, LARGE = 4000, 500, 10, 20000
VALUE = "x" * 128
LIMITER = ("redis.call('zremrangebyscore', KEYS[1], 0, ARGV[1] - 500) "
           "redis.call('zadd', KEYS[1], ARGV[1], ARGV[1]) redis.call('expire', KEYS[1], 60) "
           "return redis.call('zcard', KEYS[1])")
SCRIPTS = {
    "empty": "return 1",
    "getter": "return redis.call('get', KEYS[1])",
    "setter": "return redis.call('set', KEYS[1], ARGV[1])",
    "unlock": "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end",
    "limiter": LIMITER,
}
SHAS = {name: hashlib.sha1(text.encode()).hexdigest() for name, text in SCRIPTS.items()}


def library(name, functions):
    return f"#!lua name={name}\n" + "".join(
        f"redis.register_function('{name}{i}', function(keys, args) "
        f"return redis.call('incrby', keys[1], args[1] + {i}) end)\n" for i in range(functions))


def small(command, name, words_of):
    return [(command, f"app:{name}:{key}", *(word for i in range(SMALL) for word in words_of(i)))
            for key in range(SMALL_KEYS)]


def large(command, name, words_of):
    return [(command, f"app:{name}", *(word for i in range(at, at + 500) for word in words_of(i)))
            for at in range(0, LARGE, 500)]


def scored(i):
    return i * 7919 % LARGE * 50, f"m{i}"


# The commands that create what the loads work on.
DATA = {
    "strings": lambda: [("MSET", *(word for i in range(at, at + 100)
                                   for word in (f"app:key:{i}", VALUE)))
                        for at in range(0, KEYS, 100)],
    "hashes": lambda: small("HSET", "hash", lambda i: (f"m{i}", i)),
    "hash": lambda: large("HSET", "hash", lambda i: (f"m{i}", i)),
    "lists": lambda: small("RPUSH", "list", lambda i: (f"m{i}",)),
    "list": lambda: large("RPUSH", "list", lambda i: (VALUE,)),
    "sets": lambda: small("SADD", "set", lambda i: (f"m{i}",)),
    "set": lambda: large("SADD", "set", lambda i: (f"m{i}",)),
    "zsets": lambda: small("ZADD", "zset", scored),
    "zset": lambda: large("ZADD", "zset", scored),
    "stream": lambda: [*(("XADD", "app:stream", f"{i + 1}-0", "f", VALUE) for i in range(1000)),
                       ("XGROUP", "CREATE", "app:jobs", "workers", "$", "MKSTREAM")],
    "hlls": lambda: small("PFADD", "hll", lambda i: (f"m{i}",)),
    "hll": lambda: large("PFADD", "hll", lambda i: (f"m{i}",)),
    "bitmap": lambda: [("SETBIT", "app:bitmap", 50 * LARGE, 1)],
    "geo": lambda: large("GEOADD", "geo", lambda i: (i % 200 / 100, i // 200 / 100, f"m{i}")),
    "scripts": lambda: [("SCRIPT", "LOAD", text) for text in SCRIPTS.values()],
    "libraries": lambda: [("FUNCTION", "LOAD", library("few", 3)),
                          ("FUNCTION", "LOAD", library("many", 1000))],
}


@dataclasses.dataclass(frozen=True)
class Load:
    """Commands that a client repeats. Their number divides 16, so a pipeline holds whole rounds."""
    data: str  # Keys of DATA, separated by spaces.
    template: str  # Commands separated by semicolons, with the fields that `commands` fills in.
    pipeline: int = 0  # How many commands a client sends at once; 0 = as cost.py is told.
    changes: bool = True  # Whether most of its requests do. Only ALONE says so.

    def commands(self):
        """An endless sequence, the same in every run."""
        draw = random.Random(1).randrange
        for count in itertools.count(1):
            text = self.template.format(
                count=count, key=draw(KEYS), other=draw(KEYS), small=draw(SMALL_KEYS), hot=draw(50),
                few=draw(SMALL), many=draw(LARGE), score=draw(50 * LARGE), value=VALUE, **SHAS)
            yield from (line.split() for line in text.split(";"))


LOADS = {name: Load(data, template) for name, data, template in [
    ("GET", "strings", "GET app:key:{key}"),
    ("MGET", "strings", "MGET app:key:{key} app:key:{other} app:key:{small} app:absent:{key}"),
    ("SET", "strings", "SET app:key:{key} {value}"),
    ("SET EX", "", "SET app:session:{small} {value} EX 600"),
    ("INCR", "", "INCR app:counter:{small}"),
    ("EXISTS, TTL", "strings", "EXISTS app:key:{key}; TTL app:key:{other}"),
    ("SET NX, DEL", "", "SET app:lock:{count} owner NX PX 600000; DEL app:lock:{count}"),
    ("HGETALL small", "hashes", "HGETALL app:hash:{small}"),
    ("HSET small", "hashes", "HSET app:hash:{small} m{few} {count}"),
    ("HGET large", "hash", "HGET app:hash m{many}"),
    ("HINCRBY large", "hash", "HINCRBY app:hash m{many} 1"),
    ("LRANGE small", "lists", "LRANGE app:list:{small} 0 -1"),
    ("LPUSH, LTRIM small", "lists", "LPUSH app:list:{small} n{count}; LTRIM app:list:{small} 0 9"),
    ("LRANGE large", "list", "LRANGE app:list 0 9"),
    ("LPUSH large", "list", "LPUSH app:list {value}"),
    ("RPOP large", "list", "RPOP app:list"),
    ("SMEMBERS small", "sets", "SMEMBERS app:set:{small}"),
    ("SADD, SREM small", "sets", "SADD app:set:{small} n{count}; SREM app:set:{small} n{count}"),
    ("SISMEMBER large", "set", "SISMEMBER app:set m{many}"),
    ("SADD large", "set", "SADD app:set n{score}"),
    ("ZRANGE small", "zsets", "ZRANGE app:zset:{small} 0 -1 WITHSCORES"),
    ("ZINCRBY small", "zsets", "ZINCRBY app:zset:{small} {many} m{few}"),
    ("ZSCORE, ZRANK large", "zset", "ZSCORE app:zset m{many}; ZRANK app:zset m{many}"),
    ("ZRANGEBYSCORE large", "zset", "ZRANGEBYSCORE app:zset {score} +inf LIMIT 0 10"),
    ("ZADD large", "zset", "ZADD app:zset {score} m{many}"),
    ("ZPOPMIN large", "zset", "ZPOPMIN app:zset"),
    ("XRANGE", "stream", "XRANGE app:stream {small} + COUNT 10"),
    ("XADD MAXLEN", "stream", "XADD app:stream MAXLEN ~ 1000 * f {value}"),
    ("XADD, XREADGROUP", "stream",
     "XADD app:jobs * f {value}; XREADGROUP GROUP workers w{few} COUNT 1 STREAMS app:jobs >"),
    ("PFADD small", "hlls", "PFADD app:hll:{small} n{count}"),
    ("PFADD large", "hll", "PFADD app:hll n{count}"),
    ("PFCOUNT large", "hll", "PFCOUNT app:hll"),
    ("SETBIT, GETBIT", "bitmap", "SETBIT app:bitmap {score} 1; GETBIT app:bitmap {many}"),
    ("GEOSEARCH large", "geo", "GEOSEARCH app:geo FROMMEMBER m{many} BYRADIUS 1200 m"),
    ("GET, HGET", "strings hashes", "GET app:key:{key}; HGET app:hash:{small} m{few}"),
    ("GET, SET, HGET, INCR", "strings hashes",
     "GET app:key:{key}; SET app:key:{other} {value}; HGET app:hash:{small} m{few};"
     "INCR app:counter:{small}"),
    ("MULTI, INCR, EXPIRE, EXEC", "",
     "MULTI; INCR app:rate:{hot}; EXPIRE app:rate:{hot} 600; EXEC"),
    ("EVALSHA of return 1", "scripts", "EVALSHA {empty} 0"),
    ("EVALSHA of a SET", "scripts strings", "EVALSHA {setter} 1 app:key:{key} {value}"),
    ("SET NX, EVALSHA of an unlock", "scripts",
     "SET app:mutex:{count} owner NX PX 600000; EVALSHA {unlock} 1 app:mutex:{count} owner"),
    ("EVALSHA of a rate limiter", "scripts", "EVALSHA {limiter} 1 app:limit:{hot} {count}"),
    ("FCALL, 3 functions", "libraries", "FCALL few1 1 app:calls:{hot} 1"),
    ("FCALL, 1000 functions", "libraries", "FCALL many{small} 1 app:calls:{hot} 1"),
]}

# A leader tests whether a write changes anything only if no more input follows it. So these are
# sent one request at a time. It stops testing a command that always changes something, and the
# loads with a rare miss keep it testing.
ALONE = {name: Load(*fields) for name, *fields in [
    ("SET alone", "strings", "SET app:key:{key} {value}", 1, True),
    ("SET NX alone", "", "SET app:taken:{count} owner NX", 1, True),
    ("SET NX alone, 1 in 16 fails", "",
     ";".join(f"SET app:held:{{count}}:{i % 15} owner NX" for i in range(16)), 1, True),
    ("RPOP alone", "list", "RPOP app:list", 1, True),
    ("RPOP alone, 1 in 16 is empty", "list", "RPOP app:list;" * 15 + "RPOP app:none", 1, True),
    ("MULTI of INCR, EXPIRE alone", "",
     "MULTI; INCR app:rate:{hot}; EXPIRE app:rate:{hot} 600; EXEC", 4, True),
    ("MULTI of HGET, HDEL alone", "hash",
     "MULTI; HGET app:hash m{count}; HDEL app:hash m{count}; EXEC", 4, True),
    ("EVALSHA of a SET alone", "scripts strings", "EVALSHA {setter} 1 app:key:{key} {value}", 1,
     True),
    ("failing SET NX", "strings", "SET app:key:{key} owner NX", 1, False),
    ("empty RPOP", "", "RPOP app:none", 1, False),
    ("MULTI of HGET, HDEL of nothing", "hashes",
     "MULTI; HGET app:hash:{small} none; HDEL app:hash:{small} none; EXEC", 4, False),
    ("EVALSHA of a GET", "scripts strings", "EVALSHA {getter} 1 app:key:{key}", 1, False),
]}
EVERY_LOAD = {**LOADS, **ALONE}


def data_of(names):
    """The commands that prepare a server for these loads. One key has a TTL, as on most servers."""
    wanted = {part for name in names for part in EVERY_LOAD[name].data.split()}
    return [("SET", "app:expires", 1, "EX", 100000),
            *(command for part, make in DATA.items() if part in wanted for command in make())]

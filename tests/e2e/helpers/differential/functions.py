"""FUNCTION, FCALL and FCALL_RO. Each change waits for leases, so few of them succeed here."""
ONE_SHARD = True
HEAD = "#!lua name=a\n"
F = "function() return 1 end"
LIBRARY = """#!lua name="shop"
local function join(words) return table.concat(words, ',') end
local version = redis.REDIS_VERSION_NUM
redis.register_function('Call', function(keys, args) return redis.call(unpack(args)) end)
redis.register_function('show', function(keys, args) return {join(keys), join(args)} end)
redis.register_function('global', function() return KEYS end)
redis.register_function('fails', function() error('x') end)
local loading = redis
redis.register_function('late', function() loading.register_function('x', join) end)
redis.register_function('later', function() redis.register_function('x', join) end)
redis.register_function{function_name='read', description='reads', flags={'allow-stale',
    'NO-WRITES'}, callback=function(keys, args) return redis.call(unpack(args)) end}
"""
REFUSED = [
    "return 1", "#!lua", "#!lua\n", "#! name=a\n", "#!js name=a\n", "#!lua name=\n",
    '#!lua name="a\n', "#!lua name=a-b\n", "#!lua name=a name=b\n", "#!lua name=a flags=x\n",
] + [HEAD + code for code in (
    "", "x x", "return nil + 1", "a = 1", "local f = string.len", "redis.call('ping')",
    "redis.x = 1", "redis.log(9, 1)", "redis.register_function()", "redis.register_function('f')",
    f"redis.register_function(nil, {F})", "redis.register_function('f', 1)",
    f"redis.register_function('a b', {F})", f"redis.register_function('SHOW', {F})",
    f"redis.register_function('f', {F}) redis.register_function('f', {F})",
    *("redis.register_function{" + named + "}" for named in (
        "1", "[{}]=1", "x=1", "function_name='f'", f"callback={F}", "function_name={}",
        "callback=1", "description={}", "flags=1",
        f"function_name='f', callback={F}, flags={{'what'}}")))]
# FUNCTION DUMP of redis-server 7.0 without libraries, and with one that it has compressed.
EMPTY = b"\n\x00]\x9b\\@\x0f\x7f\xa2\xda"
PACKED = (b'\xf5\xc3@\xb1@\xc0\x1f#!lua name=a\nredis.register_func\x1ftion{FUNCTION_NAME="f",callb'
          b'ack=\xc0#\x1d(k,a) return KEYS end,flags={" -\x1aow-cross-slot-keys","no-clu@l \x0c\x08'
          b'NO-WRITES \x0b\x800\x02oom\xe0\x00\x0b\x0estale"},descrip@\x97\x03=""}\n\x00\xa1\xc0d'
          b'\xa2v\xeef\xb6')

FIXED = [
    ("FUNCTION", "LIST"), ("FUNCTION", "DUMP"), ("FUNCTION", "STATS"), ("FCALL", "show", "0"),
    ("FUNCTION", "LOAD", LIBRARY), ("FUNCTION", "LOAD", LIBRARY),
    *(("FUNCTION", "LOAD", "REPLACE", text) for text in REFUSED),
    ("FUNCTION", "LOAD", "NOW", LIBRARY), ("FUNCTION", "LOAD"), ("FUNCTION", "KILL"),
    ("FCALL", "SHOW", "2", "a", "b", "c"), ("FCALL", "show", "x"), ("FCALL", "show", "-1"),
    ("FCALL", "show", "1"), ("FCALL", "call", "0", "set", "n", "1"),
    ("FCALL", "call", "0", "lpop", "n"), ("FCALL", "call", "0", "fcall", "show", "0"),
    ("FCALL", "global", "0"), ("FCALL", "fails", "0"), ("FCALL", "late", "0"),
    ("FCALL", "later", "0"), ("FCALL_RO", "show", "0"), ("FCALL_RO", "read", "0", "get", "n"),
    ("FCALL", "read", "0", "del", "n"), ("COMMAND", "GETKEYS", "FCALL", "f", "1", "k", "v"),
    ("MULTI",), ("FCALL", "call", "0", "incr", "n"), ("FCALL", "none", "0"), ("GET", "n"),
    ("EXEC",),
    ("FUNCTION", "RESTORE", EMPTY), ("FUNCTION", "RESTORE", PACKED[1:]),
    ("FUNCTION", "RESTORE", PACKED, "NOW"), ("FUNCTION", "RESTORE", PACKED, "FLUSH", "NOW"),
    ("FUNCTION", "RESTORE", PACKED), ("FUNCTION", "RESTORE", PACKED, "APPEND"),
    ("FUNCTION", "LIST", "WITHCODE"), ("FUNCTION", "LIST", "LIBRARYNAME", "S*"),
    ("FUNCTION", "LIST", "LIBRARYNAME"), ("FUNCTION", "LIST", "WITHCODE", "WITHCODE"),
    ("FUNCTION", "STATS"), ("FUNCTION", "DELETE", "SHOP"), ("FUNCTION", "FLUSH", "NOW"),
    ("FUNCTION", "RESTORE", PACKED, "FLUSH"), ("FCALL", "show", "0"),
    ("FUNCTION", "DELETE", "a"), ("FUNCTION", "LIST"),
]


def in_order(value):
    """Lists of libraries and of functions have no order."""
    if isinstance(value, dict):
        return {name: in_order(item) for name, item in value.items()}
    if not isinstance(value, list):
        return value
    items = [in_order(item) for item in value]
    return sorted(items, key=repr) if items and isinstance(items[0], (list, dict)) else items


def normalize(reply, words):
    return in_order(reply) if tuple(words[:2]) == ("FUNCTION", "LIST") else reply


def generators(draw):
    return [lambda: ("FCALL", "missing", "1", draw.key())]

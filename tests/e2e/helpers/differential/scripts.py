"""Lua scripts: conversions, error texts, the libraries, and scripts in transactions."""
import hashlib

from harness import Error

ONE_SHARD = True

CALL = "return redis.call(unpack(ARGV))"
PCALL = "return redis.pcall(unpack(ARGV))"
CALL3 = "redis.setresp(3) return redis.call(unpack(ARGV))"
SHOW = "local r = redis.pcall(unpack(ARGV)) return {type(r), type(r) == 'table' and #r, r}"
HEX = "local function hex(s) return (s:gsub('.', function(c) return ('%02x'):format(c:byte()) " \
      "end)) end "

BODIES = [
    # Conversions.
    "return", "return 1, 2", "return -3.99", "return 1e30", "return 0/0", "return true",
    "return false", "return {1, 'a', {2, false, true}, nil, 5}", "return {ok='a\\r\\nb'}",
    "return {err='MY a\\nb'}", "return {1, {err='E x'}, {ok='y'}}", "return {ok=1, 7}",
    "return {double=3.25}", "return {double=1/0}",
    "return {map={a={map={b=1}}}}", "return {set={a=true}}", "return _G", "return pcall",
    "redis.setresp(3) return {true, false}",
    "return setmetatable({}, {__index=function() error('x') end})",
    "return {err='ELSEWHERE 1'}", "return redis.error_reply('TRYAGAIN later')",
    # Errors.
    "error('x')", "error()", "error(12)", "error({err='MY text'})", "\n\nerror('x', 0)",
    "return (", "return x", "x = 1", "redis.call = 1", "setmetatable(_G, {})",
    "rawset(_G, 'x', 1)", "local t = nil; return t.x", "return 1 + {}", "assert(false, 'no')",
    "return redis.call()", "return redis.pcall()", "return redis.call('nope')",
    "return redis.call('get')", "return redis.call('get', {})", "return redis.call('multi')",
    "return redis.call('eval', 'return 1', 0)", "return redis.call('blpop', 'a', 0)",
    "return {pcall(redis.call, 'get')}", "return {pcall(error, 'x')}",
    "return {xpcall(function() redis.call('get') end, function(e) return e.err end)}",
    "local function f() return 1 + f() end return (pcall(f))",
    "return os", "return io", "return require", "return package", "return debug",
    "return loadstring('return 5')()", "return {loadstring('(')}",
    # The redis table.
    "return redis.error_reply('')", "return redis.error_reply('word')",
    "return redis.error_reply('-MY two words\\r\\n')", "return redis.error_reply()",
    "return redis.status_reply('fine')", "return redis.status_reply(1)",
    "return redis.sha1hex('abc')", "return redis.sha1hex()", "return redis.log(9, 'x')",
    "return redis.log(redis.LOG_DEBUG, 'x', 1)", "return redis.log(1)", "redis.setresp(4)",
    "return redis.replicate_commands()", "redis.set_repl(redis.REPL_ALL)", "redis.set_repl(9)",
    "return redis.acl_check_cmd('get', 'a')", "return redis.acl_check_cmd('nope')",
    "return redis.call('ping')", "return redis.call('echo', 0.5)",
    "return redis.call('echo', 2^53)", "return redis.call('echo', -0)",
    "return #redis.call('time')", "return redis.call('select', 1)",
    "redis.call('set', 'a', 1) error('after a write')", "return redis.call('get', 'a')",
    "redis.call('set', 'b', 1) redis.call('del', 'a') return {redis.call('keys', '*'), "
    "redis.call('randomkey'), redis.call('dbsize'), redis.call('scan', 0, 'count', 100)}",
    "return {type(rawget(_G, 'redis')), type(rawget(redis, 'setresp')), rawget(_G, 'none')}",
    "local n = 0 for _ in pairs(bit) do n = n + 1 end return n",
    "redis.call('mset', 'a', 1, 'b', 2) return redis.call('del', 'a', 'none', 'b', 'a')",
    "redis.call('set', 'a', 1) redis.call('flushdb') redis.call('set', 'b', 1) "
    "return redis.call('keys', '*')", "return redis.call('exists', 'a', 'b')",
    "return redis.call('info', 'replication'):match('role:%a+')",
    # Libraries.
    "return cjson.encode({1, 'a/\\0', {x=cjson.null}, 0.1, {}})", "return cjson.decode('[1')",
    "return cjson.decode('{\"a\": [1.5, \"\\\\u00e9\"]}').a", "return cjson.encode(pcall)",
    "local t = {} t[1] = t return cjson.encode(t)", "return cjson.encode({[1000]=1})",
    HEX + "return hex(cmsgpack.pack(0, 127, 128, 255, 256, 65536, 2^32, -1, -32, -33, -128, "
    "-129, -32769, -2^31, -2^31-1, 0.5, 0.1, 1/0, 2^63, nil, true, {}, {1}, {a=1}, {[2]=1}))",
    "return {cmsgpack.unpack(cmsgpack.pack(1, 'a', {1, {2}}))}", "return cmsgpack.pack()",
    "return cmsgpack.unpack('\\146\\1')", "return cmsgpack.unpack('\\193')",
    "return {cmsgpack.unpack_one('\\1\\2')}", "return {cmsgpack.unpack_limit('\\1\\2\\3', 2, 1)}",
    "return cmsgpack.unpack_one('\\1', 5)",
    HEX + "return hex(struct.pack('>bBhHi3I<ldfc2sx!4bi', -1, 255, -2, 3, -4, 5, -6, 0.1, 0.5, "
    "'abc', 'de', 1, 2))",
    "return {struct.unpack('>Bc0<hs', '\\2ab\\254\\255x\\0')}", "return struct.size('!bdc3')",
    "return struct.unpack('i', 'a')", "return struct.pack('q', 1)", "return struct.size('i99')",
    "return struct.pack('c5', 'a')", "return struct.unpack('b', 'a', 0)",
    "return {bit.band(12, 10), bit.lshift(1, 31), bit.tohex(255, -4), bit.tohex(1)}",
    "return {('a.b'):find('.', 1, true)}", "return {('k=v'):match('(%w+)=()')}",
    "return {('abc'):gsub('%w', {a=1, b=false})}", "return ('a'):find('[a')",
    "local t = {3, 1, 2} table.sort(t) table.insert(t, 1, table.remove(t)) return t",
    "return {coroutine.wrap(function() coroutine.yield(redis.call('ping')) end)()}",
    # Shebangs.
    "#!lua\nreturn 1", "#!lua", "#!js\nreturn 1", "#!lua x=y\n", "#!lua flags=what\n",
    "#!lua flags=no-writes,allow-stale\nreturn redis.call('del', 'a')", "#!lua\n\nerror('x')",
]
SHA = hashlib.sha1(b"return {KEYS, ARGV}").hexdigest()

FIXED = [("EVAL", body, "0") for body in BODIES] + [
    ("SCRIPT", "FLUSH"), ("SCRIPT", "FLUSH", "NOW"), ("SCRIPT", "KILL"),
    ("EVALSHA", SHA, "0"), ("EVALSHA", "short", "0"), ("SCRIPT", "LOAD", "return ("),
    ("SCRIPT", "EXISTS", SHA, "x"), ("SCRIPT", "LOAD", "return {KEYS, ARGV}"),
    ("SCRIPT", "EXISTS", SHA, "x"), ("EVALSHA", SHA.upper(), "2", "a", "b", "c"),
    ("EVALSHA_RO", SHA, "0", ""), ("EVALSHA", SHA, "-1"), ("EVALSHA", SHA, "2", "a"),
    ("EVALSHA", SHA, "x"), ("EVAL_RO", CALL, "0", "get", "b"), ("EVAL_RO", CALL, "0", "del", "b"),
    ("EVAL_RO", "#!lua\nreturn 1", "0"),
    ("MULTI",), ("PING",), ("PING", "a"), ("ECHO", "b"), ("UNWATCH",), ("EXEC",),
    ("MULTI",), ("SET", "n", "1"), ("EVAL", CALL, "0", "incr", "n"), ("EVALSHA", "0" * 40, "0"),
    ("EVAL", "return (", "0"), ("SCRIPT", "EXISTS", SHA), ("EVAL", "error('x')", "0"),
    ("GET", "n"), ("EXEC",),
    ("WATCH", "absent"), ("SET", "absent", "1"), ("DEL", "absent"), ("MULTI",), ("PING",),
    ("EXEC",),
    ("WATCH", "absent"), ("DEL", "absent"), ("SET", "n", "1"), ("MULTI",), ("INCR", "n"),
    ("EXEC",),
]


def normalize(reply, words):
    """Errors inside a reply as their text, so that they can be compared."""
    if not str(words[0]).startswith(("EVAL", "EXEC")):
        return reply
    if isinstance(reply, list):
        return [normalize(item, words) for item in reply]
    return f"-{reply}" if isinstance(reply, Error) else reply


def generators(draw):
    choice = draw.source.choice

    def command():
        return choice([
            ("get", draw.key()), ("set", draw.key(), draw.value()), ("incr", draw.key()),
            ("del", draw.key(), draw.key()), ("rpush", draw.key(), draw.value()),
            ("lpop", draw.key(), "2"), ("lrange", draw.key(), "0", "-1"),
            ("hset", draw.key(), "f", draw.value()), ("hgetall", draw.key()),
            ("hget", draw.key(), "f"), ("sadd", draw.key(), "m"), ("smembers", draw.key()),
            ("type", draw.key()), ("setnx", draw.key(), "1"), ("mget", draw.key(), draw.key()),
        ])

    return [
        lambda: ("EVAL", choice([CALL, PCALL, CALL3, SHOW]), "0", *command()),
        lambda: ("EVAL_RO", PCALL, "0", *command()),
    ]

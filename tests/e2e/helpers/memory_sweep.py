"""Runs every command of the command table on inputs twice the size of a memory budget.

A line of RECIPES is a command. `@list` and its like are the inputs, `@any` is each collection in
turn, and `@to` is a key that does not exist. `@strings` is the names of all large strings, `@item`
an element of the collections, and `@value` a value of the largest size. `WORD*N` repeats a word,
or words with commas between them, and a `%` in them counts. A line with `!` destroys its input.
"""
import contextlib
import hashlib
import pathlib
import re

from harness import ROOT, Error, Resp, encode, equal, expect, note, wait_until

MIB = 1 << 20
BUDGET = 80 * MIB
OPTIONS = ("--shards", "2", "--request-timeout-ms", "100000")
VALUE = b"v" * (2 * MIB)
WAYS = ("alone", "in MULTI", "in a script", "across shards")
# The short sweep takes the ways in turn for the other recipes.
ALWAYS_ALL_WAYS = ("copy @any @to", "lrange @list 0 -1", "eval @loop 80 @strings PUBLISH @value")
COUNTERS = {"list": "LLEN", "set": "SCARD", "hash": "HLEN", "zset": "ZCARD", "stream": "XLEN"}
CALL = "local reply = redis.pcall(unpack(ARGV)) return reply"
LOOP = "for _, key in ipairs(KEYS) do redis.call(ARGV[1], key, unpack(ARGV, 2)) end"
KEEP = "local t = {} for i, key in ipairs(KEYS) do t[i] = redis.call('GET', key) .. i end return t"
REPEAT = "local t = {} for i = 1, 80 do t[i] = ARGV[1] end return t"
LIBRARY = f"""#!lua name=sweep
redis.register_function('loop', function(KEYS, ARGV) {LOOP} end)
redis.register_function{{function_name = 'keep', flags = {{'no-writes'}},
                        callback = function(KEYS) {KEEP} end}}"""
CONSTANTS = {"@value": VALUE, "@loop": LOOP, "@keep": KEEP, "@repeat": REPEAT, "@all": 10 ** 9,
             "@loop_sha": hashlib.sha1(LOOP.encode()).hexdigest(), "@empty": "",
             "@keep_sha": hashlib.sha1(KEEP.encode()).hexdigest(), "@text": "ab" * 5500,
             "@later": 4 * 10 ** 12}

RECIPES = """
append @to @value; decr @to; decrby @to 1; delex @to; delifeq @string x; get @string; getdel @to
getex @string PERSIST; getrange @string 0 -1; getset @string @value; incr @to; incrby @to 1
incrbyfloat @to 1; set {a}text @text; lcs {a}text {a}text; mget @strings; mget @string*10
mset @to,@value*4; mset @to,@value*15; msetex 4 @to,@value*4; msetnx @to,@value*4
psetex @to 100000 @value; set @string @value GET; setex @to 100 @value; setnx @to @value
setrange @to 2000000 x; strlen @string; substr @string 0 -1
setbit {a}bits 134217727 1; bitcount {a}bits; bitfield @to SET,u8,1%00000,1*1000; get {a}bits
bitfield_ro {a}bits GET u8 0; bitop OR @to @strings; bitop NOT @to {a}bits; bitpos {a}bits 1
getbit {a}bits 7; pfadd {a}sketch @value*4; pfcount {a}sketch*500; pfmerge @to {a}sketch*500
q.bitrestore @to 1%0000,x*3500; bitop ONE @to @strings; bitop DIFF @to {a}bits @strings
dump {a}bits; digest {a}bits; digest @string; set {a}bits x IFDEQ 0000000000000000
publish news @value; spublish @to @value
eval @loop 80 @strings PUBLISH @value; eval @loop 80 @strings SET @value; eval @repeat 0 @value
evalsha @loop_sha 80 @strings GETEX EX 100000; eval_ro @keep 80 @strings; eval_ro @repeat 0 @value
evalsha_ro @keep_sha 80 @strings; fcall loop 80 @strings GETEX EX 100000; fcall_ro keep 80 @strings

copy @any @to; copy @any @to DB 1; dump @any; exists @any @strings; expire @any 100000
expireat @any @later; expiretime @any; pexpire @any @all; pexpireat @any @later; persist @any
pexpiretime @any; pttl @any; ttl @any; touch @any @strings; type @any; object encoding @any
object freq @any; object idletime @any; object refcount @any; memory usage @any SAMPLES 0
rename @any @to; renamenx @any @to; move @any 1; restore @to 0 @dump; q.inspect @any
!del @any; !unlink @any; watch @any @strings
sort @list ALPHA LIMIT 0 1; sort @list BY nosort STORE @to; sort_ro @set ALPHA; sort @zset ALPHA
sort {a}numbers BY nosort GET {a}string* STORE @to; sort_ro {a}numbers BY {a}string* ALPHA
scan 0 COUNT 10000; keys *; randomkey; dbsize; cluster countkeysinslot 15495
cluster getkeysinslot 15495 10000; q.holdexpiry; q.resumeexpiry; q.outcome @string 1-a

lindex @list -1; linsert @list BEFORE none x; llen @list; lpos @list @item COUNT 0
lrange @list 0 -1
lpush @to @value*4; lpushx @list @item; rpush @to @value*15; rpushx @list @item; lset @list 5 @item
blmove @list @to LEFT LEFT 1; blpop @list 1; brpop @list 1; brpoplpush @list @to 1
lmove @list @to LEFT LEFT; rpoplpush @list @to; blmpop 1 1 @list LEFT COUNT @all
lmpop 1 @list RIGHT COUNT @all; lpop @list @all; rpop @list @all; lrem @list 0 @item
!ltrim @list 0 0

sadd @set %*7000; scard @set; sdiff @set @to; sdiffstore @to @set @to; sinter @set @set
sintercard 2 @set @set; sinterstore @to @set @set; sismember @set x; smembers @set
smismember @set %*7000; smove @set @to 1; srandmember @set -50000; srem @set %*7000
sscan @set 0 COUNT @all; sunion @set @to; sunionstore @to @set @set; spop @set @all

hexists @hash 1; hget @hash 1; hgetall @hash; hincrby @hash n 1; hincrbyfloat @hash n 1; hkeys @hash
hlen @hash; hmget @hash %*7000; hmget @hash 1*7000; hmset @to %,@value*4; hset @hash n%,1*3500
hrandfield @hash -50000 WITHVALUES; hscan @hash 0 COUNT @all; hsetnx @hash 1 x; hstrlen @hash 1
hvals @hash; hexpire @hash 100000 FIELDS 7000 %*7000; hexpireat @hash 4000000000 FIELDS 7000 %*7000
hpexpire @hash @all FIELDS 7000 %*7000; hpexpireat @hash @later FIELDS 7000 %*7000
hexpiretime @hash FIELDS 7000 %*7000; hpexpiretime @hash FIELDS 7000 %*7000
httl @hash FIELDS 7000 %*7000; hpttl @hash FIELDS 7000 %*7000; hpersist @hash FIELDS 7000 %*7000
hgetex @hash EX 100000 FIELDS 7000 %*7000; hsetex @hash EX 100000 FIELDS 3500 n%,1*3500
hgetdel @hash FIELDS 7000 %*7000; hdel @hash %*7000

zadd @zset %,%*3500; zcard @zset; zcount @zset -inf +inf; zdiff 2 @zset @to; zdiffstore @to 1 @zset
zincrby @zset 1 x; zinter 2 @zset @zset; zintercard 2 @zset @zset; zinterstore @to 2 @zset @zset
zlexcount @zset - +; zmscore @zset %*7000; zrandmember @zset -50000; zrange @zset 0 -1 WITHSCORES
zrangebylex @zset - +; zrangebyscore @zset -inf +inf; zrangestore @to @zset 0 -1; zrank @zset x
zrem @zset %*7000; zrevrange @zset 0 -1; zrevrangebylex @zset + -; zrevrangebyscore @zset +inf -inf
zrevrank @zset x; zscan @zset 0 COUNT @all; zscore @zset x; zunion 1 @zset; zunionstore @to 1 @zset
geoadd @zset 0 0 x; geodist @zset x x; geohash @zset x; geopos @zset x
georadius @zset 0 0 30000 km STORE @to; georadius_ro @zset 0 0 30000 km ASC
georadiusbymember @zset x 30000 km; georadiusbymember_ro @zset x 30000 km WITHCOORD
geosearch @zset FROMMEMBER x BYRADIUS 30000 km
geosearch @zset BYPOLYGON 4 -180 -85.05112878 -180 85 180 85 180 -85.05112878
geosearchstore @to @zset FROMMEMBER x BYRADIUS 30000 km
bzpopmax @zset 1; bzpopmin @zset 1; bzmpop 1 1 @zset MIN COUNT @all; zmpop 1 @zset MAX COUNT @all
zpopmax @zset @all; zpopmin @zset @all; !zremrangebylex @zset - +; !zremrangebyrank @zset 5 -5
!zremrangebyscore @zset 10 +inf

xadd @to * f,@value*4; xlen @stream; xrange @stream - +; xrevrange @stream + -
xread STREAMS @stream 0
xreadgroup GROUP g c STREAMS @stream >; xclaim @stream g c 0 %-1*7000 FORCE
xclaim @stream g c 0 %-1*7000 FORCE JUSTID; xreadgroup GROUP g c STREAMS @stream 0
xautoclaim @stream g d 0 0 COUNT 10000; xpending @stream g - + @all; xinfo consumers @stream g
xnack @stream g FAIL IDS 7000 %-1*7000 FORCE; xreadgroup GROUP g d CLAIM 0 STREAMS @stream >
xinfo groups @stream; xinfo stream @stream FULL COUNT 0; xgroup create @to g 0 MKSTREAM
xgroup createconsumer @stream g e; xgroup delconsumer @stream g d; xgroup setid @stream g 0
xdelex @stream ACKED IDS 7000 %-1*7000; !xackdel @stream g DELREF IDS 7000 %-1*7000
xack @stream g %-1*7000; xsetid @stream @later; xgroup destroy @stream g; xdel @stream %-1*7000
!xtrim @stream MAXLEN 1; q.xrestore @to x,@value*4

q.siblings @string; q.replace @string @empty @value; q.remove @string @empty
q.restore @to SET @value*4; !flushdb
"""
# Errors that are the right answer to a recipe. Any other one means that the recipe is wrong.
EXPECTED = re.compile("TOOBIG|script-memory|not allowed|inside MULTI|evicted|leaderless|sibling"
                      "|not tracked")


def take_peak(nodes, node):
    """The most resident memory since the last call, without the program's files. The kernel can
    drop those at any time, so an older high-water mark may include more of them than are left."""
    process = nodes.processes[node]
    sizes = process.memory()
    pathlib.Path(f"/proc/{process.pid}/clear_refs").write_text("5")  # Resets the mark.
    mapped = max(sizes["RssFile"], process.mapped_size)
    process.mapped_size = sizes["RssFile"]
    return sizes["VmHWM"] - mapped


def expect_within(nodes, node, what, budget=BUDGET):
    size = take_peak(nodes, node)
    expect(size <= budget, f"{what}: {size >> 20} MiB")
    return size


class Peaks:
    """Collects every step that passes the budget, so that one long run shows them all."""

    def __init__(self, nodes, budget):
        self.nodes, self.budget = nodes, budget
        self.highest = dict.fromkeys(nodes.all_nodes(), 0)
        self.excesses = []

    def record(self, what):
        for node in self.highest:
            size = take_peak(self.nodes, node)
            self.highest[node] = max(self.highest[node], size)
            if size > self.budget:
                self.excesses.append(f"node {node}, {what}: {size >> 20} MiB")
                note(self.excesses[-1])


def recipes():
    return [line.strip() for line in re.split("[;\n]", RECIPES) if line.strip()]


def lines_by_kind(chosen):
    """Groups the recipes by their collection, as (number, recipe, line); one that names none stays
    with the one before it. One large collection then exists at a time, so compactions are short."""
    groups, kinds = {kind: [] for kind in ("none", *COUNTERS)}, ["none"]
    for number, recipe in enumerate(sorted(chosen, key=lambda line: line.startswith("!"))):
        named = [kind for kind in COUNTERS if {"@any", "@" + kind} & set(recipe.split())]
        kinds = named or kinds[-1:]
        for kind in kinds:
            groups[kind].append((number, recipe, recipe.lstrip("!").replace("@any", "@" + kind)))
    return groups


def commands_without_recipe():
    """The rows of the command table that are about data. EXEC is one of the WAYS."""
    table = "".join(path.read_text() for path in (ROOT / "src/db/commands").glob("*.def"))
    rows = set(re.findall(r"^(?:COMMAND|ENCODED)\(\s*(\w+),", table, re.M))
    expect(len(rows) > 200, f"only {len(rows)} rows were found")
    rows = {"RESTORE" if row == "RESTORE_DUMP" else row for row in rows}
    lines = [line.lstrip("!").upper().replace(".", "_").split() for line in recipes()]
    return sorted(rows - {"_".join(words[:n]) for words in lines for n in (1, 2)} - {"EXEC"})


class Sweep:
    """The collections of the types in `large` have twice the budget; the others are small."""

    def __init__(self, port, large=tuple(COUNTERS), element_size=32000, budget=BUDGET):
        self.port = port
        # The longest command copies a sorted set across shards, so it grows with the budget.
        self.limit_s = 300 + 300 * budget // (256 * MIB)
        self.client = Resp(port, self.limit_s)
        self.element_size = element_size
        self.counts = {kind: 2 * budget // element_size + 1 if kind in large else 20
                       for kind in COUNTERS}
        self.dump = b""
        self.while_filling = contextlib.nullcontext

    def call(self, *commands):
        """The last reply, or the first error. A node whose disk lags may answer BUSY."""
        def attempt():
            try:
                self.client.send(b"".join(encode(*command) for command in commands))
                replies = [self.client.read() for _ in commands]
            except (OSError, EOFError) as error:
                names = [command[:2] for command in commands[:4]]
                raise RuntimeError(f"no reply to {str(names)[:200]}") from error
            reply = next((r for r in replies if isinstance(r, Error)), replies[-1])
            return not (isinstance(reply, Error) and str(reply).startswith("BUSY ")) and [reply]
        return wait_until(attempt, self.limit_s, f"{commands[0][0]} is admitted")[0]

    def must(self, *commands):
        reply = self.call(*commands)
        expect(not isinstance(reply, Error), lambda: f"{commands[0][:2]}: {reply}")
        return reply

    def element(self, number):
        return (b"%08d" % number).ljust(self.element_size, b"e")

    def fill(self, kind):
        key = "{a}" + kind
        command, words = {"list": ("RPUSH", lambda i: [self.element(i % 2)]),
                          "set": ("SADD", lambda i: [self.element(i)]),
                          "hash": ("HSET", lambda i: [i, self.element(i)]),
                          "zset": ("ZADD", lambda i: [i, self.element(i)]),
                          "stream": ("XADD", lambda i: [f"{i}-1", "f", self.element(i)])}[kind]
        self.must(["DEL", key])
        step = min(MIB // self.element_size, 2000)
        for first in range(0, self.counts[kind], step):
            rows = [words(i) for i in range(first, min(first + step, self.counts[kind]))]
            if kind == "stream":
                self.must(["MULTI"], *[[command, key, *row] for row in rows], ["EXEC"])
            else:
                self.must([command, key, *[word for row in rows for word in row]])
        if kind == "stream":
            self.must(["XGROUP", "CREATE", key, "g", 0])

    def prepare(self):
        for i in range(80):
            self.must(["SET", f"{{a}}string{i}", VALUE])
        self.must(["RPUSH", "{a}numbers", *range(80)], ["SCRIPT", "LOAD", LOOP],
                  ["SCRIPT", "LOAD", KEEP], ["FUNCTION", "LOAD", "REPLACE", LIBRARY])
        self.dump = self.must(["DUMP", "{a}string0"])

    def expand(self, word, target):
        repeated = re.fullmatch(r"(.+)\*(\d+)", word)
        if repeated:
            parts = [self.expand(part, target)[0] for part in repeated[1].split(",")]
            return [part.replace("%", str(i)) if isinstance(part, str) else part
                    for i in range(int(repeated[2])) for part in parts]
        if word == "@strings":
            return [f"{{a}}string{i}" for i in range(80)]
        names = {**CONSTANTS, **{"@" + kind: "{a}" + kind for kind in COUNTERS}, "@to": target,
                 "@string": "{a}string0", "@item": self.element(1), "@dump": self.dump}
        return [names[word] if word.startswith("@") else word]

    def sizes(self, kinds):
        return [self.must([COUNTERS[kind], "{a}" + kind]) for kind in kinds]

    def run_one(self, line, way):
        """Returns whether it was refused for its size."""
        kinds = [kind for kind in COUNTERS if "@" + kind in line.split()]
        for kind, size in zip(kinds, self.sizes(kinds)):
            if size < self.counts[kind] * 0.9:
                with self.while_filling():
                    self.fill(kind)
        before = self.sizes(kinds)
        target = "{b}to" if way == "across shards" else "{a}to"
        words = [part for word in line.split() for part in self.expand(word, target)]
        reply = self.call(*{"alone": [words],
                            "in MULTI": [["MULTI"], words, ["EXEC"]],
                            "in a script": [["EVAL", CALL, 1, "{a}to", *words]],
                            "across shards": [["MULTI"], ["DEL", "{a}to", "{b}to"], words,
                                              ["EXEC"]]}[way])
        error = str(reply) if isinstance(reply, Error) else ""
        expect(not error or EXPECTED.search(error) or words[0] == "q.xrestore",
               f"{line}, {way}: {error}")
        if "TOOBIG" in error:
            equal((self.sizes(kinds), self.must(["EXISTS", target])), (before, 0), f"{line}, {way}")
        elif words[0].startswith("rename"):
            self.must(["RENAME", target, words[1]])
        self.must(["UNWATCH"], ["DEL", target])
        return "TOOBIG" in error

    def start_again(self, restart):
        self.client.close()
        restart()
        self.client = Resp(self.port, self.limit_s)
        self.must(["SET", "{a}probe", 1], ["SET", "{b}probe", 1])

    def run(self, restart, after_each=lambda what: None, is_short=False, only=None):
        """Calls `after_each` with a description of each command, and `restart`, if any, after each
        recipe that was refused in some way; if `is_short`, only after COPY. `only` replaces the
        recipes. Returns the number refused."""
        with self.while_filling():
            self.prepare()
        refused = 0
        for kind, lines in lines_by_kind(only or recipes()).items():
            for number, recipe, line in lines:
                if is_short and recipe.startswith("!"):
                    self.counts[kind] = 20  # What is destroyed comes back small.
                before = refused
                takes_all = not is_short or recipe in ALWAYS_ALL_WAYS
                for way in WAYS if takes_all else [WAYS[number % len(WAYS)]]:
                    refused += self.run_one(line, way)
                    after_each(f"{line}, {way}")
                if restart and (line == "copy @list @to" or (refused > before and not is_short)):
                    self.start_again(restart)
                    after_each(f"the start after {line}")
            self.must(["DEL", "{a}" + kind])
        return refused

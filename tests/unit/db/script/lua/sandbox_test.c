/* The sandbox: isolation, limits, and our guards for the published advisories on Redis's Lua. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "unit/db/script/lua_bench.h"

#define OUT_OF_TIME   "-ERR the script exceeded script-time-ms"
#define OUT_OF_MEMORY "-ERR the script exceeded script-memory-max"

struct example {
    const char *code;
    const char *part; /* Of its reply. */
};

static void check_all(const struct example *examples, size_t count, uint32_t time_ms)
{
    struct lua_bench bench = lua_bench_open(time_ms);
    for (size_t i = 0; i < count; i++) {
        REQUIRE(lua_says(&bench, examples[i].code, examples[i].part));
        REQUIRE(bench.is_kept == (strstr(examples[i].part, "exceeded") == NULL));
        REQUIRE(lua_says(&bench, "return redis.call('echo', 'alive')", "alive"));
    }
    lua_bench_close(&bench);
}

#define CHECK_ALL(examples, time_ms)                                                               \
    ((void)state_, check_all(examples, sizeof(examples) / sizeof(examples)[0], time_ms))

TEST(no_loop_outlasts_the_time_limit)
{
    static const struct example EXAMPLES[] = {
        {"while true do end", OUT_OF_TIME},
        {"while true do pcall(function() while true do end end) end", OUT_OF_TIME},
        {"xpcall(error, function() while true do end end)", OUT_OF_TIME},
        {"coroutine.resume(coroutine.create(function() while true do end end))", OUT_OF_TIME},
        {"while true do redis.pcall('ping') end", OUT_OF_TIME},
        {"local function f() return f() end f()", OUT_OF_TIME},
        {"load(function() return ' ' end)", OUT_OF_TIME},
        {"while true do collectgarbage() end", OUT_OF_TIME},
    };
    CHECK_ALL(EXAMPLES, 2);
}

TEST(no_library_function_outlasts_the_time_limit)
{
#define SHARED_TREE "local t = {1} for i = 1, 15 do t = {t, t, t, t} end "
    static const struct example EXAMPLES[] = {
        {"return ('a'):rep(40):find(('a*'):rep(20) .. 'b')", OUT_OF_TIME},
        {"return ('a'):rep(40):match(('.-'):rep(20) .. 'b')", OUT_OF_TIME},
        {"return ('('):rep(9000):gsub('%b()', '')", OUT_OF_TIME},
        {"return ('a'):rep(9000):gmatch('a*b')()", OUT_OF_TIME},
        {"table.insert({}, -2e9, 1)", OUT_OF_TIME},
        {"local t = {} for i = 1, 9000 do t[i] = -i end table.sort(t)", OUT_OF_TIME},
        {"local t = {} for i = 0, 29 do t[2^i] = 1 end for i = 1, 1e6 do "
         "table.foreachi(t, math.randomseed) end",
         OUT_OF_TIME},
        {SHARED_TREE "return t", OUT_OF_TIME},
        {SHARED_TREE "return cjson.encode(t)", OUT_OF_TIME},
        {SHARED_TREE "return cmsgpack.pack(t)", OUT_OF_TIME},
        {"return cjson.decode('[' .. ('[1],'):rep(30000) .. '1]')", OUT_OF_TIME},
        {"return #(''):rep(2e9)", ":0"},
    };
    CHECK_ALL(EXAMPLES, 2);
}

TEST(memory_is_limited_and_pcall_does_not_catch_that)
{
    static const struct example EXAMPLES[] = {
        {"return pcall(string.rep, 'x', 1e9)", OUT_OF_MEMORY},
        {"local s = 'x' while true do s = s .. s end", OUT_OF_MEMORY},
        {"local t while true do t = {t} end", OUT_OF_MEMORY},
        {"return pcall(cjson.decode, '[' .. ('[],'):rep(200000) .. '1]')", OUT_OF_MEMORY},
        {"local s = ('x'):rep(1e6) return struct.pack(('c0'):rep(9), s, s, s, s, s, s, s, s, s)",
         OUT_OF_MEMORY},
        {"for i = 1, 200 do local s = ('x'):rep(1000):rep(100) .. i end return 'collected'",
         "collected"},
    };
    CHECK_ALL(EXAMPLES, 200);
}

TEST(a_script_takes_the_same_steps_each_time)
{
    static const char CODE[] = "local t = {} for i = 1, 500 do t['k' .. i] = math.random(9) end "
                               "return cjson.encode(t):gsub('%d', '')";
    struct lua_bench bench = lua_bench_open(10);
    uint64_t steps[3];
    for (size_t i = 0; i < 3; i++) {
        (void)lua_run_with(&bench, CODE, NULL, 0);
        steps[i] = bench.usage.steps;
    }
    EXPECT(bench.is_kept && steps[1] == steps[2] && steps[0] > steps[1]); /* It compiles once. */
    lua_bench_close(&bench);
}

struct clocks {
    uint64_t now_ms;
    uint64_t cpu_ms;
    uint64_t cpu_step_ms;
};

static uint64_t jumping_clock(void *context)
{
    struct clocks *clocks = context;
    clocks->now_ms += 60000;
    return clocks->now_ms;
}

static uint64_t cpu_clock(void *context)
{
    struct clocks *clocks = context;
    clocks->cpu_ms += clocks->cpu_step_ms;
    return clocks->cpu_ms;
}

TEST(the_clock_ends_a_slow_script_but_a_pause_of_the_process_does_not)
{
    static const char CODE[] = "for i = 1, 100000 do end return 'done'";
    struct clocks clocks = {.cpu_ms = 5000};
    const struct script_limits limits = {.time_ms = 100,
                                         .memory = BENCH_MEMORY,
                                         .clock_ms = jumping_clock,
                                         .cpu_ms = cpu_clock,
                                         .clock_context = &clocks};
    struct lua_bench bench = {.sandbox = sandbox_new(&limits)};
    EXPECT(lua_says(&bench, CODE, "done"));
    clocks.cpu_step_ms = 1;
    EXPECT(lua_says(&bench, CODE, OUT_OF_TIME) && clocks.cpu_ms > 5100 && clocks.cpu_ms < 5110);
    lua_bench_close(&bench);
}

static uint64_t ticking_clock(void *context)
{
    uint64_t *now_ms = context;
    return ++*now_ms;
}

/* Lua compiles a chain of `and` in quadratic time, and hardly allocates meanwhile. */
TEST(the_clock_is_read_while_a_script_is_compiled)
{
    uint64_t now_ms = 0;
    const struct script_limits limits = {.time_ms = 80,
                                         .memory = BENCH_MEMORY,
                                         .clock_ms = ticking_clock,
                                         .cpu_ms = ticking_clock,
                                         .clock_context = &now_ms};
    struct lua_bench bench = {.sandbox = sandbox_new(&limits)};
    struct buf code = {0};
    buf_append_text(&code, "return ");
    for (size_t i = 0; i < 5000; i++) {
        buf_append_text(&code, "nil and ");
    }
    buf_append(&code, bytes_of("1", 2));
    const struct bytes text = bytes_of(code.data, code.end - 1);
    EXPECT(strstr(lua_run_with(&bench, (const char *)text.data, NULL, 0), OUT_OF_TIME) != NULL);
    EXPECT(strstr(lua_run_with(&bench, "loadstring(ARGV[1])", &text, 1), OUT_OF_TIME) != NULL);
    buf_deinit(&code);
    lua_bench_close(&bench);
}

/* CVE-2022-24735, CVE-2022-24736, CVE-2025-46818 and CVE-2024-46981 all need lasting state. */
TEST(nothing_that_a_script_changes_is_seen_by_the_next_one)
{
    static const char CHANGE[] = "local seen = getmetatable('').__index.mark "
                                 "getmetatable('').__index.mark = 1 coroutine.wrap = nil "
                                 "cjson.encode_max_depth(1) redis.setresp(3) setfenv(0, {}) "
                                 "collectgarbage('setpause', 0) return {seen or 'fresh'}";
    static const struct example EXAMPLES[] = {
        {CHANGE, "fresh"},
        {CHANGE, "fresh"},
        {"return {type(coroutine.wrap), ('').mark}", "*1\r\n$8\r\nfunction"},
        {"return cjson.encode({{1}})", "[[1]]"},
        {"return true", ":1"},
    };
    CHECK_ALL(EXAMPLES, 10);
}

/* CVE-2022-0543, CVE-2015-4335 and CVE-2024-46981. */
TEST(there_are_no_files_modules_bytecode_or_finalizers)
{
    static const struct example EXAMPLES[] = {
        {"local found = '' for name in ('package require module io debug dofile loadfile print "
         "newproxy'):gmatch('%a+') do if pcall(function() return getfenv(unpack)[name] end) then "
         "found = found .. name end end return '<' .. found .. '>'",
         "<>"},
        {"return {loadstring(string.dump(function() end))}", "*0"},
        {"local d = string.dump(function() end) "
         "return select(2, load(function() local s = d d = nil return s end))",
         "binary chunks are not allowed"},
        {"return type(cjson.new)", "nil"},
    };
    CHECK_ALL(EXAMPLES, 10);
    struct lua_bench bench = lua_bench_open(10);
    EXPECT(lua_says(&bench, "\033Lua", "binary chunks are not allowed") && !bench.is_kept);
    lua_bench_close(&bench);
}

/* CVE-2025-49844. A name that was collected would be overwritten by the strings that follow. */
TEST(the_name_of_a_chunk_survives_a_collection_inside_the_parser)
{
    static const struct example EXAMPLES[] = {
        {"collectgarbage('setpause', 0) collectgarbage('setstepmul', 0) local bad = 0 "
         "for i = 1, 20 do local pieces = {'local a1234, b1234 ', '= 1, 2 error(\"x\")'} "
         "local f = load(function() collectgarbage() return table.remove(pieces, 1) end) "
         "if not select(2, pcall(f)):find('^.load.:1') then bad = bad + 1 end end return bad",
         ":0"},
    };
    CHECK_ALL(EXAMPLES, 50);
}

TEST(sizes_and_indexes_do_not_overflow)
{
    static const struct example EXAMPLES[] = {
        /* CVE-2025-46817 */
        {"return unpack({}, -2e9, 2e9)", "too many results to unpack"},
        {"return unpack({}, 0, 2147483647)", "number out of range"},
        /* CVE-2024-31449 */
        {"return bit.tohex(255, -2147483648)", "000000FF"},
        /* CVE-2015-8080, CVE-2020-14147, CVE-2018-11219 */
        {"return struct.pack('>I2147483648', 1)", "integral size overflow"},
        {"return struct.pack('I33', 1)", "larger than limit"},
        {"return struct.unpack('bc0', '\\255')", "data string too short"},
        {"return struct.unpack('b', 'a', 2^40)", "data string too short"},
        /* CVE-2022-24834, CVE-2025-46819: no text comes near 2 GiB. */
        {"local s, t = ('\\0'):rep(1e5), {} for i = 1, 4000 do t[i] = s end return cjson.encode(t)",
         OUT_OF_MEMORY},
        {"local s, t = ('x'):rep(1e6), {} for i = 1, 4000 do t[i] = s end return cmsgpack.pack(t)",
         OUT_OF_MEMORY},
        {"return loadstring('--[' .. ('='):rep(2^31 - 2))", OUT_OF_MEMORY},
        {"cjson.encode_sparse_array(false, 65)", "expected integer between 0 and 64"},
        {"cjson.encode_sparse_array(true, 0) return #cjson.encode({[9000] = 1})", ":44998"},
        {"cjson.encode_sparse_array(true, 0) cjson.encode({[2e9] = 1})", "exceeded script-"},
        {"local _, globals = pairs(_G) globals.x = 1", "readonly table"},
        {"return cmsgpack.unpack('\\221\\255\\255\\255\\255')", "Missing bytes"},
    };
    CHECK_ALL(EXAMPLES, 200);
}

/* CVE-2021-32626 and CVE-2018-11218. */
TEST(nesting_and_long_argument_lists_do_not_overflow_a_stack)
{
    static const struct example EXAMPLES[] = {
        {"local t = {} t[1] = t return t", "*1\r\n-ERR reached lua stack limit"},
        {"local t = {} t.map = {[t] = 1} return t", "-ERR reached lua stack limit"},
        {"return cmsgpack.unpack(('\\145'):rep(5000))", "nested too deeply"},
        {"return cmsgpack.unpack(('\\1'):rep(9000))", "too many return values"},
        {"return #cmsgpack.pack(('\\1'):rep(7900):byte(1, -1))", ":7900"},
        {"return redis.call(('\\1'):rep(7997):byte(1, -1))", "$1\r\n1"},
        {"return struct.unpack(('b'):rep(9000), ('\\1'):rep(9000))", "too many results"},
        {"cjson.decode_max_depth(1e6)", "expected integer between 1 and 1000"},
        {"return cjson.decode(('['):rep(5000))", "too many nested"},
        {"return #('a'):rep(50000):match(('a?'):rep(50000))", ":50000"},
        {"local function f() return ('a'):gsub('a', f) end f()", "C stack overflow"},
    };
    CHECK_ALL(EXAMPLES, 200);
}

/* CVE-2025-67733. */
TEST(no_text_of_a_script_can_end_its_line_of_the_protocol)
{
    static const struct example EXAMPLES[] = {
        {"return redis.error_reply('A b\\r\\n+OK')", "-A b  +OK\r\n"},
        {"error('a\\r\\n+OK', 0)", "-ERR a  +OK script: "},
        {"return {ok = 'a\\r\\n+OK'}", "+a  +OK\r\n"},
        {"return {big_number = '1\\r\\n2'}", "(1  2\r\n"},
        {"return {verbatim_string = {format = 'md', string = 'a'}}", "=5\r\nmd :a\r\n"},
    };
    CHECK_ALL(EXAMPLES, 10);
}

/* The collector frees and revives such strings all the time here. */
TEST(long_strings_that_differ_in_few_bytes_stay_distinct_and_equal_ones_stay_one)
{
    struct lua_bench bench = lua_bench_open(1000);
    EXPECT(lua_says(&bench,
                    "local pad, kept, found = ('x'):rep(100), {}, 0 "
                    "for i = 1, 5000 do kept[pad .. i * 2 .. pad] = i end "
                    "for round = 1, 5 do for i = 1, 10000 do "
                    "  if kept[pad .. i .. pad] == i / 2 then found = found + 1 end "
                    "  assert(i % 7 .. pad == i % 7 .. pad) "
                    "end end return found",
                    ":25000"));
    lua_bench_close(&bench);
}

static uint64_t steps_of_function(struct lua_bench *bench,
                                  struct bytes library,
                                  const char *name,
                                  int64_t expected)
{
    const struct script_host host = {0};
    struct script_usage usage = {0};
    const struct script_run run = {.kind = SCRIPT_CALLS_FUNCTION,
                                   .function = bytes_of_text(name),
                                   .sha = script_sha_of(library),
                                   .code = library,
                                   .args = &(struct bytes){0},
                                   .host = &host,
                                   .usage = &usage};
    struct buf reply = {0};
    assert_true(sandbox_run(bench->sandbox, &run, &reply));
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item = {0};
    assert_true(reply_read(&r, &item) && item.kind == REPLY_INTEGER && item.integer == expected);
    buf_deinit(&reply);
    return usage.steps;
}

/* Each call frees a block of the image. Together the images overflow the cache. */
TEST(a_large_library_is_compiled_once_and_each_call_starts_from_its_first_state)
{
    struct lua_bench bench = lua_bench_open(1000);
    struct buf library = {0};
    for (int round = 0; round < 10; round++) {
        buf_clear(&library);
        buf_append_format(&library,
                          "local all = {} for i = 1, 9000 do all[i] = {i + %d} end "
                          "redis.register_function('change', function() "
                          "local last = all[9000] last[1] = last[1] + 1 "
                          "all = nil collectgarbage() return last[1] end) ",
                          round % 9);
        for (int i = 0; i < 700; i++) {
            buf_append_format(&library, "redis.register_function('f%d', function() end) ", i);
        }
        const int64_t expected = 9001 + round % 9;
        const uint64_t first = steps_of_function(&bench, buf_bytes(&library), "change", expected);
        const uint64_t second = steps_of_function(&bench, buf_bytes(&library), "change", expected);
        EXPECT(second < first / 3);
        EXPECT(lua_says(&bench, "return 7", ":7"));
        EXPECT(steps_of_function(&bench, buf_bytes(&library), "change", expected) == second);
    }
    buf_deinit(&library);
    lua_bench_close(&bench);
}

/* Each may write to objects that most runs leave alone. */
static const char *const DISTURBANCES[] = {
    "",
    "collectgarbage()",
    "collectgarbage() collectgarbage()",
    "collectgarbage('step')",
    "collectgarbage('setpause', 0) collectgarbage('restart') local t = {} t[1] = {}",
    "local t = {} for i = 1, 9000 do t[i] = {} end",
    "collectgarbage('stop') for i = 1, 5000 do local s = 's' .. i end",
    "setfenv(helper, {})",
    "setfenv(1, {})",
    "helper = nil kept = nil collectgarbage()",
    "setmetatable(kept, {__mode = 'kv'}) collectgarbage()",
    "getmetatable('').__index.rep = nil kept.more = 1",
    "loadstring('return 1')() coroutine.wrap(helper)()",
    "words() words()",
};
#define DISTURBANCE_COUNT (sizeof DISTURBANCES / sizeof DISTURBANCES[0])

/* Its function d<n> disturbs the state, and returns 7 if it was as it should be before. */
static void write_library(struct buf *out, size_t padding_count)
{
    buf_append_text(out, "local kept = {count = 0} local words = ('a b'):gmatch('%a') "
                         "local function helper() return math.abs(-3) end ");
    for (size_t i = 0; i < DISTURBANCE_COUNT; i++) {
        buf_append_format(out,
                          "redis.register_function('d%zu', function() kept.count = kept.count + 1 "
                          "local sum = kept.count + helper() + #(words():rep(3)) %s "
                          "return sum end) ",
                          i, DISTURBANCES[i]);
    }
    for (size_t i = 0; i < padding_count; i++) {
        buf_append_format(out, "redis.register_function('f%zu', function() return %zu end) ", i, i);
    }
}

/* With sanitizers, the arena also compares each restored state with its whole image. */
TEST(no_order_of_calls_leaves_a_trace_in_strings_or_code)
{
    struct lua_bench bench = lua_bench_open(1000);
    struct buf libraries[3] = {0};
    for (size_t i = 0; i < 3; i++) {
        write_library(&libraries[i], i * i * 100);
    }
    for (uint64_t seed = 0; seed < seeds_count(300, 20000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        char name[8];
        (void)snprintf(name, sizeof name, "d%d", (int)prng_below(&prng, DISTURBANCE_COUNT));
        (void)steps_of_function(&bench, buf_bytes(&libraries[prng_below(&prng, 3)]), name, 7);
        EXPECT(prng_chance(&prng, 3, 4) || lua_says(&bench, "return ('ab'):rep(2)", "abab"));
    }
    for (size_t i = 0; i < 3; i++) {
        buf_deinit(&libraries[i]);
    }
    lua_bench_close(&bench);
}

/* Stopping cjson erases its input, which here is a string of the image. */
TEST(a_literal_is_intact_after_its_decoding_was_stopped)
{
    struct lua_bench bench = lua_bench_open(1);
    struct buf code = {0};
    buf_append_text(&code, "local text = '[");
    for (int i = 0; i < 500; i++) {
        buf_append_text(&code, "[],");
    }
    buf_append_text(&code, "1]' collectgarbage('stop') "
                           "while ARGV[1] do cjson.decode(text) end return text:sub(1, 3)");
    buf_append_uint(&code, 0, 1);
    const struct bytes argument = bytes_of_text("decode");
    EXPECT(strstr(lua_run_with(&bench, (const char *)code.data, &argument, 1), "exceeded") != NULL);
    EXPECT(lua_says(&bench, (const char *)code.data, "[[]"));
    buf_deinit(&code);
    lua_bench_close(&bench);
}

/* Seeded properties of the libraries that are our own: patterns, cmsgpack and struct. */
#include "base/prng.h"
#include "unit/db/script/lua_bench.h"

#include <lua5.1/lauxlib.h>
#include <lua5.1/lualib.h>

/* All that the four functions make of a subject, a pattern and a replacement, as one text. */
static const char PATTERN_REPORT[] =
    "local s, p, r, at = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4]) local out = {} "
    "local function note(...) for i = 1, select('#', ...) do "
    "out[#out + 1] = tostring((select(i, ...))) end out[#out + 1] = '/' end "
    "note(pcall(string.find, s, p, at)) note(pcall(string.find, s, p, at, true)) "
    "note(pcall(string.match, s, p, at)) note(pcall(string.gsub, s, p, r)) "
    "note(pcall(string.gsub, s, p, {a = 1, b = false, [2] = {}}, at)) "
    "note(pcall(string.gsub, s, p, function(a, b) return b end)) "
    "local each = string.gmatch(s, p) for i = 1, 4 do note(pcall(each)) end "
    "return string.format('%q', table.concat(out, ' '))";

static void draw_text(struct prng *prng, const char *const *parts, size_t count, struct buf *out)
{
    buf_clear(out);
    for (uint64_t i = prng_below(prng, 8); i > 0; i--) {
        const char *part = parts[prng_below(prng, count)];
        buf_append(out, bytes_of(part, part[0] == '\0' ? 1 : strlen(part)));
    }
}

static const char *report_of_stock_lua(lua_State *lua, const struct bytes args[4])
{
    lua_settop(lua, 1);
    lua_newtable(lua);
    for (int i = 0; i < 4; i++) {
        lua_pushlstring(lua, (const char *)args[i].data, args[i].size);
        lua_rawseti(lua, -2, i + 1);
    }
    lua_setglobal(lua, "ARGV");
    lua_pushvalue(lua, 1);
    REQUIRE(lua_pcall(lua, 0, 1, 0) == 0);
    return lua_pushfstring(lua, "$%d\r\n%s\r\n", (int)lua_objlen(lua, -1), lua_tostring(lua, -1));
}

TEST(patterns_match_as_in_lua_itself)
{
    static const char *const SUBJECT[] = {"a", "a", "b", "ab", "1", " ",
                                          "(", ")", "]", "-",  "",  "^"};
    static const char *const PATTERN[] = {
        "a",      "a",  "b",  ".",    "%a", "%D",     "%s", "%z",    "%p",   "%(",
        "*",      "*",  "+",  "-",    "?",  "(",      ")",  "()",    "(.)",  "(a*)",
        "%1",     "%2", "%0", "^",    "$",  "[",      "]",  "[a-b]", "[^a]", "[]-]",
        "[%d%]]", "%",  "%b", "%b()", "%f", "%f[%w]", "",   ".-",    "%baa"};
    static const char *const REPLACEMENT[] = {"x", "%0", "%1", "%2", "%%", "%"};
    struct lua_bench bench = lua_bench_open(100);
    lua_State *lua = luaL_newstate();
    luaL_openlibs(lua);
    REQUIRE(luaL_loadstring(lua, PATTERN_REPORT) == 0);
    struct prng prng;
    prng_init(&prng, 1);
    struct buf texts[3] = {0};
    for (int round = 0; round < (getenv("QUORATE_LONG") != NULL ? 300000 : 4000); round++) {
        draw_text(&prng, SUBJECT, sizeof SUBJECT / sizeof SUBJECT[0], &texts[0]);
        draw_text(&prng, PATTERN, sizeof PATTERN / sizeof PATTERN[0], &texts[1]);
        draw_text(&prng, REPLACEMENT, sizeof REPLACEMENT / sizeof REPLACEMENT[0], &texts[2]);
        uint8_t at[20];
        const struct bytes args[] = {
            buf_bytes(&texts[0]), buf_bytes(&texts[1]), buf_bytes(&texts[2]),
            bytes_of(at, bytes_from_int64((int64_t)prng_below(&prng, 14) - 5, at))};
        const char *ours = lua_run_with(&bench, PATTERN_REPORT, args, 4);
        const char *theirs = report_of_stock_lua(lua, args);
        if (strcmp(ours, theirs) != 0) {
            print_message("'%.*s' in '%.*s'\nours: %sLua: %s", (int)args[1].size, args[1].data,
                          (int)args[0].size, args[0].data, ours, theirs);
        }
        EXPECT(strcmp(ours, theirs) == 0);
    }
    for (size_t i = 0; i < 3; i++) {
        buf_deinit(&texts[i]);
    }
    lua_close(lua);
    lua_bench_close(&bench);
}

static void check_for_seeds(const char *code)
{
    struct lua_bench bench = lua_bench_open(1000);
    for (int64_t seed = 0; seed < (getenv("QUORATE_LONG") != NULL ? 20000 : 300); seed++) {
        uint8_t text[20];
        const struct bytes arg = bytes_of(text, bytes_from_int64(seed, text));
        const char *printed = lua_run_with(&bench, code, &arg, 1);
        if (strcmp(printed, "_\r\n") != 0) {
            print_message("seed %lld: %s", (long long)seed, printed);
        }
        REQUIRE(strcmp(printed, "_\r\n") == 0);
    }
    lua_bench_close(&bench);
}

TEST(messagepack_returns_what_was_packed_and_refuses_every_prefix)
{
    (void)state_;
    check_for_seeds(
        "math.randomseed(ARGV[1]) local R = math.random "
        "local function scalar() local kind = R(5) "
        "  if kind == 1 then return R(2) == 1 elseif kind == 2 then return (R() - 0.5) * 2^R(80) "
        "  elseif kind == 3 then return string.char(R(0, 255)):rep(2^R(0, 8) - R(0, 1)) end "
        "  return (2^R(0, 64) + R(-1, 1)) * (R(2) * 2 - 3) end "
        "local function draw(depth) if depth == 0 or R(3) == 1 then return scalar() end "
        "  local t, is_map = {}, R(2) == 1 "
        "  for i = 1, R(0, depth == 1 and 18 or 3) do t[is_map and scalar() or i] = "
        "  draw(depth - 1) end return t end "
        "local function same(a, b) if type(a) ~= 'table' then return a == b end "
        "  for k, v in pairs(a) do if not same(v, b[k]) then return false end end "
        "  for k in pairs(b) do if a[k] == nil then return false end end return true end "
        "local a, b = draw(3), draw(2) local first, both = cmsgpack.pack(a), cmsgpack.pack(a, b) "
        "assert(same({a, b}, {cmsgpack.unpack(both)}), 'whole') "
        "assert(same({#first, a}, {cmsgpack.unpack_one(both)}), 'first') "
        "assert(same({-1, b}, {cmsgpack.unpack_limit(both, 5, #first)}), 'second') "
        "if #first > 1 then assert(not pcall(cmsgpack.unpack, first:sub(1, R(#first - 1)))) end");
}

TEST(struct_returns_what_was_packed_and_refuses_every_prefix)
{
    (void)state_;
    check_for_seeds(
        "math.randomseed(ARGV[1]) local R = math.random local format, values = '', {} "
        "local function add(word, value) format = format .. word values[#values + 1] = value end "
        "for i = 1, R(12) do local kind, size = R(9), R(6) local top = 2^(8 * size) "
        "  if kind == 1 then add(({'<', '>', '=', '!', '!2', '!4', ' '})[R(7)]) "
        "  elseif kind == 2 then add('i' .. size, math.floor((R() - 0.5) * top)) "
        "  elseif kind == 3 then add('I' .. size, math.floor(R() * top)) "
        "  elseif kind == 4 then add('d', R() * 2^R(-90, 90)) add('f', R(999) / 8) "
        "  elseif kind == 5 then add('c' .. size, string.char(R(0, 255)):rep(size)) "
        "  elseif kind == 6 then add('b', R(-128, 127)) add('H', R(0, 65535)) "
        "  elseif kind == 7 then add('l', -R(9) * 2^50) add('L', 2^63) "
        "  elseif kind == 8 then add('s', ('s'):rep(size - 1)) else add('x') end end "
        "local packed = struct.pack(format, unpack(values)) "
        "local back = {struct.unpack(format, packed)} "
        "assert(table.remove(back) == #packed + 1 and #back == #values, format) "
        "for i = 1, #values do assert(back[i] == values[i], format) end "
        "assert(format:find('s') or struct.size(format) == #packed, format) "
        "assert(#packed == 0 or not pcall(struct.unpack, format, packed:sub(1, R(#packed) - 1)))");
}

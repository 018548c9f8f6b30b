/* The globals of a script: Lua's standard library without what reaches outside, with guards on the
 * functions that could run for long or are unsafe in Lua 5.1. docs/internals/scripts.md lists the
 * advisories behind them. */
#include "db/script/lua/sandbox_private.h"

#include <limits.h>
#include <lua5.1/lualib.h>

/* Most distributions install this module without a header. */
int luaopen_bit(lua_State *lua);

#define CALLBACK_STEPS 16
#define READ_ONLY_TEXT "Attempt to modify a readonly table"

/* ---- guards ---- */

/* The original function runs in the guard's stack frame, so the guard takes over the original's
 * upvalue. */
void library_guard(lua_State *lua, const char *name, lua_CFunction guard)
{
    lua_getfield(lua, -1, name);
    if (lua_getupvalue(lua, -1, 1) == NULL) {
        lua_pushnil(lua);
    }
    lua_insert(lua, -2);
    lua_pushcclosure(lua, guard, 2);
    lua_setfield(lua, -2, name);
}

int library_original(lua_State *lua)
{
    return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

/* Reads an optional number argument, and refuses one that the guarded function would truncate to an
 * int. */
static int check_int(lua_State *lua, int index, int otherwise)
{
    const lua_Number number = luaL_optnumber(lua, index, otherwise);
    luaL_argcheck(lua, number > INT_MIN && number < INT_MAX, index, "number out of range");
    return (int)number;
}

static int length_of_table(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TTABLE);
    const size_t length = lua_objlen(lua, 1);
    luaL_argcheck(lua, length < INT_MAX - 1, 1, "table too long");
    return (int)length;
}

static int guard_unpack(lua_State *lua)
{
    const int length = length_of_table(lua);
    const int64_t count = (int64_t)check_int(lua, 3, length) - check_int(lua, 2, 1) + 1;
    if (count > LUAI_MAXCSTACK) {
        return luaL_error(lua, "too many results to unpack");
    }
    sandbox_charge(sandbox_of(lua), count > 0 ? (uint64_t)count : 0);
    return library_original(lua);
}

/* table.insert and table.remove move all that follows the position. */
static int guard_shift(lua_State *lua, bool has_position)
{
    const int length = length_of_table(lua);
    const int64_t moved = has_position ? (int64_t)length - check_int(lua, 2, length) : 0;
    sandbox_charge(sandbox_of(lua), moved > 0 ? (uint64_t)moved * 2 : 0);
    return library_original(lua);
}

static int guard_insert(lua_State *lua)
{
    return guard_shift(lua, lua_gettop(lua) == 3);
}

static int guard_remove(lua_State *lua)
{
    return guard_shift(lua, true);
}

/* Charges steps, and calls the function in its upvalue, or `<` if that is nil. This is needed
 * because the instruction hook does not see a C function that is called from C. */
static int metered_callback(lua_State *lua)
{
    const size_t size = lua_type(lua, 1) == LUA_TSTRING ? lua_objlen(lua, 1) : 0;
    sandbox_charge(sandbox_of(lua), CALLBACK_STEPS + size / 16);
    if (lua_isnil(lua, lua_upvalueindex(1))) {
        lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
        return 1;
    }
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, 2, 1);
    return 1;
}

static int guard_callback(lua_State *lua)
{
    lua_settop(lua, 2);
    if (lua_isnil(lua, 2) || lua_iscfunction(lua, 2)) {
        lua_pushcclosure(lua, metered_callback, 1);
    }
    return library_original(lua);
}

static int guard_rep(lua_State *lua)
{
    const size_t size = check_bytes(lua, 1).size;
    const int count = check_int(lua, 2, 0);
    if (size == 0) {
        lua_pushliteral(lua, "");
        return 1;
    }
    sandbox_need(sandbox_of(lua), count > 0 ? size * (size_t)count : 0);
    return library_original(lua);
}

static int guard_collect(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    if (strcmp(luaL_optstring(lua, 1, "collect"), "count") != 0) {
        sandbox_charge(sandbox, arena_size(&sandbox->arena) / 32);
    }
    return library_original(lua);
}

static int guard_set_environment(lua_State *lua)
{
    constants_unseal(lua);
    return library_original(lua);
}

/* LuaBitOp negates the width, which overflows for the lowest int (CVE-2024-31449). */
static int guard_tohex(lua_State *lua)
{
    const lua_Number width = luaL_optnumber(lua, 2, 8);
    (void)luaL_checknumber(lua, 1);
    lua_settop(lua, 1);
    lua_pushnumber(lua, width >= -8 && width <= 8 ? width : width < 0 ? -8 : 8);
    return library_original(lua);
}

/* ---- replacements ---- */

static int load_text(lua_State *lua, struct bytes code, const char *name)
{
    if (sandbox_load(lua, code, name) == 0) {
        return 1;
    }
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

static int load_string(lua_State *lua)
{
    const struct bytes code = check_bytes(lua, 1);
    return load_text(lua, code, luaL_optstring(lua, 2, (const char *)code.data));
}

/* Collects all pieces first, so that no script code runs inside the parser. */
static int load_pieces(lua_State *lua)
{
    luaL_checktype(lua, 1, LUA_TFUNCTION);
    const char *name = luaL_optstring(lua, 2, "=(load)");
    lua_settop(lua, 2);
    luaL_Buffer code;
    luaL_buffinit(lua, &code);
    for (;;) {
        sandbox_charge(sandbox_of(lua), CALLBACK_STEPS);
        lua_pushvalue(lua, 1);
        lua_call(lua, 0, 1);
        if (!lua_isstring(lua, -1) || lua_objlen(lua, -1) == 0) {
            break;
        }
        luaL_addvalue(&code);
    }
    lua_pop(lua, 1);
    luaL_pushresult(&code);
    return load_text(lua, check_bytes(lua, -1), name);
}

/* As in Redis 7: the error of a command is caught as its text. */
static int protected_call(lua_State *lua)
{
    luaL_checkany(lua, 1);
    const int status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
    luaL_checkstack(lua, 2, "too many results");
    if (status != 0 && lua_istable(lua, 1)) {
        const bool has_text = push_raw_field(lua, 1, "err") == LUA_TSTRING;
        lua_remove(lua, has_text ? 1 : 2);
    }
    lua_pushboolean(lua, status == 0);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

/* Replaces math.random: Lua's own uses the C library's generator, which the whole process
 * shares. */
static int draw_random(lua_State *lua)
{
    const int count = lua_gettop(lua);
    const double unit = (double)(prng_next(&sandbox_of(lua)->random) >> 11) * 0x1p-53;
    if (count == 0) {
        lua_pushnumber(lua, unit);
        return 1;
    }
    if (count > 2) {
        return luaL_error(lua, "wrong number of arguments");
    }
    const int64_t low = count == 2 ? luaL_checkint(lua, 1) : 1;
    const int64_t high = luaL_checkint(lua, count);
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushinteger(lua, low + (int64_t)(unit * (double)(high - low + 1)));
    return 1;
}

static int seed_random(lua_State *lua)
{
    prng_init(&sandbox_of(lua)->random, (uint64_t)luaL_checkinteger(lua, 1));
    return 0;
}

/* ---- read-only tables ----
 *
 * Isolation does not depend on these, because each run has a state of its own. They only produce
 * the errors that Redis gives.
 */

static int refuse_change(lua_State *lua)
{
    return luaL_error(lua, READ_ONLY_TEXT);
}

static int refuse_global(lua_State *lua)
{
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      lua_isstring(lua, 2) ? lua_tostring(lua, 2) : "?");
}

/* Whether the first argument is a read-only table. */
static bool is_read_only(lua_State *lua)
{
    if (!luaL_getmetafield(lua, 1, "__newindex")) {
        return false;
    }
    const bool refuses = lua_tocfunction(lua, -1) == refuse_change;
    lua_pop(lua, 1);
    return refuses;
}

static int guard_change(lua_State *lua)
{
    if (is_read_only(lua)) {
        lua_pushliteral(lua, READ_ONLY_TEXT);
        return lua_error(lua);
    }
    return library_original(lua);
}

/* rawget and next see the contents of a read-only table. */
static int guard_raw_read(lua_State *lua)
{
    if (is_read_only(lua) && luaL_getmetafield(lua, 1, "__index")) {
        lua_replace(lua, 1);
    }
    return library_original(lua);
}

/* Only a read-only table is walked by the guarded `next`, which is slower. */
static int guard_pairs(lua_State *lua)
{
    const bool needs_guard = is_read_only(lua);
    const int count = library_original(lua);
    if (needs_guard) {
        lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
        lua_getfield(lua, -1, "next");
        lua_replace(lua, -2 - count);
        lua_pop(lua, 1);
    }
    return count;
}

/* Replaces the table on top by an empty one that reads from it, and refuses writes. `shown` is the
 * stack index of what getmetatable returns for it. */
static void make_read_only(lua_State *lua, int shown)
{
    lua_newtable(lua);
    lua_createtable(lua, 0, 3);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_change);
    lua_setfield(lua, -2, "__newindex");
    lua_pushvalue(lua, shown);
    lua_setfield(lua, -2, "__metatable");
    lua_setmetatable(lua, -2);
    lua_remove(lua, -2);
}

static void refuse_missing_names(lua_State *lua)
{
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, refuse_global);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
}

void library_seal(lua_State *lua)
{
    refuse_missing_names(lua);
    /* The globals always have one. */
    (void)luaL_getmetafield(lua, LUA_GLOBALSINDEX, "__metatable");
    lua_insert(lua, -2);
    make_read_only(lua, lua_gettop(lua) - 1);
    lua_remove(lua, -2);
}

/* ---- building the globals ---- */

enum { GLOBALS = 1, SHOWN_METATABLE = 2 }; /* Stack indexes. */

static void open_standard(lua_State *lua, lua_CFunction open)
{
    lua_pushcfunction(lua, open);
    lua_pushliteral(lua, "");
    lua_call(lua, 1, 1);
}

static void publish_read_only(lua_State *lua, const char *name)
{
    make_read_only(lua, SHOWN_METATABLE);
    lua_setfield(lua, GLOBALS, name);
}

static void open_base(lua_State *lua)
{
    static const char *const KEPT[] = {
        "_VERSION", "assert", "collectgarbage", "coroutine", "error",   "gcinfo",
        "getfenv",  "ipairs", "getmetatable",   "next",      "pairs",   "rawequal",
        "rawget",   "rawset", "setmetatable",   "select",    "setfenv", "tonumber",
        "tostring", "type",   "unpack",         "xpcall"};
    static const luaL_Reg REPLACED[] = {
        {"load", load_pieces}, {"loadstring", load_string}, {"pcall", protected_call}, {0}};
    open_standard(lua, luaopen_base);
    lua_pop(lua, 1);
    lua_pushvalue(lua, GLOBALS);
    for (size_t i = 0; i < sizeof KEPT / sizeof KEPT[0]; i++) {
        lua_getglobal(lua, KEPT[i]);
        lua_setfield(lua, -2, KEPT[i]);
    }
    luaL_register(lua, NULL, REPLACED);
    library_guard(lua, "collectgarbage", guard_collect);
    library_guard(lua, "next", guard_raw_read);
    library_guard(lua, "pairs", guard_pairs);
    library_guard(lua, "rawget", guard_raw_read);
    library_guard(lua, "rawset", guard_change);
    library_guard(lua, "setfenv", guard_set_environment);
    library_guard(lua, "setmetatable", guard_change);
    library_guard(lua, "unpack", guard_unpack);
    lua_pop(lua, 1);
}

static int read_cpu_seconds(lua_State *lua)
{
    const struct script_limits *limits = &sandbox_of(lua)->limits;
    const uint64_t ms = limits->cpu_ms != NULL ? limits->cpu_ms(limits->clock_context) : 0;
    lua_pushnumber(lua, (double)ms / 1000);
    return 1;
}

/* `os` has only `clock`, as in Redis. */
static void open_os(lua_State *lua)
{
    lua_pushcfunction(lua, read_cpu_seconds);
    lua_setfield(lua, -2, "clock");
}

static void open_libraries(lua_State *lua)
{
    static const luaL_Reg RANDOM[] = {{"random", draw_random}, {"randomseed", seed_random}, {0}};
    static const struct {
        const char *name;
        void (*open)(lua_State *lua);
    } OWN[] = {{"cmsgpack", msgpack_open},
               {"struct", struct_pack_open},
               {"os", open_os},
               {"redis", redis_api_open}};
    open_standard(lua, luaopen_table);
    library_guard(lua, "insert", guard_insert);
    library_guard(lua, "remove", guard_remove);
    library_guard(lua, "sort", guard_callback);
    library_guard(lua, "foreach", guard_callback);
    library_guard(lua, "foreachi", guard_callback);
    publish_read_only(lua, "table");
    open_standard(lua, luaopen_string);
    library_guard(lua, "rep", guard_rep);
    patterns_open(lua);
    publish_read_only(lua, "string");
    open_standard(lua, luaopen_math);
    luaL_register(lua, NULL, RANDOM);
    publish_read_only(lua, "math");
    open_standard(lua, luaopen_bit);
    library_guard(lua, "tohex", guard_tohex);
    publish_read_only(lua, "bit");
    json_open(lua);
    publish_read_only(lua, "cjson");
    for (size_t i = 0; i < sizeof OWN / sizeof OWN[0]; i++) {
        lua_newtable(lua);
        OWN[i].open(lua);
        publish_read_only(lua, OWN[i].name);
    }
}

int library_open(lua_State *lua)
{
    lua_settop(lua, 0);
    lua_createtable(lua, 0, 64);
    lua_pushvalue(lua, GLOBALS);
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    lua_newtable(lua);
    make_read_only(lua, SHOWN_METATABLE);
    open_base(lua);
    open_libraries(lua);
    lua_getfield(lua, GLOBALS, "redis");
    lua_setfield(lua, GLOBALS, "server"); /* Valkey's name for it. */
    lua_pushvalue(lua, GLOBALS);
    refuse_missing_names(lua);
    make_read_only(lua, SHOWN_METATABLE);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, GLOBALS, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
    return 0;
}

void library_push_standard_globals(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, "_LOADED");
    lua_getfield(lua, -1, "_G");
    lua_remove(lua, -2);
}

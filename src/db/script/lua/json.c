/* Gives scripts the system's cjson library, with guards.
 *
 * It keeps its buffers outside Lua's memory and sizes them with an int (CVE-2022-24834). So a value
 * is measured before it is encoded, its settings are bounded, and a script is not abandoned while
 * the library holds a buffer.
 */
#include "db/script/lua/sandbox_private.h"

/* Most distributions install this module without a header. */
int luaopen_cjson(lua_State *lua);

/* Bounds of encode_sparse_array: how many nulls the holes of an array can become. */
#define SPARSE_RATIO_MAX 64
#define SPARSE_SAFE_MAX  4096
#define SCALAR_SIZE_MAX  32
#define NUMBER_STEPS     50

struct level {
    double index_max;
    size_t count;
};

/* Returns a bound on a scalar's encoded size, with quotes and a separator. */
static size_t measure_scalar(lua_State *lua, int index)
{
    struct sandbox *sandbox = sandbox_of(lua);
    if (lua_type(lua, index) != LUA_TSTRING) {
        sandbox_charge(sandbox,
                       lua_type(lua, index) == LUA_TNUMBER && index == -1 ? NUMBER_STEPS : 8);
        return SCALAR_SIZE_MAX;
    }
    const struct bytes text = check_bytes(lua, index);
    sandbox_charge(sandbox, 8 + text.size / 2);
    size_t size = text.size + 3;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        size += c < ' ' || c == 0x7f ? 5 : (size_t)(c == '"' || c == '\\' || c == '/');
    }
    return size;
}

static size_t measure_holes(lua_State *lua, const struct level *level)
{
    const struct sandbox *sandbox = sandbox_of(lua);
    const size_t most = sandbox->fills_all_holes
                            ? sandbox->limits.memory
                            : level->count * SPARSE_RATIO_MAX + SPARSE_SAFE_MAX;
    const size_t length = level->index_max < (double)most ? (size_t)level->index_max : most;
    const size_t holes = length > level->count ? length - level->count : 0;
    sandbox_charge(sandbox_of(lua), holes * 4);
    return holes * sizeof "null";
}

/* Ends the script unless it has the time and memory to encode the value on top, which is popped. A
 * table that is referred to twice is encoded twice, so a small value can have a huge text. */
static void check_encoding_cost(lua_State *lua)
{
    struct level levels[NESTING_MAX];
    size_t depth = 0;
    size_t size = 0;
    do {
        if (!lua_istable(lua, -1)) {
            size += measure_scalar(lua, -1);
            lua_pop(lua, 1);
        } else if (depth == NESTING_MAX) {
            luaL_error(lua, "Cannot serialise, excessive nesting (%d)", NESTING_MAX + 1);
        } else {
            luaL_checkstack(lua, 4, "nested tables");
            levels[depth++] = (struct level){0};
            size += 3;
            lua_pushnil(lua);
        }
        while (depth > 0 && !lua_next(lua, -2)) {
            size += measure_holes(lua, &levels[--depth]);
            lua_pop(lua, 1);
        }
        if (depth > 0) {
            struct level *level = &levels[depth - 1];
            const double index = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
            level->index_max = index > level->index_max ? index : level->index_max;
            level->count++;
            size += measure_scalar(lua, -2);
        }
        sandbox_need(sandbox_of(lua), size);
    } while (depth > 0);
}

/* Calls cjson's own function with the one argument. A stop of the script is deferred until that
 * function returns. */
static int call_to_its_end(lua_State *lua, struct bytes input)
{
    struct sandbox *sandbox = sandbox_of(lua);
    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_pushvalue(lua, 1);
    sandbox->defers_stop = true;
    sandbox->deferred_input = input;
    const int status = lua_pcall(lua, 1, 1, 0);
    sandbox->defers_stop = false;
    if (sandbox->stop != STOP_NONE) {
        sandbox_stop(sandbox, sandbox->stop);
    }
    return status == 0 ? 1 : luaL_error(lua, "%s", lua_tostring(lua, -1));
}

static int guard_encode(lua_State *lua)
{
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    lua_pushvalue(lua, 1);
    check_encoding_cost(lua);
    return call_to_its_end(lua, bytes_of(NULL, 0));
}

static int guard_decode(lua_State *lua)
{
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    const struct bytes text = check_bytes(lua, 1);
    sandbox_need(sandbox_of(lua), text.size);
    sandbox_charge(sandbox_of(lua), 2 * text.size);
    return call_to_its_end(lua, text);
}

static void check_setting(lua_State *lua, int index, int low, int high)
{
    const lua_Number value = luaL_optnumber(lua, index, low);
    if (!(value >= low && value <= high)) {
        luaL_argerror(lua, index,
                      lua_pushfstring(lua, "expected integer between %d and %d", low, high));
    }
}

static int guard_depth(lua_State *lua)
{
    check_setting(lua, 1, 1, NESTING_MAX);
    return library_original(lua);
}

static int guard_sparse(lua_State *lua)
{
    check_setting(lua, 2, 0, SPARSE_RATIO_MAX);
    check_setting(lua, 3, 0, SPARSE_SAFE_MAX);
    sandbox_of(lua)->fills_all_holes |= luaL_optinteger(lua, 2, 1) == 0;
    return library_original(lua);
}

/* A buffer that is kept would leak with the state. */
static int guard_keep_buffer(lua_State *lua)
{
    lua_settop(lua, 0);
    return library_original(lua);
}

void json_open(lua_State *lua)
{
    lua_pushcfunction(lua, luaopen_cjson);
    lua_call(lua, 0, 1);
    lua_getfield(lua, -1, "encode_keep_buffer");
    lua_pushboolean(lua, false);
    lua_call(lua, 1, 0);
    lua_pushnil(lua);
    lua_setfield(lua, -2, "new");
    library_guard(lua, "encode", guard_encode);
    library_guard(lua, "decode", guard_decode);
    library_guard(lua, "encode_max_depth", guard_depth);
    library_guard(lua, "decode_max_depth", guard_depth);
    library_guard(lua, "encode_sparse_array", guard_sparse);
    library_guard(lua, "encode_keep_buffer", guard_keep_buffer);
}

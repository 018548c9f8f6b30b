/* Runs the top level of a function library: provides its few globals and redis.register_function,
 * with the error texts of Redis 7.0. The top level can reach no data, clock or random number, so it
 * registers the same functions on every node. */
#include "db/script/catalog.h"
#include "db/script/lua/sandbox_private.h"

/* In the Lua registry: the callbacks, by their names in lower case. */
#define REGISTRY_FUNCTIONS "functions"

/* Stack indexes in register_function. */
enum { NAME = 1, CALLBACK, DESCRIPTION, FLAGS, NAMED_ARGUMENTS };

static void push_lower_case(lua_State *lua, struct bytes name)
{
    luaL_Buffer lower;
    luaL_buffinit(lua, &lower);
    for (size_t i = 0; i < name.size; i++) {
        luaL_addchar(&lower, script_name_lower(name.data[i]));
    }
    luaL_pushresult(&lower);
}

static bool is_named(lua_State *lua, int index, const char *name)
{
    return script_names_compare(check_bytes(lua, index), bytes_of_text(name)) == 0;
}

/* Moves the value on top to the stack index of the argument whose name is below it. */
static void take_named_argument(lua_State *lua)
{
    static const struct {
        const char *name;
        int type;
        const char *expected;
    } ARGUMENTS[] = {
        [NAME] = {"function_name", LUA_TSTRING,
                  "given to redis.register_function must be a string"},
        [CALLBACK] = {"callback", LUA_TFUNCTION,
                      "given to redis.register_function must be a function"},
        [DESCRIPTION] = {"description", LUA_TSTRING,
                         "given to redis.register_function must be a string"},
        [FLAGS] = {"flags", LUA_TTABLE,
                   "to redis.register_function must be a table representing function flags"}};
    if (!lua_isstring(lua, -2)) {
        redis_api_raise(lua, "named argument key given to redis.register_function is not a string");
    }
    for (int place = NAME; place <= FLAGS && lua_type(lua, -2) == LUA_TSTRING; place++) {
        if (!is_named(lua, -2, ARGUMENTS[place].name)) {
            continue;
        }
        const int type = lua_type(lua, -1) == LUA_TNUMBER ? LUA_TSTRING : lua_type(lua, -1);
        if (type != ARGUMENTS[place].type) {
            redis_api_raise(lua, lua_pushfstring(lua, "%s argument %s", ARGUMENTS[place].name,
                                                 ARGUMENTS[place].expected));
        }
        lua_replace(lua, place);
        return;
    }
    redis_api_raise(lua, "unknown argument given to redis.register_function");
}

static void take_named_arguments(lua_State *lua)
{
    if (!lua_istable(lua, 1)) {
        redis_api_raise(lua, "calling redis.register_function with a single argument is only "
                             "applicable to Lua table (representing named arguments).");
    }
    lua_settop(lua, NAMED_ARGUMENTS);
    lua_pushvalue(lua, 1);
    lua_replace(lua, NAMED_ARGUMENTS);
    lua_pushnil(lua);
    lua_replace(lua, NAME);
    lua_pushnil(lua);
    while (lua_next(lua, NAMED_ARGUMENTS) != 0) {
        take_named_argument(lua);
    }
    if (lua_isnil(lua, NAME)) {
        redis_api_raise(lua, "redis.register_function must get a function name argument");
    }
    if (lua_isnil(lua, CALLBACK)) {
        redis_api_raise(lua, "redis.register_function must get a callback argument");
    }
}

static void take_arguments(lua_State *lua)
{
    const int count = lua_gettop(lua);
    if (count == 1) {
        take_named_arguments(lua);
    } else if (count != 2) {
        redis_api_raise(lua, "wrong number of arguments to redis.register_function");
    } else if (!lua_isstring(lua, NAME)) {
        redis_api_raise(lua, "first argument to redis.register_function must be a string");
    } else if (!lua_isfunction(lua, CALLBACK)) {
        redis_api_raise(lua, "second argument to redis.register_function must be a function");
    }
    lua_settop(lua, FLAGS);
}

static uint8_t read_flags(lua_State *lua)
{
    uint8_t flags = 0;
    for (int i = 1; lua_istable(lua, FLAGS); i++) {
        lua_rawgeti(lua, FLAGS, i);
        if (lua_isnil(lua, -1)) {
            break;
        }
        size_t bit = lua_isstring(lua, -1) ? 0 : FUNCTION_FLAG_COUNT;
        while (bit < FUNCTION_FLAG_COUNT && !is_named(lua, -1, function_flag_names[bit])) {
            bit++;
        }
        if (bit == FUNCTION_FLAG_COUNT) {
            redis_api_raise(lua, "unknown flag given");
        }
        flags |= (uint8_t)(1U << bit);
        sandbox_charge(sandbox_of(lua), FUNCTION_FLAG_COUNT);
        lua_pop(lua, 1);
    }
    return flags;
}

static int register_function(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    if (!sandbox->is_registering) {
        redis_api_raise(lua, "redis.register_function can only be called on FUNCTION LOAD command");
    }
    take_arguments(lua);
    struct catalog_function function = {.name = check_bytes(lua, NAME), .flags = read_flags(lua)};
    if (!lua_isnil(lua, DESCRIPTION)) {
        function.description = check_bytes(lua, DESCRIPTION);
        function.flags |= FUNCTION_HAS_DESCRIPTION;
    }
    if (!script_name_is_valid(function.name)) {
        redis_api_raise(lua, SCRIPT_NAME_RULE);
    }
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_FUNCTIONS);
    push_lower_case(lua, function.name);
    lua_pushvalue(lua, -1);
    lua_rawget(lua, -3);
    if (!lua_isnil(lua, -1)) {
        redis_api_raise(lua, "Function already exists in the library");
    }
    lua_pop(lua, 1);
    lua_pushvalue(lua, CALLBACK);
    lua_rawset(lua, -3);
    if (sandbox->run->kind == SCRIPT_LISTS_FUNCTIONS) {
        catalog_write_function(sandbox->reply, &function);
        if (buf_size(sandbox->reply) - sandbox->reply_start > CATALOG_SIZE_MAX) {
            redis_api_raise(lua, "the names and descriptions of the functions exceed 1 MiB");
        }
    }
    return 0;
}

/* Pushes the table of the globals that a library's top level sees. */
static void push_globals(lua_State *lua)
{
    static const char *const SHARED[] = {
        "log",         "LOG_DEBUG",     "LOG_VERBOSE",      "LOG_NOTICE",
        "LOG_WARNING", "REDIS_VERSION", "REDIS_VERSION_NUM"};
    lua_newtable(lua);
    lua_newtable(lua);
    lua_getglobal(lua, "redis");
    for (size_t i = 0; i < sizeof SHARED / sizeof SHARED[0]; i++) {
        lua_getfield(lua, -1, SHARED[i]);
        lua_setfield(lua, -3, SHARED[i]);
    }
    lua_pop(lua, 1);
    lua_pushcfunction(lua, register_function);
    lua_setfield(lua, -2, "register_function");
    library_seal(lua);
    lua_pushvalue(lua, -1);
    lua_setfield(lua, -3, "server");
    lua_setfield(lua, -2, "redis");
    library_seal(lua);
}

/* Pops a table, and makes the read-only globals read from it. */
static void switch_globals(lua_State *lua)
{
    (void)lua_getmetatable(lua, LUA_GLOBALSINDEX); /* The globals always have one. */
    lua_insert(lua, -2);
    lua_setfield(lua, -2, "__index");
    lua_pop(lua, 1);
}

int function_api_register(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    lua_newtable(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTRY_FUNCTIONS);
    push_globals(lua);
    switch_globals(lua);
    sandbox->is_registering = true;
    const int status = lua_pcall(lua, 0, 0, 0);
    sandbox->is_registering = false;
    if (status != 0 && lua_istable(lua, -1)) {
        (void)push_raw_field(lua, -1, "err"); /* Only redis_api_raise makes such a table. */
    } else if (status != 0) {
        lua_pushfstring(lua, "ERR %s", lua_tostring(lua, -1));
    }
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    switch_globals(lua);
    return status;
}

void function_api_push_callbacks(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_FUNCTIONS);
}

void function_api_push_callback(lua_State *lua, struct bytes name)
{
    function_api_push_callbacks(lua);
    push_lower_case(lua, name);
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
}

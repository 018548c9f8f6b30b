/* The `redis` table of scripts, with the functions and error texts of Redis 7.4. */
#include "db/redis_version.h"
#include "db/script/lua/sandbox_private.h"
#include "db/text/double.h"

#define CALL_STEPS 64
#define LOG_STEPS  20000 /* Each log line costs a system call. */

enum { REPL_ALL = 3 };

/* Replaces the value on top by the table {field = value}. */
static int return_table(lua_State *lua, const char *field)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, field);
    return 1;
}

static int return_error(lua_State *lua, const char *text)
{
    lua_pushfstring(lua, "ERR %s", text);
    return return_table(lua, "err");
}

_Noreturn void redis_api_raise(lua_State *lua, const char *text)
{
    (void)return_error(lua, text);
    (void)lua_error(lua);
    __builtin_unreachable();
}

/* ---- commands ---- */

/* Pushes a number as text. Lua's own conversion would keep only 14 digits. */
static void push_number_text(lua_State *lua, double number)
{
    uint8_t room[DOUBLE_TEXT_MAX];
    const struct sandbox *sandbox = sandbox_of(lua);
    push_bytes(lua, sandbox->run->has_legacy_numbers
                        ? double_print(number, room)
                        : double_print_shortest(number != 0 ? number : 0, room));
}

/* Tells where a command's reply has scores. The commands of sorted sets are those that begin with Z
 * or BZ. */
static enum legacy_scores legacy_scores_of(struct bytes name)
{
    if (bytes_equal_word(name, "ZSCAN")) {
        return LEGACY_SCORES_IN_SCAN;
    }
    const bool is_of_sorted_set = name.size > 2 && (bytes_equal_word(bytes_of(name.data, 1), "Z") ||
                                                    bytes_equal_word(bytes_of(name.data, 2), "BZ"));
    return is_of_sorted_set ? LEGACY_SCORES_IN_DOUBLES : LEGACY_SCORES_NONE;
}

/* The arguments as the words of a command, in the sandbox's scratch. NULL if one is neither a
 * string nor a number. */
static struct bytes *command_words(lua_State *lua, int count)
{
    struct sandbox *sandbox = sandbox_of(lua);
    buf_clear(&sandbox->scratch);
    struct bytes *words = (void *)buf_reserve(&sandbox->scratch, (size_t)count * sizeof *words);
    for (int i = 1; i <= count; i++) {
        if (lua_type(lua, i) == LUA_TNUMBER) {
            push_number_text(lua, lua_tonumber(lua, i));
            lua_replace(lua, i);
        } else if (lua_type(lua, i) != LUA_TSTRING) {
            return NULL;
        }
        words[i - 1] = check_bytes(lua, i);
        sandbox_charge(sandbox, 4 + words[i - 1].size / 32);
    }
    return words;
}

/* Pushes the host's reply to the command in the arguments. False when it is an error. */
static bool ask_host(lua_State *lua, bool only_checks)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const struct script_host *host = sandbox->run->host;
    const int count = lua_gettop(lua);
    struct bytes *words = count > 0 ? command_words(lua, count) : NULL;
    if (words == NULL) {
        (void)return_error(
            lua, count == 0 ? "Please specify at least one argument for this redis lib call"
                            : "Lua redis lib command arguments must be strings or integers");
        return false;
    }
    const enum legacy_scores scores =
        sandbox->run->has_legacy_numbers ? legacy_scores_of(words[0]) : LEGACY_SCORES_NONE;
    const struct script_reply result =
        (only_checks ? host->check : host->call)(host->context, words, (size_t)count);
    if (result.ends_script) {
        sandbox_stop_with(sandbox, result.reply);
    }
    sandbox_charge(sandbox, CALL_STEPS + result.steps);
    lua_settop(lua, 0);
    convert_from_reply(lua, result.reply, result.adapt, scores);
    return reply_error_text(result.reply).size == 0;
}

static int call(lua_State *lua)
{
    return ask_host(lua, false) ? 1 : lua_error(lua);
}

static int protected_call(lua_State *lua)
{
    (void)ask_host(lua, false); /* An error is returned as the result. */
    return 1;
}

static int check_acl(lua_State *lua)
{
    if (!ask_host(lua, true)) {
        return lua_error(lua);
    }
    lua_pushboolean(lua, lua_tointeger(lua, -1) != 0);
    return 1;
}

/* ---- helpers ---- */

static bool has_one_string(lua_State *lua)
{
    return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING;
}

/* A text of one word gets the code ERR. */
static int error_reply(lua_State *lua)
{
    if (!has_one_string(lua)) {
        return return_error(lua, "wrong number or type of arguments");
    }
    const char *text = lua_tostring(lua, 1);
    text += text[0] == '-' ? 1 : 0;
    size_t size = strlen(text);
    while (size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n')) {
        size--;
    }
    lua_pushstring(lua, strchr(text, ' ') == NULL ? "ERR " : "");
    lua_pushlstring(lua, text, size);
    lua_concat(lua, 2);
    return return_table(lua, "err");
}

static int status_reply(lua_State *lua)
{
    return has_one_string(lua) ? return_table(lua, "ok")
                               : return_error(lua, "wrong number or type of arguments");
}

static int sha1_hex(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        redis_api_raise(lua, "wrong number of arguments");
    }
    const struct bytes text = lua_isstring(lua, 1) ? check_bytes(lua, 1) : bytes_of_text("");
    sandbox_charge(sandbox_of(lua), CALL_STEPS + text.size / 2);
    const struct script_sha sha = script_sha_of(text);
    push_bytes(lua, script_sha_bytes(&sha));
    return 1;
}

static int write_log(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const int count = lua_gettop(lua);
    if (count < 2) {
        redis_api_raise(lua, "redis.log() requires two arguments or more.");
    }
    if (!lua_isnumber(lua, 1)) {
        redis_api_raise(lua, "First argument must be a number (log level).");
    }
    const lua_Integer level = lua_tointeger(lua, 1);
    if (level < SCRIPT_LOG_DEBUG || level > SCRIPT_LOG_WARNING) {
        redis_api_raise(lua, "Invalid log level.");
    }
    buf_clear(&sandbox->scratch);
    for (int i = 2; i <= count; i++) {
        if (lua_isstring(lua, i)) {
            sandbox_append(sandbox, bytes_of(" ", i > 2 ? 1 : 0));
            sandbox_append(sandbox, check_bytes(lua, i));
        }
    }
    sandbox_charge(sandbox, level >= SCRIPT_LOG_NOTICE ? LOG_STEPS : CALL_STEPS);
    sandbox->run->host->log(sandbox->run->host->context, (int)level, buf_bytes(&sandbox->scratch));
    return 0;
}

static int set_protocol(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        redis_api_raise(lua, "redis.setresp() requires one argument.");
    }
    const lua_Integer protocol = lua_tointeger(lua, 1);
    if (protocol != 2 && protocol != 3) {
        redis_api_raise(lua, "RESP version must be 2 or 3.");
    }
    sandbox_of(lua)->protocol = (int)protocol;
    return 0;
}

static int replicate_commands(lua_State *lua)
{
    lua_pushboolean(lua, true);
    return 1;
}

/* Accepted without effect: replicas must not differ, so every write is replicated. */
static int set_replication(lua_State *lua)
{
    if (lua_gettop(lua) != 1) {
        redis_api_raise(lua, "redis.set_repl() requires one argument.");
    }
    if ((lua_tointeger(lua, 1) & ~(lua_Integer)REPL_ALL) != 0) {
        redis_api_raise(lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL "
                             "or REPL_NONE.");
    }
    return 0;
}

/* redis.breakpoint and redis.debug, which do nothing outside Redis's debugger. */
static int debug_nothing(lua_State *lua)
{
    lua_pushboolean(lua, false);
    return 1;
}

void redis_api_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {{"call", call},
                                         {"pcall", protected_call},
                                         {"acl_check_cmd", check_acl},
                                         {"error_reply", error_reply},
                                         {"status_reply", status_reply},
                                         {"sha1hex", sha1_hex},
                                         {"log", write_log},
                                         {"setresp", set_protocol},
                                         {"replicate_commands", replicate_commands},
                                         {"set_repl", set_replication},
                                         {"breakpoint", debug_nothing},
                                         {"debug", debug_nothing},
                                         {0}};
    static const struct {
        const char *name;
        int value;
    } NUMBERS[] = {{"LOG_DEBUG", SCRIPT_LOG_DEBUG},
                   {"LOG_VERBOSE", SCRIPT_LOG_VERBOSE},
                   {"LOG_NOTICE", SCRIPT_LOG_NOTICE},
                   {"LOG_WARNING", SCRIPT_LOG_WARNING},
                   {"REPL_NONE", 0},
                   {"REPL_AOF", 1},
                   {"REPL_SLAVE", 2},
                   {"REPL_REPLICA", 2},
                   {"REPL_ALL", REPL_ALL}};
    luaL_register(lua, NULL, FUNCTIONS);
    for (size_t i = 0; i < sizeof NUMBERS / sizeof NUMBERS[0]; i++) {
        lua_pushinteger(lua, NUMBERS[i].value);
        lua_setfield(lua, -2, NUMBERS[i].name);
    }
    lua_pushinteger(lua, REDIS_VERSION_NUMBER);
    lua_setfield(lua, -2, "REDIS_VERSION_NUM");
    lua_pushstring(lua, REDIS_VERSION_TEXT);
    lua_setfield(lua, -2, "REDIS_VERSION");
}

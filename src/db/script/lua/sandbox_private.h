/* What the sandbox shares with the libraries that it gives to scripts.
 *
 * Any Lua call that allocates, and sandbox_charge, may jump out of the script. So these libraries
 * hold no memory of their own: they use Lua's, or the sandbox's buffers.
 */
#ifndef Q_DB_SCRIPT_LUA_SANDBOX_PRIVATE_H
#define Q_DB_SCRIPT_LUA_SANDBOX_PRIVATE_H

#include "base/prng.h"
#include "db/script/cache.h"
#include "db/script/lua/arena.h"
#include "db/script/lua/sandbox.h"

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <setjmp.h>

/* The deepest nesting of tables, wherever they are encoded or decoded. */
#define NESTING_MAX 1000
/* In the Lua registry: the table behind the read-only globals. */
#define REGISTRY_GLOBALS "globals"

enum stop { STOP_NONE, STOP_TIME, STOP_MEMORY, STOP_INTERRUPTED, STOP_REPLIED };

struct sandbox {
    struct script_limits limits;
    struct arena arena;
    lua_State *lua;
    struct arena_image *pristine; /* Owned: the image of a state without a script. */
    uint8_t pristine_color;
    struct script_cache compiled; /* Images of states with a compiled script. */
    struct buf scratch;           /* Owned: what a library function is building. */

    /* The remaining fields describe the running script. */
    const struct script_run *run; /* NULL = none, and no limit applies. */
    struct buf *reply;
    size_t reply_start;
    struct prng random;
    uint64_t time_ms; /* The limit on `usage`. */
    uint64_t check_at_steps;
    size_t check_at_memory;
    uint64_t checked_ms;
    size_t largest; /* Size of the largest allocation. */
    jmp_buf exit;
    enum stop stop;
    int protocol;         /* The RESP version chosen by redis.setresp. */
    bool is_registering;  /* The top level of a library is running. */
    bool fills_all_holes; /* cjson.encode_sparse_array was given a ratio of 0. */
    /* Set while cjson runs. It holds memory of its own, so it must return by itself; on a stop, its
     * input is erased to make it return. */
    bool defers_stop;
    struct bytes deferred_input;
};

/* sandbox.c */
struct sandbox *sandbox_of(lua_State *lua);
/* Counts work, and ends the script if it has exceeded its time. */
void sandbox_charge(struct sandbox *sandbox, uint64_t steps);
/* Ends the script unless it has room for `size` more bytes. */
void sandbox_need(struct sandbox *sandbox, size_t size);
/* Appends to `scratch`, within the limits. */
void sandbox_append(struct sandbox *sandbox, struct bytes bytes);
_Noreturn void sandbox_stop(struct sandbox *sandbox, enum stop why);
/* Ends the script with a reply. */
_Noreturn void sandbox_stop_with(struct sandbox *sandbox, struct bytes reply);
/* As luaL_loadbuffer, for source text only. */
int sandbox_load(lua_State *lua, struct bytes code, const char *name);

static inline void push_bytes(lua_State *lua, struct bytes bytes)
{
    lua_pushlstring(lua, bytes.size > 0 ? (const char *)bytes.data : "", bytes.size);
}

/* Returns the string at `index`, converting a number; raises an error for any other type. */
static inline struct bytes check_bytes(lua_State *lua, int index)
{
    size_t size = 0;
    const char *text = luaL_checklstring(lua, index, &size);
    return bytes_of(text, size);
}

/* interning.c: whether the linked Lua has the layout that the replacement of its string hash relies
 * on. */
bool interning_fits(lua_State *lua);
/* Grows a nearly full string table, which each run from an image would otherwise do again. */
void interning_make_room(lua_State *lua);

/* constants.c: finds the objects that scripts do not write, so that restoring an image can skip
 * them. Each `out` is a list for arena_save. */
/* Whether the linked Lua has the layouts that these functions rely on. Empties the stack. */
bool constants_fit(lua_State *lua);
/* Returns the collector's current white. Every object holds this value, and each cycle of the
 * collector toggles it. */
uint8_t constants_color(lua_State *lua);
/* Pops a table that no script can reach, and lists its entries. */
void constants_add_table(lua_State *lua, struct buf *out);
/* Call right after a full collection. Lists the strings and the code, and seals the state, so that
 * constants_are_sealed can later tell whether Lua has written to them. */
void constants_seal(lua_State *lua, bool has_run_code, struct buf *out);
/* Whether Lua has written none of the listed objects since constants_seal. */
bool constants_are_sealed(lua_State *lua);
/* Call this before a listed object is written in a way that the seal would not detect. */
void constants_unseal(lua_State *lua);

/* library.c: builds the globals. A lua_CFunction. */
int library_open(lua_State *lua);
/* Pushes the globals that Lua's own libraries have filled. Scripts get only a selection. */
void library_push_standard_globals(lua_State *lua);
/* Replaces a C function of the table on top by `guard`, which finds it with library_original. */
void library_guard(lua_State *lua, const char *name, lua_CFunction guard);
int library_original(lua_State *lua);
/* Replaces the table on top by a read-only one, in which a missing name is an error. */
void library_seal(lua_State *lua);

/* redis_api.c: raises {err = "ERR text"}. */
_Noreturn void redis_api_raise(lua_State *lua, const char *text);

/* function_api.c */
/* Pops the compiled library and runs it. Returns as lua_pcall, with the error as a text. */
int function_api_register(lua_State *lua);
/* Pushes the table of the callbacks, which does not change once they are registered. */
void function_api_push_callbacks(lua_State *lua);
/* Pushes nil if the library has not registered that name. */
void function_api_push_callback(lua_State *lua, struct bytes name);

/* Each adds its functions to the table on top. */
void patterns_open(lua_State *lua);
void msgpack_open(lua_State *lua);
void struct_pack_open(lua_State *lua);
void redis_api_open(lua_State *lua);
/* Pushes the cjson table. */
void json_open(lua_State *lua);

/* convert.c */
/* The items of a reply that are scores, and that the script gets with 17 significant digits. */
enum legacy_scores { LEGACY_SCORES_NONE, LEGACY_SCORES_IN_DOUBLES, LEGACY_SCORES_IN_SCAN };
/* Pushes the reply of a command, as Redis converts it. */
void convert_from_reply(lua_State *lua,
                        struct bytes reply,
                        reply_adapter_fn adapt,
                        enum legacy_scores scores);
/* Pops a value, and appends it to the script's reply. */
void convert_to_reply(lua_State *lua);
/* Pushes table[name] without metamethods, and returns its type. */
int push_raw_field(lua_State *lua, int table, const char *name);

#endif

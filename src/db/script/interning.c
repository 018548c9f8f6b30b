/* Makes Lua hash every byte of a long string.
 *
 * Lua 5.1 interns all strings, and hashes at most 32 of a string's bytes. Long keys that differ
 * only in a counter then share a chain, in the string table and in every table that they index, and
 * a script that makes n of them takes n^2 steps.
 *
 * The linker sends Lua's own calls of luaS_newlstr here (--wrap). Lua still creates each string,
 * which is then moved to the chain of its full hash. Lua installs no headers for its internals, so
 * the structures below state the first fields of those of 5.1.5, the last release of 5.1.
 */
#include "base/hash.h"
#include "db/script/sandbox_private.h"

/* Lua skips no byte of a shorter string. */
#define SAMPLED_SIZE_MIN 32
/* The two whites of the collector, which swap their meanings in each cycle. */
#define WHITE_BITS 3U

_Static_assert(LUA_VERSION_NUM == 501, "the layouts are those of Lua 5.1");

struct lua_string {
    struct lua_string *next;
    uint8_t type;
    uint8_t marked;
    uint8_t reserved;
    unsigned hash;
    size_t size;
    char text[];
};

struct lua_globals {
    struct lua_string **chains;
    uint32_t string_count;
    int chain_count; /* A power of 2. */
    lua_Alloc allocate;
    void *allocator_context;
    uint8_t current_white;
};

struct lua_thread {
    void *next;
    uint8_t type;
    uint8_t marked;
    uint8_t status;
    void *top;
    void *base;
    struct lua_globals *globals;
};

struct lua_string *intern_by_sample(lua_State *lua,
                                    const char *text,
                                    size_t size) __asm__("__real_luaS_newlstr");
struct lua_string *intern_string(lua_State *lua,
                                 const char *text,
                                 size_t size) __asm__("__wrap_luaS_newlstr");

static struct lua_globals *globals_of(lua_State *lua)
{
    return ((struct lua_thread *)(void *)lua)->globals;
}

static struct lua_string **chain_of(const struct lua_globals *globals, unsigned hash)
{
    return &globals->chains[hash & ((unsigned)globals->chain_count - 1)];
}

static void move_to_chain(struct lua_globals *globals, struct lua_string *string, unsigned hash)
{
    struct lua_string **link = chain_of(globals, string->hash);
    while (*link != string) {
        link = &(*link)->next;
    }
    *link = string->next;
    string->hash = hash;
    string->next = *chain_of(globals, hash);
    *chain_of(globals, hash) = string;
}

__attribute__((used)) struct lua_string *intern_string(lua_State *lua,
                                                       const char *text,
                                                       size_t size)
{
    if (size < SAMPLED_SIZE_MIN) {
        return intern_by_sample(lua, text, size);
    }
    struct lua_globals *globals = globals_of(lua);
    const unsigned hash = (unsigned)hash_bytes(bytes_of(text, size));
    for (struct lua_string *known = *chain_of(globals, hash); known != NULL; known = known->next) {
        if (known->hash == hash && known->size == size && memcmp(known->text, text, size) == 0) {
            /* The collector may have found it dead, and not yet swept it. */
            if ((known->marked & (globals->current_white ^ WHITE_BITS) & WHITE_BITS) != 0) {
                known->marked ^= WHITE_BITS;
            }
            return known;
        }
    }
    struct lua_string *string = intern_by_sample(lua, text, size);
    move_to_chain(globals, string, hash);
    return string;
}

bool interning_fits(lua_State *lua)
{
    static const char TEXT[] = "a string that is too long for Lua to hash it whole";
    const struct bytes text = bytes_of_text(TEXT);
    void *context = NULL;
    if (globals_of(lua)->allocate != lua_getallocf(lua, &context) ||
        globals_of(lua)->allocator_context != context) {
        return false;
    }
    push_bytes(lua, text);
    const struct lua_string *string = *chain_of(globals_of(lua), (unsigned)hash_bytes(text));
    const bool fits =
        string != NULL && string->text == lua_tostring(lua, -1) && string->size == text.size;
    lua_pop(lua, 1);
    return fits;
}

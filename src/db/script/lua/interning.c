/* Lua's table of interned strings, adapted to scripts that make millions of strings.
 *
 * Lua 5.1 hashes at most 32 of a string's bytes. Long keys that differ only in a counter then share
 * a chain, in the string table and in every table that they index, and a script that makes n of
 * them takes n^2 steps. So long strings are interned here, by a hash of all their bytes.
 *
 * The collector sweeps strings in hash order, which misses the processor's cache once for each.
 * So the strings of each step are prefetched.
 *
 * The linker sends Lua's own calls of luaS_newlstr and luaC_step here (--wrap).
 */
#include "base/hash.h"
#include "base/prefetch.h"
#include "db/script/lua/layouts.h"
#include "db/script/lua/sandbox_private.h"

#include <limits.h>

#ifdef QUORATE_SHARED_LUA

/* A shared library hides its internals, so Lua's own interning stays in place. */
void interning_make_room(lua_State *lua)
{
    (void)lua;
}

bool interning_fits(lua_State *lua)
{
    (void)lua;
    return true;
}

#else

/* Lua's own hash covers every byte of a string shorter than this. */
#define SAMPLED_SIZE_MIN    32
/* The collector's phase in which it sweeps the string table, and the chains of one default step. */
#define PHASE_SWEEP_STRINGS 2
#define STEP_CHAINS         200
/* The number of new strings in a typical run. */
#define RUN_STRINGS         128

struct lua_string *intern_by_sample(lua_State *lua,
                                    const char *text,
                                    size_t size) __asm__("__real_luaS_newlstr");
struct lua_string *intern_string(lua_State *lua,
                                 const char *text,
                                 size_t size) __asm__("__wrap_luaS_newlstr");
void collector_step(lua_State *lua) __asm__("__real_luaC_step");
void collector_prefetch_and_step(lua_State *lua) __asm__("__wrap_luaC_step");
/* Allocates, and counts the bytes for the collector. */
void *reallocate(lua_State *lua,
                 void *memory,
                 size_t old_size,
                 size_t size) __asm__("luaM_realloc_");
void resize_string_table(lua_State *lua, int chain_count) __asm__("luaS_resize");

static struct lua_string **chain_of(const struct lua_globals *globals, unsigned hash)
{
    return &globals->chains[hash & ((unsigned)globals->chain_count - 1)];
}

static struct lua_string *add_string(lua_State *lua, struct bytes text, unsigned hash)
{
    struct lua_globals *globals = globals_of(lua);
    struct lua_string *string = reallocate(lua, NULL, 0, sizeof *string + text.size + 1);
    *string = (struct lua_string){.next = *chain_of(globals, hash),
                                  .type = LUA_TSTRING,
                                  .marked = globals->current_white & WHITE_BITS,
                                  .hash = hash,
                                  .size = text.size};
    memcpy(string->text, text.data, text.size);
    string->text[text.size] = '\0';
    *chain_of(globals, hash) = string;
    globals->string_count++;
    if (globals->string_count > (uint32_t)globals->chain_count &&
        globals->chain_count < INT_MAX / 2) {
        resize_string_table(lua, 2 * globals->chain_count);
    }
    return string;
}

__attribute__((used)) struct lua_string *intern_string(lua_State *lua,
                                                       const char *text,
                                                       size_t size)
{
    if (size < SAMPLED_SIZE_MIN) {
        return intern_by_sample(lua, text, size);
    }
    const struct lua_globals *globals = globals_of(lua);
    const unsigned hash = (unsigned)hash_bytes(bytes_of(text, size));
    for (struct lua_string *known = *chain_of(globals, hash); known != NULL; known = known->next) {
        if (known->hash == hash && known->size == size && memcmp(known->text, text, size) == 0) {
            /* Revives the string if the collector has found it dead, and not yet swept it. */
            if ((known->marked & (globals->current_white ^ WHITE_BITS) & WHITE_BITS) != 0) {
                known->marked ^= WHITE_BITS;
            }
            return known;
        }
    }
    return add_string(lua, bytes_of(text, size), hash);
}

/* Prefetches the first two strings of each chain; few chains are longer. */
static void prefetch_chains(struct lua_string *const *chains, int count)
{
    for (int i = 0; i < count; i++) {
        prefetch_memory(chains[i], 1);
    }
    for (int i = 0; i < count; i++) {
        if (chains[i] != NULL) {
            prefetch_memory(chains[i]->next, 1);
        }
    }
}

__attribute__((used)) void collector_prefetch_and_step(lua_State *lua)
{
    const struct lua_globals *globals = globals_of(lua);
    if (globals->collector_phase == PHASE_SWEEP_STRINGS) {
        const int left = globals->chain_count - globals->swept_chain_count;
        prefetch_chains(globals->chains + globals->swept_chain_count,
                        left < STEP_CHAINS ? left : STEP_CHAINS);
    }
    collector_step(lua);
}

void interning_make_room(lua_State *lua)
{
    const struct lua_globals *globals = globals_of(lua);
    if (globals->string_count + RUN_STRINGS > (uint32_t)globals->chain_count) {
        resize_string_table(lua, 2 * globals->chain_count);
    }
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
        string != NULL && string->text == lua_tostring(lua, -1) && lua_objlen(lua, -1) == text.size;
    lua_pop(lua, 1);
    return fits;
}

#endif

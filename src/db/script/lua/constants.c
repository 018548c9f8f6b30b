/* Lists the objects of a Lua state that a script does not write, so that restoring a saved state
 * can skip them (arena.h): strings, compiled code and closures. The upvalues of Lua closures are
 * separate objects.
 *
 * Only three things in Lua write to these objects once they are built: the collector, resizing the
 * string table, and setfenv. Write barriers act only during a cycle of the collector.
 *
 * A saved state carries a *seal* that each of the three breaks: its list of weak tables, which is
 * unused between cycles, is made to point to the string table. The first step of a cycle empties
 * that list, a resized string table has another address, and setfenv has a guard that breaks the
 * seal.
 */
#include "base/check.h"
#include "db/script/lua/layouts.h"
#include "db/script/lua/sandbox_private.h"

#define PHASE_PAUSE 0

static void add_constant(struct buf *out, const void *memory, size_t count, size_t each)
{
    const struct bytes constant = bytes_of(memory, count * each);
    if (count > 0) {
        buf_append(out, bytes_of(&constant, sizeof constant));
    }
}

static void add_prototype(struct buf *out, const struct lua_prototype *function)
{
    add_constant(out, function, 1, sizeof *function);
    add_constant(out, function->literals, (size_t)function->literal_count,
                 sizeof(struct lua_value));
    add_constant(out, function->code, (size_t)function->code_count, sizeof(uint32_t));
    add_constant(out, (void *)function->children, (size_t)function->child_count, sizeof(void *));
    add_constant(out, function->lines, (size_t)function->line_count, sizeof(int));
    add_constant(out, function->locals, (size_t)function->local_count, sizeof(struct lua_local));
    add_constant(out, (void *)function->upvalue_names, (size_t)function->upvalue_name_count,
                 sizeof(void *));
}

static void add_closure(struct buf *out, struct lua_closure *closure, bool has_run_code)
{
    /* Clears a link left by the last collection, which would make this state differ from the first
     * image. */
    closure->next_gray = NULL;
    /* The iterator of gmatch writes its upvalues. The functions of the libraries do not. */
    if (closure->is_c == 0 || !has_run_code) {
        const size_t each = closure->is_c != 0 ? sizeof(struct lua_value) : sizeof(void *);
        add_constant(out, closure, 1, sizeof *closure + closure->upvalue_count * each);
    }
}

uint8_t constants_color(lua_State *lua)
{
    return globals_of(lua)->current_white & WHITE_BITS;
}

void constants_add_table(lua_State *lua, struct buf *out)
{
    Q_CHECK(lua_istable(lua, -1));
    const struct lua_table *table = lua_topointer(lua, -1);
    /* A table without nodes points to a static one. */
    add_constant(out, table->nodes, table->node_bits > 0 ? (size_t)1 << table->node_bits : 0,
                 sizeof *table->nodes);
    lua_pop(lua, 1);
}

void constants_seal(lua_State *lua, bool has_run_code, struct buf *out)
{
    struct lua_globals *globals = globals_of(lua);
    Q_CHECK(globals->collector_phase == PHASE_PAUSE);
    for (int i = 0; i < globals->chain_count; i++) {
        for (const struct lua_string *at = globals->chains[i]; at != NULL; at = at->next) {
            add_constant(out, at, 1, sizeof *at + at->size + 1);
        }
    }
    for (struct lua_object *object = globals->objects; object != NULL; object = object->next) {
        if (object->type == TYPE_PROTOTYPE) {
            add_prototype(out, (void *)object);
        } else if (object->type == LUA_TFUNCTION) {
            add_closure(out, (void *)object, has_run_code);
        }
    }
    globals->weak = (void *)globals->chains;
}

bool constants_are_sealed(lua_State *lua)
{
    return globals_of(lua)->weak == (void *)globals_of(lua)->chains;
}

void constants_unseal(lua_State *lua)
{
    if (constants_are_sealed(lua)) {
        globals_of(lua)->weak = NULL;
    }
}

static bool function_fits(lua_State *lua)
{
    static const char TEXT[] = "local a, b, c, d, e\nreturn function(f, g, h)\n"
                               "return a, 7, 8, 9, 10, function() end, function() end\nend";
    if (luaL_loadbuffer(lua, TEXT, sizeof TEXT - 1, "=") != 0 || lua_pcall(lua, 0, 1, 0) != 0) {
        return false;
    }
    const struct lua_closure *closure = lua_topointer(lua, -1);
    const struct lua_prototype *function = closure->prototype;
    return closure->is_c == 0 && closure->upvalue_count == 1 && function->type == TYPE_PROTOTYPE &&
           function->upvalue_name_count == 1 && function->child_count == 2 &&
           function->local_count == 3 && function->literal_count == 4 &&
           function->line_count == function->code_count && function->last_line == 4 &&
           function->parameter_count == 3 && function->literals[3].contents == 10 &&
           function->locals[2].name->text[0] == 'h';
}

static bool table_fits(lua_State *lua)
{
    lua_createtable(lua, 0, 4);
    const struct lua_table *table = lua_topointer(lua, -1);
    return (const void *)globals_of(lua)->objects == table && table->node_bits == 2 &&
           table->last_free == table->nodes + 4;
}

bool constants_fit(lua_State *lua)
{
    const bool fits = function_fits(lua) && table_fits(lua);
    lua_settop(lua, 0);
    globals_of(lua)->weak = (void *)globals_of(lua)->chains;
    (void)lua_gc(lua, LUA_GCCOLLECT, 0); /* The result is meaningless. */
    return fits && globals_of(lua)->weak == NULL;
}

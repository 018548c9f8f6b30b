/* `quorate serve` with a Lua whose structures differ from db/script/lua/layouts.h.
 *
 * The linker sends two functions of Lua's API here (--wrap). They can make the API disagree with
 * the fields that the layouts name, which is how the checks see a modified Lua.
 */
#include "db/script/lua/sandbox.h"
#include "harness/child.h"
#include "harness/test.h"
#include "server/commands/commands.h"

#include <lua5.1/lua.h>
#include <string.h>

#define LIMIT_S 60

enum change { CHANGE_NONE, CHANGE_ALLOCATOR, CHANGE_TABLES };

static enum change change; /* Set only in child processes. */

lua_Alloc real_getallocf(lua_State *lua, void **context) __asm__("__real_lua_getallocf");
lua_Alloc changed_getallocf(lua_State *lua, void **context) __asm__("__wrap_lua_getallocf");
void real_createtable(lua_State *lua, int items, int fields) __asm__("__real_lua_createtable");
void changed_createtable(lua_State *lua, int items, int fields) __asm__("__wrap_lua_createtable");

lua_Alloc changed_getallocf(lua_State *lua, void **context)
{
    return change == CHANGE_ALLOCATOR ? NULL : real_getallocf(lua, context);
}

void changed_createtable(lua_State *lua, int items, int fields)
{
    real_createtable(lua, items, change == CHANGE_TABLES ? 2 * fields : fields);
}

/* The data directory cannot be created, so a start that passes the check fails too. */
static int serve(void *context, int out_fd)
{
    (void)out_fd;
    char words[][32] = {"--data-dir", "/dev/null/data"};
    char *const argv[] = {words[0], words[1], NULL};
    char *const environment[] = {NULL};
    change = *(const enum change *)context;
    return serve_main(2, argv, environment);
}

static bool start_fails_with(enum change wanted, const char *text)
{
    struct child_result result;
    child_run(serve, &wanted, LIMIT_S, &result);
    const bool is_so = result.code == 1 && strstr(result.errors, text) != NULL;
    if (!is_so) {
        print_message("exit code %d: %s\n", result.code, result.errors);
    }
    child_result_deinit(&result);
    return is_so;
}

TEST(the_linked_lua_passes_the_check)
{
    EXPECT(sandbox_lua_mismatch() == NULL);
    EXPECT(start_fails_with(CHANGE_NONE, "/dev/null/data"));
}

TEST(a_node_names_the_structures_that_differ_and_does_not_start)
{
    EXPECT(start_fails_with(CHANGE_TABLES, "lays out its functions and tables differently"));
#ifndef QUORATE_SHARED_LUA /* A shared Lua interns strings itself. */
    EXPECT(start_fails_with(CHANGE_ALLOCATOR, "lays out its strings differently"));
#endif
}

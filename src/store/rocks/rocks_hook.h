/* What the hooks share. A hook replaces a function of RocksDB by defining its symbol in the program
 * (docs/decisions/0177).
 *
 * The library calls the replacement only if the dynamic linker resolves its own calls: not if it is
 * static, or was linked with -Bsymbolic-functions. So rocks_check_library provokes a call of each.
 */
#ifndef Q_STORE_ROCKS_ROCKS_HOOK_H
#define Q_STORE_ROCKS_ROCKS_HOOK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

/* To be cast to the function's own type. */
typedef void rocks_hook_fn(void);

/* A C++ function that a hook calls. */
struct rocks_hook_callee {
    const char *symbol;
    bool is_replaced; /* The program defines this symbol too; the library's function is meant. */
    rocks_hook_fn *_Atomic address; /* NULL until it has been found. */
};

/* Returns the function, or NULL if no library has it. May be called in any thread. */
rocks_hook_fn *rocks_hook_find(struct rocks_hook_callee *callee);

/* Only a hook looks up its callee, so true means that the hook has been called, and works. */
static inline bool rocks_hook_has_run(struct rocks_hook_callee *callee)
{
    return atomic_load(&callee->address) != NULL;
}

#endif

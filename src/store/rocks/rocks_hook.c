#include "store/rocks/rocks_hook.h"

#include <dlfcn.h>
#include <string.h>

rocks_hook_fn *rocks_hook_find(struct rocks_hook_callee *callee)
{
    rocks_hook_fn *function = atomic_load(&callee->address);
    if (function == NULL) {
        const void *address = dlsym(callee->is_replaced ? RTLD_NEXT : RTLD_DEFAULT, callee->symbol);
        memcpy((void *)&function, (const void *)&address, sizeof function);
        atomic_store(&callee->address, function);
    }
    return function;
}

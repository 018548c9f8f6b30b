/* Assembled replies at a fake node, which has no memory budget. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_ASSEMBLY_H
#define Q_TESTS_UNIT_FRONT_FAKE_ASSEMBLY_H

#include "node/router/scatter/gather_memory.h"

enum gather_memory_verdict gather_memory_grow(struct router *router,
                                              struct gather_memory *assembly,
                                              uint64_t bytes,
                                              uint64_t bytes_max)
{
    (void)router;
    (void)assembly;
    (void)bytes;
    (void)bytes_max;
    return GATHER_MEMORY_GOES_ON;
}

void gather_memory_end(struct router *router, struct gather_memory *assembly)
{
    (void)router;
    (void)assembly;
}

#endif

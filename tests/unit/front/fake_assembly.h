/* Assembled replies at a fake node, which has no memory budget. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_ASSEMBLY_H
#define Q_TESTS_UNIT_FRONT_FAKE_ASSEMBLY_H

#include "node/router/gather_memory.h"

enum assembly_verdict assembly_grow(struct router *router,
                                    struct assembly *assembly,
                                    uint64_t bytes,
                                    uint64_t bytes_max)
{
    (void)router;
    (void)assembly;
    (void)bytes;
    (void)bytes_max;
    return ASSEMBLY_GOES_ON;
}

void assembly_end(struct router *router, struct assembly *assembly)
{
    (void)router;
    (void)assembly;
}

#endif

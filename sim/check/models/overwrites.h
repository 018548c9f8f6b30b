/* The checker `overwrites`: at every level, a write to a key takes effect at one point.
 *
 * It uses unique values and each connection's order, and never a version that a node has assigned.
 * A connection that has read or written value A and then reads or writes B proves that B replaced
 * A. These facts must not form a cycle. A write that takes effect twice forms one: it is both
 * before and after the write of a client that read it in between.
 */
#ifndef Q_SIM_CHECK_MODELS_OVERWRITES_H
#define Q_SIM_CHECK_MODELS_OVERWRITES_H

#include "sim/check/violation.h"

#include <stddef.h>

/* Values are numbered from 1; 0 is the key before its first write. */
#define OVERWRITES_VALUES_MAX 4096
#define OVERWRITES_MAX        4096

struct overwrite {
    uint16_t before;
    uint16_t after;
};

/* The known overwrites of one key that is never deleted. Initialize it to zero. */
struct overwrites {
    size_t count;
    struct overwrite all[OVERWRITES_MAX];
};

/* A connection whose last value was `before` has written `after`, or has read it at `causal` or
 * above. Reports a contradiction of earlier calls. */
void overwrites_add(struct overwrites *overwrites,
                    uint32_t before,
                    uint32_t after,
                    struct violation *violation);

#endif

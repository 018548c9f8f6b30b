/* Whether the keys of a command or transaction are all at one point of a placement. */
#ifndef Q_DB_KEYS_SAME_POINT_H
#define Q_DB_KEYS_SAME_POINT_H

#include "core/cluster/placement.h"

struct same_point {
    const struct placement *placement; /* Borrowed; NULL = points are hash slots. */
    size_t key_count;                  /* So far. */
    uint64_t point;                    /* Of the last key. */
};

/* A visitor of keys, whose context is a struct same_point. False at the first key that is elsewhere
 * than those before it. */
bool same_point_visit(void *context, struct bytes key);

#endif

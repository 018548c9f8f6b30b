/* Checks whether the keys of a command or transaction all map to the same point of a placement
 * (such as one hash slot), and so to the same shard. */
#ifndef Q_DB_KEYS_SAME_POINT_H
#define Q_DB_KEYS_SAME_POINT_H

#include "core/cluster/placement.h"

struct same_point {
    const struct placement *placement; /* Borrowed; NULL = points are hash slots. */
    size_t key_count;                  /* Keys visited so far. */
    uint64_t point;                    /* The point of the last key. */
};

/* A key visitor whose context is a struct same_point. Returns false at the first key whose point
 * differs from that of the keys before it. */
bool same_point_visit(void *context, struct bytes key);

#endif

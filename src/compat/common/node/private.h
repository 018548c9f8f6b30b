/* State shared by the modules behind the dialects' node hooks (policy.h). */
#ifndef Q_COMPAT_COMMON_NODE_PRIVATE_H
#define Q_COMPAT_COMMON_NODE_PRIVATE_H

#include "base/list.h"
#include "node/router/map/map_change.h"

struct policy_state {
    struct map_rebuild *map_rebuild; /* Owned. */
    struct own_asking *own_asking;   /* Owned; NULL = this node never had to create options.own. */
    struct list seatings;            /* Manual placements in progress (manual_placement.h). */
    struct map_change guests_change; /* Adds guests to a shard (guests.h). */
    uint64_t guests_at_ms;    /* Earliest next such change; UINT64_MAX while one is under way. */
    bool has_compared_layout; /* options.own was compared with the stored keyspace. */
};

#endif

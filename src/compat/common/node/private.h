/* State shared by the modules behind the dialects' node hooks (policy.h). */
#ifndef Q_COMPAT_COMMON_NODE_PRIVATE_H
#define Q_COMPAT_COMMON_NODE_PRIVATE_H

#include "base/list.h"

struct policy_state {
    struct map_rebuild *map_rebuild; /* Owned. */
    struct own_asking *own_asking;   /* Owned; NULL = this node never had to create options.own. */
    struct list seatings;            /* Manual placements in progress (manual_placement.h). */
    bool has_compared_layout;        /* options.own was compared with the stored keyspace. */
};

#endif

/* The state of the dialects' policy. */
#ifndef Q_COMPAT_COMMON_NODE_PRIVATE_H
#define Q_COMPAT_COMMON_NODE_PRIVATE_H

#include "base/list.h"

struct policy_state {
    struct map_rebuild *map_rebuild; /* Owned. */
    struct own_asking *own_asking;   /* Owned; NULL = the cluster never lacked options.own here. */
    struct list seatings;            /* Those under way (manual_placement.h). */
    bool has_compared_layout;        /* That of options.own with the stored one. */
};

#endif

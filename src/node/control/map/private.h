/* The state of control/map, which keeps this node's copy of the cluster map up to date. */
#ifndef Q_NODE_CONTROL_MAP_PRIVATE_H
#define Q_NODE_CONTROL_MAP_PRIVATE_H

#include "node/control/map/map_exchange.h"

struct metadata {
    bool can_copy_directory; /* See removal_enable_copies. */
    struct map_group *root;  /* Owned; NULL until this node proposes the first map. */
    struct map_exchange exchange;
    struct events *events; /* Owned; NULL = there was no map yet. */
};

#endif

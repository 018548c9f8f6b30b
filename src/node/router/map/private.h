/* The state of the router's folder `map`. */
#ifndef Q_NODE_ROUTER_MAP_PRIVATE_H
#define Q_NODE_ROUTER_MAP_PRIVATE_H

#include "node/router/map/map_change.h"

struct map_changes {
    struct list retries; /* The changes that wait for their next attempt. */
    uint64_t retry_at_ms;
    struct map_change cross_slot; /* Records router->cross_slot in the cluster map. */
};

void cross_slot_turn(struct router *router);

#endif

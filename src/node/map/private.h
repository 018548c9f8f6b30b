/* The state of the map subsystem, and what only its files call. */
#ifndef Q_NODE_MAP_PRIVATE_H
#define Q_NODE_MAP_PRIVATE_H

#include "base/list.h"
#include "node/map/map_change.h"
#include "node/map/map_exchange.h"

struct metadata {
    struct list changes_again; /* Changes of the map that wait for their next try ... */
    uint64_t changes_at_ms;    /* ... then. */
    struct root *root;         /* Owned; NULL = there was nothing to do yet. */
    struct map_exchange exchange;
    struct own_asking *own_asking; /* Owned; NULL = the cluster never lacked options.own here. */
    struct map_change cross_slot;  /* Under way while its `node` is set. */
    struct events *events;         /* Owned; NULL = there was no map yet. */
};

/* map_change.c */
void map_change_init(struct node *node);

/* cross_slot.c */
void cross_slot_turn(struct node *node);

#endif

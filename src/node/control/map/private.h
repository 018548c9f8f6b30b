/* The state of control/map, which keeps this node's copy of the cluster map up to date. */
#ifndef Q_NODE_CONTROL_MAP_PRIVATE_H
#define Q_NODE_CONTROL_MAP_PRIVATE_H

#include "node/control/map/handover_message.h"
#include "node/control/map/map_exchange.h"
#include "node/router/map/map_change.h"

/* This node's part in ending the map's waits (handover_receiver.c). */
struct awaited_state {
    struct cluster_awaited done; /* The wait whose writes were last found complete here. */
    struct map_change change;
    uint64_t due_ms; /* UINT64_MAX while `change` is under way. */
    /* For each place in the map's list: its entry as this process first saw it, and when. */
    struct awaited_timer {
        struct cluster_awaited seen;
        uint64_t seen_at_ms;
    } timers[CLUSTER_NODES_MAX];
};

struct metadata {
    struct map_group *root; /* Owned; NULL until this node proposes the first map. */
    struct map_exchange exchange;
    struct events *events;     /* Owned; NULL = there was no map yet. */
    struct handover *handover; /* Owned; NULL = no file is being sent (handover.h). */
    bool has_set_aside;
    struct awaited_state awaited;
    /* Owned: the map that removes this node, once its writes are saved; otherwise NULL. */
    struct cluster_map *last_map;
};

/* Decides on an offer. The answer borrows from `taken`, which must be empty. */
void handover_answer_offer(struct control *control,
                           const struct handover_offer *offer,
                           struct buf *taken,
                           struct handover_answer *out_answer);

#endif

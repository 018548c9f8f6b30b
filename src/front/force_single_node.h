/* Lets a dialect request that this node continue without the only other node of its cluster, after
 * a client has removed that node (compat/common/node/force_single_node.h). This needs a restart of
 * the node, so the server carries it out. Client connections stay open. */
#ifndef Q_FRONT_FORCE_SINGLE_NODE_H
#define Q_FRONT_FORCE_SINGLE_NODE_H

#include "base/ids.h"

#include <stdbool.h>

/* Longest wait, before the restart, for the other node to fall silent and for requests in flight to
 * end. */
#define FORCE_SINGLE_NODE_MS 5000

/* One such request. The caller owns it, points front->force_single_node to it, and keeps it until
 * `done` is called or it resets that pointer to NULL. */
struct force_single_node {
    node_id lost;
    uint64_t until_ms; /* Monotonic deadline of the request. */
    void (*done)(struct force_single_node *going, bool is_alone);
    /* Private: the node is alone, and will soon take writes again. */
    bool is_alone;
};

struct front;

/* Call after each turn. If it returns true, the caller must wait until no log job is in flight,
 * stop the node, call force_single_node_decide, start the node again, and call
 * force_single_node_restarted. */
bool force_single_node_turn(struct front *front);
/* `is_alone`: force_single_node_decide succeeded. */
void force_single_node_restarted(struct front *front, bool is_alone);
/* When force_single_node_turn is due. Monotonic; UINT64_MAX = never. */
uint64_t force_single_node_deadline(const struct front *front);

#endif

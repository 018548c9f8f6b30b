/* A dialect's wish that this node go on without the only other one of its cluster, because a client
 * has said that it is gone (compat/common/node/force_single_node.h). The node has to be stopped for
 * that, so it is the server that does it; connections stay.
 */
#ifndef Q_FRONT_FORCE_SINGLE_NODE_H
#define Q_FRONT_FORCE_SINGLE_NODE_H

#include "base/ids.h"

#include <stdbool.h>

/* How long one may wait: for the silence of the other one, and for requests under way. */
#define FORCE_SINGLE_NODE_MS 5000

/* The caller owns it, sets front->force_single_node to it, and keeps it until `done`, or until it
 * sets that to NULL. */
struct force_single_node {
    node_id lost;
    uint64_t until_ms; /* Monotonic. Then it is given up. */
    void (*done)(struct force_single_node *going, bool is_alone);
    /* Private: the node is alone, and will soon take writes again. */
    bool is_alone;
};

struct front;

/* Call it after each turn. True: once no log job is in flight, the caller is to stop the node, call
 * force_single_node_decide, start the node again and call force_single_node_restarted. */
bool force_single_node_turn(struct front *front);
/* `is_alone`: force_single_node_decide succeeded. */
void force_single_node_restarted(struct front *front, bool is_alone);
/* When force_single_node_turn is due. Monotonic; UINT64_MAX = never. */
uint64_t force_single_node_deadline(const struct front *front);

#endif

/* A dialect's wish that this node go on without the only other one of its cluster, because a client
 * has said that it is gone (compat/common/node/force_single_node.h). The node has to be stopped for
 * that, so it is the server that does it; connections stay.
 */
#ifndef Q_FRONT_FORCE_SINGLE_NODE_H
#define Q_FRONT_FORCE_SINGLE_NODE_H

#include "base/ids.h"

#include <stdbool.h>

/* How long one may wait: for the silence of the other one, and for requests under way. */
#define GOING_ALONE_MS 5000

/* The caller owns it, sets front->going_alone to it, and keeps it until `done`, or until it sets
 * that to NULL. */
struct going_alone {
    node_id lost;
    uint64_t until_ms; /* Monotonic. Then it is given up. */
    void (*done)(struct going_alone *going, bool is_alone);
    /* Private: the node is alone, and will soon take writes again. */
    bool is_alone;
};

struct front;

/* Call it after each turn. True: once no log job is in flight, the caller is to stop the node, call
 * rescue_alone_decide, start the node again and call going_alone_restarted. */
bool going_alone_turn(struct front *front);
/* `is_alone`: rescue_alone_decide succeeded. */
void going_alone_restarted(struct front *front, bool is_alone);
/* When going_alone_turn is due. Monotonic; UINT64_MAX = never. */
uint64_t going_alone_deadline(const struct front *front);

#endif

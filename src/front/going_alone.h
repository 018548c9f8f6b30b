/* A dialect's wish that this node go on without the only other one of its cluster, because a client
 * has said that it is gone (compat/common/node/rescue_alone.h). The node has to be stopped for
 * that, so it is the server that does it; connections stay.
 */
#ifndef Q_FRONT_GOING_ALONE_H
#define Q_FRONT_GOING_ALONE_H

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
    /* The server's: it is alone, and will soon take writes again. */
    bool is_alone;
};

#endif

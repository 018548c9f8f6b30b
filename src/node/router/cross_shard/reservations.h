/* Keeps single-shard commands from starving on keys that transactions pass from one to the next.
 *
 * A command that has met a lock waits, in the state UNSETTLED, on its client's node. That node
 * queues one *reservation* in the shard for all its commands that wait for the same keys. A
 * reservation is granted like a lock, but keeps only transactions out. The commands are then sent
 * again, and run in their shard as usual. A lost reservation costs time and never correctness.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_RESERVATIONS_H
#define Q_NODE_ROUTER_CROSS_SHARD_RESERVATIONS_H

#include "node/router/request/requests.h"

struct reply_redirect;

struct reservations {
    struct list all;
    uint64_t last_number;
    uint64_t due_ms; /* When a reservation has its next step; UINT64_MAX = all wait for answers. */
    uint32_t last_id;
};

/* Sets request->reservation for a request that a shard has turned away with the redirect
 * `elsewhere`. */
void reservations_join(struct router *router,
                       struct node_request *request,
                       const struct reply_redirect *elsewhere);
void reservations_turn(struct router *router);
void reservations_init(struct router *router);
/* Call it after requests_stop. */
void reservations_deinit(struct router *router);

#endif

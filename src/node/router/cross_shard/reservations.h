/* Gives commands of one shard their turn on keys that transactions hand from one to the next.
 *
 * A command that has met a lock stays UNSETTLED on its client's node. That node queues one
 * reservation in the shard for all its commands that wait for the same keys. A reservation is
 * granted like a lock, but keeps only transactions out. The commands are then sent again, and run
 * in their shard as usual. A lost reservation costs time and never correctness.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_RESERVATIONS_H
#define Q_NODE_ROUTER_CROSS_SHARD_RESERVATIONS_H

#include "node/router/request/requests.h"

struct reply_redirect;

/* As `reservation` of a request that has met a lock, and only tries again after a delay. */
#define RESERVATION_NONE UINT32_MAX
/* A command with a reservation also tries again after so long, which costs no log entry. It may
 * need less than the reservation does: a read passes shared locks and the pause of a backup. */
#define RESERVED_RETRY_MS UINT64_C(128)

struct reservations {
    struct list all;
    uint64_t last_number;
    uint64_t due_ms; /* When one of them has its next step; UINT64_MAX = all wait for answers. */
    uint32_t last_id;
};

/* Sets request->reservation of a request that was turned away. */
void reservations_join(struct router *router,
                       struct node_request *request,
                       const struct reply_redirect *elsewhere);
void reservations_turn(struct router *router);
/* After requests_stop. */
void reservations_deinit(struct reservations *reservations);

#endif

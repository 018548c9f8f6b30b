/* Back pressure on clients whose large requests do not fit into client-memory-max together.
 *
 * A connection whose input buffer has just grown past the limit joins its listener's queue, and the
 * growth is not counted. The first in the queue reads on; it reserves from the memory ledger as any
 * large request does. The others are not read, so the new part of their buffers stays untouched.
 *
 * A connection leaves with its next reply, or when its buffer fits. After a time in which nobody
 * has left, it is counted in full, and the budget closes connections as usual.
 */
#ifndef Q_NET_LISTENER_SENDER_QUEUE_H
#define Q_NET_LISTENER_SENDER_QUEUE_H

#include "base/list.h"

#include <stdint.h>

struct connection;

/* In each listener. */
struct sender_queue {
    struct list connections;
    uint64_t moved_ms; /* When the last one left in time. */
};

/* In each connection. Starts zeroed. */
struct sender_place {
    struct list link; /* In the queue, while `joined_ms` is not 0. */
    uint64_t joined_ms;
    bool has_replied; /* Since the last count. */
    bool is_overdue;  /* It does not join again before its next reply. */
};

/* Joins or leaves the queue. Returns the part of the connection's `size` bytes that counts toward
 * the budget, which has a ledger. */
size_t sender_queue_count(struct connection *connection, size_t size);
/* Whether the connection must not be read now. */
bool sender_queue_holds_back(const struct connection *connection);
/* In each sweep: has a queued connection counted again. */
void sender_queue_check(struct connection *connection, uint64_t now_ms);
/* Fine for a connection that is not queued. */
void sender_queue_leave(struct connection *connection);

#endif

/* Backpressure on clients whose large requests do not fit into client-memory-max together.
 *
 * A connection whose input buffer has just grown beyond the limit joins its listener's queue, and
 * the growth is not counted against the budget. The first connection in the queue keeps reading,
 * and reserves from the memory ledger as any large request does. The others are not read, so the
 * newly allocated part of their buffers is never written and takes no physical memory. A connection
 * leaves the queue with its next reply, or when its buffer fits. If no connection has left for some
 * time, the waiting ones are counted in full, and the budget closes connections as usual.
 */
#ifndef Q_NET_LISTENER_SENDER_QUEUE_H
#define Q_NET_LISTENER_SENDER_QUEUE_H

#include "base/list.h"

#include <stdint.h>

struct connection;

/* Part of each listener. */
struct sender_queue {
    struct list connections;
    uint64_t moved_ms; /* When a connection that was not overdue last left. */
};

/* Part of each connection. Zero-initialise. */
struct sender_place {
    struct list link; /* In the queue, while `joined_ms` is not 0. */
    uint64_t joined_ms;
    bool has_replied; /* Since the last sender_queue_count. */
    bool is_overdue;  /* Waited too long; may not rejoin before its next reply. */
};

/* Joins or leaves the queue. Returns the part of the connection's `size` bytes that counts toward
 * the budget, which has a ledger. */
size_t sender_queue_count(struct connection *connection, size_t size);
/* Whether the connection must not be read now. */
bool sender_queue_holds_back(const struct connection *connection);
/* Call in each sweep. Checks whether a queued connection is overdue, and wakes it so that it is
 * counted again. */
void sender_queue_check(struct connection *connection, uint64_t now_ms);
/* Does nothing if the connection is not queued. */
void sender_queue_leave(struct connection *connection);

#endif

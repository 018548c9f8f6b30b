/* The events that the peer links report to the higher parts of a node. node/events.c says who gets
 * each event. Handlers run synchronously, and may call the links. */
#ifndef Q_NODE_LINKS_EVENTS_H
#define Q_NODE_LINKS_EVENTS_H

#include "base/ids.h"
#include "base/os/buf.h"
#include "node/parts.h"

#include <stdbool.h>

/* What is to happen with the rest of a reply that arrives in pieces. */
enum reply_demand { REPLY_DECLINED, REPLY_WANTED, REPLY_WANTED_LATER };

struct links_events {
    /* Higher parts allocate and free their state of a peer. */
    void (*peer_added)(struct peer *peer);
    void (*peer_freed)(struct peer *peer);

    void *owner; /* The first argument of the handlers below. */
    /* The peer has been removed from the table, and is freed next. */
    void (*peer_removed)(void *owner, struct peer *peer);
    /* Cluster time has stepped, or is known now. */
    void (*clock_changed)(void *owner);
    /* Requests that waited for cluster time may continue. */
    void (*time_settled)(void *owner);
    /* Returns whether this node has passed the rollback check (its data directory is not an old
     * copy). */
    bool (*takes_part)(void *owner);
    /* A piece of the reply to the forwarded request `id` has arrived (pieces.h). */
    enum reply_demand (*reply_advanced)(void *owner, node_id from, uint64_t id, size_t reply_size);
    /* Returns the buffer to append a leaderless piece of `size` bytes to; NULL = it cannot be
     * sent. */
    struct buf *(*begin_leaderless_piece)(void *owner, node_id to, size_t size);
};

#endif

/* What the links report to the parts above them. node/events.c says who gets each event. Handlers
 * run at once, and may call the links. */
#ifndef Q_NODE_LINKS_EVENTS_H
#define Q_NODE_LINKS_EVENTS_H

#include "node/parts.h"

#include <stdbool.h>

struct links_events {
    /* Higher parts allocate and free their state of a peer. */
    void (*peer_added)(struct peer *peer);
    void (*peer_freed)(struct peer *peer);

    void *owner; /* The first argument of the handlers below. */
    /* The peer is out of the table, and is freed next. */
    void (*peer_removed)(void *owner, struct peer *peer);
    /* Cluster time has stepped, or is known now. */
    void (*clock_changed)(void *owner);
    /* Requests that waited for cluster time may go on. */
    void (*time_settled)(void *owner);
    /* A question: has this node passed the check that its directory is not an old copy? */
    bool (*takes_part)(void *owner);
};

#endif

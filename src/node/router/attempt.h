/* What a request remembers of its attempts: a read those that missed the cache (fetching.h), a
 * write its latest, in case that ends in doubt (resolver.h). */
#ifndef Q_NODE_ROUTER_ATTEMPT_H
#define Q_NODE_ROUTER_ATTEMPT_H

#include "core/raft/log.h"

struct request_attempt {
    uint8_t misses;     /* So often a read has had to wait for the disk, ... */
    bool was_confirmed; /* ... and whether it was ready to be served then. */
    node_id via;        /* The node that relayed its forward; NODE_NONE = none did. */
    uint64_t sent_ms;
    hlc_time after;    /* Its entry, if it has one, is stamped later than this, ... */
    hlc_time resolved; /* ... and earlier than this; 0 = not known yet. */
};

#endif

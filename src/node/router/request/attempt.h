/* A request's record of its attempts: a read's cache misses (async_read.h), and a write's latest
 * attempt, in case its outcome must be looked up (outcome_lookup.h). */
#ifndef Q_NODE_ROUTER_REQUEST_ATTEMPT_H
#define Q_NODE_ROUTER_REQUEST_ATTEMPT_H

#include "core/raft/log.h"

struct request_attempt {
    uint8_t misses;     /* How often the read has waited for the disk. */
    bool was_confirmed; /* Leadership was already confirmed when the read missed. */
    node_id via;        /* The node that relayed the forwarded request; NODE_NONE = none. */
    uint64_t sent_ms;
    hlc_time after;    /* The write's entry, if any, has a later timestamp. */
    hlc_time resolved; /* The write's entry, if any, has an earlier timestamp; 0 = unknown. */
};

#endif

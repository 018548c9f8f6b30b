/* The parts of a request (node_request.h) that belong to one folder of the router each. They are
 * zeroed when the request is submitted. */
#ifndef Q_NODE_ROUTER_REQUEST_REQUEST_PARTS_H
#define Q_NODE_ROUTER_REQUEST_REQUEST_PARTS_H

#include "core/raft/log.h"

struct request_accounts {
    uint64_t confirms;      /* Causal read: the keyspace's version when the leader was asked. */
    uint32_t result_size;   /* The request's share of router->result_bytes. */
    uint32_t charged_at_ms; /* When waiting time was last accounted (timing.h). */
};

/* The latest forward, in case a write's outcome must be looked up (forward/outcome_lookup.h). */
struct forward_attempt {
    uint64_t sent_ms;
    hlc_time after;    /* The write's entry, if any, has a later timestamp. */
    hlc_time resolved; /* The write's entry, if any, has an earlier timestamp; 0 = unknown. */
    node_id via;       /* The node that relayed it; NODE_NONE = none. */
    uint16_t hops;     /* Consecutive leader hints followed. */
    bool is_last_wait; /* No leader can tell the outcome, and the deadline was extended since. */
    bool is_answered;  /* The reply has come, and waits for its hint to be stored. */
};

/* A read's cache misses (read/async_read.h). */
struct read_attempt {
    uint8_t misses;     /* How often the read has waited for the disk. */
    bool was_confirmed; /* Leadership was already confirmed when the read missed. */
};

struct engine_attempt {
    uint64_t key_place;       /* Cached position of a read's key in storage; 0 = not computed. */
    raft_index awaited_index; /* With is_unlogged: the last entry that the reply depends on. */
};

#endif

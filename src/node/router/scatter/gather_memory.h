/* Reserves memory for replies that are assembled from several requests, such as the reply to KEYS
 * or to a split MGET. Such replies hold memory between turns, so the limit for one command does not
 * cover them. They claim it from the node's memory ledger (base/resources/ledger.h). */
#ifndef Q_NODE_ROUTER_SCATTER_GATHER_MEMORY_H
#define Q_NODE_ROUTER_SCATTER_GATHER_MEMORY_H

#include "base/list.h"
#include "base/resources/ledger.h"

struct router;

/* Embedded in the owner of the reply, which zeroes it and sets `resume`. */
struct gather_memory {
    /* Called when a wait is over. The owner then asks again. */
    void (*resume)(struct gather_memory *assembly);
    struct list link;      /* In router->assemblies while `claim` is not 0. */
    ledger_claim_id claim; /* The id of its claim in the ledger. */
    bool is_growing;
    bool is_waiting;
    bool is_exempt; /* The node is stopping, so nothing waits any more. */
};

enum gather_memory_verdict {
    GATHER_MEMORY_GOES_ON,
    GATHER_MEMORY_WAITS,
    GATHER_MEMORY_QUEUED /* Waits behind another reply; the owner must free its parts. */
};

/* Reserves memory for a reply whose parts have all arrived, like ledger_reserve. Returns false if
 * the reply must wait. */
bool gather_memory_reserve(struct router *router,
                           struct gather_memory *assembly,
                           uint64_t bytes,
                           uint64_t allocated);
/* Reserves memory for a reply that is still growing: it would take `bytes` if it ended now, and
 * `bytes_max` at most. Call it after each part. Beyond a small size, only one such reply grows at a
 * time. */
enum gather_memory_verdict gather_memory_grow(struct router *router,
                                              struct gather_memory *assembly,
                                              uint64_t bytes,
                                              uint64_t bytes_max);
/* Releases the reply's place in the queue and its claim, if it has any. */
void gather_memory_end(struct router *router, struct gather_memory *assembly);

/* Call it after each tick of the ledger: resumes the replies that need wait no longer. */
void gather_memory_poll(struct router *router);
/* Whether any reply is registered, so that the ledger must keep ticking. */
bool gather_memory_is_used(const struct router *router);
/* Resumes all waiting replies, at shutdown. */
void gather_memory_stop(struct router *router);
void gather_memory_init(struct router *router);
void gather_memory_deinit(struct router *router);

#endif

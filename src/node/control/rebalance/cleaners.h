/* Keeps several CLEAN entries in flight, which delete the keys that a shard has migrated in a
 * reshard. */
#ifndef Q_NODE_CONTROL_REBALANCE_CLEANERS_H
#define Q_NODE_CONTROL_REBALANCE_CLEANERS_H

#include "node/control/rebalance/resharding.h"
#include "node/router/request/node_request.h"

struct cleaner {
    struct node_request request;
    uint64_t sent_ms;
    bool is_pending;
};

/* Only `control` is set at first. Each answer wakes resharding_turn. */
struct cleaners {
    struct control *control;
    struct cleaner all[RESHARDING_CLEANERS_MAX];
    size_t extra_count;   /* Entries that may be in flight in addition to the first. */
    uint64_t fastest_ms;  /* Shortest response time so far, plus 1; 0 = none yet. */
    uint64_t retry_at_ms; /* After a failure. */
};

/* Submits as many entries as there is room for. Each entry's work is halved `halvings` times
 * (pacer.h). Returns false if there was no room. */
bool cleaners_submit(struct cleaners *cleaners,
                     const struct replica *replica,
                     keyspace_id keyspace,
                     unsigned halvings);
void cleaners_cancel(struct cleaners *cleaners);

#endif

/* Keeps the CLEAN entries in flight that delete the keys which a shard has handed over. */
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
    size_t extra_count;   /* That may be in flight beside the first. */
    uint64_t fastest_ms;  /* Of their answers, + 1; 0 = there was none. */
    uint64_t retry_at_ms; /* After a failure. */
};

/* Submits the entries for which there is room, each for a step with so many halvings (pacer.h).
 * False: there was no room. */
bool cleaners_submit(struct cleaners *cleaners,
                     const struct replica *replica,
                     keyspace_id keyspace,
                     unsigned halvings);
void cleaners_cancel(struct cleaners *cleaners);
/* The bits of a CLEAN or HAND_OVER entry that halve its limits, if the cluster version has them. */
int64_t cleaners_flags(const struct replica *replica, unsigned halvings);

#endif

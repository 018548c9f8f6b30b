/* The state of control/rebalance, which moves replicas, leaders and slots. */
#ifndef Q_NODE_CONTROL_REBALANCE_PRIVATE_H
#define Q_NODE_CONTROL_REBALANCE_PRIVATE_H

#include "base/list.h"
#include "db/machine/migration/slot_ownership.h"
#include "node/control/rebalance/resharding.h"
#include "node/control/rebalance/slow_disk.h"

/* The node-wide state of reconfiguration.c. */
struct reconfigs {
    struct list moving; /* Leaders whose group is not what the map wants. */
    struct list astray; /* Leaders whose only task is to transfer leadership. */
    uint64_t moving_at_ms;
    uint64_t astray_at_ms;
    bool is_stale;     /* Leaders that are in neither list may have to hand over. */
    size_t hand_overs; /* Leadership transfers begun in the last pass. */
};

/* The node-wide state of resharding.c. */
struct reshardings {
    struct list jobs;
    uint64_t at_ms;      /* When the jobs are stepped next. */
    uint64_t copy_count; /* Slot copies that this process has begun. */
    struct resharding_stats stats;
};

struct node_request;

/* Makes resharding_turn step its jobs by that time. */
void resharding_wake_at(struct control *control, uint64_t at_ms);
/* Sends rows of the replica's shard to the log of shard `head.index`, as OP_STAGE. If `copy_head`
 * is empty, it sends an OP_TAKE without rows, which makes that shard join the reshard. The caller
 * sets the request's timeout, callback and owner, and the head's `index`, `end` and `is_last`. */
void resharding_submit_part(struct control *control,
                            const struct replica *replica,
                            struct node_request *request,
                            struct migration_head head,
                            struct bytes copy_head,
                            struct bytes rows);

struct rebalance {
    uint64_t grace_update_at_ms; /* See refill_grace.h. */
    struct reconfigs reconfigs;
    struct reshardings resharding;
    struct slow_disk slow_disk;
    struct planner_driver *planning; /* Owned; NULL unless the planner runs here. */
};

#endif

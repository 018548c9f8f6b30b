/* A leader hands over to the replica that the cluster map wants (core/cluster/leadership.h).
 *
 * It follows a pin or an eviction at once, and a zone or the default preference after
 * node_options.prefer_after_ms. Writes wait during a transfer, so the target must be healthy and
 * ready (node/raft/follower_lag.h), and attempts that do not last are repeated less and less often.
 * A leader whose disk is much slower than those of its followers hands over too, unless it is
 * pinned (slow_disk.h).
 */
#ifndef Q_NODE_CONTROL_REBALANCE_LEADER_TRANSFER_H
#define Q_NODE_CONTROL_REBALANCE_LEADER_TRANSFER_H

#include "core/cluster/map.h"
#include "node/parts.h"

struct replica;

/* Of one replica; all zero at first. */
struct leader_transfer {
    uint64_t led_since_ms; /* In the term that it leads in, or led last. */
    uint64_t next_at_ms;   /* No attempt before. */
    uint32_t pause_ms;     /* After the last attempt. */
    uint64_t
        map_version; /* In which the shard, its keyspace or this node had last changed by then. */
};

/* If this node leads the group, a pin or an eviction asks for another one. */
bool leader_is_ordered_away(const struct control *control, const struct cluster_shard *shard);
/* If this node leads the group, another one may be wanted. */
bool leader_is_misplaced(const struct control *control, const struct cluster_shard *shard);
/* Of a leader that can act. True: a transfer has begun. */
bool leader_transfer_try(struct control *control,
                         struct leader_transfer *transfer,
                         struct replica *replica,
                         const struct cluster_shard *shard);

#endif

/* Transfers a group's leadership to the replica that the cluster map wants
 * (core/cluster/leadership.h).
 *
 * A leader transfers at once if the map pins the leadership to another node, or evicts all leaders
 * from this node. If the map merely prefers another node, by zone or by default, the leader waits
 * for node_options.prefer_after_ms. Writes wait during a transfer, so the target must be healthy
 * and ready (node/groups/follower_lag.h), and attempts that do not last are repeated less and less
 * often. A leader whose disk is much slower than those of its followers hands over too, unless it
 * is pinned (slow_disk.h).
 */
#ifndef Q_NODE_CONTROL_REBALANCE_LEADER_TRANSFER_H
#define Q_NODE_CONTROL_REBALANCE_LEADER_TRANSFER_H

#include "core/cluster/map.h"
#include "node/parts.h"

struct replica;

/* One replica's state; starts zeroed. */
struct leader_transfer {
    uint64_t led_since_ms; /* When the replica last became leader. */
    uint64_t next_at_ms;   /* Earliest next attempt. */
    uint32_t pause_ms;     /* The pause after the last attempt. */
    uint64_t
        map_version; /* Last change of the shard, its keyspace or this node, as of that attempt. */
};

/* Whether a pin or an eviction wants a leader other than this node. */
bool leader_is_ordered_away(const struct control *control, const struct cluster_shard *shard);
/* Whether a leader other than this node may be wanted, for any reason. */
bool leader_is_misplaced(const struct control *control, const struct cluster_shard *shard);
/* Starts a transfer if one is wanted and possible, and returns whether it did. The replica must
 * lead, and have no transfer in progress. */
bool leader_transfer_try(struct control *control,
                         struct leader_transfer *transfer,
                         struct replica *replica,
                         const struct cluster_shard *shard);

#endif

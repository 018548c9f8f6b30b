/* Chooses the masters that the Redis Cluster port shows, and decides which of them the cluster map
 * should record (docs/decisions/0183-recorded-masters.md).
 *
 * A shard's master is the first node of cluster_master_order that is up and has the listener. That
 * needs no agreement, so a failover does not wait for group 0. The new master then has itself
 * recorded, which puts it ahead of the node that failed. The record is cleared when giving the
 * shard back spreads the keyspace's masters more evenly.
 */
#ifndef Q_CORE_CLUSTER_MASTERS_H
#define Q_CORE_CLUSTER_MASTERS_H

#include "core/cluster/map.h"

/* The later of a shard's versions `changed` and `master_changed`. */
uint64_t cluster_shard_last_change(const struct cluster_shard *shard);

/* The replicas in the order in which they become master: a pinned leader first, nodes that evict
 * leaders last, and otherwise as in cluster_leader_order (leadership.h). */
struct cluster_members cluster_master_order(const struct cluster_map *map,
                                            const struct cluster_shard *shard);

/* What the planning node knows of a member. */
enum master_presence {
    MASTER_UNHEARD,     /* Seems down, but may be up for other nodes. */
    MASTER_DOWN,        /* Is down. */
    MASTER_NO_LISTENER, /* Is up, and cannot be a master. */
    MASTER_RETURNING,   /* Is up, but not for long enough to get shards back. */
    MASTER_STEADY
};

struct masters_view {
    node_id self;
    enum master_presence nodes[CLUSTER_NODES_MAX]; /* By index in the map. */
    /* By index in the map: clients use the keyspace at this node's Redis Cluster port. */
    bool is_used[CLUSTER_KEYSPACES_MAX];
    /* By index in the map: for a keyspace that is not placed by slots, the one shard whose master
     * is shown. Otherwise 0. */
    group_id only_shown[CLUSTER_KEYSPACES_MAX];
};

/* Working memory of masters_plan. */
struct masters_scratch {
    node_id wanted[CLUSTER_SHARDS_MAX];
    uint8_t holder[CLUSTER_SHARDS_MAX];
    uint8_t heir[CLUSTER_SHARDS_MAX];
};

/* Writes the `masters` of a CLUSTER_COMMAND_MASTERS, at most CLUSTER_COMMAND_MASTERS_MAX bytes, and
 * returns the number of shards in it. It records the shards that this node has taken over, and
 * clears records for balance in the keyspaces in which this node has one. A node without the
 * listener clears its own records. */
size_t masters_plan(const struct cluster_map *map,
                    const struct masters_view *view,
                    struct masters_scratch *scratch,
                    struct writer *w);

#endif

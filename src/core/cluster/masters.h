/* Chooses the masters that Sentinel and the Redis Cluster port show, and decides which of them the
 * cluster map should record (docs/decisions/0183-recorded-masters.md).
 *
 * A shard's master is the first node of cluster_master_order that is up and has the listener. That
 * needs no agreement, so a failover does not wait for group 0. The new master then has itself
 * recorded, which puts it ahead of the node that failed. The record is cleared when giving the
 * shard back spreads the keyspace's masters more evenly.
 *
 * The Sentinel shard is the one with slot 0 of database 0. Sentinel's clients take each change of
 * its master for a failure, so its rules are stricter:
 * - Its record is its master, and is made as soon as a client asks Sentinel.
 * - The record goes to the shard's leader if the master is down or unfit, or if a pin, an eviction
 *   or a leader zone ranks the leader higher.
 * - For balance, another shard of the same master moves in its place if one can.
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

/* The first of `able` in the order that the shard would have with that record, or NODE_NONE. */
node_id cluster_first_master(const struct cluster_map *map,
                             const struct cluster_shard *shard,
                             node_id record,
                             const struct cluster_members *able);

/* The Sentinel shard's master, whether it is up or not. */
node_id cluster_sentinel_master(const struct cluster_map *map, const struct cluster_shard *shard);
/* The node that replaces that master: the leader, unless it is going to hand over to one of the
 * `fit` replicas. */
node_id cluster_sentinel_successor(const struct cluster_map *map,
                                   const struct cluster_shard *shard,
                                   node_id leader,
                                   const struct cluster_members *fit);

/* What the planning node knows of a member. */
enum master_presence {
    MASTER_UNHEARD,     /* Seems down, but may be up for other nodes. */
    MASTER_DOWN,        /* Is down. */
    MASTER_NO_LISTENER, /* Is up, and lacks the Redis Cluster port. */
    MASTER_RETURNING,   /* Is up, but not for long enough to get shards back. */
    MASTER_STEADY
};

/* What the planning node knows of the Sentinel shard. */
struct sentinel_shard {
    group_id group;
    node_id leader;               /* NODE_NONE unless it is known and up. */
    struct cluster_members unfit; /* Replicas that are no good as master, even if they are up. */
    bool prefers_leader;          /* The first record should be the leader. */
    bool is_asked;                /* A client has asked this node's Sentinel for the master. */
};

struct masters_view {
    node_id self;
    bool lacks_port; /* This node has no Redis Cluster port. Then no node is MASTER_NO_LISTENER. */
    struct sentinel_shard sentinel;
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
 * listener clears its own records, except in database 0 while the Sentinel shard has one. */
size_t masters_plan(const struct cluster_map *map,
                    const struct masters_view *view,
                    struct masters_scratch *scratch,
                    struct writer *w);

#endif

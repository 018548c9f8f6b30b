/* What the cluster map (map.h) remembers of items that have left it, and of nodes that have left a
 * shard. */
#ifndef Q_CORE_CLUSTER_DEPARTURES_H
#define Q_CORE_CLUSTER_DEPARTURES_H

#include "base/ids.h"

#include <stdbool.h>

struct cluster_map;

enum cluster_gone_kind {
    CLUSTER_GONE_NODE = 1,
    CLUSTER_GONE_KEYSPACE, /* With all its shards. */
    CLUSTER_GONE_SHARD
};

struct cluster_gone {
    enum cluster_gone_kind kind;
    uint32_t id;
    uint64_t changed; /* Map version that removed the item. */
    uint64_t nonce;   /* A removed node's nonce, which may not join again. 0 for other kinds. */
};

/* A node that a leaderless shard has dropped before it had passed its writes on. It may return and
 * hand them over (node/control/map/handover.h). No tombstone is purged while the map awaits a node,
 * so that those writes undo no later deletion. Since cluster version 8. */
struct cluster_awaited {
    uint64_t nonce;        /* Of its data directory; never 0. */
    uint64_t address_hash; /* hash_bytes of its peer address. */
    uint64_t changed;      /* Map version in which a shard last dropped it. */
    uint64_t waited_ms;    /* The part of the wait that members have recorded as past. */
};

/* NULL if the map awaits no node with that nonce. */
const struct cluster_awaited *cluster_map_awaited(const struct cluster_map *map, uint64_t nonce);
/* Whether any leaderless shard lists the node, also as joining or leaving. */
bool cluster_node_may_have_writes(const struct cluster_map *map, node_id id);
/* Begins to await a member, unless its directory is known to be lost or never existed. If the list
 * is full, the longest wait ends. */
void cluster_map_await(struct cluster_map *map, node_id id);

#endif

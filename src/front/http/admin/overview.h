/* The totals from which /status makes its verdict, its findings and its list of nodes. */
#ifndef Q_FRONT_HTTP_ADMIN_OVERVIEW_H
#define Q_FRONT_HTTP_ADMIN_OVERVIEW_H

#include "front/session/session.h"
#include "node/control/health/tolerance.h"
#include "node/node_status.h"

#include <jansson.h>

/* Totals gathered in one pass over the shards. */
struct overview {
    const struct front *front;
    const struct cluster_map *map; /* NULL while the cluster is not known. */
    struct node_status status;
    size_t alive;
    size_t leaderless; /* Local Raft groups without a known leader. */
    group_id leaderless_first;
    size_t moving;
    size_t unavailable; /* Shards with too few running replicas. */
    struct fault_tolerance tolerance;
    /* The fewest running replicas that any group has beyond a majority; negative = no majority. */
    int spare;
    group_id spare_group;
    bool leads;     /* This node leads some group. */
    bool has_cells; /* Some process runs several nodes (--cells). */
    bool is_over_maxmemory;
    /* The arrays are indexed like the map's nodes. */
    /* The shards that each node leads; owned until added to the page. */
    json_t *led[CLUSTER_NODES_MAX];
    /* `lags` has each node's largest lag in the groups that this node leads, where `has_lag` is
     * set. */
    bool has_lag[CLUSTER_NODES_MAX];
    const struct cluster_shard *stalled_shard; /* The first shard without a majority, or NULL. */
    uint64_t lags[CLUSTER_NODES_MAX];
    bool is_disk_full[CLUSTER_NODES_MAX]; /* A shard refuses writes for lack of its space. */
};

void overview_init(struct overview *overview, const struct front *front);
/* Whether the keyspace refuses writes that add data, because of its quota. */
bool overview_keyspace_is_full(const struct overview *overview,
                               const struct cluster_keyspace *keyspace);

#endif

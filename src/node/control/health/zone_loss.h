/* Tells what the loss of each zone would do, and what the rule of --span-zones
 * (core/cluster/zones.h) waits for.
 *
 * A zone's loss may lose a group's writes if the zone has as many replicas as acknowledge a write:
 * a majority, or in a leaderless keyspace those of its weakest allowed level. It stops writes if
 * too few current replicas (replica_health.h) would be left for the keyspace's default level. A
 * node without a zone counts as outside every zone.
 */
#ifndef Q_NODE_CONTROL_HEALTH_ZONE_LOSS_H
#define Q_NODE_CONTROL_HEALTH_ZONE_LOSS_H

#include "core/cluster/zones.h"
#include "node/control/health/health_report.h"
#include "node/parts.h"

/* In ascending order of harm. The metric quorate_zone_loss has these values. */
enum zone_loss { ZONE_LOSS_NOTHING, ZONE_LOSS_STOPS_WRITES, ZONE_LOSS_LOSES_WRITES };

/* The worst that the loss of one zone would do. Each value is an enum zone_loss. */
struct zone_forecast {
    uint8_t worst;
    uint8_t of_map;
    uint8_t of_keyspace[CLUSTER_KEYSPACES_MAX]; /* Indexed like map->keyspaces. */
    bool is_missed; /* None of its nodes is up, and a Raft group cannot do without it. */
};

struct zone_forecasts {
    struct zone_sizes zones;                         /* Borrows the names from the node's map. */
    struct zone_forecast of_zone[CLUSTER_NODES_MAX]; /* Indexed like `zones`. */
};

#define SPAN_ZONES_WAIT_SIZE 160

/* The fewest of `count` replicas that have a write when it is acknowledged. */
size_t shard_acknowledging_min(const struct cluster_map *map,
                               const struct cluster_shard *shard,
                               size_t count);
/* Judges `members`, which point to the shard's replicas or its target. `healths` has the health of
 * each member. */
enum zone_loss zone_loss_judge(const struct cluster_map *map,
                               const struct cluster_shard *shard,
                               const struct cluster_members *members,
                               const struct replica_health *healths,
                               const struct cluster_name *zone);
/* Finds no zones while the node belongs to no cluster. O(shards). */
void node_zone_forecasts(const struct control *control, struct zone_forecasts *out);
/* Writes what a keyspace with the rule waits for, such as "a node in zone west", or "" if it waits
 * for nothing. A rule that is in force may hold up a repair. */
void node_span_zones_wait(const struct control *control,
                          const struct cluster_keyspace *keyspace,
                          char out[SPAN_ZONES_WAIT_SIZE]);

#endif

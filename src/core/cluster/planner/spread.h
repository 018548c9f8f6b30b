/* Chooses nodes for a shard's replicas, one at a time: in distinct processes, spread over zones,
 * and by least load.
 *
 * A struct spread counts the replicas planned for each node. The planner starts from the targets of
 * all shards, and then adds, moves and removes replicas in these counts; the map is not changed. A
 * node's "place" is its index in map->nodes.
 *
 * A replica goes to the zone that holds the fewest replicas of its shard. Ties go to the node with
 * the fewest replicas, then to the node with the fewest of this keyspace, then round-robin in id
 * order. So the same map gives the same choice on every node. Pure; about 5 KiB, which fits on the
 * stack.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_SPREAD_H
#define Q_CORE_CLUSTER_PLANNER_SPREAD_H

#include "core/cluster/map.h"

#define SPREAD_NOBODY SIZE_MAX

struct spread_node {
    bool may_take; /* May get new replicas: normal, and not known to be dead. */
    bool may_keep; /* May keep its replicas: normal, and not given up. */
    uint16_t zone; /* Place of the first node in the same zone. */
    uint64_t process;
    uint32_t load;
    uint32_t keyspace_load;
    uint32_t leads; /* Shards that prefer it as their leader. */
};

struct spread {
    const struct cluster_map *map; /* Borrowed. */
    keyspace_id keyspace;          /* The keyspace that keyspace_load counts. */
    size_t last; /* Place of the node chosen last; initially the map's last node. */
    /* If not 0, only nodes with a zone are chosen, and a zone gets at most this many replicas of a
     * shard (core/cluster/zones.h). */
    size_t zone_limit;
    struct spread_node nodes[CLUSTER_NODES_MAX]; /* By place in the map. */
};

/* Starts with all counts at zero. `is_dead` and `is_given_up` are indexed by place; NULL = none. A
 * dead node gets no new replicas; a node that is given up also loses its current ones. */
void spread_init(struct spread *spread,
                 const struct cluster_map *map,
                 const bool *is_dead,
                 const bool *is_given_up);
/* Counts the targets of all shards. keyspace_load counts only `keyspace`, which need not have
 * shards yet. */
void spread_count(struct spread *spread, keyspace_id keyspace);

/* Returns the place of the best node for a replica in addition to `members`, or SPREAD_NOBODY if no
 * node is eligible. Changes no counts. */
size_t spread_choose(const struct spread *spread, const struct cluster_members *members);
/* Add a node to `members` or remove it, and update its load. Neither changes `leads`. */
void spread_add(struct spread *spread, struct cluster_members *members, size_t place);
void spread_remove(struct spread *spread, struct cluster_members *members, size_t place);

/* Moves the member that leads the fewest shards to the front, and counts it as leader. */
void spread_lead(struct spread *spread, struct cluster_members *members);

/* Chooses `wanted` members for a new shard, or as many as are eligible. */
void spread_fill(struct spread *spread, size_t wanted, struct cluster_members *out_members);

/* Counts the members in `zone`. */
size_t spread_in_zone(const struct spread *spread,
                      const struct cluster_members *members,
                      uint16_t zone);
/* Whether zone_limit lets the node at `place` have a replica beside `others` in its zone. */
bool spread_has_room(const struct spread *spread, size_t place, size_t others);
/* Whether the member at `place` is in breach of zone_limit. */
bool spread_is_over_limit(const struct spread *spread,
                          const struct cluster_members *members,
                          size_t place);
/* Returns the place of node `id`, which must be in the map. */
size_t spread_place(const struct spread *spread, node_id id);

#endif

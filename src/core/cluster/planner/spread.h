/* Choosing nodes for the replicas of a shard, one at a time: of distinct processes, zones first,
 * then least load.
 *
 * A struct spread counts what each node is to hold. Whoever plans begins with the targets of all
 * shards and then adds, moves and takes away replicas in it; the map itself is not touched.
 *
 * The rule: a replica goes to the zone that holds fewest of its shard, there to the node with the
 * fewest replicas, then to the one with the fewest of this keyspace, then to the next one after the
 * node chosen last, in order of ids, round and round. So equal nodes are taken in turn, and the
 * same map gives the same choice on every node. Pure; about 5 KiB, fit for the stack.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_SPREAD_H
#define Q_CORE_CLUSTER_PLANNER_SPREAD_H

#include "core/cluster/map.h"

#define SPREAD_NOBODY SIZE_MAX

struct spread_node {
    bool may_take; /* New replicas: normal, and not known as dead. */
    bool may_keep; /* What it has: normal, and not given up. */
    uint16_t zone; /* Place of the first node in the same zone. */
    uint64_t process;
    uint32_t load;
    uint32_t keyspace_load;
    uint32_t leads; /* Shards that prefer it as their leader. */
};

struct spread {
    const struct cluster_map *map;               /* Borrowed. */
    keyspace_id keyspace;                        /* Whose replicas keyspace_load counts. */
    size_t last;                                 /* Chosen last; the map's last node at first. */
    struct spread_node nodes[CLUSTER_NODES_MAX]; /* By place in the map. */
};

/* Nobody holds anything. `is_dead` and `is_given_up` are by place in the map; NULL = none. A node
 * that is dead takes nothing new; one that is given up also loses what it has. */
void spread_init(struct spread *spread,
                 const struct cluster_map *map,
                 const bool *is_dead,
                 const bool *is_given_up);
/* Counts the targets of all shards, keyspace_load for that keyspace alone (it may have none yet).
 */
void spread_count(struct spread *spread, keyspace_id keyspace);

/* The place of the node that is to hold one more replica beside these members; SPREAD_NOBODY when
 * no node may. Counts nothing yet. */
size_t spread_choose(const struct spread *spread, const struct cluster_members *members);
/* Adds and counts / takes out and counts off. Leads are counted for neither. */
void spread_add(struct spread *spread, struct cluster_members *members, size_t place);
void spread_remove(struct spread *spread, struct cluster_members *members, size_t place);

/* Puts the member that leads least in front and counts it as leader. */
void spread_lead(struct spread *spread, struct cluster_members *members);

/* The members of a shard that is new: `wanted` of them, or as many as may be. */
void spread_fill(struct spread *spread, size_t wanted, struct cluster_members *out_members);

/* Replicas of the members in a zone. */
size_t spread_in_zone(const struct spread *spread,
                      const struct cluster_members *members,
                      uint16_t zone);
/* The place of a node in the map. It must be there. */
size_t spread_place(const struct spread *spread, node_id id);

#endif

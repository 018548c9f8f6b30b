/* The rule of --span-zones: every majority of a Raft group has voters in two zones or more.
 *
 * DESIGN
 *
 * A set of voters "spans zones" if each has a zone, and no zone has more than half of them. A joint
 * configuration spans zones if either of its sets does, because it needs a majority of each.
 *
 * The rule is required of the shards of a keyspace with `must_span_zones`, and of group 0 while
 * there is such a keyspace. Once such a group's replicas span zones, the map accepts only targets
 * that do. A group that does not span zones may get any target, so a cluster that has recovered in
 * one zone serves, and is repaired as usual until there are enough zones.
 *
 * The rule is in force for a group with `spans_zones`. Its leader sets that by a PLACED report,
 * which says that a spanning configuration has committed. A majority of that configuration then has
 * every earlier entry too. Whatever could make a report untrue changes the shard's version, so the
 * reporting leader knew of the rule and of its voters' zones (docs/decisions/0202).
 */
#ifndef Q_CORE_CLUSTER_ZONES_H
#define Q_CORE_CLUSTER_ZONES_H

#include "core/cluster/map.h"

struct text;

/* The number of processes in each zone. Processes without a zone are left out. */
struct zone_sizes {
    size_t count;
    const struct cluster_name *names[CLUSTER_NODES_MAX + 1]; /* Borrowed. */
    uint8_t processes[CLUSTER_NODES_MAX + 1];
};

/* False also if the map lacks the node. */
bool zone_has_node(const struct cluster_map *map, node_id id, const struct cluster_name *zone);

/* Counts the processes of the nodes map->nodes[i] with counts[i] true. NULL counts all. */
void zone_sizes_count(const struct cluster_map *map, const bool *counts, struct zone_sizes *out);
/* Counts the processes that stay in the cluster (cluster_node_stays). */
void zone_sizes_count_staying(const struct cluster_map *map, struct zone_sizes *out);
/* Returns the zone's index, or sizes->count if it has no process. */
size_t zone_sizes_find(const struct zone_sizes *sizes, const struct cluster_name *zone);
/* Counts one more process, which need not be in the map. */
void zone_sizes_add(struct zone_sizes *sizes, const struct cluster_name *zone);
/* Whether the processes can hold that many voters so that they span zones. */
bool zone_sizes_fit(const struct zone_sizes *sizes, size_t voters);

bool zones_are_spanned(const struct cluster_map *map, const struct cluster_members *voters);
bool zones_rule_is_required(const struct cluster_map *map, const struct cluster_shard *shard);
/* Whether the group may only get voters that span zones. */
bool zones_rule_binds(const struct cluster_map *map, const struct cluster_shard *shard);
/* Whether the group's leader has yet to report that it spans zones, although its target does. */
bool zones_rule_awaits_report(const struct cluster_map *map, const struct cluster_shard *shard);
/* Whether the rule is in force for all shards of the keyspace, and for group 0. O(shards). */
bool zones_rule_is_in_force(const struct cluster_map *map, const struct cluster_keyspace *keyspace);
/* Whether the keyspace has the rule and too few zones for it, which only a recovery brings about.
 */
bool zones_rule_is_suspended(const struct cluster_map *map,
                             const struct cluster_keyspace *keyspace);

/* Returns a keyspace with the rule whose replicas fit `before` and do not fit `after`, or NULL. */
const struct cluster_keyspace *zones_find_broken_keyspace(const struct cluster_map *map,
                                                          const struct zone_sizes *before,
                                                          const struct zone_sizes *after);
/* Whether the rule lets `node` change to `zone`. If not, appends the reason to `refusal`. */
bool zones_allow_change(const struct cluster_map *map,
                        const struct cluster_node *node,
                        const struct cluster_name *zone,
                        struct text *refusal);
/* Appends the zones that so many voters need, such as "4 replicas need 2 nodes in each of two
 * zones". */
void zones_print_need(struct text *text, size_t voters);

/* The number of voters that group 0 should have with `processes` processes. It is that of
 * cluster_voters_wanted, unless the rule needs another: two zones need an even number. */
size_t zones_voters_wanted(const struct cluster_map *map, size_t processes);

#endif

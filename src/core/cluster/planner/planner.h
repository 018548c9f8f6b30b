/* The planner: looks at the map and at who is alive, and proposes the next targets.
 *
 * DESIGN
 *
 * It runs at the leader of group 0, has no memory, and proposes only what may begin now; when that
 * is placed it is asked again. What it wants, most urgent first:
 *
 *   1. every shard has as many replicas as its keyspace asks for, none on a node that is draining,
 *      removing or given up, and its zones are used as evenly as their nodes allow;
 *   2. all live nodes hold equally many replicas, up to one, within what zones allow;
 *   3. when nothing else is to be done, all nodes are equally often the preferred leader.
 *
 * A replica is moved for 2 only from a node above its share to one below it, and what has to move
 * for 1 goes to nodes below their share, and waits when these are busy; so the replicas that move
 * are the fewest that can be (tests/unit/core/cluster/planner/planner_test.c has figures). A shard
 * changes in steps of one replica, but for a keyspace whose replication factor was changed. No node
 * takes part in more than `moves_max` changes at a time.
 *
 * Group 0 has 1, 3 or 5 voters (cluster_voters_wanted). A voter that is leaving or dead is replaced
 * when there is a live node for it, one at a time; the leader of the group makes the new one a
 * learner first. Voters are spread evenly over the zones.
 *
 * No step lowers fault tolerance: a replica goes only to a node that answers, a group that shrinks
 * drops its silent members first, and a replacement does not change the size of the cluster.
 *
 * Pure and deterministic. A plan of 128 nodes and 4,096 shards takes some milliseconds.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_PLANNER_H
#define Q_CORE_CLUSTER_PLANNER_PLANNER_H

#include "core/cluster/change/change.h"

/* Proposed at a time; the rest comes with the next plan. */
#define PLANNER_TARGETS_MAX 64
/* For planner_view.moves_max, where nothing else is configured. */
#define PLANNER_MOVES_DEFAULT 4

struct planner_view {
    /* By place in the map: how long nothing was heard of the node; 0 for live ones. */
    uint64_t silent_ms[CLUSTER_NODES_MAX];
    /* By place: it has just been asked and has not answered. It gets no new replica. */
    bool is_unresponsive[CLUSTER_NODES_MAX];
    /* By place: it is below its disk reserve, so its replicas may be far behind. */
    bool is_disk_low[CLUSTER_NODES_MAX];
    /* Silent for this long: moves to it are given up, and it is replaced as a voter of group 0.
     * Not 0. */
    uint64_t dead_after_ms;
    /* By place: moves of data to the node outlast a silence this long, even if it is dead. */
    uint32_t refill_grace_ms[CLUSTER_NODES_MAX];
    /* Silent for this long: its replicas are made anew elsewhere. 0 = never. */
    uint64_t replace_after_ms;
    size_t moves_max; /* At a time and node, at least 1. */
    /* Leaderless ring keyspaces are placed by rank and not by load (planner_ranks.c), unless the
     * cluster has zones or cells. */
    bool ranks_ring_shards;
};

struct planner_target {
    group_id group;
    uint64_t made_for;
    uint64_t epoch;
    struct cluster_members members;
};

struct planner_plan {
    size_t target_count;
    struct planner_target targets[PLANNER_TARGETS_MAX];
    /* Removing nodes that hold nothing any more: they may leave. */
    size_t leave_count;
    node_id leaves[CLUSTER_NODES_MAX];
    /* For progress: replicas and voters on nodes that are to be empty, and those that are missing.
     */
    size_t misplaced;
};

void planner_plan(const struct cluster_map *map,
                  const struct planner_view *view,
                  struct planner_plan *out_plan);

/* The commands that carry a plan out. `at` below target_count, or below leave_count. */
void planner_target_command(const struct planner_plan *plan,
                            size_t at,
                            struct cluster_command *out_command);
void planner_leave_command(const struct planner_plan *plan,
                           const struct cluster_map *map,
                           size_t at,
                           struct cluster_command *out_command);

#endif

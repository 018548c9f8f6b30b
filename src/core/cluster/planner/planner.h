/* The planner: given the map and which nodes are alive, proposes the next target replicas of
 * shards.
 *
 * DESIGN
 *
 * The planner runs at the leader of group 0, keeps no state, and proposes only moves that may begin
 * at once. It runs again when they are done. Its goals, most urgent first:
 * 1. every shard has as many replicas as its keyspace asks for, none on a node that is draining,
 *    removing or given up, and spread over the zones as evenly as their nodes allow;
 * 2. all live nodes hold the same number of replicas, give or take one, as far as zones allow;
 * 3. when nothing else is to be done, all nodes are the preferred leader equally often.
 *
 * For goal 2, a replica moves only from a node above its share to a node below it. Moves for goal 1
 * go to nodes below their share, and wait while those nodes are busy with other moves. So as few
 * replicas as possible move (tests/unit/core/cluster/planner/planner_test.c has figures). A shard
 * changes one replica at a time, unless its keyspace's replication factor was changed. No node
 * takes part in more than `moves_max` moves at a time.
 *
 * Group 0 has 1, 3 or 5 voters (cluster_voters_wanted), spread evenly over the zones. Leaving or
 * dead voters are replaced one at a time, if a live node is available; the group's leader first
 * adds the new node as a learner.
 *
 * A group with --span-zones (core/cluster/zones.h) gets at most half of its replicas in one zone,
 * which may give group 0 an even number of voters. Once it spans zones, it changes as many replicas
 * at a time as it takes to keep that, or waits.
 *
 * No step lowers fault tolerance: a replica goes only to a node that answers, a group that shrinks
 * drops its silent members first, and a replacement does not change the size of the cluster.
 *
 * Pure and deterministic. A plan of 128 nodes and 4,096 shards takes a few milliseconds.
 */
#ifndef Q_CORE_CLUSTER_PLANNER_PLANNER_H
#define Q_CORE_CLUSTER_PLANNER_PLANNER_H

#include "core/cluster/change/change.h"

/* Most targets in one plan. Further changes wait for the next plan. */
#define PLANNER_TARGETS_MAX 64
/* Default of planner_view.moves_max. */
#define PLANNER_MOVES_DEFAULT 4

struct planner_view {
    /* How long each node has been silent; 0 for live nodes. All arrays here are indexed like
     * map->nodes. */
    uint64_t silent_ms[CLUSTER_NODES_MAX];
    /* The node has just failed to answer a probe. It gets no new replica. */
    bool is_unresponsive[CLUSTER_NODES_MAX];
    /* The node is below its disk reserve, so its replicas may be far behind. */
    bool is_disk_low[CLUSTER_NODES_MAX];
    /* A node that is silent for this long is dead: moves to it are given up, and it is replaced as
     * a voter of group 0. Not 0. */
    uint64_t dead_after_ms;
    /* Moves of data to the node are not given up before it has been silent for this long, even if
     * it is dead. */
    uint32_t refill_grace_ms[CLUSTER_NODES_MAX];
    /* A node that is silent for this long has its replicas rebuilt elsewhere. 0 = never. */
    uint64_t replace_after_ms;
    size_t moves_max; /* Concurrent moves per node, at least 1. */
    /* Place leaderless ring keyspaces by a fixed ranking of the nodes for each shard
     * (planner_ranks.c), and not by load. Ignored if the cluster has zones, or processes with
     * several nodes (--cells). */
    bool ranks_ring_shards;
    /* Whether a replica is known not to be current. May be NULL. `context` is borrowed. */
    bool (*is_lagging)(const void *context, const struct cluster_shard *shard, node_id id);
    const void *context;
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
    /* Removing nodes that hold nothing any more, and so may leave. */
    size_t leave_count;
    node_id leaves[CLUSTER_NODES_MAX];
    /* For progress reports: replicas and voters on nodes that must be emptied, plus missing
     * replicas. */
    size_t misplaced;
};

void planner_plan(const struct cluster_map *map,
                  const struct planner_view *view,
                  struct planner_plan *out_plan);

/* Build the map commands that carry out a plan. `at` must be below target_count or leave_count,
 * respectively. */
void planner_target_command(const struct planner_plan *plan,
                            size_t at,
                            struct cluster_command *out_command);
void planner_leave_command(const struct planner_plan *plan,
                           const struct cluster_map *map,
                           size_t at,
                           struct cluster_command *out_command);

#endif

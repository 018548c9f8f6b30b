/* Checker `tolerance`: no repair lowers fault tolerance (docs/internals/cluster.md, invariant 2).
 *
 * It judges each new target in the cluster map against the group's replicas. A target
 *
 *   - is not smaller than the replicas, unless the operator has asked for fewer;
 *   - adds no node that is down;
 *   - has as many live members as the replicas, or only live ones. A keyspace on all nodes may lose
 *     the live nodes that the operator takes away, as long as a majority stays.
 *
 * The planner decides a moment before its target is committed. So a node counts as up or down only
 * if it was so during all the time in which the decision can have been made, and the operator has
 * asked for the lowest number of that time.
 */
#ifndef Q_SIM_CHECK_TOLERANCE_H
#define Q_SIM_CHECK_TOLERANCE_H

#include "core/cluster/map.h"
#include "core/raft/log.h"
#include "sim/check/violation.h"

/* Ids of nodes and keyspaces stay below it in a run. */
#define TOLERANCE_IDS_MAX 256

struct tolerance {
    struct violation *violation; /* Borrowed. */
    /* By node: when it was last reachable, and when it last failed to answer. */
    uint64_t up_at_ms[TOLERANCE_IDS_MAX];
    uint64_t down_at_ms[TOLERANCE_IDS_MAX];
    /* By keyspace (KEYSPACE_NONE: group 0) and number of replicas: when that was last asked for. */
    uint64_t asked_at_ms[TOLERANCE_IDS_MAX][CLUSTER_REPLICAS_MAX + 1];
    raft_term term;        /* Of group 0's working leader; 0 = none. */
    uint64_t term_at_ms;   /* When that last changed. */
    uint64_t steady_at_ms; /* When group 0 last had no delayed proposals. */
};

void tolerance_init(struct tolerance *tolerance, struct violation *violation);
/* Called for every member, many times a second. A node that is reachable may not answer yet. */
void tolerance_note_node(
    struct tolerance *tolerance, node_id id, bool is_reachable, bool answers, uint64_t now_ms);
/* Called as often. `term` is 0 while group 0 has no leader with a majority. */
void tolerance_note_leader(struct tolerance *tolerance, raft_term term, uint64_t now_ms);
/* `after` is the next map that was seen; versions between the two may be missing. */
void tolerance_check(struct tolerance *tolerance,
                     const struct cluster_map *before,
                     const struct cluster_map *after,
                     uint64_t now_ms);

#endif

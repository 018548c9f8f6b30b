/* The checker `tolerance`: verifies that no repair lowers fault tolerance
 * (docs/internals/cluster.md, invariant 2).
 *
 * Each new target in the cluster map is compared with the group's current replicas. A target
 * - is not smaller than the replica set, unless the operator has asked for fewer replicas. With
 *   --span-zones, group 0 may shrink to what its zones have room for;
 * - adds no node that is down;
 * - has as many live members as the replica set, or only live ones. A keyspace that is replicated
 *   on all nodes may lose live nodes that the operator removes, as long as a live majority stays.
 *   A group with --span-zones that shrinks may lose those that their zone has no room for.
 *
 * The planner decides shortly before its target is committed. So a node counts as up or down only
 * if it was so throughout the window in which the decision can have been made, and the lowest
 * replica count that the operator asked for in that window applies.
 */
#ifndef Q_SIM_CHECK_TOLERANCE_H
#define Q_SIM_CHECK_TOLERANCE_H

#include "core/cluster/map.h"
#include "core/raft/log.h"
#include "sim/check/violation.h"

/* Upper bound on the ids of nodes and keyspaces in a run. */
#define TOLERANCE_IDS_MAX 256

struct tolerance {
    struct violation *violation; /* Borrowed. */
    /* By node: when it was last reachable, and when it last failed to answer. */
    uint64_t up_at_ms[TOLERANCE_IDS_MAX];
    uint64_t down_at_ms[TOLERANCE_IDS_MAX];
    /* By keyspace (KEYSPACE_NONE: group 0) and number of replicas: when that was last asked for. */
    uint64_t asked_at_ms[TOLERANCE_IDS_MAX][CLUSTER_REPLICAS_MAX + 1];
    raft_term term;      /* Of group 0's working leader; 0 = none. */
    uint64_t term_at_ms; /* When `term` last changed. */
    /* When group 0 last had a leader, and no earlier leader's proposal could still arrive. */
    uint64_t steady_at_ms;
};

void tolerance_init(struct tolerance *tolerance, struct violation *violation);
/* Call for every member, many times a second. A node can be reachable and not yet answer, as while
 * it starts. */
void tolerance_note_node(
    struct tolerance *tolerance, node_id id, bool is_reachable, bool answers, uint64_t now_ms);
/* Call many times a second. `term` is 0 while group 0 has no leader with a majority. */
void tolerance_note_leader(struct tolerance *tolerance, raft_term term, uint64_t now_ms);
/* Checks the targets that changed between two observed maps. Versions between the two may be
 * missing. */
void tolerance_check(struct tolerance *tolerance,
                     const struct cluster_map *before,
                     const struct cluster_map *after,
                     uint64_t now_ms);

#endif

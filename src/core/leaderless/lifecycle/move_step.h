/* Decides when one step of a change of a leaderless shard's replicas is complete.
 *
 * Copying the data and then switching would lose writes: every replica accepts them, also one that
 * has not yet heard of the switch. So a move has two steps, and each ends with a PLACED command to
 * the cluster map:
 *
 *   fill    replicas {1,2,3}, target {1,2,4}   4 fetches the state; quorums need both sets
 *   drain   replicas {1,2,4}, abandoned {3}    3 accepts no writes, and hands over its last ones
 *
 * Both steps merge the version vectors of some replicas into a *goal*, and wait until the target
 * has reached it. The goal of a fill merges the vectors of half of the old replicas, because such a
 * set intersects every write quorum. The goal of a drain also includes the vectors of all leaving
 * replicas. Lost replicas are not awaited. A report counts only if its sender knew of the step, and
 * so no longer used the old quorums.
 *
 * The goal is then fixed, or continuous writes would keep it out of reach. It is computed again
 * only if a replica is lost that may have been the only one to hold some of the goal's writes.
 */
#ifndef Q_CORE_LEADERLESS_LIFECYCLE_MOVE_STEP_H
#define Q_CORE_LEADERLESS_LIFECYCLE_MOVE_STEP_H

#include "core/leaderless/lifecycle/life_view.h"

struct move_report {
    node_id node;
    bool is_done;     /* The replica accepts no more writes, and `applied` covers all of its own. */
    bool has_drained; /* Set by move_step_reported: it reported is_done while still a replica. */
    uint64_t map_version;
    struct vector applied;
};

/* Starts zeroed, except for `version`. */
struct move_step {
    uint64_t version; /* From move_step_version. */
    size_t count;
    struct move_report reports[REPLICAS_MAX]; /* The latest of each node. */
    struct vector goal;
    bool has_goal;
    /* A resync (replica_life.h) has begun, so that the vector's floor can be raised to free
     * entries. */
    bool is_making_room;
};

/* Identifies the step in which this replica has a part; 0 = there is none. */
uint64_t move_step_version(const struct life_view *view);
/* Whether the moving shard is in its second step. */
bool move_step_is_drain(const struct cluster_shard *shard);
/* Whether this replica is in the target of a shard that must restart without data. */
bool move_step_starts_empty(const struct life_view *view);

void move_step_reported(struct move_step *step,
                        const struct life_view *view,
                        const struct move_report *report);
/* Drops the reports of lost replicas, and a goal that may rest on them. */
void move_step_forget_lost(struct move_step *step, const struct life_view *view);
/* Sets the goal, if there is none and enough is known. A leaving replica's goal is its own V. */
void move_step_find_goal(struct move_step *step, const struct life_view *view);

/* NULL if that node has not reported. Borrowed until the step changes. */
const struct move_report *move_step_report_of(const struct move_step *step, node_id node);
/* Whether there is a goal, and the target has reached it. */
bool move_step_is_reached(const struct move_step *step, const struct life_view *view);
/* Whether every leaving replica has reported that it is done, or is lost. */
bool move_step_have_drained(const struct move_step *step, const struct life_view *view);
/* Whether ending a drain would leave a replica with too many departed origins in its vector
 * (departed.h). Half of their entries are kept for moves that cannot free any, because a lost
 * replica may return. */
bool move_step_needs_room(const struct move_step *step, const struct life_view *view);
/* The time up to which the replicas that are not lost have the writes of all that are not wiped;
 * 0 = unknown. A lost one may still return with later writes, so a move that needs a higher floor
 * waits for that, or for its replacement. The goal of a drain must have been reached. */
hlc_time move_step_shared_time(const struct move_step *step, const struct life_view *view);
/* Asserts the invariants. */
void move_step_check(const struct move_step *step);

#endif

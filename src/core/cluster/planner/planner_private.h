/* What the parts of the planner share: private to them. */
#ifndef Q_CORE_CLUSTER_PLANNER_PLANNER_PRIVATE_H
#define Q_CORE_CLUSTER_PLANNER_PLANNER_PRIVATE_H

#include "core/cluster/planner/planner.h"
#include "core/cluster/planner/spread.h"

/* What a node is to hold when all is even: `least`, or one more where it does not come out. */
struct planner_share {
    uint32_t least;
    uint32_t most;
};

/* One plan being made; about 20 KiB. */
struct planner {
    const struct cluster_map *map;
    const struct planner_view *view;
    struct planner_plan *plan;
    struct spread spread;              /* With all that is planned so far. */
    uint32_t moves[CLUSTER_NODES_MAX]; /* Changes that the node takes part in, planned ones too. */
    bool is_settled[CLUSTER_SHARDS_MAX]; /* Not moving, and nothing planned. By place. */
    /* The most replicas of a shard in one zone, by its replication factor: as few as possible. */
    size_t zone_max[CLUSTER_REPLICAS_MAX + 1];
    struct planner_share shares[CLUSTER_NODES_MAX];
};

bool planner_is_full(const struct planner *planner);
bool planner_is_busy(const struct planner *planner, size_t place);
/* False: somebody else says where the shard's replicas are (CLUSTER_RF_GIVEN), unless a node
 * leaves. */
bool planner_may_place(const struct planner *planner, const struct cluster_shard *shard);
/* That the shard is to have. */
size_t planner_replicas(const struct planner *planner, const struct cluster_shard *shard);
/* Proposes new members for a shard, and counts the moves. */
void planner_propose(struct planner *planner,
                     const struct cluster_shard *shard,
                     const struct cluster_members *members);

/* zone_max and shares. */
void planner_share_out(struct planner *planner);
/* The node beside `members` that a replica of a shard is to go to; SPREAD_NOBODY when there is none
 * or when those that should take it are busy. `is_urgent`: nodes with their full share do, too. */
size_t planner_choose(const struct planner *planner,
                      const struct cluster_members *members,
                      bool is_urgent);

void planner_repair(struct planner *planner);
void planner_balance(struct planner *planner);
void planner_turn_leads(struct planner *planner);
void planner_vote(struct planner *planner);

#endif

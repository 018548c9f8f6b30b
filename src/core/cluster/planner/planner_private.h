/* State and helpers shared by the planner's files (planner.h). A node's "place" is its index in
 * map->nodes, and indexes the per-node arrays. */
#ifndef Q_CORE_CLUSTER_PLANNER_PLANNER_PRIVATE_H
#define Q_CORE_CLUSTER_PLANNER_PLANNER_PRIVATE_H

#include "core/cluster/planner/planner.h"
#include "core/cluster/planner/spread.h"
#include "core/cluster/zones.h"

/* The number of replicas that a node holds in an even distribution. `most` is `least` + 1 if the
 * division has a remainder. */
struct planner_share {
    uint32_t least;
    uint32_t most;
};

/* One plan being made; about 20 KiB. */
struct planner {
    const struct cluster_map *map;
    const struct planner_view *view;
    struct planner_plan *plan;
    struct spread spread; /* Loads, including the moves planned so far. */
    /* Processes that stay in the cluster: those with a normal node or a joining replacement. */
    size_t size;
    struct zone_sizes zones;           /* The same processes, by zone. */
    bool is_dead[CLUSTER_NODES_MAX];   /* By place: silent for dead_after_ms, or lost. */
    bool is_silent[CLUSTER_NODES_MAX]; /* Dead or unresponsive. */
    /* A node that may hold replicas is unresponsive and not dead yet. Optional moves wait. */
    bool has_suspect;
    uint32_t moves[CLUSTER_NODES_MAX]; /* Running and planned moves that involve the node. */
    /* Not moving, and nothing planned. Indexed like map->shards. */
    bool is_settled[CLUSTER_SHARDS_MAX];
    /* For each replication factor, the most replicas of a shard that one zone may hold; as low as
     * possible. */
    size_t zone_max[CLUSTER_REPLICAS_MAX + 1];
    struct planner_share shares[CLUSTER_NODES_MAX];
    bool has_ranks;
    /* Each node's label for ranking; valid only with has_ranks. */
    uint16_t labels[CLUSTER_NODES_MAX];
};

bool planner_is_full(const struct planner *planner);
bool planner_is_busy(const struct planner *planner, size_t place);
/* Returns false if the keyspace's creator places the shard's replicas (CLUSTER_RF_GIVEN). The
 * planner then moves them only off leaving nodes. */
bool planner_may_place(const struct planner *planner, const struct cluster_shard *shard);
/* The number of replicas that each shard of the keyspace should have. Not for CLUSTER_RF_GIVEN. */
size_t planner_replication(const struct planner *planner, const struct cluster_keyspace *keyspace);
/* The number of replicas that the shard should have. */
size_t planner_replicas(const struct planner *planner, const struct cluster_shard *shard);
/* The spread.zone_limit for a group that should have `wanted` replicas. It is 0 without
 * --span-zones, and also while the group neither spans zones nor has the nodes to do so. */
size_t planner_zone_limit(const struct planner *planner,
                          const struct cluster_shard *shard,
                          size_t wanted);
/* Whether the map would refuse `members` as the shard's target, because of --span-zones. */
bool planner_breaks_span(const struct planner *planner,
                         const struct cluster_shard *shard,
                         const struct cluster_members *members);
/* Whether the shard's list of abandoned nodes lacks room for a move to `members`. The target must
 * then first be reset to the current replicas, because the list is emptied when the shard is
 * reported as placed. Never true of a settled shard. */
bool planner_must_go_back(const struct planner *planner,
                          const struct cluster_shard *shard,
                          const struct cluster_members *members);
/* Proposes `members` as the shard's target, or its current replicas if planner_must_go_back, and
 * counts the moves. */
void planner_propose(struct planner *planner,
                     const struct cluster_shard *shard,
                     const struct cluster_members *members);

/* planner_members.c */

/* The place in the map of the member at `at`. */
size_t planner_place(const struct planner *planner,
                     const struct cluster_members *members,
                     size_t at);
void planner_drop_member(struct cluster_members *members, size_t at);
/* Whether more than half of the members are not marked in `is_down`, which is indexed by place. */
bool planner_has_majority(const struct planner *planner,
                          const struct cluster_members *members,
                          const bool *is_down);
/* Whether `to` would tolerate fewer further failures than `from`, and fewer than its size allows.
 */
bool planner_weakens(const struct planner *planner,
                     const struct cluster_members *from,
                     const struct cluster_members *to);
/* Returns the place of the node that takes over from `old`, following a chain of replacements to
 * its end, or SPREAD_NOBODY. */
size_t planner_replacer(const struct planner *planner, node_id old);
/* Whether the node at `place` may join `others`: its process is not among them, and its zone has
 * room. */
bool planner_may_join(const struct planner *planner,
                      const struct cluster_members *others,
                      size_t place);
/* Whether the shard cannot move until a silent replica returns or is removed. */
bool planner_is_stalled(const struct planner *planner, const struct cluster_shard *shard);
/* Whether the target must be given up: a node that it adds has died or is leaving, or it would cost
 * a Raft group its majority. */
bool planner_target_is_lost(const struct planner *planner, const struct cluster_shard *shard);

bool planner_has_dead_leaver(const struct planner *planner, const struct cluster_members *members);
/* Whether a Raft group's target has a node that is dead and leaving. The group may have dropped
 * that node for an earlier target that was given up, and then it can never add the node back. */
bool planner_cannot_reach(const struct planner *planner, const struct cluster_shard *shard);

/* planner_ranks.c */

/* Sets has_ranks and labels. */
void planner_label_nodes(struct planner *planner);
bool planner_is_ranked(const struct planner *planner, const struct cluster_shard *shard);
/* The rank of a node for a ranked shard; higher is better. */
uint32_t planner_rank(const struct planner *planner,
                      const struct cluster_shard *shard,
                      size_t place);
/* As planner_choose, for a ranked shard. */
size_t planner_choose_ranked(const struct planner *planner,
                             const struct cluster_shard *shard,
                             const struct cluster_members *members);
/* Moves replicas of ranked shards to higher-ranked nodes. */
void planner_follow_ranks(struct planner *planner);

/* Sets zone_max and shares. */
void planner_share_out(struct planner *planner);
/* Returns the place of the node that should get a shard's next replica in addition to `members`.
 * Returns SPREAD_NOBODY if there is none, or if the suitable nodes are busy. With `is_urgent`, a
 * node that already has its full share is accepted too. */
size_t planner_choose(const struct planner *planner,
                      const struct cluster_members *members,
                      bool is_urgent);

void planner_repair(struct planner *planner);
void planner_balance(struct planner *planner);
void planner_turn_leads(struct planner *planner);
void planner_vote(struct planner *planner);

#endif

/* The part of the planner that chooses the voters of group 0, which replicates the cluster map. */
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

enum reason {
    TO_SHRINK, /* Silent voters go first, so that the live ones stay. */
    TO_REPLACE /* Leaving voters go first, then dead ones. */
};

/* Scores a voter; the lowest score is dropped first. Ties go against a voter in a crowded zone,
 * then against the largest id. */
static uint64_t worth_of(const struct planner *planner,
                         const struct cluster_members *voters,
                         size_t at,
                         enum reason reason)
{
    const size_t place = planner_place(planner, voters, at);
    const struct spread_node *node = &planner->spread.nodes[place];
    const uint64_t answers = !planner->is_silent[place];
    const uint64_t alone =
        CLUSTER_REPLICAS_MAX - spread_in_zone(&planner->spread, voters, node->zone);
    return answers << (reason == TO_SHRINK ? 63 : 60) | (uint64_t)node->may_keep << 62 |
           (uint64_t)!planner->is_dead[place] << 61 | alone << 40 |
           (UINT32_MAX - voters->nodes[at]);
}

static size_t least_worth(const struct planner *planner,
                          const struct cluster_members *voters,
                          enum reason reason)
{
    size_t least = 0;
    for (size_t i = 1; i < voters->count; i++) {
        if (worth_of(planner, voters, i, reason) < worth_of(planner, voters, least, reason)) {
            least = i;
        }
    }
    return least;
}

static bool add_voter(const struct planner *planner,
                      struct cluster_members *voters,
                      node_id instead)
{
    size_t place = instead == NODE_NONE ? SPREAD_NOBODY : planner_replacer(planner, instead);
    if (place == SPREAD_NOBODY || !planner->spread.nodes[place].may_take ||
        cluster_members_have_process(planner->map, voters, planner->map->nodes[place].id)) {
        place = spread_choose(&planner->spread, voters);
    }
    if (place == SPREAD_NOBODY) {
        return false;
    }
    voters->nodes[voters->count++] = planner->map->nodes[place].id;
    return true;
}

/* Adds voters in pairs, because an even number tolerates no more failures than the odd number below
 * it. */
static bool add_voters(const struct planner *planner, struct cluster_members *voters)
{
    const size_t before = voters->count;
    struct cluster_members more = *voters;
    while (more.count < cluster_voters_wanted(planner->size) &&
           add_voter(planner, &more, NODE_NONE)) {
        if (more.count % 2 == 1) {
            *voters = more;
        }
    }
    return voters->count > before;
}

/* A leaving node that some keyspace cannot do without stays in the cluster, and keeps its vote. */
static bool remove_voters(const struct planner *planner, struct cluster_members *voters)
{
    size_t size = planner->size;
    for (size_t i = 0; i < planner->map->keyspace_count; i++) {
        const uint8_t replication = planner->map->keyspaces[i].replication;
        size = replication <= CLUSTER_REPLICAS_MAX && replication > size ? replication : size;
    }
    const size_t before = voters->count;
    while (voters->count > cluster_voters_wanted(size)) {
        planner_drop_member(voters, least_worth(planner, voters, TO_SHRINK));
    }
    return voters->count < before;
}

static bool replace_one(const struct planner *planner, struct cluster_members *voters)
{
    const size_t least = least_worth(planner, voters, TO_REPLACE);
    const size_t place = planner_place(planner, voters, least);
    if (planner->spread.nodes[place].may_keep && !planner->is_dead[place]) {
        return false;
    }
    const node_id old = voters->nodes[least];
    planner_drop_member(voters, least);
    struct cluster_members others = *voters;
    others.nodes[others.count++] = old; /* Keeps `old` from being chosen again. */
    if (!add_voter(planner, &others, old)) {
        return add_voter(planner, voters, old); /* Allow another cell of the same process. */
    }
    voters->nodes[voters->count++] = others.nodes[others.count - 1];
    return true;
}

/* Moves a vote to a zone that has at least two voters fewer. The founders become voters before
 * their zones are known, and the loss of one zone must not cost the majority. */
static bool even_out_zones(const struct planner *planner, struct cluster_members *voters)
{
    const struct spread *spread = &planner->spread;
    const size_t least = least_worth(planner, voters, TO_SHRINK);
    const size_t from = planner_place(planner, voters, least);
    const size_t to = spread_choose(spread, voters);
    if (to == SPREAD_NOBODY || planner->has_suspect || planner->is_silent[from] ||
        spread_in_zone(spread, voters, spread->nodes[to].zone) + 2 >
            spread_in_zone(spread, voters, spread->nodes[from].zone)) {
        return false;
    }
    planner_drop_member(voters, least);
    voters->nodes[voters->count++] = planner->map->nodes[to].id;
    return true;
}

/* Plans a target without the dead leaving voters, in one step. */
static bool drop_dead_leavers(const struct planner *planner, struct cluster_members *voters)
{
    (void)remove_voters(planner, voters);
    while (planner_has_dead_leaver(planner, voters)) {
        if (!replace_one(planner, voters)) {
            return false;
        }
    }
    return true;
}

void planner_vote(struct planner *planner)
{
    const struct cluster_shard *root = &planner->map->root;
    const bool is_lost = planner_target_is_lost(planner, root);
    struct cluster_members voters = root->replicas;
    if (cluster_shard_is_moving(root) && !is_lost) {
        if (planner_cannot_reach(planner, root) && drop_dead_leavers(planner, &voters)) {
            planner_propose(planner, root, &voters);
        }
        return;
    }
    if (add_voters(planner, &voters) || remove_voters(planner, &voters) ||
        replace_one(planner, &voters)) {
        planner_propose(planner, root, &voters);
    } else if (is_lost) {
        planner_propose(planner, root, &root->replicas); /* Cancel the move. */
    } else if (cluster_members_same(&voters, &root->replicas) && even_out_zones(planner, &voters)) {
        planner_propose(planner, root, &voters);
    }
}

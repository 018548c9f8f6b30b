/* The part of the planner that chooses the voters of group 0, which replicates the cluster map. */
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

enum reason {
    TO_SHRINK, /* Silent voters go first, so that the live ones stay. */
    TO_REPLACE /* Leaving voters go first, then dead ones. */
};

/* Scores a voter; the lowest score is dropped first. With --span-zones, that is one in a zone that
 * has too many. Ties go against a voter in a crowded zone, then against the largest id. */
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
    return (uint64_t)!spread_is_over_limit(&planner->spread, voters, place) << 63 |
           answers << (reason == TO_SHRINK ? 62 : 59) | (uint64_t)node->may_keep << 61 |
           (uint64_t)!planner->is_dead[place] << 60 | alone << 40 |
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
        !planner_may_join(planner, voters, place)) {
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

/* Replaces the voter at index `at` if it is dead or leaving. On failure `voters` may lack it. */
static bool replace_voter(const struct planner *planner, struct cluster_members *voters, size_t at)
{
    const size_t place = planner_place(planner, voters, at);
    if (planner->spread.nodes[place].may_keep && !planner->is_dead[place]) {
        return false;
    }
    const node_id old = voters->nodes[at];
    planner_drop_member(voters, at);
    struct cluster_members others = *voters;
    others.nodes[others.count++] = old; /* Keeps `old` from being chosen again. */
    if (planner->spread.zone_limit > 0 || !add_voter(planner, &others, old)) {
        return add_voter(planner, voters, old); /* Allow another cell of the same process. */
    }
    voters->nodes[voters->count++] = others.nodes[others.count - 1];
    return true;
}

static bool replace_one(const struct planner *planner, struct cluster_members *voters)
{
    return replace_voter(planner, voters, least_worth(planner, voters, TO_REPLACE));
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

/* Plans `count` voters that span zones, in one step, and keeps as many present ones as it can.
 * Returns false if too few nodes are alive for that. */
static bool span_zones(struct planner *planner, size_t count, struct cluster_members *out_voters)
{
    if (count < 2 || !zones_rule_is_required(planner->map, &planner->map->root)) {
        return false;
    }
    planner->spread.zone_limit = count / 2;
    struct cluster_members voters = planner->map->root.replicas;
    while (voters.count > 0) {
        const size_t least = least_worth(planner, &voters, TO_SHRINK);
        if (voters.count <= count &&
            !spread_is_over_limit(&planner->spread, &voters,
                                  planner_place(planner, &voters, least))) {
            break;
        }
        planner_drop_member(&voters, least);
    }
    bool has_grown = true;
    while (voters.count < count && has_grown) {
        has_grown = add_voter(planner, &voters, NODE_NONE);
    }
    /* A voter that its zone cannot replace must not hold up the others. */
    for (size_t i = voters.count; i-- > 0;) {
        struct cluster_members trial = voters;
        if (replace_voter(planner, &trial, i)) {
            voters = trial;
        }
    }
    const bool is_found = has_grown && planner_has_majority(planner, &voters, planner->is_silent) &&
                          !planner_weakens(planner, &planner->map->root.replicas, &voters);
    if (is_found && cluster_members_same(&voters, &planner->map->root.replicas)) {
        (void)even_out_zones(planner, &voters);
    }
    planner->spread.zone_limit = 0;
    if (is_found) {
        *out_voters = voters;
    }
    return is_found;
}

/* Whether a voter is leaving, and no node has been named to replace it. */
static bool has_unreplaced_leaver(const struct planner *planner,
                                  const struct cluster_members *voters)
{
    bool has = false;
    for (size_t i = 0; i < voters->count; i++) {
        has |= !cluster_node_stays(cluster_map_node(planner->map, voters->nodes[i])) &&
               planner_replacer(planner, voters->nodes[i]) == SPREAD_NOBODY;
    }
    return has;
}

/* Plans fewer than `wanted` voters that span zones, because `wanted` counts dead nodes too. It
 * takes at least as many as the smallest keyspace with the rule has replicas: with fewer live nodes
 * the shards wait anyway, and group 0 would only tolerate fewer failures. */
static bool span_with_fewer(struct planner *planner,
                            size_t wanted,
                            struct cluster_members *out_voters)
{
    size_t fewest = wanted;
    for (size_t i = 0; i < planner->map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &planner->map->keyspaces[i];
        if (keyspace->must_span_zones && keyspace->replication < fewest) {
            fewest = keyspace->replication;
        }
    }
    for (size_t count = wanted; count-- > fewest && !planner->has_suspect;) {
        struct cluster_members voters;
        if (span_zones(planner, count, &voters) && !has_unreplaced_leaver(planner, &voters)) {
            *out_voters = voters;
            return true;
        }
    }
    return false;
}

/* Plans the voters by the rule of --span-zones. Returns false if the usual rules apply: also while
 * group 0 neither spans zones nor can do so. */
static bool follow_zones(struct planner *planner, struct cluster_members *voters)
{
    const struct cluster_map *map = planner->map;
    const size_t wanted = zones_voters_wanted(map, planner->size);
    if (!span_zones(planner, wanted, voters)) {
        if (!zones_rule_binds(map, &map->root)) {
            return span_with_fewer(planner, wanted, voters);
        }
        /* On failure the voters stay as they are. */
        (void)span_zones(planner, voters->count, voters);
    }
    if (has_unreplaced_leaver(planner, voters)) {
        /* On failure the leaving voter stays for now. */
        (void)span_with_fewer(planner, wanted, voters);
    }
    return true;
}

void planner_vote(struct planner *planner)
{
    const struct cluster_shard *root = &planner->map->root;
    const bool is_lost = planner_target_is_lost(planner, root);
    struct cluster_members voters = root->replicas;
    if (cluster_shard_is_moving(root) && !is_lost) {
        if (planner_cannot_reach(planner, root) &&
            (follow_zones(planner, &voters) ? !planner_has_dead_leaver(planner, &voters)
                                            : drop_dead_leavers(planner, &voters))) {
            planner_propose(planner, root, &voters);
        }
        return;
    }
    if (follow_zones(planner, &voters)) {
        if (is_lost || !cluster_members_same(&voters, &root->replicas)) {
            planner_propose(planner, root, &voters);
        }
    } else if (add_voters(planner, &voters) || remove_voters(planner, &voters) ||
               replace_one(planner, &voters)) {
        planner_propose(planner, root, &voters);
    } else if (is_lost) {
        planner_propose(planner, root, &root->replicas); /* Cancel the move. */
    } else if (cluster_members_same(&voters, &root->replicas) && even_out_zones(planner, &voters)) {
        planner_propose(planner, root, &voters);
    }
}

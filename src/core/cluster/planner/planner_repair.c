/* What the planner does first: enough replicas, on the right nodes, in the right zones. */
#include "base/check.h"
#include "core/cluster/epoch.h"
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

static size_t place_of(const struct planner *planner,
                       const struct cluster_members *members,
                       size_t at)
{
    return spread_place(&planner->spread, members->nodes[at]);
}

/* --- Group 0 ---------------------------------------------------------------------------------- */

/* Which voter goes first: one that may not stay, then a dead one, then one of a crowded zone, then
 * the one with the largest id. Smaller is better. */
static uint64_t worth_of(const struct planner *planner,
                         const struct cluster_members *voters,
                         size_t at)
{
    const size_t place = place_of(planner, voters, at);
    const struct spread_node *node = &planner->spread.nodes[place];
    const uint64_t alone =
        CLUSTER_REPLICAS_MAX - spread_in_zone(&planner->spread, voters, node->zone);
    return (uint64_t)node->may_keep << 62 | (uint64_t)node->may_take << 61 | alone << 40 |
           (UINT32_MAX - voters->nodes[at]);
}

static size_t least_worth(const struct planner *planner, const struct cluster_members *voters)
{
    size_t least = 0;
    for (size_t i = 1; i < voters->count; i++) {
        if (worth_of(planner, voters, i) < worth_of(planner, voters, least)) {
            least = i;
        }
    }
    return least;
}

static void drop_member(struct cluster_members *members, size_t at)
{
    members->count--;
    memmove(&members->nodes[at], &members->nodes[at + 1],
            (members->count - at) * sizeof members->nodes[0]);
    members->nodes[members->count] = NODE_NONE;
}

/* The node that replaces another one, when it is ready. SPREAD_NOBODY when none does. */
static size_t replacer_of(const struct planner *planner, node_id old)
{
    const struct cluster_node *lost = cluster_map_node(planner->map, old);
    if (cluster_node_is_lost(lost)) {
        /* The nodes between the two were lost before they had taken over. */
        const struct cluster_node *last =
            cluster_map_node_by_peer(planner->map, cluster_address_bytes(&lost->peer));
        if (last->state != CLUSTER_NODE_REMOVING && last != lost) {
            return (size_t)(last - planner->map->nodes);
        }
    }
    for (size_t i = 0; i < planner->map->node_count; i++) {
        if (planner->map->nodes[i].replaces == old) {
            return i;
        }
    }
    return SPREAD_NOBODY;
}

static bool add_voter(const struct planner *planner,
                      struct cluster_members *voters,
                      node_id instead)
{
    size_t place = instead == NODE_NONE ? SPREAD_NOBODY : replacer_of(planner, instead);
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

/* A new node of the target died or is leaving meanwhile. */
static bool target_is_lost(const struct planner *planner, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < shard->target.count; i++) {
        const struct spread_node *node =
            &planner->spread.nodes[place_of(planner, &shard->target, i)];
        if (!node->may_take && !cluster_members_have(&shard->replicas, shard->target.nodes[i])) {
            return true;
        }
    }
    return false;
}

/* Grows or shrinks to the number that is due; otherwise replaces one voter. False = leave
 * it as it is; `voters` is then of no use. */
static bool next_voters(const struct planner *planner, struct cluster_members *voters)
{
    const size_t due = cluster_voters_wanted(cluster_map_normal_count(planner->map));
    if (voters->count < due) {
        /* All at once: an even number of voters would be no better than one less. */
        while (voters->count < due) {
            if (!add_voter(planner, voters, NODE_NONE)) {
                return false;
            }
        }
        return true;
    }
    const size_t least = least_worth(planner, voters);
    if (voters->count > due) {
        while (voters->count > due) {
            drop_member(voters, least_worth(planner, voters));
        }
        return true;
    }
    const struct spread_node *node = &planner->spread.nodes[place_of(planner, voters, least)];
    if (node->may_take) {
        return false;
    }
    const node_id old = voters->nodes[least];
    drop_member(voters, least);
    struct cluster_members others = *voters;
    others.nodes[others.count++] = old; /* It is not to be chosen again. */
    if (!add_voter(planner, &others, old)) {
        return add_voter(planner, voters, old); /* Another cell of its process. */
    }
    voters->nodes[voters->count++] = others.nodes[others.count - 1];
    return true;
}

void planner_vote(struct planner *planner)
{
    const struct cluster_shard *root = &planner->map->root;
    const bool is_lost = target_is_lost(planner, root);
    if (cluster_shard_is_moving(root) && !is_lost) {
        return;
    }
    struct cluster_members voters = root->replicas;
    if (!next_voters(planner, &voters)) {
        if (!is_lost) {
            return;
        }
        voters = root->replicas; /* Back to where it is. */
    }
    planner_propose(planner, root, &voters);
}

/* --- Shards ----------------------------------------------------------------------------------- */

/* A shard on its way from one set of members to the next. */
struct repair {
    const struct cluster_shard *shard;
    size_t wanted; /* Replicas. */
    struct cluster_members members;
};

/* The member that the shard can do without best: of the most crowded zone the most loaded node. */
static size_t superfluous(const struct planner *planner, const struct cluster_members *members)
{
    size_t worst = 0;
    size_t worst_crowd = 0;
    for (size_t i = 0; i < members->count; i++) {
        const size_t place = place_of(planner, members, i);
        const struct spread_node *node = &planner->spread.nodes[place];
        const size_t crowd = spread_in_zone(&planner->spread, members, node->zone);
        const struct spread_node *before =
            &planner->spread.nodes[place_of(planner, members, worst)];
        if (i == 0 || !node->may_keep || (before->may_keep && crowd > worst_crowd) ||
            (before->may_keep && crowd == worst_crowd && node->load > before->load)) {
            worst = i;
            worst_crowd = crowd;
        }
    }
    return worst;
}

static size_t first_leaver(const struct planner *planner, const struct cluster_members *members)
{
    for (size_t i = 0; i < members->count; i++) {
        if (!planner->spread.nodes[place_of(planner, members, i)].may_keep) {
            return i;
        }
    }
    return members->count;
}

/* A member whose zone has more of the shard than it needs to; members->count when there is none. */
static size_t crowded(const struct planner *planner, const struct repair *repair)
{
    const struct cluster_members *members = &repair->members;
    size_t worst = members->count;
    for (size_t i = 0; i < members->count; i++) {
        const struct spread_node *node = &planner->spread.nodes[place_of(planner, members, i)];
        if (spread_in_zone(&planner->spread, members, node->zone) <=
            planner->zone_max[repair->wanted]) {
            continue;
        }
        if (worst == members->count ||
            node->load > planner->spread.nodes[place_of(planner, members, worst)].load) {
            worst = i;
        }
    }
    return worst;
}

static bool grow(struct planner *planner, struct repair *repair)
{
    struct cluster_members members = repair->members;
    while (members.count < repair->wanted) {
        const size_t place = planner_choose(planner, &members, true);
        if (place == SPREAD_NOBODY) {
            break; /* As many as there are nodes for, or the others are busy. */
        }
        spread_add(&planner->spread, &members, place);
    }
    const bool grew = members.count > repair->members.count;
    repair->members = members;
    return grew;
}

static bool shrink(struct planner *planner, struct repair *repair)
{
    while (repair->members.count > repair->wanted) {
        const size_t at = superfluous(planner, &repair->members);
        spread_remove(&planner->spread, &repair->members, place_of(planner, &repair->members, at));
    }
    return true;
}

/* Puts one node in the place of the member at `at`. False when that has to wait. */
static bool swap(struct planner *planner, struct repair *repair, size_t at)
{
    const size_t old = place_of(planner, &repair->members, at);
    if (planner_is_busy(planner, old)) {
        return false;
    }
    struct cluster_members others = repair->members;
    drop_member(&others, at);
    size_t place = replacer_of(planner, repair->members.nodes[at]);
    if (place != SPREAD_NOBODY && planner->spread.nodes[place].may_keep &&
        cluster_members_have_process(planner->map, &others, planner->map->nodes[place].id)) {
        place = SPREAD_NOBODY; /* It cannot take a second one; any other may. */
    }
    if (place != SPREAD_NOBODY &&
        (!planner->spread.nodes[place].may_take || planner_is_busy(planner, place))) {
        return false; /* The seat is kept for it. */
    }
    if (place == SPREAD_NOBODY) {
        place = planner_choose(planner, &others, false);
    }
    if (place == SPREAD_NOBODY || place == old) {
        return false;
    }
    spread_remove(&planner->spread, &repair->members, old);
    spread_add(&planner->spread, &repair->members, place);
    return true;
}

/* What is most urgent for a settled shard, one step of it. False when nothing is, or can be. */
static bool next_step(struct planner *planner, struct repair *repair)
{
    if (repair->members.count < repair->wanted) {
        return grow(planner, repair);
    }
    if (repair->members.count > repair->wanted) {
        return shrink(planner, repair);
    }
    const size_t leaver = first_leaver(planner, &repair->members);
    if (leaver < repair->members.count) {
        return swap(planner, repair, leaver);
    }
    if (!planner_may_place(planner, repair->shard)) {
        return false;
    }
    const size_t at = crowded(planner, repair);
    return at < repair->members.count && swap(planner, repair, at);
}

/* A leaderless shard that waits for what a replica has that is gone, maybe for long, is not to be
 * left with fewer meanwhile. */
static bool is_under_way(const struct planner *planner, const struct cluster_shard *shard)
{
    return !cluster_members_same(&shard->replicas, &shard->target) ||
           (shard->abandoned.count > 0 && !cluster_shard_is_leaderless(planner->map, shard));
}

/* It is due to be replaced, or is dead and being removed. A node whose directory is known to be
 * lost is not counted: moves do not wait for it. */
static bool is_given_up(const struct planner *planner, size_t place)
{
    const struct planner_view *view = planner->view;
    const struct cluster_node *node = &planner->map->nodes[place];
    const uint64_t silent_ms = view->silent_ms[place];
    return (view->replace_after_ms > 0 && silent_ms >= view->replace_after_ms) ||
           (node->state == CLUSTER_NODE_REMOVING && !cluster_node_is_lost(node) &&
            silent_ms >= view->dead_after_ms);
}

static size_t count_given_up(const struct planner *planner, const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += is_given_up(planner, place_of(planner, members, i));
    }
    return count;
}

/* A leaderless move ends when a majority of its target has the data, and begins with half of the
 * replicas. This one cannot end, because a replica that was to stay is given up; another can. */
static bool target_lacks_majority(const struct planner *planner, const struct cluster_shard *shard)
{
    return !cluster_members_same(&shard->replicas, &shard->target) &&
           cluster_shard_is_leaderless(planner->map, shard) && planner_may_place(planner, shard) &&
           2 * count_given_up(planner, &shard->target) >= shard->target.count &&
           2 * count_given_up(planner, &shard->replicas) <= shard->replicas.count;
}

static void repair_shard(struct planner *planner, size_t at)
{
    const struct cluster_shard *shard = &planner->map->shards[at];
    const bool is_lost = target_is_lost(planner, shard) || target_lacks_majority(planner, shard);
    if (is_under_way(planner, shard) && !is_lost) {
        return;
    }
    struct repair repair = {
        .shard = shard, .wanted = planner_replicas(planner, shard), .members = shard->replicas};
    if (is_lost) {
        /* Back to where it is; the loads were counted with the target. */
        for (size_t i = 0; i < shard->target.count; i++) {
            planner->spread.nodes[place_of(planner, &shard->target, i)].load--;
        }
        for (size_t i = 0; i < shard->replicas.count; i++) {
            planner->spread.nodes[place_of(planner, &shard->replicas, i)].load++;
        }
    }
    if (!next_step(planner, &repair) && !is_lost) {
        return;
    }
    const node_id led = shard->replicas.nodes[0];
    if (!cluster_members_have(&repair.members, led)) {
        spread_lead(&planner->spread, &repair.members);
    }
    planner_propose(planner, shard, &repair.members);
}

void planner_repair(struct planner *planner)
{
    for (size_t i = 0; i < planner->map->shard_count && !planner_is_full(planner); i++) {
        repair_shard(planner, i);
    }
}

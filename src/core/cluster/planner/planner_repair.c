/* The planner's urgent work: gives each shard enough replicas, on eligible nodes, spread over the
 * zones. */
#include "core/cluster/epoch.h"
#include "core/cluster/planner/planner_private.h"

/* The next set of members being planned for a shard. */
struct repair {
    const struct cluster_shard *shard;
    size_t wanted; /* Number of replicas. */
    struct cluster_members members;
};

/* Scores a member for removal from the shard. The highest score is dropped first. */
static uint64_t surplus_of(const struct planner *planner,
                           const struct cluster_shard *shard,
                           const struct cluster_members *members,
                           size_t at,
                           bool drops_leavers_first)
{
    const size_t place = planner_place(planner, members, at);
    const struct spread_node *node = &planner->spread.nodes[place];
    const uint64_t crowd = spread_in_zone(&planner->spread, members, node->zone);
    const uint32_t excess = planner_is_ranked(planner, shard)
                                ? UINT32_MAX - planner_rank(planner, shard, place)
                                : node->load;
    const struct planner_view *view = planner->view;
    const bool is_lagging =
        view->is_lagging != NULL && view->is_lagging(view->context, shard, members->nodes[at]);
    return (uint64_t)spread_is_over_limit(&planner->spread, members, place) << 63 |
           (uint64_t)!node->may_keep << (drops_leavers_first ? 62 : 60) |
           (uint64_t)planner->is_silent[place] << 61 | crowd << 40 |
           (uint64_t)view->is_disk_low[place] << 39 | (uint64_t)is_lagging << 38 | excess;
}

/* Chooses the member that the shard needs least: a silent or leaving one, or else, in the most
 * crowded zone, a node with a low disk, a lagging replica or the highest load. With --span-zones,
 * the choice is among the members of zones that have too many. */
static size_t choose_surplus_member(const struct planner *planner,
                                    const struct cluster_shard *shard,
                                    const struct cluster_members *members,
                                    bool drops_leavers_first)
{
    size_t worst = 0;
    for (size_t i = 1; i < members->count; i++) {
        if (surplus_of(planner, shard, members, i, drops_leavers_first) >
            surplus_of(planner, shard, members, worst, drops_leavers_first)) {
            worst = i;
        }
    }
    return worst;
}

/* Returns the most loaded member whose zone has more of the shard's replicas than necessary, or
 * members->count if there is none. */
static size_t find_crowded_member(const struct planner *planner, const struct repair *repair)
{
    const struct cluster_members *members = &repair->members;
    size_t worst = members->count;
    for (size_t i = 0; i < members->count; i++) {
        const size_t place = planner_place(planner, members, i);
        const struct spread_node *node = &planner->spread.nodes[place];
        if (spread_in_zone(&planner->spread, members, node->zone) <=
                planner->zone_max[repair->wanted] &&
            !spread_is_over_limit(&planner->spread, members, place)) {
            continue;
        }
        if (worst == members->count ||
            node->load > planner->spread.nodes[planner_place(planner, members, worst)].load) {
            worst = i;
        }
    }
    return worst;
}

static size_t choose_node(const struct planner *planner,
                          const struct repair *repair,
                          const struct cluster_members *members,
                          bool is_urgent)
{
    return planner_is_ranked(planner, repair->shard)
               ? planner_choose_ranked(planner, repair->shard, members)
               : planner_choose(planner, members, is_urgent);
}

static bool add_replicas(struct planner *planner, struct repair *repair)
{
    struct cluster_members members = repair->members;
    while (members.count < repair->wanted) {
        const size_t place = choose_node(planner, repair, &members, true);
        if (place == SPREAD_NOBODY) {
            break; /* No node is left, or the remaining ones are busy. */
        }
        spread_add(&planner->spread, &members, place);
    }
    while (members.count > repair->members.count &&
           planner_breaks_span(planner, repair->shard, &members)) {
        spread_remove(&planner->spread, &members,
                      planner_place(planner, &members, members.count - 1u));
    }
    const bool grew = members.count > repair->members.count;
    repair->members = members;
    return grew;
}

/* Silent members are dropped first. A keyspace that is replicated on all nodes has nowhere to move
 * a leaving node's replica, so there the leaving node is dropped first, unless the shard would lose
 * its live majority. */
static bool remove_replicas(struct planner *planner, struct repair *repair)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(planner->map, repair->shard->keyspace);
    struct cluster_members trial = repair->members;
    while (trial.count > repair->wanted) {
        planner_drop_member(&trial, choose_surplus_member(planner, repair->shard, &trial, true));
    }
    const bool drops_leavers_first = keyspace->replication == CLUSTER_RF_ALL &&
                                     planner_has_majority(planner, &trial, planner->is_silent);
    while (repair->members.count > repair->wanted) {
        const size_t at =
            choose_surplus_member(planner, repair->shard, &repair->members, drops_leavers_first);
        spread_remove(&planner->spread, &repair->members,
                      planner_place(planner, &repair->members, at));
    }
    return true;
}

/* Returns the place of the replacement node for which the replica of `old` is reserved, or
 * SPREAD_NOBODY if any node may take it. `others` are the remaining members. With CLUSTER_RF_GIVEN,
 * the replica stays reserved even for a dead replacement. */
static size_t heir_of(const struct planner *planner,
                      const struct repair *repair,
                      const struct cluster_members *others,
                      node_id old)
{
    const size_t place = planner_replacer(planner, old);
    if (place == SPREAD_NOBODY || planner->map->nodes[place].state == CLUSTER_NODE_JOINING) {
        return place;
    }
    const bool is_fit = planner->spread.nodes[place].may_keep &&
                        !(planner->is_dead[place] && planner_may_place(planner, repair->shard)) &&
                        planner_may_join(planner, others, place);
    return is_fit ? place : SPREAD_NOBODY;
}

/* Replaces the member at index `at` by another node. Returns false if that has to wait. */
static bool replace_member(struct planner *planner, struct repair *repair, size_t at)
{
    const size_t old = planner_place(planner, &repair->members, at);
    if (planner_is_busy(planner, old)) {
        return false;
    }
    struct cluster_members others = repair->members;
    planner_drop_member(&others, at);
    size_t place = heir_of(planner, repair, &others, repair->members.nodes[at]);
    if (place != SPREAD_NOBODY &&
        (!planner->spread.nodes[place].may_take || planner_is_busy(planner, place))) {
        return false; /* The replica is reserved for the replacement node. */
    }
    if (place == SPREAD_NOBODY) {
        place = choose_node(planner, repair, &others, false);
    }
    if (place == SPREAD_NOBODY || place == old) {
        return false;
    }
    spread_remove(&planner->spread, &repair->members, old);
    spread_add(&planner->spread, &repair->members, place);
    return true;
}

/* Replaces one member that may not keep its replica, choosing among the silent or the responsive
 * members according to `is_silent`. */
static bool swap_leaver(struct planner *planner, struct repair *repair, bool is_silent)
{
    for (size_t i = 0; i < repair->members.count; i++) {
        const size_t place = planner_place(planner, &repair->members, i);
        if (!planner->spread.nodes[place].may_keep && planner->is_silent[place] == is_silent &&
            replace_member(planner, repair, i)) {
            return true;
        }
    }
    return false;
}

static bool has_leaver(const struct planner *planner, const struct cluster_members *members)
{
    bool has = false;
    for (size_t i = 0; i < members->count; i++) {
        has = has || !planner->spread.nodes[planner_place(planner, members, i)].may_keep;
    }
    return has;
}

/* Plans one step of the shard's most urgent repair. Returns false if none is needed or possible. */
static bool next_step(struct planner *planner, struct repair *repair)
{
    if (repair->members.count > repair->wanted) {
        return remove_replicas(planner, repair);
    }
    if (add_replicas(planner, repair) || swap_leaver(planner, repair, true)) {
        return true;
    }
    /* The list of abandoned nodes is short, and the repairs above may need its room. */
    if (repair->shard->abandoned.count > 0 &&
        cluster_shard_is_leaderless(planner->map, repair->shard)) {
        return false;
    }
    if (has_leaver(planner, &repair->members)) {
        return swap_leaver(planner, repair, false);
    }
    if (!planner_may_place(planner, repair->shard) || planner->has_suspect ||
        repair->members.count < repair->wanted) {
        return false;
    }
    const size_t at = find_crowded_member(planner, repair);
    return at < repair->members.count && replace_member(planner, repair, at);
}

/* Whether a move is in progress, so that no new step is planned. A leaderless shard that only waits
 * for an abandoned replica to drain does not count: that may take long, and repairs must continue
 * meanwhile. */
static bool is_under_way(const struct planner *planner, const struct cluster_shard *shard)
{
    return !cluster_members_same(&shard->replicas, &shard->target) ||
           (shard->abandoned.count > 0 && !cluster_shard_is_leaderless(planner->map, shard));
}

/* Whether a move to `target` can finish. A leaderless move ends when a majority of its target has
 * the data, not counting members whose directory is known to be lost. Dead members that may not
 * stay will never get the data. */
static bool can_end(const struct planner *planner,
                    const struct cluster_shard *shard,
                    const struct cluster_members *target)
{
    size_t counted = 0;
    size_t given_up = 0;
    for (size_t i = 0; i < target->count; i++) {
        const size_t place = planner_place(planner, target, i);
        const struct cluster_node *node = &planner->map->nodes[place];
        if (!cluster_node_is_lost(node)) {
            counted++;
            given_up += planner->is_dead[place] && !planner->spread.nodes[place].may_keep &&
                        node->state != CLUSTER_NODE_DRAINING;
        }
    }
    return 2 * given_up < counted || !cluster_shard_is_leaderless(planner->map, shard);
}

/* Moves one unit of load from each node of `from` to each node of `to`. */
static void recount_loads(struct planner *planner,
                          const struct cluster_members *from,
                          const struct cluster_members *to)
{
    for (size_t i = 0; i < from->count; i++) {
        planner->spread.nodes[planner_place(planner, from, i)].load--;
    }
    for (size_t i = 0; i < to->count; i++) {
        planner->spread.nodes[planner_place(planner, to, i)].load++;
    }
}

/* Extends a step that would give one zone the majority, such as from four replicas in two zones to
 * three. Returns false if it has to wait, also if the zones would make it keep a silent replica at
 * the cost of fault tolerance, and it cannot replace that one too. */
static bool keep_zones_spanned(struct planner *planner, struct repair *repair)
{
    const struct cluster_members *members = &repair->members;
    while (planner_breaks_span(planner, repair->shard, members)) {
        const size_t at = choose_surplus_member(planner, repair->shard, members, false);
        if (!spread_is_over_limit(&planner->spread, members, planner_place(planner, members, at)) ||
            !replace_member(planner, repair, at)) {
            return false;
        }
    }
    while (planner->spread.zone_limit > 0 &&
           planner_weakens(planner, &repair->shard->replicas, members)) {
        if (!swap_leaver(planner, repair, true)) {
            return false;
        }
    }
    return true;
}

/* Plans the shard's next members, starting from its replicas. Returns false, leaving them
 * unchanged, if no step is needed or none could finish. */
static bool plan_step(struct planner *planner, struct repair *repair)
{
    const struct cluster_shard *shard = repair->shard;
    if ((planner_is_stalled(planner, shard) && !cluster_shard_is_leaderless(planner->map, shard)) ||
        !next_step(planner, repair)) {
        return false;
    }
    bool is_possible = keep_zones_spanned(planner, repair);
    while (is_possible && !can_end(planner, shard, &repair->members)) {
        is_possible = swap_leaver(planner, repair, true);
    }
    if (!is_possible) {
        recount_loads(planner, &repair->members, &shard->replicas);
        repair->members = shard->replicas;
    }
    return is_possible;
}

/* Plans a target without the dead leaving nodes, in one step. No live majority of the replicas is
 * required, because the group's majority may include an abandoned node that has become a voter. */
static bool drop_dead_leavers(struct planner *planner, struct repair *repair)
{
    recount_loads(planner, &repair->shard->target, &repair->members);
    if (repair->members.count > repair->wanted) {
        (void)remove_replicas(planner, repair);
    }
    bool is_possible = true;
    while (is_possible && planner_has_dead_leaver(planner, &repair->members)) {
        is_possible = swap_leaver(planner, repair, true);
    }
    is_possible = is_possible && keep_zones_spanned(planner, repair);
    if (!is_possible) {
        recount_loads(planner, &repair->members, &repair->shard->target);
    }
    return is_possible;
}

/* A node that a dialect's client has removed stays out of its leaderless shard when the rest of
 * that move is given up. Otherwise the planner would add the node again, and then replace it by one
 * that nobody has asked for. An operator's removal keeps the shard's size. Returns whether any node
 * was left out. */
static bool keep_removed_out(struct planner *planner, struct repair *repair)
{
    const struct cluster_shard *shard = repair->shard;
    if (planner_may_place(planner, shard) || !cluster_shard_is_leaderless(planner->map, shard)) {
        return false;
    }
    struct cluster_members staying = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (!cluster_map_node(planner->map, id)->is_removed_by_client ||
            cluster_members_have(&shard->target, id) ||
            planner_replacer(planner, id) != SPREAD_NOBODY) {
            staying.nodes[staying.count++] = id;
        }
    }
    if (staying.count == shard->replicas.count || !can_end(planner, shard, &staying)) {
        return false;
    }
    recount_loads(planner, &shard->replicas, &staying);
    repair->members = staying;
    return true;
}

static void repair_shard(struct planner *planner, size_t at)
{
    const struct cluster_shard *shard = &planner->map->shards[at];
    const bool is_lost =
        !cluster_members_same(&shard->replicas, &shard->target) &&
        (planner_target_is_lost(planner, shard) || !can_end(planner, shard, &shard->target));
    struct repair repair = {
        .shard = shard, .wanted = planner_replicas(planner, shard), .members = shard->replicas};
    planner->spread.zone_limit = planner_zone_limit(planner, shard, repair.wanted);
    if (is_lost) {
        /* Plan from the current replicas. */
        recount_loads(planner, &shard->target, &shard->replicas);
        if (!keep_removed_out(planner, &repair)) {
            (void)plan_step(planner, &repair);
        }
    } else if (planner_cannot_reach(planner, shard)) {
        if (!drop_dead_leavers(planner, &repair)) {
            return;
        }
    } else if (is_under_way(planner, shard) || !plan_step(planner, &repair)) {
        return;
    }
    const node_id led = shard->replicas.nodes[0];
    if (planner_must_go_back(planner, shard, &repair.members)) {
        recount_loads(planner, &repair.members, &shard->replicas);
    } else if (!cluster_members_have(&repair.members, led)) {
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

/* The planner's optional work: evens out the number of replicas, and then of preferred leaders, per
 * node. A node's "place" is its index in map->nodes, and its "share" is the load that it has in an
 * even distribution. */
#include "base/check.h"
#include "base/min_max.h"
#include "core/cluster/planner/affinity.h"
#include "core/cluster/planner/planner_private.h"
#include "core/cluster/processes.h"

/* --- Shares ----------------------------------------------------------------------------------- */

/* Counts the live, normal nodes of each zone. A zone is identified by the place of its first
 * node. */
static void count_zones(const struct planner *planner, size_t *out_nodes)
{
    memset(out_nodes, 0, CLUSTER_NODES_MAX * sizeof out_nodes[0]);
    for (size_t i = 0; i < planner->map->node_count; i++) {
        const struct spread_node *node = &planner->spread.nodes[i];
        out_nodes[node->zone] += node->may_take;
    }
}

/* Counts the processes of those nodes in each zone, which is the most replicas of one shard that
 * the zone can hold. */
static void count_processes(const struct planner *planner,
                            const size_t *zone_nodes,
                            size_t *out_processes)
{
    for (size_t zone = 0; zone < CLUSTER_NODES_MAX; zone++) {
        bool counts[CLUSTER_NODES_MAX] = {false};
        for (size_t i = 0; zone_nodes[zone] > 0 && i < planner->map->node_count; i++) {
            counts[i] = planner->spread.nodes[i].may_take && planner->spread.nodes[i].zone == zone;
        }
        out_processes[zone] =
            zone_nodes[zone] > 0 ? cluster_count_processes(planner->map, counts) : 0;
    }
}

/* Returns the smallest per-zone limit on replicas with which the zones together can hold `replicas`
 * replicas of a shard. */
static size_t zone_max_of(const size_t *zone_processes, size_t replicas)
{
    for (size_t limit = 1; limit < replicas; limit++) {
        size_t room = 0;
        for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
            room += min_u64(zone_processes[i], limit);
        }
        if (room >= replicas) {
            return limit;
        }
    }
    return replicas;
}

/* Sets out_shards[n] to the number of shards with n replicas. Returns the total number of replicas
 * that the live nodes must hold. */
static uint64_t count_demand(const struct planner *planner, uint64_t *out_shards)
{
    const struct cluster_map *map = planner->map;
    uint64_t demand = 0;
    memset(out_shards, 0, (CLUSTER_REPLICAS_MAX + 1) * sizeof out_shards[0]);
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const size_t shards = cluster_keyspace_shards(&map->keyspaces[i]);
        if (map->keyspaces[i].replication != CLUSTER_RF_GIVEN) {
            const size_t replicas = planner_replication(planner, &map->keyspaces[i]);
            out_shards[replicas] += shards;
            demand += replicas * shards;
        }
    }
    for (size_t i = 0; i < map->shard_count; i++) {
        if (!planner_may_place(planner, &map->shards[i])) {
            out_shards[map->shards[i].replicas.count]++;
            demand += map->shards[i].replicas.count;
        }
    }
    for (size_t i = 0; i < map->node_count; i++) {
        const struct spread_node *node = &planner->spread.nodes[i];
        /* A dead node keeps its replicas until it is given up. */
        if (node->may_keep && !node->may_take) {
            demand -= demand < node->load ? demand : node->load;
        }
    }
    return demand;
}

static void share_in_zone(struct planner *planner, size_t zone, uint64_t load, uint64_t nodes)
{
    for (size_t i = 0; i < planner->map->node_count; i++) {
        if (planner->spread.nodes[i].zone == zone) {
            planner->shares[i] = (struct planner_share){
                .least = (uint32_t)(load / nodes), .most = (uint32_t)((load + nodes - 1) / nodes)};
        }
    }
}

/* A zone that cannot hold its even share is capped at what it can hold, and the other zones share
 * the rest. Each round either caps at least one zone or is the last. */
void planner_share_out(struct planner *planner)
{
    size_t zone_nodes[CLUSTER_NODES_MAX];
    size_t zone_processes[CLUSTER_NODES_MAX];
    uint64_t shards[CLUSTER_REPLICAS_MAX + 1];
    count_zones(planner, zone_nodes);
    count_processes(planner, zone_nodes, zone_processes);
    uint64_t demand = count_demand(planner, shards);
    for (size_t i = 0; i <= CLUSTER_REPLICAS_MAX; i++) {
        planner->zone_max[i] = zone_max_of(zone_processes, i);
    }
    memset(planner->shares, 0, sizeof planner->shares);
    bool is_capped = true;
    while (is_capped) {
        uint64_t nodes = 0;
        for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
            nodes += zone_nodes[i];
        }
        const uint64_t even = demand;
        is_capped = false;
        for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
            uint64_t room = 0;
            for (size_t j = 1; j <= CLUSTER_REPLICAS_MAX; j++) {
                room += shards[j] * min_u64(zone_processes[i], planner->zone_max[j]);
            }
            if (zone_nodes[i] > 0 && room * nodes < even * zone_nodes[i]) {
                share_in_zone(planner, i, room, zone_nodes[i]);
                demand -= min_u64(demand, room);
                zone_nodes[i] = 0;
                is_capped = true;
            } else if (zone_nodes[i] > 0) {
                share_in_zone(planner, i, even, nodes);
            }
        }
    }
}

/* Prefers the zone with the fewest of the shard's replicas, then the least loaded node, then
 * round-robin order. */
size_t planner_choose(const struct planner *planner,
                      const struct cluster_members *members,
                      bool is_urgent)
{
    const size_t best = spread_choose(&planner->spread, members);
    if (best == SPREAD_NOBODY || !planner_is_busy(planner, best)) {
        return best;
    }
    struct spread idle = planner->spread;
    for (size_t i = 0; i < planner->map->node_count; i++) {
        idle.nodes[i].may_take = idle.nodes[i].may_take && !planner_is_busy(planner, i);
    }
    const size_t other = spread_choose(&idle, members);
    if (other == SPREAD_NOBODY || is_urgent) {
        return other;
    }
    const struct spread_node *node = &idle.nodes[other];
    const bool is_as_good =
        node->load < planner->shares[other].least || node->load == planner->spread.nodes[best].load;
    const bool is_as_far = spread_in_zone(&planner->spread, members, node->zone) ==
                           spread_in_zone(&planner->spread, members, idle.nodes[best].zone);
    return is_as_good && is_as_far ? other : SPREAD_NOBODY;
}

/* --- Loads ------------------------------------------------------------------------------------ */

/* Whether the move evens out two cells (nodes) of one process. A process with more cells than
 * others may be unable to reach their shares, because it holds each shard at most once. Its
 * replicas are still spread evenly over its cells. */
static bool evens_cells(const struct planner *planner, size_t from, size_t to)
{
    const struct spread_node *giver = &planner->spread.nodes[from];
    const struct spread_node *taker = &planner->spread.nodes[to];
    return giver->process == taker->process && giver->zone == taker->zone &&
           giver->load > taker->load + 1;
}

static bool has_too_many(const struct planner *planner, size_t place)
{
    bool has = planner->spread.nodes[place].load > planner->shares[place].least;
    for (size_t i = 0; i < planner->map->node_count && !has; i++) {
        has = evens_cells(planner, place, i);
    }
    return has;
}

/* Whether the move is necessary: from a node above its share to a node below its share. A move
 * between nodes that are equally near their shares is not. */
static bool brings_nearer(const struct planner *planner, size_t from, size_t to)
{
    const uint32_t has = planner->spread.nodes[from].load;
    const uint32_t gets = planner->spread.nodes[to].load;
    return (has > planner->shares[from].most && gets < planner->shares[to].most) ||
           (has > planner->shares[from].least && gets < planner->shares[to].least) ||
           evens_cells(planner, from, to);
}

/* A candidate move of one replica, with the criteria that is_better_move compares. */
struct move {
    const struct cluster_shard *shard; /* NULL = none found. */
    struct affinity_replica replica;
    size_t to;
    bool is_lacking; /* `to` is below its share, so it will not have to pass a replica on. */
    int32_t gain;
    int32_t excess;
    uint32_t load; /* The load of `to`. */
    bool leads;    /* The source is the shard's preferred leader, which is a drawback. */
};

static bool is_better_move(const struct move *a, const struct move *b)
{
    if (b->shard == NULL) {
        return true;
    }
    if (a->is_lacking != b->is_lacking) {
        return a->is_lacking;
    }
    /* Compared before the gain, or a keyspace could stay on the nodes that it began with. */
    if ((a->excess > 0) != (b->excess > 0)) {
        return a->excess > 0;
    }
    if (a->gain != b->gain) {
        return a->gain > b->gain;
    }
    if (a->excess != b->excess) {
        return a->excess > b->excess;
    }
    return a->load != b->load ? a->load < b->load : b->leads && !a->leads;
}

static struct cluster_members members_without(const struct cluster_members *members, node_id node)
{
    struct cluster_members others = {0};
    for (size_t i = 0; i < members->count; i++) {
        if (members->nodes[i] != node) {
            others.nodes[others.count++] = members->nodes[i];
        }
    }
    return others;
}

/* Replaces `best` if a node that may take the shard's replica from `from` makes a better move. */
static void try_receivers(const struct planner *planner,
                          const struct affinity *affinity,
                          const struct cluster_shard *shard,
                          size_t from,
                          struct move *best)
{
    const node_id donor = planner->map->nodes[from].id;
    const struct cluster_members others = members_without(&shard->replicas, donor);
    const size_t zone_max = planner->zone_max[shard->replicas.count];
    struct move move = {.shard = shard,
                        .replica = affinity_replica_of(&planner->spread, shard, from),
                        .leads = shard->replicas.nodes[0] == donor};
    for (size_t i = 0; i < planner->map->node_count; i++) {
        const struct spread_node *node = &planner->spread.nodes[i];
        if (!node->may_take || !brings_nearer(planner, from, i) || planner_is_busy(planner, i)) {
            continue;
        }
        move.to = i;
        move.is_lacking = node->load < planner->shares[i].least;
        move.gain = affinity_gain(affinity, &move.replica, i);
        move.excess = affinity_excess(affinity, &move.replica, i);
        move.load = node->load;
        if (is_better_move(&move, best) && planner_may_join(planner, &others, i) &&
            spread_in_zone(&planner->spread, &others, node->zone) < zone_max) {
            *best = move;
        }
    }
}

static struct move find_move(struct planner *planner, const struct affinity *affinity, size_t from)
{
    const struct cluster_map *map = planner->map;
    struct move best = {0};
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (planner->is_settled[i] && cluster_members_have(&shard->replicas, map->nodes[from].id) &&
            planner_may_place(planner, shard) && !planner_is_ranked(planner, shard) &&
            !planner_is_stalled(planner, shard)) {
            planner->spread.zone_limit = planner_zone_limit(planner, shard, shard->replicas.count);
            try_receivers(planner, affinity, shard, from, &best);
        }
    }
    return best;
}

/* Returns the most loaded node that is above its share, is not busy and has not been tried in vain,
 * or SPREAD_NOBODY. */
static size_t find_fullest_node(const struct planner *planner, const bool *is_tried)
{
    size_t best = SPREAD_NOBODY;
    for (size_t i = 0; i < planner->map->node_count; i++) {
        const struct spread_node *node = &planner->spread.nodes[i];
        if (node->may_take && !is_tried[i] && !planner_is_busy(planner, i) &&
            (best == SPREAD_NOBODY || node->load > planner->spread.nodes[best].load) &&
            has_too_many(planner, i)) {
            best = i;
        }
    }
    return best;
}

void planner_balance(struct planner *planner)
{
    bool is_tried[CLUSTER_NODES_MAX] = {false};
    size_t from = find_fullest_node(planner, is_tried);
    if (from == SPREAD_NOBODY) {
        return;
    }
    struct affinity affinity;
    affinity_init(&affinity, &planner->spread);
    while (from != SPREAD_NOBODY && !planner_is_full(planner)) {
        const struct move move = find_move(planner, &affinity, from);
        is_tried[from] = move.shard == NULL;
        if (move.shard != NULL) {
            struct cluster_members members = move.shard->replicas;
            affinity_move(&affinity, &move.replica, move.to);
            spread_remove(&planner->spread, &members, from);
            spread_add(&planner->spread, &members, move.to);
            if (move.leads) {
                spread_lead(&planner->spread, &members);
            }
            planner_propose(planner, move.shard, &members);
        }
        from = find_fullest_node(planner, is_tried);
    }
}

/* --- Leaders ---------------------------------------------------------------------------------- */

/* State for evening out preferred leaders: the planned leader of each shard, and a breadth-first
 * search for a chain of shards that can each pass their leadership to another replica. */
struct leads {
    uint8_t of_shard[CLUSTER_SHARDS_MAX]; /* The leader's place, by shard index in the map. */
    uint32_t count[CLUSTER_NODES_MAX];
    size_t distance[CLUSTER_NODES_MAX]; /* SPREAD_NOBODY = not reached. */
    size_t by_shard[CLUSTER_NODES_MAX]; /* The shard through which the search reached the node. */
    bool is_tried[CLUSTER_NODES_MAX];
};

_Static_assert(CLUSTER_NODES_MAX <= 256, "places of nodes have 8 bits");

static bool all_is_settled(const struct planner *planner)
{
    for (size_t i = 0; i < planner->map->shard_count; i++) {
        if (!planner->is_settled[i]) {
            return false;
        }
    }
    return planner->plan->target_count == 0;
}

static void begin_leads(const struct planner *planner, struct leads *leads)
{
    memset(leads, 0, sizeof *leads);
    for (size_t i = 0; i < planner->map->shard_count; i++) {
        const size_t place =
            spread_place(&planner->spread, planner->map->shards[i].replicas.nodes[0]);
        leads->of_shard[i] = (uint8_t)place;
        leads->count[place]++;
    }
}

/* Expands the search by one step from the nodes at `distance`. Returns a node that leads at least
 * two shards fewer than `first`, or SPREAD_NOBODY. */
static size_t expand_search(const struct planner *planner,
                            struct leads *leads,
                            size_t distance,
                            size_t first)
{
    for (size_t i = 0; i < planner->map->shard_count; i++) {
        const struct cluster_members *members = &planner->map->shards[i].replicas;
        if (leads->distance[leads->of_shard[i]] != distance ||
            !planner_may_place(planner, &planner->map->shards[i])) {
            continue;
        }
        for (size_t j = 0; j < members->count; j++) {
            const size_t place = spread_place(&planner->spread, members->nodes[j]);
            if (leads->distance[place] != SPREAD_NOBODY || !planner->spread.nodes[place].may_take) {
                continue;
            }
            leads->distance[place] = distance + 1;
            leads->by_shard[place] = i;
            if (leads->count[place] + 2 <= leads->count[first]) {
                return place;
            }
        }
    }
    return SPREAD_NOBODY;
}

/* Searches breadth-first from node `first`, along shards that could change their leader, for the
 * nearest node that should lead more shards. */
static size_t find_leader_path(const struct planner *planner, struct leads *leads, size_t first)
{
    for (size_t i = 0; i < CLUSTER_NODES_MAX; i++) {
        leads->distance[i] = SPREAD_NOBODY;
    }
    leads->distance[first] = 0;
    for (size_t distance = 0; distance < planner->map->node_count; distance++) {
        const size_t found = expand_search(planner, leads, distance, first);
        if (found != SPREAD_NOBODY) {
            return found;
        }
    }
    return SPREAD_NOBODY;
}

/* Returns the untried node that leads the most shards, or SPREAD_NOBODY if the counts differ by at
 * most one. */
static size_t leads_most(const struct planner *planner, const struct leads *leads)
{
    size_t best = SPREAD_NOBODY;
    uint32_t least = UINT32_MAX;
    for (size_t i = 0; i < planner->map->node_count; i++) {
        if (planner->spread.nodes[i].may_take && leads->count[i] < least) {
            least = leads->count[i];
        }
        if (!leads->is_tried[i] &&
            (best == SPREAD_NOBODY || leads->count[i] > leads->count[best])) {
            best = i;
        }
    }
    return best != SPREAD_NOBODY && leads->count[best] > least && leads->count[best] - least >= 2
               ? best
               : SPREAD_NOBODY;
}

/* Each shard on the path passes its leadership to the next node, so only the counts of `first` and
 * `last` change. */
static void pass_on(struct leads *leads, size_t first, size_t last)
{
    leads->count[first]--;
    leads->count[last]++;
    for (size_t at = last; at != first;) {
        const size_t shard = leads->by_shard[at];
        const size_t before = leads->of_shard[shard];
        leads->of_shard[shard] = (uint8_t)at;
        at = before;
    }
}

/* Returns the members rotated so that `leader` is first. */
static struct cluster_members led_by(const struct cluster_members *members, node_id leader)
{
    struct cluster_members turned = {.count = members->count};
    size_t first = 0;
    while (members->nodes[first] != leader) {
        first++;
        Q_CHECK(first < members->count);
    }
    for (size_t i = 0; i < members->count; i++) {
        turned.nodes[i] = members->nodes[(first + i) % members->count];
    }
    return turned;
}

void planner_turn_leads(struct planner *planner)
{
    if (!all_is_settled(planner)) {
        return; /* Moves change the leaders too, so wait for them. */
    }
    struct leads leads;
    begin_leads(planner, &leads);
    size_t turned = 0;
    size_t first = leads_most(planner, &leads);
    while (first != SPREAD_NOBODY && turned < PLANNER_TARGETS_MAX) {
        const size_t last = find_leader_path(planner, &leads, first);
        if (last == SPREAD_NOBODY) {
            leads.is_tried[first] = true;
        } else {
            pass_on(&leads, first, last);
            turned++;
        }
        first = leads_most(planner, &leads);
    }
    for (size_t i = 0; i < planner->map->shard_count && !planner_is_full(planner); i++) {
        const struct cluster_shard *shard = &planner->map->shards[i];
        const node_id leader = planner->map->nodes[leads.of_shard[i]].id;
        if (shard->replicas.nodes[0] != leader) {
            const struct cluster_members next = led_by(&shard->replicas, leader);
            planner_propose(planner, shard, &next);
        }
    }
}

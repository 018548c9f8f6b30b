/* Placement by rank, for clusters in which replicas leave a node whenever it stops.
 *
 * Each shard ranks the nodes by rendezvous hashing, and is placed on the highest-ranked live nodes.
 * So a failure moves only the replicas of the failed node, and exactly those move back when it
 * returns. Balancing by load has no such memory, but is more even.
 */
#include "core/cluster/placement.h"
#include "core/cluster/planner/planner_private.h"

/* Chosen by search: with 16 shards, any number of replicas and up to 7 nodes, each node holds some
 * shard, and is less than two shards from its share. */
#define SHARD_HASH_BASE UINT64_C(13483984)

/* Shards 16 to 27 add these offsets to the base, instead of their index. They were chosen by search
 * to even out the first 16 shards: with 28 shards of one replica, each of up to 7 nodes is at most
 * one shard from its share. */
#define BALANCING_FIRST 16
#define BALANCING_COUNT 12
static const uint16_t BALANCING_OFFSETS[BALANCING_COUNT] = {21,  139, 144, 355, 527, 572,
                                                            589, 633, 724, 907, 984, 1284};

static int compare_addresses(const struct cluster_node *a, const struct cluster_node *b)
{
    return cluster_address_compare(&a->peer, &b->peer);
}

/* A node's label is the position of its address in sorted order, so that a replacement at the same
 * address inherits the ranks. */
void planner_label_nodes(struct planner *planner)
{
    const struct cluster_map *map = planner->map;
    bool is_first[CLUSTER_NODES_MAX]; /* The first node in the map with its address. */
    planner->has_ranks = planner->view->ranks_ring_shards;
    for (size_t i = 0; i < map->node_count && planner->has_ranks; i++) {
        planner->has_ranks = planner->spread.nodes[i].zone == 0 && map->nodes[i].first_cell == 0;
        is_first[i] = true;
        for (size_t k = 0; k < i; k++) {
            is_first[i] = is_first[i] && compare_addresses(&map->nodes[k], &map->nodes[i]) != 0;
        }
    }
    for (size_t i = 0; i < map->node_count && planner->has_ranks; i++) {
        planner->labels[i] = 0;
        for (size_t k = 0; k < map->node_count; k++) {
            if (is_first[k] && compare_addresses(&map->nodes[k], &map->nodes[i]) < 0) {
                planner->labels[i]++;
            }
        }
    }
}

bool planner_is_ranked(const struct planner *planner, const struct cluster_shard *shard)
{
    return planner->has_ranks && planner_may_place(planner, shard) &&
           cluster_shard_is_leaderless(planner->map, shard) &&
           cluster_map_keyspace(planner->map, shard->keyspace)->placement == CLUSTER_PLACEMENT_RING;
}

/* Whether the shard uses BALANCING_OFFSETS. */
static bool is_balancing(const struct cluster_map *map, const struct cluster_shard *shard)
{
    const size_t count = BALANCING_FIRST + BALANCING_COUNT;
    return shard->index >= BALANCING_FIRST && shard->index < count &&
           cluster_map_keyspace(map, shard->keyspace)->shard_count == count;
}

uint32_t planner_rank(const struct planner *planner,
                      const struct cluster_shard *shard,
                      size_t place)
{
    const uint16_t offset = is_balancing(planner->map, shard)
                                ? BALANCING_OFFSETS[shard->index - BALANCING_FIRST]
                                : shard->index;
    return (uint32_t)(placement_score(SHARD_HASH_BASE + offset, planner->labels[place]) >> 32);
}

size_t planner_choose_ranked(const struct planner *planner,
                             const struct cluster_shard *shard,
                             const struct cluster_members *members)
{
    size_t best = SPREAD_NOBODY;
    for (size_t i = 0; i < planner->map->node_count; i++) {
        if (planner->spread.nodes[i].may_take &&
            !cluster_members_have(members, planner->map->nodes[i].id) &&
            (best == SPREAD_NOBODY ||
             planner_rank(planner, shard, i) > planner_rank(planner, shard, best))) {
            best = i;
        }
    }
    return best == SPREAD_NOBODY || planner_is_busy(planner, best) ? SPREAD_NOBODY : best;
}

static void return_replica(struct planner *planner, const struct cluster_shard *shard)
{
    struct cluster_members members = shard->replicas;
    size_t from = planner_place(planner, &members, 0);
    for (size_t i = 0; i < members.count; i++) {
        const size_t place = planner_place(planner, &members, i);
        if (!planner->spread.nodes[place].may_take) {
            return; /* planner_repair must handle this replica first. */
        }
        from =
            planner_rank(planner, shard, place) < planner_rank(planner, shard, from) ? place : from;
    }
    const size_t to = planner_choose_ranked(planner, shard, &members);
    if (to != SPREAD_NOBODY && !planner_is_busy(planner, from) &&
        planner_rank(planner, shard, to) > planner_rank(planner, shard, from)) {
        spread_remove(&planner->spread, &members, from);
        spread_add(&planner->spread, &members, to);
        planner_propose(planner, shard, &members);
    }
}

void planner_follow_ranks(struct planner *planner)
{
    for (size_t i = 0; i < planner->map->shard_count && !planner_is_full(planner); i++) {
        if (planner->is_settled[i] && planner_is_ranked(planner, &planner->map->shards[i])) {
            return_replica(planner, &planner->map->shards[i]);
        }
    }
}

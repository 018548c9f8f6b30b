#include "sim/dialect/evictions.h"

#include "sim/dialect/hosts.h"

/* The hosts of each leaderless shard. `unseated` are the members without a shard. */
struct layout {
    uint32_t shards[TESTBED_HOSTS];
    uint32_t shard_count;
    uint32_t unseated;
};

/* Returns false if a move or reshard is under way, which any silent node can block. */
static bool read_layout(const struct cluster_map *map, struct layout *out_layout)
{
    *out_layout = (struct layout){.unseated = hosts_in_map(map)};
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (!cluster_shard_is_leaderless(map, shard)) {
            continue;
        }
        if (cluster_shard_is_moving(shard) ||
            cluster_map_keyspace(map, shard->keyspace)->next_count != 0) {
            return false;
        }
        out_layout->shards[shard->index] = hosts_of_members(map, &shard->replicas);
        out_layout->unseated &= ~out_layout->shards[shard->index];
        out_layout->shard_count++;
    }
    return true;
}

/* Whether the `silent` hosts prevent shard `index` from doing its part in the command. */
static bool is_blocked(const struct layout *layout,
                       const struct admin_call *call,
                       uint32_t index,
                       uint32_t silent)
{
    const uint32_t live = hosts_count(layout->shards[index] & ~silent);
    const bool can_grow = 2 * live >= hosts_count(layout->shards[index]);
    if (call->grows_shard != 0) {
        return call->grows_shard == index + 1 && !can_grow;
    }
    if (call->shard_count != layout->shard_count) {
        return true;
    }
    bool may_grow = (layout->unseated & ~silent) != 0;
    bool may_shrink = false;
    for (uint32_t i = 0; i < layout->shard_count; i++) {
        const uint32_t other = hosts_count(layout->shards[i] & ~silent);
        may_grow |= other > live + 1;
        may_shrink |= live > other + 1;
    }
    return may_shrink || (may_grow && !can_grow);
}

void evictions_note_command(struct testbed *bed, node_id via, const struct admin_call *call)
{
    if (call->shard_count == 0 && call->grows_shard == 0) {
        return;
    }
    struct layout layout;
    const bool is_at_rest = read_layout(hosts_map(bed, via), &layout) && !bed->round.has_unanswered;
    bed->round.evictors |= host_bit(via);
    for (uint32_t silent = 0; silent < TESTBED_HOST_SETS; silent++) {
        bed->round.blockers[silent] |= is_at_rest ? 0 : silent;
        for (uint32_t i = 0; is_at_rest && i < layout.shard_count; i++) {
            bed->round.blockers[silent] |=
                is_blocked(&layout, call, i, silent) ? layout.shards[i] & silent : 0;
        }
    }
}

static uint32_t find_evictable(const struct testbed_round *round)
{
    /* To a node that has a fault itself, any other can seem silent. */
    const uint32_t suspects = (round->evictors & round->faulty) != 0 ? UINT32_MAX : round->faulty;
    if (round->evictors != 0 && round->wiped != 0) {
        return suspects; /* Silent hosts can block the move that replaces a wiped node. */
    }
    uint32_t hosts = 0;
    for (uint32_t silent = 0; silent < TESTBED_HOST_SETS; silent++) {
        hosts |= (silent & ~suspects) == 0 ? round->blockers[silent] : 0;
    }
    return hosts;
}

uint32_t evictions_withdrawable(const struct testbed *bed)
{
    return bed->driver->withdraws_additions ? bed->round.added & bed->round.impaired : 0;
}

void evictions_check(struct testbed *bed, const struct cluster_map *map)
{
    const uint32_t named = bed->round.removed | evictions_withdrawable(bed);
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id place = hosts_place_of(&map->nodes[i]);
        const bool is_replaced =
            cluster_map_node_by_peer(map, cluster_address_bytes(&map->nodes[i].peer)) !=
            &map->nodes[i];
        if (!is_replaced && map->nodes[i].state == CLUSTER_NODE_REMOVING &&
            ((named | bed->round.wiped | find_evictable(&bed->round)) & host_bit(place)) == 0) {
            violation_report(
                &bed->violation, "eviction",
                "host %u is removed, although no client named it and it blocks no command", place);
        }
    }
}

/* node/raft/eviction/shard_policy: every shard gets the policy of the newest map. */
#include "cache_world.h"

static struct cache cache;
static node_id stale; /* This node is kept from learning newer maps. */

static bool all_shards_have(enum eviction_policy policy)
{
    const struct cluster_map *map = root_map(&cache.world);
    bool is_right = true;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct replica *replica = cache_replica(&cache, map->shards[i].group);
        is_right &= machine_eviction_policy(&replica->machine) ==
                    (map->shards[i].keyspace == cache.id ? policy : EVICTION_NONE);
    }
    return is_right;
}

static uint64_t count_entries(void)
{
    const struct cluster_map *map = root_map(&cache.world);
    uint64_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        count += cache_replica(&cache, map->shards[i].group)->raft.log.last_index;
    }
    return count;
}

TEST(idle_shards_follow_each_change_of_the_policy_with_one_entry)
{
    cache_open(&cache, 3, (struct cluster_keyspace){.shard_count = 4, .quota = 100 * KIB});
    const enum eviction_policy policies[] = {EVICTION_ALLKEYS_LRU, EVICTION_VOLATILE_TTL,
                                             EVICTION_NONE};
    for (size_t i = 0; i < sizeof policies / sizeof policies[0]; i++) {
        root_run_for(&cache.world, 5000);
        const uint64_t before = count_entries();
        cache_alter(&cache, policies[i], 100 * KIB);
        root_run_for(&cache.world, 2000);
        EXPECT(all_shards_have(policies[i]) && count_entries() == before + 4);
    }
    world_close(&cache.world);
}

TEST(reads_of_a_full_keyspace_add_no_entry)
{
    cache_open(&cache, 3,
               (struct cluster_keyspace){
                   .shard_count = 2, .eviction = EVICTION_ALLKEYS_LRU, .quota = 50 * KIB});
    (void)cache_write(&cache, (struct load){100 * KIB, 1000, .writer_count = 6});
    EXPECT(cache_settles_at(&cache, 50 * KIB));
    const uint64_t before = count_entries();
    EXPECT(cache_count(&cache, "key", 0, cache.key_count) > 0 && count_entries() == before);
    world_close(&cache.world);
}

TEST(nothing_is_evicted_after_the_policy_is_removed)
{
    cache_open(&cache, 3,
               (struct cluster_keyspace){
                   .shard_count = 4, .eviction = EVICTION_ALLKEYS_RANDOM, .quota = 50 * KIB});
    (void)cache_write(&cache, (struct load){100 * KIB, 1000, .writer_count = 6});
    cache_alter(&cache, EVICTION_NONE, 50 * KIB);
    root_run_for(&cache.world, 1000);
    const uint64_t first = cache.key_count;
    const uint64_t evicted = cache_stats(&cache, 1).evicted_keys;
    (void)cache_write(&cache, (struct load){100 * KIB, 1000, .writer_count = 6});
    EXPECT(cache_count(&cache, "key", first, cache.key_count) == cache.key_count - first);
    EXPECT(evicted > 0 && cache_stats(&cache, 1).evicted_keys == evicted);
    EXPECT(cache_stats(&cache, 1).live_bytes == 0);
    world_close(&cache.world);
}

static enum world_verdict withhold_maps(struct world *world, const struct world_message *message)
{
    (void)world;
    return message->to == stale && world_message_type(message) == PEER_MAP ? WORLD_DROP
                                                                           : WORLD_PASS;
}

/* Finds a shard with a follower on a node that has no replica of group 0. */
static const struct cluster_shard *choose_stale_follower(void)
{
    const struct cluster_map *map = root_map(&cache.world);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        for (size_t k = 0; shard->keyspace == cache.id && k < shard->replicas.count; k++) {
            stale = shard->replicas.nodes[k];
            const struct groups *groups = cache.world.places[stale].node->groups;
            if (groups_replica(groups, CLUSTER_GROUP_ROOT) == NULL &&
                groups_replica(groups, shard->group)->raft.role != RAFT_LEADER) {
                return shard;
            }
        }
    }
    return NULL;
}

TEST(a_new_leader_with_an_old_map_does_not_bring_a_removed_policy_back)
{
    cache_open(&cache, 4,
               (struct cluster_keyspace){
                   .shard_count = 4, .eviction = EVICTION_ALLKEYS_RANDOM, .quota = 50 * KIB});
    const struct cluster_shard *shard = choose_stale_follower();
    REQUIRE(shard != NULL);
    const group_id group = shard->group;
    cache.world.judge = withhold_maps;
    cache_alter(&cache, EVICTION_NONE, 50 * KIB);
    root_run_for(&cache.world, 1000);
    struct node *node = cache.world.places[stale].node;
    const struct replica *replica = groups_replica(node->groups, group);
    REQUIRE(cluster_map_keyspace(node->ctx->view.map, cache.id)->eviction != EVICTION_NONE);
    struct groups *leading = cache.world.places[replica->raft.leader].node->groups;
    replica_wake(groups_replica(leading, group));
    node_transfer(leading, group, stale);
    bool has_led = false;
    for (int i = 0; i < 2000; i++) {
        cache_step(&cache);
        has_led |= replica->raft.role == RAFT_LEADER;
        REQUIRE(machine_eviction_policy(&replica->machine) == EVICTION_NONE);
    }
    EXPECT(has_led);
    cache.world.judge = NULL;
    root_run_for(&cache.world, 3000);
    EXPECT(all_shards_have(EVICTION_NONE));
    world_close(&cache.world);
}

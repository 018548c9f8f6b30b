/* node/raft/eviction/usage: the second copies of a reshard do not count as live bytes. */
#include "cache_world.h"

#define QUOTA (400 * KIB)
#define NODES 3

static struct cache cache;

/* Returns the live bytes, which are just below the quota. */
static uint64_t open_full_cache(uint16_t shard_count)
{
    cache_open(&cache, NODES,
               (struct cluster_keyspace){
                   .shard_count = shard_count, .eviction = EVICTION_ALLKEYS_LRU, .quota = QUOTA});
    (void)cache_write(&cache, (struct load){380 * KIB, 1000, .writer_count = 12});
    root_run_for(&cache.world, 1200);
    return cache_live_bytes(&cache);
}

static void restart_all(void)
{
    for (node_id id = 1; id <= NODES; id++) {
        /* So no node counts the copies again while it replays its log. */
        struct engine *engine = cache.world.places[id].engine;
        REQUIRE(engine->ops->flush(engine, true) == Q_OK);
        world_crash(&cache.world, id, SIZE_MAX);
    }
    for (node_id id = 1; id <= NODES; id++) {
        root_start(&cache.world, id);
    }
}

/* Restarts all nodes, up to three times, at moments when many keys are stored twice. Returns
 * whether no node ever counted more than `bytes`, and all end with that count. */
static bool keeps_count_through_reshard(uint16_t count, uint64_t bytes)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = cache_keyspace(&cache)->changed,
                                      .keyspace = *cache_keyspace(&cache)};
    command.keyspace.shard_count = count;
    REQUIRE(root_change(&cache.world, root_leader(&cache.world), &command) == Q_OK);
    size_t restart_count = 0;
    uint64_t restart_at_ms = 0;
    uint64_t most = 0;
    for (int i = 0; i < 60000 && cache_keyspace(&cache)->shard_count != count; i++) {
        cache_step(&cache);
        for (node_id id = 1; id <= NODES; id++) {
            most = max_u64(most, cache_stats(&cache, id).live_bytes);
        }
        if (restart_count < 3 && cache.world.now_ms >= restart_at_ms &&
            cache_live_bytes(&cache) > QUOTA + QUOTA / 20) {
            restart_all();
            restart_count++;
            restart_at_ms = cache.world.now_ms + 300;
        }
    }
    REQUIRE(cache_keyspace(&cache)->shard_count == count);
    root_run_for(&cache.world, 1200);
    REQUIRE(restart_count > 0);
    bool is_right = most == bytes && cache_live_bytes(&cache) == bytes;
    for (node_id id = 1; id <= NODES; id++) {
        is_right &= cache_stats(&cache, id).live_bytes == bytes;
    }
    return is_right;
}

TEST(restarts_of_all_nodes_during_reshards_evict_nothing)
{
    const uint64_t bytes = open_full_cache(5);
    EXPECT(keeps_count_through_reshard(1, bytes));
    EXPECT(keeps_count_through_reshard(4, bytes));
    EXPECT(keeps_count_through_reshard(3, bytes));
    world_close(&cache.world);
}

static size_t count_shards_that_count_moves(void)
{
    const struct cluster_map *map = root_map(&cache.world);
    size_t count = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        count += cache_replica(&cache, map->shards[i].group)->machine.meta.layout.counts_moves;
    }
    return count;
}

TEST(the_shards_of_a_cache_count_moved_bytes_also_after_a_reshard_and_a_flush)
{
    const uint64_t bytes = open_full_cache(5);
    EXPECT(count_shards_that_count_moves() == 5);
    EXPECT(keeps_count_through_reshard(1, bytes));
    EXPECT(cache_says(&cache, 1, "FLUSHDB", "OK") && count_shards_that_count_moves() == 1);
    world_close(&cache.world);
}

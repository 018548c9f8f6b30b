/* node/raft/eviction/victims: the memory of the records of accesses follows leaders and policies.
 */
#include "cache_world.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/eviction/victims.h"

static struct cache cache;

static uint64_t memory_at(node_id id)
{
    return victims_memory(cache.world.places[id].node->groups);
}

static node_id node_with_most_memory(void)
{
    node_id most = 1;
    for (node_id id = 2; id <= 3; id++) {
        most = memory_at(id) > memory_at(most) ? id : most;
    }
    return most;
}

TEST(only_the_leader_spends_memory_and_it_is_freed_with_the_policy)
{
    cache_open(&cache, 3,
               (struct cluster_keyspace){
                   .shard_count = 1, .eviction = EVICTION_ALLKEYS_LRU, .quota = 100 * KIB});
    (void)cache_write(&cache, (struct load){150 * KIB, 50, .writer_count = 48});
    EXPECT(cache_settles_at(&cache, 100 * KIB));
    const node_id leader = node_with_most_memory();
    EXPECT(memory_at(leader) > 30 * KIB && memory_at(leader) < 150 * KIB);
    EXPECT(memory_of_histories(cache.world.places[leader].node->groups) >= memory_at(leader));
    EXPECT(memory_at(leader % 3 + 1) < KIB);
    cache_alter(&cache, EVICTION_NONE, 0);
    root_run_for(&cache.world, 3000);
    EXPECT(memory_at(node_with_most_memory()) == 0);
    world_close(&cache.world);
}

TEST(a_report_of_reads_that_is_cut_or_names_another_group_changes_nothing)
{
    cache_open(&cache, 3,
               (struct cluster_keyspace){
                   .shard_count = 1, .eviction = EVICTION_ALLKEYS_LRU, .quota = 100 * KIB});
    const uint8_t report[] = {0xff, 0xff, 0, 0, 1, 2, 3, 4, 5};
    const node_id leader = node_with_most_memory();
    const uint64_t before = memory_at(leader);
    for (size_t size = 0; size <= sizeof report; size++) {
        struct reader r = reader_of(bytes_of(report, size));
        victims_receive(cache.world.places[leader].node->groups, &r);
    }
    root_run_for(&cache.world, 1500);
    EXPECT(memory_at(leader) == before && cache_says(&cache, leader, "SET k v", "OK"));
    world_close(&cache.world);
}

/* The leader's memory for a full cache of small keys. */
static uint64_t memory_under(uint64_t maxmemory)
{
    cache_open(&cache, 3,
               (struct cluster_keyspace){
                   .shard_count = 1, .eviction = EVICTION_ALLKEYS_LRU, .quota = 400 * KIB});
    for (node_id id = 1; id <= 3; id++) {
        cache.world.places[id].node->ctx->maxmemory = maxmemory;
    }
    (void)cache_write(&cache, (struct load){450 * KIB, 50, .writer_count = 48});
    REQUIRE(cache_settles_at(&cache, 400 * KIB));
    const uint64_t memory = memory_at(node_with_most_memory());
    world_close(&cache.world);
    return memory;
}

TEST(maxmemory_limits_the_records_of_accesses_and_the_quota_still_holds)
{
    EXPECT(memory_under(256 * KIB) < memory_under(0) * 3 / 4);
}

/* node/groups/disk_space: how long writes at a quota wait. */
#include "harness/fake_disk.h"
#include "unit/node/raft/eviction/cache_world.h"

#define MIB (1024 * KIB)

static struct cache cache;
static uint64_t stored;
static uint64_t garbage;

static uint64_t size_of(void *context, struct bytes from, struct bytes to)
{
    (void)context, (void)from, (void)to;
    return stored;
}

static uint64_t garbage_of(void *context, struct bytes from, struct bytes to)
{
    (void)context, (void)from, (void)to;
    return garbage;
}

TEST(a_write_at_a_quota_waits_only_for_compactions_of_its_own_keyspace)
{
    struct fake_disk disk = {.usage = {.free = 1000, .compacting = 1, .is_reclaiming = true}};
    struct disk_probe probe = fake_disk_probe(&disk);
    probe.size_of = size_of;
    probe.garbage_of = garbage_of;
    probe.patience_ms = 1000;
    cache_open(&cache, 3, (struct cluster_keyspace){.shard_count = 1, .quota = 8 * MIB});
    for (node_id id = 1; id <= 3; id++) {
        node_watch_disk(cache.world.places[id].node->groups, &probe);
    }
    const uint64_t timeout_ms = node_request_timeout_ms(cache.world.places[1].node->ctx);
    for (int is_own = 0; is_own <= 1; is_own++) {
        stored = 9 * MIB;
        garbage = is_own ? 2 * MIB : 0;
        root_run_for(&cache.world, 3000);
        struct answer answer = {0};
        cache_ask(&cache, 1, &answer, "SET k v");
        root_run_for(&cache.world, timeout_ms / 2);
        EXPECT(answer.count == (is_own ? 0 : 1));
        stored = 7 * MIB;
        answer_wait(&cache.world, &answer);
        EXPECT(answer_starts(&answer, is_own ? "OK" : "NOSPACE keyspace"));
        answer_deinit(&answer);
    }
    world_close(&cache.world);
}

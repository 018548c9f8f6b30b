/* node/raft/eviction/write_gate: writers that outrun eviction wait, and get OOM only if nothing may
 * be evicted. */
#include "cache_world.h"

#define OOM "OOM command not allowed when used memory > 'maxmemory'."

static struct cache cache;

static void open_cache(uint16_t shards, enum eviction_policy policy, uint64_t quota)
{
    cache_open(
        &cache, 3,
        (struct cluster_keyspace){.shard_count = shards, .eviction = policy, .quota = quota});
}

TEST(writers_with_more_than_the_quota_in_flight_are_slowed)
{
    open_cache(6, EVICTION_ALLKEYS_LRU, 100 * KIB);
    EXPECT(cache_write(&cache, (struct load){1000 * KIB, 2500, .writer_count = 48}) < 200);
    EXPECT(cache.peak <= 110 * KIB);
    root_run_for(&cache.world, 200);
    EXPECT(cache_stats(&cache, 1).write_waits > 0 && cache_stats(&cache, 1).refused_writes == 0);
    world_close(&cache.world);
}

TEST(slowed_writes_of_a_connection_keep_their_order_at_every_node)
{
    open_cache(1, EVICTION_VOLATILE_RANDOM, 20 * KIB);
    static struct answer answers[200];
    const struct load load = {.value_size = 900, .ttl_ms = 1000000};
    for (node_id id = 1; id <= 3; id++) {
        struct pipeline pipeline = {0};
        const uint64_t slowed = cache_stats(&cache, id).write_waits;
        for (size_t i = 0; i < 200; i += 2) {
            answers[i].request.pipeline = &pipeline;
            answers[i + 1].request.pipeline = &pipeline;
            cache_send_set(&cache, id, &answers[i], &load);
            cache_ask(&cache, id, &answers[i + 1], "INCR counter");
        }
        for (size_t i = 0; i < 200; i += 2) {
            answer_wait(&cache.world, &answers[i + 1]);
            EXPECT(answer_starts(&answers[i], "OK"));
            EXPECT(answers[i + 1].item.integer == (int64_t)((size_t)(id - 1) * 100 + i / 2 + 1));
        }
        root_run_for(&cache.world, 200);
        EXPECT(cache_stats(&cache, id).write_waits > slowed);
        pipeline_deinit(&pipeline);
    }
    for (size_t i = 0; i < 200; i++) {
        answer_deinit(&answers[i]);
    }
    world_close(&cache.world);
}

static uint64_t forwarded_bytes;

static enum world_verdict count_forwards(struct world *world, const struct world_message *message)
{
    (void)world;
    forwarded_bytes += world_message_type(message) == PEER_FORWARD_ORDERED ? message->size : 0;
    return WORLD_PASS;
}

TEST(large_writes_that_wait_are_not_all_forwarded_again_and_again)
{
    open_cache(1, EVICTION_ALLKEYS_RANDOM, 400 * KIB);
    forwarded_bytes = 0;
    cache.world.judge = count_forwards;
    EXPECT(cache_write(&cache, (struct load){6000 * KIB, 10 * KIB, .writer_count = 48}) < 200);
    EXPECT(forwarded_bytes < 12000 * KIB);
    world_close(&cache.world);
}

TEST(small_writes_do_not_starve_a_large_one)
{
    open_cache(1, EVICTION_ALLKEYS_RANDOM, 100 * KIB);
    (void)cache_write(&cache, (struct load){100 * KIB, 500, .writer_count = 24});
    struct answer large[3] = {0};
    struct pipeline pipelines[3] = {0};
    struct answer first = {0};
    cache_send_set(&cache, 1, &first, &(struct load){.value_size = 500});
    for (node_id id = 1; id <= 3; id++) {
        large[id - 1].request.pipeline = &pipelines[id - 1];
        cache_send_set(&cache, id, &large[id - 1], &(struct load){.value_size = 30 * KIB});
    }
    (void)cache_write(&cache, (struct load){1500 * KIB, 500, .writer_count = 24});
    for (size_t i = 0; i < 3; i++) {
        EXPECT(answer_starts(&large[i], "OK"));
        answer_deinit(&large[i]);
        pipeline_deinit(&pipelines[i]);
    }
    answer_deinit(&first);
    world_close(&cache.world);
}

TEST(writes_go_on_while_a_large_excess_is_evicted)
{
    for (int has_policy = 0; has_policy <= 1; has_policy++) {
        open_cache(2, has_policy ? EVICTION_ALLKEYS_RANDOM : EVICTION_NONE, 4000 * KIB);
        (void)cache_write(&cache, (struct load){2000 * KIB, 100, .writer_count = 48});
        cache.world.delay_max_ms = 10;
        cache_alter(&cache, EVICTION_ALLKEYS_RANDOM, 50 * KIB);
        for (int i = 0; i < 5000 && cache_stats(&cache, 1).evicted_keys == 0; i++) {
            cache_step(&cache);
        }
        (void)cache_write(&cache, (struct load){3000, 1000, .writer_count = 3});
        EXPECT(cache_live_bytes(&cache) > 100 * KIB);
        root_run_for(&cache.world, 3000);
        EXPECT(cache_live_bytes(&cache) <= 50 * KIB);
        world_close(&cache.world);
    }
}

TEST(commands_that_add_more_than_their_size_are_slowed_too)
{
    open_cache(1, EVICTION_ALLKEYS_RANDOM, 400 * KIB);
    static struct answer answers[100];
    for (size_t round = 0; round < 4; round++) {
        const size_t count = round == 0 ? 1 : 100;
        for (size_t i = 0; i < count; i++) {
            char text[64];
            (void)snprintf(text, sizeof text, "SETRANGE key%zu.%zu 10000 x", round, i);
            cache_ask(&cache, 1, &answers[i], text);
        }
        for (size_t i = 0; i < count; i++) {
            while (answers[i].count == 0) {
                cache_step(&cache);
            }
            EXPECT(answers[i].item.integer == 10001);
        }
    }
    EXPECT(cache.peak <= 440 * KIB);
    for (size_t i = 0; i < 100; i++) {
        answer_deinit(&answers[i]);
    }
    world_close(&cache.world);
}

/* Leaves the keyspace over its quota, by the key "large0". No single value exceeds the quota. */
static void overfill(void)
{
    REQUIRE(cache_says(&cache, 1, "SET small 1", "OK"));
    cache.key_count = 0;
    (void)cache_write(&cache,
                      (struct load){20 * KIB, 20 * KIB, .writer_count = 1, .prefix = "ballast"});
    cache.key_count = 0;
    (void)cache_write(&cache,
                      (struct load){40 * KIB, 40 * KIB, .writer_count = 1, .prefix = "large"});
    root_run_for(&cache.world, 200);
}

TEST(without_victims_writes_get_oom_and_reads_and_deletions_go_on)
{
    open_cache(6, EVICTION_VOLATILE_LRU, 50 * KIB);
    overfill();
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(cache_stats(&cache, id).is_out_of_memory);
        EXPECT(cache_says(&cache, id, "SET other 1 EX 100", OOM));
        EXPECT(cache_says(&cache, id, "MSET a 1 b 2 c 3 d 4", OOM));
        EXPECT(cache_says(&cache, id, "GET small", "1"));
        EXPECT(cache_says(&cache, id, "DEL a b c d", "0"));
    }
    root_run_for(&cache.world, 200);
    EXPECT(cache_stats(&cache, 2).refused_writes == 6);
    EXPECT(cache_says(&cache, 1, "EXPIRE large0 1000", "1"));
    root_run_for(&cache.world, 200);
    EXPECT(cache_says(&cache, 1, "EXISTS large0", "0"));
    EXPECT(cache_says(&cache, 1, "SET other 1", "OK"));
    world_close(&cache.world);
}

TEST(a_hash_that_expires_only_by_its_fields_does_not_prevent_oom)
{
    open_cache(3, EVICTION_VOLATILE_LRU, 50 * KIB);
    EXPECT(cache_says(&cache, 1, "HSET hash field 1", "1"));
    struct answer answer = {0};
    cache_ask(&cache, 1, &answer, "HEXPIRE hash 1000 FIELDS 1 field");
    answer_wait(&cache.world, &answer);
    EXPECT(answer.item.kind == REPLY_ARRAY);
    answer_deinit(&answer);
    overfill();
    for (node_id id = 1; id <= 3; id++) {
        root_run_for(&cache.world, 700);
        EXPECT(cache_says(&cache, id, "SET other 1", OOM));
    }
    EXPECT(cache_says(&cache, 1, "EXPIRE large0 1000", "1"));
    root_run_for(&cache.world, 2000);
    EXPECT(cache_says(&cache, 1, "SET other 1", "OK"));
    world_close(&cache.world);
}

TEST(waiting_writes_leave_room_for_the_requests_of_other_keyspaces)
{
    open_cache(1, EVICTION_ALLKEYS_RANDOM, 20 * KIB);
    (void)cache_write(&cache, (struct load){60 * KIB, 900, .writer_count = 24});
    cache.world.places[1].node->ctx->options.parked_max = 40;
    static struct answer answers[60];
    struct pipeline pipeline = {0};
    for (size_t i = 0; i < 60; i++) {
        answers[i].request.pipeline = &pipeline;
        cache_send_set(&cache, 1, &answers[i], &(struct load){.value_size = 900});
    }
    struct answer job = {0};
    answer_set(&cache.world, 1, &job, "job", "1");
    answer_wait(&cache.world, &job);
    EXPECT(answer_starts(&job, "OK") && answer_starts(&answers[59], "BUSY"));
    for (size_t i = 0; i < 60; i++) {
        answer_wait(&cache.world, &answers[i]);
        answer_deinit(&answers[i]);
    }
    answer_deinit(&job);
    pipeline_deinit(&pipeline);
    world_close(&cache.world);
}

TEST(a_write_behind_a_deletion_of_its_connection_finds_the_room)
{
    open_cache(1, EVICTION_VOLATILE_LRU, 50 * KIB);
    for (node_id id = 1; id <= 3; id++) {
        overfill();
        struct pipeline pipeline = {0};
        struct answer deletion = {.request.pipeline = &pipeline};
        struct answer write = {.request.pipeline = &pipeline};
        cache_ask(&cache, id, &deletion, "DEL large0");
        cache_ask(&cache, id, &write, "SET other 1");
        answer_wait(&cache.world, &write);
        EXPECT(answer_starts(&write, "OK"));
        answer_deinit(&deletion);
        answer_deinit(&write);
        pipeline_deinit(&pipeline);
    }
    world_close(&cache.world);
}

TEST(a_hold_of_expiry_evicts_nothing_and_gives_oom_until_it_ends)
{
    open_cache(3, EVICTION_ALLKEYS_LRU, 50 * KIB);
    EXPECT(cache_says(&cache, 1, "Q.HOLDEXPIRY", "3"));
    overfill();
    EXPECT(cache_says(&cache, 2, "SET other 1", OOM));
    EXPECT(cache_says(&cache, 2, "EXISTS small large0", "2"));
    EXPECT(cache_says(&cache, 1, "Q.RESUMEEXPIRY", "3"));
    root_run_for(&cache.world, 500);
    EXPECT(cache_live_bytes(&cache) <= 50 * KIB && cache_says(&cache, 2, "SET other 1", "OK"));
    world_close(&cache.world);
}

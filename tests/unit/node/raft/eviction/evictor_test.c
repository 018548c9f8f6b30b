/* node/raft/eviction/evictor: the shards of a keyspace share one quota, and cold keys go first. */
#include "base/os/heap.h"
#include "cache_world.h"

static struct cache cache;

static void open_cache(size_t nodes, uint16_t shards, enum eviction_policy policy, uint64_t quota)
{
    cache_open(
        &cache, nodes,
        (struct cluster_keyspace){.shard_count = shards, .eviction = policy, .quota = quota});
}

TEST(every_policy_keeps_a_keyspace_within_a_tenth_of_its_quota)
{
    for (int policy = EVICTION_ALLKEYS_LRU; policy <= EVICTION_POLICY_MAX; policy++) {
        open_cache(3, 4, (enum eviction_policy)policy, 100 * KIB);
        (void)cache_write(&cache,
                          (struct load){400 * KIB, 500, .writer_count = 24, .ttl_ms = 1000000});
        EXPECT(cache.peak <= 110 * KIB);
        EXPECT(cache_settles_at(&cache, 100 * KIB));
        world_close(&cache.world);
    }
}

TEST(nodes_without_a_replica_know_the_size_and_every_evicted_key)
{
    open_cache(5, 12, EVICTION_ALLKEYS_RANDOM, 200 * KIB);
    cache.world.delay_max_ms = 3;
    (void)cache_write(&cache, (struct load){800 * KIB, 1000, .writer_count = 40});
    EXPECT(cache.peak <= 220 * KIB);
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    const uint64_t left = cache_count(&cache, "key", 0, cache.key_count);
    for (node_id id = 1; id <= 5; id++) {
        EXPECT(cache_stats(&cache, id).live_bytes == cache_live_bytes(&cache));
        EXPECT(cache_stats(&cache, id).evicted_keys == cache.key_count - left);
    }
    world_close(&cache.world);
}

static enum world_verdict drop_usage_from_2_to_1(struct world *world,
                                                 const struct world_message *message)
{
    (void)world;
    const bool is_cut = message->from == 2 && message->to == 1;
    return is_cut && world_message_type(message) == PEER_USAGE ? WORLD_DROP : WORLD_PASS;
}

TEST(a_node_that_cannot_hear_a_leader_learns_the_size_from_its_followers)
{
    open_cache(5, 12, EVICTION_ALLKEYS_RANDOM, 200 * KIB);
    cache.world.judge = drop_usage_from_2_to_1;
    (void)cache_write(&cache, (struct load){100 * KIB, 1000, .writer_count = 10});
    root_run_for(&cache.world, 1500);
    EXPECT(cache_stats(&cache, 1).live_bytes == cache_live_bytes(&cache));
    world_close(&cache.world);
}

TEST(one_shard_or_one_value_may_take_most_of_the_quota)
{
    open_cache(3, 16, EVICTION_ALLKEYS_LRU, 400 * KIB);
    (void)cache_write(&cache, (struct load){200 * KIB, 200 * KIB, .writer_count = 1});
    (void)cache_write(&cache,
                      (struct load){170 * KIB, 1000, .writer_count = 12, .prefix = "{hot}"});
    root_run_for(&cache.world, 1200);
    EXPECT(cache_stats(&cache, 1).evicted_keys == 0 && cache_live_bytes(&cache) > 370 * KIB);
    world_close(&cache.world);
}

static void append_to_large(node_id id, struct answer *answer)
{
    static const uint8_t PART[60 * KIB] = {1};
    const struct bytes args[] = {bytes_of_text("large"), bytes_of(PART, sizeof PART)};
    const struct request request = {
        .op = OP_APPEND, .keyspace = cache.id, .args = args, .arg_count = 2};
    answer_ask(&cache.world, id, answer, request, 0);
}

/* NULL if no shard has that many bytes. */
static const struct replica *replica_above(uint64_t bytes)
{
    const struct cluster_map *map = root_map(&cache.world);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct replica *replica = cache_replica(&cache, map->shards[i].group);
        if (replica != NULL && machine_live_bytes(&replica->machine) > bytes) {
            return replica;
        }
    }
    return NULL;
}

static void cut_voters(const struct raft_configuration *members, bool is_cut)
{
    for (size_t i = 0; i < 3; i++) {
        world_cut(&cache.world, members->voters[i], members->voters[(i + 1) % 3], is_cut);
    }
}

TEST(other_keys_stay_while_the_shard_of_a_key_above_the_quota_stalls)
{
    open_cache(5, 8, EVICTION_ALLKEYS_LRU, 100 * KIB);
    (void)cache_write(&cache, (struct load){30 * KIB, 500, .writer_count = 12});
    struct answer answers[2] = {0};
    append_to_large(1, &answers[0]);
    answer_wait(&cache.world, &answers[0]);
    cache.world.delay_max_ms = 5;
    append_to_large(1, &answers[1]);
    for (int i = 0; replica_above(120 * KIB) == NULL; i++) {
        REQUIRE(i < 1000);
        cache_step(&cache);
    }
    const struct raft_configuration members = replica_above(120 * KIB)->raft.configuration;
    cut_voters(&members, true);
    root_run_for(&cache.world, 3000);
    REQUIRE(replica_above(120 * KIB) != NULL);
    cut_voters(&members, false);
    root_run_for(&cache.world, 5000);
    EXPECT(cache_says(&cache, 1, "EXISTS large", "0"));
    EXPECT(cache_count(&cache, "key", 0, cache.key_count) >= cache.key_count * 9 / 10);
    answer_deinit(&answers[0]);
    answer_deinit(&answers[1]);
    world_close(&cache.world);
}

TEST(shards_that_nobody_uses_give_way_to_one_that_is_written)
{
    open_cache(3, 6, EVICTION_ALLKEYS_LRU, 200 * KIB);
    (void)cache_write(&cache, (struct load){190 * KIB, 1000, .writer_count = 12});
    const uint64_t old_count = cache.key_count;
    root_run_for(&cache.world, 10000);
    (void)cache_write(&cache, (struct load){150 * KIB, 1000, .writer_count = 3, .prefix = "{hot}"});
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    const uint64_t new_count = cache.key_count - old_count;
    EXPECT(cache_count(&cache, "{hot}", old_count, cache.key_count) >= new_count * 9 / 10);
    world_close(&cache.world);
}

/* Writes the counters together, and returns how many of them did not exist. */
static size_t use_counters(size_t count, uint64_t ttl_ms)
{
    struct answer *answers = heap_alloc(count * sizeof *answers);
    for (size_t i = 0; i < count; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "SET counter%zu 1 GET PX %llu", i,
                       (unsigned long long)ttl_ms);
        cache_ask(&cache, 1, &answers[i], text);
    }
    size_t missing = 0;
    for (size_t i = 0; i < count; i++) {
        answer_wait(&cache.world, &answers[i]);
        missing += answers[i].item.kind != REPLY_BULK;
        answer_deinit(&answers[i]);
    }
    heap_free(answers);
    return missing;
}

/* The quota holds 64 pages. The counters are used after every fourth new page, and expire later
 * than any page. Returns how often one was evicted. */
static size_t lost_counters(size_t nodes,
                            uint16_t shards,
                            enum eviction_policy policy,
                            size_t count)
{
    const struct load pages = {32 * KIB, 8 * KIB, .writer_count = 1, .ttl_ms = 1000000};
    open_cache(nodes, shards, policy, 512 * KIB);
    REQUIRE(use_counters(count, 10 * pages.ttl_ms) == count);
    size_t lost = 0;
    for (size_t round = 0; round < 48; round++) {
        (void)cache_write(&cache, pages);
        root_run_for(&cache.world, 10);
        lost += use_counters(count, 10 * pages.ttl_ms);
    }
    REQUIRE(cache_settles_at(&cache, 512 * KIB));
    print_message("%s, %u shards: %zu lost\n", eviction_policy_name(policy), shards, lost);
    world_close(&cache.world);
    return lost;
}

TEST(hot_keys_stay_when_each_shard_has_only_a_few_keys)
{
    EXPECT(lost_counters(3, 16, EVICTION_ALLKEYS_LRU, 16) == 0);
    EXPECT(lost_counters(3, 16, EVICTION_ALLKEYS_LFU, 16) == 0);
    EXPECT(lost_counters(3, 16, EVICTION_VOLATILE_TTL, 16) == 0);
    EXPECT(lost_counters(3, 3, EVICTION_VOLATILE_LFU, 16) == 0);
    EXPECT(lost_counters(5, 40, EVICTION_VOLATILE_LRU, 16) == 0);
}

TEST(many_small_hot_keys_stay_beside_a_few_large_cold_ones)
{
    EXPECT(lost_counters(3, 1, EVICTION_ALLKEYS_LRU, 600) == 0);
    EXPECT(lost_counters(3, 6, EVICTION_ALLKEYS_LRU, 600) == 0);
}

TEST(shards_without_a_ttl_leave_a_volatile_policy_to_the_others)
{
    open_cache(3, 6, EVICTION_VOLATILE_RANDOM, 200 * KIB);
    (void)cache_write(&cache, (struct load){120 * KIB, 1000, .writer_count = 12});
    const uint64_t lasting = cache.key_count;
    (void)cache_write(&cache, (struct load){400 * KIB, 1000, .writer_count = 12, .prefix = "{ttl}",
                                            .ttl_ms = 1000000});
    EXPECT(cache.peak <= 220 * KIB);
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    EXPECT(cache_count(&cache, "key", 0, lasting) == lasting);
    world_close(&cache.world);
}

TEST(a_quota_of_few_keys_loses_one_key_for_each_new_one)
{
    open_cache(3, 6, EVICTION_ALLKEYS_RANDOM, 105 * KIB);
    for (int i = 0; i < 30; i++) {
        (void)cache_write(&cache, (struct load){10 * KIB, 10 * KIB, .writer_count = 1});
        root_run_for(&cache.world, 200);
        EXPECT(cache_live_bytes(&cache) / (10 * KIB) == min_u64((uint64_t)i + 1, 10));
    }
    world_close(&cache.world);
}

TEST(expired_keys_are_removed_before_a_live_key_is_evicted)
{
    open_cache(3, 1, EVICTION_ALLKEYS_RANDOM, 200 * KIB);
    (void)cache_write(
        &cache, (struct load){80000, 20, .writer_count = 48, .prefix = "ttl", .ttl_ms = 5000});
    const uint64_t first = cache.key_count;
    /* No leader removes the keys while they expire. */
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&cache.world, id, id % 3 + 1, true);
    }
    root_run_for(&cache.world, 6000);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&cache.world, id, id % 3 + 1, false);
    }
    (void)cache_write(&cache, (struct load){180 * KIB, 60 * KIB, .writer_count = 3});
    root_run_for(&cache.world, 1200);
    EXPECT(cache_count(&cache, "key", first, cache.key_count) == 3);
    EXPECT(cache_stats(&cache, 1).evicted_keys == 0);
    world_close(&cache.world);
}

TEST(a_lower_quota_is_reached_without_going_far_below_it)
{
    open_cache(3, 6, EVICTION_ALLKEYS_LRU, 2000 * KIB);
    (void)cache_write(&cache, (struct load){1900 * KIB, 500, .writer_count = 48});
    cache_alter(&cache, EVICTION_ALLKEYS_LRU, 200 * KIB);
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    world_close(&cache.world);
}

TEST(a_new_leader_goes_on_evicting_and_a_restarted_node_learns_the_size)
{
    open_cache(5, 8, EVICTION_ALLKEYS_LFU, 200 * KIB);
    (void)cache_write(&cache, (struct load){300 * KIB, 1000, .writer_count = 20});
    world_crash(&cache.world, 2, SIZE_MAX);
    (void)cache_write(&cache, (struct load){400 * KIB, 1000, .writer_count = 20});
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    root_start(&cache.world, 2);
    (void)cache_write(&cache, (struct load){400 * KIB, 1000, .writer_count = 20});
    EXPECT(cache.peak <= 220 * KIB);
    EXPECT(cache_settles_at(&cache, 200 * KIB));
    EXPECT(cache_stats(&cache, 2).live_bytes == cache_live_bytes(&cache));
    world_close(&cache.world);
}

static void read_hot_keys(node_id id)
{
    for (size_t i = 0; i < 20; i++) {
        char text[32];
        (void)snprintf(text, sizeof text, "GET hot%zu", i);
        (void)cache_says(&cache, id, text, "");
    }
}

/* The hot keys are the oldest, and are read after each of `rounds` tenths of the quota. Returns how
 * many are left after their leader has crashed and another tenth was written. */
static uint64_t hot_keys_after_failover(enum eviction_policy policy, uint16_t shards, size_t rounds)
{
    const struct load tenth = {40 * KIB, 1000, .writer_count = 4};
    open_cache(3, shards, policy, 400 * KIB);
    (void)cache_write(&cache, (struct load){20000, 1000, .writer_count = 1, .prefix = "hot"});
    for (size_t round = 0; round < rounds; round++) {
        (void)cache_write(&cache, tenth);
        root_run_for(&cache.world, 1000);
        read_hot_keys(1);
    }
    REQUIRE(cache_count(&cache, "hot", 0, 20) == 20);
    const group_id group = node_map(cache.world.places[1].node->ctx)->next_group - 1;
    world_crash(&cache.world, cache_replica(&cache, group)->raft.leader, SIZE_MAX);
    (void)cache_write(&cache, tenth);
    REQUIRE(cache_settles_at(&cache, 400 * KIB));
    const uint64_t left = cache_count(&cache, "hot", 0, 20);
    world_close(&cache.world);
    return left;
}

TEST(a_new_leader_spares_the_keys_that_its_predecessor_has_spared)
{
    EXPECT(hot_keys_after_failover(EVICTION_ALLKEYS_LRU, 1, 15) == 20);
    EXPECT(hot_keys_after_failover(EVICTION_ALLKEYS_LRU, 4, 15) == 20);
    EXPECT(hot_keys_after_failover(EVICTION_ALLKEYS_LFU, 1, 15) == 20);
}

TEST(a_new_leader_that_has_seen_no_eviction_does_not_begin_with_the_oldest_keys)
{
    EXPECT(hot_keys_after_failover(EVICTION_ALLKEYS_LRU, 1, 9) >= 15);
}

static void reshard_to(uint16_t count)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = cache_keyspace(&cache)->changed,
                                      .keyspace = *cache_keyspace(&cache)};
    command.keyspace.shard_count = count;
    REQUIRE(root_change(&cache.world, root_leader(&cache.world), &command) == Q_OK);
    for (int i = 0; i < 60000 && cache_keyspace(&cache)->shard_count != count; i++) {
        cache_step(&cache);
    }
    REQUIRE(cache_keyspace(&cache)->shard_count == count);
    root_run_for(&cache.world, 1200);
}

TEST(the_copies_of_a_reshard_evict_nothing_and_its_new_shards_evict)
{
    open_cache(3, 2, EVICTION_ALLKEYS_RANDOM, 400 * KIB);
    (void)cache_write(&cache, (struct load){380 * KIB, 1000, .writer_count = 12});
    const uint64_t bytes = cache_live_bytes(&cache);
    reshard_to(5);
    reshard_to(1);
    reshard_to(4);
    EXPECT(cache.peak > 400 * KIB && cache_live_bytes(&cache) == bytes);
    cache.peak = 0;
    (void)cache_write(&cache, (struct load){1200 * KIB, 1000, .writer_count = 12});
    EXPECT(cache.peak <= 440 * KIB);
    EXPECT(cache_settles_at(&cache, 400 * KIB));
    world_close(&cache.world);
}

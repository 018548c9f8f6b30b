/* db/eviction/picker: which keys each policy takes, and when there are none. */
#include "db/cross_shard/messages.h"
#include "unit/db/eviction/cache_bench.h"

#define HOUR_MS 3600000

TEST(a_new_leader_takes_old_writes_first_and_spares_what_it_has_read)
{
    const enum eviction_policy policies[] = {EVICTION_ALLKEYS_LRU, EVICTION_ALLKEYS_LFU};
    for (size_t i = 0; i < 2; i++) {
        struct cache c;
        cache_open(&c, policies[i], AMPLE_MEMORY);
        cache_fill(&c, "k", 3000, 0);
        c.bench.ms += 1000;
        cache_take_over(&c, AMPLE_MEMORY);
        for (size_t number = 0; number < 100; number++) {
            EXPECT(cache_get(&c, numbered_key("k", number)));
        }
        EXPECT(cache_evict(&c, 1000, 50) == 1000);
        EXPECT(cache_count(&c, "k", 0, 100) == 100 && cache_count(&c, "k", 2000, 3000) == 1000);
        cache_close(&c);
    }
}

TEST(every_policy_can_take_all_covered_keys_and_no_other)
{
    for (int policy = EVICTION_ALLKEYS_LRU; policy <= EVICTION_POLICY_MAX; policy++) {
        struct cache c;
        cache_open(&c, (enum eviction_policy)policy, AMPLE_MEMORY);
        c.bench.machine.purge_max = 7;
        cache_fill(&c, "lasting", 200, 0);
        cache_fill(&c, "expiring", 300, HOUR_MS);
        EXPECT(cache_evict(&c, 150, 9) == 150 && picker_rank(&c.picker, &c.bench.machine) > 0);
        cache_fill(&c, "late", 50, HOUR_MS);
        const bool is_volatile = eviction_policy_is_volatile((enum eviction_policy)policy);
        EXPECT(cache_evict(&c, SIZE_MAX, 9) == (is_volatile ? 200 : 400) && c.status == PICK_NONE);
        EXPECT(cache_key_count(&c) == (is_volatile ? 200 : 0));
        EXPECT(cache_count(&c, "lasting", 0, 200) == cache_key_count(&c));
        EXPECT(picker_rank(&c.picker, &c.bench.machine) == 0);
        cache_close(&c);
    }
}

TEST(a_few_keys_with_a_ttl_are_found_without_reading_the_others)
{
    for (int policy = EVICTION_VOLATILE_LRU; policy <= EVICTION_POLICY_MAX; policy++) {
        struct cache c;
        cache_open(&c, (enum eviction_policy)policy, AMPLE_MEMORY);
        cache_fill(&c, "lasting", 2000, 0);
        cache_fill(&c, "expiring", 5, HOUR_MS);
        c.bench.machine.purge_max = 10; /* Rows of a slice. */
        EXPECT(cache_evict(&c, SIZE_MAX, 1) == 5 && c.slices == 1);
        cache_close(&c);
    }
}

TEST(a_listed_key_that_loses_its_ttl_stays_and_one_that_gains_a_ttl_goes)
{
    struct cache c;
    cache_open(&c, EVICTION_VOLATILE_LRU, AMPLE_MEMORY);
    cache_fill(&c, "k", 100, HOUR_MS);
    (void)line_run(&c.bench, "set gains v");
    EXPECT(cache_evict(&c, 50, 1) == 50 && !c.picker.is_scanning);
    (void)line_run(&c.bench, "persist k99");
    (void)line_run(&c.bench, "expire gains 100");
    EXPECT(cache_evict(&c, SIZE_MAX, 1) == 50 && c.slices == 1);
    EXPECT(cache_key_count(&c) == 1 && cache_count(&c, "k", 99, 100) == 1);
    cache_close(&c);
}

TEST(volatile_ttl_takes_the_earliest_expiry_even_if_it_was_written_last)
{
    struct cache c;
    cache_open(&c, EVICTION_VOLATILE_TTL, AMPLE_MEMORY);
    cache_fill(&c, "long", 500, HOUR_MS);
    EXPECT(cache_evict(&c, 100, 10) == 100 && cache_count(&c, "long", 100, 500) == 400);
    const uint64_t long_rank = picker_rank(&c.picker, &c.bench.machine);
    cache_fill(&c, "short", 50, HOUR_MS / 60);
    EXPECT(picker_rank(&c.picker, &c.bench.machine) > 50 * long_rank);
    EXPECT(cache_evict(&c, 60, 10) == 60 && cache_count(&c, "short", 0, 50) == 0);
    EXPECT(cache_count(&c, "long", 110, 500) == 390);
    cache_close(&c);
}

TEST(a_random_policy_ignores_age_and_use)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_RANDOM, AMPLE_MEMORY);
    cache_fill(&c, "k", 2000, 0);
    for (size_t i = 0; i < 500; i++) {
        EXPECT(cache_get(&c, numbered_key("k", i)));
    }
    EXPECT(cache_evict(&c, 1000, 100) == 1000);
    for (size_t from = 0; from < 2000; from += 500) {
        const size_t left = cache_count(&c, "k", from, from + 500);
        EXPECT(left > 200 && left < 300);
    }
    cache_close(&c);
}

TEST(locked_keys_mean_not_yet_and_held_expiry_means_none)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "mset k v other v");
    struct buf head = {0};
    lock_head_write(&head, &(struct lock_head){.id = {1, 1}, .age = 1, .home = 1, .round = 1});
    const struct request lock = {.op = OP_LOCK, ARGS(buf_bytes(&head), bytes_of("\1\0\0\0k", 5))};
    EXPECT(write_one(&c.bench, lock).bytes.data[0] == ANSWER_OK);
    buf_deinit(&head);
    EXPECT(cache_evict(&c, 2, 1) == 1 && c.status == PICK_WAITS && cache_key_count(&c) == 1);
    c.bench.machine.meta.layout.expiry_held_ms = c.bench.ms;
    EXPECT(cache_evict(&c, 1, 1) == 0 && c.status == PICK_NONE);
    cache_close(&c);
}

TEST(hot_keys_stay_after_a_pause_of_all_writes)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    cache_fill(&c, "k", 2000, 0);
    c.bench.ms += 1000;
    for (size_t number = 0; number < 1000; number++) {
        EXPECT(cache_get(&c, numbered_key("k", number)));
    }
    struct buf head = {0};
    lock_head_write(
        &head,
        &(struct lock_head){.id = {1, 1}, .age = 1, .home = 1, .round = 1, .scope = LOCK_WRITES});
    const struct request lock = {.op = OP_LOCK, ARGS(buf_bytes(&head), T(""))};
    EXPECT(write_one(&c.bench, lock).bytes.data[0] == ANSWER_OK);
    for (int i = 0; i < 5; i++) {
        EXPECT(cache_evict(&c, 1, 1) == 0 && c.status == PICK_WAITS);
    }
    buf_clear(&head);
    attempt_id_write(&head, (struct attempt_id){1, 1});
    (void)write_one(&c.bench, (struct request){.op = OP_ABORT, ARGS(buf_bytes(&head))});
    buf_deinit(&head);
    EXPECT(cache_evict(&c, 300, 50) == 300);
    EXPECT(cache_count(&c, "k", 0, 1000) > 990); /* A full bucket of the heat table loses a key. */
    cache_close(&c);
}

TEST(a_hash_that_expires_only_by_its_fields_is_no_victim_of_a_volatile_policy)
{
    struct cache c;
    cache_open(&c, EVICTION_VOLATILE_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "hset h f v");
    (void)line_run(&c.bench, "hexpire h 1000 fields 1 f");
    for (int i = 0; i < 3; i++) {
        EXPECT(cache_evict(&c, 1, 1) == 0 && c.status == PICK_NONE && c.slices <= 2);
        c.bench.ms += 600;
    }
    cache_set(&c, T("k"), HOUR_MS);
    EXPECT(cache_evict(&c, 2, 1) == 1 && cache_key_count(&c) == 1);
    cache_close(&c);
}

TEST(victims_that_were_never_proposed_are_found_again)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    cache_fill(&c, "old", 1000, 0);
    struct buf lost = {0};
    EXPECT(cache_evict(&c, 300, 10) == 300 && cache_pick(&c, 200, &lost) == 200);
    buf_deinit(&lost);
    for (size_t i = 0; i < 2000; i++) {
        c.bench.ms++;
        cache_set(&c, numbered_key("new", i), 0);
        EXPECT(cache_evict(&c, 1, 1) == 1);
    }
    EXPECT(cache_count(&c, "old", 0, 1000) == 0);
    cache_close(&c);
}

TEST(keys_that_come_and_go_without_evictions_do_not_grow_the_queue)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    cache_fill(&c, "k", 100, 0);
    const struct accesses *accesses = c.bench.machine.accesses;
    EXPECT(cache_evict(&c, 50, 1) == 50 && accesses->listing != 0);
    for (size_t i = 0; i < 2000; i++) {
        const struct bytes key = numbered_key("brief", i);
        cache_set(&c, key, 0);
        (void)write_one(&c.bench, (struct request){.op = OP_DEL, ARGS(key)});
        EXPECT(accesses->queue.count < 400 && accesses->table.key_count <= 50);
    }
    EXPECT(cache_evict(&c, SIZE_MAX, 1) == 50);
    cache_close(&c);
}

static int get_from_disk(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    (void)engine;
    (void)key;
    (void)out_value;
    return Q_EAGAIN;
}

TEST(a_small_row_on_a_slow_disk_keeps_the_queue_short_for_a_while)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    struct machine *machine = &c.bench.machine;
    cache_fill(&c, "k", 10000, 0);
    EXPECT(cache_evict(&c, 100, 10) == 100 && picker_avoids_disk(&c.picker, machine));
    const struct engine_ops *usual = c.bench.engine->ops;
    struct engine_ops cold = *usual;
    cold.get = get_from_disk;
    c.bench.engine->ops = &cold;
    struct pick pick = {.live_bytes_wanted = 1, .count_max = 1, 1, &(struct buf){0}};
    EXPECT(picker_step(&c.picker, machine, &pick, &c.status) == Q_OK && pick.count == 0);
    c.bench.engine->ops = usual;
    EXPECT(!picker_avoids_disk(&c.picker, machine));
    while (accesses_shrink(machine->accesses)) {
    }
    EXPECT(cache_evict(&c, 1000, 100) == 1000 && machine->accesses->queue.count < 5000);
    EXPECT(cache_count(&c, "k", 5000, 10000) == 5000);
    c.bench.ms += 60000;
    EXPECT(cache_evict(&c, 4000, 100) == 4000 && picker_avoids_disk(&c.picker, machine));
    EXPECT(machine->accesses->queue.count > cache_key_count(&c) * 9 / 10);
    cache_close(&c);
}

/* The scan meets all hot keys in a row, and the queue holds only a few hundred keys. */
TEST(hot_keys_of_one_hash_tag_stay_when_the_queue_is_short_of_memory)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, (uint64_t)64 * 1024);
    cache_fill(&c, "{hot}", 2000, 0);
    cache_fill(&c, "{cold}", 2000, 0);
    for (size_t round = 0; round < 10; round++) {
        c.bench.ms += 1000;
        cache_fill(&c, "{hot}", 2000, 0);
        EXPECT(cache_evict(&c, 100, 10) == 100);
        EXPECT(cache_count(&c, "{hot}", 0, 2000) == 2000);
    }
    cache_close(&c);
}

TEST(volatile_ttl_keeps_its_order_when_the_queue_is_short_of_memory)
{
    struct cache c;
    cache_open(&c, EVICTION_VOLATILE_TTL, (uint64_t)16 * 1024);
    cache_fill(&c, "k", 3000, HOUR_MS);
    for (size_t i = 0; i < 1000; i++) {
        cache_set(&c, numbered_key("late", i), (int64_t)2 * HOUR_MS);
        EXPECT(cache_evict(&c, 1, 1) == 1);
    }
    EXPECT(cache_count(&c, "late", 0, 1000) == 1000 && cache_count(&c, "k", 1200, 3000) == 1800);
    cache_close(&c);
}

TEST(volatile_ttl_follows_a_changed_expiry_time_in_both_directions)
{
    struct cache c;
    cache_open(&c, EVICTION_VOLATILE_TTL, AMPLE_MEMORY);
    cache_fill(&c, "k", 100, HOUR_MS);
    EXPECT(cache_evict(&c, 1, 1) == 1);
    (void)line_run(&c.bench, "expire k1 100000");
    (void)line_run(&c.bench, "expire k99 100");
    (void)line_run(&c.bench, "del k98");
    (void)line_run(&c.bench, "set k98 v ex 100");
    EXPECT(cache_evict(&c, 3, 1) == 3 && cache_count(&c, "k", 3, 98) == 95);
    EXPECT(cache_count(&c, "k", 1, 2) == 1);
    cache_close(&c);
}

TEST(a_shard_ranks_by_its_first_key_and_spares_keys_below_the_wanted_rank)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    cache_fill(&c, "k", 500, 0);
    c.bench.ms += HOUR_MS;
    cache_take_over(&c, AMPLE_MEMORY);
    picker_start(&c.picker, &c.bench.machine);
    EXPECT(picker_rank(&c.picker, &c.bench.machine) == RANK_UNKNOWN);
    cache_read_slice(&c);
    EXPECT(picker_rank(&c.picker, &c.bench.machine) == HOUR_MS + 500);
    cache_fill(&c, "k", 500, 0);
    struct buf list = {0};
    struct pick pick = {UINT64_MAX, .rank_min = 1000, 10, SIZE_MAX, &list};
    do {
        REQUIRE(picker_step(&c.picker, &c.bench.machine, &pick, &c.status) == Q_OK);
    } while (c.status == PICK_MORE);
    EXPECT(c.status == PICK_ENOUGH && pick.count == 0);
    EXPECT(picker_rank(&c.picker, &c.bench.machine) < 1000);
    cache_close(&c);
}

/* db/eviction/accesses: which commands count as accesses, and what OBJECT says of them. */
#include "db/types/encodings.h"
#include "unit/db/eviction/cache_bench.h"

static bool says(struct cache *cache, const char *line, const char *wanted)
{
    return line_says(&cache->bench, RESP2, line, wanted);
}

TEST(reads_and_writes_end_the_idle_time_and_inspections_do_not)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "set k v");
    c.bench.ms += 7000;
    const char *const inspections[] = {"exists k", "type k",         "ttl k",
                                       "scan 0",   "memory usage k", "object encoding k"};
    for (size_t i = 0; i < sizeof inspections / sizeof inspections[0]; i++) {
        (void)line_run(&c.bench, inspections[i]);
        EXPECT(says(&c, "object idletime k", ":7"));
    }
    const char *const uses[] = {"get k",   "mget other k", "strlen k",   "touch other k",
                                "set k w", "append k w",   "set k w nx", "expire k 1000"};
    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++) {
        (void)line_run(&c.bench, uses[i]);
        c.bench.ms += 2000;
        EXPECT(says(&c, "object idletime k", ":2"));
    }
    EXPECT(says(&c, "touch k k other", ":2") && says(&c, "object idletime other", "$-1"));
    cache_close(&c);
}

TEST(a_read_for_a_transaction_across_shards_is_an_access)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "set k v");
    c.bench.ms += 7000;
    (void)read_one(&c.bench, (struct request){.op = OP_READ_KEYS, ARGS(bytes_of("\1\0\0\0k", 5))});
    EXPECT(says(&c, "object idletime k", ":0"));
    cache_close(&c);
}

TEST(a_new_leader_claims_no_idle_time_from_before_it_led)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "set k v");
    c.bench.ms += 60000;
    cache_take_over(&c, AMPLE_MEMORY);
    c.bench.ms += 3000;
    EXPECT(says(&c, "object idletime k", ":3"));
    cache_close(&c);
}

TEST(the_frequency_starts_at_five_rises_ever_more_slowly_and_falls_with_time)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LFU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "set k v");
    EXPECT(says(&c, "object freq k", ":5"));
    (void)line_run(&c.bench, "append k v");
    EXPECT(says(&c, "object freq k", ":6"));
    c.bench.ms += 4 << FREQUENCY_DECAY_SHIFT;
    EXPECT(says(&c, "object freq k", ":2"));
    (void)line_run(&c.bench, "append k v"); /* Its read and its write count once. */
    EXPECT(says(&c, "object freq k", ":3"));
    for (size_t i = 0; i < 1000; i++) {
        EXPECT(cache_get(&c, T("k")));
    }
    (void)line_run(&c.bench, "object freq k");
    struct reader r = reader_of(buf_bytes(&c.bench.reply));
    struct reply_item item;
    EXPECT(reply_read(&r, &item));
    EXPECT(item.integer - EXISTS_NUMBER_BASE > 12 && item.integer - EXISTS_NUMBER_BASE < 26);
    (void)line_run(&c.bench, "del k");
    (void)line_run(&c.bench, "set k v");
    EXPECT(says(&c, "object freq k", ":5"));
    cache_close(&c);
}

TEST(a_logged_transaction_does_not_see_the_record)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    (void)line_run(&c.bench, "set k v");
    c.bench.ms += 7000;
    c.bench.machine.meter.is_in_entry = true;
    EXPECT(says(&c, "object idletime k",
                "-ERR idle time is not tracked: it needs an eviction policy that covers the key, "
                "and a read at the leader"));
    cache_close(&c);
}

TEST(a_follower_reports_the_reads_of_its_clients_and_nothing_else)
{
    struct cache leader;
    struct cache follower;
    cache_open(&leader, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    cache_open(&follower, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    struct list reporters;
    list_init(&reporters);
    struct machine *machine = &follower.bench.machine;
    accesses_release(machine->accesses);
    machine->accesses = accesses_new((struct accesses_options){
        .policy = EVICTION_ALLKEYS_LRU, .now_ms = &follower.bench.ms, .reporters = &reporters});
    (void)line_run(&leader.bench, "mset a v b v");
    (void)line_run(&follower.bench, "mset a v b v");
    (void)line_run(&follower.bench, "append b v");
    EXPECT(!cache_get(&follower, T("absent")) && list_is_empty(&reporters));
    for (size_t i = 0; i < ACCESS_REPORT_KEYS_MAX + 1; i++) {
        EXPECT(cache_get(&follower, T("a")));
    }
    const struct bytes report = buf_bytes(&machine->accesses->report);
    EXPECT(!list_is_empty(&reporters) && report.size == ACCESS_REPORT_KEYS_MAX * sizeof(uint32_t));
    leader.bench.ms += 7000;
    accesses_merge_report(leader.bench.machine.accesses, report);
    EXPECT(says(&leader, "object idletime a", ":0") && says(&leader, "object idletime b", ":7"));
    cache_close(&follower);
    EXPECT(list_is_empty(&reporters));
    cache_close(&leader);
}

TEST(a_report_of_any_bytes_stays_within_the_memory_limit)
{
    const uint64_t memory = (uint64_t)16 * 1024;
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LFU, memory);
    struct prng prng;
    prng_init(&prng, 3);
    for (size_t size = 0; size < 300; size++) {
        struct buf report = {0};
        while (buf_size(&report) < size) {
            buf_append_uint(&report, size % 7 == 0 ? 0 : prng_below(&prng, 256), 1);
        }
        accesses_merge_report(c.bench.machine.accesses, buf_bytes(&report));
        buf_deinit(&report);
    }
    EXPECT(accesses_size(c.bench.machine.accesses) < memory + 1024);
    cache_fill(&c, "k", 100, 0);
    EXPECT(cache_evict(&c, SIZE_MAX, 10) == 100);
    cache_close(&c);
}

TEST(a_flush_forgets_all_keys_and_their_memory_is_freed_in_steps)
{
    struct cache c;
    cache_open(&c, EVICTION_ALLKEYS_LRU, AMPLE_MEMORY);
    struct accesses *accesses = c.bench.machine.accesses;
    const uint64_t empty_size = accesses_size(accesses);
    cache_fill(&c, "k", 3000, 0);
    EXPECT(cache_evict(&c, 1000, 100) == 1000 && accesses->queue.count > 1900);
    (void)line_run(&c.bench, "flushdb");
    EXPECT(accesses->table.key_count == 0 && accesses->queue.count == 0);
    for (uint64_t size = accesses_size(accesses); accesses_shrink(accesses);) {
        EXPECT(size - accesses_size(accesses) <= 4096);
        size = accesses_size(accesses);
    }
    EXPECT(accesses_size(accesses) <= empty_size + 64);
    cache_close(&c);
}

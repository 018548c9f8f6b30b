/* server/memory/recent_misses: the window from which the doctor judges the size of the cache. */
#include "base/err.h"
#include "harness/test.h"
#include "server/memory/recent_misses.h"
#include "store/cache/write_cache.h"

TEST(misses_count_for_five_minutes_and_are_forgotten_after_six)
{
    struct recent_misses recent = {0};
    for (uint64_t second = 0; second < 600; second++) {
        const struct read_counts totals = {.reads = 10 * second, .misses = second >= 30 ? 7 : 0};
        recent_misses_sample(&recent, totals, 1000 * second);
        const struct read_counts counts = recent_misses_of(&recent, totals);
        EXPECT(second < 30 || second > 330 || counts.misses == 7);
        EXPECT(second < 390 || (counts.misses == 0 && counts.reads >= 3000 && counts.reads < 3600));
    }
}

static int get_later(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    (void)engine;
    (void)key;
    (void)out_value;
    return Q_EAGAIN;
}

TEST(a_read_that_waits_for_a_fetch_counts_once)
{
    struct engine *below = memory_engine_new();
    struct engine_ops ops = *below->ops;
    ops.get = get_later;
    below->ops = &ops;
    struct engine *table =
        write_cache_new(below, &(struct write_cache_options){.memory_max = 1 << 20});
    const struct bytes key = bytes_of_text("key");
    struct engine_value value;
    EXPECT(engine_get(table, key, &value) == Q_EAGAIN);
    write_cache_offer(table,
                      (struct write_cache_offer){write_cache_below_version(table), key, key});
    REQUIRE(engine_get(table, key, &value) == Q_OK);
    engine_value_release(table, &value);
    EXPECT(read_counts_of(write_cache_stats(table)).reads == 1);
    table->ops->close(table);
    below->ops->close(below);
}

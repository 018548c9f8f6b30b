/* db/eviction/heat_table: what it keeps as it grows and shrinks. */
#include "base/prng.h"
#include "db/eviction/heat_table.h"
#include "harness/test.h"

#define KEYS 50000

static uint32_t hash_of(size_t number)
{
    struct prng prng;
    prng_init(&prng, number);
    return heat_hash(prng_next(&prng));
}

static struct heat_clock clock_at(size_t number)
{
    return (struct heat_clock){.now_ms = HEAT_EPOCH_MS + 4 * number};
}

/* Also checks that each entry has the time at which it was added. */
static size_t count_kept(const struct heat_table *table, size_t from, size_t to)
{
    size_t count = 0;
    for (size_t i = from; i < to; i++) {
        const struct heat_entry *entry = heat_table_find(table, hash_of(i));
        count += entry != NULL;
        REQUIRE(entry == NULL || heat_time_ms(clock_at(KEYS), entry->heat) == clock_at(i).now_ms);
    }
    return count;
}

TEST(a_table_keeps_nearly_all_keys_and_the_newest_when_it_must_shrink)
{
    struct heat_table table;
    heat_table_init(&table);
    table.size_max = UINT64_MAX / 2;
    for (size_t i = 1; i < KEYS; i++) {
        const uint32_t heat = heat_of(clock_at(i), clock_at(i).now_ms, 0);
        const struct heat_entry entry = {hash_of(i), heat & HEAT_MASK, 0};
        EXPECT(heat_table_add(&table, clock_at(i), entry, false) != NULL);
    }
    EXPECT(count_kept(&table, 1, KEYS) == table.key_count && table.key_count > KEYS * 9 / 10);
    EXPECT(heat_table_size(&table) < (uint64_t)17 * KEYS);
    EXPECT(!heat_table_shrink(&table, clock_at(KEYS)));
    table.size_max = (uint64_t)2 * KEYS;
    size_t steps = 0;
    while (heat_table_shrink(&table, clock_at(KEYS))) {
        steps++;
    }
    EXPECT(steps > 200 && heat_table_size(&table) < (uint64_t)3 * KEYS);
    EXPECT(count_kept(&table, 1, KEYS) == table.key_count);
    EXPECT(count_kept(&table, KEYS - 2000, KEYS) > 1990 && count_kept(&table, 1, 2000) < 10);
    heat_table_deinit(&table);
}

TEST(heats_keep_their_order_when_the_time_wraps)
{
    for (int has_frequency = 0; has_frequency <= 1; has_frequency++) {
        const struct heat_clock clock = {2 * HEAT_EPOCH_MS + 2048, has_frequency};
        uint64_t last_score = 0;
        for (uint64_t at_ms = clock.now_ms - 4096; at_ms <= clock.now_ms; at_ms += 1024) {
            const uint32_t heat = heat_of(clock, at_ms, 0);
            EXPECT(heat != 0 && heat <= HEAT_MASK && heat_score(clock, heat) > last_score);
            last_score = heat_score(clock, heat);
        }
        EXPECT(heat_time_ms(clock, heat_of(clock, 0, 0)) == clock.now_ms - HEAT_AGE_MS_MAX);
    }
}

TEST(a_score_keeps_its_time_and_orders_keys_by_their_present_frequency)
{
    struct prng prng;
    prng_init(&prng, 5);
    const struct heat_clock clock = {HEAT_EPOCH_MS + 12345678, true};
    uint64_t last = score_of(clock, clock.now_ms, FREQUENCY_INITIAL);
    for (size_t i = 0; i < KEYS; i++) {
        const uint64_t at_ms = clock.now_ms - prng_below(&prng, 1000000);
        const unsigned frequency = (unsigned)prng_below(&prng, FREQUENCY_MAX + 1);
        const uint64_t score = score_of(clock, at_ms, frequency);
        const uint64_t decay =
            (clock.now_ms >> FREQUENCY_DECAY_SHIFT) - (at_ms >> FREQUENCY_DECAY_SHIFT);
        const unsigned present = score_frequency(clock, score);
        EXPECT(score_time_ms(score) == at_ms && present == minus_u64(frequency, decay));
        if (present != score_frequency(clock, last)) {
            EXPECT((score < last) == (present < score_frequency(clock, last)));
        } else if (present > 0) {
            EXPECT((score < last) == (at_ms < score_time_ms(last)));
        }
        last = score;
    }
}

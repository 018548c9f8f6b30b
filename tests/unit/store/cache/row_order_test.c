/* The order of a layer's rows, for keys that its compressed prefixes can hardly tell apart. */
#include "base/prng.h"
#include "harness/test.h"
#include "store/cache/row_cache.h"
#include "store/cache/row_order.h"

#define ROW_COUNT     100000
#define KEY_SIZE_MOST 24

/* Mostly zeros, so that keys share long prefixes and their numbers have every size. */
static struct row *draw_row(struct row_cache *cache, struct prng *prng)
{
    static const uint8_t BYTES[] = {1, 2, 7, 8, 0x7f, 0x80, 0xff};
    uint8_t key[KEY_SIZE_MOST] = {0};
    for (size_t at = 11 + prng_below(prng, 10); at < sizeof key; at += 1 + prng_below(prng, 3)) {
        key[at] = BYTES[prng_below(prng, sizeof BYTES)];
    }
    const size_t size = prng_below(prng, 2) == 0 ? 21 : prng_below(prng, sizeof key + 1);
    return row_cache_new_row(cache, bytes_of(key, size), 0);
}

/* The cache owns the newest row of each key. */
static void put_row(struct row_order *order, struct row_cache *cache, struct row *row)
{
    const uint64_t hash = row_cache_hash(cache, row_key(row));
    struct row_slot *slot = row_cache_find(cache, hash, row_key(row));
    if (slot->row == NULL) {
        row_order_add(order, row);
    } else {
        row_order_replace(order, slot->row, row);
        row_cache_free(cache, slot->row);
    }
    row_cache_put(cache, slot, hash, row);
}

static bool require_in_order(void *order, struct row *row)
{
    REQUIRE(row_order_at(order, row_order_seek(order, row_key(row))) == row);
    return false;
}

TEST(rows_come_in_the_order_of_their_keys_and_each_is_found_however_often_they_are_merged)
{
    for (uint32_t period = 1; period <= 10 * ROW_COUNT; period *= 30) {
        struct prng prng;
        struct row_cache cache;
        struct row_order order = {0};
        prng_init(&prng, period);
        row_cache_init(&cache, (struct row_cache_options){.hash_seed = period});
        for (size_t i = 0; i < ROW_COUNT; i++) {
            put_row(&order, &cache, draw_row(&cache, &prng));
            if (i % period == 0) {
                row_order_merge(&order);
            }
        }
        EXPECT(order.count > 1); /* A full queue is merged unasked. */
        row_order_merge(&order);
        REQUIRE(order.count == cache.key_count);
        struct order_position at = {0};
        for (size_t i = 1; i < order.count; i++) {
            const struct bytes before = row_key(row_order_at(&order, at));
            at = row_order_next(&order, at);
            EXPECT(bytes_compare(before, row_key(row_order_at(&order, at))) < 0);
        }
        for (uint64_t end = cache.sweep_position + ROW_SWEEP_CYCLE; cache.sweep_position < end;) {
            row_cache_sweep(&cache, require_in_order, &order);
        }
        row_order_deinit(&order);
        row_cache_deinit(&cache);
    }
}

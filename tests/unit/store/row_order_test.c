/* The order of a layer's rows, for keys that its compressed prefixes can hardly tell apart. */
#include "base/prng.h"
#include "harness/test.h"
#include "store/row_cache.h"
#include "store/row_order.h"

#define ROW_COUNT     3000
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

TEST(rows_come_in_the_order_of_their_keys_and_each_is_found)
{
    static struct row *rows[ROW_COUNT];
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct prng prng;
        struct row_cache cache;
        struct row_order order = {0};
        prng_init(&prng, seed);
        row_cache_init(&cache, seed);
        for (size_t i = 0; i < ROW_COUNT; i++) {
            rows[i] = draw_row(&cache, &prng);
            row_order_put(&order, rows[i]);
        }
        struct order_position at = {0};
        for (size_t i = 1; i < order.count; i++) {
            const struct bytes before = row_key(row_order_at(&order, at));
            at = row_order_next(&order, at);
            EXPECT(bytes_compare(before, row_key(row_order_at(&order, at))) < 0);
        }
        for (size_t i = 0; i < ROW_COUNT; i++) {
            const struct row *found =
                row_order_at(&order, row_order_seek(&order, row_key(rows[i])));
            EXPECT(found != NULL && bytes_equal(row_key(found), row_key(rows[i])));
        }
        row_order_deinit(&order);
        for (size_t i = 0; i < ROW_COUNT; i++) {
            row_cache_free(&cache, rows[i]);
        }
        row_cache_deinit(&cache);
    }
}

TEST_MAIN(CASE(rows_come_in_the_order_of_their_keys_and_each_is_found))

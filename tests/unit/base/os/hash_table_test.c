/* The intrusive hash table, against an array of its entries. */
#include "base/list.h"
#include "base/os/hash_table.h"
#include "base/prng.h"
#include "harness/test.h"

#define ITEMS  600
#define HASHES 97

struct item {
    struct hash_link link;
    uint64_t added_at;
};

static void expect_newest_first(const struct hash_table *table,
                                const struct item *items,
                                uint64_t hash)
{
    size_t wanted = 0;
    for (size_t i = 0; i < ITEMS; i++) {
        wanted += items[i].link.table != NULL && items[i].link.entry.hash == hash;
    }
    uint64_t before = UINT64_MAX;
    for (struct hash_entry *at = hash_table_chain(table, hash); at != NULL; at = at->next) {
        if (at->hash == hash) {
            REQUIRE(LIST_ITEM(at, struct item, link)->added_at < before);
            before = LIST_ITEM(at, struct item, link)->added_at;
            wanted--;
        }
    }
    REQUIRE(wanted == 0);
}

static size_t count_by_walking(const struct hash_table *table)
{
    size_t count = 0;
    for (size_t i = 0; i < table->bucket_count; i++) {
        for (struct hash_entry *at = hash_table_next_chain(table, &i); at != NULL; at = at->next) {
            count++;
        }
    }
    return count;
}

TEST(equal_hashes_stay_newest_first_while_the_table_grows_and_shrinks)
{
    struct item items[ITEMS] = {0};
    struct hash_table table = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t step = 0; step < 12000; step++) {
        struct item *item = &items[prng_between(&prng, 0, ITEMS - 1)];
        if (step / 3000 % 2 == 0) {
            item->added_at = step;
            hash_link_add(&table, &item->link, prng_between(&prng, 0, HASHES - 1));
        } else {
            hash_link_remove(&item->link);
        }
        expect_newest_first(&table, items, step % HASHES);
        REQUIRE(count_by_walking(&table) == table.count);
    }
    EXPECT(table.bucket_count < ITEMS / 2);
    hash_table_deinit(&table);
}

TEST(an_emptied_table_keeps_its_buckets_only_if_it_has_a_minimum)
{
    for (size_t least = 0; least <= 64; least += 64) {
        struct hash_table table = {.buckets_min = least};
        struct hash_link link = {0};
        hash_link_add(&table, &link, 7);
        hash_link_remove(&link);
        EXPECT(table.bucket_count == least && hash_table_chain(&table, 7) == NULL);
        hash_table_deinit(&table);
    }
}

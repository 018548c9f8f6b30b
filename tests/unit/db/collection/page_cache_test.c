/* The cache of decoded pages must not show in what commands read or write. */
#include "base/hash.h"
#include "base/prng.h"
#include "db/collection/page.h"
#include "db/machine/caches.h"
#include "unit/db/collection/rows.h"

#include <stdlib.h>

static const char *const KEYS[] = {"a", "b"};

struct replica {
    struct bench bench;
    struct prng prng;
    uint64_t read_hash; /* Of all entries that it has read. */
    uint64_t load_count;
    bool has_cache;
};

/* Mostly at an end, so that commands meet each other's pages. */
static uint64_t draw_rank(struct replica *replica, const struct tree *tree)
{
    const uint64_t ranks[] = {0, tree_count(tree),
                              prng_below(&replica->prng, tree_count(tree) + 1)};
    return ranks[prng_below(&replica->prng, 3)];
}

static void read_some(struct replica *replica, struct tree *tree)
{
    struct tree_entry entry;
    const uint64_t from = draw_rank(replica, tree) / 2 * 2;
    for (uint64_t rank = from; rank < from + 6 && tree_at(tree, rank, &entry); rank++) {
        replica->read_hash = hash_bytes_seeded(entry.value, replica->read_hash);
    }
}

static void change_some(struct replica *replica, struct tree *tree)
{
    for (uint64_t left = prng_below(&replica->prng, 5); left > 0; left--) {
        const uint64_t value = prng_next(&replica->prng);
        const uint64_t rank = draw_rank(replica, tree);
        if (value % 8 == 0) {
            tree_remove_range(tree, rank,
                              rank + prng_below(&replica->prng, value % 64 == 0 ? 25 : 3));
        } else if (value % 8 < 3 && rank < tree_count(tree)) {
            tree_set_at(tree, rank, bytes_of(&value, sizeof value));
        } else {
            tree_insert_at(tree, rank, bytes_of(&value, sizeof value));
        }
    }
}

static void close_tree(struct replica *replica, struct collection *collection)
{
    replica->load_count += collection->load_count;
    REQUIRE(collection_close(collection) == Q_OK);
}

/* Some commands abandon their changes, or the last of them; others have the key open twice. */
static void run_command(struct replica *replica)
{
    const char *key = KEYS[prng_below(&replica->prng, 2)];
    const uint64_t kind = prng_below(&replica->prng, 8);
    struct collection reader = {0};
    if (kind == 0) {
        open_tree(&replica->bench, key, &reader);
        read_some(replica, &reader.trees[0]);
    }
    struct collection writer;
    open_tree(&replica->bench, key, &writer);
    read_some(replica, &writer.trees[0]);
    change_some(replica, &writer.trees[0]);
    if (kind != 1) {
        collection_save(&writer);
    }
    if (kind == 2) {
        change_some(replica, &writer.trees[0]);
    }
    close_tree(replica, &writer);
    close_tree(replica, &reader);
}

static void run_transaction(struct replica *replica)
{
    struct machine *machine = &replica->bench.machine;
    const struct shard_meta meta = machine->meta;
    const size_t operations = machine->overlay.operation_count;
    for (uint64_t left = 1 + prng_below(&replica->prng, 3); left > 0; left--) {
        run_command(replica);
        overlay_recycle(&machine->overlay, operations);
    }
    if (prng_below(&replica->prng, 8) == 0) {
        machine->meta = meta;
        overlay_rewind(&machine->overlay, operations);
    }
    overlay_recycle(&machine->overlay, 0);
    REQUIRE(garbage_sweep(machine, 2) == Q_OK);
    if (prng_below(&replica->prng, 20) == 0) {
        REQUIRE(machine_commit(machine) == Q_OK);
    }
}

TEST(a_replica_with_the_cache_reads_and_stores_what_one_without_does)
{
    const uint64_t seeds = getenv("QUORATE_LONG") != NULL ? 400 : 16;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct replica replicas[2] = {{.has_cache = true}, {.has_cache = false}};
        for (struct replica *replica = replicas; replica < replicas + 2; replica++) {
            bench_open(&replica->bench);
            prng_init(&replica->prng, seed);
            replica->bench.machine.purge_max = seed % 4 == 0 ? 0 : 4;
            replica->bench.machine.caches->pages_size_max >>= seed % 3 == 0 ? 8 : 0;
            if (!replica->has_cache) {
                machine_caches_free(replica->bench.machine.caches);
                replica->bench.machine.caches = NULL;
            }
            for (int i = 0; i < 400; i++) {
                run_transaction(replica);
            }
            REQUIRE(machine_commit(&replica->bench.machine) == Q_OK);
        }
        EXPECT(page_cache_size(replicas[0].bench.machine.caches->pages) > 0);
        EXPECT(replicas[0].load_count == replicas[1].load_count);
        EXPECT(replicas[0].read_hash == replicas[1].read_hash);
        EXPECT(replicas[0].bench.machine.rows_read == replicas[1].bench.machine.rows_read);
        EXPECT(machine_hash(&replicas[0].bench.machine) ==
               machine_hash(&replicas[1].bench.machine));
        bench_close(&replicas[0].bench);
        bench_close(&replicas[1].bench);
    }
}

/* Whether the first leaf has its own copy of its bytes, as only a cached page has. */
static bool rewrite_first_entry(struct bench *bench, uint8_t letter, size_t size)
{
    static uint8_t value[100000];
    memset(value, letter, size);
    struct collection collection;
    struct tree_entry entry;
    open_tree(bench, "k", &collection);
    REQUIRE(tree_at(&collection.trees[0], 0, &entry));
    const bool was_cached = collection.trees[0].leaf->room != NULL;
    tree_set_at(&collection.trees[0], 0, bytes_of(value, size));
    collection_save(&collection);
    REQUIRE(collection_close(&collection) == Q_OK);
    return was_cached;
}

TEST(a_leaf_stays_decoded_from_its_second_use_on)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    EXPECT(!rewrite_first_entry(&b, 1, 8) && rewrite_first_entry(&b, 2, 8));
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    const size_t size = page_cache_size(b.machine.caches->pages);
    struct collection collection;
    struct tree_entry entry;
    open_tree(&b, "k", &collection);
    const size_t without_root = page_cache_size(b.machine.caches->pages);
    EXPECT(tree_at(&collection.trees[0], 0, &entry) && entry.value.data[0] == 2);
    EXPECT(page_cache_size(b.machine.caches->pages) < without_root);
    REQUIRE(collection_close(&collection) == Q_OK);
    EXPECT(page_cache_size(b.machine.caches->pages) == size);
    bench_close(&b);
}

TEST(a_write_that_changes_nothing_leaves_its_pages_cached)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    EXPECT(!rewrite_first_entry(&b, 'a', 2) && rewrite_first_entry(&b, 'b', 2));
    const size_t size = page_cache_size(b.machine.caches->pages);
    struct collection collection;
    open_tree(&b, "k", &collection);
    tree_set_at(&collection.trees[0], 0, bytes_of_text("bb"));
    REQUIRE(collection_close(&collection) == Q_OK);
    EXPECT(size > 0 && page_cache_size(b.machine.caches->pages) == size);
    bench_close(&b);
}

TEST(a_large_leaf_is_not_kept)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    for (uint8_t letter = 0; letter < 5; letter++) {
        EXPECT(!rewrite_first_entry(&b, letter, 100000));
    }
    bench_close(&b);
}

TEST(one_scan_leaves_no_page_behind_and_many_stay_within_the_limit)
{
    struct bench b;
    bench_open(&b);
    struct machine_caches *caches = b.machine.caches;
    caches->pages_size_max = 100000;
    fill_tree(&b, "k", 2000);
    EXPECT(holds_numbers(&b, "k", 2000) && page_cache_size(caches->pages) == 0);
    EXPECT(holds_numbers(&b, "k", 2000) && page_cache_size(caches->pages) > 10000);
    caches->pages_size_max = 10000;
    EXPECT(holds_numbers(&b, "k", 2000) && page_cache_size(caches->pages) <= 10000);
    bench_close(&b);
}

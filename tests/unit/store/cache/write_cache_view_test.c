/* Snapshots of the write-back cache: what they read from memory, and which layers they release. */
#include "harness/plant_env.h"
#include "store/cache/row.h"
#include "unit/store/cache/cache_bench.h"

static void flush(struct engine *table)
{
    REQUIRE(table->ops->flush(table, true) == Q_OK);
}

static void evict_all(struct engine *table)
{
    flush(table);
    write_cache_resize(table, 1);
    write_cache_resize(table, MEMORY);
}

/* Reads that the hash table has not answered. */
static uint64_t slow_reads(const struct engine *table)
{
    return write_cache_stats(table).misses + write_cache_stats(table).rows;
}

TEST(a_snapshot_reads_unchanged_rows_from_memory_while_other_keys_are_written_and_flushed)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    REQUIRE(put(table, 1, 7) == Q_OK && put(table, 2, 7) == Q_OK && put(bench.below, 3, 7) == Q_OK);
    flush(table);
    struct engine_snapshot *snapshot = table->ops->snapshot_new(table);
    REQUIRE(put(table, 2, 8) == Q_OK);
    flush(table);
    EXPECT(get_at(table, snapshot, 1) == 7 && slow_reads(table) == 0);
    EXPECT(get_at(table, snapshot, 2) == 7 && slow_reads(table) == 1);
    for (int i = 0; i < 3; i++) {
        EXPECT(get_at(table, snapshot, 3) == 7 && get_at(table, snapshot, 4) == 0);
    }
    EXPECT(slow_reads(table) == 3);
    table->ops->snapshot_free(table, snapshot);
    bench_close(&bench);
}

TEST(a_snapshot_sees_no_later_write_that_was_evicted_or_read_again)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    REQUIRE(put(bench.below, 1, 7) == Q_OK);
    struct engine_snapshot *snapshot = table->ops->snapshot_new(table);
    REQUIRE(put(table, 1, 8) == Q_OK && put(table, 2, 8) == Q_OK);
    evict_all(table);
    EXPECT(get_at(table, snapshot, 1) == 7 && get_at(table, snapshot, 2) == 0);
    REQUIRE(get(table, 1) == 8 && get(table, 2) == 8 && write_cache_stats(table).misses == 2);
    EXPECT(get_at(table, snapshot, 1) == 7 && get_at(table, snapshot, 2) == 0);
    table->ops->snapshot_free(table, snapshot);
    bench_close(&bench);
}

TEST(a_snapshot_sees_no_later_deletion_or_ingestion_of_a_range)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    REQUIRE(put(bench.below, 1, 7) == Q_OK && put(bench.below, 2, 7) == Q_OK && get(table, 1) == 7);
    const struct engine_operation deletion = {.kind = ENGINE_DELETE, .key = key_of(3, from)};
    REQUIRE(table->ops->write(table, &deletion, 1) == Q_OK);
    struct engine_snapshot *before = table->ops->snapshot_new(table);
    REQUIRE(write_cache_vacate(table, key_of(0, from), key_of(9, to), false) == Q_EAGAIN);
    EXPECT(get_at(table, before, 1) == 7 && get_at(table, before, 2) == 7);
    REQUIRE(write_cache_vacate(table, key_of(0, from), key_of(9, to), true) == Q_OK);
    REQUIRE(put(table, 10, 7) == Q_OK);
    struct engine_snapshot *vacant = table->ops->snapshot_new(table);
    for (uint64_t number = 1; number <= 3; number++) {
        REQUIRE(put(bench.below, number, 8) == Q_OK);
    }
    for (int round = 0; round < 3; round++) {
        for (uint64_t number = 1; number <= 3; number++) {
            EXPECT(get_at(table, before, number) == (number < 3 ? 7 : 0));
            EXPECT(get_at(table, vacant, number) == 0 && get(table, number) == 8);
        }
        write_cache_end_vacancy(table);
        flush(table);
    }
    table->ops->snapshot_free(table, before);
    table->ops->snapshot_free(table, vacant);
    bench_close(&bench);
}

TEST(a_snapshot_releases_flushed_layers_also_under_an_open_iterator_but_not_while_it_is_lent)
{
    enum { ROWS = 1000 };
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    for (uint64_t i = 0; i < ROWS; i++) {
        REQUIRE(put(table, i, i + 1) == Q_OK);
    }
    struct engine *reader = engine_reader_new(table);
    struct engine_snapshot *snapshot = reader->ops->snapshot_new(reader);
    struct engine_iterator *at =
        reader->ops->iterator_new(reader, snapshot, (struct bytes){0}, (struct bytes){0});
    REQUIRE(reader->ops->iterator_next(at));
    struct bytes value = reader->ops->iterator_value(at);
    engine_snapshot_lend(reader, snapshot, true);
    evict_all(table);
    const size_t memory = write_cache_stats(table).memory;
    EXPECT(engine_is_full_of_snapshots(table));
    REQUIRE(put(table, 5, 0) == Q_OK);
    engine_snapshot_lend(reader, snapshot, false);
    evict_all(table);
    EXPECT(write_cache_stats(table).memory < memory - ROWS * sizeof(struct row));
    EXPECT(!engine_is_full_of_snapshots(table));
    for (uint64_t expected = 1; expected <= ROWS; expected++) {
        REQUIRE(bytes_equal(value, bytes_of(&expected, sizeof expected)));
        REQUIRE(reader->ops->iterator_next(at) == (expected < ROWS));
        value = reader->ops->iterator_value(at);
    }
    reader->ops->iterator_free(at);
    reader->ops->snapshot_free(reader, snapshot);
    engine_reader_free(table, reader);
    bench_close(&bench);
}

/* Keeps several snapshots of different ages open, each with an iterator that moves slowly. */
TEST(old_snapshots_are_those_of_a_plain_engine_through_flushes_and_evictions)
{
    enum { OPEN = 4 };
    struct bench bench;
    bench_open(&bench);
    struct engine *const pair[2] = {bench.table, memory_engine_new()};
    struct engine_snapshot *snapshots[OPEN][2] = {{NULL}};
    struct engine_iterator *at[OPEN][2] = {{NULL}};
    struct prng prng;
    prng_init(&prng, 3);
    for (size_t round = 0; round < 8000; round++) {
        const size_t which = (size_t)prng_below(&prng, OPEN);
        const uint64_t number = prng_below(&prng, prng_chance(&prng, 1, 3) ? 40 : KEYS);
        const bool is_renewed = at[which][0] == NULL || prng_chance(&prng, 1, 40);
        for (size_t i = 0; i < 2 && is_renewed; i++) {
            char from[KEY_SIZE];
            pair[i]->ops->iterator_free(at[which][i]);
            pair[i]->ops->snapshot_free(pair[i], snapshots[which][i]);
            snapshots[which][i] = pair[i]->ops->snapshot_new(pair[i]);
            at[which][i] = pair[i]->ops->iterator_new(pair[i], snapshots[which][i],
                                                      key_of(number, from), (struct bytes){0});
        }
        bench.may_flush = prng_chance(&prng, 1, 30);
        if (prng_chance(&prng, 1, is_renewed ? 2 : 100)) {
            evict_all(pair[0]);
        }
        write_random(&prng, pair);
        (void)step_alike(pair, at[which]);
        for (uint64_t key = number; key < number + 10; key++) {
            REQUIRE(key % 2 == 0 || get(pair[0], key) == get(pair[1], key));
            REQUIRE(get_at(pair[0], snapshots[which][0], key) ==
                    get_at(pair[1], snapshots[which][1], key));
        }
    }
    EXPECT(write_cache_stats(bench.table).flushes > 100);
    for (size_t i = 0; i < (size_t)2 * OPEN; i++) {
        pair[i % 2]->ops->iterator_free(at[i / 2][i % 2]);
        pair[i % 2]->ops->snapshot_free(pair[i % 2], snapshots[i / 2][i % 2]);
    }
    pair[1]->ops->close(pair[1]);
    bench_close(&bench);
}

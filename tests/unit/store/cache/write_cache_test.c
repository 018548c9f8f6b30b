/* store/cache/write_cache, with its layers and views: against a plain engine that gets the same
 * batches. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/plant_env.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/threads/flush_thread.h"
#include "store/cache/fetched_rows.h"
#include "unit/store/cache/cache_bench.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

/* A scan without writes between its steps, which records gaps and uses them. */
static void scan_at_rest(struct engine *const pair[2], uint64_t first, uint64_t end)
{
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    struct engine_iterator *at[2];
    for (size_t i = 0; i < 2; i++) {
        at[i] = pair[i]->ops->iterator_new(pair[i], NULL, key_of(first, from), key_of(end, to));
    }
    while (step_alike(pair, at)) {
    }
    for (size_t i = 0; i < 2; i++) {
        pair[i]->ops->iterator_free(at[i]);
    }
}

/* One scan, of a snapshot or not, with writes and reads between its steps. */
static void scan_while_writing(struct prng *prng, struct engine *const pair[2])
{
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    const uint64_t first = prng_chance(prng, 1, 3) ? 0 : prng_below(prng, KEYS);
    struct engine_snapshot *snapshots[2] = {NULL, NULL};
    struct engine_iterator *at[2];
    for (size_t i = prng_chance(prng, 1, 2) ? 0 : 2; i < 2; i++) {
        snapshots[i] = pair[i]->ops->snapshot_new(pair[i]);
    }
    for (size_t i = 0; i < 10; i++) {
        write_random(prng, pair);
    }
    for (size_t i = 0; i < 2; i++) {
        at[i] = pair[i]->ops->iterator_new(pair[i], snapshots[i], key_of(first, from),
                                           key_of(first + 200, to));
    }
    while (step_alike(pair, at)) {
        const uint64_t number = prng_below(prng, KEYS);
        const struct bytes soon[] = {key_of(number, from), key_of(first, to)};
        engine_prefetch(pair[0], soon, 2);
        REQUIRE(get(pair[0], number) == get(pair[1], number));
        REQUIRE(get_at(pair[0], snapshots[0], number) == get_at(pair[1], snapshots[1], number));
        if (prng_chance(prng, 1, 5)) {
            write_random(prng, pair);
            scan_at_rest(pair, number, number + 60);
        }
    }
    for (size_t i = 0; i < 2; i++) {
        pair[i]->ops->iterator_free(at[i]);
        pair[i]->ops->snapshot_free(pair[i], snapshots[i]);
        REQUIRE(pair[i]->ops->flush(pair[i], false) == Q_OK);
    }
}

/* Reads a row below the table, as a fetch thread does. */
static void fetch(const struct bench *bench, struct fetched_rows *rows, uint64_t number)
{
    char key[KEY_SIZE];
    struct write_cache_offer row = {
        write_cache_below_version(bench->table), key_of(number, key), {0}};
    struct engine_value value;
    if (engine_get(bench->below, row.key, &value) == Q_OK) {
        row.value = value.bytes;
        REQUIRE(fetched_rows_add(rows, row));
        engine_value_release(bench->below, &value);
    }
}

TEST(a_fetched_row_is_read_without_a_second_lookup)
{
    struct bench bench;
    bench_open(&bench);
    REQUIRE(put(bench.below, 1, 7) == Q_OK);
    struct fetched_rows rows = {0};
    fetch(&bench, &rows, 1);
    REQUIRE(put(bench.table, 2, 8) == Q_OK);
    fetched_rows_deliver(&rows, bench.table);
    EXPECT(get(bench.table, 1) == 7 && write_cache_stats(bench.table).misses == 0);
    bench_close(&bench);
}

TEST(a_fetched_row_never_replaces_a_write_or_a_deletion)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *const pair[2] = {bench.table, memory_engine_new()};
    struct prng prng;
    prng_init(&prng, 2);
    for (size_t round = 0; round < 150; round++) {
        bench.may_flush = prng_chance(&prng, 1, 2);
        struct fetched_rows rows = {0};
        const uint64_t first = prng_below(&prng, KEYS);
        for (uint64_t i = 0; i < 200; i++) {
            fetch(&bench, &rows, (first + i) % KEYS);
        }
        for (uint64_t left = prng_below(&prng, 60); left > 0; left--) {
            write_random(&prng, pair);
        }
        write_cache_resize(bench.table, prng_chance(&prng, 1, 3) ? MEMORY / 8 : MEMORY);
        write_cache_resize(bench.table, MEMORY);
        fetched_rows_deliver(&rows, bench.table);
        for (uint64_t i = 0; i < 200; i++) {
            REQUIRE(get(pair[0], (first + i) % KEYS) == get(pair[1], (first + i) % KEYS));
        }
    }
    EXPECT(write_cache_stats(bench.table).flushes > 0);
    pair[1]->ops->close(pair[1]);
    bench_close(&bench);
}

TEST(a_row_that_was_fetched_from_a_vacant_range_is_not_cached)
{
    struct bench bench;
    bench_open(&bench);
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    REQUIRE(write_cache_vacate(bench.table, key_of(0, from), key_of(9, to), true) == Q_OK);
    REQUIRE(put(bench.below, 1, 7) == Q_OK);
    struct fetched_rows rows = {0};
    fetch(&bench, &rows, 1);
    fetched_rows_deliver(&rows, bench.table);
    fetch(&bench, &rows, 1);
    REQUIRE(put(bench.below, 1, 8) == Q_OK);
    write_cache_end_vacancy(bench.table);
    fetched_rows_deliver(&rows, bench.table);
    EXPECT(get(bench.table, 1) == 8);
    bench_close(&bench);
}

/* After an ingestion, newly cached rows count as newer than the sealed layers. */
TEST(a_fetched_row_is_not_cached_while_a_sealed_layer_deletes_its_range)
{
    struct bench bench;
    bench_open(&bench);
    char from[KEY_SIZE];
    char to[KEY_SIZE];
    REQUIRE(put(bench.below, 1, 7) == Q_OK);
    REQUIRE(write_cache_vacate(bench.table, key_of(20, from), key_of(29, to), true) == Q_OK);
    const struct engine_operation deletion = {ENGINE_DELETE_RANGE, key_of(0, from), key_of(9, to)};
    REQUIRE(bench.table->ops->write(bench.table, &deletion, 1) == Q_OK);
    REQUIRE(bench.table->ops->flush(bench.table, false) == Q_OK);
    write_cache_end_vacancy(bench.table);
    struct fetched_rows rows = {0};
    fetch(&bench, &rows, 1);
    fetched_rows_deliver(&rows, bench.table);
    EXPECT(get(bench.table, 1) == 0);
    bench_close(&bench);
}

TEST(fetched_rows_take_bounded_memory)
{
    static const uint8_t value[FETCHED_VALUE_SIZE_MAX + 1];
    struct write_cache_offer row = {.key = bytes_of_text("key"),
                                    .value = bytes_of(value, sizeof value)};
    struct fetched_rows rows = {0};
    EXPECT(!fetched_rows_add(&rows, row));
    row.value.size--;
    for (size_t i = 1; i < FETCHED_ROWS_SIZE_MAX / FETCHED_VALUE_SIZE_MAX; i++) {
        EXPECT(fetched_rows_add(&rows, row));
    }
    EXPECT(!fetched_rows_add(&rows, row));
    fetched_rows_deinit(&rows);
}

TEST(reads_and_scans_are_those_of_a_plain_engine_however_late_the_flusher_is)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *const pair[2] = {bench.table, memory_engine_new()};
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t round = 0; round < 200; round++) {
        bench.may_flush = prng_chance(&prng, 1, 3);
        scan_while_writing(&prng, pair);
    }
    const struct write_cache_stats stats = write_cache_stats(bench.table);
    EXPECT(stats.stalls > 0 && stats.hits > 0 && stats.misses > 0);
    pair[1]->ops->close(pair[1]);
    bench_close(&bench);
}

/* As the server has it. */
struct real {
    struct temporary_directory directory;
    struct flush_thread thread;
    struct engine *rocks;
    struct engine *table;
};

static void real_open(struct real *real)
{
    char error[256];
    const struct write_cache_options options = {
        .memory_max = MEMORY, .gap_rows_min = 1, .flusher = flush_thread_init(&real->thread)};
    const struct rocks_settings settings = {.urgency = &real->thread.urgency,
                                            .cache_size = ROCKS_CACHE_SIZE_DEFAULT};
    REQUIRE(rocks_open_below_cache(real->directory.path, &settings, &real->rocks, error,
                                   sizeof error) == Q_OK);
    real->table = write_cache_new(real->rocks, &options);
}

static void real_close(const struct real *real)
{
    REQUIRE(real->table->ops->flush(real->table, true) == Q_OK);
    real->table->ops->close(real->table);
    real->rocks->ops->close(real->rocks);
}

TEST(they_are_so_over_rocksdb_with_a_thread_that_flushes_and_over_restarts)
{
    struct real real;
    temporary_directory_make(&real.directory);
    struct engine *plain = memory_engine_new();
    struct prng prng;
    prng_init(&prng, 2);
    for (size_t life = 0; life < 3; life++) {
        real_open(&real);
        for (size_t round = 0; round < 20; round++) {
            scan_while_writing(&prng, (struct engine *[]){real.table, plain});
        }
        EXPECT(write_cache_stats(real.table).flushes > 4); /* Enough for a compaction. */
        real_close(&real);
    }
    plain->ops->close(plain);
    temporary_directory_remove(&real.directory);
}

static void delete_key(struct engine *engine, uint64_t number)
{
    char key[KEY_SIZE];
    const struct engine_operation operation = {.kind = ENGINE_DELETE, .key = key_of(number, key)};
    REQUIRE(engine->ops->write(engine, &operation, 1) == Q_OK);
}

/* The value of the first key from `number` on; 0 = there is none. */
static uint64_t first_value(struct engine *engine, uint64_t number)
{
    char key[KEY_SIZE];
    uint64_t found = 0;
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, key_of(number, key), bytes_of_text("z"));
    if (engine->ops->iterator_next(iterator)) {
        memcpy(&found, engine->ops->iterator_value(iterator).data, sizeof found);
    }
    engine->ops->iterator_free(iterator);
    return found;
}

TEST(draining_a_queue_steps_over_each_deleted_row_once)
{
    struct bench bench;
    bench_open(&bench);
    for (uint64_t i = 1; i <= KEYS; i++) {
        REQUIRE(put(bench.table, i, i) == Q_OK);
    }
    for (uint64_t i = 1; i <= KEYS; i++) {
        REQUIRE(first_value(bench.table, 0) == i);
        delete_key(bench.table, i);
    }
    EXPECT(first_value(bench.table, 0) == 0 && write_cache_stats(bench.table).skipped == KEYS);
    bench_close(&bench);
}

TEST(deleted_rows_in_rocksdb_are_crossed_once_although_new_keys_come_before_them)
{
    struct real real;
    temporary_directory_make(&real.directory);
    real_open(&real);
    /* The snapshot keeps compactions from dropping the tombstones. */
    struct engine_snapshot *snapshot = real.rocks->ops->snapshot_new(real.rocks);
    for (uint64_t i = 0; i < KEYS; i++) {
        delete_key(real.table, KEYS + i);
    }
    for (uint64_t i = 1; i <= 100; i++) {
        REQUIRE(i % 20 != 1 || real.table->ops->flush(real.table, true) == Q_OK);
        REQUIRE(put(real.table, i, i) == Q_OK && first_value(real.table, i) == i);
        REQUIRE(first_value(real.table, i / 2 + 1) == i / 2 + 1);
    }
    EXPECT(write_cache_stats(real.table).skipped == KEYS);
    real.rocks->ops->snapshot_free(real.rocks, snapshot);
    real_close(&real);
    temporary_directory_remove(&real.directory);
}

TEST(partly_flushed_deletions_are_crossed_once_also_in_an_old_snapshot)
{
    struct real real;
    temporary_directory_make(&real.directory);
    real_open(&real);
    struct engine_snapshot *keeps_tombstones = real.rocks->ops->snapshot_new(real.rocks);
    for (uint64_t i = 0; i < KEYS; i++) {
        delete_key(real.table, i);
        REQUIRE(i % 100 != 99 || put(real.table, i, i) == Q_OK);
    }
    REQUIRE(real.table->ops->flush(real.table, true) == Q_OK);
    struct bench bench = {0};
    struct engine *table = write_cache_new(
        real.rocks,
        &(struct write_cache_options){.memory_max = MEMORY, .flusher = {&bench, start, finish}});
    for (uint64_t i = 99; i < KEYS; i += 100) {
        delete_key(table, i);
    }
    EXPECT(first_value(table, 0) == 0 && first_value(table, 0) == 0);
    EXPECT(write_cache_stats(table).skipped == KEYS);

    struct engine_snapshot *snapshot = table->ops->snapshot_new(table);
    REQUIRE(put(table, 7, 7) == Q_OK);
    for (int i = 0; i < 3; i++) {
        struct engine_iterator *old =
            table->ops->iterator_new(table, snapshot, bytes_of_text("0"), bytes_of_text("z"));
        EXPECT(!table->ops->iterator_next(old));
        table->ops->iterator_free(old);
    }
    EXPECT(write_cache_stats(table).skipped == (uint64_t)2 * KEYS && first_value(table, 0) == 7);
    table->ops->snapshot_free(table, snapshot);
    table->ops->close(table);
    real.rocks->ops->snapshot_free(real.rocks, keeps_tombstones);
    real_close(&real);
    temporary_directory_remove(&real.directory);
}

TEST(a_gap_that_is_found_during_a_flush_hides_no_row_of_an_older_snapshot)
{
    struct real real;
    temporary_directory_make(&real.directory);
    real_open(&real);
    REQUIRE(put(real.table, 1, 1) == Q_OK && real.table->ops->flush(real.table, true) == Q_OK);
    struct bench bench = {0};
    struct engine *table = write_cache_new(
        real.rocks, &(struct write_cache_options){.memory_max = MEMORY,
                                                  .gap_rows_min = 1,
                                                  .flusher = {&bench, start, finish}});
    struct engine_snapshot *snapshot = table->ops->snapshot_new(table);
    delete_key(table, 1);
    /* The flusher's job has run, and the table has not seen its end. */
    REQUIRE(table->ops->flush(table, false) == Q_OK);
    REQUIRE(bench.job != NULL && bench.job(bench.argument) == Q_OK);
    EXPECT(first_value(table, 0) == 0);
    struct engine_iterator *old =
        table->ops->iterator_new(table, snapshot, bytes_of_text("0"), bytes_of_text("z"));
    EXPECT(table->ops->iterator_next(old));
    table->ops->iterator_free(old);
    table->ops->snapshot_free(table, snapshot);
    table->ops->close(table);
    real_close(&real);
    temporary_directory_remove(&real.directory);
}

TEST(no_gap_hides_rows_that_are_given_to_the_engine_below)
{
    struct bench bench;
    bench_open(&bench);
    char keys[2][KEY_SIZE];
    delete_key(bench.table, 1);
    EXPECT(first_value(bench.table, 0) == 0);
    REQUIRE(write_cache_vacate(bench.table, key_of(5, keys[0]), key_of(9, keys[1]), true) == Q_OK);
    delete_key(bench.table, 2);
    EXPECT(first_value(bench.table, 0) == 0);
    EXPECT(put(bench.below, 7, 7) == Q_OK && first_value(bench.table, 0) == 7);
    write_cache_end_vacancy(bench.table);
    EXPECT(first_value(bench.table, 0) == 7);
    bench_close(&bench);
}

TEST(a_flush_does_not_write_over_the_file_that_a_crash_left_with_two_names)
{
    struct real real;
    temporary_directory_make(&real.directory);
    real_open(&real);
    EXPECT(put(real.table, 1, 11) == Q_OK);
    real_close(&real);
    char path[sizeof real.directory.path + 16];
    glob_t files;
    (void)snprintf(path, sizeof path, "%s/*.sst", real.directory.path);
    REQUIRE(glob(path, 0, NULL, &files) == 0);
    (void)snprintf(path, sizeof path, "%s/incoming", real.directory.path);
    EXPECT(link(files.gl_pathv[0], path) == 0);
    globfree(&files);
    real_open(&real);
    EXPECT(put(real.table, 2, 22) == Q_OK);
    real_close(&real);
    real_open(&real);
    EXPECT(get(real.table, 1) == 11 && get(real.table, 2) == 22);
    real_close(&real);
    temporary_directory_remove(&real.directory);
}

TEST(what_is_below_is_a_prefix_of_the_writes_and_memory_stays_bounded)
{
    struct bench bench;
    bench_open(&bench);
    uint64_t below = 0;
    for (uint64_t i = 0; i < 10000; i++) {
        REQUIRE(put(bench.table, i, 1) == Q_OK);
        REQUIRE(write_cache_stats(bench.table).memory < MEMORY + MEMORY / 4);
    }
    for (uint64_t i = 0; i < 10000; i++) {
        REQUIRE(get(bench.below, i) == 0 || below++ == i);
    }
    EXPECT(below > 8000 && below < 10000);
    bench_close(&bench);
}

TEST(layers_that_snapshots_keep_alive_are_counted_and_make_the_others_smaller)
{
    enum { SNAPSHOTS = 4 };
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    struct engine_snapshot *snapshots[SNAPSHOTS];
    size_t most = 0;
    for (uint64_t i = 0; i < (uint64_t)(SNAPSHOTS + 1) * 2000; i++) {
        REQUIRE(put(table, i, 1) == Q_OK);
        if (i % 2000 == 1999 && i / 2000 < SNAPSHOTS) {
            snapshots[i / 2000] = table->ops->snapshot_new(table);
        }
        most = write_cache_stats(table).memory > most ? write_cache_stats(table).memory : most;
    }
    EXPECT(most > MEMORY && most < 5 * MEMORY / 2);
    for (size_t i = 0; i < SNAPSHOTS; i++) {
        table->ops->snapshot_free(table, snapshots[i]);
    }
    write_cache_poll(table);
    EXPECT(write_cache_stats(table).memory <= MEMORY + MEMORY / 16);
    bench_close(&bench);
}

TEST(a_key_that_is_written_again_takes_no_more_memory)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(put(bench.table, 7, 1) == Q_OK);
    const size_t memory = write_cache_stats(bench.table).memory;
    for (uint64_t i = 1; i < 10000; i++) {
        REQUIRE(put(bench.table, 7, get(bench.table, 7) + 1) == Q_OK);
    }
    EXPECT(get(bench.table, 7) == 10000 && write_cache_stats(bench.table).memory == memory);
    bench_close(&bench);
}

TEST(rows_that_are_written_again_and_again_are_not_flushed_while_they_fit)
{
    struct bench bench;
    bench_open(&bench);
    bench.may_flush = true;
    for (uint64_t i = 0; i < 20000; i++) {
        REQUIRE(put(bench.table, i / 2 % 500, i) == Q_OK);
    }
    EXPECT(write_cache_stats(bench.table).memory > MEMORY / 4 &&
           write_cache_stats(bench.table).flushes == 0);
    bench.may_flush = false;
    for (uint64_t i = 0; i < 20000; i++) {
        REQUIRE(put(bench.table, i / 2, i) == Q_OK);
        REQUIRE(write_cache_stats(bench.table).memory < MEMORY + MEMORY / 4);
    }
    EXPECT(write_cache_stats(bench.table).stalls > 0);
    bench_close(&bench);
}

TEST(one_key_that_is_written_with_every_other_does_not_put_off_a_flush)
{
    struct bench bench;
    bench_open(&bench);
    bench.may_flush = true;
    for (uint64_t i = 1; write_cache_stats(bench.table).flushes == 0; i++) {
        REQUIRE(put(bench.table, i, 1) == Q_OK && put(bench.table, 0, i) == Q_OK);
    }
    EXPECT(write_cache_stats(bench.table).memory < MEMORY / 2);
    bench_close(&bench);
}

TEST(a_snapshot_costs_one_copy_of_a_key_however_often_that_is_read_and_written)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(put(bench.table, 7, 1) == Q_OK);
    struct engine_snapshot *snapshot = bench.table->ops->snapshot_new(bench.table);
    const size_t memory = write_cache_stats(bench.table).memory;
    for (uint64_t i = 1; i < 100; i++) {
        REQUIRE(put(bench.table, 7, get(bench.table, 7) + 1) == Q_OK);
    }
    EXPECT(get(bench.table, 7) == 100 && write_cache_stats(bench.table).memory < memory + 100);
    bench.table->ops->snapshot_free(bench.table, snapshot);
    bench_close(&bench);
}

TEST(keys_that_fit_stay_in_memory_through_flushes_and_so_do_hot_ones_among_many)
{
    struct bench bench;
    bench_open(&bench);
    bench.may_flush = true;
    for (uint64_t i = 0; i < 7000; i++) {
        REQUIRE(put(bench.table, i % 700, get(bench.table, i % 700) + 1) == Q_OK);
        REQUIRE(i % 300 > 0 || bench.table->ops->flush(bench.table, false) == Q_OK);
    }
    EXPECT(write_cache_stats(bench.table).misses == 700 &&
           write_cache_stats(bench.table).flushes > 20);
    for (uint64_t i = 0; i < 20000; i++) {
        REQUIRE(get(bench.table, i % 20) == 10 && get(bench.table, 1000 + i) == 0);
        REQUIRE(write_cache_stats(bench.table).memory < MEMORY + MEMORY / 4);
    }
    EXPECT(write_cache_stats(bench.table).misses < 700 + 20000 + 20);
    bench_close(&bench);
}

TEST(large_rows_that_are_not_read_again_do_not_push_out_small_ones)
{
    enum { SMALL = 400, ROUNDS = 10 };
    static const uint8_t value[4000];
    struct bench bench;
    bench_open(&bench);
    bench.may_flush = true;
    for (uint64_t i = 0; i < SMALL; i++) {
        REQUIRE(put(bench.table, i, 1) == Q_OK);
    }
    for (uint64_t i = 0; i < (uint64_t)ROUNDS * SMALL; i++) {
        char key[KEY_SIZE];
        const struct engine_operation large = {ENGINE_PUT, key_of(SMALL + i, key),
                                               bytes_of(value, sizeof value)};
        REQUIRE(i % 8 > 0 || bench.table->ops->write(bench.table, &large, 1) == Q_OK);
        REQUIRE(get(bench.table, i % SMALL) == 1);
    }
    EXPECT(write_cache_stats(bench.table).misses < ROUNDS * SMALL / 20);
    bench_close(&bench);
}

TEST(a_value_stays_as_it_is_however_often_it_is_pinned_and_whatever_becomes_of_its_row)
{
    struct bench bench;
    bench_open(&bench);
    char key[KEY_SIZE];
    struct engine_value values[100];
    for (uint64_t i = 0; i < 100; i++) {
        REQUIRE(i % 50 > 0 || put(bench.table, 7, i / 50) == Q_OK);
        REQUIRE(engine_get(bench.table, key_of(7, key), &values[i]) == Q_OK);
    }
    for (uint64_t i = 8; i < 10000; i++) {
        REQUIRE(put(bench.table, i, 5) == Q_OK);
    }
    for (uint64_t i = 0; i < 100; i++) {
        const uint64_t written = i / 50;
        EXPECT(bytes_equal(values[i].bytes, bytes_of(&written, sizeof written)));
        engine_value_release(bench.table, &values[i]);
    }
    bench_close(&bench);
}

TEST(a_row_that_grows_step_by_step_takes_memory_by_its_size)
{
    static const uint8_t value[1000];
    struct bench bench;
    bench_open(&bench);
    struct engine_operation page = {.kind = ENGINE_PUT, .key = bytes_of_text("page")};
    for (size_t size = 10; size <= sizeof value; size += 10) {
        page.value = bytes_of(value, size);
        REQUIRE(bench.table->ops->write(bench.table, &page, 1) == Q_OK);
    }
    EXPECT(write_cache_stats(bench.table).memory <
           4 * sizeof value); /* All its versions have 50 kB. */
    bench_close(&bench);
}

TEST(what_was_read_from_below_is_cached_until_its_range_is_deleted)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(put(bench.below, 7, 1) == Q_OK);
    EXPECT(get(bench.table, 7) == 1);
    EXPECT(get(bench.table, 7) == 1 && write_cache_stats(bench.table).misses == 1);
    const struct engine_operation all = {ENGINE_DELETE_RANGE, bytes_of_text("0"),
                                         bytes_of_text("1")};
    EXPECT(bench.table->ops->write(bench.table, &all, 1) == Q_OK);
    EXPECT(get(bench.table, 7) == 0);
    EXPECT(bench.table->ops->flush(bench.table, true) == Q_OK && get(bench.table, 7) == 0);
    bench_close(&bench);
}

TEST(a_failed_flush_is_final_and_loses_nothing_that_can_be_read)
{
    struct bench bench;
    bench_open(&bench);
    struct engine *table = bench.table;
    struct engine_value value;
    EXPECT(put(table, 7, 1) == Q_OK);
    bench.disk_error = Q_ENOSPC;
    EXPECT(table->ops->flush(table, true) == Q_ENOSPC);
    bench.disk_error = Q_OK;
    EXPECT(put(table, 8, 1) == Q_ENOSPC && table->ops->flush(table, true) == Q_ENOSPC);
    EXPECT(table->ops->get_persisted(table, bytes_of_text("k"), &value) == Q_ENOSPC);
    EXPECT(get(table, 7) == 1 && get(table, 8) == 0 && get(bench.below, 7) == 0);
    bench_close(&bench);
}

TEST(several_writes_after_a_check_for_a_stall_do_not_wait_for_the_flusher)
{
    struct bench bench;
    bench_open(&bench);
    uint64_t number = 0;
    while (!write_cache_is_stalled(bench.table) && number < 20000) {
        for (int i = 0; i < 100; i++) {
            EXPECT(put(bench.table, number++, 1) == Q_OK);
        }
    }
    EXPECT(write_cache_is_stalled(bench.table) && write_cache_stats(bench.table).flushes == 0);
    for (int i = 0; i < 1000; i++) {
        EXPECT(put(bench.table, number++, 1) == Q_OK);
    }
    EXPECT(write_cache_stats(bench.table).flushes > 0);
    bench_close(&bench);
}

static void read_keys(struct engine *table, uint64_t count)
{
    for (uint64_t number = 0; number < count; number++) {
        REQUIRE(get_at(table, NULL, number) == 1);
    }
}

TEST(memory_beyond_that_of_the_layers_keeps_flushed_rows_and_a_full_cache_counts_its_misses)
{
    enum { COUNT = 8000 };
    struct bench bench = {.below = memory_engine_new(), .may_flush = true};
    struct write_cache_options options = {
        .memory_max = 16 * MEMORY, .unflushed_max = MEMORY, .flusher = {&bench, start, finish}};
    bench.table = write_cache_new(bench.below, &options);
    for (uint64_t number = 0; number < COUNT; number++) {
        EXPECT(put(bench.table, number, 1) == Q_OK &&
               write_cache_stats(bench.table).unflushed < MEMORY);
    }
    read_keys(bench.table, COUNT);
    EXPECT(write_cache_stats(bench.table).misses == 0);
    EXPECT(bench.table->ops->flush(bench.table, true) == Q_OK);
    bench.table->ops->close(bench.table);

    bench.table = write_cache_new(bench.below, &options);
    read_keys(bench.table, COUNT);
    EXPECT(write_cache_stats(bench.table).misses == COUNT &&
           write_cache_stats(bench.table).capacity_misses == 0);
    write_cache_resize(bench.table, 3 * MEMORY);
    read_keys(bench.table, COUNT);
    EXPECT(write_cache_stats(bench.table).capacity_misses > COUNT / 4);
    bench_close(&bench);
}

/* store/rocks/rocks_scratch: preloaded rows are read back, and overwritten ones do not pile up. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_scratch.h"
#include "store/rocks/rocks_space.h"

#define KEYS       UINT64_C(1024)
#define VALUE_SIZE 10000 /* So that the rows fill several files. */
#define DATA_SIZE  (KEYS * VALUE_SIZE)
/* A batch overwrites every so many keys. */
#define STRIDE UINT64_C(16)

struct scratch {
    struct temporary_directory directory;
    struct flush_urgency urgency;
    struct engine *rocks;
    struct rocks_preload *preload;
};

struct test_row {
    uint8_t key[8];
    uint64_t value[VALUE_SIZE / 8];
};

static struct engine_operation make_row(struct test_row *row, uint64_t number, uint64_t version)
{
    for (size_t i = 0; i < sizeof row->key; i++) {
        row->key[i] = (uint8_t)(number >> (56 - 8 * i));
    }
    struct prng prng;
    prng_init(&prng, version * KEYS + number);
    for (size_t i = 0; i < VALUE_SIZE / 8; i++) {
        row->value[i] = prng_next(&prng);
    }
    return (struct engine_operation){ENGINE_PUT, bytes_of(row->key, sizeof row->key),
                                     bytes_of(row->value, sizeof row->value)};
}

static int preload_row(struct scratch *scratch, uint64_t number)
{
    struct test_row row;
    const struct engine_operation put = make_row(&row, number, 0);
    return rocks_preload_put(scratch->preload, put.key, put.value);
}

static void open_preloaded(struct scratch *scratch)
{
    char error[512];
    *scratch = (struct scratch){.urgency.is_urgent = true};
    temporary_directory_make(&scratch->directory);
    const struct rocks_settings settings = {
        .urgency = &scratch->urgency, .cache_size = (size_t)1024 * 1024, .is_scratch = true};
    REQUIRE(rocks_open_below_cache(scratch->directory.path, &settings, &scratch->rocks, error,
                                   sizeof error) == Q_OK);
    const struct scratch_sizes sizes = {DATA_SIZE, DATA_SIZE, DATA_SIZE / STRIDE};
    rocks_scratch_configure(scratch->rocks, sizes);
    scratch->preload = rocks_preload_new(scratch->rocks, scratch->directory.path, sizes);
    for (uint64_t number = 0; number < KEYS; number++) {
        REQUIRE(preload_row(scratch, number) == Q_OK);
    }
    REQUIRE(rocks_preload_finish(scratch->preload) == Q_OK);
}

static void close_scratch(struct scratch *scratch)
{
    rocks_preload_free(scratch->preload);
    scratch->rocks->ops->close(scratch->rocks);
    temporary_directory_remove(&scratch->directory);
}

static bool has_all_rows(struct scratch *scratch, uint64_t version)
{
    bool has_all = true;
    for (uint64_t number = 0; has_all && number < KEYS; number++) {
        struct test_row row;
        struct engine_value value;
        const struct engine_operation put = make_row(&row, number, version);
        if (!engine_may_have(scratch->rocks, put.key) ||
            engine_get(scratch->rocks, put.key, &value) != Q_OK) {
            return false;
        }
        has_all = bytes_equal(value.bytes, put.value);
        engine_value_release(scratch->rocks, &value);
    }
    return has_all;
}

TEST(preloaded_rows_are_found_and_must_ascend)
{
    struct scratch scratch;
    open_preloaded(&scratch);
    EXPECT(preload_row(&scratch, KEYS - 1) == Q_EPROTO && preload_row(&scratch, 0) == Q_EPROTO);
    EXPECT(rocks_preload_finish(scratch.preload) == Q_OK);
    EXPECT(has_all_rows(&scratch, 0));
    close_scratch(&scratch);
}

TEST(overwritten_rows_add_less_than_half_to_the_data)
{
    static struct test_row rows[KEYS / STRIDE];
    struct scratch scratch;
    open_preloaded(&scratch);
    for (uint64_t first = 0; first < STRIDE; first++) {
        struct engine_operation batch[KEYS / STRIDE];
        for (size_t i = 0; i < KEYS / STRIDE; i++) {
            batch[i] = make_row(&rows[i], first + i * STRIDE, 1);
        }
        REQUIRE(scratch.rocks->ops->write(scratch.rocks, batch, KEYS / STRIDE) == Q_OK);
        rocks_scratch_await_compactions(scratch.rocks);
    }
    /* On a starved machine, one wait may end before its compaction has begun. */
    for (int i = 0; i < 60 && rocks_usage(scratch.rocks).size >= DATA_SIZE / 2 * 3; i++) {
        rocks_scratch_await_compactions(scratch.rocks);
    }
    EXPECT(rocks_usage(scratch.rocks).size < DATA_SIZE / 2 * 3);
    EXPECT(has_all_rows(&scratch, 1));
    close_scratch(&scratch);
}

/* Before version 9.10, a compaction beside a snapshot at sequence number 0 drops the rows that have
 * that number (facebook/rocksdb#13155). */
TEST(a_compaction_beside_a_snapshot_of_the_preloaded_rows_keeps_them)
{
    struct scratch scratch;
    open_preloaded(&scratch);
    struct engine_snapshot *snapshot = scratch.rocks->ops->snapshot_new(scratch.rocks);
    static struct test_row rows[2];
    const struct engine_operation batch[] = {make_row(&rows[0], 0, 0),
                                             make_row(&rows[1], KEYS - 1, 0)};
    REQUIRE(scratch.rocks->ops->write(scratch.rocks, batch, 2) == Q_OK);
    rocksdb_compact_range(rocks_handles_of(scratch.rocks).db, NULL, 0, NULL, 0);
    EXPECT(has_all_rows(&scratch, 0));
    scratch.rocks->ops->snapshot_free(scratch.rocks, snapshot);
    close_scratch(&scratch);
}

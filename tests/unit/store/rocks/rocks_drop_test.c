/* store/rocks/rocks_drop: a range deletion frees whole files, and never a row that is needed. */
#include "base/err.h"
#include "base/prng.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_manifest.h"
#include "store/rocks/rocks_options.h"

#include <dlfcn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MIB        ((uint64_t)1024 * 1024)
#define AMPLE      ((uint64_t)1 << 40)
#define PATIENT_MS 120000
#define SHARDS     3
#define ROWS       200 /* Of each shard. */
#define KEYS       ((size_t)SHARDS * ROWS)
#define KEY_SIZE   6
#define SHARD_SIZE ((uint64_t)ROWS * 2048)

static const struct flush_urgency URGENT = {.is_urgent = true};

/* The version of each key; 0 = it is absent. */
struct model {
    uint64_t versions[KEYS];
};

struct bench {
    struct temporary_directory directory;
    struct engine *rocks;
    rocksdb_t *db;
    struct model model;
    uint64_t version;
    size_t value_size;
    uint8_t keys[KEYS + 1][KEY_SIZE];
};

/* RocksDB starts no compaction, and writes many small files when it is told to. */
static void open_engine(struct bench *bench)
{
    char error[512];
    const struct rocks_settings settings = {
        .urgency = &URGENT, .cache_size = MIB, .starts_paused = true};
    REQUIRE(rocks_open_below_cache(bench->directory.path, &settings, &bench->rocks, error,
                                   sizeof error) == Q_OK);
    bench->db = rocks_handles_of(bench->rocks).db;
    rocks_set_option(bench->db, "target_file_size_base", ROWS / 20 * bench->value_size);
}

static void reopen(struct bench *bench)
{
    bench->rocks->ops->close(bench->rocks);
    open_engine(bench);
}

/* The first key of a shard is given as its prefix, as the node does. */
static struct bytes bound_of(const struct bench *bench, size_t key)
{
    return bytes_of(bench->keys[key], key % ROWS == 0 ? KEY_SIZE - 1 : KEY_SIZE);
}

struct keys {
    size_t from;
    size_t to;
};

/* One flush: deletes a range, and then writes rows. */
static void flush(struct bench *bench, struct keys deleted, struct keys written)
{
    struct engine_operation operations[1 + KEYS];
    size_t count = 0;
    if (deleted.from < deleted.to) {
        operations[count++] = (struct engine_operation){
            ENGINE_DELETE_RANGE, bound_of(bench, deleted.from), bound_of(bench, deleted.to)};
    }
    for (size_t key = deleted.from; key < deleted.to; key++) {
        bench->model.versions[key] = 0;
    }
    const size_t words = bench->value_size / sizeof(uint64_t);
    uint64_t *values = malloc((written.to - written.from + 1) * bench->value_size);
    struct prng prng;
    prng_init(&prng, ++bench->version);
    for (size_t key = written.from; key < written.to; key++) {
        uint64_t *value = values + (key - written.from) * words;
        for (size_t i = 0; i < words; i++) {
            value[i] = i == 0 ? bench->version : prng_next(&prng);
        }
        bench->model.versions[key] = bench->version;
        operations[count++] = (struct engine_operation){
            ENGINE_PUT, bytes_of(bench->keys[key], KEY_SIZE), bytes_of(value, bench->value_size)};
    }
    REQUIRE(count == 0 || bench->rocks->ops->write(bench->rocks, operations, count) == Q_OK);
    free(values);
}

static const struct keys NONE = {0, 0};
static const struct keys ALL = {0, KEYS};
static const struct keys SECOND_SHARD = {ROWS, (size_t)2 * ROWS};

static void bench_open(struct bench *bench, size_t value_size)
{
    *bench = (struct bench){.value_size = value_size};
    for (size_t key = 0; key <= KEYS; key++) {
        bench->keys[key][3] = (uint8_t)(1 + key / ROWS);
        bench->keys[key][5] = (uint8_t)(key % ROWS);
    }
    temporary_directory_make(&bench->directory);
    open_engine(bench);
    flush(bench, NONE, ALL);
    rocksdb_compact_range(bench->db, NULL, 0, NULL, 0);
}

static bool holds(struct bench *bench, struct engine_snapshot *snapshot, const struct model *model)
{
    const struct engine_ops *ops = bench->rocks->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(bench->rocks, snapshot, bytes_of(NULL, 0), bytes_of(NULL, 0));
    struct model found = {{0}};
    while (ops->iterator_next(iterator)) {
        const uint8_t *key = ops->iterator_key(iterator).data;
        memcpy(&found.versions[(key[3] - 1) * ROWS + key[5]], ops->iterator_value(iterator).data,
               sizeof(uint64_t));
    }
    const bool is_whole = ops->iterator_error(iterator) == Q_OK;
    ops->iterator_free(iterator);
    return is_whole && memcmp(&found, model, sizeof found) == 0;
}

static void check_and_close(struct bench *bench)
{
    REQUIRE(holds(bench, NULL, &bench->model));
    reopen(bench);
    REQUIRE(holds(bench, NULL, &bench->model));
    bench->rocks->ops->close(bench->rocks);
    temporary_directory_remove(&bench->directory);
}

TEST(the_flush_of_a_range_deletion_drops_its_files_and_counts_only_the_rest_as_garbage)
{
    struct bench bench;
    bench_open(&bench, SHARD_SIZE / ROWS);
    for (int i = 0; i < 3; i++) {
        flush(&bench, SECOND_SHARD, NONE);
        const struct rocks_usage usage = rocks_usage(bench.rocks);
        EXPECT(usage.size < 2 * SHARD_SIZE + SHARD_SIZE / 3);
        EXPECT(usage.garbage > 0 && usage.garbage <= usage.size - 2 * SHARD_SIZE);
    }
    check_and_close(&bench);
}

TEST(a_flush_that_lies_wholly_within_its_own_range_deletion_is_kept)
{
    struct bench bench;
    bench_open(&bench, SHARD_SIZE / ROWS);
    rocks_set_option(bench.db, "max_bytes_for_level_base", SHARD_SIZE); /* Opens a level for it. */
    flush(&bench, SECOND_SHARD, (struct keys){ROWS + 50, ROWS + 60});
    EXPECT(rocks_usage(bench.rocks).level0_files == 0);
    EXPECT(rocks_usage(bench.rocks).size < 2 * SHARD_SIZE + SHARD_SIZE / 2);
    check_and_close(&bench);
}

TEST(no_file_is_dropped_while_an_older_snapshot_exists)
{
    struct bench bench;
    bench_open(&bench, SHARD_SIZE / ROWS);
    const struct model before = bench.model;
    struct engine_snapshot *snapshot = bench.rocks->ops->snapshot_new(bench.rocks);
    flush(&bench, SECOND_SHARD, NONE);
    EXPECT(holds(&bench, snapshot, &before));
    EXPECT(rocks_usage(bench.rocks).garbage > SHARD_SIZE * 9 / 10);
    bench.rocks->ops->snapshot_free(bench.rocks, snapshot);
    check_and_close(&bench);
}

static atomic_bool delays_drop;

/* Replaces RocksDB's function, which is called between the ingestion and the drop. It gives the
 * compaction of the new file time to end, unless that is held back. */
uint64_t rocksdb_get_latest_sequence_number(rocksdb_t *db)
{
    for (int i = 0; i < 300 && atomic_load(&delays_drop) && rocks_level0_measure(db).files > 0;
         i++) {
        (void)usleep(1000);
    }
    uint64_t (*original)(rocksdb_t *) = NULL;
    *(void **)&original = dlsym(RTLD_NEXT, "rocksdb_get_latest_sequence_number");
    return original(db);
}

TEST(rows_written_after_the_deletion_survive_the_compaction_that_their_flush_starts)
{
    struct bench bench;
    bench_open(&bench, SHARD_SIZE / ROWS);
    rocks_set_option(bench.db, "level0_file_num_compaction_trigger", 1);
    rocks_set_option(bench.db, "disable_auto_compactions", 0);
    atomic_store(&delays_drop, true);
    flush(&bench, SECOND_SHARD, SECOND_SHARD);
    atomic_store(&delays_drop, false);
    EXPECT(holds(&bench, NULL, &bench.model));
    check_and_close(&bench);
}

/* Each output file holds two rows, so one ends at the key where both deletions begin. */
TEST(a_compaction_may_end_a_file_between_a_row_and_an_older_deletion_of_its_key)
{
    struct bench bench;
    bench_open(&bench, 32768);
    rocks_set_option(bench.db, "max_bytes_for_level_base", ROWS * bench.value_size);
    rocks_set_option(bench.db, "target_file_size_base", 1);
    flush(&bench, (struct keys){ROWS + 5, ROWS + 8}, (struct keys){ROWS + 20, ROWS + 21});
    flush(&bench, (struct keys){ROWS + 5, ROWS + 9}, (struct keys){ROWS + 2, ROWS + 9});
    EXPECT(rocks_level0_measure(bench.db).files == 1);
    rocks_set_option(bench.db, "level0_file_num_compaction_trigger", 1);
    rocks_set_option(bench.db, "disable_auto_compactions", 0);
    for (int i = 0; rocks_level0_measure(bench.db).files > 0; i++) {
        REQUIRE(i < PATIENT_MS && usleep(1000) == 0);
    }
    check_and_close(&bench);
}

static struct keys random_keys(struct prng *prng)
{
    const size_t from = prng_below(prng, KEYS);
    return (struct keys){from, from + 1 + prng_below(prng, KEYS - from)};
}

TEST(random_deletions_writes_snapshots_and_compactions_match_a_model)
{
    struct bench bench;
    bench_open(&bench, 512);
    struct prng prng;
    prng_init(&prng, 1);
    struct engine_snapshot *snapshot = NULL;
    struct model seen = bench.model;
    /* Several levels, and compactions beside the flushes. */
    rocks_set_option(bench.db, "max_bytes_for_level_base", 20000);
    rocks_set_option(bench.db, "max_bytes_for_level_multiplier", 3);
    rocks_set_option(bench.db, "disable_auto_compactions", 0);
    for (int step = 0; step < 150; step++) {
        const uint64_t kind = prng_below(&prng, 8);
        const struct keys deleted = kind < 3 ? random_keys(&prng) : NONE;
        flush(&bench, deleted, kind == 0 ? NONE : random_keys(&prng));
        REQUIRE(holds(&bench, NULL, &bench.model));
        EXPECT(snapshot == NULL || holds(&bench, snapshot, &seen));
        if (kind >= 5) {
            bench.rocks->ops->snapshot_free(bench.rocks, snapshot);
            snapshot = kind == 7 ? bench.rocks->ops->snapshot_new(bench.rocks) : NULL;
            seen = bench.model;
        }
    }
    bench.rocks->ops->snapshot_free(bench.rocks, snapshot);
    check_and_close(&bench);
}

TEST(a_large_deletion_abandons_a_merge_and_is_compacted_without_rests)
{
    const struct reclaim_order order = {.may_defer = true, .free = AMPLE, .need_max = 1024 * MIB};
    struct bench bench;
    bench_open(&bench, MIB / 16);
    struct compaction_gate *gate = rocks_compaction_gate(bench.rocks);
    const struct rocks_pace *pace = rocks_loader_pace(rocks_handles_of(bench.rocks).loader);
    const struct compaction_terms closed = {0};
    for (int i = 0; rocks_usage(bench.rocks).level0_policy != LEVEL0_DEFERRED; i++) {
        REQUIRE(i < PATIENT_MS && usleep(1000) == 0);
        rocks_reclaim(bench.rocks, order);
    }
    (void)compaction_gate_update(gate, closed);
    for (size_t i = 0; i < 4; i++) {
        flush(&bench, NONE, (struct keys){ROWS, (size_t)2 * ROWS + i});
    }
    for (int i = 0; compaction_gate_update(gate, closed).wanted == 0; i++) {
        REQUIRE(i < PATIENT_MS && usleep(1000) == 0);
        rocks_reclaim(bench.rocks, order);
    }
    EXPECT(!rocks_pace_is_urgent(pace));
    flush(&bench, (struct keys){ROWS, KEYS}, NONE);
    rocks_reclaim(bench.rocks, order);
    EXPECT(rocks_pace_is_urgent(pace));
    (void)compaction_gate_update(gate, COMPACTION_UNLIMITED);
    for (int i = 0; rocks_pace_is_urgent(pace); i++) {
        REQUIRE(i < PATIENT_MS && usleep(1000) == 0);
        rocks_reclaim(bench.rocks, order);
    }
    const struct rocks_usage usage = rocks_usage(bench.rocks);
    EXPECT(usage.merges == 0 && usage.garbage == 0 && usage.size < (ROWS + 1) * bench.value_size);
    check_and_close(&bench);
}

/* RocksDB writes CURRENT as NUMBER.dbtmp, and cannot if that is a directory. */
static void block_current(const struct bench *bench, bool is_blocked)
{
    for (unsigned number = 1; number < 200; number++) {
        char path[512];
        (void)snprintf(path, sizeof path, "%s/%06u.dbtmp", bench->directory.path, number);
        (void)(is_blocked ? mkdir(path, 0700) : rmdir(path));
    }
}

/* A change of the free space around the need makes the reclaimer set options. */
static void set_options_by_space(const struct bench *bench, bool is_short)
{
    rocks_reclaim(bench->rocks,
                  (struct reclaim_order){.free = AMPLE, .need = is_short ? 2 * AMPLE : 0});
}

/* The manifest has each file's first and last key. Beyond 4 MiB, its next write begins a new one,
 * which CURRENT then fails to name. */
static void fail_manifest_switch(const struct bench *bench)
{
    uint8_t *key = calloc(3, MIB);
    const struct engine_operation put = {ENGINE_PUT, bytes_of(key, 3 * MIB), bytes_of_text("v")};
    REQUIRE(bench->rocks->ops->write(bench->rocks, &put, 1) == Q_OK);
    free(key);
    block_current(bench, true);
    set_options_by_space(bench, false);
    set_options_by_space(bench, true);
}

static bool deletes_files(const struct bench *bench)
{
    uint64_t is_enabled = 0;
    REQUIRE(rocksdb_property_int(bench->db, "rocksdb.is-file-deletions-enabled", &is_enabled) == 0);
    return is_enabled != 0;
}

TEST(a_failed_switch_of_the_manifest_keeps_the_old_one_until_a_switch_succeeds)
{
    for (int is_mended = 0; is_mended < 2; is_mended++) {
        struct bench bench;
        bench_open(&bench, 2048);
        fail_manifest_switch(&bench);
        block_current(&bench, false);
        for (int ms = 0; is_mended && ms < PATIENT_MS && !deletes_files(&bench); ms++) {
            set_options_by_space(&bench, true);
            (void)usleep(1000);
        }
        EXPECT(!is_mended || deletes_files(&bench));
        rocks_disable_deletions(bench.db);
        rocks_enable_deletions(bench.db); /* Searches for obsolete files. */
        reopen(&bench);
        struct engine_value value;
        REQUIRE(engine_get(bench.rocks, bytes_of(bench.keys[1], KEY_SIZE), &value) == Q_OK);
        engine_value_release(bench.rocks, &value);
        bench.rocks->ops->close(bench.rocks);
        temporary_directory_remove(&bench.directory);
    }
}

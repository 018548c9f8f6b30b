/* store/rocks_load: how long a flush waits for a compaction, and how large that is taken to be. */
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/compaction_gate.h"
#include "store/rocks_level0.h"
#include "store/rocks_load.h"
#include "store/rocks_options.h"

#include <unistd.h>

#define PATIENT_MS 60000

static atomic_bool may_compact;

static rocksdb_compactionfilter_t *hold_compaction(void *context,
                                                   rocksdb_compactionfiltercontext_t *about)
{
    (void)context, (void)about;
    for (int i = 0; i < PATIENT_MS && !atomic_load(&may_compact); i++) {
        (void)usleep(1000);
    }
    return NULL;
}

static const char *name_of(void *context)
{
    (void)context;
    return "hold";
}

static void forget(void *context)
{
    (void)context;
}

TEST(a_flush_that_blocks_the_event_loop_waits_only_briefly_for_a_crowded_level_0)
{
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    struct flush_urgency urgency = {.is_urgent = true};
    const struct rocks_settings settings = {.urgency = &urgency, .level0_rows_max = 1};
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    struct rocks_loader *loader = rocks_loader_new(directory.path, options, &settings);
    rocksdb_options_set_compaction_filter_factory(
        options, rocksdb_compactionfilterfactory_create(NULL, forget, hold_compaction, name_of));
    char *error = NULL;
    rocksdb_t *db = rocksdb_open(options, directory.path, &error);
    REQUIRE(error == NULL);

    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = bytes_of("k", 1), .value = bytes_of("v", 1)};
    while (rocks_level0_measure(db).files < 4) {
        EXPECT(rocks_loader_check_backlog(loader, db, false) == 0);
        REQUIRE(rocks_load(loader, db, &put, 1) == NULL);
    }
    for (int i = 0; i < PATIENT_MS && !rocks_is_compacting(db); i++) {
        (void)usleep(1000);
    }
    EXPECT(rocks_loader_check_backlog(loader, db, false) == 10000);
    atomic_store(&urgency.is_awaited, true);
    EXPECT(rocks_loader_check_backlog(loader, db, false) == 1000);

    atomic_store(&may_compact, true);
    rocksdb_close(db);
    rocks_loader_free(loader);
    rocksdb_options_destroy(options);
    temporary_directory_remove(&directory);
}

/* The members of a sorted set are keys, and a large command adds files while the gate is closed. */
TEST(the_estimate_of_a_compaction_counts_the_keys_of_all_files_and_its_output)
{
    enum { FILES = LEVEL0_REMEMBERED_FILES * 3 / 2, KEY_SIZE = 256 * 1024, MIB = 1024 * 1024 };
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    const struct flush_urgency urgency = {.is_urgent = true};
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_disable_auto_compactions(options, 1);
    struct rocks_loader *loader =
        rocks_loader_new(directory.path, options, &(struct rocks_settings){.urgency = &urgency});
    char *error = NULL;
    rocksdb_t *db = rocksdb_open(options, directory.path, &error);
    REQUIRE(error == NULL);

    static const char KEY[KEY_SIZE];
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = bytes_of(KEY, KEY_SIZE), .value = bytes_of("v", 1)};
    while (rocks_level0_measure(db).files < FILES) {
        REQUIRE(rocks_load(loader, db, &put, 1) == NULL);
    }
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    const uint64_t estimate = rocks_loader_gate(loader)->base_bytes;
    EXPECT(estimate >= FILES * KEY_SIZE + 2 * MIB && estimate <= FILES * KEY_SIZE + 3 * MIB);

    rocksdb_close(db);
    rocks_loader_free(loader);
    rocksdb_options_destroy(options);
    temporary_directory_remove(&directory);
}

TEST_MAIN(CASE(a_flush_that_blocks_the_event_loop_waits_only_briefly_for_a_crowded_level_0),
          CASE(the_estimate_of_a_compaction_counts_the_keys_of_all_files_and_its_output))

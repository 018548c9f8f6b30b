/* store/rocks/rocks_load: how long a flush waits for a compaction, and how large that is taken to
 * be. */
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/rocks_level0.h"
#include "store/rocks/rocks_load.h"
#include "store/rocks/rocks_options.h"

#include <glob.h>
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

#define MIB      ((uint64_t)1024 * 1024)
#define KEY_SIZE (MIB / 16)

static const struct flush_urgency URGENT = {.is_urgent = true};

struct scene {
    struct temporary_directory directory;
    rocksdb_options_t *options;
    struct rocks_loader *loader;
    rocksdb_t *db;
};

/* With `holds`, compactions begin by themselves and wait for may_compact. Otherwise the database
 * compacts only when it is told to. */
static void scene_open_with(struct scene *scene, const struct rocks_settings *settings, bool holds)
{
    scene->options = rocks_options_new(MIB);
    rocksdb_options_set_disable_auto_compactions(scene->options, !holds);
    scene->loader = rocks_loader_new(scene->directory.path, scene->options, settings);
    if (holds) {
        rocksdb_options_set_compaction_filter_factory(
            scene->options,
            rocksdb_compactionfilterfactory_create(NULL, forget, hold_compaction, name_of));
    }
    char *error = NULL;
    scene->db = rocksdb_open(scene->options, scene->directory.path, &error);
    REQUIRE(error == NULL);
    rocks_loader_note_open(scene->loader, scene->db);
}

static void scene_open(struct scene *scene)
{
    scene_open_with(
        scene, &(struct rocks_settings){.urgency = &URGENT, .level0_rows_max = 255 * MIB}, false);
}

static void scene_close(struct scene *scene)
{
    rocksdb_close(scene->db);
    rocks_loader_free(scene->loader);
    rocksdb_options_destroy(scene->options);
}

TEST(a_flush_that_blocks_the_event_loop_waits_only_briefly_for_a_crowded_level_0)
{
    struct flush_urgency urgency = {.is_urgent = true};
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open_with(&scene, &(struct rocks_settings){.urgency = &urgency, .level0_rows_max = 1},
                    true);
    struct rocks_loader *loader = scene.loader;
    rocksdb_t *db = scene.db;

    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = bytes_of("k", 1), .value = bytes_of("v", 1)};
    while (rocks_level0_measure(db).files < 4) {
        EXPECT(rocks_loader_check_backlog(loader, db) == 0);
        REQUIRE(rocks_load(loader, db, &put, 1) == NULL);
    }
    for (int i = 0; i < PATIENT_MS && !rocks_is_compacting(db); i++) {
        (void)usleep(1000);
    }
    EXPECT(rocks_loader_check_backlog(loader, db) == 10000);
    atomic_store(&urgency.is_awaited, true);
    EXPECT(rocks_loader_check_backlog(loader, db) == 1000);

    atomic_store(&may_compact, true);
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

static void fill_level_0(struct scene *scene, uint64_t files)
{
    static const char KEY[KEY_SIZE];
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = bytes_of(KEY, KEY_SIZE), .value = bytes_of("v", 1)};
    while (rocks_level0_measure(scene->db).files < files) {
        REQUIRE(rocks_load(scene->loader, scene->db, &put, 1) == NULL);
    }
}

TEST(compactions_are_urgent_only_until_their_backlog_is_gone)
{
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open(&scene);
    const struct rocks_pace *pace = rocks_loader_pace(scene.loader);
    fill_level_0(&scene, 7);
    EXPECT(rocks_loader_check_backlog(scene.loader, scene.db) == 0);
    rocks_loader_relax(scene.loader, scene.db);
    EXPECT(rocks_pace_is_urgent(pace));
    rocksdb_compact_range(scene.db, NULL, 0, NULL, 0);
    rocks_loader_relax(scene.loader, scene.db);
    EXPECT(!rocks_pace_is_urgent(pace));
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

/* Compacts level 0, and returns what the gate was told. */
static uint64_t estimate_of_compaction(struct scene *scene)
{
    rocksdb_compact_range(scene->db, NULL, 0, NULL, 0);
    struct compaction_gate *gate = rocks_loader_gate(scene->loader);
    REQUIRE(compaction_gate_update(gate, COMPACTION_UNLIMITED).held == 0);
    return gate->base_bytes;
}

/* The members of a sorted set are keys, and a large command adds files while the gate is closed. */
TEST(the_estimate_of_a_compaction_counts_the_keys_of_all_files_and_its_output)
{
    const uint64_t files = LEVEL0_REMEMBERED_FILES * 3 / 2;
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open(&scene);
    fill_level_0(&scene, files);
    const uint64_t estimate = estimate_of_compaction(&scene);
    EXPECT(estimate >= files * KEY_SIZE + 2 * MIB && estimate <= files * KEY_SIZE + 4 * MIB);
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

TEST(a_compaction_is_large_while_level_0_has_files_that_the_loader_has_not_written)
{
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open(&scene);
    for (uint64_t new_files = 0; new_files < 2; new_files++) {
        fill_level_0(&scene, 2);
        scene_close(&scene);
        scene_open(&scene);
        fill_level_0(&scene, 2 + new_files);
        EXPECT(estimate_of_compaction(&scene) > 1024 * MIB);
    }
    rocks_loader_set_ingesting(scene.loader, true);
    fill_level_0(&scene, 2);
    EXPECT(estimate_of_compaction(&scene) > 1024 * MIB);
    fill_level_0(&scene, 2);
    rocks_loader_set_ingesting(scene.loader, false);
    EXPECT(estimate_of_compaction(&scene) > 1024 * MIB);
    fill_level_0(&scene, 2);
    EXPECT(estimate_of_compaction(&scene) < 3 * MIB);
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

TEST(compactions_read_ahead_only_with_much_memory_and_count_their_buffers)
{
    rocksdb_options_t *defaults = rocksdb_options_create();
    const bool needs_buffers = rocksdb_options_get_compaction_readahead_size(defaults) == 0;
    rocksdb_options_destroy(defaults);
    static const uint64_t LIMITS[] = {256 * MIB - 1, 256 * MIB, 0};
    uint64_t estimates[3];
    for (size_t i = 0; i < 3; i++) {
        struct scene scene;
        temporary_directory_make(&scene.directory);
        scene_open_with(&scene,
                        &(struct rocks_settings){.urgency = &URGENT, .level0_rows_max = LIMITS[i]},
                        false);
        EXPECT((rocksdb_options_get_compaction_readahead_size(scene.options) == 0) ==
               (needs_buffers && i == 0));
        fill_level_0(&scene, 4);
        estimates[i] = estimate_of_compaction(&scene);
        scene_close(&scene);
        temporary_directory_remove(&scene.directory);
    }
    const uint64_t buffers = needs_buffers ? 4 * (KEY_SIZE + 1) + 5 * (MIB / 8) : 0;
    EXPECT(estimates[1] == estimates[0] + buffers && estimates[2] == estimates[1]);
}

/* With `is_known`, the loader has written all files that are merged. */
static uint64_t estimate_after_merge_within_level_0(bool is_known)
{
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open(&scene);
    fill_level_0(&scene, 1);
    if (!is_known) {
        scene_close(&scene);
        scene_open(&scene);
    }
    fill_level_0(&scene, 2);
    const struct engine_operation small[] = {{ENGINE_PUT, bytes_of("", 1), bytes_of("v", 1)},
                                             {ENGINE_PUT, bytes_of("z", 1), bytes_of("v", 1)}};
    for (int i = 0; i < 3; i++) {
        REQUIRE(rocks_load(scene.loader, scene.db, small, 2) == NULL);
    }
    /* To the loader, this looks like RocksDB 9's compaction within level 0, on every version: the
     * files have gone, and one that it has not written is there. */
    rocksdb_compact_range(scene.db, NULL, 0, NULL, 0);
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    char *error = NULL;
    rocksdb_put(scene.db, write, "k", 1, "v", 1, &error);
    rocksdb_flush(scene.db, flush, &error);
    rocksdb_flushoptions_destroy(flush);
    rocksdb_writeoptions_destroy(write);
    REQUIRE(error == NULL && rocks_load(scene.loader, scene.db, small, 2) == NULL);
    const uint64_t estimate = estimate_of_compaction(&scene);
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
    return estimate;
}

TEST(the_estimate_of_a_compaction_counts_the_rows_that_were_merged_within_level_0)
{
    const uint64_t estimate = estimate_after_merge_within_level_0(true);
    EXPECT(estimate > KEY_SIZE + 2 * MIB && estimate < 3 * MIB);
    EXPECT(estimate_after_merge_within_level_0(false) > 1024 * MIB);
}

TEST(the_pacing_filter_does_not_turn_periodic_compactions_on)
{
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open(&scene);
    char pattern[sizeof scene.directory.path + 16];
    (void)snprintf(pattern, sizeof pattern, "%s/OPTIONS-*", scene.directory.path);
    glob_t paths;
    REQUIRE(glob(pattern, 0, NULL, &paths) == 0);
    FILE *file = fopen(paths.gl_pathv[paths.gl_pathc - 1], "rb");
    globfree(&paths);
    static char text[MIB / 16];
    REQUIRE(file != NULL && fread(text, 1, sizeof text - 1, file) > 0 && fclose(file) == 0);
    EXPECT(strstr(text, " periodic_compaction_seconds=0\n") != NULL);
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

/* Whether the newest table file names a whole filter, and not a partitioned one. */
static bool has_whole_filter(const struct scene *scene)
{
    char pattern[sizeof scene->directory.path + 8];
    (void)snprintf(pattern, sizeof pattern, "%s/*.sst", scene->directory.path);
    glob_t paths;
    REQUIRE(glob(pattern, 0, NULL, &paths) == 0);
    FILE *file = fopen(paths.gl_pathv[paths.gl_pathc - 1], "rb");
    globfree(&paths);
    REQUIRE(file != NULL);
    static char contents[MIB / 16];
    const size_t size = fread(contents, 1, sizeof contents, file);
    REQUIRE(fclose(file) == 0 && size < sizeof contents);
    const bool is_whole = memmem(contents, size, "fullfilter.", 11) != NULL;
    REQUIRE(is_whole != (memmem(contents, size, "partitionedfilter.", 18) != NULL));
    return is_whole;
}

TEST(only_a_flush_whose_filter_is_small_for_the_cache_writes_it_whole)
{
    enum { ROWS_MAX = 200 };
    uint8_t keys[ROWS_MAX + 1];
    struct engine_operation rows[ROWS_MAX + 1];
    for (size_t i = 0; i <= ROWS_MAX; i++) {
        keys[i] = (uint8_t)i;
        rows[i] = (struct engine_operation){
            .kind = ENGINE_PUT, .key = bytes_of(&keys[i], 1), .value = bytes_of("v", 1)};
    }
    struct scene scene;
    temporary_directory_make(&scene.directory);
    scene_open_with(&scene, &(struct rocks_settings){.urgency = &URGENT, .cache_size = 64000},
                    false);
    REQUIRE(rocks_load(scene.loader, scene.db, rows, ROWS_MAX + 1) == NULL);
    EXPECT(!has_whole_filter(&scene));
    REQUIRE(rocks_load(scene.loader, scene.db, rows, ROWS_MAX) == NULL);
    EXPECT(has_whole_filter(&scene));
    rocksdb_compact_range(scene.db, NULL, 0, NULL, 0);
    EXPECT(!has_whole_filter(&scene));
    scene_close(&scene);
    temporary_directory_remove(&scene.directory);
}

/* Replacing a range of keys by ingestion, below a table that caches them. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/ingester.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_load.h"

#include <stdio.h>
#include <stdlib.h>

#define PART_KEYS 100
#define FROM      bytes_of_text("b")
#define TO        bytes_of_text("c")

struct scene {
    struct temporary_directory directory;
    struct flush_urgency urgency;
    struct engine *rocks;
    struct engine *table;
    struct ingester *ingester;
    int job_result;
};

static void start_job(void *context, int (*job)(void *argument), void *argument)
{
    ((struct scene *)context)->job_result = job(argument);
}

static bool finish_job(void *context, enum flusher_need need, int *out_result)
{
    (void)need;
    *out_result = ((struct scene *)context)->job_result;
    return true;
}

static void shell(const struct scene *scene, const char *line)
{
    char command[512];
    (void)snprintf(command, sizeof command, "cd '%s' && %s", scene->directory.path, line);
    REQUIRE(system(command) == 0);
}

static void start(struct scene *scene)
{
    char path[256];
    char error[512];
    (void)snprintf(path, sizeof path, "%s/db", scene->directory.path);
    const struct rocks_settings settings = {.urgency = &scene->urgency, .cache_size = 1 << 20};
    REQUIRE(rocks_open_below_cache(path, &settings, &scene->rocks, error, sizeof error) == Q_OK);
    const struct write_cache_options options = {.memory_max = 1 << 22,
                                                .flusher = {scene, start_job, finish_job}};
    scene->table = write_cache_new(scene->rocks, &options);
    scene->ingester =
        rocks_ingester_new(scene->table, scene->rocks, scene->directory.path, options.flusher);
}

static void stop(struct scene *scene)
{
    scene->ingester->destroy(scene->ingester);
    scene->table->ops->close(scene->table);
    scene->rocks->ops->close(scene->rocks);
}

static void put(struct scene *scene, const char *key)
{
    const struct engine_operation operation = {ENGINE_PUT, bytes_of_text(key),
                                               bytes_of_text("old")};
    REQUIRE(scene->table->ops->write(scene->table, &operation, 1) == Q_OK);
}

/* `text` NULL = the key is absent. */
static bool has(struct scene *scene, const char *key, const char *text)
{
    struct engine_value value;
    const int err = engine_get(scene->table, bytes_of_text(key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND && text == NULL;
    }
    const bool is_same = text != NULL && bytes_equal(value.bytes, bytes_of_text(text));
    engine_value_release(scene->table, &value);
    return is_same;
}

static const char *key_of(uint32_t number, char room[16])
{
    (void)snprintf(room, 16, "b%04u", number);
    return room;
}

/* Flushed and unflushed old rows, with neighbours on both sides, and parts with new ones. */
static void scene_open(struct scene *scene, uint32_t part_count)
{
    *scene = (struct scene){0};
    temporary_directory_make(&scene->directory);
    shell(scene, "mkdir snapshots");
    start(scene);
    const char *const flushed[] = {"a", "b0001", "b0003", "b0005-gone", "c"};
    for (size_t i = 0; i < 5; i++) {
        put(scene, flushed[i]);
    }
    REQUIRE(scene->table->ops->flush(scene->table, true) == Q_OK);
    put(scene, "b0002");
    struct ingester *ingester = scene->ingester;
    for (uint32_t part = 0; part < part_count; part++) {
        REQUIRE(ingester->begin_part(ingester, part) == Q_OK);
        for (uint32_t i = 0; i < PART_KEYS; i++) {
            char key[16];
            REQUIRE(ingester->put(ingester, bytes_of_text(key_of(part * PART_KEYS + i, key)),
                                  bytes_of_text("new")) == Q_OK);
        }
        REQUIRE(ingester->end_part(ingester) == Q_OK);
    }
    REQUIRE(has(scene, "b0001", "old") && has(scene, "b0004", NULL));
}

static void install(struct scene *scene, uint32_t part_count)
{
    int err = Q_EAGAIN;
    for (int i = 0; i < 1000 && err == Q_EAGAIN; i++) {
        err = scene->ingester->clear(scene->ingester, FROM, TO, false);
    }
    REQUIRE(err == Q_OK);
    REQUIRE(has(scene, "b0003", NULL));
    REQUIRE(scene->ingester->ingest(scene->ingester, FROM, TO, part_count) == Q_OK);
    scene->ingester->reopen(scene->ingester);
}

static void expect_installed_and_close(struct scene *scene, uint32_t part_count)
{
    for (uint32_t i = 0; i < part_count * PART_KEYS; i++) {
        char key[16];
        REQUIRE(has(scene, key_of(i, key), "new"));
    }
    REQUIRE(has(scene, "a", "old") && has(scene, "c", "old") && has(scene, "b0005-gone", NULL));
    stop(scene);
    temporary_directory_remove(&scene->directory);
}

TEST(no_cache_hides_ingested_rows_and_an_older_snapshot_does_not_see_them)
{
    for (uint32_t part_count = 1; part_count < 10; part_count += 7) {
        struct scene scene;
        scene_open(&scene, part_count);
        const struct engine_ops *ops = scene.table->ops;
        struct engine_snapshot *snapshot = ops->snapshot_new(scene.table);
        install(&scene, part_count);
        struct engine_iterator *iterator = ops->iterator_new(scene.table, snapshot, FROM, TO);
        size_t count = 0;
        for (; ops->iterator_next(iterator); count++) {
            EXPECT(bytes_equal(ops->iterator_value(iterator), bytes_of_text("old")));
        }
        EXPECT(count == 4);
        ops->iterator_free(iterator);
        ops->snapshot_free(scene.table, snapshot);
        expect_installed_and_close(&scene, part_count);
    }
}

TEST(the_compaction_of_ingested_parts_counts_as_large)
{
    struct scene scene;
    scene_open(&scene, 1);
    install(&scene, 1);
    const struct rocks_handles rocks = rocks_handles_of(scene.rocks);
    rocksdb_compact_range(rocks.db, NULL, 0, NULL, 0);
    struct compaction_gate *gate = rocks_loader_gate(rocks.loader);
    EXPECT(compaction_gate_update(gate, COMPACTION_UNLIMITED).held == 0 &&
           gate->base_bytes > UINT32_MAX);
    expect_installed_and_close(&scene, 1);
}

TEST(many_parts_become_files_below_level_0_and_leave_no_garbage)
{
    struct scene scene;
    scene_open(&scene, 8);
    rocksdb_t *db = rocks_handles_of(scene.rocks).db;
    char *error = NULL;
    rocksdb_set_options(db, 1, (const char *[]){"disable_auto_compactions"},
                        (const char *[]){"true"}, &error);
    install(&scene, 8);
    const rocksdb_livefiles_t *files = rocksdb_livefiles(db);
    EXPECT(error == NULL && rocksdb_livefiles_count(files) == 9);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        EXPECT(rocksdb_livefiles_level(files, i) > 0);
    }
    rocksdb_livefiles_destroy(files);
    EXPECT(rocks_usage(scene.rocks).garbage == 0);
    expect_installed_and_close(&scene, 8);
}

TEST(parts_can_be_ingested_again_after_a_crash_before_the_manifest_named_them)
{
    struct scene scene;
    scene_open(&scene, 2);
    shell(&scene, "cp -r db before && cp -rl snapshots kept");
    install(&scene, 2);
    stop(&scene);
    shell(&scene, "rm -r db && mv before db && mv kept/* snapshots");
    start(&scene);
    EXPECT(has(&scene, "b0001", "old"));
    install(&scene, 2);
    expect_installed_and_close(&scene, 2);
}

TEST(parts_that_the_manifest_names_are_put_back_after_a_failed_ingestion)
{
    struct scene scene;
    scene_open(&scene, 2);
    shell(&scene, "cp -rl snapshots kept");
    install(&scene, 2);
    stop(&scene);
    shell(&scene, "rm $(find db -name '*.sst' -links 2) && mv kept/* snapshots");
    start(&scene);
    EXPECT(has(&scene, "b0001", "new"));
    expect_installed_and_close(&scene, 2);
}

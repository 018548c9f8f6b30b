/* cli/backup/shard_diff with deltas and their reader: whatever changes, a chain of deltas gives
 * exactly the bytes of a full backup. The node is a model. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "cli/backup/format/shard_reader.h"
#include "cli/backup/shard_diff.h"
#include "db/machine/keys.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"

#include <stdlib.h>

struct key {
    char name[24];
    uint64_t place;
    uint64_t digest;
    struct buf record; /* Empty = the key does not exist. */
};

struct scene {
    struct temporary_directory directory;
    struct object_store *store;
    struct prng prng;
    struct key *keys; /* By place. */
    size_t count;
    struct shard_chain chain;
    struct buf run; /* What is left of the node's answer. */
    size_t fetched;
    char error[OBJECT_ERROR_SIZE];
};

static int by_place(const void *a, const void *b)
{
    return ((const struct key *)a)->place < ((const struct key *)b)->place ? -1 : 1;
}

/* It begins with an empty shard file. */
static void scene_open(struct scene *scene, uint64_t seed, size_t count)
{
    *scene = (struct scene){.keys = heap_alloc(count * sizeof(struct key)), .count = count};
    prng_init(&scene->prng, seed);
    temporary_directory_make(&scene->directory);
    scene->store =
        object_store_open(scene->directory.path, NULL, scene->error, sizeof scene->error);
    for (size_t i = 0; i < count; i++) {
        struct key *key = &scene->keys[i];
        (void)snprintf(key->name, sizeof key->name, "%s%u", seed % 3 == 0 ? "{tag}" : "k",
                       (unsigned)i);
        key->place = key_place(bytes_of_text(key->name));
    }
    qsort(scene->keys, count, sizeof(struct key), by_place);
    const struct shard_table table = {0};
    struct shard_writer writer;
    REQUIRE(shard_writer_open(&writer, scene->store, 0, &table) == Q_OK);
    REQUIRE(shard_writer_finish(&writer) == Q_OK);
    scene->chain.files[scene->chain.count++] = writer.out.file;
    shard_writer_deinit(&writer);
}

static void scene_close(struct scene *scene)
{
    for (size_t i = 0; i < scene->count; i++) {
        buf_deinit(&scene->keys[i].record);
    }
    heap_free(scene->keys);
    buf_deinit(&scene->run);
    object_store_close(scene->store);
    temporary_directory_remove(&scene->directory);
}

/* Makes it a string or, with several values, a list. None deletes it. */
static void set(struct scene *scene, struct key *key, size_t values, size_t size)
{
    const struct record head = {.kind = values > 1 ? RECORD_LIST : RECORD_STRING,
                                .key = bytes_of_text(key->name),
                                .expires_ms = prng_next(&scene->prng),
                                .count = values};
    buf_clear(&key->record);
    struct writer w = writer_of(buf_reserve(&key->record, 48), 48);
    record_write_head(&w, &head);
    buf_added(&key->record, values > 0 ? writer_size(&w) : 0);
    key->digest = values > 0 ? record_digest_head(buf_bytes(&key->record)) : 0;
    for (size_t i = 0; i < values; i++) {
        buf_append_uint(&key->record, size, 4);
        const void *value = memset(buf_reserve(&key->record, size + 1), (uint8_t)key->digest, size);
        key->digest = record_digest_value(key->digest, bytes_of(value, size));
        buf_added(&key->record, size);
    }
}

static void answer(struct scene *scene, const struct remote_snapshot_run *run)
{
    const bool has_records = strcmp(run->content, "records") == 0;
    const struct key *key = scene->keys;
    struct record end = {0};
    REQUIRE(buf_size(&scene->run) == 0 && run->range_count <= PLACE_RANGES_MAX);
    for (size_t i = 0; i < run->range_count; i++) {
        const struct place_range range = run->ranges[i];
        const uint64_t before = end.digest;
        REQUIRE(range.from < range.to && (i == 0 || run->ranges[i - 1].to <= range.from));
        for (; key < scene->keys + scene->count && key->place < range.to; key++) {
            if (key->place >= range.from && buf_size(&key->record) > 0) {
                end.keys++;
                end.digest += key->digest;
                buf_append(&scene->run, has_records ? buf_bytes(&key->record) : bytes_of(NULL, 0));
            }
        }
        if (!has_records) {
            buf_append_uint(&scene->run, (uint32_t)(end.digest - before), 4);
        }
    }
    struct writer w = writer_of(buf_reserve(&scene->run, RECORD_END_SIZE), RECORD_END_SIZE);
    record_write_end(&w, &end);
    buf_added(&scene->run, RECORD_END_SIZE);
    scene->fetched += buf_size(&scene->run);
}

/* Pages end anywhere, and may be empty. */
static int read_page(void *context,
                     const struct remote_snapshot_run *run,
                     uint64_t page,
                     struct buf *out)
{
    struct scene *scene = context;
    if (page == 0) {
        answer(scene, run);
    }
    REQUIRE(buf_size(&scene->run) > 0);
    const size_t size = prng_between(&scene->prng, 0, buf_size(&scene->run));
    buf_append(out, bytes_of(buf_bytes(&scene->run).data, size));
    buf_trim(&scene->run, size);
    return Q_OK;
}

static int add_old(void *context, const struct record *record)
{
    return context != NULL ? shard_diff_add(context, record) : Q_OK;
}

static int read_chain(struct scene *scene, struct shard_diff *diff)
{
    json_t *data = json_object();
    manifest_set_chain(data, &scene->chain);
    const int err =
        shard_read(scene->store, data, add_old, diff, scene->error, sizeof scene->error);
    json_decref(data);
    return err;
}

/* Reads and skips at random. */
static void check_bytes(struct scene *scene, uint64_t size)
{
    struct buf all = {0};
    struct shard_reader stream;
    struct bytes bytes;
    for (size_t i = 0; i < scene->count; i++) {
        buf_append(&all, buf_bytes(&scene->keys[i].record));
    }
    REQUIRE(buf_size(&all) == size &&
            shard_stream_open(&stream, scene->store, &scene->chain) == Q_OK);
    while (stream.offset < size) {
        const uint8_t *expected = buf_bytes(&all).data + stream.offset;
        const uint64_t step = prng_between(&scene->prng, 1, size - stream.offset);
        if (prng_chance(&scene->prng, 1, 10)) {
            REQUIRE(shard_stream_skip(&stream, step) == Q_OK);
        } else {
            REQUIRE(shard_stream_read(&stream, step, &bytes) == Q_OK);
            REQUIRE(bytes.size > 0 && bytes.size <= step &&
                    memcmp(bytes.data, expected, bytes.size) == 0);
        }
    }
    REQUIRE(shard_stream_read(&stream, 1, &bytes) == Q_OK && bytes.size == 0);
    shard_stream_close(&stream);
    buf_deinit(&all);
}

static int back_up(struct scene *scene, size_t window)
{
    struct shard_chain *chain = &scene->chain;
    struct delta_writer delta;
    struct shard_diff diff = {
        .read_page = read_page, .context = scene, .delta = &delta, .window = window};
    scene->fetched = 0;
    REQUIRE(delta_writer_open(&delta, scene->store,
                              (struct data_file){.layer = (unsigned)chain->count}) == Q_OK);
    int err = read_chain(scene, &diff);
    err = err == Q_OK ? shard_diff_finish(&diff) : err;
    if (err == Q_OK) {
        REQUIRE(delta_writer_commit(&delta) == Q_OK);
        chain->files[chain->count++] = delta.out.file;
        chain->keys = diff.keys;
        chain->digest = diff.digest;
        REQUIRE(read_chain(scene, NULL) == Q_OK);
        check_bytes(scene, diff.size);
    }
    shard_diff_deinit(&diff);
    delta_writer_close(&delta);
    return err;
}

static void set_every(struct scene *scene, size_t first, size_t step, size_t size)
{
    for (size_t i = first; i < scene->count; i += step) {
        set(scene, &scene->keys[i], 1, size);
    }
    REQUIRE(back_up(scene, SHARD_DIFF_WINDOW) == Q_OK);
}

static void change_at_random(struct scene *scene)
{
    struct prng *prng = &scene->prng;
    const uint64_t rarity = UINT64_C(1) << prng_below(prng, 8);
    const uint64_t values_max = prng_below(prng, 4);
    for (size_t i = 0; i < scene->count; i++) {
        if (prng_chance(prng, 1, rarity)) {
            const size_t size = prng_below(prng, prng_chance(prng, 1, 100) ? 100000 : 300);
            set(scene, &scene->keys[i], prng_between(prng, 0, values_max), size);
        }
    }
}

TEST(random_changes_give_the_bytes_of_a_full_backup)
{
    const struct seeds seeds = seeds_of("SHARD_DIFF", seeds_count(6, 300));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct scene scene;
        scene_open(&scene, seed, 1 + seed * 137 % 700);
        while (scene.chain.count <= SHARD_DELTAS_MAX) {
            change_at_random(&scene);
            EXPECT(back_up(&scene, (size_t)1 << prng_below(&scene.prng, 11)) == Q_OK);
        }
        scene_close(&scene);
    }
}

TEST(more_ranges_than_a_request_holds_are_divided)
{
    struct scene scene;
    scene_open(&scene, 1, 2 * PLACE_RANGES_MAX + 10);
    set_every(&scene, 0, 1, 30);
    set_every(&scene, 0, 2, 30);
    EXPECT(scene.chain.files[2].size < scene.chain.files[1].size * 6 / 10);
    scene_close(&scene);
}

TEST(new_neighbours_do_not_fetch_a_large_key_again)
{
    struct scene scene;
    scene_open(&scene, 1, 41);
    set_every(&scene, 1, 2, 500000);
    set_every(&scene, 0, 2, 1);
    EXPECT(scene.fetched < 1000 && scene.chain.files[2].size < 1000);
    scene_close(&scene);
}

TEST(a_collision_of_short_digests_is_noticed)
{
    struct scene scene;
    scene_open(&scene, 1, 100);
    set_every(&scene, 0, 1, 1);
    scene.keys[50].digest += UINT64_C(1) << 32;
    EXPECT(back_up(&scene, SHARD_DIFF_WINDOW) == Q_ESTALE);
    scene_close(&scene);
}

static void flip(const struct scene *scene, const char *name, long at)
{
    char path[sizeof scene->directory.path + DATA_FILE_NAME_SIZE];
    (void)snprintf(path, sizeof path, "%s/%s", scene->directory.path, name);
    FILE *file = fopen(path, "r+e");
    REQUIRE(file != NULL && fseek(file, at, SEEK_SET) == 0);
    const int byte = fgetc(file) ^ 1 << at % 8;
    REQUIRE(fseek(file, at, SEEK_SET) == 0 && fputc(byte, file) == byte && fclose(file) == 0);
}

TEST(damage_anywhere_in_a_chain_names_its_file)
{
    struct scene scene;
    scene_open(&scene, 1, 10);
    for (size_t step = 1; step <= 3; step++) {
        set_every(&scene, 0, step, step);
    }
    for (size_t i = scene.chain.count; i > 0; i--) {
        char name[DATA_FILE_NAME_SIZE];
        data_file_name(&scene.chain.files[i - 1], name);
        for (long at = 0; at < (long)scene.chain.files[i - 1].size; at++) {
            flip(&scene, name, at);
            EXPECT(read_chain(&scene, NULL) != Q_OK && strstr(scene.error, name) != NULL);
            flip(&scene, name, at);
        }
    }
    REQUIRE(object_store_delete(scene.store, "00000000.02.delta") == Q_OK);
    EXPECT(read_chain(&scene, NULL) == Q_ENOTFOUND && strstr(scene.error, ".02.delta") != NULL);
    scene_close(&scene);
}

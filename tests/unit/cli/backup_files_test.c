/* cli/backup/format/shard_file and cli/backup/format/manifest: what was written is read, and
 * anything else is refused. */
#include "base/err.h"
#include "base/hash.h"
#include "cli/backup/format/shard_reader.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEYS 100

/* A backup of one shard in a directory of its own. */
struct scene {
    struct temporary_directory directory;
    int fd;
    struct shard_table table;
    struct buf records;
    struct data_file file;
    struct object_store *store;
};

/* One string in each of KEYS slots, some of them large. */
static void make_records(struct scene *scene)
{
    for (uint16_t i = 0; i < KEYS; i++) {
        uint8_t head[64];
        char key[16];
        struct record_reader reader = {0};
        struct record record;
        size_t taken = 0;
        const size_t start = buf_size(&scene->records);
        const size_t value_size = i % 10 == 0 ? 20000 : i;
        (void)snprintf(key, sizeof key, "key %u", i);
        struct writer w = writer_of(head, sizeof head);
        record_write_head(&w, &(struct record){.kind = RECORD_STRING, .key = bytes_of_text(key)});
        buf_append(&scene->records, bytes_of(head, writer_size(&w)));
        buf_append_uint(&scene->records, value_size, 4);
        memset(buf_reserve(&scene->records, value_size + 1), 'a' + i % 26, value_size);
        buf_added(&scene->records, value_size);
        const size_t size = buf_size(&scene->records) - start;
        const struct bytes bytes = bytes_of(buf_bytes(&scene->records).data + start, size);
        REQUIRE(record_read(&reader, bytes, &record, &taken) == Q_OK && taken == size);
        REQUIRE(shard_table_add(&scene->table, &(struct record){.slot = (uint16_t)(i * 3),
                                                                .keys = 1,
                                                                .size = size,
                                                                .digest = record.digest}));
    }
}

static void write_shard(struct scene *scene, uint32_t number, size_t step)
{
    struct shard_writer writer;
    const struct bytes all = buf_bytes(&scene->records);
    REQUIRE(shard_writer_open(&writer, scene->store, number, &scene->table) == Q_OK);
    for (size_t at = 0; at < all.size; at += step) {
        const size_t size = all.size - at < step ? all.size - at : step;
        REQUIRE(shard_writer_add(&writer, bytes_of(all.data + at, size)) == Q_OK);
    }
    REQUIRE(shard_writer_finish(&writer) == Q_OK);
    scene->file = writer.out.file;
    shard_writer_deinit(&writer);
}

static void scene_open(struct scene *scene)
{
    *scene = (struct scene){0};
    temporary_directory_make(&scene->directory);
    scene->fd = open(scene->directory.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    REQUIRE(scene->fd >= 0);
    char error[OBJECT_ERROR_SIZE];
    scene->store = object_store_open(scene->directory.path, NULL, error, sizeof error);
    make_records(scene);
    write_shard(scene, 0, 777);
}

static void scene_close(struct scene *scene)
{
    (void)close(scene->fd);
    object_store_close(scene->store);
    buf_deinit(&scene->records);
    shard_table_deinit(&scene->table);
    temporary_directory_remove(&scene->directory);
}

static int count(void *context, const struct record *record)
{
    size_t *keys = context;
    *keys += record->is_last;
    return Q_OK;
}

static json_t *make_data(const struct scene *scene)
{
    json_t *data = json_pack("{si si si}", "shard", 1, "index", 0, "time_ms", 5);
    const struct shard_chain chain = {.files = {scene->file},
                                      .count = 1,
                                      .keys = scene->table.keys,
                                      .digest = scene->table.digest};
    manifest_set_chain(data, &chain);
    return data;
}

static int read_file(const struct scene *scene, size_t *out_keys)
{
    char error[400] = "";
    *out_keys = 0;
    json_t *data = make_data(scene);
    const int result = shard_read(scene->store, data, count, out_keys, error, sizeof error);
    json_decref(data);
    REQUIRE((result == Q_OK) == (error[0] == '\0'));
    return result;
}

/* Changes one byte of a file and tells what it was. */
static void flip(const struct scene *scene, const char *name, off_t at)
{
    uint8_t byte = 0;
    const int fd = openat(scene->fd, name, O_RDWR | O_CLOEXEC);
    REQUIRE(fd >= 0 && pread(fd, &byte, 1, at) == 1);
    byte ^= 0x10;
    REQUIRE(pwrite(fd, &byte, 1, at) == 1);
    (void)close(fd);
}

TEST(a_shard_is_read_as_it_was_written_whatever_the_pieces)
{
    struct scene scene;
    size_t keys = 0;
    scene_open(&scene);
    const struct data_file first = scene.file;
    EXPECT(read_file(&scene, &keys) == Q_OK && keys == KEYS);
    write_shard(&scene, 1, 1000000);
    EXPECT(scene.file.checksum == first.checksum && scene.file.size == first.size);
    EXPECT(read_file(&scene, &keys) == Q_OK && keys == KEYS);
    struct stat status;
    EXPECT(fstatat(scene.fd, "00000001.shard", &status, 0) == 0 && (status.st_mode & 0777) == 0600);
    /* Its table leads to each slot. */
    struct shard_reader stream;
    struct bytes bytes;
    const struct shard_chain chain = {.files = {scene.file}, .count = 1};
    REQUIRE(shard_stream_open(&stream, scene.store, &chain) == Q_OK && stream.table.count == KEYS);
    EXPECT(shard_stream_skip(&stream, stream.table.slots[0].size) == Q_OK);
    EXPECT(shard_stream_read(&stream, 1, &bytes) == Q_OK && bytes.size == 1 &&
           bytes.data[0] == 'S');
    shard_stream_close(&stream);
    scene_close(&scene);
}

TEST(every_flipped_byte_and_every_cut_of_a_shard_is_noticed)
{
    struct scene scene;
    size_t keys = 0;
    scene_open(&scene);
    for (uint64_t at = 0; at < scene.file.size; at += at < 3000 ? 1 : 997) {
        flip(&scene, "00000000.shard", (off_t)at);
        const int result = read_file(&scene, &keys);
        EXPECT(result == (at < 10 ? Q_EPROTO : Q_ECORRUPT));
        flip(&scene, "00000000.shard", (off_t)at);
    }
    EXPECT(read_file(&scene, &keys) == Q_OK);
    const int fd = openat(scene.fd, "00000000.shard", O_RDWR | O_CLOEXEC);
    for (uint64_t size = scene.file.size; size > 0; size = size * 2 / 3) {
        EXPECT(ftruncate(fd, (off_t)(size - 1)) == 0);
        EXPECT(read_file(&scene, &keys) == Q_ECORRUPT);
    }
    (void)close(fd);
    EXPECT(unlinkat(scene.fd, "00000000.shard", 0) == 0);
    EXPECT(read_file(&scene, &keys) == Q_ENOTFOUND);
    /* A sound one that is not the one that the manifest means. */
    scene.table.slots[0].keys = 1;
    write_shard(&scene, 0, 777);
    scene.file.checksum++;
    EXPECT(read_file(&scene, &keys) == Q_ECORRUPT);
    scene_close(&scene);
}

TEST(records_that_are_not_what_was_announced_are_not_written)
{
    struct scene scene;
    struct shard_writer writer;
    scene_open(&scene);
    const struct bytes all = buf_bytes(&scene.records);
    EXPECT(shard_writer_open(&writer, scene.store, 5, &scene.table) == Q_OK);
    EXPECT(shard_writer_add(&writer, bytes_of(all.data, all.size - 1)) == Q_OK);
    EXPECT(shard_writer_finish(&writer) == Q_ECORRUPT); /* The last byte is missing. */
    EXPECT(shard_writer_add(&writer, bytes_of(all.data + all.size - 1, 1)) == Q_OK);
    EXPECT(shard_writer_add(&writer, bytes_of("S", 1)) == Q_ECORRUPT);
    shard_writer_deinit(&writer);
    scene.table.slots[3].digest++;
    EXPECT(shard_writer_open(&writer, scene.store, 6, &scene.table) == Q_OK);
    EXPECT(shard_writer_add(&writer, all) == Q_ECORRUPT);
    shard_writer_deinit(&writer);
    scene_close(&scene);
}

/* ---- the manifest ---- */

static json_t *make_manifest(const struct scene *scene, int format)
{
    json_t *data = make_data(scene);
    json_t *keyspace =
        json_pack("{s:s,s:s,s:s,s:s,s:i,s:i,s:i,s:[],s:[o]}", "name", "default", "placement",
                  "slots", "level", "linearizable", "floor", "local", "shards", 1, "virtual_nodes",
                  0, "value_size_max", 100, "splits", "data", data);
    json_t *manifest = json_pack("{s:i,s:s,s:i,s:[o]}", "format", format, "cluster", "abc",
                                 "began_ms", 1, "keyspaces", keyspace);
    REQUIRE(manifest != NULL);
    return manifest;
}

static int replace_manifest(const struct scene *scene, const json_t *manifest)
{
    REQUIRE(object_store_delete(scene->store, MANIFEST_NAME) == Q_OK);
    return manifest_store(scene->store, manifest);
}

/* Opens the backup; "" when it is taken, else why not. */
static const char *load(const struct scene *scene)
{
    static char error[600];
    uint64_t id = 0;
    error[0] = '\0';
    json_t *manifest = manifest_load(scene->store, &id, error, sizeof error);
    if (manifest != NULL) {
        uint64_t keys = 0;
        uint64_t bytes = 0;
        REQUIRE(id != 0);
        const int result =
            manifest_verify(scene->store, manifest, &keys, &bytes, error, sizeof error);
        REQUIRE((result == Q_OK) == (error[0] == '\0') && keys == KEYS);
    }
    json_decref(manifest);
    return error;
}

TEST(a_backup_counts_when_its_manifest_and_all_its_files_are_what_was_written)
{
    struct scene scene;
    scene_open(&scene);
    EXPECT(strstr(load(&scene), "holds no complete backup") != NULL);
    json_t *manifest = make_manifest(&scene, MANIFEST_FORMAT);
    EXPECT(replace_manifest(&scene, manifest) == Q_OK && strcmp(load(&scene), "") == 0);
    struct stat status;
    EXPECT(fstatat(scene.fd, MANIFEST_NAME, &status, 0) == 0 && (status.st_mode & 0777) == 0600);
    for (off_t at = 0; at < status.st_size; at++) {
        flip(&scene, MANIFEST_NAME, at);
        EXPECT(strstr(load(&scene), "its checksum is wrong") != NULL);
        flip(&scene, MANIFEST_NAME, at);
    }
    EXPECT(strcmp(load(&scene), "") == 0);
    flip(&scene, "00000000.shard", 5000);
    EXPECT(strstr(load(&scene), "00000000.shard is damaged") != NULL);
    json_decref(manifest);
    scene_close(&scene);
}

TEST(later_formats_and_other_json_are_refused_by_name)
{
    struct scene scene;
    scene_open(&scene);
    json_t *manifest = make_manifest(&scene, MANIFEST_FORMAT + 1);
    EXPECT(replace_manifest(&scene, manifest) == Q_OK);
    EXPECT(strstr(load(&scene), "was written by a later version of quorate (format 7") != NULL);
    json_decref(manifest);
    manifest = make_manifest(&scene, MANIFEST_FORMAT);
    json_t *keyspace = json_array_get(json_object_get(manifest, "keyspaces"), 0);
    json_t *data = json_array_get(json_object_get(keyspace, "data"), 0);
    static const char *const fields[] = {"file", "size", "checksum", "digest",
                                         "keys", "in",   "deltas"};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        json_t *value = json_incref(json_object_get(data, fields[i]));
        (void)json_object_set_new(data, fields[i], json_string("../../x"));
        EXPECT(replace_manifest(&scene, manifest) == Q_OK);
        EXPECT(strstr(load(&scene), "is not that of a backup") != NULL);
        (void)json_object_del(data, fields[i]);
        (void)json_object_set_new(data, fields[i], value);
    }
    EXPECT(replace_manifest(&scene, manifest) == Q_OK && strcmp(load(&scene), "") == 0);
    json_decref(manifest);
    scene_close(&scene);
}

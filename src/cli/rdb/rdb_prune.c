#include "cli/rdb/rdb_prune.h"

#include "base/err.h"
#include "base/hash.h"
#include "cli/import/import.h"

#include <stdlib.h>

/* A file does not name its empty databases. Redis has this many by default. */
#define DEFAULT_DATABASES 16

/* One database of the file, as a source that can only look keys up. */
struct file_source {
    struct import_source source; /* First: the two are one object. */
    const struct rdb_keys *keys;
    uint64_t database;
};

/* With consecutive seeds, XXH3 gives equal hashes for short keys that are nearly equal. */
static uint64_t hash_of(uint64_t database, struct bytes key)
{
    return hash_bytes_seeded(key, hash_bytes(bytes_of(&database, sizeof database)));
}

void rdb_keys_add(struct rdb_keys *keys, uint64_t database, struct bytes key)
{
    const uint64_t hash = hash_of(database, key);
    buf_append(&keys->buckets[hash % RDB_KEYS_BUCKETS], bytes_of(&hash, sizeof hash));
}

void rdb_keys_clear(struct rdb_keys *keys)
{
    for (size_t i = 0; i < RDB_KEYS_BUCKETS; i++) {
        buf_deinit(&keys->buckets[i]);
    }
}

static int compare_hashes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static void sort_keys(struct rdb_keys *keys)
{
    for (size_t i = 0; i < RDB_KEYS_BUCKETS; i++) {
        struct buf *bucket = &keys->buckets[i];
        const size_t count = buf_size(bucket) / sizeof(uint64_t);
        if (count > 0) {
            qsort(bucket->data + bucket->start, count, sizeof(uint64_t), compare_hashes);
        }
    }
}

static int find_keys(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     enum import_presence *presences)
{
    const struct file_source *file = (struct file_source *)source;
    for (size_t i = 0; i < count; i++) {
        const uint64_t hash = hash_of(file->database, keys[i]);
        const struct bytes bucket = buf_bytes(&file->keys->buckets[hash % RDB_KEYS_BUCKETS]);
        const bool is_present =
            bucket.size > 0 && bsearch(&hash, bucket.data, bucket.size / sizeof hash, sizeof hash,
                                       compare_hashes) != NULL;
        presences[i] = is_present ? IMPORT_PRESENT : IMPORT_ABSENT;
    }
    return Q_OK;
}

static enum cli_exit prune_keyspace(struct rdb_pruning *pruning, uint64_t database, bool is_dry)
{
    const struct rdb_import_request *request = pruning->request;
    const struct import_request target = {.client = request->client, .resp = request->resp};
    struct file_source file = {
        .source = {.find_keys = find_keys}, .keys = &pruning->keys, .database = database};
    struct import import = {
        .request = &target,
        .source = &file.source,
        .reader = {.address = request->resp, .timeout_ms = request->client.timeout_ms}};
    (void)snprintf(file.source.name, sizeof file.source.name, "%.300s (database %llu)",
                   request->path, (unsigned long long)database);
    if (database == request->database) {
        (void)snprintf(import.reader.label, sizeof import.reader.label, "%s", request->keyspace);
    } else {
        (void)snprintf(import.reader.label, sizeof import.reader.label, "%llu",
                       (unsigned long long)database);
    }
    enum cli_exit code = CLI_OK;
    if (import_reader_open(&import.reader) != Q_OK) {
        import_complain(&import, import.reader.error);
        code = CLI_ERROR;
    } else if (!import_find_extra(&import, 1, is_dry ? EXTRA_COUNT : EXTRA_DELETE)) {
        code = CLI_ERROR;
    } else if (is_dry && !import_may_prune(&import)) {
        code = CLI_CONDITION_FAILED;
    }
    pruning->pruned += import.pruned;
    import_reader_deinit(&import.reader);
    return code;
}

enum cli_exit rdb_prune(struct rdb_pruning *pruning, bool is_dry)
{
    const struct rdb_import_request *request = pruning->request;
    json_t *filled =
        request->is_all ? import_filled_keyspaces(&request->client, request->resp) : json_array();
    if (filled == NULL) {
        return CLI_ERROR;
    }
    sort_keys(&pruning->keys);
    enum cli_exit code = prune_keyspace(pruning, request->database, is_dry);
    for (size_t i = 0; i < json_array_size(filled) && code != CLI_ERROR; i++) {
        const json_int_t number = json_integer_value(json_array_get(filled, i));
        const bool is_covered =
            number < DEFAULT_DATABASES || cluster_list_has(pruning->databases, number);
        if (is_covered && number != 0 && number != pruning->first_number) {
            const enum cli_exit result = prune_keyspace(pruning, (uint64_t)number, is_dry);
            code = result != CLI_OK ? result : code;
        }
    }
    json_decref(filled);
    return code;
}

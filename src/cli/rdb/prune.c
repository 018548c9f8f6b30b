#include "cli/rdb/prune.h"

#include "base/err.h"
#include "base/hash.h"
#include "cli/import/import.h"
#include "cli/text/plural.h"

#include <stdlib.h>

/* A file does not name its empty databases. Redis has this many by default. */
#define DEFAULT_DATABASES 16
/* A gap is a run of slots without keys. It counts as chance if it is shorter than a quarter of all
 * slots, and than a run that would hold 20 keys on average. */
#define GAP_SLOTS_MAX (SLOT_COUNT / 4)
#define GAP_KEYS_MAX  20

/* One database of the file, as a source that can only look keys up. */
struct file_source {
    struct import_source source; /* Must be first, so that the two can be cast to each other. */
    const struct rdb_pruning *pruning;
    uint64_t database;
};

/* The database's number is hashed to make the seed: with consecutive seeds, XXH3 gives equal hashes
 * for short keys that are nearly equal. */
static uint64_t hash_of(uint64_t database, struct bytes key)
{
    return hash_bytes_seeded(key, hash_bytes(bytes_of(&database, sizeof database)));
}

void rdb_keys_add(struct rdb_keys *keys, uint64_t database, struct bytes key)
{
    const uint64_t hash = hash_of(database, key);
    buf_append(&keys->buckets[hash % RDB_KEYS_BUCKETS], bytes_of(&hash, sizeof hash));
    keys->count++;
    keys->slots[slot_of_key(key)] = true;
}

void rdb_keys_clear(struct rdb_keys *keys)
{
    for (size_t i = 0; i < RDB_KEYS_BUCKETS; i++) {
        buf_deinit(&keys->buckets[i]);
    }
    *keys = (struct rdb_keys){0};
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

/* Fills pruning->slots from the file alone. */
static void infer_slots(struct rdb_pruning *pruning)
{
    const struct rdb_keys *keys = &pruning->keys;
    /* A cluster whose files are not marked as such has only database 0. */
    bool is_stand_alone = false;
    for (size_t i = 0; i < json_array_size(pruning->databases); i++) {
        is_stand_alone |= json_integer_value(json_array_get(pruning->databases, i)) != 0;
    }
    for (size_t from = 0, to = 0; from < SLOT_COUNT; from = to) {
        while (to < SLOT_COUNT && keys->slots[to] == keys->slots[from]) {
            to++;
        }
        const bool is_chance = to - from < GAP_SLOTS_MAX &&
                               (to - from) * keys->count < (uint64_t)GAP_KEYS_MAX * SLOT_COUNT;
        const bool is_owned =
            keys->slots[from] || (!pruning->is_of_cluster && (is_stand_alone || is_chance));
        memset(pruning->slots + from, is_owned, to - from);
    }
}

/* Prints an error and returns false if the file has keys outside the request's slots. */
static bool choose_slots(struct rdb_pruning *pruning)
{
    const struct rdb_import_request *request = pruning->request;
    if (request->slots == NULL) {
        infer_slots(pruning);
        return true;
    }
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (pruning->keys.slots[slot] && !request->slots[slot]) {
            cluster_error(&request->client,
                          "%s has a key in slot %zu, which --slots lacks, and nothing was deleted",
                          request->path, slot);
            return false;
        }
        pruning->slots[slot] = request->slots[slot];
    }
    return true;
}

static int find_keys(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     enum import_presence *presences)
{
    const struct file_source *file = (struct file_source *)source;
    for (size_t i = 0; i < count; i++) {
        if (!file->pruning->slots[slot_of_key(keys[i])]) {
            continue;
        }
        const uint64_t hash = hash_of(file->database, keys[i]);
        const struct bytes bucket =
            buf_bytes(&file->pruning->keys.buckets[hash % RDB_KEYS_BUCKETS]);
        const bool is_present =
            bucket.size > 0 && bsearch(&hash, bucket.data, bucket.size / sizeof hash, sizeof hash,
                                       compare_hashes) != NULL;
        presences[i] = is_present ? IMPORT_PRESENT : IMPORT_ABSENT;
    }
    return Q_OK;
}

/* Prints an error and returns false on failure. */
static bool scan_keyspace(const struct rdb_pruning *pruning, struct import *import, bool is_dry)
{
    if (!is_dry && !pruning->has_announced &&
        !(import_find_extra(import, 1, EXTRA_COUNT) && import_announce_pruning(import, true))) {
        return false;
    }
    return import_find_extra(import, 1, is_dry ? EXTRA_COUNT : EXTRA_DELETE);
}

static enum cli_exit prune_keyspace(struct rdb_pruning *pruning, uint64_t database, bool is_dry)
{
    const struct rdb_import_request *request = pruning->request;
    const struct import_request target = {.client = request->client, .resp = request->resp};
    struct file_source file = {
        .source = {.find_keys = find_keys}, .pruning = pruning, .database = database};
    struct import import = {.request = &target,
                            .source = &file.source,
                            .reader = cluster_session_for(request->client.locator, "")};
    (void)snprintf(file.source.name, sizeof file.source.name, "%.300s (database %llu)",
                   request->path, (unsigned long long)database);
    if (database == request->database) {
        (void)snprintf(import.reader.label, sizeof import.reader.label, "%s", request->keyspace);
    } else {
        (void)snprintf(import.reader.label, sizeof import.reader.label, "%llu",
                       (unsigned long long)database);
    }
    enum cli_exit code = CLI_OK;
    if (cluster_session_open(&import.reader) != Q_OK) {
        import_print_error(&import, import.reader.error);
        code = CLI_ERROR;
    } else if (!scan_keyspace(pruning, &import, is_dry)) {
        code = CLI_ERROR;
    } else if (request->slots == NULL && import.others > 0) {
        cluster_error(&request->client,
                      "%s may be the file of one master of a Redis Cluster: %llu %s of keyspace "
                      "%s %s in slots for which it has no keys, and %s. Name the master's slots "
                      "as CLUSTER NODES does, or give --slots 0-16383 for a stand-alone server",
                      request->path, (unsigned long long)import.others,
                      plural(import.others, "key", "keys"), import.reader.label,
                      plural(import.others, "is", "are"),
                      is_dry ? "nothing was done"
                             : plural(import.others, "was not deleted", "were not deleted"));
        code = CLI_CONDITION_FAILED;
    } else if (is_dry) {
        import.scanned -= import.others;
        code = import_announce_pruning(&import, request->is_forced) ? CLI_OK : CLI_CONDITION_FAILED;
    }
    pruning->pruned += import.pruned;
    cluster_session_close(&import.reader);
    return code;
}

enum cli_exit rdb_prune(struct rdb_pruning *pruning, bool is_dry)
{
    const struct rdb_import_request *request = pruning->request;
    if (!choose_slots(pruning)) {
        return CLI_USAGE;
    }
    json_t *filled = request->is_all ? import_filled_keyspaces(&request->client) : json_array();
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
    pruning->has_announced = true;
    return code;
}

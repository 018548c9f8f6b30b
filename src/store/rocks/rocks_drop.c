#include "store/rocks/rocks_drop.h"

#include "base/array.h"
#include "base/os/heap.h"
#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_manifest.h"
#include "store/rocks/rocks_properties.h"

/* The index of the first range that ends above `key`, or `count`. */
static size_t find_range(const struct engine_operation *ranges, size_t count, struct bytes key)
{
    return LOWER_BOUND(i, count, bytes_compare(ranges[i].value, key) <= 0);
}

/* An error stops the engine. Deletions then stay disabled, to protect the manifest. */
static char *drop_files(rocksdb_t *db,
                        const struct engine_operation *ranges,
                        const struct bytes *last_keys,
                        size_t count)
{
    rocks_disable_deletions(db);
    char *error = NULL;
    for (size_t i = 0; i < count && error == NULL; i++) {
        if (last_keys[i].size > 0) {
            rocksdb_delete_file_in_range(db, (const char *)ranges[i].key.data, ranges[i].key.size,
                                         (const char *)last_keys[i].data, last_keys[i].size,
                                         &error);
        }
    }
    if (error == NULL) {
        rocks_enable_deletions(db);
    }
    return error;
}

char *rocks_drop_deleted_files(rocksdb_t *db, const struct engine_operation *ranges, size_t count)
{
    const uint64_t sequence = rocksdb_get_latest_sequence_number(db);
    if (rocks_freeable_sequence(db) < sequence) {
        return NULL;
    }
    /* RocksDB treats the end key of a deletion of files as inclusive. Given a range's own end, it
     * could drop the file that was just ingested, which has the range's tombstone and reaches that
     * end. So the last key of the last covered file is passed instead. */
    struct bytes *last_keys = heap_alloc(count * sizeof *last_keys);
    bool has_files = false;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const struct key_range keys = rocks_layout_keys_of(files, i);
        const size_t at = find_range(ranges, count, keys.last);
        if (rocksdb_livefiles_level(files, i) > 0 && at < count &&
            bytes_compare(ranges[at].key, keys.first) <= 0 &&
            bytes_compare(last_keys[at], keys.last) < 0) {
            last_keys[at] = keys.last;
            has_files = true;
        }
    }
    char *error = has_files ? drop_files(db, ranges, last_keys, count) : NULL;
    rocksdb_livefiles_destroy(files);
    heap_free(last_keys);
    return error;
}

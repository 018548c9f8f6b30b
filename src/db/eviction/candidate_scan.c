#include "db/eviction/candidate_scan.h"

#include "base/check.h"
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/eviction/heat_table.h"

#include <string.h>

/* A slice ends once the values that it has read have this many bytes. */
#define READ_SIZE_MAX ((size_t)4 * 1024 * 1024)

/* Precedes each key in `found`. */
struct record_head {
    struct eviction_candidate candidate;
    uint32_t hash;
    uint32_t key_size;
};

struct slice {
    struct candidate_scan *scan;
    struct engine *view;
    size_t read_size;
};

static void go_to(struct candidate_scan *scan, struct bytes storage_key)
{
    buf_clear(&scan->next);
    buf_append(&scan->next, storage_key);
}

/* Visits a row of SPACE_KEY. */
static int visit_key(struct slice *slice, struct bytes storage_key, struct bytes row)
{
    uint64_t place = 0;
    struct bytes key;
    struct record_head head;
    if (!storage_key_split(storage_key, &place, &key) ||
        !eviction_candidate_parse(key, row, &head.candidate)) {
        return Q_ECORRUPT;
    }
    slice->read_size += row.size;
    if (head.candidate.expires_ms != 0 || !slice->scan->needs_expiry) {
        head.hash = heat_hash(place);
        head.key_size = (uint32_t)key.size;
        buf_append(&slice->scan->found, bytes_of(&head, sizeof head));
        buf_append(&slice->scan->found, key);
    }
    return Q_OK;
}

/* Visits a row of SPACE_EXPIRY. */
static int visit_expiry(struct slice *slice, struct bytes index_key)
{
    uint64_t expires_ms = 0;
    struct bytes key;
    if (!storage_key_expiry_split(index_key, &expires_ms, &key)) {
        return Q_ECORRUPT;
    }
    if (storage_key_is_field_expiry(index_key)) {
        return Q_OK;
    }
    struct storage_key storage_key;
    storage_key_of(&storage_key, slice->scan->group, key);
    struct engine_value row;
    int err = engine_get(slice->view, storage_key_bytes(&storage_key), &row);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    err = visit_key(slice, storage_key_bytes(&storage_key), row.bytes);
    engine_value_release(slice->view, &row);
    return err;
}

void candidate_scan_deinit(struct candidate_scan *scan)
{
    buf_deinit(&scan->next);
    buf_deinit(&scan->found);
}

void candidate_scan_begin_by_place(struct candidate_scan *scan)
{
    struct storage_key from;
    storage_key_space(&from, scan->group, SPACE_KEY);
    scan->is_by_expiry = false;
    go_to(scan, storage_key_bytes(&from));
}

void candidate_scan_begin_by_expiry(struct candidate_scan *scan, uint64_t from_ms)
{
    struct storage_key from;
    storage_key_expiry_from(&from, scan->group, from_ms);
    scan->is_by_expiry = true;
    go_to(scan, storage_key_bytes(&from));
}

int candidate_scan_read(struct candidate_scan *scan, struct engine *view)
{
    Q_CHECK(buf_size(&scan->next) > 0 && scan->count_max > 0 && scan->size_max > 0);
    struct storage_key to;
    storage_key_space(&to, scan->group, scan->is_by_expiry ? SPACE_PAGE : SPACE_ELEMENT);
    const struct engine_ops *ops = view->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(view, NULL, buf_bytes(&scan->next), storage_key_bytes(&to));
    struct slice slice = {.scan = scan, .view = view};
    buf_clear(&scan->found);
    int err = Q_OK;
    bool has_row = ops->iterator_next(iterator);
    for (size_t count = 0;
         has_row && err == Q_OK && count < scan->count_max &&
         buf_size(&scan->found) < scan->size_max && slice.read_size < READ_SIZE_MAX;
         count++) {
        const struct bytes key = ops->iterator_key(iterator);
        err = scan->is_by_expiry ? visit_expiry(&slice, key)
                                 : visit_key(&slice, key, ops->iterator_value(iterator));
        has_row = ops->iterator_next(iterator);
    }
    err = err == Q_OK ? ops->iterator_error(iterator) : err;
    if (err == Q_OK) {
        go_to(scan, has_row ? ops->iterator_key(iterator) : bytes_of(NULL, 0));
    }
    ops->iterator_free(iterator);
    return err;
}

int candidate_measure(struct engine *view,
                      group_id group,
                      struct bytes key,
                      struct bytes row,
                      struct eviction_candidate *out_candidate)
{
    if (!eviction_candidate_parse(key, row, out_candidate)) {
        return Q_ECORRUPT;
    }
    const struct value value = value_of_row(row);
    if (!live_size_of(key, value.type, value.contents).is_partial) {
        return Q_OK;
    }
    struct collection collection;
    struct leaf_budget budget = {SIZE_MAX, SIZE_MAX};
    collection_open_stored(&collection, view, NULL, group, value.contents);
    out_candidate->size = key.size;
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        if (!tree_is_index(value.type, i)) {
            tree_measure(&collection.trees[i], &budget);
            out_candidate->size += collection.trees[i].bytes;
        }
    }
    return collection_close(&collection);
}

bool scanned_key_next(struct reader *r, struct scanned_key *out_key)
{
    struct record_head head;
    if (reader_left(r) < sizeof head) {
        return false;
    }
    memcpy(&head, read_bytes(r, sizeof head).data, sizeof head);
    *out_key = (struct scanned_key){read_bytes(r, head.key_size), head.hash, head.candidate};
    return true;
}

/* Provides the names of all keys to a cross-shard script that calls KEYS, SCAN or RANDOMKEY. All
 * shards are locked, and each lists its keys in the ranges of *places* (positions in scan order)
 * that the script reaches. */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/cross_shard/workspace_private.h"

/* A shard lists KEYS_FIRST keys at first, and four times as many after each miss, up to GROWTHS_MAX
 * times. */
#define KEYS_FIRST  256
#define GROWTHS_MAX 5
/* What a listed key takes in memory, beyond its name and header. */
#define KEY_OVERHEAD 64

struct place_range {
    uint64_t from;
    uint64_t to;
};

/* Returns the first place from `place` on that the shard has not listed. */
static uint64_t unlisted_from(const struct workspace_shard *shard, uint64_t place)
{
    const struct place_range *ranges = (const struct place_range *)(void *)shard->listed.data;
    const size_t count = buf_size(&shard->listed) / sizeof *ranges;
    place = shard->is_foreign ? KEY_PLACE_END : place; /* The run sees none of its keys. */
    for (size_t i = 0; i < count;) {
        const bool covers = ranges[i].from <= place && place < ranges[i].to;
        place = covers ? ranges[i].to : place;
        i = covers ? 0 : i + 1;
    }
    return place;
}

bool workspace_ask_listing(const struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct request *out_request)
{
    const uint32_t growths =
        workspace->listing_count < GROWTHS_MAX ? workspace->listing_count : GROWTHS_MAX;
    *out_request = (struct request){.op = OP_LIST_KEYS,
                                    .a = (int64_t)workspace->missed_place,
                                    .b = (int64_t)KEYS_FIRST << 2 * growths};
    return unlisted_from(shard, workspace->missed_place) == workspace->missed_place;
}

bool workspace_load_listing(struct workspace *workspace,
                            struct workspace_shard *shard,
                            struct bytes answer)
{
    struct reader r = reader_of(answer);
    const struct place_range range = {workspace->missed_place, read_u64(&r)};
    if (workspace->listing == NULL) {
        workspace->listing = memory_engine_new();
    }
    struct engine *listing = workspace->listing;
    while (!r.failed && reader_left(&r) > 0) {
        const struct bytes key = read_sized(&r);
        const struct bytes header = read_sized(&r);
        if (r.failed || key.size > KEY_SIZE_MAX) {
            return false;
        }
        shard->listed_due_ms = min_nonzero(shard->listed_due_ms, value_of_row(header).expires_ms);
        struct storage_key row;
        storage_key_of(&row, WORKSPACE_GROUP, key);
        const struct engine_operation put = {ENGINE_PUT, storage_key_bytes(&row), header};
        (void)listing->ops->write(listing, &put, 1); /* A memory engine cannot fail. */
        shard->bytes += key.size + header.size + KEY_OVERHEAD;
    }
    (void)listing->ops->flush(listing, true); /* Drops the engine's undo journal. */
    buf_append(&shard->listed, bytes_of(&range, sizeof range));
    return !r.failed && range.from < range.to && range.to <= KEY_PLACE_END;
}

void workspace_forget_listing(struct workspace *workspace)
{
    for (size_t i = 0; i < workspace->shard_count; i++) {
        buf_deinit(&workspace->shards[i]->listed);
        workspace->shards[i]->listed_due_ms = 0;
    }
    if (workspace->listing != NULL) {
        workspace->listing->ops->close(workspace->listing);
        workspace->listing = NULL;
    }
}

/* ---- iterators ---- */

struct listing_iterator {
    struct workspace *workspace;
    const struct engine_ops *ops; /* Operations of the workspace's `listing` engine. */
    struct engine_iterator *rows; /* Owned; NULL = there are none. */
    uint64_t end;                 /* All shards have listed the places before this one. */
    bool has_missed;
};

static struct engine_iterator *iterator_new(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    struct workspace *workspace = ((struct workspace_engine *)engine)->workspace;
    struct listing_iterator *iterator = heap_alloc(sizeof *iterator);
    *iterator = (struct listing_iterator){.workspace = workspace, .end = KEY_PLACE_END};
    uint64_t place = 0;
    struct bytes key;
    if (!storage_key_split(from, &place, &key)) {
        return (struct engine_iterator *)iterator;
    }
    for (size_t i = 0; i < workspace->shard_count; i++) {
        const uint64_t end = unlisted_from(workspace->shards[i], place);
        iterator->end = end < iterator->end ? end : iterator->end;
    }
    struct storage_key end;
    if (iterator->end < KEY_PLACE_END) {
        storage_key_at_place(&end, WORKSPACE_GROUP, iterator->end);
        to = storage_key_bytes(&end);
    }
    if (iterator->end > place) {
        iterator->ops = workspace->listing->ops;
        iterator->rows = iterator->ops->iterator_new(workspace->listing, snapshot, from, to);
    }
    return (struct engine_iterator *)iterator;
}

static bool iterator_next(struct engine_iterator *handle)
{
    struct listing_iterator *iterator = (struct listing_iterator *)handle;
    if (iterator->rows != NULL && iterator->ops->iterator_next(iterator->rows)) {
        return true;
    }
    iterator->has_missed = iterator->end < KEY_PLACE_END;
    if (iterator->has_missed) {
        iterator->workspace->trial.looks_ahead = false;
        iterator->workspace->missed_place = iterator->end;
    }
    return false;
}

static struct bytes iterator_key(const struct engine_iterator *handle)
{
    const struct listing_iterator *iterator = (const struct listing_iterator *)handle;
    return iterator->ops->iterator_key(iterator->rows);
}

static struct bytes iterator_value(const struct engine_iterator *handle)
{
    const struct listing_iterator *iterator = (const struct listing_iterator *)handle;
    return iterator->ops->iterator_value(iterator->rows);
}

static int iterator_error(const struct engine_iterator *handle)
{
    return ((const struct listing_iterator *)handle)->has_missed ? Q_EAGAIN : Q_OK;
}

static void iterator_free(struct engine_iterator *handle)
{
    struct listing_iterator *iterator = (struct listing_iterator *)handle;
    if (iterator->rows != NULL) {
        iterator->ops->iterator_free(iterator->rows);
    }
    heap_free(iterator);
}

void workspace_add_iterators(struct engine_ops *ops)
{
    ops->iterator_new = iterator_new;
    ops->iterator_next = iterator_next;
    ops->iterator_key = iterator_key;
    ops->iterator_value = iterator_value;
    ops->iterator_error = iterator_error;
    ops->iterator_free = iterator_free;
}

#include "store/table_view.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"

struct engine_snapshot {
    struct memtable *layers[TABLE_LAYERS_MAX]; /* Held; newest first. */
    uint64_t epochs[TABLE_LAYERS_MAX];         /* In which each is read. */
    size_t layer_count;
    struct engine *below;
    struct engine_snapshot *of_below; /* Owned. */
    size_t user_count;                /* Its maker, and iterators. */
};

struct engine_iterator {
    struct engine_snapshot *snapshot;
    struct memtable_cursor cursors[TABLE_LAYERS_MAX];
    const struct engine_ops *below;
    struct engine_iterator *of_below; /* Owned. */
    bool below_has_key;
    bool below_is_used; /* Its key has had its turn. It moves on late: `key` may borrow from it. */
    struct bytes key;
    struct bytes value;
    size_t to_size;
    uint8_t to[];
};

/* The end of a range with the key that a layer above `depth` has deleted; empty = none. */
static struct bytes hidden_until(const struct engine_snapshot *snapshot,
                                 size_t depth,
                                 struct bytes key)
{
    struct bytes end = {0};
    for (size_t i = 0; i < depth && end.size == 0; i++) {
        end = memtable_hides_until(snapshot->layers[i], key, snapshot->epochs[i]);
    }
    return end;
}

static void open_below(struct engine_iterator *iterator, struct bytes from)
{
    const struct engine_snapshot *snapshot = iterator->snapshot;
    iterator->of_below = iterator->below->iterator_new(snapshot->below, snapshot->of_below, from,
                                                       bytes_of(iterator->to, iterator->to_size));
}

/* Jumps over deleted ranges: one may be a whole shard. */
static bool next_below(struct engine_iterator *iterator)
{
    const struct engine_snapshot *snapshot = iterator->snapshot;
    while (iterator->below->iterator_next(iterator->of_below)) {
        const struct bytes key = iterator->below->iterator_key(iterator->of_below);
        const struct bytes end = hidden_until(snapshot, snapshot->layer_count, key);
        if (end.size == 0) {
            return true;
        }
        iterator->below->iterator_free(iterator->of_below);
        open_below(iterator, end);
    }
    return false;
}

/* The row with the smallest key before the end, of the newest layer that has it; NULL = none. */
static const struct row *first_row(const struct engine_iterator *iterator, size_t *out_depth)
{
    const struct row *first = NULL;
    for (size_t i = 0; i < iterator->snapshot->layer_count; i++) {
        const struct row *row = iterator->cursors[i].row;
        if (row != NULL && (first == NULL || bytes_compare(row_key(row), row_key(first)) < 0)) {
            first = row;
            *out_depth = i;
        }
    }
    const struct bytes to = bytes_of(iterator->to, iterator->to_size);
    return first != NULL && to.size > 0 && bytes_compare(row_key(first), to) >= 0 ? NULL : first;
}

static void pass_key_in_layers(struct engine_iterator *iterator)
{
    for (size_t i = 0; i < iterator->snapshot->layer_count; i++) {
        struct memtable_cursor *cursor = &iterator->cursors[i];
        if (cursor->row != NULL && bytes_equal(row_key(cursor->row), iterator->key)) {
            memtable_next(cursor);
        }
    }
}

/* Moves to the next key that anybody has, deleted or not. False at the end, and on an error. */
static bool step(struct engine_iterator *iterator, bool *out_is_live)
{
    const struct engine_ops *below = iterator->below;
    if (iterator->below_is_used) {
        iterator->below_has_key = next_below(iterator);
        if (!iterator->below_has_key && below->iterator_error(iterator->of_below) != Q_OK) {
            return false;
        }
    }
    size_t depth = 0;
    const struct row *row = first_row(iterator, &depth);
    int order = -1; /* Of the row against the key below. */
    if (iterator->below_has_key) {
        iterator->key = below->iterator_key(iterator->of_below);
        order = row != NULL ? bytes_compare(row_key(row), iterator->key) : 1;
    }
    iterator->below_is_used = order >= 0;
    if (order > 0) {
        iterator->value = below->iterator_value(iterator->of_below);
        *out_is_live = true;
        return true;
    }
    if (row == NULL) {
        return false;
    }
    iterator->key = row_key(row);
    iterator->value = row_value(row);
    *out_is_live =
        row->kind == ROW_VALUE && hidden_until(iterator->snapshot, depth, iterator->key).size == 0;
    pass_key_in_layers(iterator);
    return true;
}

struct engine_snapshot *table_snapshot_new(struct engine *below,
                                           struct memtable *const *layers,
                                           size_t layer_count)
{
    struct engine_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    Q_CHECK(layer_count <= TABLE_LAYERS_MAX);
    for (size_t i = 0; i < layer_count; i++) {
        snapshot->layers[i] = layers[i];
        snapshot->epochs[i] = memtable_hold(layers[i]);
    }
    snapshot->layer_count = layer_count;
    snapshot->below = below;
    snapshot->of_below = below->ops->snapshot_new(below);
    snapshot->user_count = 1;
    return snapshot;
}

void table_snapshot_free(struct engine_snapshot *snapshot)
{
    if (snapshot == NULL || --snapshot->user_count > 0) {
        return;
    }
    snapshot->below->ops->snapshot_free(snapshot->below, snapshot->of_below);
    for (size_t i = 0; i < snapshot->layer_count; i++) {
        memtable_release(snapshot->layers[i]);
    }
    heap_free(snapshot);
}

struct engine_iterator *table_iterator_new(struct engine_snapshot *snapshot,
                                           struct bytes from,
                                           struct bytes to)
{
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator + to.size);
    iterator->snapshot = snapshot;
    snapshot->user_count++;
    for (size_t i = 0; i < snapshot->layer_count; i++) {
        iterator->cursors[i] = memtable_seek(snapshot->layers[i], snapshot->epochs[i], from);
    }
    iterator->to_size = to.size;
    if (to.size > 0) {
        memcpy(iterator->to, to.data, to.size);
    }
    iterator->below = snapshot->below->ops;
    iterator->below_is_used = true;
    open_below(iterator, from);
    return iterator;
}

bool table_iterator_next(struct engine_iterator *iterator)
{
    bool is_live = false;
    while (!is_live) {
        if (!step(iterator, &is_live)) {
            return false;
        }
    }
    return true;
}

struct bytes table_iterator_key(const struct engine_iterator *iterator)
{
    return iterator->key;
}

struct bytes table_iterator_value(const struct engine_iterator *iterator)
{
    return iterator->value;
}

int table_iterator_error(const struct engine_iterator *iterator)
{
    return iterator->below->iterator_error(iterator->of_below);
}

void table_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        iterator->below->iterator_free(iterator->of_below);
        table_snapshot_free(iterator->snapshot);
        heap_free(iterator);
    }
}

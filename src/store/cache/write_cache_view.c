#include "store/cache/write_cache_view.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"

/* No set of gaps has this version. */
#define NO_GAPS_VERSION (UINT64_MAX - 1)

struct engine_snapshot {
    struct list link; /* In the cache's `snapshots`. */
    uint64_t epoch;   /* The last one that it sees. */
    /* Kept alive by memtable_hold; newest first. */
    struct memtable *layers[WRITE_CACHE_LAYERS_MAX];
    bool has_ranges[WRITE_CACHE_LAYERS_MAX];
    size_t layer_count;
    struct engine *below;
    struct engine_snapshot *of_below; /* Owned. */
    struct write_cache_scans *scans;  /* Borrowed. */
    uint64_t gaps_version;
    uint64_t gaps_below_version;
    /* Gaps (store/cache/gaps.h) of this snapshot alone, used once the cache's shared gaps describe
     * a later state. */
    struct gaps own_gaps;
    struct gaps own_gaps_below;
    struct list iterators;
    bool has_owner; /* False once it is freed; it then ends with its last iterator. */
    /* The remaining fields belong to the cache's own thread. */
    bool is_lent; /* Another thread may be reading it. */
    /* Taken while rows were ingested below, which later snapshots of that engine would show. */
    bool keeps_below;
    size_t flushed_count;               /* Its oldest layers that `next_below` makes needless. */
    struct engine_snapshot *next_below; /* Owned; NULL if `flushed_count` is 0. */
    /* Owned: pointers to the pinned rows at which iterators stood when layers were released. */
    struct buf kept_rows;
};

struct engine_iterator {
    struct list link; /* In its snapshot's `iterators`. */
    struct engine_snapshot *snapshot;
    struct memtable_cursor cursors[WRITE_CACHE_LAYERS_MAX];
    const struct engine_ops *below;
    struct engine_iterator *of_below; /* Owned. */
    struct gap_scan scan;
    struct gap_scan scan_below;
    struct buf below_until; /* Owned: start of the gap where `of_below` ends; empty = at `to`. */
    uint64_t below_skipped; /* Deleted rows that `of_below` crossed to reach its key. */
    uint64_t skips_max;     /* 0 = no limit. */
    uint64_t skip_count;    /* Deleted rows in the layers that were stepped over. */
    struct buf rest;        /* Owned. Unless empty, the iterator ends early, before this key. */
    bool below_has_key;
    bool below_is_used; /* The key of `of_below` is consumed, but `key` may still borrow it. */
    enum { ITERATOR_NEW, ITERATOR_AT_KEY, ITERATOR_ENDED } state;
    bool must_seek;        /* Its snapshot has released layers since its last step. */
    const struct row *row; /* The row of a layer that `key` and `value` borrow from, or NULL. */
    struct bytes key;      /* Before the first step: the lower bound. */
    struct bytes value;
    size_t to_size;
    uint8_t to[]; /* The upper bound, and then the lower one. */
};

/* Only the newest layer (depth 0) can change, so only it is locked. The rows that the snapshot sees
 * never change. */
static void lock_layer(const struct engine_snapshot *snapshot, size_t depth)
{
    if (depth == 0 && snapshot->scans->mutex != NULL) {
        (void)pthread_mutex_lock(snapshot->scans->mutex);
    }
}

static void unlock_layer(const struct engine_snapshot *snapshot, size_t depth)
{
    if (depth == 0 && snapshot->scans->mutex != NULL) {
        (void)pthread_mutex_unlock(snapshot->scans->mutex);
    }
}

static struct bytes layer_hides_until(const struct engine_snapshot *snapshot,
                                      size_t depth,
                                      struct bytes key)
{
    if (!snapshot->has_ranges[depth]) {
        return (struct bytes){0};
    }
    lock_layer(snapshot, depth);
    const struct bytes end = memtable_hides_until(snapshot->layers[depth], key, snapshot->epoch);
    unlock_layer(snapshot, depth);
    return end;
}

/* Returns the end of a range that contains the key and that a layer newer than `depth` has deleted;
 * empty = none. */
static struct bytes hidden_until(const struct engine_snapshot *snapshot,
                                 size_t depth,
                                 struct bytes key)
{
    struct bytes end = {0};
    for (size_t i = 0; i < depth && end.size == 0; i++) {
        end = layer_hides_until(snapshot, i, key);
    }
    return end;
}

static struct bytes bound_of(const struct engine_iterator *iterator)
{
    return buf_size(&iterator->rest) > 0 ? buf_bytes(&iterator->rest)
                                         : bytes_of(iterator->to, iterator->to_size);
}

/* Lowers the iterator's bound. */
static void end_before(struct engine_iterator *iterator, struct bytes key)
{
    buf_clear(&iterator->rest);
    buf_append(&iterator->rest, key);
}

static void count_skipped_below(struct engine_iterator *iterator)
{
    if (iterator->below->iterator_take_skipped != NULL) {
        const uint64_t skipped = iterator->below->iterator_take_skipped(iterator->of_below);
        iterator->below_skipped += skipped;
        iterator->scan_below.skipped += skipped;
        iterator->snapshot->scans->skipped += skipped;
    }
}

/* Replaces `of_below` with an iterator up to the next gap. `from` may borrow from `below_until`. */
static void open_below(struct engine_iterator *iterator, struct bytes from)
{
    const struct engine_snapshot *snapshot = iterator->snapshot;
    const struct bytes gap_end = gap_scan_jump(&iterator->scan_below, from);
    const struct bytes start = gap_end.size > 0 ? gap_end : from;
    const struct bytes next_gap = gap_scan_next_gap(&iterator->scan_below, start);
    const struct bytes to = bound_of(iterator);
    const bool ends_early = next_gap.size > 0 && (to.size == 0 || bytes_compare(next_gap, to) < 0);
    if (iterator->of_below != NULL) {
        iterator->below->iterator_free(iterator->of_below);
    }
    iterator->of_below =
        engine_iterator_new_limited(snapshot->below, snapshot->of_below, start,
                                    ends_early ? next_gap : to, iterator->skips_max);
    snapshot->scans->seeks++;
    buf_clear(&iterator->below_until);
    if (ends_early) {
        buf_append(&iterator->below_until, next_gap);
    }
}

static void seek_below(struct engine_iterator *iterator, struct bytes from)
{
    gap_scan_restart(&iterator->scan_below, from);
    open_below(iterator, from);
}

/* If `of_below` has ended early, makes the iterator end at the same key, and returns true. */
static bool ends_with_below(struct engine_iterator *iterator)
{
    const struct bytes rest = engine_iterator_rest(iterator->below, iterator->of_below);
    if (rest.size > 0) {
        end_before(iterator, rest);
    }
    return rest.size > 0;
}

/* Advances the iterator of the engine below. Jumps over gaps, and over deleted ranges, which may be
 * whole shards. */
static bool next_below(struct engine_iterator *iterator)
{
    const struct engine_snapshot *snapshot = iterator->snapshot;
    for (;;) {
        const bool has_row = iterator->below->iterator_next(iterator->of_below);
        count_skipped_below(iterator);
        if (has_row) {
            const struct bytes key = iterator->below->iterator_key(iterator->of_below);
            gap_scan_reach(&iterator->scan_below, key);
            const struct bytes end = hidden_until(snapshot, snapshot->layer_count, key);
            if (end.size == 0) {
                return true;
            }
            seek_below(iterator, end);
        } else if (write_cache_iterator_error(iterator) != Q_OK) {
            return false;
        } else if (!ends_with_below(iterator) && buf_size(&iterator->below_until) > 0) {
            open_below(iterator, buf_bytes(&iterator->below_until));
        } else {
            gap_scan_reach(&iterator->scan_below, bound_of(iterator));
            return false;
        }
    }
}

static void seek_iterator(struct engine_iterator *iterator, struct bytes from)
{
    const struct engine_snapshot *snapshot = iterator->snapshot;
    for (size_t i = 0; i < snapshot->layer_count; i++) {
        lock_layer(snapshot, i);
        iterator->cursors[i] = memtable_seek(snapshot->layers[i], snapshot->epoch, from);
        unlock_layer(snapshot, i);
    }
    iterator->below_is_used = true;
    seek_below(iterator, from);
}

/* Returns the row with the smallest key among the layers' cursors, or NULL if none is before the
 * iterator's bound. If several layers have that key, the newest layer wins. */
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
    const struct bytes to = bound_of(iterator);
    return first != NULL && to.size > 0 && bytes_compare(row_key(first), to) >= 0 ? NULL : first;
}

static void pass_key_in_layers(struct engine_iterator *iterator)
{
    for (size_t i = 0; i < iterator->snapshot->layer_count; i++) {
        struct memtable_cursor *cursor = &iterator->cursors[i];
        if (cursor->row != NULL && bytes_equal(row_key(cursor->row), iterator->key)) {
            lock_layer(iterator->snapshot, i);
            memtable_next(cursor);
            unlock_layer(iterator->snapshot, i);
        }
    }
}

/* Moves to the next key in any layer or the engine below, deleted or not. False at the end, and on
 * an error. */
static bool step_iterator(struct engine_iterator *iterator, bool *out_is_live)
{
    const struct engine_ops *below = iterator->below;
    if (iterator->below_is_used) {
        iterator->below_skipped = 0;
        iterator->below_has_key = next_below(iterator);
        if (!iterator->below_has_key && below->iterator_error(iterator->of_below) != Q_OK) {
            return false;
        }
    }
    size_t depth = 0;
    const struct row *row = first_row(iterator, &depth);
    int order = -1; /* Compares the row's key with the key below. */
    if (iterator->below_has_key) {
        iterator->key = below->iterator_key(iterator->of_below);
        order = row != NULL ? bytes_compare(row_key(row), iterator->key) : 1;
    }
    iterator->below_is_used = order >= 0;
    iterator->row = order > 0 ? NULL : row;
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

void write_cache_scans_note_flush(struct write_cache_scans *scans, const struct memtable *layer)
{
    struct gaps *gaps = &scans->gaps_below;
    gaps->version++;
    for (size_t i = gaps->count; i > 0; i--) {
        const struct gap *gap = gaps->sorted[i - 1];
        const struct row *first = NULL;
        const struct row *last = NULL;
        for (struct memtable_cursor cursor = memtable_seek(layer, MEMTABLE_NOW, gap->from);
             cursor.row != NULL && bytes_compare(row_key(cursor.row), gap->to) < 0;
             memtable_next(&cursor)) {
            last = cursor.row->kind == ROW_VALUE ? cursor.row : last;
            first = first != NULL ? first : last;
        }
        /* Noting the first and the last put is enough: a gap keeps only its parts before the first
         * and after the last. */
        if (first != NULL) {
            gaps_note_put(gaps, row_key(first));
            gaps_note_put(gaps, row_key(last));
        }
    }
}

static struct engine_iterator *iterator_at(struct list *link)
{
    return LIST_ITEM(link, struct engine_iterator, link);
}

/* Pins the rows whose keys and values the iterators have handed out. Returns false if one of them
 * can take no more pins. */
static bool keep_rows(struct engine_snapshot *snapshot)
{
    for (struct list *at = snapshot->iterators.next; at != &snapshot->iterators; at = at->next) {
        struct row *row = (struct row *)(uintptr_t)iterator_at(at)->row;
        if (row == NULL) {
            continue;
        }
        if (row->pin_count == ROW_PINS_MAX) {
            return false;
        }
        row->pin_count++;
        buf_append(&snapshot->kept_rows, bytes_of((const void *)&row, sizeof(struct row *)));
        iterator_at(at)->row = NULL;
    }
    return true;
}

/* Replaces the flushed layers and `of_below` by `next_below`, unless the snapshot is in use. */
static void release_flushed(struct engine_snapshot *snapshot)
{
    if (snapshot->flushed_count == 0 || snapshot->is_lent || !keep_rows(snapshot)) {
        return;
    }
    Q_MARK(SNAPSHOT_RELEASES_LAYER);
    for (; snapshot->flushed_count > 0; snapshot->flushed_count--) {
        memtable_release(snapshot->layers[--snapshot->layer_count]);
    }
    snapshot->below->ops->snapshot_free(snapshot->below, snapshot->of_below);
    snapshot->of_below = snapshot->next_below;
    snapshot->next_below = NULL;
    snapshot->gaps_below_version = NO_GAPS_VERSION;
    gaps_clear(&snapshot->own_gaps_below);
    for (struct list *at = snapshot->iterators.next; at != &snapshot->iterators; at = at->next) {
        iterator_at(at)->must_seek = true;
    }
}

static void free_if_unused(struct engine_snapshot *snapshot)
{
    if (snapshot->has_owner || !list_is_empty(&snapshot->iterators)) {
        return;
    }
    list_remove(&snapshot->link);
    snapshot->below->ops->snapshot_free(snapshot->below, snapshot->of_below);
    snapshot->below->ops->snapshot_free(snapshot->below, snapshot->next_below);
    for (size_t i = 0; i < snapshot->layer_count; i++) {
        memtable_release(snapshot->layers[i]);
    }
    struct row *const *kept = (const void *)snapshot->kept_rows.data;
    for (size_t i = 0; i < buf_size(&snapshot->kept_rows) / sizeof(struct row *); i++) {
        row_unpin(kept[i]);
    }
    buf_deinit(&snapshot->kept_rows);
    gaps_clear(&snapshot->own_gaps);
    gaps_clear(&snapshot->own_gaps_below);
    heap_free(snapshot);
}

struct engine_snapshot *write_cache_snapshot_new(struct write_cache_parts cache)
{
    struct engine_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    Q_CHECK(*cache.sealed_count < WRITE_CACHE_LAYERS_MAX);
    layer_lock_enter(cache.lock);
    snapshot->epoch = memtable_epoch(cache.layers[0]);
    for (size_t i = 0; i <= *cache.sealed_count; i++) {
        struct memtable *layer = cache.layers[i];
        memtable_hold(layer); /* The active layer begins a new epoch. */
        if (memtable_is_dirty(layer)) {
            snapshot->has_ranges[snapshot->layer_count] = memtable_has_ranges(layer);
            snapshot->layers[snapshot->layer_count++] = layer;
        } else {
            memtable_release(layer);
        }
    }
    layer_lock_leave(cache.lock);
    struct write_cache_scans *scans = cache.scans;
    snapshot->below = cache.below;
    snapshot->of_below = cache.below->ops->snapshot_new(cache.below);
    snapshot->keeps_below = scans->ignores_gaps;
    snapshot->scans = scans;
    snapshot->gaps_version = scans->ignores_gaps ? UINT64_MAX : scans->gaps.version;
    snapshot->gaps_below_version = scans->ignores_gaps ? UINT64_MAX : scans->gaps_below.version;
    snapshot->has_owner = true;
    list_init(&snapshot->iterators);
    list_init(&snapshot->link);
    list_append(cache.snapshots, &snapshot->link);
    return snapshot;
}

void write_cache_snapshot_free(struct engine_snapshot *snapshot)
{
    if (snapshot != NULL) {
        snapshot->has_owner = false;
        free_if_unused(snapshot);
    }
}

uint64_t write_cache_snapshot_epoch(const struct engine_snapshot *snapshot)
{
    return snapshot->epoch;
}

void write_cache_snapshot_lend(struct engine_snapshot *snapshot, bool is_lent)
{
    snapshot->is_lent = is_lent;
    release_flushed(snapshot);
}

void write_cache_snapshots_note_flush(struct list *snapshots, const struct memtable *layer)
{
    for (struct list *at = snapshots->next; at != snapshots; at = at->next) {
        struct engine_snapshot *snapshot = LIST_ITEM(at, struct engine_snapshot, link);
        const size_t needed_count = snapshot->layer_count - snapshot->flushed_count;
        if (needed_count > 0 && snapshot->layers[needed_count - 1] == layer &&
            !memtable_changed_after(layer, snapshot->epoch) && !snapshot->keeps_below) {
            struct engine *below = snapshot->below;
            struct engine_snapshot *replaced = snapshot->next_below;
            snapshot->next_below = below->ops->snapshot_new(below);
            below->ops->snapshot_free(below, replaced);
            snapshot->flushed_count++;
        }
        release_flushed(snapshot);
    }
}

int write_cache_snapshot_get(const struct engine_snapshot *snapshot,
                             struct bytes key,
                             struct engine_value *out_value)
{
    snapshot->scans->rows++;
    for (size_t i = 0; i < snapshot->layer_count; i++) {
        lock_layer(snapshot, i);
        const struct row *row = memtable_find(snapshot->layers[i], snapshot->epoch, key);
        unlock_layer(snapshot, i);
        if (row != NULL && row->kind == ROW_VALUE) {
            *out_value = (struct engine_value){.bytes = row_value(row)};
            return Q_OK;
        }
        if (row != NULL || layer_hides_until(snapshot, i, key).size > 0) {
            return Q_ENOTFOUND;
        }
    }
    return engine_get_at(snapshot->below, snapshot->of_below, key, out_value);
}

static struct gap_scan choose_gaps(struct gaps *shared, uint64_t version, struct gaps *own)
{
    if (version == shared->version || version == UINT64_MAX) {
        return (struct gap_scan){.gaps = shared, .version = version};
    }
    own->rows_min = shared->rows_min;
    return (struct gap_scan){.gaps = own, .version = own->version};
}

/* Positions the iterator again, after its snapshot has released layers. */
static void seek_again(struct engine_iterator *iterator)
{
    Q_MARK(ITERATOR_SEEKS_AGAIN);
    struct buf from = {0};
    buf_append(&from, iterator->key);
    if (iterator->state == ITERATOR_AT_KEY) {
        buf_append_uint(&from, 0, 1); /* The smallest key after it. */
    }
    buf_deinit(&iterator->scan_below.since);
    iterator->scan_below = choose_gaps(&iterator->snapshot->scans->gaps_below, NO_GAPS_VERSION,
                                       &iterator->snapshot->own_gaps_below);
    iterator->must_seek = false;
    seek_iterator(iterator, buf_bytes(&from));
    buf_deinit(&from);
}

struct engine_iterator *write_cache_iterator_new(struct engine_snapshot *snapshot,
                                                 struct bytes from,
                                                 struct bytes to,
                                                 uint64_t skips_max)
{
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator + to.size + from.size);
    iterator->skips_max = skips_max;
    iterator->snapshot = snapshot;
    list_init(&iterator->link);
    list_append(&snapshot->iterators, &iterator->link);
    iterator->to_size = short_bytes_copy(iterator->to, to).size;
    iterator->key = short_bytes_copy(iterator->to + to.size, from);
    iterator->below = snapshot->below->ops;
    struct write_cache_scans *scans = snapshot->scans;
    iterator->scan = choose_gaps(&scans->gaps, snapshot->gaps_version, &snapshot->own_gaps);
    iterator->scan_below =
        choose_gaps(&scans->gaps_below, snapshot->gaps_below_version, &snapshot->own_gaps_below);
    gap_scan_restart(&iterator->scan, from);
    const struct bytes gap_end = gap_scan_jump(&iterator->scan, from);
    seek_iterator(iterator, gap_end.size > 0 ? gap_end : from);
    return iterator;
}

bool write_cache_iterator_next(struct engine_iterator *iterator)
{
    if (iterator->state == ITERATOR_ENDED) {
        return false;
    }
    if (iterator->must_seek) {
        seek_again(iterator);
    }
    iterator->state = ITERATOR_AT_KEY;
    bool is_live = false;
    while (step_iterator(iterator, &is_live)) {
        if (is_live) {
            iterator->snapshot->scans->rows++;
            gap_scan_reach(&iterator->scan, iterator->key);
            return true;
        }
        iterator->snapshot->scans->skipped++;
        if (iterator->skips_max > 0 && iterator->skip_count++ == iterator->skips_max) {
            end_before(iterator, iterator->key);
            break;
        }
        const struct bytes gap_end = gap_scan_jump(&iterator->scan, iterator->key);
        if (gap_end.size > 0) {
            seek_iterator(iterator, gap_end);
        } else {
            /* Also count the deleted rows below that led up to this key. Each run of them may be
             * too short for a gap, but runs that a layer's tombstones connect form one long gap. */
            iterator->scan.skipped += 1 + (iterator->below_is_used ? iterator->below_skipped : 0);
        }
    }
    if (write_cache_iterator_error(iterator) == Q_OK) {
        gap_scan_reach(&iterator->scan, bound_of(iterator));
    }
    iterator->state = ITERATOR_ENDED;
    iterator->row = NULL;
    return false;
}

struct bytes write_cache_iterator_key(const struct engine_iterator *iterator)
{
    return iterator->key;
}

struct bytes write_cache_iterator_value(const struct engine_iterator *iterator)
{
    return iterator->value;
}

int write_cache_iterator_error(const struct engine_iterator *iterator)
{
    return iterator->below->iterator_error(iterator->of_below);
}

struct bytes write_cache_iterator_rest(const struct engine_iterator *iterator)
{
    return buf_bytes(&iterator->rest);
}

void write_cache_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        iterator->below->iterator_free(iterator->of_below);
        list_remove(&iterator->link);
        free_if_unused(iterator->snapshot);
        buf_deinit(&iterator->scan.since);
        buf_deinit(&iterator->scan_below.since);
        buf_deinit(&iterator->below_until);
        buf_deinit(&iterator->rest);
        heap_free(iterator);
    }
}

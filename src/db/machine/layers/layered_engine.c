/* The rows are in a hash table. Most layers are never iterated, so rows join the skip list only
 * when an iteration begins. Deleting a range marks the rows that it covers in this layer, and hides
 * those of the engine below. */
#include "db/machine/layers/layered_engine.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/buf.h"
#include "base/os/heap.h"

#define HEIGHT_MAX    10
#define BUCKETS_FIRST 128

struct row {
    struct bytes key; /* Stored after the `next` array. */
    uint8_t *value;   /* Owned; NULL = deleted. */
    size_t value_size;
    uint64_t label;
    uint64_t hash;
    struct row *next_in_bucket;
    struct row *next[];
};

struct range {
    struct range *next;
    struct bytes from; /* `from` and `to` point into `bounds`. */
    struct bytes to;
    uint8_t bounds[];
};

struct layered {
    struct engine engine;
    struct engine *below;
    struct row *head;
    struct row *unsorted; /* The rows that the skip list lacks, linked by next[0]. */
    struct row **buckets; /* Owned. */
    size_t bucket_count;  /* A power of two, and at least the number of rows. */
    size_t row_count;
    struct range *ranges;
    size_t size;
    uint64_t label;
};

struct layered_iterator {
    const struct layered *layered;
    struct engine_iterator *below;
    const struct row *row;
    struct buf to;
    uint64_t skips_max;
    bool ends_early; /* `below` has ended early, and `to` was lowered to where it stopped. */
    bool below_has_row;
    bool below_is_due; /* `below` must advance before the next comparison. */
    bool is_at_row;    /* The current item is `row`, not that of `below`. */
};

/* The first row at or after `key`; `before`, unless NULL, gets its predecessor at each height. */
static struct row *seek_row(const struct layered *layered, struct bytes key, struct row **before)
{
    struct row *at = layered->head;
    for (size_t height = HEIGHT_MAX; height-- > 0;) {
        while (at->next[height] != NULL && bytes_compare(at->next[height]->key, key) < 0) {
            at = at->next[height];
        }
        if (before != NULL) {
            before[height] = at;
        }
    }
    return at->next[0];
}

static size_t height_of(uint64_t hash)
{
    return 1 + (size_t)__builtin_ctzll(hash | UINT64_C(1) << 2 * (HEIGHT_MAX - 1)) / 2;
}

/* Completes the skip list, and returns its first row at or after `key`. */
static struct row *begin_walk(struct layered *layered, struct bytes key)
{
    while (layered->unsorted != NULL) {
        struct row *row = layered->unsorted;
        layered->unsorted = row->next[0];
        struct row *before[HEIGHT_MAX];
        (void)seek_row(layered, row->key, before);
        for (size_t i = 0; i < height_of(row->hash); i++) {
            row->next[i] = before[i]->next[i];
            before[i]->next[i] = row;
        }
    }
    return seek_row(layered, key, NULL);
}

/* Uses the high bits of the hash, because the low ones choose a row's height. */
static struct row **bucket_of(const struct layered *layered, uint64_t hash)
{
    return &layered->buckets[hash >> 32 & (layered->bucket_count - 1)];
}

static struct row *find_row(const struct layered *layered, struct bytes key)
{
    const uint64_t hash = hash_bytes(key);
    struct row *row = *bucket_of(layered, hash);
    while (row != NULL && (row->hash != hash || !bytes_equal(row->key, key))) {
        row = row->next_in_bucket;
    }
    return row;
}

static void add_to_bucket(struct layered *layered, struct row *row)
{
    row->next_in_bucket = *bucket_of(layered, row->hash);
    *bucket_of(layered, row->hash) = row;
}

static void make_buckets(struct layered *layered, size_t count)
{
    heap_free((void *)layered->buckets);
    layered->buckets = (struct row **)heap_alloc(count * sizeof *layered->buckets);
    layered->bucket_count = count;
    for (struct row *row = layered->head->next[0]; row != NULL; row = row->next[0]) {
        add_to_bucket(layered, row);
    }
    for (struct row *row = layered->unsorted; row != NULL; row = row->next[0]) {
        add_to_bucket(layered, row);
    }
}

static const struct range *range_over(const struct layered *layered, struct bytes key)
{
    const struct range *range = layered->ranges;
    while (range != NULL &&
           (bytes_compare(key, range->from) < 0 || bytes_compare(key, range->to) >= 0)) {
        range = range->next;
    }
    return range;
}

static struct bytes copy_to(uint8_t *room, struct bytes bytes)
{
    if (bytes.size > 0) {
        memcpy(room, bytes.data, bytes.size);
    }
    return bytes_of(room, bytes.size);
}

static struct row *find_or_add(struct layered *layered, struct bytes key)
{
    struct row *row = find_row(layered, key);
    if (row != NULL) {
        return row;
    }
    if (++layered->row_count > layered->bucket_count) {
        make_buckets(layered, 4 * layered->bucket_count);
    }
    const uint64_t hash = hash_bytes(key);
    const size_t height = height_of(hash);
    const size_t size = sizeof *row + height * sizeof(struct row *) + key.size;
    row = heap_alloc(size);
    row->key = copy_to((uint8_t *)&row->next[height], key);
    row->hash = hash;
    add_to_bucket(layered, row);
    row->next[0] = layered->unsorted;
    layered->unsorted = row;
    layered->size += size;
    return row;
}

static void erase_value(struct layered *layered, struct row *row)
{
    layered->size -= row->value_size;
    heap_free(row->value);
    row->value = NULL;
    row->value_size = 0;
}

static void delete_range(struct layered *layered, struct bytes from, struct bytes to)
{
    for (struct row *row = begin_walk(layered, from);
         row != NULL && bytes_compare(row->key, to) < 0; row = row->next[0]) {
        erase_value(layered, row);
    }
    const size_t size = sizeof(struct range) + from.size + to.size;
    struct range *range = heap_alloc_raw(size);
    range->from = copy_to(range->bounds, from);
    range->to = copy_to(range->bounds + from.size, to);
    range->next = layered->ranges;
    layered->ranges = range;
    layered->size += size;
}

static int write_rows(struct engine *engine,
                      const struct engine_operation *operations,
                      size_t count)
{
    struct layered *layered = (struct layered *)engine;
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *operation = &operations[i];
        if (operation->kind == ENGINE_DELETE_RANGE) {
            delete_range(layered, operation->key, operation->value);
            continue;
        }
        struct row *row = find_or_add(layered, operation->key);
        row->label = layered->label;
        if (operation->kind == ENGINE_PUT && row->value != NULL &&
            row->value_size == operation->value.size) {
            (void)copy_to(row->value, operation->value);
            continue;
        }
        erase_value(layered, row);
        if (operation->kind == ENGINE_PUT) {
            row->value = heap_alloc_raw(operation->value.size + 1);
            row->value_size = copy_to(row->value, operation->value).size;
            layered->size += row->value_size;
        }
    }
    return Q_OK;
}

/* Wraps a value that is pinned in the engine below, with the engine that must release it. */
struct pin {
    struct engine *below;
    struct engine_value value;
};

static int get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    const struct layered *layered = (struct layered *)engine;
    const struct row *row = find_row(layered, key);
    if (row != NULL ? row->value == NULL : range_over(layered, key) != NULL) {
        return Q_ENOTFOUND;
    }
    if (row != NULL) {
        *out_value = (struct engine_value){.bytes = bytes_of(row->value, row->value_size)};
        return Q_OK;
    }
    struct engine_value value;
    const int err = engine_get(layered->below, key, &value);
    if (err == Q_OK) {
        struct pin *pin = heap_alloc_raw(sizeof *pin);
        *pin = (struct pin){layered->below, value};
        *out_value = (struct engine_value){.bytes = value.bytes, .pin = pin};
    }
    return err;
}

static void value_release(struct engine_value *value)
{
    struct pin *pin = value->pin;
    if (pin != NULL) {
        engine_value_release(pin->below, &pin->value);
        heap_free(pin);
    }
}

static void prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    engine_prefetch(((struct layered *)engine)->below, keys, count);
}

/* ---- iterators ---- */

static const struct engine_ops *ops_below(const struct layered_iterator *iterator)
{
    return iterator->layered->below->ops;
}

static void open_below(struct layered_iterator *iterator, struct bytes from)
{
    iterator->below = engine_iterator_new_limited(iterator->layered->below, NULL, from,
                                                  buf_bytes(&iterator->to), iterator->skips_max);
}

static bool is_before_end(const struct layered_iterator *iterator, struct bytes key)
{
    return buf_size(&iterator->to) == 0 || bytes_compare(key, buf_bytes(&iterator->to)) < 0;
}

/* Advances to the next row below that no deleted range hides. */
static bool advance_below(struct layered_iterator *iterator)
{
    const struct engine_ops *ops = ops_below(iterator);
    while (ops->iterator_next(iterator->below)) {
        const struct range *range =
            range_over(iterator->layered, ops->iterator_key(iterator->below));
        if (range == NULL || !is_before_end(iterator, range->to)) {
            return range == NULL;
        }
        ops->iterator_free(iterator->below);
        open_below(iterator, range->to);
    }
    const struct bytes rest = engine_iterator_rest(ops, iterator->below);
    if (rest.size > 0) {
        buf_clear(&iterator->to);
        buf_append(&iterator->to, rest);
        iterator->ends_early = true;
    }
    return false;
}

static struct engine_iterator *iterator_new_limited(struct engine *engine,
                                                    struct engine_snapshot *snapshot,
                                                    struct bytes from,
                                                    struct bytes to,
                                                    uint64_t skips_max)
{
    Q_CHECK(snapshot == NULL);
    struct layered_iterator *iterator = heap_alloc(sizeof *iterator);
    iterator->layered = (struct layered *)engine;
    iterator->row = begin_walk((struct layered *)engine, from);
    iterator->below_is_due = true;
    iterator->skips_max = skips_max;
    buf_append(&iterator->to, to);
    open_below(iterator, from);
    return (struct engine_iterator *)iterator;
}

static struct engine_iterator *iterator_new(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    return iterator_new_limited(engine, snapshot, from, to, 0);
}

static bool iterator_next(struct engine_iterator *handle)
{
    struct layered_iterator *iterator = (struct layered_iterator *)handle;
    const struct engine_ops *ops = ops_below(iterator);
    do {
        if (iterator->is_at_row) {
            iterator->row = iterator->row->next[0];
        }
        if (iterator->below_is_due) {
            iterator->below_has_row = advance_below(iterator);
        }
        const bool has_row = iterator->row != NULL && is_before_end(iterator, iterator->row->key);
        int order = has_row ? -1 : 1;
        if (has_row && iterator->below_has_row) {
            order = bytes_compare(iterator->row->key, ops->iterator_key(iterator->below));
        }
        iterator->is_at_row = order <= 0;
        iterator->below_is_due = order >= 0 && iterator->below_has_row;
    } while (iterator->is_at_row && iterator->row->value == NULL);
    return iterator->below_has_row ||
           (iterator->is_at_row && ops->iterator_error(iterator->below) == Q_OK);
}

static struct bytes iterator_key(const struct engine_iterator *handle)
{
    const struct layered_iterator *iterator = (const struct layered_iterator *)handle;
    return iterator->is_at_row ? iterator->row->key
                               : ops_below(iterator)->iterator_key(iterator->below);
}

static struct bytes iterator_value(const struct engine_iterator *handle)
{
    const struct layered_iterator *iterator = (const struct layered_iterator *)handle;
    return iterator->is_at_row ? bytes_of(iterator->row->value, iterator->row->value_size)
                               : ops_below(iterator)->iterator_value(iterator->below);
}

static int iterator_error(const struct engine_iterator *handle)
{
    const struct layered_iterator *iterator = (const struct layered_iterator *)handle;
    return ops_below(iterator)->iterator_error(iterator->below);
}

static struct bytes iterator_rest(const struct engine_iterator *handle)
{
    const struct layered_iterator *iterator = (const struct layered_iterator *)handle;
    return iterator->ends_early ? buf_bytes(&iterator->to) : (struct bytes){0};
}

static void iterator_free(struct engine_iterator *handle)
{
    struct layered_iterator *iterator = (struct layered_iterator *)handle;
    ops_below(iterator)->iterator_free(iterator->below);
    buf_deinit(&iterator->to);
    heap_free(iterator);
}

/* ---- the engine ---- */

static void free_rows(struct row *row)
{
    while (row != NULL) {
        struct row *next = row->next[0];
        heap_free(row->value);
        heap_free(row);
        row = next;
    }
}

static void close_layered(struct engine *engine)
{
    struct layered *layered = (struct layered *)engine;
    free_rows(layered->head);
    free_rows(layered->unsorted);
    while (layered->ranges != NULL) {
        struct range *range = layered->ranges;
        layered->ranges = range->next;
        heap_free(range);
    }
    heap_free((void *)layered->buckets);
    heap_free(layered);
}

struct engine *layered_new(struct engine *below)
{
    static const struct engine_ops OPS = {.get = get,
                                          .value_release = value_release,
                                          .write = write_rows,
                                          .iterator_new = iterator_new,
                                          .iterator_new_limited = iterator_new_limited,
                                          .iterator_rest = iterator_rest,
                                          .iterator_next = iterator_next,
                                          .iterator_key = iterator_key,
                                          .iterator_value = iterator_value,
                                          .iterator_error = iterator_error,
                                          .iterator_free = iterator_free,
                                          .close = close_layered,
                                          .prefetch = prefetch};
    struct layered *layered = heap_alloc(sizeof *layered);
    layered->engine.ops = &OPS;
    layered->below = below;
    layered->head = heap_alloc(sizeof(struct row) + HEIGHT_MAX * sizeof(struct row *));
    make_buckets(layered, BUCKETS_FIRST);
    return &layered->engine;
}

size_t layered_size(const struct engine *engine)
{
    return ((const struct layered *)engine)->size;
}

void layered_set_label(struct engine *engine, uint64_t label)
{
    ((struct layered *)engine)->label = label;
}

uint64_t layered_label_of(const struct engine *engine, struct bytes key)
{
    const struct row *row = find_row((const struct layered *)engine, key);
    return row != NULL ? row->label : 0;
}

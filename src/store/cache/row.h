/* One version of a key in the table (store/cache/write_cache.h). */
#ifndef Q_STORE_CACHE_ROW_H
#define Q_STORE_CACHE_ROW_H

#include "base/bytes.h"

enum row_kind {
    ROW_VALUE,
    ROW_TOMBSTONE,
    /* What the engine below said: never flushed, never in a layer. */
    ROW_CACHED,
    ROW_ABSENT
};

/* The flusher reads the rows of a sealed layer, but for their last byte, which the owner changes.
 */
struct row {
    const struct row *older; /* The version before in its layer, if a reader may want it. */
    uint16_t key_size;
    uint16_t queued_at; /* Its index in the queue of store/cache/row_order.h, if it is there. */
    uint32_t value_size;
    uint32_t epoch_low; /* When it was written or cached: 48 bits. */
    uint16_t epoch_high;
    uint8_t kind;             /* enum row_kind. */
    uint8_t is_used : 1;      /* Since eviction last passed it. */
    uint8_t is_rewritten : 1; /* Its key was written more than once in its layer. */
    uint8_t is_orphan : 1;    /* Only pins keep it. */
    uint8_t pin_count : 5;
    uint8_t data[]; /* Key, then value. */
};

#define ROW_PINS_MAX     31
#define ROW_KEY_SIZE_MAX UINT16_MAX

static inline struct bytes row_key(const struct row *row)
{
    return bytes_of(row->data, row->key_size);
}

static inline struct bytes row_value(const struct row *row)
{
    return bytes_of(row->data + row->key_size, row->value_size);
}

static inline uint64_t row_epoch(const struct row *row)
{
    return (uint64_t)row->epoch_high << 32 | row->epoch_low;
}

static inline bool row_was_written(const struct row *row)
{
    return row->kind == ROW_VALUE || row->kind == ROW_TOMBSTONE;
}

/* Bytes that such a row takes: rounded up as the allocator does, to four sizes for each doubling.
 */
static inline size_t row_size_for(size_t key_size, size_t value_size)
{
    const size_t size = sizeof(struct row) + key_size + value_size;
    const size_t step = size <= 128 ? 16 : (size_t)1 << (61 - __builtin_clzll(size - 1));
    return (size + step - 1) & ~(step - 1);
}

static inline size_t row_size(const struct row *row)
{
    return row_size_for(row->key_size, row->value_size);
}

#endif

/* A row is one version of a key in the write-back cache (store/cache/write_cache.h). A written row
 * belongs to a *layer* (store/cache/memtable.h): the writes of one period, which are flushed
 * together. */
#ifndef Q_STORE_CACHE_ROW_H
#define Q_STORE_CACHE_ROW_H

#include "base/bytes.h"

enum row_kind {
    ROW_VALUE,
    ROW_TOMBSTONE,
    /* The results of reads from the engine below. Such rows are in no layer, and never flushed. */
    ROW_CACHED,
    ROW_ABSENT
};

/* The flusher's thread reads the rows of a sealed layer while the cache's thread changes their
 * flags and `pin_count`. Those fields therefore have a byte of their own, which the flusher does
 * not read. */
struct row {
    union {
        const struct row *older; /* The previous version in its layer, if a reader may want it. */
        struct row *next_free;   /* In a free slot of a slab. */
    };
    uint16_t key_size;
    uint16_t queued_at; /* Its index in the queue of store/cache/row_order.h, if it is there. */
    uint32_t value_size;
    /* Low 32 of the 48 bits of an epoch (memtable.h) after which the key was not written: that of
     * the write, or `forgotten_epoch` (row_cache.h) for a row that was read from below. */
    uint32_t epoch_low;
    uint16_t epoch_high;
    uint8_t kind : 2;          /* enum row_kind. */
    uint8_t slab_position : 6; /* Locates its slab (store/cache/row_slabs.h); 0 = from malloc. */
    uint8_t : 0;
    /* Read or overwritten since the eviction scan (CLOCK) last visited the row. */
    uint8_t is_used : 1;
    uint8_t is_rewritten : 1; /* Its key was written more than once in its layer. */
    /* Freed by the cache; the memory stays until no reader uses it (`pin_count` is 0). */
    uint8_t is_orphan : 1;
    uint8_t pin_count : 5;
    uint8_t data[]; /* Key, then value. */
};

/* A number of rows, and the bytes of their keys and values. */
struct row_total {
    uint64_t count;
    uint64_t size;
};

#define ROW_PINS_MAX          31
#define ROW_SLAB_POSITION_MAX 63
#define ROW_KEY_SIZE_MAX      UINT16_MAX
/* Up to this size, the size classes of slabs are 16 bytes apart. */
#define ROW_SLAB_FINE_MAX 512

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

/* Rounds up as jemalloc does, to one of four sizes for each doubling. */
static inline size_t row_malloc_size_for(size_t size)
{
    const size_t step = size <= 128 ? 16 : (size_t)1 << (61 - __builtin_clzll(size - 1));
    return (size + step - 1) & ~(step - 1);
}

/* Rounds up to a size class of the slabs, which have eight or more for each doubling. */
static inline size_t row_slab_size_for(size_t size)
{
    const size_t step =
        size <= ROW_SLAB_FINE_MAX ? 16 : (size_t)1 << (60 - __builtin_clzll(size - 1));
    return (size + step - 1) & ~(step - 1);
}

/* The bytes that the row would take with a value of this size, from the same allocator. */
static inline size_t row_size_with(const struct row *row, size_t value_size)
{
    const size_t size = sizeof *row + row->key_size + value_size;
    return row->slab_position != 0 ? row_slab_size_for(size) : row_malloc_size_for(size);
}

static inline size_t row_size(const struct row *row)
{
    return row_size_with(row, row->value_size);
}

#endif

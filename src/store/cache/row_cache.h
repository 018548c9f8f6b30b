/* The rows of the write-back cache (store/cache/write_cache.h): their memory, and a hash table of
 * the newest row of each key.
 *
 * A written row belongs to a *layer* (store/cache/memtable.h) until that is flushed and released,
 * and is never freed before its layer. A row that belongs to no layer is freed when it is replaced
 * or evicted. Eviction uses the CLOCK algorithm: a hand visits the hash table, and takes the rows
 * that were not used since its last visit. A reader can *pin* a row, which then stays readable and
 * unchanged until its last pin ends, even if it has been freed.
 *
 * No function here takes longer as the cache grows, except row_cache_deinit.
 */
#ifndef Q_STORE_CACHE_ROW_CACHE_H
#define Q_STORE_CACHE_ROW_CACHE_H

#include "base/os/buf.h"
#include "store/cache/row_directory.h"
#include "store/cache/row_slabs.h"

/* The distance that `sweep_position` covers in one pass over all rows. */
#define ROW_SWEEP_CYCLE (UINT64_C(1) << ROW_HASH_BITS)

/* Rows that row_cache_move_rows prefetches and moves together. */
#define ROW_MOVE_BATCH 16

struct row_cache_options {
    uint64_t hash_seed;
    bool uses_slabs;
    /* Whether a key is read only by scans, which do not use the hash table. May be NULL. */
    bool (*is_scan_only)(struct bytes key);
};

struct row_cache {
    struct row_cache_options options;
    struct row_directory directory;
    size_t key_count;
    struct row_total disposable; /* Rows of deleted, absent and scan-only keys. */
    size_t large_size; /* Bytes of the large rows in the hash table, which are evicted sooner. */
    size_t rows_size;  /* Bytes of all rows that are not freed, including those in `dead`. */
    struct buf dead;   /* Owned: pointers to rows that wait to be freed. */
    size_t dead_size;
    size_t hand; /* The hands of eviction: for small, large and disposable rows. */
    size_t large_hand;
    size_t disposable_hand;
    /* Only grows. Its low 32 bits are the next hash that row_cache_sweep visits. */
    uint64_t sweep_position;
    /* No key without a row has changed after this epoch (store/cache/memtable.h). Only grows. */
    uint64_t forgotten_epoch;
    struct row_slabs slabs;
    /* The next three fields leave out disposable rows. store/cache/cache_loader.h reads them. */
    struct row_total values;  /* In the hash table. */
    struct row_total missing; /* Not cached: only in the storage engine. */
    uint64_t evicted_count;
};

/* Returns what the slot's row contributes to `values`. */
static inline struct row_total row_slot_total(const struct row_slot *slot)
{
    return slot->row == NULL || slot->is_disposable
               ? (struct row_total){0}
               : (struct row_total){1, (uint64_t)slot->row->key_size + slot->row->value_size};
}

/* Subtracts rows from `values`, before they are overwritten, replaced or removed. row_cache_put
 * adds new ones. */
static inline void row_cache_uncount(struct row_cache *cache, struct row_total rows)
{
    cache->values.count -= rows.count;
    cache->values.size -= rows.size;
}

/* Notes a change in `epoch` of which the hash table keeps no row. */
static inline void row_cache_forget(struct row_cache *cache, uint64_t epoch)
{
    cache->forgotten_epoch = epoch > cache->forgotten_epoch ? epoch : cache->forgotten_epoch;
}

typedef bool (*row_test_fn)(void *context, struct row *row);

void row_cache_init(struct row_cache *cache, struct row_cache_options options);
void row_cache_deinit(struct row_cache *cache);

/* Bytes of the rows, the hash table, and the unused parts of slabs. */
static inline size_t row_cache_size(const struct row_cache *cache)
{
    return cache->rows_size + row_directory_size(&cache->directory) + cache->slabs.size -
           cache->slabs.used_size;
}

/* ---- rows ---- */

/* A row that is not in the hash table yet. Complete it with row_set, and free it with
 * row_cache_free. */
struct row *row_cache_new_row(struct row_cache *cache, struct bytes key, size_t value_size);
/* Like row_cache_new_row, but never allocates from a slab, whose rows may be moved. Use it for a
 * row of a layer, or one that stays outside the hash table. */
struct row *row_cache_new_fixed_row(struct row_cache *cache, struct bytes key, size_t value_size);
/* The new value must leave row_size as it is. */
void row_set(struct row *row, enum row_kind kind, struct bytes value, uint64_t epoch);
void row_cache_free(struct row_cache *cache, struct row *row);
/* Takes over rows, to be freed in steps. `rows` is an array of pointers, and `size` the sum of
 * their row_size. */
void row_cache_bury(struct row_cache *cache, struct bytes rows, size_t size);
/* Frees a few of the rows given to row_cache_bury. */
void row_cache_free_dead(struct row_cache *cache);
/* Ends one pin of the row. */
void row_unpin(struct row *row);

/* ---- the hash table ---- */

uint64_t row_cache_hash(const struct row_cache *cache, struct bytes key);
/* The slot of the key, or the free one where it would be. Valid until a key is added or removed. */
struct row_slot *row_cache_find(const struct row_cache *cache, uint64_t hash, struct bytes key);
/* The key's row, or NULL. Its value is prefetched while the key is compared. */
struct row *row_cache_find_to_read(const struct row_cache *cache, uint64_t hash, struct bytes key);
/* Puts a complete row into the slot of its key; also call it when the kind of the slot's row has
 * changed. The caller disposes of the row that was there. */
void row_cache_put(struct row_cache *cache, struct row_slot *slot, uint64_t hash, struct row *row);
/* Takes the key's row out of the hash table. The caller disposes of the row. */
void row_cache_remove(struct row_cache *cache, struct row_slot *slot, uint64_t hash);
/* Starts fetching the slots of these hashes from memory, and then their rows. Returns a bit for
 * each of the hashes, at most 32, that has no row. */
uint32_t row_cache_prefetch(const struct row_cache *cache, const uint64_t *hashes, size_t count);

/* ---- freeing memory; rows for which `must_stay` is true are left alone ---- */

/* Moves the hands of eviction over a few slots. */
void row_cache_evict(struct row_cache *cache, row_test_fn must_stay, void *context);
/* Frees the disposable rows of a few slots: those of deleted, absent and scan-only keys. */
void row_cache_evict_disposable(struct row_cache *cache, row_test_fn must_stay, void *context);
/* Copies up to ROW_MOVE_BATCH flushed rows into free slots of slabs, as cached rows, and frees the
 * originals. Rows that are too large, or not in the hash table, stay. Returns the size of the
 * originals. */
size_t row_cache_move_rows(struct row_cache *cache, const struct row *const *rows, size_t count);
/* Frees a slab by moving its rows to other slabs. False if the free slots suffice for none. */
bool row_cache_free_slab(struct row_cache *cache);
/* Calls `takes` for each row in one segment of the hash table, and advances `sweep_position`. If
 * `takes` returns true, it has taken ownership of the row, which is removed from the hash table.
 * Once `sweep_position` has grown by ROW_SWEEP_CYCLE, every row that stayed in the hash table
 * meanwhile has been visited. */
void row_cache_sweep(struct row_cache *cache, row_test_fn takes, void *context);

#endif

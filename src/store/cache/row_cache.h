/* The rows of the table (store/cache/write_cache.h): their memory, and a hash of the newest one of
 * each key.
 *
 * A row leaves in one of three ways. One that no layer has is freed when it is replaced, or
 * evicted: a hand visits the hash, and takes what was not used since its last visit. One that a
 * layer has is freed some time after that layer. A pin keeps a row as it is, whatever becomes of
 * it.
 */
#ifndef Q_STORE_CACHE_ROW_CACHE_H
#define Q_STORE_CACHE_ROW_CACHE_H

#include "base/os/buf.h"
#include "store/cache/row.h"

struct row_slot {
    uint32_t hash;   /* Its low bits. */
    uint32_t size;   /* Of the row, which saves a look at it. */
    struct row *row; /* NULL = free; all is 0 then. */
};

struct row_cache {
    struct row_slot *slots; /* Owned: open addressing, at most three quarters full. */
    size_t slot_count;      /* A power of two. */
    size_t key_count;
    size_t large_size; /* Of those rows in the hash that are evicted sooner. */
    uint64_t hash_seed;
    size_t rows_size; /* Of all rows that are not freed, the dead ones too. */
    struct buf dead;  /* Owned: pointers to rows that wait to be freed. */
    size_t dead_size;
    size_t hand; /* Of eviction. */
    size_t large_hand;
    size_t sweep_at; /* The slots below it have been swept. */
};

typedef bool (*row_test_fn)(void *context, struct row *row);

void row_cache_init(struct row_cache *cache, uint64_t hash_seed);
void row_cache_deinit(struct row_cache *cache);

/* ---- rows ---- */

/* A row that is not in the hash yet; row_set completes it. The caller owns it: row_cache_free. */
struct row *row_cache_new_row(struct row_cache *cache, struct bytes key, size_t value_size);
/* The row must keep its row_size. */
void row_set(struct row *row, enum row_kind kind, struct bytes value, uint64_t epoch);
void row_cache_free(struct row_cache *cache, struct row *row);
/* Takes over an array of pointers to rows, of `size` bytes together, to be freed bit by bit. */
void row_cache_bury(struct row_cache *cache, struct bytes rows, size_t size);
/* Frees a few of those. */
void row_cache_free_dead(struct row_cache *cache);
/* Ends a pin, which is a count in the row. */
void row_unpin(struct row *row);

/* ---- the hash ---- */

uint64_t row_cache_hash(const struct row_cache *cache, struct bytes key);
/* The slot of the key, or the free one where it would be. Valid until a key is added or removed. */
struct row_slot *row_cache_find(const struct row_cache *cache, uint64_t hash, struct bytes key);
/* The key's row, or NULL. Its value is prefetched while the key is compared. */
struct row *row_cache_find_to_read(const struct row_cache *cache, uint64_t hash, struct bytes key);
/* Whether adding so many keys would make the hash grow, ... */
bool row_cache_is_crowded(const struct row_cache *cache, size_t more);
/* ... which this does. */
void row_cache_reserve(struct row_cache *cache, size_t more);
/* Puts the row into the slot of its key, for which there is room. The caller has the old row. */
void row_cache_put(struct row_cache *cache, struct row_slot *slot, uint64_t hash, struct row *row);
/* Starts fetching the slots of these hashes from memory, and then their rows. Returns a bit for
 * each of the hashes, at most 32, that has no row. */
uint32_t row_cache_prefetch(const struct row_cache *cache, const uint64_t *hashes, size_t count);
size_t row_cache_hash_size(const struct row_cache *cache);

/* Moves the hand over a few slots. Rows for which `must_stay` is true are passed over. */
void row_cache_evict(struct row_cache *cache, row_test_fn must_stay, void *context);
/* Goes on over some slots from `sweep_at`, and removes the rows that `takes` has taken over. True
 * at the end: then every row that was there when `sweep_at` was set to 0 has been tested. */
bool row_cache_sweep(struct row_cache *cache, row_test_fn takes, void *context);

#endif

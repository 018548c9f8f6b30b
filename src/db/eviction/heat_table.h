/* A lossy hash table from 32-bit hashes of keys to their heat (heat.h), in about 16 bytes a key.
 *
 * A bucket is one cache line with eight entries. A full bucket drops the entry with the lowest
 * score, so a table that may not grow keeps the keys most worth keeping. Keys with equal hashes
 * share an entry. The table grows and shrinks by linear hashing, one bucket at a time.
 */
#ifndef Q_DB_EVICTION_HEAT_TABLE_H
#define Q_DB_EVICTION_HEAT_TABLE_H

#include "db/eviction/heat.h"

#include <stddef.h>

#define HEAT_BUCKET_ENTRIES  8
#define HEAT_BUCKET_LOAD     4 /* The mean number of keys in a bucket at which the table grows. */
#define HEAT_SEGMENT_BUCKETS 32

struct heat_entry {
    uint32_t hash;             /* 0 = the entry is free, and its other fields are 0. */
    uint32_t heat : HEAT_BITS; /* 0 = the key was deleted. Set it with heat_table_set. */
    uint32_t listing : 2;      /* See `listing` in accesses.h. */
};

struct heat_bucket {
    struct heat_entry entries[HEAT_BUCKET_ENTRIES];
};

struct heat_table {
    struct heat_bucket **segments; /* Owned, like each segment. */
    size_t segment_count;          /* Can exceed what `bucket_count` needs. */
    size_t segment_capacity;
    size_t bucket_count;
    size_t mask;       /* The least 2^n - 1 that is at least bucket_count - 1. */
    size_t key_count;  /* Entries whose heat is not 0. */
    uint64_t size_max; /* Set by the owner. A table has at least one segment. */
};

/* Returns the hash of the key at this place (db/machine/keys.h). It is not 0. */
static inline uint32_t heat_hash(uint64_t place)
{
    return (uint32_t)place != 0 ? (uint32_t)place : 1;
}

static inline struct heat_bucket *heat_table_at(const struct heat_table *table, size_t index)
{
    return &table->segments[index / HEAT_SEGMENT_BUCKETS][index % HEAT_SEGMENT_BUCKETS];
}

static inline struct heat_bucket *heat_table_bucket(const struct heat_table *table, uint32_t hash)
{
    const size_t index = hash & table->mask;
    return heat_table_at(table, index < table->bucket_count ? index : index & (table->mask >> 1));
}

/* Returns NULL if the hash has no entry. An entry is valid until the table grows or shrinks. */
static inline struct heat_entry *heat_table_find(const struct heat_table *table, uint32_t hash)
{
    struct heat_entry *entries = heat_table_bucket(table, hash)->entries;
    for (size_t i = 0; i < HEAT_BUCKET_ENTRIES; i++) {
        if (entries[i].hash == hash) {
            return &entries[i];
        }
    }
    return NULL;
}

static inline void heat_table_set(struct heat_table *table, struct heat_entry *entry, uint32_t heat)
{
    table->key_count = table->key_count - (entry->heat != 0) + (heat != 0);
    entry->heat = heat & HEAT_MASK;
}

static inline void heat_table_remove(struct heat_table *table, struct heat_entry *entry)
{
    table->key_count -= entry->heat != 0;
    *entry = (struct heat_entry){0};
}

static inline uint64_t heat_table_size(const struct heat_table *table)
{
    return table->segment_count * HEAT_SEGMENT_BUCKETS * sizeof(struct heat_bucket) +
           table->segment_capacity * sizeof(struct heat_bucket *);
}

void heat_table_init(struct heat_table *table);
void heat_table_deinit(struct heat_table *table);
/* Removes all entries in constant time. heat_table_shrink frees their memory. */
void heat_table_clear(struct heat_table *table);
/* Adds a hash that has no entry, and returns its entry. Returns NULL if the bucket is full of keys
 * with higher scores, and `may_fail` is set. May grow the table. */
struct heat_entry *heat_table_add(struct heat_table *table,
                                  struct heat_clock clock,
                                  struct heat_entry entry,
                                  bool may_fail);
/* Frees one segment, if the table is sparse or above `size_max`. Returns whether it did. */
bool heat_table_shrink(struct heat_table *table, struct heat_clock clock);
/* Whether no key in the hash's bucket has a lower score. A bucket is a random sample of keys. */
bool heat_table_is_coldest(const struct heat_table *table,
                           struct heat_clock clock,
                           uint32_t hash,
                           uint64_t score);

#endif

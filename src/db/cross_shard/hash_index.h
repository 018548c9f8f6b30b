/* A hash table of items that embed their link. The caller hashes, and compares what it finds. */
#ifndef Q_DB_CROSS_SHARD_HASH_INDEX_H
#define Q_DB_CROSS_SHARD_HASH_INDEX_H

#include <stddef.h>
#include <stdint.h>

struct hash_link {
    struct hash_link *next;
    uint64_t hash;
};

/* Zeroed = empty. */
struct hash_index {
    struct hash_link **buckets; /* Owned. */
    size_t bucket_count;
    size_t count;
};

/* Does not free the items. */
void hash_index_deinit(struct hash_index *index);
void hash_index_add(struct hash_index *index, struct hash_link *link, uint64_t hash);
void hash_index_remove(struct hash_index *index, struct hash_link *link);
/* The items with that hash, in no particular order. NULL = there are no more. */
struct hash_link *hash_index_first(const struct hash_index *index, uint64_t hash);
struct hash_link *hash_index_next(const struct hash_link *link);

#endif

/* An intrusive chained hash table. Its users compute the hashes and compare the keys. */
#ifndef Q_BASE_OS_HASH_TABLE_H
#define Q_BASE_OS_HASH_TABLE_H

#include <stddef.h>
#include <stdint.h>

/* Embedded in what the table holds. */
struct hash_entry {
    struct hash_entry *next;
    uint64_t hash;
};

/* Zeroed = empty. An empty table owns no memory. */
struct hash_table {
    struct hash_entry **buckets;
    size_t bucket_count;
    size_t count;
};

/* Does not free the entries. */
void hash_table_deinit(struct hash_table *table);
void hash_table_add(struct hash_table *table, struct hash_entry *entry, uint64_t hash);
/* The entry must be in the table. */
void hash_table_remove(struct hash_table *table, const struct hash_entry *entry);
/* The chain that has all entries with this hash, and others; NULL when it is empty. */
struct hash_entry *hash_table_chain(const struct hash_table *table, uint64_t hash);

#endif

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

/* Zeroed = empty. An empty table owns no memory, unless it has `buckets_min`. */
struct hash_table {
    struct hash_entry **buckets;
    size_t bucket_count;
    size_t count;
    /* Set by the user: the fewest buckets to keep, for a table that fills and drains all the time.
     * A power of two, or 0. */
    size_t buckets_min;
};

/* Does not free the entries. */
void hash_table_deinit(struct hash_table *table);
void hash_table_add(struct hash_table *table, struct hash_entry *entry, uint64_t hash);
/* The entry must be in the table. */
void hash_table_remove(struct hash_table *table, const struct hash_entry *entry);
/* Returns the chain that holds all entries with this hash, newest first, or NULL if it is empty.
 * The chain may also hold entries with other hashes. */
struct hash_entry *hash_table_chain(const struct hash_table *table, uint64_t hash);
/* Returns the first entry of the first nonempty bucket at or after *place, and sets *place to that
 * bucket. NULL if there is none. */
struct hash_entry *hash_table_next_chain(const struct hash_table *table, size_t *place);

/* An entry that records which table it is in, for objects that are not always in a table. Zeroed =
 * in no table. */
struct hash_link {
    struct hash_entry entry;
    struct hash_table *table;
};

/* Does nothing to a link that is in no table. */
static inline void hash_link_remove(struct hash_link *link)
{
    if (link->table != NULL) {
        hash_table_remove(link->table, &link->entry);
        link->table = NULL;
    }
}

/* Takes the link out of its present table first. */
static inline void hash_link_add(struct hash_table *table, struct hash_link *link, uint64_t hash)
{
    hash_link_remove(link);
    hash_table_add(table, &link->entry, hash);
    link->table = table;
}

#endif

#include "base/os/hash_table.h"

#include "base/inline.h"
#include "base/os/heap.h"

#define BUCKETS_FIRST 16

static struct hash_entry **bucket_of(const struct hash_table *table, uint64_t hash)
{
    return &table->buckets[hash & (table->bucket_count - 1)];
}

static size_t least_buckets(const struct hash_table *table)
{
    return table->buckets_min > 0 ? table->buckets_min : BUCKETS_FIRST;
}

static struct hash_entry *reverse_chain(struct hash_entry *chain)
{
    struct hash_entry *result = NULL;
    while (chain != NULL) {
        struct hash_entry *entry = chain;
        chain = entry->next;
        entry->next = result;
        result = entry;
    }
    return result;
}

Q_NOINLINE static void resize(struct hash_table *table, size_t bucket_count)
{
    const struct hash_table old = *table;
    table->buckets = heap_alloc(bucket_count * sizeof(struct hash_entry *));
    table->bucket_count = bucket_count;
    for (size_t i = 0; i < old.bucket_count; i++) {
        /* Reversed twice, so that entries with equal hashes keep their order. */
        struct hash_entry *rest = reverse_chain(old.buckets[i]);
        while (rest != NULL) {
            struct hash_entry *entry = rest;
            rest = entry->next;
            entry->next = *bucket_of(table, entry->hash);
            *bucket_of(table, entry->hash) = entry;
        }
    }
    heap_free(old.buckets);
}

void hash_table_deinit(struct hash_table *table)
{
    heap_free(table->buckets);
    *table = (struct hash_table){0};
}

void hash_table_add(struct hash_table *table, struct hash_entry *entry, uint64_t hash)
{
    if (table->count++ == table->bucket_count) {
        resize(table, table->bucket_count == 0 ? least_buckets(table) : 2 * table->bucket_count);
    }
    *entry = (struct hash_entry){*bucket_of(table, hash), hash};
    *bucket_of(table, hash) = entry;
}

void hash_table_remove(struct hash_table *table, const struct hash_entry *entry)
{
    struct hash_entry **at = bucket_of(table, entry->hash);
    while (*at != entry) {
        at = &(*at)->next;
    }
    *at = entry->next;
    table->count--;
    if (table->count == 0 && table->buckets_min == 0) {
        hash_table_deinit(table);
    } else if (table->bucket_count > least_buckets(table) &&
               table->count < table->bucket_count / 8) {
        resize(table, table->bucket_count / 2);
    }
}

struct hash_entry *hash_table_chain(const struct hash_table *table, uint64_t hash)
{
    return table->count > 0 ? *bucket_of(table, hash) : NULL;
}

struct hash_entry *hash_table_next_chain(const struct hash_table *table, size_t *place)
{
    while (*place < table->bucket_count && table->buckets[*place] == NULL) {
        ++*place;
    }
    return *place < table->bucket_count ? table->buckets[*place] : NULL;
}

#include "db/cross_shard/hash_index.h"

#include "base/os/heap.h"

#define BUCKETS_FIRST 16

static struct hash_link **bucket_of(const struct hash_index *index, uint64_t hash)
{
    return &index->buckets[hash & (index->bucket_count - 1)];
}

static void insert(struct hash_index *index, struct hash_link *link)
{
    struct hash_link **bucket = bucket_of(index, link->hash);
    link->next = *bucket;
    *bucket = link;
}

static void grow(struct hash_index *index)
{
    const struct hash_index old = *index;
    index->bucket_count = old.bucket_count > 0 ? 4 * old.bucket_count : BUCKETS_FIRST;
    index->buckets = (struct hash_link **)heap_alloc(index->bucket_count * sizeof *index->buckets);
    for (size_t i = 0; i < old.bucket_count; i++) {
        for (struct hash_link *link = old.buckets[i]; link != NULL;) {
            struct hash_link *next = link->next;
            insert(index, link);
            link = next;
        }
    }
    heap_free((void *)old.buckets);
}

static struct hash_link *find_from(struct hash_link *link, uint64_t hash)
{
    while (link != NULL && link->hash != hash) {
        link = link->next;
    }
    return link;
}

void hash_index_deinit(struct hash_index *index)
{
    heap_free((void *)index->buckets);
    *index = (struct hash_index){0};
}

void hash_index_add(struct hash_index *index, struct hash_link *link, uint64_t hash)
{
    if (index->count++ == index->bucket_count) {
        grow(index);
    }
    link->hash = hash;
    insert(index, link);
}

void hash_index_remove(struct hash_index *index, struct hash_link *link)
{
    struct hash_link **at = bucket_of(index, link->hash);
    while (*at != link) {
        at = &(*at)->next;
    }
    *at = link->next;
    index->count--;
}

struct hash_link *hash_index_first(const struct hash_index *index, uint64_t hash)
{
    return index->count > 0 ? find_from(*bucket_of(index, hash), hash) : NULL;
}

struct hash_link *hash_index_next(const struct hash_link *link)
{
    return find_from(link->next, link->hash);
}

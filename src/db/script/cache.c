#include "db/script/cache.h"

#include "base/os/heap.h"

/* The default memory limit. The newest item stays, whatever its size. */
#define BYTES_MAX ((size_t)16 * 1024 * 1024)
#define COUNT_MAX 2048

struct item {
    struct list bucket_link;
    struct list use_link;
    struct script_sha sha;
    struct arena_image *image; /* Owned; used instead of `contents`. */
    size_t size;
    uint8_t contents[];
};

static struct list *bucket_of(struct script_cache *cache, const struct script_sha *sha)
{
    uint64_t digits = 0; /* Hexadecimal digits: each byte has only 16 values, so mix them. */
    memcpy(&digits, sha->digits, sizeof digits);
    return &cache->buckets[(digits * UINT64_C(0x9e3779b97f4a7c15) >> 48) % SCRIPT_CACHE_BUCKETS];
}

static void drop_oldest(struct script_cache *cache)
{
    struct item *item = LIST_ITEM(cache->by_use.next, struct item, use_link);
    list_remove(&item->bucket_link);
    list_remove(&item->use_link);
    cache->count--;
    cache->bytes -= item->size;
    if (item->image != NULL) {
        arena_image_free(item->image);
    }
    heap_free(item);
}

void script_cache_init(struct script_cache *cache)
{
    *cache = (struct script_cache){.bytes_max = BYTES_MAX};
    list_init(&cache->by_use);
    for (size_t i = 0; i < SCRIPT_CACHE_BUCKETS; i++) {
        list_init(&cache->buckets[i]);
    }
}

void script_cache_clear(struct script_cache *cache)
{
    while (cache->count > 0) {
        drop_oldest(cache);
    }
}

/* Also makes the item the most recently used. */
static struct item *find_item(struct script_cache *cache, const struct script_sha *sha)
{
    struct list *bucket = bucket_of(cache, sha);
    for (struct list *link = bucket->next; link != bucket; link = link->next) {
        struct item *item = LIST_ITEM(link, struct item, bucket_link);
        if (memcmp(&item->sha, sha, sizeof *sha) == 0) {
            list_remove(&item->use_link);
            list_append(&cache->by_use, &item->use_link);
            return item;
        }
    }
    return NULL;
}

static void add_item(struct script_cache *cache, struct item *item)
{
    while (cache->count == COUNT_MAX ||
           (cache->count > 0 && cache->bytes + item->size > cache->bytes_max)) {
        drop_oldest(cache);
    }
    list_append(bucket_of(cache, &item->sha), &item->bucket_link);
    list_append(&cache->by_use, &item->use_link);
    cache->count++;
    cache->bytes += item->size;
}

bool script_cache_get(struct script_cache *cache,
                      const struct script_sha *sha,
                      struct bytes *out_contents)
{
    const struct item *item = find_item(cache, sha);
    if (item != NULL) {
        *out_contents = bytes_of(item->contents, item->size);
    }
    return item != NULL;
}

void script_cache_put(struct script_cache *cache,
                      const struct script_sha *sha,
                      struct bytes contents)
{
    if (find_item(cache, sha) != NULL) {
        return;
    }
    struct item *item = heap_alloc_raw(sizeof *item + contents.size);
    *item = (struct item){.sha = *sha, .size = contents.size};
    if (contents.size > 0) {
        memcpy(item->contents, contents.data, contents.size);
    }
    add_item(cache, item);
}

struct arena_image *script_cache_get_image(struct script_cache *cache, const struct script_sha *sha)
{
    const struct item *item = find_item(cache, sha);
    return item != NULL ? item->image : NULL;
}

void script_cache_put_image(struct script_cache *cache,
                            const struct script_sha *sha,
                            struct arena_image *image)
{
    struct item *item = heap_alloc_raw(sizeof *item);
    *item = (struct item){.sha = *sha, .image = image, .size = arena_image_memory(image)};
    add_item(cache, item);
}

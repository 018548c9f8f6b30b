/* A cache of decoded pages, which commands leave for later commands
 * (docs/decisions/0088-decoded-pages.md).
 *
 * A cached page has its own copy of its bytes, and is used only if those equal its row. Either the
 * row was just read and compared, or the page has a mark in the overlay (the batch's pending
 * writes) which proves that the row has not changed since the same batch read or wrote it
 * (docs/decisions/0088). So nothing has to invalidate a page, and pages
 * whose names collide only cost time. A page is taken out of the cache while a collection uses it.
 */
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/collection/private.h"
#include "db/machine/caches.h"

/* The cache has one slot per this many bytes of its size limit. */
#define BYTES_PER_SLOT 1536
/* A larger page has few items, so decoding it costs less than comparing it. */
#define PAGE_SIZE_MAX ((size_t)2 * 1024)

struct slot {
    struct page *page; /* Owned; NULL = none. */
    uint32_t held;     /* The hash of the name of `page`. */
    uint32_t asked;    /* The hash that was looked up here last. */
};

struct page_cache {
    size_t size; /* Total bytes of the cached pages. */
    size_t hand; /* The slot that was evicted last. */
    size_t slot_count;
    struct slot slots[];
};

Q_NOINLINE static struct page_cache *new_cache(size_t size_max)
{
    const size_t count = size_max / BYTES_PER_SLOT + 1;
    struct page_cache *cache = heap_alloc(sizeof *cache + count * sizeof *cache->slots);
    cache->slot_count = count;
    return cache;
}

static uint32_t hash_of(uint64_t name)
{
    return (uint32_t)(name * UINT64_C(0x9e3779b97f4a7c15) >> 32) | 1;
}

static struct slot *slot_of(struct page_cache *cache, uint32_t hash)
{
    return &cache->slots[hash * cache->slot_count >> 32];
}

static struct page *take_page(struct page_cache *cache, struct slot *slot)
{
    struct page *page = slot->page;
    cache->size -= page != NULL ? page_memory(page) : 0;
    slot->page = NULL;
    return page;
}

struct page *page_cache_read(struct machine_caches *caches, uint64_t name, struct bytes row)
{
    if (caches == NULL || row.size > PAGE_SIZE_MAX) {
        return page_read(row);
    }
    if (caches->pages == NULL) {
        caches->pages = new_cache(caches->pages_size_max);
    }
    const uint32_t hash = hash_of(name);
    struct slot *slot = slot_of(caches->pages, hash);
    const bool is_repeated = slot->asked == hash;
    slot->asked = hash;
    if (slot->page != NULL && slot->held == hash && bytes_equal(slot->page->bytes, row)) {
        slot->page->bytes = row;
        return take_page(caches->pages, slot);
    }
    struct page *page = page_read(row);
    /* Cache a page only on its second lookup in a row. Memory that is freed at once is reused while
     * it is still in the CPU cache, so the pages of a scan, or of random lookups in a large tree,
     * are not kept. */
    if (page != NULL && is_repeated) {
        page_keep_copy(page);
        page->cache_hash = hash;
    }
    return page;
}

struct page *page_cache_take_current(struct machine *machine,
                                     uint64_t name,
                                     uint64_t id,
                                     uint64_t number)
{
    struct page_cache *cache = machine->caches->pages;
    const uint32_t hash = hash_of(name);
    struct slot *slot = cache != NULL ? slot_of(cache, hash) : NULL;
    struct page *page = slot != NULL && slot->held == hash ? slot->page : NULL;
    if (page == NULL) {
        return NULL;
    }
    const struct page_origin *origin = &page->origin;
    const struct overlay *overlay = &machine->overlay;
    if (origin->id != id || origin->number != number ||
        !overlay_is_current(overlay, &origin->mark)) {
        return NULL;
    }
    /* A leaf lends its entries from its row in the overlay, so that it can change its own copy in
     * place. */
    if (origin->mark.operation > 0) {
        page->bytes.data = overlay->operations[origin->mark.operation - 1].value.data;
    } else if (page->level == 0) {
        return NULL;
    }
    Q_MARK(COLLECTION_SHARES_PAGE);
    return take_page(cache, slot);
}

void page_cache_put(struct machine_caches *caches, struct page *page)
{
    if (page->bytes.size > PAGE_SIZE_MAX || page->room_size > 2 * PAGE_SIZE_MAX) {
        page_free(page);
        return;
    }
    page_end_use(page);
    page->bytes.data = page->room;
    page->row = (struct engine_value){0};
    page->number = 0;
    page->saved_edits = 0;
    page->is_pinned = false;
    page->origin.mark.epoch = page->is_dirty ? 0 : page->origin.mark.epoch;
    page->is_dirty = false;
    struct page_cache *cache = caches->pages;
    struct slot *slot = slot_of(cache, page->cache_hash);
    if (slot->page != NULL) {
        page_free(take_page(cache, slot));
    }
    slot->page = page;
    slot->held = page->cache_hash;
    cache->size += page_memory(page);
    while (cache->size > caches->pages_size_max) {
        cache->hand = (cache->hand + 1) % cache->slot_count;
        page_free(take_page(cache, &cache->slots[cache->hand]));
    }
}

size_t page_cache_size(const struct page_cache *cache)
{
    return cache != NULL ? cache->size : 0;
}

void page_cache_free(struct page_cache *cache)
{
    for (size_t i = 0; cache != NULL && i < cache->slot_count; i++) {
        page_free(cache->slots[i].page);
    }
    heap_free(cache);
}

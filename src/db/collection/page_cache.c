/* Decoded pages that commands have left for later ones of their batch (docs/decisions/0088).
 *
 * A page is taken out while a collection uses it. It is equal to its row unless the overlay has
 * written that row since the page's mark, so writers need not know of the cache.
 */
#include "base/os/heap.h"
#include "db/collection/private.h"

#define SLOT_BITS 7
/* Bounds the memory. A larger page has few cells, and is quickly decoded. */
#define PAGE_SIZE_MAX ((size_t)8 * 1024)
/* Below this level a large tree has too many pages for one to be used again by chance. */
#define SHARED_LEVEL_MIN 2

struct slot {
    struct page *page; /* Owned; NULL = none. */
    uint64_t offered;  /* The hash of the last page that was put here, or refused. */
};

struct page_cache {
    struct slot slots[1 << SLOT_BITS];
};

static uint64_t hash_of(uint64_t id, uint64_t number)
{
    return (number + (id << 20)) * UINT64_C(0x9e3779b97f4a7c15);
}

static struct slot *slot_of(struct page_cache *cache, uint64_t hash)
{
    return &cache->slots[hash >> (64 - SLOT_BITS)];
}

static void drop(const struct machine *machine, struct page *page)
{
    if (page != NULL && page->is_pinned) {
        engine_value_release(machine->engine, &page->row);
    }
    page_free(page);
}

struct page *page_cache_take(struct machine *machine, uint64_t id, uint64_t number)
{
    struct slot *slot =
        machine->pages != NULL ? slot_of(machine->pages, hash_of(id, number)) : NULL;
    struct page *page = slot != NULL ? slot->page : NULL;
    if (page == NULL || page->number != number || page->collection_id != id) {
        return NULL;
    }
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    const struct bytes key = storage_key_page(room, machine->group, id, number);
    if (overlay_has_changed(&machine->overlay, key, page->mark)) {
        return NULL;
    }
    slot->page = NULL;
    machine->rows_read++; /* What a script may do does not depend on the cache. */
    return page;
}

void page_cache_put(struct machine *machine, uint64_t id, struct page *page)
{
    if (machine->pages == NULL) {
        machine->pages = heap_alloc(sizeof *machine->pages);
    }
    const uint64_t hash = hash_of(id, page->number);
    struct slot *slot = slot_of(machine->pages, hash);
    /* Memory that is freed at once is reused while the processor still has it. So a low page stays
     * only if it has been used before, or by a script, which often comes back to it. */
    const bool stays =
        page->level >= SHARED_LEVEL_MIN || slot->offered == hash || machine->is_speculative;
    slot->offered = hash;
    if (!stays || page->row.bytes.size > PAGE_SIZE_MAX || page->room_size > PAGE_SIZE_MAX) {
        drop(machine, page);
        return;
    }
    page_end_use(page);
    page->collection_id = id;
    drop(machine, slot->page);
    slot->page = page;
}

void page_cache_clear(struct machine *machine)
{
    for (size_t i = 0; machine->pages != NULL && i < 1 << SLOT_BITS; i++) {
        drop(machine, machine->pages->slots[i].page);
    }
    heap_free(machine->pages);
    machine->pages = NULL;
}

#include "db/machine/caches.h"

#include "base/os/heap.h"
#include "db/collection/rows.h"

/* Decoded pages take at most PAGES_SIZE_MAX, and at most 1/PAGES_PART of a command's memory
 * limit. */
#define PAGES_SIZE_MAX ((uint64_t)4 * 1024 * 1024)
#define PAGES_PART     64

struct machine_caches *machine_caches_new(uint64_t memory_limit)
{
    struct machine_caches *caches = heap_alloc(sizeof *caches);
    caches->pages_size_max = min_nonzero(PAGES_SIZE_MAX, memory_limit / PAGES_PART);
    return caches;
}

void machine_caches_free(struct machine_caches *caches)
{
    if (caches != NULL) {
        page_cache_free(caches->pages);
        heap_free(caches->counts);
        heap_free(caches);
    }
}

/* Results that the state machines of one thread keep between commands, to save work.
 *
 * Their contents differ between replicas, so they must not affect replies, stored bytes, work
 * counts or the memory meter (docs/decisions/0088-decoded-pages.md).
 */
#ifndef Q_DB_MACHINE_CACHES_H
#define Q_DB_MACHINE_CACHES_H

#include <stddef.h>
#include <stdint.h>

/* Each part is allocated at its first use. */
struct machine_caches {
    struct page_cache *pages;    /* Owned: db/collection/page_cache.c. */
    size_t pages_size_max;       /* Bytes of the cached pages. */
    uint64_t last_epoch;         /* The last epoch given to an overlay, to validate cached pages. */
    struct cached_count *counts; /* Owned: db/types/hyperloglog/hyperloglogs.c. */
};

/* `memory_limit` is the node's limit for a command; 0 = none. The caller owns the result. */
struct machine_caches *machine_caches_new(uint64_t memory_limit);
/* Accepts NULL. */
void machine_caches_free(struct machine_caches *caches);

#endif

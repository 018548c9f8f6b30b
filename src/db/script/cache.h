/* An LRU cache of scripts by their SHA-1, within a memory limit. One cache holds either source
 * texts or compiled images, never both. */
#ifndef Q_DB_SCRIPT_CACHE_H
#define Q_DB_SCRIPT_CACHE_H

#include "base/list.h"
#include "db/script/lua/arena.h"
#include "db/script/source.h"

#define SCRIPT_CACHE_BUCKETS 256

struct script_cache {
    struct list buckets[SCRIPT_CACHE_BUCKETS];
    struct list by_use; /* Owns the items. */
    size_t count;
    size_t bytes;
    size_t bytes_max; /* The owner may raise it. */
};

void script_cache_init(struct script_cache *cache);
void script_cache_clear(struct script_cache *cache);
/* *out_contents is borrowed until the next script_cache_put or script_cache_clear. */
bool script_cache_get(struct script_cache *cache,
                      const struct script_sha *sha,
                      struct bytes *out_contents);
/* Copies the contents, unless the cache has that script already. */
void script_cache_put(struct script_cache *cache,
                      const struct script_sha *sha,
                      struct bytes contents);
/* Returns NULL if the script is not cached. The result is borrowed until the cache next changes. */
struct arena_image *script_cache_get_image(struct script_cache *cache,
                                           const struct script_sha *sha);
/* Takes ownership of the image of a script that the cache does not have. */
void script_cache_put_image(struct script_cache *cache,
                            const struct script_sha *sha,
                            struct arena_image *image);

#endif

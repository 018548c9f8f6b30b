/* The background job that loads a node's stored rows into memory, so that every replica serves
 * from memory soon after a start or a snapshot (docs/decisions/0181-preloading.md).
 *
 * It runs the slices of store/cache/cache_loader.h, for the shards of both engines. A *run* goes on
 * until all rows are loaded, the cache is full, or something else makes it evict. The job also
 * keeps the figure of how much data is in memory up to date, even with `--preload false`.
 */
#ifndef Q_NODE_BACKGROUND_PRELOAD_H
#define Q_NODE_BACKGROUND_PRELOAD_H

#include "node/parts.h"
#include "store/cache/cache_loader.h"

struct preload;

/* `ctx` is borrowed. The caller owns the result. */
struct preload *preload_new(struct node_context *ctx);
void preload_free(struct preload *preload);
void preload_turn(struct node_context *ctx);
uint64_t preload_deadline(const struct node_context *ctx);

struct preload_status {
    struct residency residency; /* Without a write-back cache, nothing is missing. */
    bool is_loading;            /* A run is under way, or will begin because there is room. */
};
struct preload_status preload_status(const struct node_context *ctx);

#endif

/* The background job that loads a node's stored rows into memory, so that every replica serves from
 * memory soon after a start or a snapshot (docs/decisions/0181).
 *
 * It runs the slices of store/cache/cache_loader.h, for the shards of both engines. A *run* is one
 * period of loading. It ends when all rows are loaded, when the cache is full, or when the cache
 * evicts rows for another reason. The job also updates the statistic of how much data is in memory,
 * even with `--preload false`.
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
    /* Rows in memory and missing from it. Without a write-back cache, none count as missing. */
    struct residency residency;
    bool is_loading; /* A run is under way, or will begin because there is room. */
};
struct preload_status preload_status(const struct node_context *ctx);

#endif

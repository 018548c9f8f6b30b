/* The memory that the logs of a node take, Raft's and the leaderless ones together.
 *
 * ctx->log_memory is the sum; lifecycle/log_compaction.c keeps it below options.log_memory_max.
 */
#ifndef Q_NODE_CONTEXT_LOG_MEMORY_H
#define Q_NODE_CONTEXT_LOG_MEMORY_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What an entry takes besides its payload: the headers of its allocation, and its slots in rings
 * that are partly empty. */
#define LOG_ENTRY_MEMORY ((uint64_t)160)

struct log_memory_stats {
    uint64_t size;   /* Bytes. */
    uint64_t stalls; /* Times that applying paused for a flush to get below the limit. */
};

struct log_memory_stats log_memory_stats(const struct node_context *ctx);
/* The bytes of entries that the logs keep in memory after they have been flushed. */
uint64_t log_memory_keep(const struct node_context *ctx);
/* Lowers that amount below options.log_keep_bytes; 0 restores it. The log on disk is not affected.
 */
void log_memory_limit_keep(struct node_context *ctx, uint64_t bytes);
bool log_is_over_memory(const struct node_context *ctx);
/* So far over the limit that slowing the senders was not enough, and entries must be refused. */
bool log_is_full(const struct node_context *ctx);
/* Too much waits for the log device to take more from others. */
bool log_is_behind(const struct node_context *ctx);
/* The capacity that a ring with `count` entries should shrink to; `capacity` when it should not.
 * Else every shard that was busy once would keep a ring for the whole node's log. */
size_t log_ring_shrunk(size_t capacity, size_t count);

#endif

/* Accounts for the memory of a node's Raft logs and leaderless logs together.
 *
 * ctx->log_memory is the sum; node/control/lifecycle/log_compaction.c keeps it below
 * options.log_memory_max.
 */
#ifndef Q_NODE_CONTEXT_LOG_MEMORY_H
#define Q_NODE_CONTEXT_LOG_MEMORY_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Bytes that an entry takes besides its payload: the headers of its allocation, and its slots in
 * ring buffers that are partly empty. */
#define LOG_ENTRY_MEMORY ((uint64_t)160)

struct log_memory_stats {
    uint64_t size;   /* Bytes. */
    uint64_t stalls; /* Times that applying paused for a flush to get below the limit. */
};

struct log_memory_stats log_memory_stats(const struct node_context *ctx);
/* The bytes of entries that the logs keep in memory after they have been flushed:
 * options.log_keep_bytes, or less under maxmemory. The log on disk does not depend on it. */
uint64_t log_memory_keep(const struct node_context *ctx);
bool log_is_over_memory(const struct node_context *ctx);
/* Whether the logs are so far over the limit that slowing the senders was not enough, and entries
 * must be refused. */
bool log_is_full(const struct node_context *ctx);
/* Whether so many bytes await a log sync that no more may be accepted from other nodes. */
bool log_is_behind(const struct node_context *ctx);
/* Returns the capacity that a ring buffer with `count` entries should shrink to; `capacity` if it
 * should not shrink. Without shrinking, every shard that was once busy would keep a ring large
 * enough for the whole node's log. */
size_t log_ring_shrunk(size_t capacity, size_t count);

#endif

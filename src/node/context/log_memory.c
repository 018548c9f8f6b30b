#include "node/context/log_memory.h"

#include "base/min_max.h"
#include "node/context/context.h"

/* Smaller rings are not worth shrinking. */
#define RING_KEPT 256
/* Without a budget, the log is full at this multiple of log_keep_bytes. */
#define UNBUDGETED_KEEPS 6
/* The flushed entries in memory take at most 1/MAXMEMORY_PART of maxmemory, or this many bytes. */
#define MAXMEMORY_PART     16
#define MAXMEMORY_KEEP_MIN ((uint64_t)2 * 1024 * 1024)

struct log_memory_stats log_memory_stats(const struct node_context *ctx)
{
    return (struct log_memory_stats){.size = ctx->log_memory,
                                     .stalls = ctx->counters.log_memory_stalls};
}

uint64_t log_memory_keep(const struct node_context *ctx)
{
    const uint64_t keep = ctx->options.log_keep_bytes;
    if (ctx->maxmemory == 0) {
        return keep;
    }
    return min_nonzero(keep, max_u64(ctx->maxmemory / MAXMEMORY_PART, MAXMEMORY_KEEP_MIN));
}

bool log_is_over_memory(const struct node_context *ctx)
{
    return ctx->options.log_memory_max > 0 && ctx->log_memory > ctx->options.log_memory_max;
}

bool log_is_full(const struct node_context *ctx)
{
    const uint64_t max = ctx->options.log_memory_max;
    return ctx->log_memory >
           (max > 0 ? max + max / 2 : UNBUDGETED_KEEPS * ctx->options.log_keep_bytes);
}

bool log_is_behind(const struct node_context *ctx)
{
    const size_t max = ctx->options.log_pending_max;
    return wal_appended(ctx->wal) - wal_durable(ctx->wal) > (max > 0 ? max : LOG_PENDING_MAX);
}

size_t log_ring_shrunk(size_t capacity, size_t count)
{
    /* A log normally swings between half of its limit and the limit, which must not resize the
     * ring. */
    while (capacity > RING_KEPT && count < capacity / 8) {
        capacity /= 2;
    }
    return capacity;
}

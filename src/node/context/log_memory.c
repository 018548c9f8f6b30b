#include "node/context/log_memory.h"

#include "node/context/context.h"

/* Smaller rings are not worth shrinking. */
#define RING_KEPT 256

struct log_memory_stats log_memory_stats(const struct node *node)
{
    return (struct log_memory_stats){.size = node->log_memory,
                                     .stalls = node->counters.log_memory_stalls};
}

bool log_is_over_memory(const struct node *node)
{
    return node->options.log_memory_max > 0 && node->log_memory > node->options.log_memory_max;
}

bool log_is_behind(const struct node *node)
{
    const size_t max = node->options.log_pending_max;
    return wal_appended(node->wal) - wal_durable(node->wal) > (max > 0 ? max : LOG_PENDING_MAX);
}

size_t log_ring_shrunk(size_t capacity, size_t count)
{
    /* A log goes from half of its limit to the limit and back: that must not resize the ring. */
    while (capacity > RING_KEPT && count < capacity / 8) {
        capacity /= 2;
    }
    return capacity;
}

/* The state of a bulk scan that reads only rows which another thread has brought into the cache, so
 * that the event loop does not wait for the disk. */
#ifndef Q_NODE_RAFT_READ_AHEAD_H
#define Q_NODE_RAFT_READ_AHEAD_H

#include "node/raft/events.h"

struct read_ahead {
    uint64_t pending_id; /* Of the read that the scan waits for; 0 = none. */
    size_t cached_size;  /* Bytes of rows that it may scan before the next read. */
};

static inline bool read_ahead_is_pending(const struct read_ahead *ahead)
{
    return ahead->pending_id != 0;
}

static inline void read_ahead_consume(struct read_ahead *ahead, size_t size)
{
    ahead->cached_size -= size < ahead->cached_size ? size : ahead->cached_size;
}

/* Starts a read at the storage key `from` if the cached rows are used up and the node has a
 * fetcher. It chooses `read.id`. */
void read_ahead_refill(struct read_ahead *ahead,
                       struct groups *groups,
                       struct bytes from,
                       struct bulk_read read);
/* Call it from `read->done`. Returns whether this scan has waited for that read. */
bool read_ahead_complete(struct read_ahead *ahead, const struct bulk_read *read);

#endif

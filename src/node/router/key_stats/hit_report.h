/* The body of PEER_HITS (hit_counts.h): the sender's monotonic time u64, and then rows. */
#ifndef Q_NODE_ROUTER_KEY_STATS_HIT_REPORT_H
#define Q_NODE_ROUTER_KEY_STATS_HIT_REPORT_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "core/cluster/map_limits.h"

#define HIT_ROW_SIZE 12

struct hit_row {
    keyspace_id keyspace;
    uint32_t hits;
    uint32_t misses;
};

/* Reads the time. Returns false unless whole rows follow it. */
static inline bool hit_report_open(struct reader *r, uint64_t *out_sent_ms)
{
    *out_sent_ms = read_u64(r);
    return !r->failed && reader_left(r) % HIT_ROW_SIZE == 0;
}

static inline struct hit_row hit_row_read(struct reader *r)
{
    struct hit_row row = {.keyspace = read_u32(r)};
    row.hits = read_u32(r);
    row.misses = read_u32(r);
    return row;
}

static inline void hit_row_write(struct buf *out, struct hit_row row)
{
    buf_append_uint(out, row.keyspace, 4);
    buf_append_uint(out, row.hits, 4);
    buf_append_uint(out, row.misses, 4);
}

#endif

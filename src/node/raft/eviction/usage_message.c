#include "node/raft/eviction/usage_message.h"

enum {
    ROW_IS_COMPLETE = 1,
    ROW_HAS_VICTIMS = 2,
    ROW_HAS_ROOM = 4,
    ROW_IS_EXHAUSTED = 8,
    ROW_IS_FROM_FOLLOWER = 16,
    ROW_HAS_MOVED = 32,
    ROW_FLAGS = 63
};

void usage_head_write(struct buf *out, keyspace_id keyspace, const struct node_usage *usage)
{
    buf_append_uint(out, keyspace, 4);
    buf_append_uint(out, usage->leads, 1);
    buf_append_uint(out, usage->led_bytes, 8);
    buf_append_uint(out, usage->rank, 8);
    buf_append_uint(out, usage->counts.evicted_keys, 8);
    buf_append_uint(out, usage->counts.delayed_writes, 8);
    buf_append_uint(out, usage->counts.refused_writes, 8);
    buf_append_uint(out, usage->counts.copied_bytes, 8);
    buf_append_uint(out, usage->counts.cleaned_bytes, 8);
}

void usage_row_write(struct buf *out, const struct usage_row *row)
{
    buf_append_uint(out, row->size.group, 4);
    buf_append_uint(out, row->size.index, 8);
    buf_append_uint(out, row->size.bytes, 8);
    buf_append_uint(out,
                    (row->size.is_complete ? ROW_IS_COMPLETE : 0) |
                        (row->size.has_victims ? ROW_HAS_VICTIMS : 0) |
                        (row->has_room ? ROW_HAS_ROOM : 0) |
                        (row->size.is_exhausted ? ROW_IS_EXHAUSTED : 0) |
                        (row->is_from_follower ? ROW_IS_FROM_FOLLOWER : 0) |
                        (row->size.moved != 0 ? ROW_HAS_MOVED : 0),
                    1);
    if (row->size.moved != 0) {
        buf_append_uint(out, (uint64_t)row->size.moved, 8);
    }
}

struct node_usage usage_head_read(struct reader *r, keyspace_id *out_keyspace)
{
    *out_keyspace = read_u32(r);
    const uint8_t leads = read_u8(r);
    struct node_usage usage = {.leads = leads == 1};
    usage.led_bytes = read_u64(r);
    usage.rank = read_u64(r);
    usage.counts.evicted_keys = read_u64(r);
    usage.counts.delayed_writes = read_u64(r);
    usage.counts.refused_writes = read_u64(r);
    usage.counts.copied_bytes = read_u64(r);
    usage.counts.cleaned_bytes = read_u64(r);
    r->failed |= leads > 1 || usage.led_bytes > USAGE_BYTES_MAX;
    return usage;
}

struct usage_row usage_row_read(struct reader *r)
{
    struct usage_row row = {0};
    row.size.group = read_u32(r);
    row.size.index = read_u64(r);
    row.size.bytes = read_u64(r);
    const uint8_t flags = read_u8(r);
    row.size.is_complete = (flags & ROW_IS_COMPLETE) != 0;
    row.size.has_victims = (flags & ROW_HAS_VICTIMS) != 0;
    row.size.is_exhausted = (flags & ROW_IS_EXHAUSTED) != 0;
    row.is_from_follower = (flags & ROW_IS_FROM_FOLLOWER) != 0;
    row.has_room = (flags & ROW_HAS_ROOM) != 0;
    if ((flags & ROW_HAS_MOVED) != 0) {
        const uint64_t moved = read_u64(r);
        row.size.moved = (int64_t)moved;
        r->failed |= moved == 0 || moved + USAGE_BYTES_MAX > 2 * USAGE_BYTES_MAX;
    }
    r->failed |= flags > ROW_FLAGS || row.size.bytes > USAGE_BYTES_MAX;
    return row;
}

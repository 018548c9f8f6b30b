#include "cli/stream_pairs.h"

#include "base/check.h"

/* The optional tag after a consumer's time. */
#define CONSUMER_NEVER_READ 1
#define CONSUMER_ACTIVE_AT  2

static void append_id(struct buf *out, struct rdb_id id)
{
    buf_append_uint(out, __builtin_bswap64(id.ms), 8);
    buf_append_uint(out, __builtin_bswap64(id.sequence), 8);
}

static void append_group(struct buf *out, struct bytes group)
{
    buf_append_uint(out, group.size, 2);
    buf_append(out, group);
}

void stream_pair_write(const struct stream_pair *pair, struct buf *name, struct buf *value)
{
    const struct rdb_item *item = &pair->item;
    if (item->kind == RDB_ITEM_STATE) {
        append_id(value, item->state.last_id);
        buf_append_uint(value, item->state.entries_added, 8);
        append_id(value, item->state.max_deleted_id);
    } else if (item->kind == RDB_ITEM_ENTRY) {
        buf_append_uint(name, PAIR_ENTRY, 1);
        append_id(name, item->entry.id);
        buf_append(value, item->entry.fields);
    } else if (item->kind == RDB_ITEM_GROUP) {
        buf_append_uint(name, PAIR_GROUPS, 1);
        buf_append_uint(name, KIND_GROUP, 1);
        buf_append(name, item->group.name);
        append_id(value, item->group.last_id);
        buf_append_uint(value, (uint64_t)item->group.entries_read, 8);
    } else if (item->kind == RDB_ITEM_CONSUMER) {
        buf_append_uint(name, PAIR_GROUPS, 1);
        buf_append_uint(name, KIND_CONSUMER, 1);
        append_group(name, pair->group);
        buf_append(name, item->consumer.name);
        buf_append_uint(value, (uint64_t)item->consumer.seen_ms, 8);
    } else {
        Q_CHECK(item->kind == RDB_ITEM_PENDING);
        buf_append_uint(name, PAIR_PENDING, 1);
        append_group(name, pair->group);
        append_id(name, item->pending.id);
        buf_append_uint(value, (uint64_t)item->pending.delivered_ms, 8);
        buf_append_uint(value, item->pending.deliveries, 8);
        buf_append(value, pair->owner);
    }
}

static struct rdb_id read_id(struct reader *r)
{
    const uint64_t ms = __builtin_bswap64(read_u64(r));
    return (struct rdb_id){ms, __builtin_bswap64(read_u64(r))};
}

static struct bytes read_rest(struct reader *r)
{
    return read_bytes(r, reader_left(r));
}

static void read_group_pair(struct reader *name, struct reader *value, struct stream_pair *pair)
{
    struct rdb_item *item = &pair->item;
    const uint8_t kind = read_u8(name);
    if (kind == KIND_GROUP) {
        item->kind = RDB_ITEM_GROUP;
        item->group.name = read_rest(name);
        item->group.last_id = read_id(value);
        item->group.entries_read = (int64_t)read_u64(value);
    } else {
        name->failed |= kind != KIND_CONSUMER;
        item->kind = RDB_ITEM_CONSUMER;
        pair->group = read_bytes(name, read_u16(name));
        item->consumer.name = read_rest(name);
        item->consumer.seen_ms = (int64_t)read_u64(value);
        /* The RDB types that an export writes have no place for the last activity. */
        const int tag = reader_left(value) > 0 ? read_u8(value) : CONSUMER_NEVER_READ;
        (void)read_bytes(value, tag == CONSUMER_ACTIVE_AT ? 8 : 0);
        value->failed |= tag != CONSUMER_NEVER_READ && tag != CONSUMER_ACTIVE_AT;
    }
}

bool stream_pair_read(struct bytes name, struct bytes value, struct stream_pair *out_pair)
{
    struct reader n = reader_of(name);
    struct reader v = reader_of(value);
    struct stream_pair pair = {.item = {.kind = RDB_ITEM_STATE, .state = {0}}};
    struct rdb_item *item = &pair.item;
    const int tree = name.size > 0 ? read_u8(&n) : -1;
    if (tree < 0) {
        item->state.last_id = read_id(&v);
        item->state.entries_added = read_u64(&v);
        item->state.max_deleted_id = read_id(&v);
    } else if (tree == PAIR_ENTRY) {
        item->kind = RDB_ITEM_ENTRY;
        item->entry.id = read_id(&n);
        item->entry.fields = read_rest(&v);
    } else if (tree == PAIR_GROUPS) {
        read_group_pair(&n, &v, &pair);
    } else {
        n.failed |= tree != PAIR_PENDING;
        item->kind = RDB_ITEM_PENDING;
        pair.group = read_bytes(&n, read_u16(&n));
        item->pending.id = read_id(&n);
        item->pending.delivered_ms = (int64_t)read_u64(&v);
        item->pending.deliveries = read_u64(&v);
        pair.owner = read_rest(&v);
    }
    if (!reader_is_done(&n) || !reader_is_done(&v)) {
        return false;
    }
    *out_pair = pair;
    return true;
}

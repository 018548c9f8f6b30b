#include "cli/rdb/parts.h"

#include "base/err.h"
#include "cli/stream_pairs.h"

void rdb_parts_deinit(struct rdb_parts *parts)
{
    buf_deinit(&parts->name);
    buf_deinit(&parts->value);
    buf_deinit(&parts->group);
    buf_deinit(&parts->consumer);
    spool_deinit(&parts->pending);
}

void rdb_parts_begin(struct rdb_parts *parts, enum rdb_kind kind)
{
    static const enum record_kind kinds[] = {
        [RDB_STRING] = RECORD_STRING, [RDB_LIST] = RECORD_LIST, [RDB_SET] = RECORD_SET,
        [RDB_ZSET] = RECORD_ZSET,     [RDB_HASH] = RECORD_HASH, [RDB_STREAM] = RECORD_STREAM};
    parts->kind = kinds[kind];
    parts->unowned = 0;
}

/* ---- streams ---- */

static void copy_name(struct buf *out, struct bytes name)
{
    buf_clear(out);
    buf_append(out, name);
}

static int find_pending(const struct spool *spool, struct rdb_id id, struct rdb_pending *out)
{
    uint64_t low = 0;
    uint64_t high = spool_size(spool) / sizeof *out;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (!spool_read(spool, middle * sizeof *out, out, sizeof *out)) {
            return Q_EIO;
        }
        if (out->id.ms == id.ms && out->id.sequence == id.sequence) {
            return Q_OK;
        }
        if (out->id.ms != id.ms ? out->id.ms < id.ms : out->id.sequence < id.sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return Q_EPROTO;
}

/* Fills parts->name and parts->value. Results as for rdb_parts_take. */
static int take_stream_item(struct rdb_parts *parts, const struct rdb_item *item)
{
    struct stream_pair pair = {.item = *item};
    int err = Q_OK;
    if (item->kind == RDB_ITEM_PENDING) {
        parts->unowned++;
        const struct bytes pending = bytes_of(&item->pending, sizeof item->pending);
        return spool_append(&parts->pending, pending) ? Q_EAGAIN : Q_EIO;
    }
    if (item->kind == RDB_ITEM_GROUP) {
        err = parts->unowned == 0 ? Q_OK : Q_EPROTO;
        copy_name(&parts->group, item->group.name);
        spool_deinit(&parts->pending);
    } else if (item->kind == RDB_ITEM_CONSUMER) {
        copy_name(&parts->consumer, item->consumer.name);
    } else if (item->kind == RDB_ITEM_OWNED) {
        pair.item.kind = RDB_ITEM_PENDING;
        err = parts->unowned-- > 0 ? find_pending(&parts->pending, item->owned, &pair.item.pending)
                                   : Q_EPROTO;
    }
    pair.group = buf_bytes(&parts->group);
    pair.owner = buf_bytes(&parts->consumer);
    stream_pair_write(&pair, &parts->name, &parts->value);
    return err;
}

/* ---- all types ---- */

int rdb_parts_take(struct rdb_parts *parts,
                   const struct rdb_item *item,
                   struct record_part *out_part)
{
    struct record_part part = {.kind = parts->kind};
    buf_clear(&parts->name);
    buf_clear(&parts->value);
    if (item->kind == RDB_ITEM_ELEMENT) {
        part.value = item->element;
    } else if (item->kind == RDB_ITEM_PIECE) {
        if (item->piece.bytes.size > 0 && bytes_are_zero(item->piece.bytes)) {
            return Q_EAGAIN;
        }
        buf_append_format(&parts->name, "%llu", (unsigned long long)item->piece.offset);
        part = (struct record_part){
            .kind = RECORD_BITMAP, .name = buf_bytes(&parts->name), .value = item->piece.bytes};
    } else if (item->kind == RDB_ITEM_FIELD) {
        part.name = item->field.name;
        part.value = item->field.value;
        part.expires_ms = item->field.expires_ms;
    } else if (item->kind == RDB_ITEM_MEMBER) {
        part.name = item->member.score_text;
        part.value = item->member.name;
        if (part.name.size == 0) {
            buf_append_format(&parts->name, "%.17g", item->member.score);
            part.name = buf_bytes(&parts->name);
        }
    } else {
        const int err = take_stream_item(parts, item);
        if (err != Q_OK) {
            return err;
        }
        part.name = buf_bytes(&parts->name);
        part.value = buf_bytes(&parts->value);
    }
    *out_part = part;
    return Q_OK;
}

bool rdb_parts_are_complete(const struct rdb_parts *parts)
{
    return parts->unowned == 0;
}

#include "node/raft/snapshot/message.h"

#include "base/check.h"

#include <lz4.h>

void snapshot_data_append(struct buf *out, const struct snapshot_data *data)
{
    buf_append_uint(out, data->kind, 1);
    buf_append_uint(out, data->group, 4);
    buf_append_uint(out, data->id, 8);
    buf_append_uint(out, data->round, 4);
    buf_append_uint(out, data->sequence, 4);
    buf_append_uint(out, data->acked, 4);
    buf_append_uint(out, data->term, 8);
    buf_append_uint(out, data->index, 8);
    buf_append_uint(out, data->index_term, 8);
    buf_append_uint(out, data->log_start, 8);
    buf_append_uint(out, data->total, 8);
    buf_append_uint(out, data->rows_size, 4);
    buf_append_uint(out, data->checksum, 8);
    buf_append(out, data->packed);
}

static bool is_valid(const struct snapshot_data *data)
{
    if (data->kind == SNAPSHOT_DATA_CANCEL) {
        return data->packed.size == 0 && data->rows_size == 0;
    }
    const bool is_chunk = data->kind != SNAPSHOT_DATA_OFFER;
    return data->index > 0 && data->index_term > 0 && data->index_term <= data->term &&
           data->acked <= data->sequence && data->total <= INT64_MAX &&
           data->rows_size <= FRAME_SIZE_MAX && (data->rows_size > 0) == is_chunk &&
           (data->packed.size > 0) == is_chunk;
}

bool snapshot_data_read(struct reader *r, struct snapshot_data *out_data)
{
    const uint8_t kind = read_u8(r);
    out_data->kind = (enum snapshot_data_kind)kind;
    out_data->group = read_u32(r);
    out_data->id = read_u64(r);
    out_data->round = read_u32(r);
    out_data->sequence = read_u32(r);
    out_data->acked = read_u32(r);
    out_data->term = read_u64(r);
    out_data->index = read_u64(r);
    out_data->index_term = read_u64(r);
    out_data->log_start = read_u64(r);
    out_data->total = read_u64(r);
    out_data->rows_size = read_u32(r);
    out_data->checksum = read_u64(r);
    out_data->packed = read_bytes(r, reader_left(r));
    return !r->failed && kind <= SNAPSHOT_DATA_CANCEL && is_valid(out_data);
}

void snapshot_reply_append(struct buf *out, const struct snapshot_reply *reply)
{
    buf_append_uint(out, reply->kind, 1);
    buf_append_uint(out, reply->group, 4);
    buf_append_uint(out, reply->id, 8);
    buf_append_uint(out, reply->round, 4);
    buf_append_uint(out, reply->next, 4);
    buf_append_uint(out, reply->durable, 4);
    buf_append_uint(out, reply->room, 4);
    buf_append_uint(out, reply->index, 8);
    buf_append_uint(out, reply->failure, 1);
}

bool snapshot_reply_read(struct reader *r, struct snapshot_reply *out_reply)
{
    const uint8_t kind = read_u8(r);
    out_reply->kind = (enum snapshot_reply_kind)kind;
    out_reply->group = read_u32(r);
    out_reply->id = read_u64(r);
    out_reply->round = read_u32(r);
    out_reply->next = read_u32(r);
    out_reply->durable = read_u32(r);
    out_reply->room = read_u32(r);
    out_reply->index = read_u64(r);
    const uint8_t failure = read_u8(r);
    out_reply->failure = (enum snapshot_failure)failure;
    return reader_is_done(r) && kind <= SNAPSHOT_REPLY_REFUSED &&
           failure <= SNAPSHOT_FAILURE_LAST && out_reply->durable <= out_reply->next;
}

void snapshot_notice_append(struct buf *out, const struct snapshot_transfer *transfer)
{
    buf_append_uint(out, transfer->phase, 1);
    buf_append_uint(out, transfer->group, 4);
    buf_append_uint(out, transfer->from, 4);
    buf_append_uint(out, transfer->to, 4);
    buf_append_uint(out, transfer->index, 8);
    buf_append_uint(out, transfer->bytes_done, 8);
    buf_append_uint(out, transfer->bytes_total, 8);
}

bool snapshot_notice_read(struct reader *r, struct snapshot_transfer *out_transfer)
{
    const uint8_t phase = read_u8(r);
    *out_transfer = (struct snapshot_transfer){.phase = (enum snapshot_phase)phase};
    out_transfer->group = read_u32(r);
    out_transfer->from = read_u32(r);
    out_transfer->to = read_u32(r);
    out_transfer->index = read_u64(r);
    out_transfer->bytes_done = read_u64(r);
    out_transfer->bytes_total = read_u64(r);
    return reader_is_done(r) && phase <= SNAPSHOT_PHASE_INSTALLING && out_transfer->index > 0;
}

void snapshot_pack(struct bytes rows, struct buf *out)
{
    Q_CHECK(rows.size <= FRAME_SIZE_MAX);
    buf_clear(out);
    const int bound = LZ4_compressBound((int)rows.size);
    char *room = (char *)buf_reserve(out, (size_t)bound);
    const int size = LZ4_compress_default((const char *)rows.data, room, (int)rows.size, bound);
    Q_CHECK(size > 0);
    buf_added(out, (size_t)size);
}

bool snapshot_unpack(struct bytes packed, uint32_t rows_size, struct buf *out)
{
    Q_CHECK(rows_size > 0 && rows_size <= FRAME_SIZE_MAX);
    buf_clear(out);
    char *room = (char *)buf_reserve(out, rows_size);
    const int size =
        LZ4_decompress_safe((const char *)packed.data, room, (int)packed.size, (int)rows_size);
    if (size != (int)rows_size) {
        return false;
    }
    buf_added(out, rows_size);
    return true;
}

bool snapshot_row_read(struct reader *r,
                       group_id group,
                       struct storage_key *out_key,
                       struct bytes *out_value)
{
    const uint32_t key_size = read_u32(r);
    const uint32_t value_size = read_u32(r);
    const struct bytes key = read_bytes(r, key_size);
    *out_value = read_bytes(r, value_size);
    if (r->failed || key.size == 0 || sizeof group + key.size > sizeof out_key->data ||
        key.data[0] >= SPACE_END) {
        return false;
    }
    storage_key_space(out_key, group, SPACE_META);
    memcpy(out_key->data + sizeof group, key.data, key.size);
    out_key->size = sizeof group + key.size;
    return true;
}

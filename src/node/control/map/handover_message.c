#include "node/control/map/handover_message.h"

#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "core/leaderless/record.h"

#define MAGIC "QRTWRITE\001"

static void write_address(struct buf *out, const struct cluster_address *address)
{
    buf_append_sized(out, cluster_address_bytes(address));
}

static void read_address(struct reader *r, bool may_be_empty, struct cluster_address *out_address)
{
    const struct bytes text = read_sized(r);
    *out_address = (struct cluster_address){{0}};
    if ((text.size > 0 || !may_be_empty) && cluster_address_set(out_address, text) != Q_OK) {
        r->failed = true;
    }
}

static bool read_flag(struct reader *r)
{
    const uint8_t flag = read_u8(r);
    r->failed = r->failed || flag > 1;
    return flag == 1;
}

static void write_source(struct buf *out, const struct handover_source *source)
{
    buf_append_uint(out, source->nonce, 8);
    buf_append_uint(out, source->cluster_id, 8);
    buf_append_uint(out, source->map_version, 8);
    buf_append_uint(out, source->is_whole, 1);
}

static void read_source(struct reader *r, struct handover_source *out_source)
{
    out_source->nonce = read_u64(r);
    out_source->cluster_id = read_u64(r);
    out_source->map_version = read_u64(r);
    out_source->is_whole = read_flag(r);
}

void handover_head_write(struct buf *out, const struct handover_head *head)
{
    buf_append_text(out, MAGIC);
    write_source(out, &head->source);
    for (size_t i = 0; i < head->member_count; i++) {
        write_address(out, &head->members[i]);
    }
}

bool handover_head_read(struct bytes in, struct handover_head *out_head)
{
    struct reader r = reader_of(in);
    const bool has_magic = bytes_equal(read_bytes(&r, strlen(MAGIC)), bytes_of_text(MAGIC));
    read_source(&r, &out_head->source);
    out_head->member_count = 0;
    while (!r.failed && reader_left(&r) > 0 && out_head->member_count < HANDOVER_MEMBERS_MAX) {
        read_address(&r, false, &out_head->members[out_head->member_count++]);
    }
    return has_magic && reader_is_done(&r);
}

bool handover_batch_read(struct bytes in, struct handover_batch *out_batch)
{
    struct reader r = reader_of(in);
    out_batch->keyspace = read_u32(&r);
    out_batch->created = read_u64(&r);
    out_batch->records = bytes_of(r.at, reader_left(&r));
    do {
        struct leaderless_record record;
        if (leaderless_record_decode(read_sized(&r), &record) != Q_OK || record.is_head) {
            return false;
        }
    } while (reader_left(&r) > 0);
    return true;
}

void handover_offer_write(struct buf *out, const struct handover_offer *offer)
{
    write_address(out, &offer->sender);
    buf_append_uint(out, offer->number, 8);
    write_source(out, &offer->source);
    buf_append_uint(out, offer->is_forced, 1);
    buf_append_uint(out, offer->is_last, 1);
    buf_append_uint(out, offer->goal.time, 8);
    buf_append_uint(out, offer->goal.layout, 8);
    buf_append_sized(out, offer->batch);
}

bool handover_offer_read(struct reader *r, struct handover_offer *out_offer)
{
    read_address(r, false, &out_offer->sender);
    out_offer->number = read_u64(r);
    read_source(r, &out_offer->source);
    out_offer->is_forced = read_flag(r);
    out_offer->is_last = read_flag(r);
    out_offer->goal.time = read_u64(r);
    out_offer->goal.layout = read_u64(r);
    out_offer->batch = read_sized(r);
    struct handover_batch batch;
    return reader_is_done(r) &&
           (out_offer->batch.size == 0 || handover_batch_read(out_offer->batch, &batch));
}

void handover_answer_write(struct buf *out, const struct handover_answer *answer)
{
    buf_append_uint(out, answer->number, 8);
    buf_append_uint(out, answer->verdict, 1);
    buf_append_uint(out, answer->goal.time, 8);
    buf_append_uint(out, answer->goal.layout, 8);
    write_address(out, &answer->next);
    buf_append_sized(out, answer->taken);
}

bool handover_answer_read(struct reader *r, struct handover_answer *out_answer)
{
    out_answer->number = read_u64(r);
    out_answer->verdict = (enum handover_verdict)map_read_choice(r, HANDOVER_COMPLETE);
    out_answer->goal.time = read_u64(r);
    out_answer->goal.layout = read_u64(r);
    read_address(r, true, &out_answer->next);
    out_answer->taken = read_sized(r);
    return reader_is_done(r);
}

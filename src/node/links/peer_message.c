#include "node/links/peer_message.h"

#include "node/context/data_version.h"

#define TYPE_FINALIZED   0x80U
#define MAP_VERSION_BITS 48
#define MAP_VERSION_MASK ((UINT64_C(1) << MAP_VERSION_BITS) - 1)

enum message_liveness { LIVENESS_NO_SIGN, LIVENESS_SIGN_OF_LIFE };
enum message_path { PATH_DIRECT, PATH_RELAYED };

struct message_traits {
    bool is_known;
    bool is_sign_of_life;
    bool may_be_relayed;
    uint8_t channel; /* enum channel. */
};

/* By type. A number that is repeated or too large does not compile. */
static const struct message_traits TRAITS[TYPE_FINALIZED] = {
#define PEER_MESSAGE(name, number, channel, liveness, path)                                        \
    [name] = {true, LIVENESS_##liveness == LIVENESS_SIGN_OF_LIFE, PATH_##path == PATH_RELAYED,     \
              CHANNEL_##channel},
#include "node/links/peer_messages.def"
#undef PEER_MESSAGE
};

enum channel peer_message_channel(enum peer_message_type type)
{
    return (enum channel)TRAITS[type].channel;
}

bool peer_message_is_sign_of_life(enum peer_message_type type)
{
    return TRAITS[type].is_sign_of_life;
}

bool peer_message_may_be_relayed(enum peer_message_type type)
{
    return TRAITS[type].may_be_relayed;
}

bool peer_message_is_unversioned(enum peer_message_type type)
{
    return type == PEER_HELLO || type == PEER_WHO || type == PEER_JOIN_ANSWER;
}

static uint8_t type_byte(const struct peer_header *header)
{
    const bool is_finalized = header->cluster_version != 0 && header->type != PEER_JOIN;
    return (uint8_t)((unsigned)header->type | (is_finalized ? TYPE_FINALIZED : 0));
}

void peer_header_write(struct writer *w, const struct peer_header *header)
{
    write_u8(w, type_byte(header));
    write_u64(w, header->from_incarnation);
    write_u64(w, header->to_incarnation);
    write_u64(w, (header->map_version & MAP_VERSION_MASK) | (uint64_t)header->cluster_version
                                                                << MAP_VERSION_BITS);
}

void peer_header_read(struct reader *r, struct peer_header *out_header)
{
    const uint8_t first = read_u8(r);
    const uint8_t type = (uint8_t)(first & ~TYPE_FINALIZED);
    if (!TRAITS[type].is_known) {
        r->failed = true;
    }
    out_header->via = NODE_NONE;
    out_header->type = (enum peer_message_type)type;
    out_header->from_incarnation = read_u64(r);
    out_header->to_incarnation = read_u64(r);
    const uint64_t versions = read_u64(r);
    out_header->map_version = versions & MAP_VERSION_MASK;
    out_header->cluster_version = (uint16_t)(versions >> MAP_VERSION_BITS);
    if (out_header->cluster_version == DATA_VERSION_EMPTY || first != type_byte(out_header)) {
        r->failed = true;
    }
}

bool peer_raft_next(struct reader *r,
                    enum peer_message_type type,
                    group_id *out_group,
                    struct bytes *out_message)
{
    if (reader_left(r) == 0) {
        return false;
    }
    const size_t size = type == PEER_RAFT_BATCH ? read_u32(r) : reader_left(r);
    struct reader one = reader_of(read_bytes(r, size));
    *out_group = read_u32(&one);
    *out_message = read_bytes(&one, reader_left(&one));
    r->failed = r->failed || one.failed;
    return !r->failed;
}

void snapshot_chunk_write(struct writer *w, const struct snapshot_chunk *chunk)
{
    write_u32(w, chunk->group);
    write_u64(w, chunk->term);
    write_u64(w, chunk->id);
    write_u64(w, chunk->index);
    write_u64(w, chunk->index_term);
    write_u32(w, chunk->sequence);
    write_u8(w, chunk->last);
    write_u64(w, chunk->checksum);
}

void snapshot_chunk_read(struct reader *r, struct snapshot_chunk *out_chunk)
{
    out_chunk->group = read_u32(r);
    out_chunk->term = read_u64(r);
    out_chunk->id = read_u64(r);
    out_chunk->index = read_u64(r);
    out_chunk->index_term = read_u64(r);
    out_chunk->sequence = read_u32(r);
    const uint8_t last = read_u8(r);
    out_chunk->last = last == 1;
    out_chunk->checksum = read_u64(r);
    if (last > 1 || out_chunk->index == 0 || out_chunk->index_term == 0 ||
        out_chunk->index_term > out_chunk->term) {
        r->failed = true; /* raft_restore relies on these checks. */
    }
    out_chunk->data = read_bytes(r, reader_left(r));
}

void snapshot_ack_write(struct writer *w, const struct snapshot_ack *ack)
{
    write_u32(w, ack->group);
    write_u64(w, ack->id);
    write_u32(w, ack->next_sequence);
    write_u8(w, (uint8_t)ack->status);
}

void snapshot_ack_read(struct reader *r, struct snapshot_ack *out_ack)
{
    out_ack->group = read_u32(r);
    out_ack->id = read_u64(r);
    out_ack->next_sequence = read_u32(r);
    const uint8_t status = read_u8(r);
    if (status > SNAPSHOT_BUSY) {
        r->failed = true;
    }
    out_ack->status = (enum snapshot_status)status;
}

void rollback_row_write(struct writer *w, const struct rollback_row *row)
{
    write_u32(w, row->group);
    write_u64(w, row->term);
    write_u64(w, row->index);
}

bool rollback_row_read(struct reader *r, struct rollback_row *out_row)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_row->group = read_u32(r);
    out_row->term = read_u64(r);
    out_row->index = read_u64(r);
    return !r->failed;
}

void rollback_answer_write(struct writer *w, const struct rollback_answer *answer)
{
    write_u64(w, answer->asker);
    write_u64(w, answer->incarnation);
}

void rollback_answer_read(struct reader *r, struct rollback_answer *out_answer)
{
    out_answer->asker = read_u64(r);
    out_answer->incarnation = read_u64(r);
}

void checksum_report_write(struct writer *w, const struct checksum_report *report)
{
    write_u32(w, report->group);
    write_u64(w, report->term);
    write_u64(w, report->index);
    write_u64(w, report->hash);
}

void checksum_report_read(struct reader *r, struct checksum_report *out_report)
{
    out_report->group = read_u32(r);
    out_report->term = read_u64(r);
    out_report->index = read_u64(r);
    out_report->hash = read_u64(r);
    if (out_report->index == 0 || out_report->term == 0) {
        r->failed = true; /* There is no such entry. */
    }
}

void checksum_verdict_write(struct writer *w, const struct checksum_verdict *verdict)
{
    write_u32(w, verdict->group);
    write_u64(w, verdict->term);
    write_u64(w, verdict->index);
    write_u8(w, (uint8_t)verdict->status);
    write_u64(w, verdict->hash);
}

void checksum_verdict_read(struct reader *r, struct checksum_verdict *out_verdict)
{
    out_verdict->group = read_u32(r);
    out_verdict->term = read_u64(r);
    out_verdict->index = read_u64(r);
    const uint8_t status = read_u8(r);
    if (status > CHECKSUM_UNKNOWN) {
        r->failed = true;
    }
    out_verdict->status = (enum checksum_status)status;
    out_verdict->hash = read_u64(r);
}

void drop_message_write(struct writer *w, const struct drop_message *message)
{
    write_u32(w, message->group);
    write_u64(w, message->term);
    write_u64(w, message->incarnation);
    write_u64(w, message->asked_at_ms);
    write_u64(w, message->index);
}

void drop_message_read(struct reader *r, struct drop_message *out_message)
{
    out_message->group = read_u32(r);
    out_message->term = read_u64(r);
    out_message->incarnation = read_u64(r);
    out_message->asked_at_ms = read_u64(r);
    out_message->index = read_u64(r);
}

void rebuild_request_write(struct writer *w, const struct rebuild_request *request)
{
    write_u32(w, request->group);
    write_u64(w, request->term);
    write_u64(w, request->applied);
}

void rebuild_request_read(struct reader *r, struct rebuild_request *out_request)
{
    out_request->group = read_u32(r);
    out_request->term = read_u64(r);
    out_request->applied = read_u64(r);
}

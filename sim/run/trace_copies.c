/* Describes the messages and the state of leaderless replicas for the trace. */
#include "base/err.h"
#include "core/leaderless/message.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/links/pieces.h"
#include "node/node.h"
#include "sim/run/trace.h"

#include <inttypes.h>

/* The most records that are decoded from one range of writes or page of state. */
#define RECORDS_MAX 16384

/* Prints a hybrid time as milliseconds and a counter, short enough to compare by eye. */
static void print_time(struct buf *out, hlc_time time)
{
    buf_append_format(out, "%" PRIu64 ".%u", (time >> HLC_COUNTER_BITS) % 1000000000,
                      (unsigned)(time & ((UINT64_C(1) << HLC_COUNTER_BITS) - 1)));
}

void trace_vector(const struct vector *vector, struct buf *out)
{
    for (size_t i = 0; i < vector->count; i++) {
        buf_append_format(out, " %u:", vector->entries[i].origin);
        print_time(out, vector->entries[i].hlc);
    }
}

static void print_record(struct bytes bytes, struct buf *out)
{
    struct leaderless_record record;
    if (bytes.size == 0 || leaderless_record_decode(bytes, &record) != Q_OK) {
        buf_append_text(out, "nothing");
        return;
    }
    buf_append_format(out, "%.*s%s ", (int)record.key.size, (const char *)record.key.data,
                      record.version.is_tombstone ? " deleted" : "");
    print_time(out, record.version.dot.hlc);
    buf_append_format(out, " by %u", record.version.dot.origin);
}

static void print_records(const struct origin_operation *operations, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count && i < 8; i++) {
        buf_append_text(out, i == 0 ? ": " : ", ");
        print_record(operations[i].payload, out);
    }
}

static void print_question(const struct leaderless_message *m, const char *what, struct buf *out)
{
    buf_append_format(out, "%s %.*s (%" PRIu64 ")", what, (int)m->key.size,
                      (const char *)m->key.data, m->request);
    if (m->record.size > 0) {
        buf_append_text(out, ", take ");
        print_record(m->record, out);
    }
}

static void print_receipts(struct bytes receipts, struct buf *out)
{
    struct reader r = reader_of(receipts);
    hlc_time time = 0;
    buf_append_text(out, "I have applied");
    while (leaderless_receipt_next(&r, &time)) {
        buf_append_text(out, " ");
        print_time(out, time);
    }
}

static void print_digests(struct bytes items, struct buf *out)
{
    struct reader r = reader_of(items);
    struct leaderless_digest digest;
    buf_append_text(out, "do you have the same");
    while (leaderless_digest_next(&r, &digest)) {
        buf_append_format(out, " (%" PRIu64 ") %u@", digest.request, digest.dot.origin);
        print_time(out, digest.dot.hlc);
    }
}

static void print_verdicts(struct bytes items, struct buf *out)
{
    struct reader r = reader_of(items);
    struct leaderless_verdict verdict;
    buf_append_text(out, "I have");
    while (leaderless_verdict_next(&r, &verdict)) {
        buf_append_format(out, " (%" PRIu64 ") %s", verdict.request,
                          verdict.is_same ? "the same" : "another");
    }
}

static void print_message(const struct leaderless_message *m,
                          const struct origin_operation *operations,
                          struct buf *out)
{
    switch (m->kind) {
    case LEADERLESS_MSG_RANGE:
        buf_append_format(out, "%swrites of %u from ", m->asks ? "confirm " : "", m->range.origin);
        print_time(out, m->range.prev);
        buf_append_text(out, " to ");
        print_time(out, m->range.until);
        print_records(operations, m->range.count, out);
        return;
    case LEADERLESS_MSG_REPORT:
        buf_append_format(out, "I%s have%s", m->is_done ? " am done and" : "",
                          m->asks ? ", and ask for more than," : "");
        trace_vector(&m->applied, out);
        return;
    case LEADERLESS_MSG_STABLE:
        buf_append_text(out, "low ");
        print_time(out, m->low);
        buf_append_text(out, ", stable ");
        print_time(out, m->stable);
        return;
    case LEADERLESS_MSG_CONFIRM: print_question(m, "do you have", out); return;
    case LEADERLESS_MSG_CONFIRMED:
        buf_append_format(out, "I have it (%" PRIu64 ")", m->request);
        return;
    case LEADERLESS_MSG_APPLIED: print_receipts(m->receipts, out); return;
    case LEADERLESS_MSG_DIGESTS: print_digests(m->items, out); return;
    case LEADERLESS_MSG_VERDICTS: print_verdicts(m->items, out); return;
    case LEADERLESS_MSG_ASK: print_question(m, "what is", out); return;
    case LEADERLESS_MSG_ANSWER:
        buf_append_format(out, "it is (%" PRIu64 ") ", m->request);
        print_record(m->record, out);
        buf_append_text(out, ", V");
        trace_vector(&m->applied, out);
        return;
    case LEADERLESS_MSG_GONE: buf_append_text(out, "take my state, the stream is gone"); return;
    case LEADERLESS_MSG_FETCH:
        buf_append_format(out, "give me your state from %" PRIx64 " on, without", m->place);
        trace_vector(&m->applied, out);
        return;
    case LEADERLESS_MSG_STATE:
        buf_append_format(out, "state from %" PRIx64 " to %" PRIx64 ", V", m->place, m->next);
        trace_vector(&m->applied, out);
        print_records(operations, m->record_count, out);
        return;
    case LEADERLESS_MSG_COMPARE:
        buf_append_format(out, "(%u) %s from %" PRIx64 " to %" PRIx64 ": %016" PRIx64, m->number,
                          m->asks ? "yours is wrong" : "have you the same", m->place, m->next,
                          m->hash);
        return;
    case LEADERLESS_MSG_COMPARED:
        buf_append_format(out, "(%u) %s to %" PRIx64 ", V", m->number,
                          m->is_done ? "the same" : "I have others", m->next);
        trace_vector(&m->applied, out);
        print_records(operations, m->record_count, out);
        return;
    }
}

void trace_copies(struct reader *r, struct buf *out)
{
    static struct origin_operation operations[RECORDS_MAX];
    (void)read_u64(r); /* Skip the sender's time. */
    for (size_t i = 0; reader_left(r) > 0 && !r->failed; i++) {
        const size_t size = read_u32(r);
        const group_id group = read_u32(r);
        const struct bytes body = read_bytes(r, size);
        struct leaderless_message message;
        if (group == PIECES_GROUP) {
            buf_append_format(out, "%s%s", i == 0 ? "" : " + ",
                              body.size > PIECES_HEAD_SIZE ? "a piece" : "piece taken");
            continue;
        }
        buf_append_format(out, "%sshard %u ", i == 0 ? "" : " + ", group);
        if (r->failed ||
            leaderless_message_decode(body, &message, operations, RECORDS_MAX) != Q_OK) {
            buf_append_text(out, "malformed");
            return;
        }
        print_message(&message, operations, out);
    }
}

void trace_copies_of(struct node *node, struct buf *out)
{
    const size_t count = node != NULL ? node_leaderless_count(node->leaderless) : 0;
    for (size_t i = 0; i < count; i++) {
        struct leaderless_status status;
        node_leaderless_status(node->leaderless, i, &status);
        buf_append_format(out, "; node %u copy %u: %s, %" PRIu64 " to apply, hash %04x, V",
                          node_self(node->ctx), status.group, status.is_whole ? "whole" : "new",
                          status.unapplied,
                          (unsigned)node_leaderless_hash(node->leaderless, status.group) & 0xffff);
        trace_vector(&status.applied, out);
    }
}

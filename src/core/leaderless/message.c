/* Encodes and decodes the messages between leaderless replicas. Numbers are little endian, and
 * sizes below are in bytes.
 *   kind 1 | map version 8 | then
 *   RANGE      origin 4, prev 8, until 8, count 4, operations: size 4 and record each
 *   REPORT     asks 1, done 1, written 8, V
 *   STABLE     low 8, stable 8, due 8
 *   CONFIRM    request 8, dot, key size 4, key, record or nothing: the rest
 *   CONFIRMED  request 8, dot, an unused dot, and optionally the byte 1
 *   ASK        request 8, number 4, asks 1, key size 4, key, record or nothing: the rest
 *   ANSWER     request 8, number 4, V, record or nothing: the rest
 *   GONE
 *   FETCH      number 4, other 4, place 8, V
 *   STATE      number 4, other 4, done 1, all live 1, place 8, next 8, V, count 4,
 *              records: size 4 and record each
 *   COMPARE    number 4, asks 1, place 8, next 8, low 8, hash 8
 *   COMPARED   number 4, done 1, next 8, V, count 4, records: size 4 and record each
 *   APPLIED    receipts: time 8, flags 1 (1: an unused dot follows, 2: unused) each
 *   DIGESTS    request 8, group 4, dot, key size 4, key, head size 4, head each
 *   VERDICTS   request 8, same 1 each
 *
 * A RANGE with `asks` has the kind byte 14, and an ANSWER with `is_cut` has 17. With `is_shared`,
 * an ASK has 18 and an ANSWER 19.
 *
 * A FETCH or STATE has the kind byte 15 or 16, and before its other fields: request 8, sequence 4,
 * asks 1, since as a V. The kind bytes 9 and 10 are refused.
 *
 * Release 0.7.0 fills the unused fields, but ignores them too. They are written as zero, or left
 * out.
 *
 * A dot (a write's id) is origin 4, hlc 8. V (a version vector) is floor 8, count 1 and that many
 * dots.
 */
#include "core/leaderless/message.h"

#include "base/check.h"
#include "base/err.h"

#define KIND_RANGE_ASKS    14
#define KIND_FETCH         15
#define KIND_STATE         16
#define KIND_ANSWER_CUT    17
#define KIND_ASK_SHARED    18
#define KIND_ANSWER_SHARED 19

enum receipt_flag { RECEIPT_HAS_DOT = 1, RECEIPT_UNUSED = 2 };

static void write_dot(struct writer *w, struct dot dot)
{
    write_u32(w, dot.origin);
    write_u64(w, dot.hlc);
}

static struct dot read_dot(struct reader *r)
{
    const origin_id origin = read_u32(r);
    const hlc_time hlc = read_u64(r);
    return (struct dot){.hlc = hlc, .origin = origin};
}

static void write_vector(struct writer *w, const struct vector *vector)
{
    Q_CHECK(vector->count <= VECTOR_MAX);
    write_u64(w, vector->floor);
    write_u8(w, (uint8_t)vector->count);
    for (size_t i = 0; i < vector->count; i++) {
        write_dot(w, vector->entries[i]);
    }
}

static void read_vector(struct reader *r, struct vector *out_vector)
{
    out_vector->floor = read_u64(r);
    const size_t count = read_u8(r);
    for (size_t i = 0; i < count && !r->failed; i++) {
        const struct dot entry = read_dot(r);
        if (entry.hlc < out_vector->floor ||
            vector_place(out_vector, entry.origin) < out_vector->count ||
            !vector_add(out_vector, entry)) {
            r->failed = true;
        }
    }
}

struct bytes leaderless_since_encode(const struct vector *since,
                                     uint8_t room[LEADERLESS_SINCE_SIZE_MAX])
{
    struct writer w = writer_of(room, LEADERLESS_SINCE_SIZE_MAX);
    write_vector(&w, since);
    return bytes_of(room, writer_size(&w));
}

struct vector leaderless_since_decode(struct bytes since)
{
    struct vector vector = {0};
    struct reader r = reader_of(since);
    read_vector(&r, &vector);
    Q_CHECK(reader_is_done(&r));
    return vector;
}

/* Writes the fields of a COMPARE. */
static void write_question(const struct leaderless_message *message, struct writer *w)
{
    write_u32(w, message->number);
    write_u8(w, message->asks);
    write_u64(w, message->place);
    write_u64(w, message->next);
    write_u64(w, message->low);
    write_u64(w, message->hash);
}

/* Writes the fields of a COMPARED. */
static void write_comparison(const struct leaderless_message *message, struct writer *w)
{
    write_u32(w, message->number);
    write_u8(w, message->is_done);
    write_u64(w, message->next);
    write_vector(w, &message->applied);
    write_u32(w, (uint32_t)message->record_count);
}

static bool has_since(unsigned kind)
{
    return kind == LEADERLESS_MSG_FETCH || kind == LEADERLESS_MSG_STATE;
}

static uint8_t kind_byte(const struct leaderless_message *message)
{
    if (message->is_shared) {
        Q_CHECK(!message->is_cut);
        return message->kind == LEADERLESS_MSG_ASK ? KIND_ASK_SHARED : KIND_ANSWER_SHARED;
    }
    if (message->kind == LEADERLESS_MSG_RANGE && message->asks) {
        return KIND_RANGE_ASKS;
    }
    return message->is_cut ? KIND_ANSWER_CUT : (uint8_t)message->kind;
}

static void write_head(const struct leaderless_message *message, struct writer *w)
{
    if (!has_since(message->kind)) {
        write_u8(w, kind_byte(message));
        write_u64(w, message->map_version);
        return;
    }
    Q_CHECK(message->since.size > 0);
    write_u8(w, message->kind == LEADERLESS_MSG_FETCH ? KIND_FETCH : KIND_STATE);
    write_u64(w, message->map_version);
    write_u64(w, message->request);
    write_u32(w, message->sequence);
    write_u8(w, message->asks);
    write_bytes(w, message->since);
}

void leaderless_message_encode(const struct leaderless_message *message, struct writer *w)
{
    write_head(message, w);
    switch (message->kind) {
    case LEADERLESS_MSG_RANGE:
        write_u32(w, message->range.origin);
        write_u64(w, message->range.prev);
        write_u64(w, message->range.until);
        write_u32(w, (uint32_t)message->range.count);
        return;
    case LEADERLESS_MSG_REPORT:
        write_u8(w, message->asks);
        write_u8(w, message->is_done);
        write_u64(w, message->written);
        write_vector(w, &message->applied);
        return;
    case LEADERLESS_MSG_STABLE:
        write_u64(w, message->low);
        write_u64(w, message->stable);
        write_u64(w, message->due);
        return;
    case LEADERLESS_MSG_CONFIRM:
        write_u64(w, message->request);
        write_dot(w, message->dot);
        write_sized(w, message->key);
        write_bytes(w, message->record);
        return;
    case LEADERLESS_MSG_CONFIRMED:
        write_u64(w, message->request);
        write_dot(w, message->dot);
        write_dot(w, (struct dot){0});
        return;
    case LEADERLESS_MSG_ASK:
        write_u64(w, message->request);
        write_u32(w, message->number);
        write_u8(w, message->asks);
        write_sized(w, message->key);
        write_bytes(w, message->record);
        return;
    case LEADERLESS_MSG_ANSWER:
        write_u64(w, message->request);
        write_u32(w, message->number);
        write_vector(w, &message->applied);
        write_bytes(w, message->record);
        return;
    case LEADERLESS_MSG_GONE: return;
    case LEADERLESS_MSG_FETCH:
        write_u32(w, message->number);
        write_u32(w, message->other);
        write_u64(w, message->place);
        write_vector(w, &message->applied);
        return;
    case LEADERLESS_MSG_STATE:
        write_u32(w, message->number);
        write_u32(w, message->other);
        write_u8(w, message->is_done);
        write_u8(w, message->are_all_live);
        write_u64(w, message->place);
        write_u64(w, message->next);
        write_vector(w, &message->applied);
        write_u32(w, (uint32_t)message->record_count);
        return;
    case LEADERLESS_MSG_COMPARE: write_question(message, w); return;
    case LEADERLESS_MSG_COMPARED: write_comparison(message, w); return;
    case LEADERLESS_MSG_APPLIED: write_bytes(w, message->receipts); return;
    case LEADERLESS_MSG_DIGESTS:
    case LEADERLESS_MSG_VERDICTS: write_bytes(w, message->items); return;
    }
    Q_CHECK(false);
}

void leaderless_operation_encode(const struct origin_operation *operation, struct writer *w)
{
    write_sized(w, operation->payload);
}

void leaderless_receipt_encode(hlc_time time, struct writer *w)
{
    write_u64(w, time);
    write_u8(w, 0);
}

bool leaderless_receipt_next(struct reader *r, hlc_time *out_time)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    const hlc_time time = read_u64(r);
    const unsigned flags = read_u8(r);
    if ((flags & RECEIPT_HAS_DOT) != 0) {
        (void)read_dot(r);
    }
    if (r->failed || time == 0 || flags > (RECEIPT_HAS_DOT | RECEIPT_UNUSED)) {
        r->failed = true;
        return false;
    }
    *out_time = time;
    return true;
}

/* Reads the rest of the input, which must hold at least one receipt. */
static struct bytes read_receipts(struct reader *r)
{
    const struct bytes in = read_bytes(r, reader_left(r));
    struct reader each = reader_of(in);
    hlc_time time = 0;
    size_t count = 0;
    while (leaderless_receipt_next(&each, &time)) {
        count++;
    }
    r->failed = r->failed || each.failed || count == 0;
    return in;
}

/* Accepts only 0 or 1, so that each message has exactly one encoding. */
static bool read_flag(struct reader *r)
{
    const uint8_t flag = read_u8(r);
    r->failed = r->failed || flag > 1;
    return flag == 1;
}

static bool is_key(struct bytes key)
{
    return key.size > 0 && key.size <= KEY_SIZE_MAX;
}

void leaderless_digest_encode(const struct leaderless_digest *digest, struct writer *w)
{
    write_u64(w, digest->request);
    write_u32(w, digest->group);
    write_dot(w, digest->dot);
    write_sized(w, digest->key);
    write_sized(w, digest->head);
}

void leaderless_verdict_encode(struct leaderless_verdict verdict, struct writer *w)
{
    write_u64(w, verdict.request);
    write_u8(w, verdict.is_same);
}

bool leaderless_digest_next(struct reader *r, struct leaderless_digest *out_digest)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    out_digest->request = read_u64(r);
    out_digest->group = read_u32(r);
    out_digest->dot = read_dot(r);
    out_digest->key = read_sized(r);
    out_digest->head = read_sized(r);
    r->failed = r->failed || !is_key(out_digest->key);
    return !r->failed;
}

bool leaderless_verdict_next(struct reader *r, struct leaderless_verdict *out_verdict)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    out_verdict->request = read_u64(r);
    out_verdict->is_same = read_flag(r);
    return !r->failed;
}

bool leaderless_digest_matches(const struct leaderless_digest *digest,
                               const struct leaderless_record *record)
{
    if (dot_compare(digest->dot, record->version.dot) != 0) {
        return false;
    }
    if (!record->is_merged || digest->head.size == 0) {
        return !record->is_merged && digest->head.size == 0;
    }
    struct crdt theirs;
    struct crdt ours;
    return crdt_read(digest->head, &theirs) && crdt_read(record->value, &ours) &&
           vector_dominates(&theirs.seen, &ours.seen) && vector_dominates(&ours.seen, &theirs.seen);
}

/* Reads the rest of a DIGESTS or VERDICTS, which must hold at least one item. */
static struct bytes read_items(struct reader *r, enum leaderless_message_kind kind)
{
    const struct bytes in = bytes_of(r->at, reader_left(r));
    struct leaderless_digest digest;
    struct leaderless_verdict verdict;
    r->failed = r->failed || in.size == 0;
    bool has_more = true;
    while (has_more) {
        has_more = kind == LEADERLESS_MSG_DIGESTS ? leaderless_digest_next(r, &digest)
                                                  : leaderless_verdict_next(r, &verdict);
    }
    return in;
}

/* Reads the rest of the input: nothing, a whole record, or with `may_be_head` its head. */
static struct bytes read_record(struct reader *r, bool may_be_head)
{
    const struct bytes in = read_bytes(r, reader_left(r));
    struct leaderless_record record;
    if (in.size > 0 &&
        (leaderless_record_decode(in, &record) != Q_OK || (record.is_head && !may_be_head))) {
        r->failed = true;
    }
    return in;
}

/* Reads a whole record, and takes the operation's time from it. */
static struct origin_operation read_operation(struct reader *r)
{
    const struct bytes payload = read_sized(r);
    struct leaderless_record record;
    if (r->failed || leaderless_record_decode(payload, &record) != Q_OK || record.is_head) {
        r->failed = true;
        return (struct origin_operation){0, payload};
    }
    return (struct origin_operation){record.version.dot.hlc, payload};
}

/* Returns Q_ETOOBIG or Q_OK. Malformed input is reported through r->failed. */
static int read_origin_range(struct reader *r,
                             struct origin_range *out_range,
                             struct origin_operation *out_operations,
                             size_t operations_max)
{
    out_range->origin = read_u32(r);
    out_range->prev = read_u64(r);
    out_range->until = read_u64(r);
    out_range->count = read_u32(r);
    if (r->failed) {
        return Q_OK;
    }
    if (out_range->count > operations_max) {
        return Q_ETOOBIG;
    }
    for (size_t i = 0; i < out_range->count; i++) {
        out_operations[i] = read_operation(r);
        if (r->failed ||
            leaderless_record_dot(out_operations[i].payload).origin != out_range->origin) {
            r->failed = true;
            return Q_OK;
        }
    }
    r->failed = !origin_range_is_valid(out_range, out_operations);
    return Q_OK;
}

/* Reports errors like read_origin_range. */
static int read_records(struct reader *r,
                        size_t *out_count,
                        struct origin_operation *out_records,
                        size_t records_max)
{
    const size_t count = read_u32(r);
    if (!r->failed && count > records_max) {
        return Q_ETOOBIG;
    }
    for (size_t i = 0; i < count && !r->failed; i++) {
        out_records[i] = read_operation(r);
    }
    *out_count = count;
    return Q_OK;
}

static void read_question(struct reader *r, struct leaderless_message *message)
{
    message->number = read_u32(r);
    message->asks = read_flag(r);
    message->place = read_u64(r);
    message->next = read_u64(r);
    message->low = read_u64(r);
    message->hash = read_u64(r);
}

static void read_key_and_record(struct reader *r, struct leaderless_message *message)
{
    message->key = read_sized(r);
    message->record = read_record(r, false);
    r->failed = r->failed || !is_key(message->key);
}

/* Reads all fields except those of a RANGE and the records of STATE and COMPARED. */
static void read_fields(struct reader *r, struct leaderless_message *message)
{
    switch (message->kind) {
    case LEADERLESS_MSG_RANGE: return;
    case LEADERLESS_MSG_REPORT:
        message->asks = read_flag(r);
        message->is_done = read_flag(r);
        message->written = read_u64(r);
        read_vector(r, &message->applied);
        return;
    case LEADERLESS_MSG_STABLE:
        message->low = read_u64(r);
        message->stable = read_u64(r);
        message->due = read_u64(r);
        return;
    case LEADERLESS_MSG_CONFIRM:
        message->request = read_u64(r);
        message->dot = read_dot(r);
        read_key_and_record(r, message);
        return;
    case LEADERLESS_MSG_CONFIRMED:
        message->request = read_u64(r);
        message->dot = read_dot(r);
        (void)read_dot(r);
        r->failed = r->failed || (reader_left(r) > 0 && read_u8(r) != 1);
        return;
    case LEADERLESS_MSG_ASK:
        message->request = read_u64(r);
        message->number = read_u32(r);
        message->asks = read_flag(r);
        read_key_and_record(r, message);
        return;
    case LEADERLESS_MSG_ANSWER:
        message->request = read_u64(r);
        message->number = read_u32(r);
        read_vector(r, &message->applied);
        message->record = read_record(r, true);
        return;
    case LEADERLESS_MSG_GONE: return;
    case LEADERLESS_MSG_FETCH:
        message->number = read_u32(r);
        message->other = read_u32(r);
        message->place = read_u64(r);
        read_vector(r, &message->applied);
        return;
    case LEADERLESS_MSG_STATE:
        message->number = read_u32(r);
        message->other = read_u32(r);
        message->is_done = read_flag(r);
        message->are_all_live = read_flag(r);
        message->place = read_u64(r);
        message->next = read_u64(r);
        read_vector(r, &message->applied);
        return;
    case LEADERLESS_MSG_COMPARE: read_question(r, message); return;
    case LEADERLESS_MSG_COMPARED:
        message->number = read_u32(r);
        message->is_done = read_flag(r);
        message->next = read_u64(r);
        read_vector(r, &message->applied);
        return;
    case LEADERLESS_MSG_APPLIED: message->receipts = read_receipts(r); return;
    case LEADERLESS_MSG_DIGESTS:
    case LEADERLESS_MSG_VERDICTS: message->items = read_items(r, message->kind); return;
    }
    Q_CHECK(false);
}

static void read_since(struct reader *r, struct leaderless_message *message)
{
    message->request = read_u64(r);
    message->sequence = read_u32(r);
    message->asks = read_flag(r);
    const uint8_t *start = r->at;
    struct vector since = {0};
    read_vector(r, &since);
    message->since = bytes_of(start, (size_t)(r->at - start));
}

/* False if the kind is unknown. */
static bool read_head(struct reader *r, struct leaderless_message *message)
{
    const unsigned kind = read_u8(r);
    message->map_version = read_u64(r);
    if (kind == KIND_FETCH || kind == KIND_STATE) {
        message->kind = kind == KIND_FETCH ? LEADERLESS_MSG_FETCH : LEADERLESS_MSG_STATE;
        read_since(r, message);
        return true;
    }
    if (kind >= KIND_ANSWER_CUT && kind <= KIND_ANSWER_SHARED) {
        message->kind = kind == KIND_ASK_SHARED ? LEADERLESS_MSG_ASK : LEADERLESS_MSG_ANSWER;
        message->is_cut = kind == KIND_ANSWER_CUT;
        message->is_shared = !message->is_cut;
        return true;
    }
    const bool has_items = kind == LEADERLESS_MSG_DIGESTS || kind == LEADERLESS_MSG_VERDICTS;
    if (!has_items && (kind < LEADERLESS_MSG_RANGE || kind > KIND_RANGE_ASKS || has_since(kind))) {
        return false;
    }
    message->asks = kind == KIND_RANGE_ASKS;
    message->kind = message->asks ? LEADERLESS_MSG_RANGE : (enum leaderless_message_kind)kind;
    return true;
}

bool leaderless_message_peek_state(struct bytes start, struct leaderless_message *out_message)
{
    struct reader r = reader_of(start);
    struct leaderless_message message = {0};
    if (!read_head(&r, &message) || message.kind != LEADERLESS_MSG_STATE) {
        return false;
    }
    read_fields(&r, &message);
    if (!r.failed) {
        *out_message = message;
    }
    return !r.failed;
}

int leaderless_message_decode(struct bytes in,
                              struct leaderless_message *out_message,
                              struct origin_operation *out_operations,
                              size_t operations_max)
{
    struct reader r = reader_of(in);
    struct leaderless_message message = {0};
    if (!read_head(&r, &message)) {
        return Q_EPROTO;
    }
    if (message.kind == LEADERLESS_MSG_RANGE) {
        const int err = read_origin_range(&r, &message.range, out_operations, operations_max);
        if (err != Q_OK) {
            return err;
        }
    }
    read_fields(&r, &message);
    if (message.kind == LEADERLESS_MSG_STATE || message.kind == LEADERLESS_MSG_COMPARED) {
        const int err = read_records(&r, &message.record_count, out_operations, operations_max);
        if (err != Q_OK) {
            return err;
        }
    }
    if (!reader_is_done(&r)) {
        return Q_EPROTO;
    }
    *out_message = message;
    return Q_OK;
}

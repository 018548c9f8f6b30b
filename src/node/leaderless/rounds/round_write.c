/* A write: stamped, logged here, and confirmed by as many replicas as its level wants. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "db/reply.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_parts.h"
#include "node/links/cluster_clock.h"
#include "node/links/resend.h"
#include "node/raft/gathering.h"
#include "node/router/requests.h"

/* How long a write tries to do without a joining replica. */
#define JOINER_SPARED_MS 300

/* The record of the write, its token settled: what is stable needs no name. NULL: the key is of
 * another type, and the round over. */
static struct payload *make_record(struct round *round, struct copy *copy, hlc_time time)
{
    const struct copies *copies = round->copies;
    struct leaderless_record record = {
        .version = {.dot = {time, copies->ctx->self},
                    .is_tombstone = round->is_deletion,
                    .expires = round->expires},
        .has_deps = true,
        .deps = round->token,
        .key = round->key,
        .value = round->value,
    };
    token_settle(&record.deps, copies->stable.time);
    record.has_deps = token_is_kept(&record.deps, copies->stable.time);
    if (merging_is_due(copy, round) && !merging_write(round, copy, &record)) {
        return NULL;
    }
    const size_t most = LEADERLESS_RECORD_HEAD_MAX + record.key.size + record.value.size;
    struct buf *scratch = &round->copies->ctx->scratch;
    buf_clear(scratch);
    struct writer w = writer_of(buf_reserve(scratch, most), most);
    leaderless_record_encode(&record, &w);
    Q_CHECK(!w.failed);
    struct payload *payload = payload_new(writer_size(&w));
    memcpy(payload->data, w.start, payload->size);
    return payload;
}

/* When a SET's key is to expire; 0 = never. */
static hlc_time expiry_of(struct copies *copies, const struct request *request)
{
    if ((request->flags & REQUEST_EXPIRES) == 0) {
        return 0;
    }
    const uint64_t now_ms = copies_wall_ms(copies);
    const int64_t from_ms =
        (int64_t)((request->flags & REQUEST_ABSOLUTE) != 0 ? copies->copy_time.lead_ms : now_ms);
    int64_t at_ms = 0;
    if (__builtin_add_overflow(from_ms, request->a, &at_ms)) {
        return hlc_from_ms(HLC_MS_MAX);
    }
    return hlc_from_ms(at_ms > 0 ? (uint64_t)at_ms : 1);
}

enum written { WRITTEN, NOT_YET, REFUSED };

/* Its sender may have repeated it elsewhere and gone on: it would overwrite later writes. */
static bool is_too_late(const struct round *round)
{
    const struct request *request = &round->request->request;
    return request->op == OP_SET && request->b > 0 &&
           cluster_clock_now(round->copies->links) > (uint64_t)request->b;
}

/* Logs it under its stamp, above all that the client has seen and the key has had. NOT_YET: there
 * is no stamp to be had now. */
static enum written write_once(struct round *round, struct copy *copy)
{
    struct copies *copies = round->copies;
    const hlc_time times[] = {token_newest(&round->token), round->after, copy->since};
    hlc_time after = 0;
    for (size_t i = 0; i < 3; i++) {
        after = times[i] > after ? times[i] : after;
    }
    hlc_time time = 0;
    if (copy->sealed != 0) {
        Q_MARK(SUCCESSOR_WRITE_WAITS);
        return NOT_YET;
    }
    if (!copies_stamp(copies, after, &time)) {
        Q_MARK(LEADERLESS_NO_STAMP);
        return NOT_YET;
    }
    /* After the stamp is taken: the process may stall at any moment. */
    if (is_too_late(round)) {
        round_refuse(round, "TRYAGAIN", "the write reached its replica too late; nothing was done");
        return REFUSED;
    }
    /* Not earlier: a node that has no stamp to give may not know the time yet. */
    const struct request *request = &round->request->request;
    if (round->op->takes_expiry) {
        round->expires = expiry_of(copies, request);
    }
    struct payload *payload = make_record(round, copy, time);
    if (payload == NULL) {
        return REFUSED;
    }
    const struct origin_operation operation = {time, payload_bytes(payload)};
    const struct copy_return answer_to = {copies->ctx->self, round->number, 0};
    round->record = payload_ref(payload);
    copy_make_stream_room(copy, copies->ctx->self, 1);
    leaderless_write(&copy->core, &operation);
    copies_saw(copies, time);
    copy_log(copy, COPY_WRITE, payload, &answer_to);
    write_round_stamped(&round->write, (struct dot){time, copies->ctx->self});
    if (round->level >= LEADERLESS_QUORUM && node_has_version(copies->ctx, CLUSTER_VERSION_2)) {
        copy->awaited = time;
        round_await_receipts(round);
    }
    return WRITTEN;
}

/* Checks what can be known before anything is written. False when it is over, or has to wait. */
static bool begin(struct round *round, struct copy *copy, const struct holders *holders, bool *over)
{
    const int err = write_round_begin(&round->write, round->level, holders,
                                      round->token.map_version, round->request->deadline_ms);
    if (err == Q_EUNAVAILABLE) {
        *over = round_refuse_short(round, holders);
        return false;
    }
    if (err != Q_OK) {
        return false;
    }
    merging_begin(round);
    gathering_note_write(round->copies->groups);
    /* A sealed copy writes nothing, so it asks nothing either. */
    const enum past_outcome past =
        copy->sealed == 0 ? round_learn_past(round, copy, holders) : PAST_DONE;
    if (past == PAST_UNAVAILABLE) {
        round_refuse(round, "NOREPLICAS",
                     "too few replicas have answered in time; nothing was done");
        *over = true;
    }
    if (past != PAST_DONE) {
        return false;
    }
    const enum written written = write_once(round, copy);
    *over = written == REFUSED;
    if (written == WRITTEN) {
        round->is_begun = true;
    }
    return written == WRITTEN;
}

/* A joining replica gets no stream, so its question carries the record, last sent at `sent_ms`. */
static void ask_to_confirm(struct round *round, const struct holder *holder, uint64_t sent_ms)
{
    if (!holder->is_now) {
        if (!resend_admit(round->copies->links, holder->node, sent_ms, round->record->size)) {
            return;
        }
        /* Retries to a dead replica must not prolong the wait of a live one. */
        if (holder->is_live || sent_ms == 0) {
            round->record_sent_ms = round->copies->ctx->now_ms;
        }
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRM,
        .map_version = round->copies->ctx->view.map->version,
        .request = round->number,
        .dot = round->write.dot,
        .key = round->key,
        .record = holder->is_now ? bytes_of(NULL, 0) : payload_bytes(round->record),
    };
    (void)copy_send(round->copies, holder->node, round->request->group, &message, 0);
}

/* A joining replica gets the write with its state transfer. Its link need not carry the record a
 * second time while the other replicas make the quorum. */
static bool spares_joiner(const struct round *round, const struct holders *holders, size_t place)
{
    const struct holder *holder = &holders->members[place];
    if (holder->is_now || !holder->is_next || !node_peer_is_spare(round->copies, holder->node)) {
        return false;
    }
    uint32_t others = 0;
    for (size_t i = 0; i < holders->count; i++) {
        others |= (uint32_t)(holders->members[i].is_now && holders->members[i].is_live) << i;
    }
    return holders_suffice(holders, round->level, others) &&
           copies_time_ms(round->copies) < hlc_to_ms(round->write.dot.hlc) + JOINER_SPARED_MS;
}

/* The first time, replicas in force send receipts unasked, if the stream asks for them. Later the
 * stream or a receipt may have been lost, so every replica that is missing is asked. */
static void call_on_peers(struct round *round, struct copy *copy, const struct holders *holders)
{
    const bool expects_receipts = !round->is_streamed && round->time_link.table != NULL;
    const uint64_t sent_ms = round->record_sent_ms;
    for (size_t i = 0; i < holders->count; i++) {
        const struct holder *holder = &holders->members[i];
        if (!(expects_receipts && holder->is_now) && holder->node != round->copies->ctx->self &&
            !write_round_has(&round->write, holder->node) && !spares_joiner(round, holders, i)) {
            ask_to_confirm(round, holder, sent_ms);
        }
    }
    copy_hurry(copy, expects_receipts ? round->level : LEADERLESS_ALL);
    round->is_streamed = true;
}

void round_end_write(struct round *round)
{
    struct buf reply = {0};
    const struct request *request = &round->request->request;
    if (round->op->changes != CELLS_NOTHING) {
        reply_integer(&reply, round->answer);
    } else if (request->op == OP_DEL || (request->flags & REQUEST_SAY_REPLACED) != 0) {
        reply_integer(&reply, round->has_replaced);
    } else {
        reply_status(&reply, "OK");
    }
    token_need(&round->token, round->request->group, round->write.dot);
    if (round->is_addition) {
        token_need_merged(&round->token, round->write.dot.hlc);
    }
    round->request->version = round->write.dot;
    hints_offer(round);
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
}

bool round_go_on_writing(struct round *round)
{
    struct copies *copies = round->copies;
    struct copy *copy = round_copy(round);
    const struct holders holders = copy_holders(copies, round->request->group);
    bool is_over = false;
    if (copy != NULL && !round->is_begun && !copy_may_serve(copy)) {
        round_move_on(round);
        return true;
    }
    if (copy == NULL || (!round->is_begun && !begin(round, copy, &holders, &is_over))) {
        return is_over;
    }
    switch (write_round_judge(&round->write, &holders, copies->ctx->now_ms)) {
    case WRITE_DONE:
        if (round->level == LEADERLESS_QUORUM) {
            copies_note_quorum(copies, &holders, &round->write);
            gathering_note_answer(copies->groups);
        }
        round_end_write(round);
        return true;
    case WRITE_UNKNOWN:
        Q_MARK(LEADERLESS_WRITE_UNKNOWN);
        request_fail(copies->router, round->request, "OUTCOMEUNKNOWN",
                     "- fewer replicas than asked for have confirmed the write in time; it may or "
                     "may not take effect");
        return true;
    case WRITE_WAITS:
        /* Nobody else can have it before it is durable here. */
        if (write_round_has(&round->write, copies->ctx->self) &&
            write_round_is_due(&round->write, copies->ctx->now_ms)) {
            call_on_peers(round, copy, &holders);
        }
        return false;
    case WRITE_NEEDS_MAP: return false;
    }
    return false;
}

/* Coordinates a leaderless write: gives it a timestamp, logs it locally, and waits for as many
 * replicas to confirm it as its consistency level requires. */
#include "base/err.h"
#include "base/mark.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/resend.h"
#include "node/raft/log/group_commit.h"
#include "node/router/request/requests.h"

/* How long a write waits for a quorum of current replicas before it also asks a joining replica. */
#define JOINER_SPARED_MS 300

/* Builds the write's record, without the dependencies that all replicas already have. Returns NULL
 * if the key has another type; the round has then ended. */
static struct payload *make_record(struct round *round,
                                   struct leaderless_replica *replica,
                                   hlc_time time)
{
    const struct leaderless_shards *shards = round->shards;
    uint8_t deps[DEPS_SIZE_MAX];
    struct leaderless_record record = {
        .version = {.dot = {time, shards->ctx->self},
                    .stamp = round->copy.stamp,
                    .had_value = round->has_replaced,
                    .is_tombstone = round->is_deletion,
                    .expires = round->expires},
        .deps = leaderless_deps_of(shards, &round->token, deps),
        .key = round->key,
        .value = round->value,
    };
    /* A superseded attempt of a retried write must not become a CRDT delta, which would remove what
     * was added to the key since. */
    if (!round->is_superseded && crdt_store_is_due(replica, round) &&
        !crdt_store_write(round, replica, &record)) {
        return NULL;
    }
    return payload_copy_of(leaderless_scratch_record(shards->ctx, &record));
}

/* Returns when a SET's key expires; 0 = never. */
static hlc_time expiry_of(struct leaderless_shards *shards, const struct request *request)
{
    if ((request->flags & REQUEST_EXPIRES) == 0) {
        return 0;
    }
    const uint64_t now_ms = leaderless_clock_expiry_ms(shards);
    const int64_t from_ms =
        (int64_t)((request->flags & REQUEST_ABSOLUTE) != 0 ? shards->clock.lead_ms : now_ms);
    int64_t at_ms = 0;
    if (__builtin_add_overflow(from_ms, request->a, &at_ms)) {
        return hlc_from_ms(HLC_MS_MAX);
    }
    return hlc_from_ms(at_ms > 0 ? (uint64_t)at_ms : 1);
}

/* The level whose confirmations the write asks for. */
static enum leaderless_level awaited_level(const struct round *round)
{
    return round->copy.spreads ? LEADERLESS_ALL : round->level;
}

enum written { WRITTEN, NOT_YET, REFUSED };

/* Logs the write with a timestamp above everything that the client has seen and the key has had.
 * Returns NOT_YET if no timestamp is available now, or if a reshard has paused writes. */
static enum written write_once(struct round *round, struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = round->shards;
    const hlc_time times[] = {token_newest(&round->token), round->after, replica->since,
                              round_copy_time(round, replica)};
    hlc_time after = 0;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        after = times[i] > after ? times[i] : after;
    }
    hlc_time time = 0;
    if (replica->life.sealed != 0) {
        Q_MARK(SUCCESSOR_WRITE_WAITS);
        return NOT_YET;
    }
    if (!leaderless_clock_stamp(shards, after, &time)) {
        Q_MARK(LEADERLESS_NO_STAMP);
        return NOT_YET;
    }
    if (round->copy.kind != COPY_NONE && !round_admit_copy(round, replica, time)) {
        return REFUSED;
    }
    /* Computed only here, because a node that cannot issue a timestamp may not know the time
     * yet. */
    const struct request *request = &round->request->request;
    if (round->op->takes_expiry) {
        round->expires = expiry_of(shards, request);
    }
    struct payload *payload = make_record(round, replica, time);
    if (payload == NULL) {
        return REFUSED;
    }
    const struct leaderless_return answer_to = {shards->ctx->self, round->number, 0};
    round->record = payload_ref(payload);
    leaderless_log_own_write(replica, payload, time, &answer_to);
    write_round_stamped(&round->write, (struct dot){time, shards->ctx->self});
    /* A receipt confirms only the delta. */
    if (awaited_level(round) >= LEADERLESS_QUORUM && !round->writes_back) {
        replica->awaited = time;
        round_await_receipts(round);
    }
    return WRITTEN;
}

static void depend_on_write(struct round *round)
{
    token_need(&round->token, round->request->group, round->write.dot);
    if (round->is_addition) {
        token_need_merged(&round->token, round->write.dot.hlc);
    }
}

/* Runs the checks and the query phase, then logs the write. Returns false if the round has to wait
 * or has ended; *over tells which. */
static bool begin_write(struct round *round,
                        struct leaderless_replica *replica,
                        const struct holders *holders,
                        bool *over)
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
    crdt_store_begin(round);
    group_commit_note_write(round->shards->groups);
    /* A replica that is sealed for a reshard writes nothing, so it skips the query phase. */
    const enum query_phase_outcome past =
        replica->life.sealed == 0 ? round_run_query(round, replica) : QUERY_PHASE_DONE;
    if (past == QUERY_PHASE_UNAVAILABLE) {
        round_refuse(round, ERROR_NOREPLICAS,
                     "too few replicas have answered in time; nothing was done");
        *over = true;
    }
    if (past != QUERY_PHASE_DONE || !round_has_turn(round, over)) {
        return false;
    }
    const enum written written = write_once(round, replica);
    *over = written == REFUSED;
    if (written == WRITTEN) {
        round->is_begun = true;
        round->request->maybe_executed = true; /* The request can no longer be refused. */
        /* Only copies and CRDT deltas add to the token. The client has the other entries. */
        if (round->copy.kind == COPY_NONE &&
            !leaderless_record_merges(payload_bytes(round->record))) {
            round->token.exact_count = 0;
            round->token.others_count = 0;
        }
        depend_on_write(round);
        round_pass_turn(round);
    }
    return written == WRITTEN;
}

/* Returns the record that brings the write to a replica ahead of its stream, or NULL. A CRDT delta
 * that is merged out of order would make the value claim the origin's earlier writes. So a joining
 * replica, which a quorum may need, gets the whole value instead, and any other gets nothing,
 * unless the write builds on another that the replica may lack. */
static const struct payload *record_for(struct round *round, const struct holder *holder)
{
    if (!leaderless_record_merges(payload_bytes(round->record))) {
        return !holder->is_now || (round->copy.spreads && holder->is_live) ? round->record : NULL;
    }
    if (!round->writes_back && (holder->is_now || !holder->is_next)) {
        return NULL;
    }
    if (round->whole == NULL) {
        struct machine *machine = &round_replica(round)->machine;
        struct stored_version stored;
        const int err = stored_read(machine, round->key, &stored);
        if (err != Q_OK) {
            node_check_read(round->shards->ctx, err);
            return NULL;
        }
        /* The write has been applied here. If its key was purged since, all replicas have it. */
        if (version_exists(&stored.record.version)) {
            round->whole = round_encode_record(&stored.record);
        }
        stored_release(machine, &stored);
    }
    return round->whole;
}

/* Sends a CONFIRM request. A joining replica gets no stream of writes, so its request carries a
 * record, which was last sent at `sent_ms`. So does that of a write that spreads, which cannot wait
 * for a stream that is behind. */
static void ask_to_confirm(struct round *round, const struct holder *holder, uint64_t sent_ms)
{
    const struct payload *record = record_for(round, holder);
    if (record != NULL) {
        if (!resend_admit(round->shards->links, holder->node, sent_ms, record->size)) {
            return;
        }
        /* Retries to a dead replica must not prolong the wait of a live one. */
        if (holder->is_live || sent_ms == 0) {
            round->record_sent_ms = round->shards->ctx->now_ms;
        }
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRM,
        .map_version = round->shards->ctx->view.map->version,
        .request = round->number,
        .dot = round->write.dot,
        .key = round->key,
        .record = record != NULL ? payload_bytes(record) : bytes_of(NULL, 0),
    };
    (void)leaderless_send(round->shards, holder->node, round->request->group, &message, 0);
}

/* Whether to skip a joining replica for now. It gets the write with its state transfer, so its link
 * need not carry the record a second time while the other replicas can form the quorum. */
static bool spares_joiner(const struct round *round, const struct holders *holders, size_t place)
{
    const struct holder *holder = &holders->members[place];
    if (holder->is_now || !holder->is_next || !node_peer_is_spare(round->shards, holder->node)) {
        return false;
    }
    uint32_t others = 0;
    for (size_t i = 0; i < holders->count; i++) {
        others |= (uint32_t)(holders->members[i].is_now && holders->members[i].is_live) << i;
    }
    return holders_suffice(holders, awaited_level(round), others) &&
           leaderless_clock_peek_ms(round->shards) <
               hlc_to_ms(round->write.dot.hlc) + JOINER_SPARED_MS;
}

/* Asks the peers to confirm the write. The first time, current replicas need no request if the
 * stream already asks them for receipts. Later the stream or a receipt may have been lost, so every
 * replica that has not confirmed is asked. */
static void call_on_peers(struct round *round,
                          struct leaderless_replica *replica,
                          const struct holders *holders)
{
    const bool expects_receipts = !round->is_streamed && round->time_link.table != NULL;
    const uint64_t sent_ms = round->record_sent_ms;
    for (size_t i = 0; i < holders->count; i++) {
        const struct holder *holder = &holders->members[i];
        if (!(expects_receipts && holder->is_now) && holder->node != round->shards->ctx->self &&
            !write_round_has(&round->write, holder->node) && !spares_joiner(round, holders, i)) {
            ask_to_confirm(round, holder, sent_ms);
        }
    }
    leaderless_replica_send_now(replica, expects_receipts ? awaited_level(round) : LEADERLESS_ALL);
    round->is_streamed = true;
}

void round_take_confirmation(struct round *round, struct write_confirm confirm)
{
    /* A whole value is confirmed under the dot of its newest write, which may be a later one. */
    if (round->whole != NULL &&
        dot_compare(confirm.dot, leaderless_record_dot(payload_bytes(round->whole))) == 0) {
        confirm.dot = round->write.dot;
    }
    write_round_confirmed(&round->write, &confirm);
}

void round_end_write(struct round *round)
{
    struct buf reply = {0};
    const struct request *request = &round->request->request;
    if (round->op->changes != CRDT_NOTHING) {
        reply_integer(&reply, round->answer);
    } else if (request->op == OP_DEL || (request->flags & REQUEST_SAY_REPLACED) != 0) {
        reply_integer(&reply, round->has_replaced);
    } else {
        reply_status(&reply, "OK");
    }
    depend_on_write(round);
    round->request->version = round->copy.kind != COPY_NONE ? round->copy.stamp : round->write.dot;
    if (round->record != NULL) {
        hints_offer(round);
    }
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
}

bool round_advance_write(struct round *round)
{
    struct leaderless_shards *shards = round->shards;
    struct leaderless_replica *replica = round_replica(round);
    const struct holders holders = leaderless_holders(shards, round->request->group);
    bool is_over = false;
    if (replica != NULL && !round->is_begun && !leaderless_replica_may_serve(replica)) {
        round_reroute(round);
        return true;
    }
    if (replica == NULL || (!round->is_begun && !begin_write(round, replica, &holders, &is_over))) {
        return is_over;
    }
    const enum write_outcome outcome =
        write_round_decide(&round->write, &holders, shards->ctx->now_ms);
    switch (outcome == WRITE_DONE && round_is_spreading(round, &holders) ? WRITE_WAITS : outcome) {
    case WRITE_DONE:
        if (round->level == LEADERLESS_QUORUM) {
            leaderless_note_quorum(shards, &holders, &round->write);
            group_commit_note_answer(shards->groups);
        }
        round_end_write(round);
        return true;
    case WRITE_UNKNOWN:
        Q_MARK(LEADERLESS_WRITE_UNKNOWN);
        round->request->version = round->write.dot;
        request_fail(shards->router, round->request, ERROR_OUTCOMEUNKNOWN,
                     ROUND_UNCONFIRMED_TEXT "; it may or may not take effect");
        return true;
    case WRITE_WAITS:
        /* No peer can have the write before it is durable here. */
        if (write_round_has(&round->write, shards->ctx->self) &&
            write_round_is_due(&round->write, shards->ctx->now_ms)) {
            call_on_peers(round, replica, &holders);
        }
        return false;
    case WRITE_NEEDS_MAP: return false;
    }
    return false;
}

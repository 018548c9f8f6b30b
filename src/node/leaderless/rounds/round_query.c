/* The query phase of a leaderless write: reads the versions that the write must supersede from
 * other replicas before it is logged (core/leaderless/rounds/query_phase.h). `round->past` is the
 * phase's state, and `round->token` holds the client's causal dependencies.
 *
 * An overwrite at `quorum` or `all` needs only a time to exceed, and a replica's newest version of
 * any key will do. So the overwrites of a shard share a question for as long as it has not been
 * sent. Each thus gets an answer that was given after it began. An overwrite must also remove the
 * parts of a CRDT, so a replica answers for all keys only while every replica has its deltas. */
#include "base/check.h"
#include "base/err.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/resend.h"

/* For a larger value, only its version is requested at first, because replicas usually agree. */
#define SMALL_VALUE_SIZE 4096

/* Finds the token's writes up to `limit` that neither the replica nor any answer has. Writes below
 * the stable time do not count: they are here, or were lost with the replica that accepted them.
 * Nor do this node's own writes, which are in its log. */
static bool find_gap(const struct round *round,
                     const struct leaderless_replica *replica,
                     hlc_time limit,
                     struct cover_gap *out_gap)
{
    const struct leaderless_shards *shards = round->shards;
    const struct holders holders = leaderless_holders(shards, replica->group);
    out_gap->had = replica->core.applied;
    if (round->past_stage != QUERY_NOT_STARTED) {
        (void)vector_merge(&out_gap->had, &round->past.seen);
    }
    vector_raise_floor(&out_gap->had, shards->stable.time);
    (void)vector_raise(&out_gap->had, (struct dot){UINT64_MAX, shards->ctx->self});
    token_find_missing(&round->token, replica->group, &holders, &out_gap->had, limit,
                       &out_gap->wanted);
    return out_gap->wanted.count > 0;
}

bool round_find_gap(const struct round *round,
                    const struct leaderless_replica *replica,
                    struct cover_gap *out_gap)
{
    const hlc_time limit = token_merged_time(&round->token);
    return limit > round->shards->stable.time && find_gap(round, replica, limit, out_gap);
}

/* Whether the write needs no knowledge of the old value: a last-writer-wins SET has a fixed reply,
 * and replaces any string. */
static bool is_overwrite(const struct round *round)
{
    const struct request *request = &round->request->request;
    return round->op->overwrites && (request->flags & REQUEST_SAY_REPLACED) == 0 &&
           !round->is_addition;
}

bool round_is_covered(const struct round *round, const struct leaderless_replica *replica)
{
    struct cover_gap gap;
    return is_overwrite(round) ? !round_find_gap(round, replica, &gap)
                               : !find_gap(round, replica, UINT64_MAX, &gap);
}

static bool must_ask(const struct round *round, const struct leaderless_replica *replica)
{
    return round->level >= LEADERLESS_QUORUM ||
           (round->level == LEADERLESS_CAUSAL && !round_is_covered(round, replica));
}

static void begin_query(struct round *round, struct leaderless_replica *replica)
{
    const struct node_context *ctx = round->shards->ctx;
    const uint64_t deadline_ms = round->request->deadline_ms;
    const uint64_t half_ms = deadline_ms > ctx->now_ms ? (deadline_ms - ctx->now_ms) / 2 : 0;
    const uint64_t silence_ms = ctx->options.election_max_ms;
    query_phase_begin(&round->past, round->level,
                      ctx->now_ms + (half_ms < silence_ms ? half_ms : silence_ms), deadline_ms);
    /* A retried write brings its stamp, which is compared with its own key's versions. */
    round->may_share = round->level >= LEADERLESS_QUORUM && round->copy.kind == COPY_NONE &&
                       is_overwrite(round) && node_has_version(ctx, CLUSTER_VERSION_8) &&
                       leaderless_answers_for_all_keys(replica);
    /* The clock is above the versions that wait in the log, but after a restart not above all that
     * read repair has stored. */
    const struct crdt_stored stored = round->may_share
                                          ? (struct crdt_stored){.time = replica->newest}
                                          : crdt_stored_of(replica, round->key);
    const struct query_answer own = {ctx->self, ctx->view.map->version,
                                     leaderless_replica_vector(replica), stored.time};
    query_phase_answered(&round->past, &own);
    if (replica->life.is_cut) {
        replica_set_add(&round->cut, ctx->self);
    }
    round->past.wants_values =
        stored.size <= SMALL_VALUE_SIZE && (!is_overwrite(round) || stored.is_merged);
    round->past_size = stored.size;
    round->past_stage = QUERY_ASKING;
}

/* Adds the round to the shard's unsent question to the same replicas. If there is none, returns
 * false, and the round's own question becomes that. */
static bool share_question(struct round *round, struct shared_question *question, uint32_t places)
{
    const uint64_t frame_count = round->shards->frame_count;
    const bool is_unsent = question->frame_count == frame_count;
    struct round *last = is_unsent && question->places == places
                             ? round_find(round->shards, question->last_round)
                             : NULL;
    *question = (struct shared_question){round->number, frame_count, places};
    if (last != NULL) {
        last->next_sharer = round->number;
    }
    return last != NULL;
}

/* Bit i of `places` stands for holders->members[i]. */
static void query_replicas(struct round *round, const struct holders *holders, uint32_t places)
{
    const uint64_t asked_ms = round->values_asked_ms;
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ASK,
        .map_version = round->shards->ctx->view.map->version,
        .request = round->number,
        .number = 1,
        .asks = round->past.wants_values,
        .is_shared = round->may_share,
        .key = round->key,
    };
    for (size_t i = 0; i < holders->count; i++) {
        const struct holder *holder = &holders->members[i];
        if ((places >> i & 1) != 0 && !query_phase_has(&round->past, holder->node) &&
            resend_admit(round->shards->links, holder->node, asked_ms, round->past_size)) {
            round->values_asked_ms = message.asks ? round->shards->ctx->now_ms : 0;
            (void)leaderless_send(round->shards, holder->node, round->request->group, &message, 0);
        }
    }
}

enum query_phase_outcome round_run_query(struct round *round, struct leaderless_replica *replica)
{
    const uint64_t now_ms = round->shards->ctx->now_ms;
    /* The round that issued this retried write's timestamp has already asked a quorum. */
    const bool is_ordered = round->copy.kind == COPY_ORDERED && round->level >= LEADERLESS_QUORUM;
    if (round->past_stage == QUERY_DONE || is_ordered) {
        return QUERY_PHASE_DONE;
    }
    const bool is_first = round->past_stage == QUERY_NOT_STARTED;
    if (is_first) {
        if (!must_ask(round, replica)) {
            return QUERY_PHASE_DONE;
        }
        begin_query(round, replica);
    }
    const struct holders holders = round_asked_holders(round);
    const bool covers = round_is_covered(round, replica);
    const enum query_phase_outcome outcome =
        query_phase_decide(&round->past, &holders, covers, now_ms);
    if (outcome == QUERY_PHASE_DONE) {
        round->past_stage = QUERY_DONE;
        round->after = round->past.newest > round->after ? round->past.newest : round->after;
    } else if (outcome == QUERY_PHASE_WAITS && query_phase_is_due(&round->past, now_ms)) {
        /* Spare (usually slower) replicas are asked only when the others are late, or may lack
         * writes that the client has seen. */
        const uint32_t fastest = leaderless_fastest(round->shards, &holders);
        const bool suffice = is_first && covers && holders_suffice(&holders, round->level, fastest);
        const uint32_t places = suffice ? fastest : holders_live(&holders);
        round->may_share = round->may_share && is_first;
        if (!round->may_share || !share_question(round, &replica->question, places)) {
            query_replicas(round, &holders, places);
        }
    }
    return outcome;
}

void round_take_query_answer(struct round *round,
                             node_id from,
                             const struct leaderless_message *answer)
{
    struct leaderless_replica *replica = round_replica(round);
    if (replica == NULL || round->past_stage != QUERY_ASKING ||
        query_phase_has(&round->past, from)) {
        return;
    }
    struct leaderless_record record = {0};
    if (answer->record.size > 0) {
        record = leaderless_record_of(answer->record);
        record.key = round->key;
    }
    /* Ignore a version from a clock that is far ahead: no timestamp can exceed it yet. Other
     * replicas' answers may suffice. */
    if (hlc_is_ahead(record.version.dot.hlc, leaderless_clock_now_ms(round->shards),
                     ORIGIN_CLOCK_DRIFT_MS)) {
        return;
    }
    const bool is_needed = record.is_merged || !is_overwrite(round);
    if (is_needed && version_exists(&record.version) && crdt_has_unseen_write(replica, &record)) {
        if (record.is_head) {
            query_phase_want_values(&round->past);
            return;
        }
        /* The write follows this repair in the log, so there is no need to wait for the disk. */
        if (!leaderless_log_repair(replica, answer->record, NULL)) {
            return;
        }
    }
    const struct query_answer past = {from, answer->map_version, &answer->applied,
                                      record.version.dot.hlc};
    query_phase_answered(&round->past, &past);
}

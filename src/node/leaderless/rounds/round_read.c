/* Coordinates a full leaderless read: asks replicas for the key, the local one first, until their
 * answers satisfy the consistency level. It follows a digest read that has given up
 * (round_digest.c). Both end here. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/resend.h"

/* The record of the chosen version; one without a version if the key is missing. */
static struct leaderless_record chosen_record(const struct round *round)
{
    const struct read_round *read = round->read;
    struct leaderless_record record = {.version = read->chosen};
    for (size_t i = 0; i < read->place_count && version_exists(&read->chosen); i++) {
        const struct payload *answer = round->answers[i];
        const node_id node = read->places[i].node;
        if (answer == NULL || (read->source != NODE_NONE && read->source != node) ||
            dot_compare(leaderless_record_dot(payload_bytes(answer)), read->chosen.dot) != 0) {
            continue;
        }
        record = leaderless_record_of(payload_bytes(answer));
        break;
    }
    record.is_head = false;
    record.key = round->key; /* The record of a tombstone arrives without its key. */
    return record;
}

struct payload *round_encode_record(const struct leaderless_record *record)
{
    const size_t most = LEADERLESS_RECORD_HEAD_MAX + record->key.size + record->value.size;
    struct payload *payload = payload_new(most);
    struct writer w = writer_of(payload->data, most);
    leaderless_record_encode(record, &w);
    Q_CHECK(!w.failed);
    payload->size = writer_size(&w);
    return payload;
}

static size_t place_of(const struct round *round, node_id node)
{
    size_t i = 0;
    while (round->read->places[i].node != node) {
        i++;
        Q_CHECK(i < round->read->place_count);
    }
    return i;
}

/* Returns the record that `node` answered with. */
static struct bytes whole_answer(const struct round *round, node_id node)
{
    return payload_bytes(round->answers[place_of(round, node)]);
}

/* Returns false while an earlier request to that node may still be queued. The new request is then
 * dropped as if it were lost. */
static bool admit_question(struct round *round, const struct read_ask *ask)
{
    struct read_place *place = &round->read->places[place_of(round, ask->node)];
    /* The size of a value is unknown until it has arrived. */
    const size_t answer_size = ask->wants_value ? VALUE_SIZE_MAX : 0;
    const size_t size = ask->is_writeback ? round->record->size : answer_size;
    if (place->answered < place->sent_number &&
        !resend_admit(round->shards->links, ask->node, place->sent_at_ms, size)) {
        return false;
    }
    place->sent_number = ask->number;
    place->sent_at_ms = round->shards->ctx->now_ms;
    return true;
}

static void ask_here(struct round *round,
                     struct leaderless_replica *replica,
                     const struct read_ask *ask)
{
    const struct leaderless_return answer_to = {round->shards->ctx->self, round->number,
                                                ask->number};
    if (ask->takes_in != NODE_NONE) {
        Q_MARK(LEADERLESS_TAKEN_IN);
        (void)leaderless_replica_repair(replica, whole_answer(round, ask->takes_in), &answer_to);
        return;
    }
    if (ask->is_writeback) {
        (void)leaderless_replica_repair(replica, payload_bytes(round->record), &answer_to);
        return;
    }
    const struct leaderless_message question = {.request = round->number,
                                                .number = ask->number,
                                                .asks = ask->wants_value,
                                                .key = round->key};
    leaderless_replica_asked(replica, round->shards->ctx->self, &question);
}

/* Sends the next request that is due. Returns false if there is none now. */
static bool ask_next(struct round *round,
                     struct leaderless_replica *replica,
                     const struct holders *holders)
{
    struct leaderless_shards *shards = round->shards;
    struct read_ask ask;
    if (!read_round_next(round->read, holders, shards->ctx->now_ms, &ask)) {
        return false;
    }
    if (ask.is_writeback && round->record == NULL) {
        const struct leaderless_record record = chosen_record(round);
        round->record = round_encode_record(&record);
    }
    if (ask.node == shards->ctx->self) {
        ask_here(round, replica, &ask);
        return true;
    }
    if (!admit_question(round, &ask)) {
        return true;
    }
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_ASK,
        .map_version = shards->ctx->view.map->version,
        .request = round->number,
        .number = ask.number,
        .asks = ask.wants_value,
        .key = round->key,
        .record = ask.is_writeback ? payload_bytes(round->record) : bytes_of(NULL, 0),
    };
    (void)leaderless_send(shards, ask.node, round->request->group, &message, 0);
    return true;
}

/* Adds to the client's causal token the write that was read (for a CRDT value, all writes in it),
 * and the dependencies of that write. */
void round_add_dependencies(struct round *round, const struct leaderless_record *record)
{
    const group_id group = round->request->group;
    const struct dot dot = record->version.dot;
    const struct crdt crdt = crdt_store_decode(record);
    struct token deps;
    const bool is_sound = deps_decode(record->deps, &deps);
    Q_CHECK(is_sound); /* Validated with the answer. */
    token_saw(&round->token, group, dot, record->deps.size > 0 ? &deps : NULL);
    for (size_t i = 0; i < crdt.seen.count; i++) {
        token_need(&round->token, group, crdt.seen.entries[i]);
    }
    if (crdt.bytes.size > 0 && !crdt_is_text(&crdt)) {
        token_need_merged(&round->token, dot.hlc);
    }
}

/* Returns the version that the client is told. A CRDT merge can change a value without changing its
 * newest write, so if several replicas have contributed, a hash of the value replaces the version's
 * origin. */
static struct dot version_of(const struct leaderless_record *record, hlc_time now)
{
    struct dot version = version_stamp(&record->version);
    struct crdt crdt;
    if (!record->is_merged || !crdt_read(record->value, &crdt)) {
        return version;
    }
    if (version_is_gone(&record->version, now) || (crdt.seen.count <= 1 && crdt.seen.floor == 0) ||
        crdt_show_only(&crdt, version, now)) {
        const struct version text = crdt_text_version(&crdt);
        return dot_compare(text.dot, version) == 0 ? version_stamp(&text) : version;
    }
    version.origin = (origin_id)stored_hash_one(record, now, 1) | UINT32_C(1) << 31;
    return version;
}

static void finish_read(struct round *round,
                        const struct leaderless_record *record,
                        const struct vector *seen)
{
    struct leaderless_shards *shards = round->shards;
    struct buf reply = {0};
    /* What the client has seen expire must not come back because this clock is a little slower. A
     * token that is further ahead comes from a wrong clock, and expires nothing. */
    const uint64_t own_ms = leaderless_clock_expiry_ms(shards);
    const uint64_t seen_ms = hlc_to_ms(leaderless_clock_expiry_at(shards, round->token.seen));
    const uint64_t now_ms =
        max_u64(max_u64(own_ms, seen_ms <= own_ms + ORIGIN_CLOCK_RESERVE_MS_MAX ? seen_ms : 0),
                hlc_to_ms(expired_values_emptied_at(record)));
    round_reply(round, record, now_ms, &reply);
    if (version_exists(&record->version)) {
        round_add_dependencies(round, record);
    }
    round->request->version = version_of(record, hlc_from_ms(now_ms));
    if (round->request->seen != NULL) {
        *round->request->seen = *seen;
    }
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
}

bool round_end_read(struct round *round,
                    const struct leaderless_record *record,
                    const struct vector *seen)
{
    const struct node_request *request = round->request;
    bool is_over = false;
    if (!round_has_turn(round, &is_over)) {
        return is_over;
    }
    /* The reads before this one may have shown its client writes that the answers lack. It then
     * runs again. */
    if (request->order.overlaps) {
        const struct holders holders = leaderless_holders(round->shards, request->group);
        struct dot missing;
        if (!token_is_covered(&round->token, request->group, &holders, seen, &missing)) {
            round_reroute(round);
            return true;
        }
    }
    finish_read(round, record, seen);
    return true;
}

static void refuse_unsatisfied(struct round *round)
{
    Q_MARK(LEADERLESS_UNSATISFIED);
    round_refuse(
        round, ERROR_CAUSAL,
        "this client has seen writes of node %u that have not come to any replica that can "
        "be reached; ask again later, ask that node, or read with LEVEL one",
        round->read->missing.origin);
}

/* Whether the write that the client's token requires is lost for good. That is so if the replica
 * that accepted it has left the shard and no replica has it. All replicas must have answered, or
 * all live ones once the write is below the stable time. */
static bool is_missing_lost(const struct round *round, const struct holders *holders)
{
    const struct read_round *read = round->read;
    if (!read->is_short || read->is_chosen || holders_has_origin(holders, read->missing.origin) ||
        vector_covers(&read->seen, read->missing)) {
        return false;
    }
    const bool is_stable = read->missing.hlc <= round->shards->stable.time;
    for (size_t i = 0; i < holders->count; i++) {
        bool has_answered = false;
        for (size_t k = 0; k < read->place_count; k++) {
            has_answered |=
                read->places[k].node == holders->members[i].node && read->places[k].answered != 0;
        }
        if (!has_answered && (holders->members[i].is_live || !is_stable)) {
            return false;
        }
    }
    return true;
}

static enum read_outcome evaluate_answers(struct round *round, const struct holders *holders)
{
    const uint64_t now_ms = round->shards->ctx->now_ms;
    enum read_outcome outcome = read_round_decide(round->read, holders, now_ms);
    while (outcome == READ_WAITS && is_missing_lost(round, holders)) {
        token_drop_origin(&round->token, round->request->group, round->read->missing.origin);
        round->read->is_short = false;
        outcome = read_round_decide(round->read, holders, now_ms);
    }
    return outcome;
}

/* Spare replicas, which were not needed for the last quorum write, come last: they lack this node's
 * latest writes, which the read would have to repair. */
struct holders round_holders_to_ask(const struct round *round)
{
    struct holders holders = round_asked_holders(round);
    size_t next = 0;
    for (size_t i = 0; i < holders.count && round->level == LEADERLESS_QUORUM; i++) {
        const struct holder holder = holders.members[i];
        if (!node_peer_is_spare(round->shards, holder.node)) {
            holders.members[i] = holders.members[next];
            holders.members[next++] = holder;
        }
    }
    return holders;
}

bool round_advance_read(struct round *round)
{
    struct leaderless_replica *replica = round_replica(round);
    if (replica == NULL) {
        return false;
    }
    if (replica->life.is_cut && !round->is_begun) {
        /* The local answer comes during this call, too late for `holders`. */
        replica_set_add(&round->cut, round->shards->ctx->self);
    }
    const struct holders holders = round_holders_to_ask(round);
    if (round->scan != NULL) {
        return round_advance_scan(round, replica);
    }
    if (!round->is_begun) {
        if (replica->life.sealed != 0 && round->level >= LEADERLESS_QUORUM) {
            /* A reshard may have switched to new shards without this node knowing yet. */
            return false;
        }
        if (round->read == NULL) {
            round->read = heap_alloc_raw(sizeof *round->read);
        }
        const int err = read_round_begin(round->read, round->level, round->request->group,
                                         &round->token, &holders, round->request->deadline_ms);
        if (err == Q_EUNAVAILABLE) {
            return round_refuse_short(round, &holders);
        }
        round->is_begun = err == Q_OK;
        if (!round->is_begun) {
            return false;
        }
        /* A replica without disk space answers the read, but not its repair. */
        round->read->is_wide |=
            round->level == LEADERLESS_QUORUM && disk_space_has_short_peer(round->shards->groups);
        round->read->is_wide |= round->is_digest_late;
    }
    enum read_outcome outcome = evaluate_answers(round, &holders);
    while (outcome == READ_WAITS && ask_next(round, replica, &holders)) {
        outcome = evaluate_answers(round, &holders);
    }
    if (outcome == READ_DONE && round->request->request.op == OP_SCAN) {
        return round_advance_scan(round, replica);
    }
    switch (outcome) {
    case READ_DONE: {
        const struct leaderless_record record = chosen_record(round);
        return round_end_read(round, &record, &round->read->seen);
    }
    case READ_UNSATISFIED: refuse_unsatisfied(round); return true;
    case READ_UNAVAILABLE:
        Q_MARK(LEADERLESS_READ_LATE);
        round_refuse(round, ERROR_NOREPLICAS, "too few replicas have answered in time");
        return true;
    case READ_WAITS:
    case READ_NEEDS_MAP: return false;
    }
    return false;
}

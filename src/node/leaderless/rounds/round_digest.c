/* The digest read, with which a leaderless read begins.
 *
 * Replicas mostly agree. So the read takes the local version, and asks the peers that its level
 * needs only whether they have the same. If all do, a full read (round_read.c) would have chosen
 * that version, and would have had nothing to repair. `one` and `causal` need no peer. The digests
 * of all reads of a turn go to a peer in one message.
 *
 *   NOT_STARTED --> ASKING --> CONFIRMED --> the reply, in the pipeline's order
 *        |            |
 *        +------------+--> GIVEN_UP: a full read follows, which uses nothing of this one
 *
 * It gives up if the local replica lacks writes that the client has seen, if a peer has another
 * version or is late, and if the cluster map changes.
 */
#include "base/err.h"
#include "db/machine/versions.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/time/clock_driver.h"

static void give_up(struct round *round)
{
    round->digest_stage = DIGEST_GIVEN_UP;
    round_set_answer(round, 0, NULL);
}

/* Chooses the peers that suffice for the level, together with this node. Returns false if there are
 * none such. */
static bool choose_peers(struct round *round, const struct holders *holders)
{
    const struct node_context *ctx = round->shards->ctx;
    struct digest_read *read = &round->digest;
    if (holders->count == 0 || holders->members[0].node != ctx->self) {
        return false;
    }
    uint32_t places = 1;
    read->awaited_count = 0;
    for (size_t i = 1; !holders_suffice(holders, round->level, places); i++) {
        if (i == holders->count) {
            return false;
        }
        if (holders->members[i].is_live) {
            places |= UINT32_C(1) << i;
            read->awaited[read->awaited_count++] = holders->members[i].node;
        }
    }
    return read->awaited_count == 0 ||
           (round->level >= LEADERLESS_QUORUM && node_has_version(ctx, CLUSTER_VERSION_8));
}

/* Whether the local replica has the writes that the client has seen. */
static bool covers_token(const struct round *round,
                         const struct leaderless_replica *replica,
                         const struct holders *holders)
{
    struct dot missing;
    return round->token.map_version <= holders->map_version &&
           (round->level == LEADERLESS_ONE ||
            token_is_covered(&round->token, replica->group, holders,
                             leaderless_replica_vector(replica), &missing));
}

/* Keeps the local version, and sends its digest. Returns false if no quorum can hold it yet, or it
 * is damaged. */
static bool take_version(struct round *round, struct leaderless_record *record)
{
    struct leaderless_shards *shards = round->shards;
    const struct dot dot = record->version.dot;
    uint8_t deps[DEPS_SIZE_MAX];
    if ((round->level >= LEADERLESS_QUORUM && leaderless_clock_is_refused(shards, dot.hlc)) ||
        !leaderless_trim_deps(shards, record, deps)) {
        return false;
    }
    if (version_exists(&record->version)) {
        round_set_answer(round, 0, round_encode_record(record));
    }
    for (size_t i = 0; i < round->digest.awaited_count; i++) {
        const struct leaderless_digest digest = {.request = round->number,
                                                 .group = round->request->group,
                                                 .dot = dot,
                                                 .key = round->key,
                                                 .head = leaderless_record_head(record)};
        leaderless_send_digest(shards, round->digest.awaited[i], &digest);
    }
    return true;
}

/* Returns false if the read must be a full one. */
static bool begin(struct round *round)
{
    struct leaderless_replica *replica = round_replica(round);
    /* After a seal, a reshard may have switched to new shards without this node knowing yet. */
    if (replica == NULL || replica->life.is_cut || round->request->request.op == OP_SCAN ||
        (replica->life.sealed != 0 && round->level >= LEADERLESS_QUORUM)) {
        return false;
    }
    if (round->request->seen != NULL) {
        return false; /* The caller needs the peers' version vectors, which verdicts lack. */
    }
    const struct holders holders = round_holders_to_ask(round);
    leaderless_replica_beat(replica);
    if (!choose_peers(round, &holders) || !covers_token(round, replica, &holders)) {
        return false;
    }
    struct digest_read *read = &round->digest;
    const struct vector *applied = leaderless_replica_vector(replica);
    memcpy(&read->applied, applied,
           offsetof(struct vector, entries) + applied->count * sizeof applied->entries[0]);
    read->map_version = holders.map_version;
    read->until_ms = replica->ctx->now_ms + READ_ROUND_RETRY_MS;
    struct stored_version stored;
    if (stored_read(&replica->machine, round->key, &stored) != Q_OK) {
        return false; /* The full read meets the error again, and reports it. */
    }
    round->has_tried_digest = take_version(round, &stored.record);
    stored_release(&replica->machine, &stored);
    round->digest_stage = read->awaited_count > 0 ? DIGEST_ASKING : DIGEST_CONFIRMED;
    return round->has_tried_digest;
}

bool round_advance_digest(struct round *round)
{
    if (round->digest_stage == DIGEST_NOT_STARTED && !begin(round)) {
        give_up(round);
    }
    if (round->digest_stage == DIGEST_ASKING &&
        round->shards->ctx->now_ms >= round->digest.until_ms) {
        round->is_digest_late = true;
        give_up(round);
    }
    if (round->digest_stage != DIGEST_CONFIRMED) {
        return false;
    }
    const struct leaderless_record record =
        round->answers[0] != NULL ? leaderless_record_of(payload_bytes(round->answers[0]))
                                  : (struct leaderless_record){.key = round->key};
    return round_end_read(round, &record, &round->digest.applied);
}

void round_take_verdict(struct round *round, node_id from, uint64_t map_version, bool is_same)
{
    struct digest_read *read = &round->digest;
    /* By a newer map, the chosen peers may be no quorum. */
    if (!is_same || map_version > read->map_version ||
        round->shards->ctx->view.map->version != read->map_version) {
        give_up(round);
        return;
    }
    for (size_t i = 0; i < read->awaited_count; i++) {
        if (read->awaited[i] == from) {
            read->awaited[i] = read->awaited[--read->awaited_count];
        }
    }
    round->digest_stage = read->awaited_count > 0 ? DIGEST_ASKING : DIGEST_CONFIRMED;
}

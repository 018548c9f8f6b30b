/* Decides whether a replica logs a copy (one attempt) of a retried write (write_copy.h), and when
 * it answers. All copies of a write carry the same timestamp, the "stamp". */
#include "base/err.h"
#include "base/min_max.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "db/text/version_text.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"

/* A write stops spreading this long before its deadline, so that its reply arrives in time. */
#define REPLY_MS 100

static bool accepts_stamp(const struct round *round, const struct version *current, hlc_time time)
{
    const struct dot stamp = round->copy.stamp;
    if (stamp.hlc >= time || stamp.hlc <= leaderless_copy_limit(round->shards, time)) {
        return false;
    }
    if (round->copy.reads_key &&
        hlc_to_ms(stamp.hlc) + WRITE_COPY_READ_WINDOW_MS < hlc_to_ms(time)) {
        return false;
    }
    switch (round->copy.kind) {
    case COPY_PROPOSED:
        return stamp.hlc > round->after && dot_compare(stamp, version_stamp(current)) > 0 &&
               !hlc_is_ahead(time, hlc_to_ms(stamp.hlc), ORIGIN_CLOCK_DRIFT_MS);
    case COPY_REPEATED:
    case COPY_ORDERED: return true;
    case COPY_NONE:
    case COPY_QUERY: break;
    }
    return false;
}

/* Acknowledges the write if an earlier copy is durable here, and that is enough for the consistency
 * level. Otherwise, on a slow disk, each new copy would time out like the one before. */
static bool end_if_applied(struct round *round, struct leaderless_replica *replica)
{
    struct stored_version stored;
    if (round->level >= LEADERLESS_QUORUM || round->copy.spreads ||
        stored_read(&replica->machine, round->key, &stored) != Q_OK) {
        return false;
    }
    const struct version applied = stored.record.version;
    stored_release(&replica->machine, &stored);
    if (applied.stamp.hlc == 0 || dot_compare(applied.stamp, round->copy.stamp) != 0 ||
        !vector_covers(leaderless_replica_vector(replica), applied.dot)) {
        return false;
    }
    round->write.dot = applied.dot;
    round_end_write(round);
    return true;
}

/* Makes the write depend on the key's stored version, and on those that wait in the log. */
static bool depend_on_key(struct round *round, struct leaderless_replica *replica)
{
    struct stored_version stored;
    const int err = stored_read(&replica->machine, round->key, &stored);
    if (err != Q_OK) {
        node_check_read(replica->ctx, err);
        return false;
    }
    uint8_t deps[DEPS_SIZE_MAX];
    struct leaderless_record record = stored.record;
    const bool is_sound = leaderless_trim_deps(round->shards, &record, deps);
    if (is_sound && version_exists(&record.version)) {
        round_add_dependencies(round, &record);
    }
    stored_release(&replica->machine, &stored);
    raft_index at = replica->machine.meta.applied_index;
    while (leaderless_log_next_record(replica, round->key, &at, &record)) {
        round_add_dependencies(round, &record);
    }
    return is_sound;
}

/* Does what a causal read of the key would, for a copy that is to be logged at `time`. Returns
 * false if it has refused the round. */
static bool read_key(struct round *round, struct leaderless_replica *replica, hlc_time time)
{
    if (!round_is_covered(round, replica)) {
        round_refuse(round, ERROR_CAUSAL,
                     "this client has seen writes that have not come to any replica that can be "
                     "reached; nothing was done");
    } else if (!depend_on_key(round, replica)) {
        round_refuse(round, ERROR_ERR, "the storage failed");
    } else if (token_newest(&round->token) >= time) {
        round_refuse(round, ERROR_TRYAGAIN,
                     "this node's clock is behind the key's version; nothing was done");
    } else {
        return true;
    }
    return false;
}

bool round_is_spreading(struct round *round, const struct holders *holders)
{
    if (!round->copy.spreads) {
        return false;
    }
    const uint64_t now_ms = round->shards->ctx->now_ms;
    if (round->spread_until_ms == 0) {
        round->spread_until_ms = now_ms + WRITE_COPY_SPREAD_MS;
    }
    bool is_missing = false;
    for (size_t i = 0; i < holders->count; i++) {
        const struct holder *holder = &holders->members[i];
        is_missing |= holder->is_live && !write_round_has(&round->write, holder->node);
    }
    return is_missing && now_ms < round->spread_until_ms &&
           now_ms + REPLY_MS < round->request->deadline_ms;
}

hlc_time round_copy_time(const struct round *round, struct leaderless_replica *replica)
{
    if (round->copy.kind == COPY_QUERY) {
        /* After a restart, the clock may be below a version that read repair has stored. */
        return crdt_stored_of(replica, round->key).time;
    }
    const hlc_time time = round->copy.stamp.hlc;
    const bool is_usable = time != 0 && !hlc_is_ahead(time, leaderless_clock_now_ms(round->shards),
                                                      ORIGIN_CLOCK_DRIFT_MS);
    return is_usable ? time : 0;
}

bool round_admit_copy(struct round *round, struct leaderless_replica *replica, hlc_time time)
{
    struct version current;
    bool is_same = false;
    if (!crdt_store_predict_version(replica, round, &current, &is_same)) {
        round_refuse(round, ERROR_ERR, "the storage failed");
        return false;
    }
    const int order = dot_compare(round->copy.stamp, version_stamp(&current));
    if (order == 0 && round->copy.kind == COPY_ORDERED && !is_same) {
        round_refuse(round, ERROR_ERR,
                     "another write of this key has that stamp; nothing was done");
        return false;
    }
    const hlc_time now = leaderless_clock_expiry_at(round->shards, time);
    round->is_superseded = order <= 0;
    round->has_replaced = order == 0 ? current.had_value : !version_is_gone(&current, now);
    if (order == 0 && end_if_applied(round, replica)) {
        return false;
    }
    struct buf reply = {0};
    if (!accepts_stamp(round, &current, time)) {
        char text[VERSION_TEXT_SIZE];
        round->request->version = (struct dot){time, round->shards->ctx->self};
        version_print(round->request->version, text);
        reply_bulk(&reply, bytes_of_text(text));
    } else if (round->copy.needs_value && !round->has_replaced) {
        reply_integer(&reply, 0);
    } else {
        return !round->copy.reads_key || read_key(round, replica, time);
    }
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
    return false;
}

/* Decides whether a replica logs a copy (one attempt) of a retried write (write_copy.h). All copies
 * of a write carry the same timestamp, the "stamp". */
#include "base/err.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "db/text/version_text.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"

static bool accepts_stamp(const struct round *round, const struct version *current, hlc_time time)
{
    const struct dot stamp = round->copy.stamp;
    if (stamp.hlc >= time || stamp.hlc <= leaderless_copy_limit(round->shards, time)) {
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
    if (round->level >= LEADERLESS_QUORUM ||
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

hlc_time round_copy_time(const struct round *round)
{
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
        return true;
    }
    round_finish(round, buf_bytes(&reply));
    buf_deinit(&reply);
    return false;
}

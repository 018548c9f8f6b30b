#include "node/leaderless/moves/adoption.h"

#include "core/leaderless/crdt/late_delta.h"
#include "db/machine/versions.h"
#include "node/groups/disk_admission.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_scratch.h"

/* These two make the record of the new write `dot`. They return false if it would change nothing.
 */

static bool copy_plain(const struct leaderless_record *held,
                       const struct leaderless_record *late,
                       struct dot dot,
                       hlc_time now,
                       struct leaderless_record *out_record)
{
    /* A copy that has already expired would pass for an empty copy (empty_copy.h). */
    const bool is_gone = version_is_gone(&late->version, now);
    out_record->version = (struct version){.dot = dot,
                                           .stamp = version_stamp(&late->version),
                                           .is_tombstone = is_gone,
                                           .expires = is_gone ? 0 : late->version.expires};
    out_record->value = is_gone ? bytes_of(NULL, 0) : late->value;
    return dot_compare(out_record->version.stamp, version_stamp(&held->version)) > 0;
}

static bool copy_merged(struct leaderless_replica *replica,
                        const struct leaderless_record *held,
                        const struct leaderless_record *late,
                        struct dot dot,
                        struct leaderless_record *out_record)
{
    struct crdt_store *scratch = replica->shards->merging;
    const struct crdt old = crdt_scratch_decode(held, &scratch->held);
    const struct crdt news = crdt_scratch_decode(late, &scratch->news);
    struct writer w =
        writer_into(&scratch->merged, CRDT_HEAD_MAX + old.bytes.size + news.bytes.size);
    crdt_merge(&old, &news, &(struct vector){0}, 0, &w);
    const struct crdt merged = read_sound(written_bytes(&scratch->merged, &w));
    w = writer_into(&scratch->delta, CRDT_HEAD_MAX + 2 * merged.bytes.size);
    const bool has_news = late_delta_write(dot, &old, &merged, &w);
    out_record->is_merged = true;
    out_record->version.dot = dot;
    out_record->value = written_bytes(&scratch->delta, &w);
    crdt_describe(&merged, &out_record->version);
    return has_news;
}

hlc_time adoption_take(struct leaderless_replica *replica, const struct leaderless_record *late)
{
    struct leaderless_shards *shards = replica->shards;
    struct node_context *ctx = replica->ctx;
    const hlc_time stamp = version_stamp(&late->version).hlc;
    struct dot dot = {.origin = ctx->self};
    if (!leaderless_replica_may_serve(replica) || replica->life.sealed != 0 ||
        leaderless_replica_is_backlogged(replica)) {
        return 0;
    }
    /* The node may have run alone with a fast clock. A member would announce its stamp time. */
    leaderless_clock_follow_stamps(shards, NODE_NONE, hlc_to_ms(stamp));
    if (!leaderless_clock_stamp(shards, stamp > replica->since ? stamp : replica->since,
                                &dot.hlc)) {
        return 0;
    }
    struct stored_version stored;
    const int err = stored_read(&replica->machine, late->key, &stored);
    if (err != Q_OK) {
        node_check_read(ctx, err);
        return 0;
    }
    struct leaderless_record record = {.key = late->key};
    const hlc_time now = leaderless_clock_expiry_at(shards, dot.hlc);
    /* While timestamps are ahead of its expiry, a live plain copy would pass for an empty one. */
    const bool seems_expired = late->version.expires > now && late->version.expires < dot.hlc;
    const bool is_new = late->is_merged || stored.record.is_merged || seems_expired
                            ? copy_merged(replica, &stored.record, late, dot, &record)
                            : copy_plain(&stored.record, late, dot, now, &record);
    const hlc_time held = stored.record.version.dot.hlc;
    stored_release(&replica->machine, &stored);
    if (!is_new) {
        return held != 0 ? held : stamp;
    }
    if (!disk_admission_takes(shards->groups, replica->group, ADMISSION_BACKLOG,
                              record.key.size + record.value.size)) {
        return 0;
    }
    struct payload *payload = payload_copy_of(leaderless_scratch_record(ctx, &record));
    leaderless_log_own_write(replica, payload, dot.hlc, NULL);
    return dot.hlc;
}

uint64_t adoption_layout(const struct leaderless_shards *shards)
{
    return shards->count > 0 ? shards->stable.since : 0;
}

bool adoption_is_stable(struct leaderless_shards *shards, hlc_time time)
{
    leaderless_await_stable(shards, time);
    return time <= shards->stable.time;
}

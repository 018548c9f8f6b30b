#include "node/leaderless/storage/crdt_store.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/versions.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_scratch.h"
#include "node/leaderless/time/clock_driver.h"

struct crdt_store *crdt_store_new(void)
{
    return heap_alloc(sizeof(struct crdt_store));
}

void crdt_store_free(struct crdt_store *merging)
{
    buf_deinit(&merging->held);
    buf_deinit(&merging->news);
    buf_deinit(&merging->merged);
    buf_deinit(&merging->delta);
    heap_free(merging);
}

struct crdt crdt_store_decode(const struct leaderless_record *record)
{
    return record->is_merged ? read_sound(record->value) : (struct crdt){0};
}

struct crdt crdt_scratch_decode(const struct leaderless_record *record, struct buf *scratch)
{
    if (record->is_merged || !version_exists(&record->version)) {
        return read_sound(record->value);
    }
    struct writer w = writer_into(scratch, CRDT_HEAD_MAX + record->value.size);
    crdt_of_version(&record->version, record->value, &w);
    return read_sound(written_bytes(scratch, &w));
}

/* Returns a time such that no older write can arrive any more. This is the stable time, limited by
 * the version vector, because during log replay the state lags behind the stable time. */
static hlc_time settled_time(const struct leaderless_replica *replica)
{
    const struct vector *applied = leaderless_replica_vector(replica);
    hlc_time time = replica->shards->stable.time;
    for (size_t i = 0; i < applied->count; i++) {
        time = applied->entries[i].hlc < time ? applied->entries[i].hlc : time;
    }
    return applied->count > 0 ? time : 0;
}

struct crdt crdt_scratch_merge(struct leaderless_replica *replica,
                               const struct crdt *held,
                               const struct crdt *news)
{
    struct buf *out = &replica->shards->merging->merged;
    struct writer w = writer_into(out, CRDT_HEAD_MAX + held->bytes.size + news->bytes.size);
    crdt_merge(held, news, leaderless_replica_vector(replica),
               leaderless_purge_time(replica->shards, settled_time(replica)), &w);
    return read_sound(written_bytes(out, &w));
}

/* ---- stored values ---- */

/* Merges the causal dependencies of both versions, without those that all replicas have. */
static struct bytes merge_tokens(const struct leaderless_replica *replica,
                                 const struct leaderless_record *before,
                                 const struct leaderless_record *news,
                                 uint8_t room[DEPS_SIZE_MAX])
{
    struct token all;
    struct token added;
    if (!deps_decode(before->deps, &all) || !deps_decode(news->deps, &added)) {
        node_check_read(replica->ctx, Q_ECORRUPT);
        return before->deps;
    }
    token_merge(&all, &added);
    return leaderless_deps_of(replica->shards, &all, room);
}

size_t crdt_store_tombstones_size(const struct leaderless_shards *shards)
{
    const struct crdt_store *merging = shards->merging;
    return merging->tombstones_time > shards->stable.time ? merging->tombstones_size : 0;
}

static void note_tombstones(struct leaderless_shards *shards,
                            const struct crdt *crdt,
                            hlc_time time)
{
    const size_t most = crdt_store_tombstones_size(shards);
    const size_t size = crdt->bytes.size > most ? crdt_size_of(crdt).tombstones : 0;
    if (size > most) {
        shards->merging->tombstones_size = size;
        shards->merging->tombstones_time = time;
    }
}

/* Returns when the value will next change without a write, and yet remain; 0 = never. Earlier
 * expiries need no report, because the write that is being stored gets one. */
static hlc_time next_part_expiry(const struct leaderless_replica *replica,
                                 const struct crdt *crdt,
                                 const struct version *version)
{
    const struct leaderless_shards *shards = replica->shards;
    if (!node_has_version(shards->ctx, CLUSTER_VERSION_8)) {
        return 0;
    }
    return crdt_next_expiry(crdt, leaderless_clock_expiry_at(shards, shards->stable.time),
                            version->expires);
}

bool crdt_store_store(struct leaderless_replica *replica,
                      const struct leaderless_record *before,
                      const struct leaderless_record *news)
{
    struct crdt_store *merging = replica->shards->merging;
    const struct crdt held = crdt_scratch_decode(before, &merging->held);
    const struct crdt added = crdt_scratch_decode(news, &merging->news);
    const struct crdt crdt = crdt_scratch_merge(replica, &held, &added);
    struct leaderless_record record = {
        .is_merged = true, .key = news->key, .value = buf_bytes(&merging->merged)};
    record.version.dot = dot_compare(news->version.dot, before->version.dot) > 0
                             ? news->version.dot
                             : before->version.dot;
    crdt_describe(&crdt, &record.version);
    uint8_t deps[DEPS_SIZE_MAX];
    record.deps = merge_tokens(replica, before, news, deps);
    note_tombstones(replica->shards, &crdt, record.version.dot.hlc);
    Q_MARK(LEADERLESS_MERGED);
    const bool has_changed = !bytes_equal(crdt.bytes, held.bytes);
    if (has_changed) {
        leaderless_feed_note(replica, &before->version, news, &record.version);
    }
    record.part_expires =
        has_changed ? next_part_expiry(replica, &crdt, &record.version) : before->part_expires;
    stored_write(&replica->machine, &record, before);
    return has_changed || !vector_dominates(&held.seen, &crdt.seen);
}

bool crdt_store_is_used(const struct leaderless_replica *replica)
{
    return replica->machine.meta.list_count > 0 ||
           replica->merged_until > replica->machine.meta.applied_index;
}

bool crdt_store_is_stable(const struct leaderless_replica *replica)
{
    return !crdt_store_is_used(replica) ||
           (replica->newest_merged <= replica->shards->stable.time && !replica->life.needs_resync);
}

static bool is_more_than_text(const struct leaderless_record *record)
{
    if (!record->is_merged) {
        return false;
    }
    const struct crdt crdt = read_sound(record->value);
    return !crdt_is_text(&crdt);
}

bool crdt_store_has_parts(struct leaderless_replica *replica, struct bytes key)
{
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    while (at < replica->merged_until && leaderless_log_next_record(replica, key, &at, &record)) {
        if (is_more_than_text(&record)) {
            return true;
        }
    }
    if (replica->machine.meta.list_count == 0) {
        return false;
    }
    struct stored_version stored;
    if (stored_read(&replica->machine, key, &stored) != Q_OK) {
        return true;
    }
    const bool has_parts = is_more_than_text(&stored.record);
    stored_release(&replica->machine, &stored);
    return has_parts;
}

bool crdt_store_newest_is_set_or_del(const struct leaderless_record *record)
{
    if (!record->is_merged) {
        return true;
    }
    const struct crdt crdt = read_sound(record->value);
    return dot_compare(crdt_text_dot(&crdt), record->version.dot) == 0;
}

struct crdt_stored crdt_stored_of(struct leaderless_replica *replica, struct bytes key)
{
    struct stored_version stored;
    struct crdt_stored found = {0};
    const int err = stored_read(&replica->machine, key, &stored);
    if (err == Q_OK) {
        found = (struct crdt_stored){stored.record.version.dot.hlc, stored.record.value.size,
                                     stored.record.is_merged};
        stored_release(&replica->machine, &stored);
    }
    node_check_read(replica->ctx, err);
    return found;
}

bool crdt_scratch_predict(struct leaderless_replica *replica,
                          struct bytes key,
                          struct crdt *out_crdt)
{
    struct crdt_store *merging = replica->shards->merging;
    struct stored_version stored;
    const int err = stored_read(&replica->machine, key, &stored);
    if (err != Q_OK) {
        node_check_read(replica->ctx, err);
        return false;
    }
    *out_crdt = crdt_scratch_decode(&stored.record, &merging->held);
    if (stored.record.is_merged) {
        buf_clear(&merging->held);
        buf_append(&merging->held, stored.record.value);
        *out_crdt = read_sound(buf_bytes(&merging->held));
    }
    stored_release(&replica->machine, &stored);
    struct leaderless_record record;
    raft_index at = replica->machine.meta.applied_index;
    while (leaderless_log_next_record(replica, key, &at, &record)) {
        Q_MARK(LEADERLESS_FORESEEN);
        const struct crdt news = crdt_scratch_decode(&record, &merging->news);
        (void)crdt_scratch_merge(replica, out_crdt, &news);
        const struct buf held = merging->held;
        merging->held = merging->merged;
        merging->merged = held;
        *out_crdt = read_sound(buf_bytes(&merging->held));
    }
    return true;
}

bool crdt_has_unseen_write(struct leaderless_replica *replica,
                           const struct leaderless_record *record)
{
    struct crdt held;
    if (leaderless_record_is_covered(record, leaderless_replica_vector(replica)) ||
        !crdt_scratch_predict(replica, record->key, &held)) {
        return false;
    }
    if (!record->is_merged) {
        const struct version text = crdt_text_version(&held);
        return version_compare(&record->version, &text) > 0;
    }
    const struct crdt news = read_sound(record->value);
    return !vector_dominates(&held.seen, &news.seen);
}

void crdt_store_view(const struct leaderless_record *record,
                     hlc_time now,
                     struct crdt_view *out_view)
{
    if (record->is_merged) {
        const struct crdt crdt = read_sound(record->value);
        crdt_view(&crdt, now, out_view);
        return;
    }
    const bool is_gone = version_is_gone(&record->version, now);
    *out_view = (struct crdt_view){.kind = is_gone ? CRDT_NOTHING : CRDT_STRING,
                                   .text = record->value,
                                   .expires = record->version.expires};
}

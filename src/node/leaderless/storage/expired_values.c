/* Replaces expired strings with "empty copies", versions that have no value, to free disk space
 * before the keys can be purged (expired_values.h). */
#include "node/leaderless/storage/expired_values.h"

#include "base/err.h"
#include "base/min_max.h"
#include "core/leaderless/empty_copy.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/clock_driver.h"

/* The first replica waits this long after an expiry, and each further replica this much longer, so
 * that usually only one writes a copy. The delay exceeds the time by which a write may be ahead of
 * a clock. */
#define DELAY_MS 2000
/* A copy of a smaller value would free next to nothing. */
#define VALUE_SIZE_MIN 32
/* Limits on what one tick may read. */
#define READ_KEYS_MAX 256
#define READ_SIZE_MAX ((size_t)1 << 20)

struct batch {
    struct leaderless_replica *replica;
    hlc_time until; /* Strings that expire later are left alone. */
    size_t read_count;
    size_t read_size;
};

/* Gets the record's string as a plain version. Returns the size of its value. */
static size_t string_of(const struct leaderless_record *record, struct version *out_version)
{
    if (!record->is_merged) {
        *out_version = record->version;
        return record->value.size;
    }
    const struct crdt crdt = crdt_store_decode(record);
    struct reader r = reader_of(crdt.bytes);
    struct crdt_entry first;
    *out_version = crdt_text_version(&crdt);
    if (!crdt_next(&r, &first) || first.kind != CRDT_ENTRY_TEXT) {
        return 0;
    }
    out_version->expires = first.expires;
    return first.text.size;
}

/* Logs an empty copy of the string in `expired`, whose version is `version`. Returns false if the
 * copy cannot be logged now. */
static bool write_copy(struct leaderless_replica *replica,
                       const struct leaderless_record *expired,
                       struct version version)
{
    struct leaderless_shards *shards = replica->shards;
    const struct bytes key = expired->key;
    const hlc_time after = max_u64(max_u64(version.dot.hlc, version.expires), replica->since);
    hlc_time time = 0;
    if (!disk_admission_takes(shards->groups, replica->group, ADMISSION_FREEING, key.size) ||
        !leaderless_clock_stamp(shards, after, &time)) {
        return false;
    }
    version.stamp = version_stamp(&version);
    version.dot = (struct dot){time, shards->ctx->self};
    /* A reader that finds the key expired depends on what the string's writer had seen. */
    struct leaderless_record record = {.version = version, .key = key, .deps = expired->deps};
    uint8_t deps[DEPS_SIZE_MAX];
    if (!leaderless_trim_deps(shards, &record, deps)) {
        return false;
    }
    struct payload *payload = payload_copy_of(leaderless_scratch_record(shards->ctx, &record));
    leaderless_log_own_write(replica, payload, time, NULL);
    return true;
}

static bool visit_record(void *context, const struct leaderless_record *record)
{
    struct batch *batch = context;
    if (batch->read_count == READ_KEYS_MAX || batch->read_size >= READ_SIZE_MAX) {
        leaderless_shards_are_busy(batch->replica->shards);
        return false;
    }
    batch->read_count++;
    batch->read_size += record->value.size;
    struct version version;
    const bool is_due = string_of(record, &version) >= VALUE_SIZE_MIN && version.expires != 0 &&
                        version.expires <= batch->until;
    return !is_due || write_copy(batch->replica, record, version);
}

static bool is_space_short(const struct groups *groups)
{
    const struct disk_status status = node_disk_status(groups);
    return disk_status_is_short(&status) || disk_space_has_short_peer(groups);
}

static uint64_t delay_ms(const struct leaderless_replica *replica)
{
    uint64_t ms = DELAY_MS + leaderless_copy_window_ms(replica->shards);
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        ms += replica->core.peers[i].node < replica->ctx->self ? DELAY_MS : 0;
    }
    return ms;
}

void expired_values_tick(struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = replica->shards;
    struct node_context *ctx = replica->ctx;
    const struct shard_meta *meta = &replica->machine.meta;
    if (meta->expiring_count == 0 || !is_space_short(shards->groups) ||
        !leaderless_replica_may_serve(replica) || replica->life.sealed != 0 ||
        leaderless_clock_awaits_ceiling(shards) || leaderless_replica_is_backlogged(replica)) {
        return;
    }
    /* Keys that expired before this time are purged anyway. */
    const hlc_time purged = leaderless_awaits_writes(shards) ? 0 : shards->stable.time;
    const uint64_t from_ms = max_u64(meta->expiring_from_ms, hlc_to_ms(purged) + 1);
    const uint64_t until_ms = minus_u64(leaderless_clock_earliest_ms(shards), delay_ms(replica));
    struct batch batch = {.replica = replica, .until = hlc_from_ms(until_ms)};
    node_check_read(ctx, stored_walk_expiring(&replica->machine, &replica->expired_position,
                                              from_ms, until_ms, visit_record, &batch));
}

hlc_time expired_values_emptied_at(const struct leaderless_record *record)
{
    struct version version;
    const bool is_empty = string_of(record, &version) == 0;
    return is_empty && version_is_empty_copy(&version) ? version.expires : 0;
}

static bool decode_empty_copy(struct bytes encoded, struct leaderless_record *out_record)
{
    return !leaderless_record_merges(encoded) &&
           leaderless_record_decode(encoded, out_record) == Q_OK &&
           expired_values_emptied_at(out_record) != 0;
}

bool expired_values_is_empty_copy(struct bytes encoded)
{
    struct leaderless_record record;
    return decode_empty_copy(encoded, &record);
}

bool expired_values_is_obsolete(struct leaderless_replica *replica, struct bytes encoded)
{
    struct leaderless_record copy;
    if (!decode_empty_copy(encoded, &copy)) {
        return false;
    }
    struct stored_version stored;
    const int err = stored_read(&replica->machine, copy.key, &stored);
    if (err != Q_OK) {
        node_check_read(replica->ctx, err);
        return true;
    }
    struct version held;
    (void)string_of(&stored.record, &held); /* The size is not needed. */
    stored_release(&replica->machine, &stored);
    return dot_compare(version_stamp(&held), copy.version.stamp) != 0;
}

struct dot expired_values_version(const struct leaderless_record *record)
{
    struct version string;
    (void)string_of(record, &string); /* The size is not needed. */
    const bool is_newest = dot_compare(string.dot, record->version.dot) == 0;
    return is_newest && version_is_empty_copy(&string) ? string.stamp : record->version.dot;
}

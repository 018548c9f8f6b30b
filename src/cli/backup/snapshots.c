/* Decides which backup snapshots a backup consists of, and takes them (docs/internals/backup.md).
 *
 * In a Raft keyspace that is being resharded, a shard may be both a source and a target of slot
 * migration, and then needs two snapshots. The sources are snapshotted first. Each reports as
 * `passed` how far it has migrated its slots. The targets then contribute exactly those slots, so
 * each key is in one snapshot, and the reshard does not have to pause.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/backup.h"
#include "cli/connect/deadline.h"

#include <inttypes.h>
#include <poll.h>

/* How long to wait for a source to migrate its frozen slots, which may hold a large collection. */
#define PIECE_MS       (UINT64_C(10) * 60 * 1000)
#define PIECE_PAUSE_MS 20
/* How long to wait for a long script or transaction to end. Each attempt at a pause delays writes,
 * so attempts are seconds apart. */
#define BUSY_MS       120000
#define BUSY_RETRY_MS 4000

static bool is_leaderless(const json_t *keyspace)
{
    char scratch[24];
    return strcmp(cluster_field(keyspace, "engine", scratch), "leaderless") == 0;
}

static bool takes_rows(const struct backup *backup, const json_t *keyspace)
{
    return backup->request->takes_rows && !is_leaderless(keyspace);
}

bool backup_has_keyspace(const struct backup *backup, const json_t *keyspace)
{
    const char *wanted = backup->request->keyspace;
    const char *name = json_string_value(json_object_get(keyspace, "name"));
    return name != NULL && (wanted == NULL || strcmp(wanted, name) == 0) &&
           (!backup->request->only_leaderless || is_leaderless(keyspace));
}

/* ---- the list of shards ---- */

static void add_shards(struct backup *backup, const json_t *keyspace, bool are_targets)
{
    const json_t *shards = json_object_get(backup->map, "shards");
    const int64_t count =
        cluster_number(are_targets ? json_object_get(keyspace, "reshard") : keyspace, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        if (json_equal(json_object_get(shard, "keyspace"), json_object_get(keyspace, "name")) &&
            (cluster_number(shard, "index") < count || takes_rows(backup, keyspace))) {
            backup->shards[backup->shard_count++] =
                (struct backup_shard){.keyspace = keyspace,
                                      .id = cluster_number(shard, "id"),
                                      .index = cluster_number(shard, "index"),
                                      .is_target = are_targets,
                                      .has_rows = takes_rows(backup, keyspace)};
        }
    }
}

/* Lists the shards to copy, by the current cluster map. Prints an error and returns false if there
 * are none. */
static bool list_shards(struct backup *backup)
{
    backup->map = json_incref(backup->snapshots.cluster);
    const json_t *keyspaces = json_object_get(backup->map, "keyspaces");
    const size_t count = json_array_size(json_object_get(backup->map, "shards"));
    backup->shards = heap_alloc((2 * count + 1) * sizeof *backup->shards);
    backup->format = RECORD_FORMAT_1; /* Release 0.1.0 can read this format. */
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (!backup_has_keyspace(backup, keyspace)) {
            continue;
        }
        if (remote_snapshot_record_format(backup->map, keyspace) == RECORD_FORMAT_2) {
            backup->format = RECORD_FORMAT_2;
        }
        add_shards(backup, keyspace, false);
        if (remote_snapshot_needs_share(keyspace) && !takes_rows(backup, keyspace)) {
            add_shards(backup, keyspace, true);
        }
    }
    if (backup->request->takes_rows && !backup->request->only_leaderless) {
        backup->shards[backup->shard_count++] = (struct backup_shard){.has_rows = true};
    }
    if (backup->shard_count == 0) {
        const char *wanted = backup->request->keyspace;
        cluster_error(&backup->request->client,
                      "there is no keyspace%s%.100s to copy: `quorate keyspace list` shows them",
                      wanted != NULL ? " " : "", wanted != NULL ? wanted : "");
    }
    return backup->shard_count > 0;
}

/* Returns the keyspaces and the ids of their shards, without the progress of reshards. The caller
 * owns the result. */
static json_t *layout_of(const json_t *map)
{
    json_t *layout = json_deep_copy(json_object_get(map, "keyspaces"));
    const json_t *shards = json_object_get(map, "shards");
    for (size_t i = 0; i < json_array_size(layout); i++) {
        json_t *keyspace = json_array_get(layout, i);
        const int64_t id = cluster_number(json_object_get(keyspace, "reshard"), "id");
        (void)json_object_set_new(keyspace, "reshard", json_integer(id));
    }
    for (size_t i = 0; i < json_array_size(shards); i++) {
        (void)json_array_append(layout, json_object_get(json_array_get(shards, i), "id"));
    }
    return layout;
}

static bool layout_is_same(struct backup *backup)
{
    if (!snapshot_client_refresh(&backup->snapshots)) {
        return false;
    }
    json_t *before = layout_of(backup->map);
    json_t *now = layout_of(backup->snapshots.cluster);
    const bool is_same = json_equal(before, now);
    json_decref(before);
    json_decref(now);
    return is_same;
}

/* ---- one snapshot ---- */

/* Returns the id of the running reshard of the shard's keyspace, or 0 if there is none or the
 * keyspace is leaderless. */
static int64_t reshard_of(const struct backup_shard *shard)
{
    return remote_snapshot_needs_share(shard->keyspace)
               ? cluster_number(json_object_get(shard->keyspace, "reshard"), "id")
               : 0;
}

/* Returns whether the snapshot's progress refers to the running reshard. A shard that has not yet
 * heard of that reshard reports the progress of an earlier one. */
static bool is_snapshot_in_reshard(const struct backup_shard *shard)
{
    return reshard_of(shard) != 0 && shard->snapshot.reshard == reshard_of(shard);
}

static void write_share(const struct backup *backup,
                        const struct backup_shard *shard,
                        struct buf *out)
{
    json_t *passed = shard->is_target ? json_array() : NULL;
    for (int64_t i = 0; shard->is_target && i < cluster_number(shard->keyspace, "shards"); i++) {
        (void)json_array_append_new(passed, json_integer(0));
    }
    for (const struct backup_shard *source = backup->shards; source < shard; source++) {
        if (shard->is_target && source->keyspace == shard->keyspace && !source->is_target &&
            is_snapshot_in_reshard(source)) {
            (void)json_array_set_new(passed, (size_t)source->index,
                                     json_integer(source->snapshot.passed));
        }
    }
    json_t *share =
        json_pack("{sI so*}", "reshard", (json_int_t)reshard_of(shard), "passed", passed);
    (void)json_dump_callback(share, cluster_append_json, out, JSON_COMPACT);
    json_decref(share);
}

static int open_once(struct backup *backup, struct backup_shard *shard)
{
    struct buf share = {0};
    if (remote_snapshot_needs_share(shard->keyspace)) {
        write_share(backup, shard, &share);
    }
    const int result =
        shard->has_rows ? remote_snapshot_open_rows(&backup->snapshots, shard->id, &shard->snapshot)
                        : remote_snapshot_open_share(&backup->snapshots, shard->id,
                                                     buf_bytes(&share), &shard->snapshot);
    buf_deinit(&share);
    /* A reshard's id is the map version in which it began. */
    const bool is_after_reshard =
        result == Q_OK && shard->snapshot.reshard > cluster_number(backup->map, "version");
    return result == Q_EGONE || is_after_reshard ? Q_ESTALE : result;
}

/* Slots are frozen on their source while they migrate. Their target may own them already, and have
 * acknowledged writes that the source lacks. So a source's snapshot is retaken until the source has
 * passed the slots that were frozen at the first attempt. */
static int open_snapshot(struct backup *backup, struct backup_shard *shard)
{
    int result = open_once(backup, shard);
    if (result != Q_OK || shard->is_target || shard->has_rows || !is_snapshot_in_reshard(shard)) {
        return result;
    }
    const int64_t frozen = shard->snapshot.frozen;
    const uint64_t until_ms = clock_monotonic_ms() + PIECE_MS;
    while (result == Q_OK && shard->snapshot.passed < frozen) {
        remote_snapshot_close(&backup->snapshots, &shard->snapshot);
        if (!deadline_pause(until_ms, PIECE_PAUSE_MS)) {
            cluster_error(&backup->request->client,
                          "the reshard makes no progress at shard %" PRId64
                          ": `quorate doctor` shows what is wrong",
                          shard->id);
            return Q_EUNAVAILABLE;
        }
        result = open_once(backup, shard);
    }
    return result;
}

/* ---- one point in time ---- */

/* Returns whether the keyspace's writes must be paused while its shards are snapshotted, so that
 * all show one point in time. */
static bool needs_pause(const struct backup *backup, const json_t *keyspace)
{
    return cluster_number(backup->map, "cluster_version") >= 3 && !is_leaderless(keyspace) &&
           (cluster_number(keyspace, "shards") > 1 || remote_snapshot_needs_share(keyspace));
}

static bool begin_pause(struct backup *backup,
                        int64_t shard,
                        struct remote_snapshot_pause *out_pause)
{
    const uint64_t until_ms = clock_monotonic_ms() + BUSY_MS;
    while (!remote_snapshot_pause_begin(&backup->snapshots, shard, 1U << backup->lost_pauses,
                                        out_pause)) {
        if (!out_pause->is_busy || clock_monotonic_ms() >= until_ms || !backup_tick(backup)) {
            return false;
        }
        (void)poll(NULL, 0, BUSY_RETRY_MS);
    }
    return true;
}

/* Takes the snapshots of one keyspace, whose shards are adjacent in the list from index *at on, and
 * advances *at past them. */
static int snapshot_keyspace(struct backup *backup, size_t *at)
{
    const struct backup_shard *first = &backup->shards[*at];
    const bool pauses = needs_pause(backup, first->keyspace);
    struct remote_snapshot_pause pause;
    /* If the pause fails, the snapshots are useless, but are still tried because their errors name
     * the cause. */
    const bool is_paused = pauses && begin_pause(backup, first->id, &pause);
    if (!is_paused && backup->is_cancelled) {
        return Q_EBUSY;
    }
    if (pauses && pause.is_busy) {
        cluster_error(&backup->request->client,
                      "long scripts or transactions keep keyspace %s busy, so its writes cannot "
                      "be paused: wait for them, or use SCRIPT KILL",
                      json_string_value(json_object_get(first->keyspace, "name")));
        return Q_EBUSY;
    }
    int result = Q_OK;
    for (; result == Q_OK && *at < backup->shard_count &&
           backup->shards[*at].keyspace == first->keyspace;
         ++*at) {
        result = open_snapshot(backup, &backup->shards[*at]);
    }
    const bool is_one_point =
        !pauses || (is_paused && remote_snapshot_pause_end(&backup->snapshots, &pause));
    backup->lost_pauses += is_paused && !is_one_point;
    return result == Q_OK && !is_one_point ? Q_ESTALE : result;
}

int backup_snapshot_all(struct backup *backup)
{
    int result = list_shards(backup) ? Q_OK : Q_ENOTFOUND;
    backup->began_ms = clock_wall_ms();
    for (size_t i = 0; i < backup->shard_count && result == Q_OK;) {
        const struct backup_shard *shard = &backup->shards[i];
        if (remote_snapshot_needs_share(shard->keyspace) && reshard_of(shard) == 0) {
            cluster_error(&backup->request->client,
                          "keyspace %s is being resharded, and this node's release cannot back "
                          "it up meanwhile: wait until that is over",
                          json_string_value(json_object_get(shard->keyspace, "name")));
            return Q_EPROTO;
        }
        result = snapshot_keyspace(backup, &i);
    }
    backup->cut_ms = clock_wall_ms();
    return result == Q_OK && !layout_is_same(backup) ? Q_ESTALE : result;
}

int backup_snapshot_again(struct backup *backup, struct backup_shard *shard)
{
    if (shard->has_rows || needs_pause(backup, shard->keyspace)) {
        return Q_ESTALE; /* A later snapshot would be inconsistent with the others. */
    }
    /* A source has migrated more slots since its lost snapshot, so the targets' snapshots are
     * dropped too. Targets are copied later, and get new snapshots then. */
    for (size_t i = 0; i < backup->shard_count && !shard->is_target; i++) {
        if (backup->shards[i].keyspace == shard->keyspace && backup->shards[i].is_target) {
            remote_snapshot_close(&backup->snapshots, &backup->shards[i].snapshot);
        }
    }
    return open_snapshot(backup, shard);
}

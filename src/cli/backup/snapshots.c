/* Decides which backup snapshots a backup consists of, and takes them (docs/internals/backup.md).
 *
 * The snapshots of all Raft shards are taken, and the cluster map is checked, during one pause of
 * their writes. So they show one moment.
 *
 * In a Raft keyspace that is being resharded, a shard may be both a source and a target of slot
 * migration, and then needs two snapshots. The sources are snapshotted first. Each reports as
 * `passed` how far it has migrated its slots. The targets then contribute exactly those slots, so
 * each key is in one snapshot, and the reshard does not have to pause.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/backup.h"
#include "cli/backup/restore/restore.h"
#include "cli/backup/unfinished.h"
#include "cli/connect/deadline.h"
#include "core/cluster/map.h"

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
    return cluster_field_is(keyspace, "engine", "leaderless");
}

static bool takes_rows(const struct backup *backup, const json_t *keyspace)
{
    return backup->request->takes_rows && !is_leaderless(keyspace);
}

/* An archive needs a keyspace that is being restored, because its log goes on. */
static bool is_for_archive(const struct backup *backup)
{
    return backup->request->takes_rows || backup->request->only_leaderless;
}

/* Returns false after printing an error if only keyspaces that are being restored are wanted. */
static bool accepts_restores(const struct backup *backup, const json_t *keyspaces)
{
    const struct backup_request *request = backup->request;
    if (request->keyspace == NULL) {
        return is_for_archive(backup) || unfinished_report(&request->client, keyspaces);
    }
    const json_t *wanted = cluster_find_text(keyspaces, "name", request->keyspace);
    return unfinished_check(&request->client, keyspaces, wanted);
}

bool backup_has_keyspace(const struct backup *backup, const json_t *keyspace)
{
    const char *wanted = backup->request->keyspace;
    const char *name = cluster_string(keyspace, "name");
    return name != NULL && (wanted == NULL || strcmp(wanted, name) == 0) &&
           (!backup->request->only_leaderless || is_leaderless(keyspace)) &&
           (is_for_archive(backup) ||
            !unfinished_covers(json_object_get(backup->map, "keyspaces"), keyspace));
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
    if (!accepts_restores(backup, keyspaces)) {
        return false;
    }
    const size_t count = json_array_size(json_object_get(backup->map, "shards"));
    backup->shards = heap_alloc((2 * count + 1) * sizeof *backup->shards);
    backup->format = RECORD_FORMAT_1;
    const bool keeps_order = cluster_number(backup->map, "cluster_version") >= CLUSTER_VERSION_8;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (!backup_has_keyspace(backup, keyspace)) {
            continue;
        }
        backup_need_format(backup, keeps_order && !is_leaderless(keyspace)
                                       ? MANIFEST_FORMAT_ORDERED
                                       : remote_snapshot_record_format(keyspace));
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

/* Returns whether the node at `address` knows of no change to the keyspaces and shards that the
 * backup lists. Releases describe a keyspace differently, so the version is compared first. */
static bool layout_is_same(const struct backup *backup, const char *address)
{
    const struct cluster_client node = cluster_client_at(&backup->snapshots.client, address);
    json_t *map = cluster_fetch(&node, NULL);
    json_t *before = layout_of(backup->map);
    json_t *now = layout_of(map);
    const bool is_newer = cluster_number(map, "version") > cluster_number(backup->map, "version");
    const bool is_same = map != NULL && (!is_newer || json_equal(before, now));
    json_decref(before);
    json_decref(now);
    json_decref(map);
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

static int request_snapshot(struct backup *backup, struct backup_shard *shard)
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
    return result;
}

/* Takes the shard's snapshot, unless it has one. */
static int open_once(struct backup *backup, struct backup_shard *shard)
{
    const int result = shard->snapshot.address[0] == '\0' ? request_snapshot(backup, shard) : Q_OK;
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

/* ---- the write pause ---- */

/* The pauses that together stop the writes to the backup's Raft shards. */
struct pauses {
    struct remote_snapshot_pause held[CLUSTER_KEYSPACES_MAX];
    size_t count;
};

static bool is_raft_shard(const struct backup_shard *shard)
{
    return shard->keyspace != NULL && !is_leaderless(shard->keyspace);
}

static size_t count_raft_shards(const struct backup *backup)
{
    size_t count = 0;
    for (size_t i = 0; i < backup->shard_count; i++) {
        count += is_raft_shard(&backup->shards[i]);
    }
    return count;
}

static int add_pause(struct backup *backup, int64_t shard, struct pauses *pauses)
{
    if (pauses->count == CLUSTER_KEYSPACES_MAX) {
        return Q_EPROTO;
    }
    const int result = remote_snapshot_pause_begin(
        &backup->snapshots, shard, 1U << backup->lost_pauses, &pauses->held[pauses->count]);
    pauses->count += result == Q_OK;
    return result;
}

/* Returns whether all pauses have held until now. */
static bool end_pauses(const struct backup *backup, struct pauses *pauses)
{
    bool have_held = true;
    while (pauses->count > 0) {
        const struct remote_snapshot_pause *pause = &pauses->held[--pauses->count];
        const bool may_lack_shards =
            pause->map_version != 0 && pause->map_version < cluster_number(backup->map, "version");
        have_held &= remote_snapshot_pause_end(&backup->snapshots, pause) && !may_lack_shards;
    }
    return have_held;
}

/* A node of release 0.7.0 pauses one keyspace at a time. All backups ask for those in the same
 * order, so that they cannot deadlock. */
static int try_pauses(struct backup *backup, struct pauses *pauses)
{
    int result = backup->request->keyspace == NULL ? add_pause(backup, 0, pauses) : Q_ENOTFOUND;
    if (result != Q_ENOTFOUND) {
        return result;
    }
    result = Q_OK;
    for (size_t i = 0; i < backup->shard_count && result == Q_OK; i++) {
        const struct backup_shard *shard = &backup->shards[i];
        if (is_raft_shard(shard) && (i == 0 || shard[-1].keyspace != shard->keyspace)) {
            result = add_pause(backup, shard->id, pauses);
        }
    }
    if (result != Q_OK) {
        (void)end_pauses(backup, pauses); /* They were of no use. */
    }
    return result;
}

/* Returns Q_OK; Q_EBUSY if the backup must fail; or another error if it may be tried again. */
static int begin_pauses(struct backup *backup, struct pauses *pauses)
{
    const uint64_t until_ms = clock_monotonic_ms() + BUSY_MS;
    int result = try_pauses(backup, pauses);
    while (result == Q_EBUSY && clock_monotonic_ms() < until_ms && backup_tick(backup)) {
        (void)poll(NULL, 0, BUSY_RETRY_MS);
        result = try_pauses(backup, pauses);
    }
    if (result == Q_EBUSY && !backup->is_cancelled) {
        cluster_error(&backup->request->client,
                      "long scripts or transactions keep a shard busy, so its writes cannot be "
                      "paused: wait for them, or use SCRIPT KILL");
    }
    return result;
}

/* ---- one moment ---- */

/* Takes most snapshots of Raft groups with one request to each node. The others, such as those that
 * depend on a reshard's progress, follow one by one. */
static int open_raft_snapshots(struct backup *backup)
{
    struct remote_snapshot **cuts = heap_alloc(backup->shard_count * sizeof(void *));
    size_t count = 0;
    for (size_t i = 0; i < backup->shard_count; i++) {
        struct backup_shard *shard = &backup->shards[i];
        if (shard->has_rows ||
            (is_raft_shard(shard) && !remote_snapshot_needs_share(shard->keyspace))) {
            shard->snapshot.shard = shard->id;
            cuts[count++] = &shard->snapshot;
        }
    }
    remote_snapshot_open_many(&backup->snapshots, cuts, count, backup->request->takes_rows);
    heap_free(cuts);
    int result = Q_OK;
    for (size_t i = 0; i < backup->shard_count && result == Q_OK; i++) {
        struct backup_shard *shard = &backup->shards[i];
        result = is_leaderless(shard->keyspace) ? Q_OK : open_snapshot(backup, shard);
    }
    return result;
}

/* A pause stops the writes of all shards while it waits for one. So this first waits for each Raft
 * group whose leader is unknown or does not answer, by taking a trial snapshot. */
static int await_leaders(struct backup *backup)
{
    int result = Q_OK;
    for (size_t i = 0; i < backup->shard_count && result == Q_OK; i++) {
        struct backup_shard *shard = &backup->shards[i];
        if (!is_leaderless(shard->keyspace) &&
            !snapshot_client_reaches(&backup->snapshots, shard->id)) {
            result = open_once(backup, shard);
            remote_snapshot_close(&backup->snapshots, &shard->snapshot);
        }
    }
    return result;
}

/* Checks that no keyspace was created, swapped or otherwise changed since the shards were listed.
 * Any node's map may lag, except that of a node that has just given a snapshot of group 0, `root`.
 * Without one, all nodes that have given a snapshot are asked. */
static bool layout_has_held(const struct backup *backup, const struct remote_snapshot *root)
{
    if (root->address[0] != '\0') {
        return layout_is_same(backup, root->address);
    }
    json_t *asked = json_object();
    bool is_same = true;
    for (size_t i = 0; i < backup->shard_count && is_same; i++) {
        const char *address = backup->shards[i].snapshot.address;
        if (json_object_get(asked, address) == NULL) {
            (void)json_object_set_new(asked, address, json_true());
            is_same = layout_is_same(backup, address);
        }
    }
    json_decref(asked);
    return is_same;
}

static int snapshot_one_moment(struct backup *backup)
{
    const bool needs_pause = count_raft_shards(backup) > 1;
    (void)snapshot_client_refresh(&backup->snapshots); /* On failure, the older leaders serve. */
    int result = needs_pause ? await_leaders(backup) : Q_OK;
    if (result != Q_OK) {
        return result;
    }
    const struct backup_shard *last = &backup->shards[backup->shard_count - 1];
    const bool takes_proof = last->keyspace != NULL && backup->request->keyspace == NULL &&
                             count_raft_shards(backup) > 0 &&
                             snapshot_client_reaches(&backup->snapshots, 0);
    struct pauses pauses = {0};
    const int paused = needs_pause ? begin_pauses(backup, &pauses) : Q_OK;
    if (paused == Q_EBUSY) {
        return paused;
    }
    /* If the pause has failed, the snapshots are useless, but are still tried because their errors
     * name the cause. */
    struct remote_snapshot proof = {0};
    result = open_raft_snapshots(backup);
    if (result == Q_OK && takes_proof) {
        result = remote_snapshot_open_rows(&backup->snapshots, 0, &proof);
    }
    if (result == Q_OK &&
        !layout_has_held(backup, last->keyspace == NULL ? &last->snapshot : &proof)) {
        result = Q_ESTALE;
    }
    const bool has_held = end_pauses(backup, &pauses);
    remote_snapshot_close(&backup->snapshots, &proof);
    backup->lost_pauses += !has_held;
    return result == Q_OK && (paused != Q_OK || !has_held) ? Q_ESTALE : result;
}

int backup_snapshot_all(struct backup *backup)
{
    int result = list_shards(backup) ? Q_OK : Q_ENOTFOUND;
    backup->began_ms = clock_wall_ms();
    /* Leaderless shards may take seconds to catch up, so they come before the pause. */
    for (size_t i = 0; i < backup->shard_count && result == Q_OK; i++) {
        struct backup_shard *shard = &backup->shards[i];
        if (remote_snapshot_needs_share(shard->keyspace) && reshard_of(shard) == 0) {
            cluster_error(&backup->request->client,
                          "keyspace %s is being resharded, and this node's release cannot back "
                          "it up meanwhile: wait until that is over",
                          cluster_string(shard->keyspace, "name"));
            return Q_EPROTO;
        }
        result = is_leaderless(shard->keyspace) ? open_once(backup, shard) : Q_OK;
    }
    result = result == Q_OK ? snapshot_one_moment(backup) : result;
    backup->cut_ms = clock_wall_ms();
    return result;
}

int backup_snapshot_again(struct backup *backup, struct backup_shard *shard)
{
    if (!is_leaderless(shard->keyspace)) {
        return Q_ESTALE; /* A later snapshot would be of another moment than the others. */
    }
    shard->snapshot.address[0] = '\0';
    return open_once(backup, shard);
}

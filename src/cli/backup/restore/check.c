/* Checks after a restore that the cluster holds what the backup holds.
 *
 * Both sides are compared by key counts and digests that are sums over keys, so the number of
 * shards does not matter. Keys that expire soon are left out on both sides, because they may expire
 * in the middle of the comparison. For a key with siblings or expiring fields, only the parts that
 * expire soon are left out.
 */
#include "base/err.h"
#include "cli/backup/restore/live_sums.h"
#include "cli/backup/restore/restore.h"
#include "cli/text/plural.h"

#include <string.h>

/* Data that expires within this time is left out. The margin grows if querying the cluster takes
 * longer. */
#define SOON_MS   (UINT64_C(10) * 60 * 1000)
#define TRIES_MAX 3

struct stored_shard {
    const struct restore *restore;
    const json_t *data;
    char error[OBJECT_ERROR_SIZE];
};

static int read_stored_shard(void *source, record_visit_fn visit, void *context)
{
    struct stored_shard *shard = source;
    return restore_read(shard->restore, shard->data, visit, context, shard->error);
}

/* Computes the sums of a keyspace in the backup. */
static bool sum_backup(const struct restore *restore,
                       const json_t *keyspace,
                       struct live_sums *sums)
{
    const json_t *data = json_object_get(keyspace, "data");
    for (size_t i = 0; i < json_array_size(data); i++) {
        struct shard_chain chain;
        struct stored_shard shard = {.restore = restore, .data = json_array_get(data, i)};
        manifest_get_chain(shard.data, &chain);
        if (restore->writer.expiring + restore->writer.skipped == 0 &&
            restore->request->prefix == NULL) {
            sums->keys += chain.keys; /* Nothing expires, so the manifest's totals apply. */
            sums->digest += chain.digest;
        } else if (live_sums_add(sums, read_stored_shard, &shard) != Q_OK) {
            cluster_error(&restore->request->client, "%s", shard.error);
            return false;
        }
    }
    return true;
}

/* Adds a shard of the cluster to `sums`. Returns Q_OK; Q_EAGAIN if the shard's time has passed
 * sums->alive_ms, so that counted keys may have expired; or another error after printing a
 * message. */
static int sum_shard(struct snapshot_client *snapshots, int64_t shard, struct live_sums *sums)
{
    struct shard_table table = {0};
    int result = Q_EGONE;
    for (int tries = 0; tries < TRIES_MAX && result == Q_EGONE; tries++) {
        struct remote_snapshot snapshot = {0};
        const int opened = remote_snapshot_open(snapshots, shard, &snapshot);
        if (opened != Q_OK) {
            return opened;
        }
        snapshot.format = sums->format;
        result = snapshot.time_ms >= sums->alive_ms
                     ? Q_EAGAIN
                     : remote_snapshot_read_table(snapshots, &snapshot, sums->alive_ms, &table);
        remote_snapshot_close(snapshots, &snapshot);
    }
    if (result == Q_OK) {
        sums->keys += table.keys;
        sums->digest += table.digest;
    } else if (result != Q_EAGAIN) {
        cluster_error(&snapshots->client, "the contents of shard %lld could not be read",
                      (long long)shard);
    }
    shard_table_deinit(&table);
    return result;
}

/* Computes the sums of the cluster's keyspace `name`. */
static int sum_cluster(struct snapshot_client *snapshots, const char *name, struct live_sums *sums)
{
    json_t *cluster = json_incref(snapshots->cluster); /* Opening a snapshot may replace it. */
    const json_t *shards = json_object_get(cluster, "shards");
    int result = Q_OK;
    for (size_t i = 0; i < json_array_size(shards) && result == Q_OK; i++) {
        const json_t *shard = json_array_get(shards, i);
        if (strcmp(cluster_string(shard, "keyspace"), name) == 0) {
            result = sum_shard(snapshots, cluster_number(shard, "id"), sums);
        }
    }
    json_decref(cluster);
    return result;
}

static bool check_keyspace(struct restore *restore,
                           struct snapshot_client *snapshots,
                           const json_t *keyspace)
{
    const json_t *number = json_object_get(keyspace, "number");
    const bool is_first = json_is_integer(number) && json_integer_value(number) == 0;
    const char *name = cluster_string(keyspace, "name");
    const unsigned format = remote_snapshot_record_format(keyspace);
    uint64_t soon_ms = SOON_MS;
    struct live_sums there = {0};
    int result = Q_EAGAIN;
    for (int tries = 0; tries < TRIES_MAX && result == Q_EAGAIN; tries++) {
        const uint64_t now_ms = cluster_time_now_ms(restore->writer.time);
        there = (struct live_sums){.alive_ms = now_ms + soon_ms, .format = format};
        result = sum_cluster(snapshots, is_first ? restore->marker : name, &there);
        soon_ms *= 10;
    }
    struct live_sums here = {.alive_ms = there.alive_ms, .format = format};
    if (result == Q_EAGAIN) {
        cluster_error(&snapshots->client,
                      "the cluster's clock has jumped ahead during the restore: "
                      "correct it, and repeat the command");
    }
    if (result != Q_OK || !sum_backup(restore, keyspace, &here)) {
        return false;
    }
    if (here.keys == there.keys && here.digest == there.digest) {
        return true;
    }
    const bool is_single = restore->name[0] != '\0';
    cluster_error(
        &snapshots->client,
        "keyspace %s is NOT what the backup holds: %llu %s there, %llu here, or other "
        "contents%s",
        name, (unsigned long long)there.keys, plural(there.keys, "key", "keys"),
        (unsigned long long)here.keys,
        is_single ? ""
                  : ". If clients have written meanwhile keep them away; then repeat the command");
    if (is_single) {
        restore_single_advise(restore);
    }
    return false;
}

bool restore_check(struct restore *restore)
{
    struct snapshot_client snapshots;
    const json_t *keyspaces = json_object_get(restore->manifest, "keyspaces");
    bool is_same = snapshot_client_init(&snapshots, &restore->request->client);
    for (size_t i = 0; i < json_array_size(keyspaces) && is_same; i++) {
        is_same = check_keyspace(restore, &snapshots, json_array_get(keyspaces, i));
    }
    snapshot_client_deinit(&snapshots);
    return is_same;
}

#include "cli/backup/backup.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/backup/folder.h"
#include "cli/backup/scripts.h"
#include "cli/backup/target.h"
#include "cli/backup/users.h"
#include "cli/connect/locator.h"
#include "cli/import/state.h"
#include "cli/text/plural.h"

#include <poll.h>
#include <string.h>

/* Attempts at a backup. It starts over when keyspaces change, or a snapshot or a pause is lost. */
#define TRIES_MAX 10
/* Write pauses that may expire. Each has stalled writes for twice as long as the one before. */
#define LOST_PAUSES_MAX 5
/* The pause before starting over, so that the queried node learns of the change. */
#define MAP_PAUSE_MS 200

/* ---- the manifest and the summary ---- */

/* Returns the keyspace's split keys in ascending order: the first key of every range except the
 * first range. Ranges that a running reshard adds are left out. */
static json_t *make_splits(const json_t *map, const json_t *keyspace)
{
    const char *name = cluster_string(keyspace, "name");
    json_t *splits = json_array();
    const json_t *shards = json_object_get(map, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        json_t *split = json_object_get(shard, "split");
        const char *of = cluster_string(shard, "keyspace");
        if (json_string_length(split) == 0 || strcmp(of, name) != 0 ||
            cluster_number(shard, "index") >= cluster_number(keyspace, "shards")) {
            continue;
        }
        manifest_add_split(splits, json_incref(split));
    }
    return splits;
}

static json_t *make_keyspace(const struct backup *backup, const json_t *keyspace)
{
    json_t *json = json_copy((json_t *)(uintptr_t)keyspace);
    json_t *data = json_array();
    for (size_t i = 0; i < backup->shard_count; i++) {
        if (backup->shards[i].keyspace == keyspace) {
            (void)json_array_append(data, backup->shards[i].data);
        }
    }
    (void)json_object_set_new(json, "splits", make_splits(backup->map, keyspace));
    (void)json_object_set_new(json, "reshard", json_null());
    const bool is_legacy = cluster_field_is(keyspace, "script_numbers", "legacy");
    (void)json_object_set_new(json, "script_numbers",
                              json_string(is_legacy ? "legacy" : "shortest"));
    (void)json_object_set_new(json, "data", data);
    return json;
}

static json_t *make_manifest(const struct backup *backup)
{
    json_t *keyspaces = json_array();
    const json_t *all = json_object_get(backup->map, "keyspaces");
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (backup_has_keyspace(backup, json_array_get(all, i))) {
            (void)json_array_append_new(keyspaces, make_keyspace(backup, json_array_get(all, i)));
        }
    }
    json_t *json = json_object();
    (void)json_object_set_new(json, "format", json_integer(backup->format));
    (void)json_object_set_new(json, "program", json_string(QUORATE_VERSION));
    (void)json_object_set(json, "cluster", json_object_get(backup->map, "cluster"));
    (void)json_object_set(json, "cluster_version", json_object_get(backup->map, "cluster_version"));
    (void)json_object_set_new(json, "began_ms", json_integer((json_int_t)backup->began_ms));
    (void)json_object_set_new(json, "cut_ms", json_integer((json_int_t)backup->cut_ms));
    (void)json_object_set_new(json, "keyspaces", keyspaces);
    const struct backup_shard *last = &backup->shards[backup->shard_count - 1];
    if (last->keyspace == NULL) {
        (void)json_object_set(json, "root", last->data);
        (void)json_object_set(json, "map", backup->map);
    }
    if (backup->users != NULL) {
        (void)json_object_set(json, "users", backup->users);
    }
    return json;
}

static void summarize(const struct backup *backup, const char *path, struct backup_result *out)
{
    *out = (struct backup_result){.users = json_array_size(backup->users),
                                  .fetched = backup->fetched,
                                  .reused = backup->reused,
                                  .stored = backup->stored,
                                  .ms = progress_ms(&backup->progress)};
    (void)snprintf(out->path, sizeof out->path, "%s", path);
    for (size_t i = 0; i < backup->shard_count; i++) {
        out->shards += !backup->shards[i].is_target && backup->shards[i].keyspace != NULL;
        out->keys += (uint64_t)cluster_number(backup->shards[i].data, "keys");
    }
}

void backup_print(const struct cluster_client *client, const struct backup_result *result)
{
    if (client->output == CLI_JSON) {
        cluster_print_json_new(
            json_pack("{so* sI sI sI sI sI sI sI}", "directory", json_string(result->path),
                      "shards", (json_int_t)result->shards, "keys", (json_int_t)result->keys,
                      "users", (json_int_t)result->users, "fetched", (json_int_t)result->fetched,
                      "reused", (json_int_t)result->reused, "stored", (json_int_t)result->stored,
                      "ms", (json_int_t)result->ms),
            client->out);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%zu\t%llu\t%llu\t%llu\t%llu\n", result->path,
                      result->shards, (unsigned long long)result->keys,
                      (unsigned long long)result->fetched, (unsigned long long)result->reused,
                      (unsigned long long)result->ms);
    } else {
        const double mebibyte = 1024.0 * 1024.0;
        (void)fprintf(client->out,
                      "%s is complete: %llu %s of %zu %s, %.1f MiB sent by the cluster, %.1f "
                      "MiB taken from an earlier backup, %.1f s\n",
                      result->path, (unsigned long long)result->keys,
                      plural(result->keys, "key", "keys"), result->shards,
                      plural(result->shards, "shard", "shards"), (double)result->fetched / mebibyte,
                      (double)result->reused / mebibyte, (double)result->ms / 1000);
        if (result->users > 0) {
            (void)fprintf(client->out, "it holds %zu %s\n", result->users,
                          plural(result->users, "user with the hash of its password",
                                 "users with the hashes of their passwords"));
        }
    }
}

/* ---- taking the backup ---- */

static void forget_shards(struct backup *backup)
{
    for (size_t i = 0; i < backup->shard_count; i++) {
        remote_snapshot_close(&backup->snapshots, &backup->shards[i].snapshot);
        json_decref(backup->shards[i].data);
    }
    heap_free(backup->shards);
    backup->shards = NULL;
    backup->shard_count = 0;
    json_decref(backup->map);
    backup->map = NULL;
}

/* Returns whether `result`, from the object store, is Q_OK, and prints the store's error if not. */
static bool is_written(const struct backup *backup, int result)
{
    if (result != Q_OK) {
        cluster_error(&backup->request->client, "writing the backup failed: %s",
                      object_store_error(backup->store));
    }
    return result == Q_OK;
}

static bool begin_again(struct backup *backup)
{
    forget_shards(backup);
    backup->done_count = 0;
    backup->reused = 0;
    (void)poll(NULL, 0, MAP_PAUSE_MS);
    (void)snapshot_client_refresh(&backup->snapshots);
    return is_written(backup, backup_folder_clear(backup->store));
}

static bool copy_shards(struct backup *backup)
{
    for (int tries = 0; tries < TRIES_MAX && backup->lost_pauses < LOST_PAUSES_MAX; tries++) {
        int result = backup_snapshot_all(backup);
        const struct backup_request *request = backup->request;
        if (result == Q_OK && request->on_cut != NULL &&
            !request->on_cut(request->context, backup)) {
            return false;
        }
        backup->renew_at_ms = clock_monotonic_ms();
        for (; result == Q_OK && backup->done_count < backup->shard_count; backup->done_count++) {
            result = backup_copy_shard(backup, &backup->shards[backup->done_count]);
        }
        if (result != Q_ESTALE) {
            return result == Q_OK;
        }
        if (!begin_again(backup)) {
            return false;
        }
    }
    cluster_error(&backup->request->client,
                  "the shards could not be copied as of one moment: keyspaces change all the time, "
                  "or nodes are failing or too slow; see `quorate doctor`");
    return false;
}

bool backup_check_imports(const struct cluster_client *client, json_t *manifest, bool refuses)
{
    const json_t *keyspaces = json_object_get(manifest, "keyspaces");
    bool is_accepted = true;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (cluster_field_is(json_object_get(keyspace, "import"), "state", "unfinished") ||
            cluster_find(json_object_get(keyspace, "data"), IMPORT_MARKER, json_true()) != NULL) {
            cluster_error(client,
                          "%skeyspace %s holds an unfinished import, and may lack keys of its "
                          "source. A restore or export of it needs --allow-unfinished-import",
                          refuses ? "" : "warning: ", cluster_text(keyspace, "name"));
            is_accepted = !refuses;
        }
    }
    return is_accepted;
}

/* Makes a file of the old backup part of this backup, by reference or by copying. Returns the
 * object store's result. */
static int share_file(struct backup *backup, uint32_t number, struct data_file *file)
{
    struct object_store *source = data_file_store(backup->old.store, file);
    int result = Q_OK;
    if (backup->request->may_refer && !object_store_is_directory(backup->store)) {
        (void)snprintf(file->folder, sizeof file->folder, "%s",
                       strrchr(object_store_location(source), '/') + 1);
        backup_need_format(backup, MANIFEST_FORMAT_CHAINS);
    } else {
        char from[DATA_FILE_NAME_SIZE];
        char to[DATA_FILE_NAME_SIZE];
        data_file_name(file, from);
        file->number = number;
        file->folder[0] = '\0';
        data_file_name(file, to);
        result = object_store_copy(backup->store, to, source, from);
    }
    object_store_close(source);
    return result;
}

/* Sharing comes last, because copying a file may take longer than nodes keep an unused snapshot. */
static bool share_files(struct backup *backup)
{
    int result = Q_OK;
    for (size_t i = 0; i < backup->shard_count; i++) {
        const struct backup_shard *shard = &backup->shards[i];
        struct shard_chain chain;
        manifest_get_chain(shard->data, &chain);
        backup->stored += shard_chain_size(&chain);
        for (size_t j = 0; j < shard->shared_count && result == Q_OK; j++) {
            result = share_file(backup, backup_file_number(backup, shard), &chain.files[j]);
            backup->stored -= chain.files[j].size;
        }
        manifest_set_chain(shard->data, &chain);
    }
    return is_written(backup, result);
}

static bool copy_all(struct backup *backup)
{
    const struct backup_request *request = backup->request;
    const bool has_users = !request->skips_users && request->keyspace == NULL;
    json_t *scripts = json_object();
    if ((has_users && !backup_users_fetch(&request->client, &backup->users)) ||
        (request->keyspace == NULL && !backup_scripts_fetch(&request->client, scripts)) ||
        !copy_shards(backup) || !share_files(backup)) {
        json_decref(scripts);
        return false;
    }
    json_t *manifest = make_manifest(backup);
    (void)json_object_update_new(manifest, scripts);
    (void)backup_check_imports(&request->client, manifest, false); /* The rest needs a backup. */
    const int result = manifest_store(backup->store, manifest);
    json_decref(manifest);
    return is_written(backup, result);
}

static bool open_old(struct backup *backup)
{
    const char *since = backup->request->since;
    if (since == NULL || previous_backup_open(&backup->old, since, &backup->request->storage)) {
        return true;
    }
    cluster_error(&backup->request->client, "--since: %s", backup->old.error);
    return false;
}

/* Prefers a node that is ready, because a node that is cut off may not know the newest keyspaces,
 * users and functions. */
static bool connect_to_ready_node(struct backup *backup)
{
    const struct cluster_client *client = &backup->request->client;
    char error[LOCATOR_ERROR_SIZE];
    json_t *cluster = cluster_fetch(client, client->errors); /* Learns the cluster id. */
    if (cluster == NULL) {
        return false;
    }
    json_decref(cluster);
    cluster_learn_members(client);
    (void)locator_find(client->locator, error); /* On failure, the next request reports it. */
    return snapshot_client_init(&backup->snapshots, client);
}

bool backup_take(const struct backup_request *request, struct backup_result *out_result)
{
    struct backup backup = {.request = request, .old = {.tick = backup_tick, .context = &backup}};
    struct backup_target target = BACKUP_TARGET_CLOSED;
    bool is_complete = false;
    if (open_old(&backup) && connect_to_ready_node(&backup) &&
        backup_target_open(&target, request)) {
        backup.store = target.store;
        backup.snapshots.tick = backup_tick;
        backup.snapshots.context = &backup;
        if (request->on_progress != NULL) { /* An archiver keeps a log of its own. */
            progress_begin(&backup.progress, request->client.errors, "backup");
        } else {
            progress_begin_logged(&backup.progress, request->client.errors, "backup");
        }
        is_complete = copy_all(&backup);
        progress_end(&backup.progress);
        is_complete = is_complete && backup_target_publish(&target, &request->client);
    }
    if (is_complete && out_result != NULL) {
        summarize(&backup, target.path, out_result);
    } else if (out_result != NULL) {
        out_result->lacked_room = target.store != NULL && object_store_was_full(target.store);
    }
    forget_shards(&backup);
    backup_target_close(&target, is_complete);
    previous_backup_close(&backup.old);
    json_decref(backup.users);
    snapshot_client_deinit(&backup.snapshots);
    return is_complete;
}

void backup_report(const struct backup_request *request)
{
    json_t *answer = NULL;
    const int status = request->keyspace == NULL ? cluster_ask(&request->client, "POST",
                                                               "/v1/cluster/backups", NULL, &answer)
                                                 : 200;
    if (status != 200) {
        cluster_error(&request->client, "warning: no node has noted this backup for its metrics");
    }
    json_decref(answer);
}

enum cli_exit backup_run(const struct backup_request *request)
{
    struct backup_result result;
    if (!backup_take(request, &result)) {
        return CLI_ERROR;
    }
    backup_report(request);
    backup_print(&request->client, &result);
    return CLI_OK;
}

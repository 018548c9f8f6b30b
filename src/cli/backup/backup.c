#include "cli/backup/backup.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/backup/backup_target.h"
#include "cli/backup/backup_users.h"

#include <errno.h>
#include <string.h>

/* A map that changes while the shards are cut. */
#define MAP_TRIES_MAX 5

/* ---- the cuts ---- */

static bool is_asked_for(const struct backup *backup, const json_t *keyspace)
{
    const char *wanted = backup->request->keyspace;
    const char *name = json_string_value(json_object_get(keyspace, "name"));
    return name != NULL && (wanted == NULL || strcmp(wanted, name) == 0);
}

static void forget_shards(struct backup *backup)
{
    for (size_t i = 0; i < backup->shard_count; i++) {
        cut_close(&backup->cuts, &backup->shards[i].cut);
        json_decref(backup->shards[i].data);
    }
    heap_free(backup->shards);
    backup->shards = NULL;
    backup->shard_count = 0;
    json_decref(backup->map);
    backup->map = NULL;
}

/* The shards of what is to be copied, by the map as it is now. */
static bool list_shards(struct backup *backup)
{
    backup->map = json_incref(backup->cuts.cluster);
    const json_t *keyspaces = json_object_get(backup->map, "keyspaces");
    const json_t *shards = json_object_get(backup->map, "shards");
    backup->shards = heap_alloc((json_array_size(shards) + 1) * sizeof *backup->shards);
    backup->format = RECORD_FORMAT_1; /* Which 0.1.0 can read. */
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const char *name = json_string_value(json_object_get(keyspace, "name"));
        if (is_asked_for(backup, keyspace) &&
            cut_record_format(backup->map, keyspace) == RECORD_FORMAT_2) {
            backup->format = RECORD_FORMAT_2;
        }
        for (size_t j = 0; j < json_array_size(shards) && is_asked_for(backup, keyspace); j++) {
            const json_t *shard = json_array_get(shards, j);
            const char *of = json_string_value(json_object_get(shard, "keyspace"));
            if (of != NULL && strcmp(of, name) == 0) {
                backup->shards[backup->shard_count++] =
                    (struct backup_shard){.keyspace = keyspace,
                                          .id = cluster_number(shard, "id"),
                                          .index = cluster_number(shard, "index")};
            }
        }
    }
    if (backup->shard_count == 0) {
        const char *wanted = backup->request->keyspace;
        cluster_complain(&backup->request->client,
                         "there is no keyspace%s%.100s to copy: `quorate keyspace list` shows them",
                         wanted != NULL ? " " : "", wanted != NULL ? wanted : "");
    }
    return backup->shard_count > 0;
}

/* Which keyspaces there are, and where their keys are, has not changed since the shards were
 * listed: no key was on its way from one shard to another while they were cut. */
static bool map_is_same(struct backup *backup)
{
    if (!cut_client_refresh(&backup->cuts)) {
        return false;
    }
    const json_t *before = json_object_get(backup->map, "shards");
    const json_t *now = json_object_get(backup->cuts.cluster, "shards");
    bool is_same = json_array_size(before) == json_array_size(now) &&
                   json_equal(json_object_get(backup->map, "keyspaces"),
                              json_object_get(backup->cuts.cluster, "keyspaces"));
    for (size_t i = 0; i < json_array_size(now) && is_same; i++) {
        is_same = cluster_number(json_array_get(before, i), "id") ==
                  cluster_number(json_array_get(now, i), "id");
    }
    return is_same;
}

/* False after a sentence: keys of one that is resharded are on their way. */
static bool none_is_resharded(const struct backup *backup)
{
    const json_t *keyspaces = json_object_get(backup->map, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (is_asked_for(backup, keyspace) &&
            json_is_object(json_object_get(keyspace, "reshard"))) {
            cluster_complain(&backup->request->client,
                             "keyspace %s is being resharded: wait until that is over (`quorate "
                             "status` tells how long it takes)",
                             json_string_value(json_object_get(keyspace, "name")));
            return false;
        }
    }
    return true;
}

/* Cuts all shards, one soon after the other. */
static bool cut_all(struct backup *backup)
{
    for (int tries = 0; tries < MAP_TRIES_MAX; tries++) {
        forget_shards(backup);
        if (!list_shards(backup) || !none_is_resharded(backup)) {
            return false;
        }
        backup->began_ms = clock_wall_ms();
        for (size_t i = 0; i < backup->shard_count; i++) {
            struct backup_shard *shard = &backup->shards[i];
            if (cut_open(&backup->cuts, shard->id, &shard->cut) != Q_OK) {
                return false;
            }
        }
        backup->cut_ms = clock_wall_ms();
        if (map_is_same(backup)) {
            return true;
        }
    }
    cluster_complain(&backup->request->client,
                     "keyspaces and shards change all the time: wait until they are made");
    return false;
}

/* ---- the manifest, and what is said in the end ---- */

/* The first keys of the ranges but of the first, ascending. */
static json_t *make_splits(const json_t *map, const char *name)
{
    json_t *splits = json_array();
    const json_t *shards = json_object_get(map, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        json_t *split = json_object_get(shard, "split");
        const char *of = json_string_value(json_object_get(shard, "keyspace"));
        if (json_string_length(split) == 0 || strcmp(of, name) != 0) {
            continue;
        }
        size_t place = json_array_size(splits);
        while (place > 0 && strcmp(json_string_value(json_array_get(splits, place - 1)),
                                   json_string_value(split)) > 0) {
            place--;
        }
        (void)json_array_insert(splits, place, split);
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
    (void)json_object_set_new(
        json, "splits",
        make_splits(backup->map, json_string_value(json_object_get(keyspace, "name"))));
    (void)json_object_set_new(json, "data", data);
    return json;
}

static json_t *make_manifest(const struct backup *backup)
{
    json_t *keyspaces = json_array();
    const json_t *all = json_object_get(backup->map, "keyspaces");
    for (size_t i = 0; i < json_array_size(all); i++) {
        if (is_asked_for(backup, json_array_get(all, i))) {
            (void)json_array_append_new(keyspaces, make_keyspace(backup, json_array_get(all, i)));
        }
    }
    json_t *json = json_object();
    (void)json_object_set_new(json, "format", json_integer(backup->format));
    (void)json_object_set_new(json, "program", json_string(QUORATE_VERSION));
    (void)json_object_set(json, "cluster", json_object_get(backup->map, "cluster"));
    (void)json_object_set_new(json, "began_ms", json_integer((json_int_t)backup->began_ms));
    (void)json_object_set_new(json, "cut_ms", json_integer((json_int_t)backup->cut_ms));
    (void)json_object_set_new(json, "keyspaces", keyspaces);
    if (backup->users != NULL) {
        (void)json_object_set(json, "users", backup->users);
    }
    return json;
}

static void summarize(const struct backup *backup, const char *path, struct backup_result *out)
{
    *out = (struct backup_result){.shards = backup->shard_count,
                                  .users = json_array_size(backup->users),
                                  .fetched = backup->fetched,
                                  .reused = backup->reused,
                                  .ms = progress_ms(&backup->progress)};
    (void)snprintf(out->path, sizeof out->path, "%s", path);
    for (size_t i = 0; i < backup->shard_count; i++) {
        out->keys += (uint64_t)cluster_number(backup->shards[i].data, "keys");
    }
}

void backup_print(const struct cluster_client *client, const struct backup_result *result)
{
    if (client->output == CLI_JSON) {
        json_t *json = json_object();
        (void)json_object_set_new(json, "directory", json_string(result->path));
        (void)json_object_set_new(json, "shards", json_integer((json_int_t)result->shards));
        (void)json_object_set_new(json, "keys", json_integer((json_int_t)result->keys));
        (void)json_object_set_new(json, "users", json_integer((json_int_t)result->users));
        (void)json_object_set_new(json, "fetched", json_integer((json_int_t)result->fetched));
        (void)json_object_set_new(json, "reused", json_integer((json_int_t)result->reused));
        (void)json_object_set_new(json, "ms", json_integer((json_int_t)result->ms));
        cluster_print_json(json, client->out);
        json_decref(json);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%zu\t%llu\t%llu\t%llu\t%llu\n", result->path,
                      result->shards, (unsigned long long)result->keys,
                      (unsigned long long)result->fetched, (unsigned long long)result->reused,
                      (unsigned long long)result->ms);
    } else {
        const double mebibyte = 1024.0 * 1024.0;
        (void)fprintf(client->out,
                      "%s is complete: %llu keys of %zu shards, %.1f MiB sent by the cluster, %.1f "
                      "MiB taken from an earlier backup, %.1f s\n",
                      result->path, (unsigned long long)result->keys, result->shards,
                      (double)result->fetched / mebibyte, (double)result->reused / mebibyte,
                      (double)result->ms / 1000);
        if (result->users > 0) {
            (void)fprintf(client->out, "it holds %zu users with the hashes of their passwords\n",
                          result->users);
        }
    }
}

/* ---- all of it ---- */

static bool copy_all(struct backup *backup)
{
    const struct backup_request *request = backup->request;
    const bool has_users = !request->skips_users && request->keyspace == NULL;
    if ((has_users && !backup_users_fetch(&request->client, &backup->users)) || !cut_all(backup)) {
        return false;
    }
    backup->renew_at_ms = clock_monotonic_ms();
    for (size_t i = 0; i < backup->shard_count; i++) {
        if (backup_copy_shard(backup, &backup->shards[i]) != Q_OK) {
            return false;
        }
        backup->done_count++;
    }
    json_t *manifest = make_manifest(backup);
    const int result = manifest_store(backup->directory_fd, manifest);
    json_decref(manifest);
    if (result != Q_OK) {
        cluster_complain(&backup->request->client, "writing the backup failed: %s",
                         strerror(errno));
    }
    return result == Q_OK;
}

static bool open_old(struct backup *backup)
{
    char error[400];
    const char *since = backup->request->since;
    if (since == NULL || backup_old_open(&backup->old, since, error, sizeof error)) {
        return true;
    }
    cluster_complain(&backup->request->client, "--since: %s", error);
    return false;
}

bool backup_take(const struct backup_request *request, struct backup_result *out_result)
{
    struct backup backup = {.request = request};
    struct backup_target target = BACKUP_TARGET_CLOSED;
    bool is_complete = false;
    if (open_old(&backup) && cut_client_init(&backup.cuts, &request->client) &&
        backup_target_open(&target, &request->client, request->directory)) {
        backup.directory_fd = target.fd;
        progress_begin(&backup.progress, request->client.errors, "backup");
        is_complete = copy_all(&backup);
        progress_end(&backup.progress);
        is_complete = is_complete && backup_target_publish(&target, &request->client);
    }
    if (is_complete && out_result != NULL) {
        summarize(&backup, target.path, out_result);
    }
    forget_shards(&backup);
    backup_target_close(&target, is_complete);
    backup_old_close(&backup.old);
    json_decref(backup.users);
    cut_client_deinit(&backup.cuts);
    return is_complete;
}

enum cli_exit backup_run(const struct backup_request *request)
{
    struct backup_result result;
    if (!backup_take(request, &result)) {
        return CLI_ERROR;
    }
    backup_print(&request->client, &result);
    return CLI_OK;
}

#include "cli/backup/series.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/folder.h"
#include "cli/backup/target.h"
#include "cli/text/plural.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <time.h>
#include <unistd.h>

#define NAME_SIZE 20
/* Name suffix of a backup that is being written or deleted. */
#define PARTIAL ".partial"

struct series {
    const struct cluster_client *client;
    struct object_store *store; /* Owned, as are `names` and `references`. */
    json_t *names;      /* The backups that the series had when it was opened, oldest first. */
    json_t *references; /* Files that these backups share; see backup_folders_note_references. */
};

/* Facts from a backup's manifest. */
struct summary {
    char cluster[40];
    uint64_t keys;
    uint64_t cut_ms;
    char error[OBJECT_ERROR_SIZE];
};

static void join(const struct series *series, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.3800s/%.255s", object_store_location(series->store), name);
}

/* Returns whether `err` is Q_OK, and prints the store's error if not. */
static bool succeeds(const struct series *series, int err)
{
    if (err != Q_OK) {
        cluster_error(series->client, "%s", object_store_error(series->store));
    }
    return err == Q_OK;
}

/* Reads a backup's manifest and, if `verifies` is set, checks every file. Returns Q_OK, or an error
 * code with a message in out->error. */
static int summarize(const struct series *series,
                     const char *name,
                     bool verifies,
                     struct summary *out)
{
    struct object_store *store = object_store_at(series->store, name);
    json_t *manifest = NULL;
    uint64_t id = 0;
    uint64_t size = 0;
    *out = (struct summary){0};
    int err = manifest_read(store, &manifest, &id, out->error, sizeof out->error);
    if (err == Q_OK) {
        (void)snprintf(out->cluster, sizeof out->cluster, "%s",
                       cluster_string(manifest, "cluster"));
        out->cut_ms = (uint64_t)cluster_number(manifest, "cut_ms");
        backup_folders_note_references(manifest, series->references);
    }
    if (err == Q_OK && verifies) {
        err = manifest_verify(store, manifest, &out->keys, &size, out->error, sizeof out->error);
    }
    json_decref(manifest);
    object_store_close(store);
    return err;
}

/* open_series and list_backups print an error and return false on failure. */
static bool open_series(struct series *series,
                        const struct cluster_client *client,
                        const char *location,
                        const struct object_store_options *storage)
{
    char error[OBJECT_ERROR_SIZE];
    *series = (struct series){.client = client, .references = json_object()};
    /* Messages keep the path as it was given, unless `latest` must be resolved. */
    series->store = strstr(location, SERIES_LATEST) != NULL
                        ? backup_folder_open(location, storage, error, sizeof error)
                        : object_store_open(location, storage, error, sizeof error);
    if (series->store == NULL) {
        cluster_error(client, "%s", error);
    }
    return series->store != NULL;
}

/* Fills series->names. On S3, and in a directory copied from S3, a folder without a manifest is an
 * unfinished or deleted backup, and is left out. Elsewhere such a folder is a damaged backup. */
static bool list_backups(struct series *series)
{
    series->names = backup_folders_list(series->store, SERIES_PATTERN);
    for (size_t i = json_array_size(series->names); i > 0; i--) {
        const char *name = json_string_value(json_array_get(series->names, i - 1));
        struct summary summary;
        if (summarize(series, name, false, &summary) == Q_ENOTFOUND &&
            (!object_store_is_directory(series->store) ||
             json_object_get(series->references, name) != NULL)) {
            (void)json_array_remove(series->names, i - 1);
        }
    }
    return succeeds(series, series->names != NULL ? Q_OK : Q_EIO);
}

static void close_series(struct series *series)
{
    json_decref(series->names);
    json_decref(series->references);
    object_store_close(series->store);
}

/* ---- adding ---- */

/* Locks the series, and removes what interrupted runs have left. */
static bool lock_series(const struct series *series, const char *location)
{
    const int found = object_store_stat(series->store, MANIFEST_NAME, NULL);
    if (found == Q_OK) {
        cluster_error(series->client, "%s is a backup; --keep needs a directory for several",
                      location);
        return false;
    }
    if (!succeeds(series, found == Q_ENOTFOUND ? object_store_lock(series->store) : found)) {
        return false;
    }
    if (!object_store_is_directory(series->store)) {
        return succeeds(series, object_store_sweep(series->store));
    }
    json_t *leftovers = backup_folders_list(series->store, SERIES_PATTERN PARTIAL);
    for (size_t i = 0; i < json_array_size(leftovers); i++) {
        char path[PATH_MAX];
        join(series, json_string_value(json_array_get(leftovers, i)), path);
        (void)backup_remove(path); /* On failure, the next run retries. */
    }
    json_decref(leftovers);
    return true;
}

/* Names the new backup after the current time. Waits for the next second if a folder of that name
 * exists. */
static bool choose_name(const struct series *series, char name[NAME_SIZE])
{
    for (;;) {
        const time_t now = (time_t)(clock_wall_ms() / 1000);
        struct tm parts;
        (void)strftime(name, NAME_SIZE, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
        json_t *same = backup_folders_list(series->store, name);
        const int err = same != NULL ? Q_OK : Q_EIO;
        const size_t count = json_array_size(same);
        json_decref(same);
        if (count == 0) {
            return succeeds(series, err);
        }
        (void)poll(NULL, 0, 100);
    }
}

/* A directory is renamed first, so that an interrupted deletion leaves nothing that looks like a
 * backup. On S3 only the manifest is deleted here, and collect_garbage deletes the data files. */
static bool delete_backup(const struct series *series, const char *name)
{
    char path[PATH_MAX];
    char doomed[PATH_MAX];
    if (!object_store_is_directory(series->store)) {
        (void)snprintf(path, sizeof path, "%s/" MANIFEST_NAME, name);
        return succeeds(series, object_store_delete(series->store, path));
    }
    join(series, name, path);
    (void)snprintf(doomed, sizeof doomed, "%.4080s" PARTIAL, path);
    if (rename(path, doomed) != 0 || !backup_remove(doomed)) {
        cluster_error(series->client, "%s could not be deleted: %s", path, strerror(errno));
        return false;
    }
    return true;
}

static bool collect_garbage(const struct series *series)
{
    char error[OBJECT_ERROR_SIZE];
    if (object_store_is_directory(series->store) ||
        backup_folders_collect(series->store, SERIES_PATTERN, error, sizeof error) == Q_OK) {
        return true;
    }
    cluster_error(series->client, "the files of deleted backups are kept, because %s", error);
    return false;
}

/* Takes a backup and verifies it, deleting it if that fails. `since` is the name of the previous
 * backup, or NULL. */
static bool take_verified(const struct series *series,
                          struct backup_request request,
                          const char *name,
                          const char *since,
                          struct backup_result *result,
                          struct summary *summary)
{
    char path[PATH_MAX];
    char since_path[PATH_MAX];
    join(series, name, path);
    join(series, since != NULL ? since : "", since_path);
    request.directory = path;
    request.since = since != NULL ? since_path : NULL;
    request.may_refer = true;
    request.store =
        object_store_is_directory(series->store) ? NULL : object_store_at(series->store, name);
    const bool is_taken = backup_take(&request, result);
    object_store_close(request.store);
    if (!is_taken || summarize(series, name, true, summary) == Q_OK) {
        return is_taken;
    }
    cluster_error(series->client, "%s", summary->error);
    (void)delete_backup(series, name);
    return false;
}

static bool link_latest(const struct series *series, const char *name)
{
    if (!object_store_is_directory(series->store)) {
        return succeeds(series, object_store_put(series->store, SERIES_LATEST, OBJECT_REPLACE,
                                                 bytes_of_text(name)));
    }
    const char *directory = object_store_location(series->store);
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        cluster_error(series->client, "%s cannot be opened: %s", directory, strerror(errno));
        return false;
    }
    (void)unlinkat(fd, SERIES_LATEST PARTIAL, 0);
    if (symlinkat(name, fd, SERIES_LATEST PARTIAL) != 0 ||
        renameat(fd, SERIES_LATEST PARTIAL, fd, SERIES_LATEST) != 0) {
        /* Some network file systems have no links. */
        cluster_error(series->client, "warning: %s/" SERIES_LATEST " cannot be made: %s", directory,
                      strerror(errno));
        (void)unlinkat(fd, SERIES_LATEST, 0);
    }
    const bool is_durable = fsync(fd) == 0;
    (void)close(fd);
    return is_durable;
}

/* Loads the manifest that `latest` points to. The caller owns it. Returns NULL on failure, with a
 * message in `error`. */
static json_t *load_latest(const struct series *series,
                           const struct object_store_options *storage,
                           char error[OBJECT_ERROR_SIZE])
{
    char path[PATH_MAX];
    uint64_t id = 0;
    join(series, SERIES_LATEST, path);
    struct object_store *latest = backup_folder_open(path, storage, error, OBJECT_ERROR_SIZE);
    json_t *manifest = latest != NULL ? manifest_load(latest, &id, error, OBJECT_ERROR_SIZE) : NULL;
    object_store_close(latest);
    return manifest;
}

/* Returns whether `latest` must keep pointing to a backup of another cluster. A scheduled backup
 * may run on a new cluster before that has been restored from `latest`. */
static bool leaves_latest(const struct series *series,
                          const struct object_store_options *storage,
                          const struct summary *added)
{
    if (added->keys > 0) {
        return false;
    }
    char error[OBJECT_ERROR_SIZE];
    json_t *manifest = load_latest(series, storage, error);
    const char *cluster = cluster_string(manifest, "cluster");
    const bool is_foreign = cluster != NULL && strcmp(cluster, added->cluster) != 0;
    json_decref(manifest);
    if (is_foreign) {
        cluster_error(series->client,
                      "warning: " SERIES_LATEST " stays at a backup of another cluster, because "
                      "this one has no keys");
    }
    return is_foreign;
}

/* Deletes this cluster's backups other than the newest `keep`. The backup just taken counts as one
 * of these, but is not in series->names. */
static bool prune(const struct series *series, const char *cluster, size_t keep)
{
    const struct cluster_client *client = series->client;
    bool is_done = true;
    size_t kept = 1;
    for (size_t i = json_array_size(series->names); i > 0; i--) {
        const char *name = json_string_value(json_array_get(series->names, i - 1));
        /* In a series copied from S3, later backups may need the files in this directory. */
        const bool is_needed = object_store_is_directory(series->store) &&
                               json_object_get(series->references, name) != NULL;
        char path[PATH_MAX];
        struct summary summary;
        join(series, name, path);
        if (summarize(series, name, false, &summary) != Q_OK) {
            cluster_error(client, "warning: %s; it is not deleted", summary.error);
        } else if (strcmp(summary.cluster, cluster) != 0) {
            cluster_error(client, "note: %s is of another cluster, and is not deleted", path);
        } else if (++kept > keep && !is_needed) {
            cluster_error(client, "deleting %s, which is not among the newest %zu", path, keep);
            is_done = delete_backup(series, name) && is_done;
        }
    }
    return collect_garbage(series) && is_done;
}

static bool add_to(const struct series *series, const struct backup_request *request, size_t keep)
{
    char name[NAME_SIZE];
    struct backup_result result;
    struct summary summary;
    const char *since =
        json_string_value(json_array_get(series->names, json_array_size(series->names) - 1));
    /* A forgotten key must not put a plain backup among encrypted ones. */
    if (since != NULL && summarize(series, since, false, &summary) == Q_EINVAL) {
        cluster_error(series->client, "%s. All backups of a series have the same key, or none",
                      summary.error);
        return false;
    }
    if (!choose_name(series, name)) {
        return false;
    }
    bool is_taken = take_verified(series, *request, name, since, &result, &summary);
    if (!is_taken && since != NULL && summarize(series, since, true, &summary) != Q_OK) {
        cluster_error(series->client, "%s; taking a full backup instead", summary.error);
        is_taken = take_verified(series, *request, name, NULL, &result, &summary);
    }
    if (!is_taken ||
        (!leaves_latest(series, &request->storage, &summary) && !link_latest(series, name))) {
        return false;
    }
    backup_report(request);
    backup_print(series->client, &result);
    return prune(series, summary.cluster, keep);
}

enum cli_exit backup_series_add(const struct backup_request *request, size_t keep)
{
    struct series series;
    const bool is_done =
        open_series(&series, &request->client, request->directory, &request->storage) &&
        lock_series(&series, request->directory) && list_backups(&series) &&
        add_to(&series, request, keep);
    close_series(&series);
    return is_done ? CLI_OK : CLI_ERROR;
}

/* ---- verifying ---- */

static bool verify_one(const struct series *series,
                       const char *name,
                       const char *path,
                       json_t *reports)
{
    const struct cluster_client *client = series->client;
    struct summary summary;
    const bool is_sound = summarize(series, name, true, &summary) == Q_OK;
    if (!is_sound) {
        cluster_error(client, "%s", summary.error);
    }
    if (client->output == CLI_JSON) {
        (void)json_array_append_new(reports, json_pack("{so* sb sI sI}", "directory",
                                                       json_string(path), "verified", is_sound,
                                                       "keys", (json_int_t)summary.keys, "cut_ms",
                                                       (json_int_t)summary.cut_ms));
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%" PRIu64 "\t%s\n", path, summary.keys,
                      is_sound ? "verified" : "damaged");
    } else if (is_sound) {
        const double hours = ((double)clock_wall_ms() - (double)summary.cut_ms) / 3600000;
        (void)fprintf(client->out, "%s is a sound backup of %" PRIu64 " %s, %.1f hours old\n", path,
                      summary.keys, plural(summary.keys, "key", "keys"), hours);
    }
    return is_sound;
}

/* Checks that `latest` points to a readable manifest. On S3, only this distinguishes a backup that
 * has lost its manifest from a deleted one. */
static bool verify_latest(const struct series *series, const struct object_store_options *storage)
{
    if (object_store_stat(series->store, SERIES_LATEST, NULL) != Q_OK) {
        return true;
    }
    char error[OBJECT_ERROR_SIZE];
    json_t *manifest = load_latest(series, storage, error);
    if (manifest == NULL) {
        cluster_error(series->client, "%s", error);
        return false;
    }
    json_decref(manifest);
    return true;
}

enum cli_exit backup_series_verify(const struct cluster_client *client,
                                   const char *directory,
                                   const struct object_store_options *storage)
{
    struct series series;
    json_t *reports = json_array();
    bool is_sound = open_series(&series, client, directory, storage) && list_backups(&series) &&
                    verify_latest(&series, storage);
    if (is_sound && json_array_size(series.names) == 0) {
        is_sound = verify_one(&series, "", directory, reports);
    }
    for (size_t i = 0; i < json_array_size(series.names); i++) {
        const char *name = json_string_value(json_array_get(series.names, i));
        char path[PATH_MAX];
        join(&series, name, path);
        is_sound &= verify_one(&series, name, path, reports);
    }
    if (client->output == CLI_JSON) {
        cluster_print_json(reports, client->out);
    }
    json_decref(reports);
    close_series(&series);
    return is_sound ? CLI_OK : CLI_ERROR;
}

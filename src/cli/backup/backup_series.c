#include "cli/backup/backup_series.h"

#include "base/err.h"
#include "base/glob.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/backup/backup_target.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define NAME_PATTERN "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z"
#define NAME_SIZE    20
/* Of a backup that is being written or deleted. */
#define PARTIAL    ".partial"
#define ERROR_SIZE 600

/* What a backup says of itself. */
struct summary {
    char cluster[40];
    uint64_t keys;
    uint64_t cut_ms;
    char error[ERROR_SIZE];
};

static int is_complete(const struct dirent *entry)
{
    return glob_matches(bytes_of_text(NAME_PATTERN), bytes_of_text(entry->d_name), GLOB_EXACT);
}

static int is_partial(const struct dirent *entry)
{
    return glob_matches(bytes_of_text(NAME_PATTERN PARTIAL), bytes_of_text(entry->d_name),
                        GLOB_EXACT);
}

static void join(const char *directory, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.3800s/%.255s", directory, name);
}

/* The paths of the entries that `accepts`, the oldest first. The caller owns the result. */
static json_t *list_paths(const char *directory, int (*accepts)(const struct dirent *entry))
{
    struct dirent **entries = NULL;
    json_t *paths = json_array();
    const int count = scandir(directory, &entries, accepts, alphasort);
    for (int i = 0; i < count; i++) {
        char path[PATH_MAX];
        join(directory, entries[i]->d_name, path);
        (void)json_array_append_new(paths, json_string_nocheck(path));
        heap_free(entries[i]);
    }
    heap_free(entries);
    return paths;
}

/* Reads the manifest, and with `verifies` every file. False: out->error says what is wrong. */
static bool summarize(const char *path, bool verifies, struct summary *out)
{
    int fd = -1;
    uint64_t id = 0;
    uint64_t size = 0;
    char problem[ERROR_SIZE / 2];
    *out = (struct summary){0};
    json_t *manifest = manifest_load(path, &fd, &id, out->error, sizeof out->error);
    if (manifest == NULL) {
        return false;
    }
    (void)snprintf(out->cluster, sizeof out->cluster, "%s",
                   json_string_value(json_object_get(manifest, "cluster")));
    out->cut_ms = (uint64_t)cluster_number(manifest, "cut_ms");
    const bool is_sound = !verifies || manifest_verify(fd, manifest, &out->keys, &size, problem,
                                                       sizeof problem) == Q_OK;
    if (!is_sound) {
        (void)snprintf(out->error, sizeof out->error, "%.290s/%s", path, problem);
    }
    json_decref(manifest);
    (void)close(fd);
    return is_sound;
}

/* ---- adding ---- */

/* The locked directory; -1 after a message. */
static int open_series(const struct cluster_client *client, const char *directory)
{
    const bool exists = mkdir(directory, 0700) == 0 || errno == EEXIST;
    const int fd = exists ? open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fd < 0) {
        cluster_complain(client, "%s cannot be opened: %s", directory, strerror(errno));
        return -1;
    }
    if (faccessat(fd, MANIFEST_NAME, F_OK, 0) == 0) {
        cluster_complain(client, "%s is a backup; --keep needs a directory for several", directory);
    } else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        cluster_complain(client, "another backup is being written to %s", directory);
    } else {
        return fd;
    }
    (void)close(fd);
    return -1;
}

/* Waits for the next second if this one has a backup already. */
static void choose_name(int fd, char name[NAME_SIZE])
{
    for (;;) {
        const time_t now = (time_t)(clock_wall_ms() / 1000);
        struct tm parts;
        (void)strftime(name, NAME_SIZE, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
        if (faccessat(fd, name, F_OK, 0) != 0) {
            return;
        }
        (void)poll(NULL, 0, 100);
    }
}

/* It is renamed first, so that an interrupted deletion leaves nothing that looks like a backup. */
static bool delete_backup(const struct cluster_client *client, const char *path)
{
    char doomed[PATH_MAX];
    (void)snprintf(doomed, sizeof doomed, "%.4080s" PARTIAL, path);
    if (rename(path, doomed) != 0 || !backup_remove(doomed)) {
        cluster_complain(client, "%s could not be deleted: %s", path, strerror(errno));
        return false;
    }
    return true;
}

static bool take_verified(const struct backup_request *request,
                          struct backup_result *result,
                          struct summary *summary)
{
    if (!backup_take(request, result)) {
        return false;
    }
    if (summarize(request->directory, true, summary)) {
        return true;
    }
    cluster_complain(&request->client, "%s", summary->error);
    (void)delete_backup(&request->client, request->directory);
    return false;
}

static bool link_latest(const struct backup_request *request, int fd, const char *name)
{
    (void)unlinkat(fd, SERIES_LATEST PARTIAL, 0);
    if (symlinkat(name, fd, SERIES_LATEST PARTIAL) != 0 ||
        renameat(fd, SERIES_LATEST PARTIAL, fd, SERIES_LATEST) != 0) {
        /* Some network file systems have no links. */
        cluster_complain(&request->client, "warning: %s/" SERIES_LATEST " cannot be made: %s",
                         request->directory, strerror(errno));
        (void)unlinkat(fd, SERIES_LATEST, 0);
    }
    return fsync(fd) == 0;
}

/* `older` lacks the new backup, which counts as the first of those that are kept. */
static bool prune(const struct cluster_client *client,
                  const json_t *older,
                  const char *cluster,
                  size_t keep)
{
    bool is_done = true;
    size_t kept = 1;
    for (size_t i = json_array_size(older); i > 0; i--) {
        const char *path = json_string_value(json_array_get(older, i - 1));
        struct summary summary;
        if (!summarize(path, false, &summary)) {
            cluster_complain(client, "warning: %s; it is not deleted", summary.error);
        } else if (strcmp(summary.cluster, cluster) != 0) {
            cluster_complain(client, "note: %s is of another cluster, and is not deleted", path);
        } else if (++kept > keep) {
            cluster_complain(client, "deleting %s, which is not among the newest %zu", path, keep);
            is_done = delete_backup(client, path) && is_done;
        }
    }
    return is_done;
}

static bool add_to(const struct backup_request *request, int fd, const json_t *older, size_t keep)
{
    char name[NAME_SIZE];
    char path[PATH_MAX];
    choose_name(fd, name);
    join(request->directory, name, path);
    struct backup_request own = *request;
    struct backup_result result;
    struct summary summary;
    own.directory = path;
    own.since = json_string_value(json_array_get(older, json_array_size(older) - 1));
    bool is_taken = take_verified(&own, &result, &summary);
    if (!is_taken && own.since != NULL && !summarize(own.since, true, &summary)) {
        cluster_complain(&request->client, "%s; taking a full backup instead", summary.error);
        own.since = NULL;
        is_taken = take_verified(&own, &result, &summary);
    }
    if (!is_taken || !link_latest(request, fd, name)) {
        return false;
    }
    backup_report(request);
    backup_print(&request->client, &result);
    return prune(&request->client, older, summary.cluster, keep);
}

enum cli_exit backup_series_add(const struct backup_request *request, size_t keep)
{
    const int fd = open_series(&request->client, request->directory);
    if (fd < 0) {
        return CLI_ERROR;
    }
    json_t *leftovers = list_paths(request->directory, is_partial);
    for (size_t i = 0; i < json_array_size(leftovers); i++) {
        (void)backup_remove(json_string_value(json_array_get(leftovers, i))); /* Or next time. */
    }
    json_t *older = list_paths(request->directory, is_complete);
    const bool is_done = add_to(request, fd, older, keep);
    json_decref(leftovers);
    json_decref(older);
    (void)close(fd);
    return is_done ? CLI_OK : CLI_ERROR;
}

/* ---- verifying ---- */

static bool verify_one(const struct cluster_client *client, const char *path, json_t *reports)
{
    struct summary summary;
    const bool is_sound = summarize(path, true, &summary);
    if (!is_sound) {
        cluster_complain(client, "%s", summary.error);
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
        (void)fprintf(client->out, "%s is a sound backup of %" PRIu64 " keys, %.1f hours old\n",
                      path, summary.keys, hours);
    }
    return is_sound;
}

enum cli_exit backup_series_verify(const struct cluster_client *client, const char *directory)
{
    json_t *paths = list_paths(directory, is_complete);
    json_t *reports = json_array();
    if (json_array_size(paths) == 0) {
        (void)json_array_append_new(paths, json_string_nocheck(directory));
    }
    bool is_sound = true;
    for (size_t i = 0; i < json_array_size(paths); i++) {
        is_sound &= verify_one(client, json_string_value(json_array_get(paths, i)), reports);
    }
    if (client->output == CLI_JSON) {
        cluster_print_json(reports, client->out);
    }
    json_decref(paths);
    json_decref(reports);
    return is_sound ? CLI_OK : CLI_ERROR;
}

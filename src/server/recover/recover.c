#include "server/recover/recover.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/text/hex.h"
#include "cli/text/text_file.h"
#include "core/cluster/version.h"
#include "node/context/data_version.h"
#include "node/offline/recover/proof.h"
#include "server/directory/data_directory.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define REPORT_SIZE_MAX ((size_t)1 << 30)

/* A directory that is open, with its state. */
struct open_directory {
    char path[RECOVER_PATH_MAX]; /* Absolute. */
    struct data_directory lock;
    struct recover_disk disk;
};

struct recover_case *recover_case_new(const struct cluster_client *client)
{
    struct recover_case *all = heap_alloc(sizeof *all);
    all->client = client;
    return all;
}

void recover_case_free(struct recover_case *all)
{
    recover_plan_deinit(&all->plan);
    for (size_t i = 0; i < all->count; i++) {
        recover_survey_deinit(&all->surveys[i]);
    }
    heap_free(all);
}

/* ---- directories ---- */

static void close_directory(struct open_directory *directory)
{
    if (directory->disk.engine != NULL) {
        directory->disk.engine->ops->close(directory->disk.engine);
    }
    os_files_free(directory->disk.files);
    data_directory_close(&directory->lock);
}

static enum cli_exit exit_of(int err)
{
    return err == Q_ELOCKED ? CLI_LOCKED : CLI_ERROR;
}

/* Opens the directory read-only, or for writing if `writes` is set. */
static enum cli_exit open_directory(const struct cluster_client *client,
                                    const char *path,
                                    bool writes,
                                    struct open_directory *out)
{
    char error[1024];
    char state[RECOVER_PATH_MAX + 8];
    char absolute[PATH_MAX];
    *out = (struct open_directory){.lock = {.lock_fd = -1}};
    if (realpath(path, absolute) == NULL || strlen(absolute) >= sizeof out->path) {
        cluster_error(client, "cannot open data directory %s: %s", path, strerror(errno));
        return CLI_ERROR;
    }
    memcpy(out->path, absolute, strlen(absolute) + 1);
    (void)snprintf(state, sizeof state, "%s/db", out->path);
    int err = data_directory_inspect(out->path, &out->lock, error, sizeof error);
    if (err == Q_OK && writes) {
        data_directory_close(&out->lock); /* It is a data directory; reopen it as a node would. */
        err = data_directory_open(out->path, &out->lock, error, sizeof error);
    }
    if (err == Q_OK) {
        err = writes ? rocks_open(state, &out->disk.engine, error, sizeof error)
                     : rocks_open_to_read(state, &out->disk.engine, error, sizeof error);
    }
    if (err == Q_OK) {
        out->disk.files = os_files_new(out->path);
        return CLI_OK;
    }
    cluster_error(client, "%s", error);
    close_directory(out);
    return exit_of(err);
}

/* True if a snapshot awaits installation. Only a starting node can install it, since a survey must
 * not write. */
static bool has_staged_snapshot(const char *directory)
{
    char path[RECOVER_PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/snapshots/install", directory);
    if (access(path, F_OK) == 0) {
        return true;
    }
    (void)snprintf(path, sizeof path, "%s/snapshots/ingest", directory);
    return access(path, F_OK) == 0;
}

/* A node with such a directory would wait for its lost peers (server/old_data/wait.h). */
static bool is_old(struct files *files)
{
    uint16_t version = 0;
    return data_version_load(files, &version) == Q_OK && version < CLUSTER_VERSION_MIN;
}

static enum cli_exit add_survey(struct recover_case *all,
                                const struct recover_survey *survey,
                                const char *directory)
{
    if (all->count == CLUSTER_NODES_MAX) {
        cluster_error(all->client, "more directories than a cluster has nodes (%d)",
                      CLUSTER_NODES_MAX);
        return CLI_USAGE;
    }
    struct recover_place *place = &all->places[all->count];
    place->node = survey->self;
    (void)snprintf(place->directory, sizeof place->directory, "%s", directory);
    all->surveys[all->count++] = *survey;
    return CLI_OK;
}

static void warn_of_wrong_counts(const struct cluster_client *client,
                                 const struct recover_survey *survey,
                                 const char *directory)
{
    for (size_t i = 0; i < survey->row_count; i++) {
        const struct recover_row *row = &survey->rows[i];
        if (row->scan_error != Q_OK) {
            cluster_error(client, "warning: %s: the keys of group %u cannot all be read: %s",
                          directory, row->group, err_text(row->scan_error));
        } else if (key_tally_differs(&row->tally)) {
            cluster_error(client, "warning: %s: group %u has %llu keys, but has counted %llu",
                          directory, row->group, (unsigned long long)row->tally.read,
                          (unsigned long long)row->tally.stored);
        }
    }
}

enum cli_exit recover_add_directory(struct recover_case *all, const char *path)
{
    struct open_directory directory;
    const enum cli_exit opened = open_directory(all->client, path, false, &directory);
    if (opened != CLI_OK) {
        return opened;
    }
    struct recover_survey survey;
    char error[1024] = "";
    enum cli_exit result = CLI_ERROR;
    if (recover_survey_take(&directory.disk, &survey, error, sizeof error) == Q_OK) {
        warn_of_wrong_counts(all->client, &survey, directory.path);
        result = add_survey(all, &survey, directory.path);
        if (result != CLI_OK) {
            recover_survey_deinit(&survey);
        }
    } else if (has_staged_snapshot(directory.path)) {
        cluster_error(all->client,
                      "%s: its node was about to install a snapshot. Start it once %s, "
                      "alone, which ends that, stop it, and try again",
                      directory.path,
                      is_old(directory.disk.files) ? "with --upgrade-without all" : "as usual");
    } else {
        cluster_error(all->client, "%s: %s", directory.path, error);
    }
    close_directory(&directory);
    return result;
}

/* New files have mode 0600, so a service that runs as the directory's owner cannot open those that
 * root has written. */
static void warn_of_other_owner(const struct cluster_client *client, const char *directory)
{
    struct stat status;
    if (stat(directory, &status) == 0 && status.st_uid != 0 && geteuid() == 0) {
        cluster_error(client,
                      "warning: the new files belong to root. Before you start the node, run "
                      "chown -R %u:%u %s",
                      status.st_uid, status.st_gid, directory);
    }
}

enum cli_exit recover_apply_to(const struct recover_case *all, const char *path)
{
    struct open_directory directory;
    const enum cli_exit opened = open_directory(all->client, path, true, &directory);
    if (opened != CLI_OK) {
        return opened;
    }
    char error[1024] = "";
    const int err = recover_apply(&directory.disk, &all->plan, error, sizeof error);
    if (err != Q_OK) {
        cluster_error(all->client, "%s: %s", directory.path, error);
    } else {
        char kept[64];
        (void)snprintf(kept, sizeof kept, RECOVER_KEPT_FORMAT,
                       (unsigned long long)all->plan.former_id);
        (void)fprintf(all->client->out,
                      "%s belongs to cluster %016llx now; its old identity and map are in %s/%s\n",
                      directory.path, (unsigned long long)all->plan.map->cluster_id, directory.path,
                      kept);
    }
    warn_of_other_owner(all->client, directory.path);
    close_directory(&directory);
    return err == Q_OK ? CLI_OK : CLI_ERROR;
}

/* ---- reports ---- */

static bool read_hex(const char *text, struct buf *out)
{
    const size_t size = strlen(text) / 2;
    const bool is_read = hex_read(bytes_of_text(text), buf_reserve(out, size), size);
    buf_added(out, is_read ? size : 0);
    return is_read;
}

static enum cli_exit add_reported(struct recover_case *all,
                                  const char *path,
                                  const json_t *survivor)
{
    const char *text = json_string_value(json_object_get(survivor, "survey"));
    const char *directory = json_string_value(json_object_get(survivor, "directory"));
    struct buf bytes = {0};
    struct recover_survey survey;
    enum cli_exit result = CLI_ERROR;
    if (text != NULL && directory != NULL && read_hex(text, &bytes) &&
        recover_survey_read(buf_bytes(&bytes), &survey) == Q_OK) {
        result = add_survey(all, &survey, directory);
        if (result != CLI_OK) {
            recover_survey_deinit(&survey);
        }
    } else {
        cluster_error(all->client,
                      "%s: a survey in it is damaged, or of another version of this program: "
                      "make the report anew with this one",
                      path);
    }
    buf_deinit(&bytes);
    return result;
}

enum cli_exit recover_add_report(struct recover_case *all, const char *path)
{
    json_error_t reason;
    struct buf text = {0};
    const bool is_read =
        text_file_read(path, REPORT_SIZE_MAX, &text, reason.text, sizeof reason.text);
    json_t *report =
        is_read ? json_loadb((const char *)buf_bytes(&text).data, buf_size(&text), 0, &reason)
                : NULL;
    buf_deinit(&text);
    const json_t *survivors = json_object_get(report, "survivors");
    const char *plan = json_string_value(json_object_get(report, "plan"));
    enum cli_exit result = CLI_OK;
    if (json_array_size(survivors) == 0 || plan == NULL ||
        !hex_read_u64(bytes_of_text(plan), &all->named_plan)) {
        cluster_error(all->client, "%s is not a report of quorate recover plan -o json%s%s", path,
                      report == NULL ? ": " : "", report == NULL ? reason.text : "");
        result = CLI_ERROR;
    }
    for (size_t i = 0; i < json_array_size(survivors) && result == CLI_OK; i++) {
        result = add_reported(all, path, json_array_get(survivors, i));
    }
    json_decref(report);
    return result;
}

/* ---- the plan ---- */

enum cli_exit recover_decide(struct recover_case *all)
{
    char error[400];
    Q_CHECK(all->count > 0);
    int err = recover_plan_make(all->surveys, all->count, &all->plan, error, sizeof error);
    while (err == Q_OK && all->plan.torn_keyspace != KEYSPACE_NONE && all->reshard != NULL) {
        recover_choose_shards(all->surveys, all->count, all->plan.torn_keyspace,
                              strcmp(all->reshard, "finish") == 0);
        recover_plan_deinit(&all->plan);
        err = recover_plan_make(all->surveys, all->count, &all->plan, error, sizeof error);
    }
    if (err != Q_OK) {
        cluster_error(all->client, "%s", error);
        return CLI_ERROR;
    }
    if (all->plan.torn_keyspace != KEYSPACE_NONE) {
        cluster_error(
            all->client,
            "keyspace %s was at the end of a reshard. Its old shards and its new ones may "
            "each have keys that the others lack, and a plan keeps one set. If no "
            "directory is missing, copy them all, and choose with `recover plan --reshard "
            "cancel` or `finish`. A recovery of the copies gives the other set",
            cluster_map_keyspace(all->plan.old_map, all->plan.torn_keyspace)->name.text);
    }
    if (!recover_keeps_functions(&all->plan) && !recover_is_needless(all)) {
        cluster_error(
            all->client,
            "warning: this plan loses ALL function libraries and loaded scripts, because no sound "
            "replica of group 0 is left. "
            "Afterwards, load them from their source files, or with FUNCTION RESTORE from "
            "a FUNCTION DUMP, which needs a majority. A backup of the whole cluster has them too");
    }
    return CLI_OK;
}

bool recover_is_needless(const struct recover_case *all)
{
    for (size_t i = 0; i < all->plan.group_count; i++) {
        if (all->plan.groups[i].fate != RECOVER_WHOLE) {
            return false;
        }
    }
    return !all->surveys[0].is_removed;
}

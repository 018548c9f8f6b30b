#include "server/directory/removed_data.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "node/context/data_version.h"
#include "node/context/options.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/removal.h"
#include "node/control/membership/boot/auto_join.h"
#include "node/control/membership/set_aside.h"
#include "server/directory/aside_directory.h"
#include "server/directory/data_directory.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MOVING_NAME     ASIDE_REMOVED ASIDE_MOVING
#define PREPARED_SUFFIX ".rejoining"

static void moving_path(const char *directory, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/" MOVING_NAME, directory);
}

/* Turns the set-aside files in `moving` into a data directory of their own, marked so that no node
 * starts on it. */
static int complete(struct files *files, const char *moving, const struct removal *removal)
{
    struct files *aside = os_files_new(moving);
    uint16_t version = 0;
    int err = aside != NULL ? data_version_load(files, &version) : Q_EIO;
    err = err == Q_OK ? data_version_raise(aside, version) : err;
    err = err == Q_OK ? removal_store(aside, removal) : err;
    os_files_free(aside);
    return err;
}

/* Resets the directory's format version to 1, so that the emptied node can be added to a cluster of
 * any version. */
static int reset_version(struct files *files)
{
    char text[32];
    (void)snprintf(text, sizeof text, DATA_VERSION_FORMAT, DATA_VERSION_EMPTY);
    return whole_file_replace(files, DATA_VERSION_PATH, DATA_VERSION_PATH_NEW, bytes_of_text(text));
}

/* Every step may be repeated. The last one ends the pending state. */
static int clear(const char *directory, struct files *files)
{
    char moving[PATH_MAX];
    char name[ASIDE_NAME_SIZE];
    struct removal removal;
    moving_path(directory, moving);
    int err = removal_load(files, &removal);
    if (err != Q_OK) {
        return err;
    }
    if (!aside_directory_fill(directory, ASIDE_REMOVED)) {
        return errno == ENOSPC ? Q_ENOSPC : Q_EIO;
    }
    removal.rejoins = false; /* No node may start on the data that is set aside. */
    err = complete(files, moving, &removal);
    err = err == Q_OK ? reset_version(files) : err;
    if (err != Q_OK) {
        return err;
    }
    if (!removal.keeps_data) {
        log_event(LOG_WARN, "starting_over", "data=\"%s\" reason=\"%s\"", directory,
                  "this node has left the cluster: its data is deleted, and it can be added again");
        return data_directory_remove(moving);
    }
    if (!aside_directory_commit(directory, ASIDE_REMOVED, ASIDE_MOVING, name)) {
        return Q_EIO;
    }
    log_event(LOG_WARN, "starting_over", "data=\"%s/%s\" reason=\"%s\"", directory, name,
              "this node was removed before it handed over its data, which is set aside there");
    return Q_OK;
}

/* Renames `from` to DIRECTORY.removed-TIME, with the first unused time from `at` on. */
static bool rename_beside(
    const char *from, const char *directory, int64_t at, char *out_path, size_t path_size)
{
    do {
        (void)snprintf(out_path, path_size, "%s." ASIDE_REMOVED "%" PRId64, directory, at++);
    } while (access(out_path, F_OK) == 0);
    return rename(from, out_path) == 0;
}

bool removed_data_is_pending(const char *directory)
{
    char moving[PATH_MAX];
    struct removal removal;
    moving_path(directory, moving);
    struct files *files = os_files_new(directory);
    const bool is_pending =
        files != NULL && (access(moving, F_OK) == 0 || removal_is_pending(files, &removal));
    os_files_free(files);
    return is_pending;
}

bool removed_data_rejoins(const char *directory)
{
    if (!removed_data_is_pending(directory)) {
        return false;
    }
    struct removal removal;
    struct files *files = os_files_new(directory);
    const bool rejoins = files != NULL && removal_load(files, &removal) == Q_OK && removal.rejoins;
    os_files_free(files);
    return rejoins;
}

int removed_data_clear(const char *directory, char *error, size_t error_size)
{
    if (!removed_data_is_pending(directory)) {
        return Q_OK;
    }
    struct data_directory lock;
    int err = data_directory_open(directory, &lock, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    struct files *files = os_files_new(directory);
    err = files != NULL ? clear(directory, files) : Q_EIO;
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "this node was removed from its cluster, but its files cannot be moved to "
                       "%s/" MOVING_NAME ": %s",
                       directory, err_text(err));
        log_event(LOG_ERROR, "start_over_failed", "data=\"%s\" reason=\"%s\"", directory,
                  err_text(err));
    }
    os_files_free(files);
    data_directory_close(&lock);
    return err;
}

bool removed_data_move_beside(const char *directory, char *out_path, size_t path_size)
{
    struct aside_list inside = aside_directory_list(directory, ASIDE_REMOVED, REMOVAL_PATH);
    while (inside.count > 0) {
        char path[PATH_MAX + ASIDE_NAME_SIZE];
        (void)snprintf(path, sizeof path, "%s/" ASIDE_REMOVED "%" PRId64, directory, inside.newest);
        if (!rename_beside(path, directory, inside.newest, out_path, path_size)) {
            return false;
        }
        inside = aside_directory_list(directory, ASIDE_REMOVED, REMOVAL_PATH);
    }
    return rename_beside(directory, directory, (int64_t)(clock_wall_ms() / 1000), out_path,
                         path_size);
}

/* Creates the empty directory `prepared`, or reuses that of an interrupted attempt. */
static int prepare_empty(const char *prepared,
                         const char *directory,
                         const struct node_options *options,
                         char *error,
                         size_t error_size)
{
    struct data_directory opened;
    int err = data_directory_open(prepared, &opened, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    if (options->contact_count == 0) {
        struct files *removed = os_files_new(directory);
        struct files *empty = os_files_new(prepared);
        err = removed != NULL && empty != NULL ? auto_join_remember_cluster(options, removed, empty)
                                               : Q_EIO;
        os_files_free(empty);
        os_files_free(removed);
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "cannot record its cluster in %s: %s", prepared,
                       err_text(err));
    }
    data_directory_close(&opened);
    return err;
}

int removed_data_replace(const char *directory,
                         const struct node_options *options,
                         char *out_aside,
                         size_t aside_size,
                         char *error,
                         size_t error_size)
{
    char real[PATH_MAX];
    char prepared[PATH_MAX + sizeof PREPARED_SUFFIX];
    if (realpath(directory, real) == NULL) {
        (void)snprintf(error, error_size, "cannot find it: %s", strerror(errno));
        return Q_EIO;
    }
    (void)snprintf(prepared, sizeof prepared, "%s" PREPARED_SUFFIX, real);
    const int err = prepare_empty(prepared, real, options, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    if (!removed_data_move_beside(real, out_aside, aside_size)) {
        (void)snprintf(error, error_size, "cannot rename it: %s", strerror(errno));
        (void)data_directory_remove(prepared); /* The old directory is still in place. */
        return Q_EIO;
    }
    return removed_data_finish_replace(real, error, error_size);
}

int removed_data_finish_replace(const char *directory, char *error, size_t error_size)
{
    char real[PATH_MAX];
    char prepared[PATH_MAX + sizeof PREPARED_SUFFIX];
    char version[PATH_MAX + sizeof DATA_VERSION_PATH + 1];
    if (realpath(directory, real) == NULL) {
        (void)snprintf(real, sizeof real, "%s", directory);
        for (size_t size = strlen(real); size > 1 && real[size - 1] == '/'; size--) {
            real[size - 1] = '\0';
        }
    }
    (void)snprintf(prepared, sizeof prepared, "%s" PREPARED_SUFFIX, real);
    (void)snprintf(version, sizeof version, "%s/" DATA_VERSION_PATH, real);
    if (access(prepared, F_OK) != 0 || access(version, F_OK) == 0) {
        return Q_OK;
    }
    /* This also replaces an empty directory, which a service manager may have created. */
    if (rename(prepared, real) != 0 || !data_directory_sync_name(real)) {
        (void)snprintf(error, error_size, "cannot rename %s to %s: %s", prepared, real,
                       strerror(errno));
        return Q_EIO;
    }
    return Q_OK;
}

bool removed_data_report(const char *directory, struct control *control)
{
    char real[PATH_MAX];
    char path[PATH_MAX + ASIDE_NAME_SIZE];
    char prefix[PATH_MAX + ASIDE_NAME_SIZE];
    if (realpath(directory, real) == NULL) {
        return false;
    }
    (void)snprintf(path, sizeof path, "%s/..", real);
    (void)snprintf(prefix, sizeof prefix, "%s." ASIDE_REMOVED, strrchr(real, '/') + 1);
    /* --auto-join also keeps directories whose data was fully moved to other nodes. Those lack
     * REMOVAL_PATH and are not counted. */
    const struct aside_list beside = aside_directory_list(path, prefix, REMOVAL_PATH);
    const struct aside_list inside = aside_directory_list(real, ASIDE_REMOVED, REMOVAL_PATH);
    const bool is_inside = inside.newest > beside.newest;
    (void)snprintf(path, sizeof path, "%s%c" ASIDE_REMOVED "%" PRId64, real, is_inside ? '/' : '.',
                   is_inside ? inside.newest : beside.newest);
    const struct aside_list writes = aside_directory_list(real, HANDOVER_PREFIX, NULL);
    if (writes.newest > inside.newest && writes.newest > beside.newest) {
        (void)snprintf(path, sizeof path, "%s/" HANDOVER_PREFIX "%" PRId64, real, writes.newest);
    }
    const uint32_t count = inside.count + beside.count + writes.count;
    struct removal removal;
    struct files *only = count == 1 ? os_files_new(path) : NULL;
    node_note_set_aside(control, count, path,
                        only != NULL && removal_load(only, &removal) == Q_OK &&
                            removal.is_redundant);
    os_files_free(only);
    return count > 0;
}

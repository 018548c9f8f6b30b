#include "cli/backup/folder.h"

#include "base/err.h"
#include "base/text/glob.h"
#include "cli/backup/format/manifest.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

/* ---- one folder ---- */

/* *store is a location that ends in `latest`. If an object of that name exists, it holds the name
 * of a sibling folder, and *store is replaced by that folder. Returns false on failure, with a
 * message in `error`. */
static bool follow_latest(struct object_store **store, char *error, size_t error_size)
{
    struct object_store *parent = object_store_at(*store, "..");
    struct buf text = {0};
    const int err = object_store_get(parent, SERIES_LATEST, DATA_FILE_FOLDER_SIZE, &text);
    buf_append_uint(&text, 0, 1);
    const char *name = (const char *)buf_bytes(&text).data;
    const bool is_link = err == Q_OK && manifest_is_folder_name(name);
    if (is_link) {
        object_store_close(*store);
        *store = object_store_at(parent, name);
    } else if (err == Q_OK) {
        (void)snprintf(error, error_size, "%s is damaged: it names no backup",
                       object_store_location(*store));
    } else if (err != Q_ENOTFOUND) {
        (void)snprintf(error, error_size, "%s", object_store_error(parent));
    }
    buf_deinit(&text);
    object_store_close(parent);
    return is_link || err == Q_ENOTFOUND;
}

struct object_store *backup_folder_open(const char *location,
                                        const struct object_store_options *options,
                                        char *error,
                                        size_t error_size)
{
    struct object_store *store = object_store_open(location, options, error, error_size);
    if (store == NULL) {
        return NULL;
    }
    const char *path = object_store_location(store);
    const char *slash = strrchr(path, '/');
    char resolved[PATH_MAX];
    struct stat status;
    if (object_store_is_directory(store) && lstat(path, &status) == 0 && S_ISLNK(status.st_mode) &&
        realpath(path, resolved) != NULL) {
        object_store_close(store);
        return object_store_open(resolved, options, error, error_size);
    }
    if (strcmp(slash != NULL ? slash + 1 : path, SERIES_LATEST) == 0 &&
        !follow_latest(&store, error, error_size)) {
        object_store_close(store);
        return NULL;
    }
    return store;
}

struct deletion {
    struct object_store *store;
    const json_t *spared; /* File names to keep, as object keys; may be NULL. */
    int err;
};

static bool delete_entry(void *context, const struct object_entry *entry)
{
    struct deletion *deletion = context;
    if (data_file_is_name(entry->name) && json_object_get(deletion->spared, entry->name) == NULL) {
        deletion->err = object_store_delete(deletion->store, entry->name);
    }
    return deletion->err == Q_OK;
}

static int delete_data_files(struct object_store *backup, const json_t *spared)
{
    struct deletion deletion = {.store = backup, .spared = spared};
    const int err = object_store_list(backup, &(struct object_query){0}, delete_entry, &deletion);
    return err == Q_OK ? deletion.err : err;
}

int backup_folder_clear(struct object_store *backup)
{
    const int err = object_store_delete(backup, MANIFEST_NAME);
    return err == Q_OK ? delete_data_files(backup, NULL) : err;
}

/* ---- sibling folders ---- */

struct listing {
    const char *pattern;
    json_t *names;
};

static bool list_entry(void *context, const struct object_entry *entry)
{
    const struct listing *listing = context;
    const struct bytes name = bytes_of(entry->name, strlen(entry->name) - 1);
    if (entry->is_folder && glob_matches(bytes_of_text(listing->pattern), name, GLOB_EXACT)) {
        (void)json_array_append_new(listing->names, json_stringn_nocheck(entry->name, name.size));
    }
    return true;
}

json_t *backup_folders_list(struct object_store *parent, const char *pattern)
{
    struct listing listing = {.pattern = pattern, .names = json_array()};
    if (object_store_list(parent, &(struct object_query){0}, list_entry, &listing) != Q_OK) {
        json_decref(listing.names);
        return NULL;
    }
    return listing.names;
}

void backup_folders_note_references(const json_t *manifest, json_t *references)
{
    json_t *entries = manifest_entries(manifest);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        struct shard_chain chain;
        manifest_get_chain(json_array_get(entries, i), &chain);
        for (const struct data_file *file = chain.files; file < chain.files + chain.count; file++) {
            char name[DATA_FILE_NAME_SIZE];
            data_file_name(file, name);
            if (file->folder[0] != '\0') {
                (void)json_object_update_missing_new(references, json_pack("{s{}}", file->folder));
                (void)json_object_set_new(json_object_get(references, file->folder), name,
                                          json_true());
            }
        }
    }
    json_decref(entries);
}

/* Removes the folders that have a manifest from `names`, and notes their references. */
static int take_complete(
    struct object_store *parent, json_t *names, json_t *references, char *error, size_t error_size)
{
    int err = Q_OK;
    for (size_t i = json_array_size(names); i > 0 && err == Q_OK; i--) {
        struct object_store *backup =
            object_store_at(parent, json_string_value(json_array_get(names, i - 1)));
        json_t *manifest = NULL;
        uint64_t id = 0;
        err = manifest_read(backup, &manifest, &id, error, error_size);
        if (err == Q_OK) {
            backup_folders_note_references(manifest, references);
            (void)json_array_remove(names, i - 1);
        }
        err = err == Q_ENOTFOUND ? Q_OK : err;
        json_decref(manifest);
        object_store_close(backup);
    }
    return err;
}

int backup_folders_collect(struct object_store *parent,
                           const char *pattern,
                           char *error,
                           size_t error_size)
{
    json_t *names = backup_folders_list(parent, "*");
    if (names == NULL) {
        (void)snprintf(error, error_size, "%s", object_store_error(parent));
        return Q_EIO;
    }
    json_t *references = json_object();
    int err = take_complete(parent, names, references, error, error_size);
    for (size_t i = 0; i < json_array_size(names) && err == Q_OK; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (glob_matches(bytes_of_text(pattern), bytes_of_text(name), GLOB_EXACT)) {
            struct object_store *backup = object_store_at(parent, name);
            err = delete_data_files(backup, json_object_get(references, name));
            (void)snprintf(error, error_size, "%s", object_store_error(backup));
            object_store_close(backup);
        }
    }
    json_decref(references);
    json_decref(names);
    return err;
}

/* Opens and deletes the folder of a backup, in any object store.
 *
 * S3 has no hard links, so backups in sibling folders share files by reference. Deleting such a
 * backup removes its manifest, and its files stay until no manifest refers to them.
 */
#ifndef Q_CLI_BACKUP_FOLDER_H
#define Q_CLI_BACKUP_FOLDER_H

#include "cli/backup/store/object_store.h"

#include <jansson.h>

/* Globs for the names of folders that share files: the backups of a series, and the base backups of
 * an archive. */
#define SERIES_PATTERN "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]T[0-9][0-9][0-9][0-9][0-9][0-9]Z"
#define BASE_PATTERN   "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]"

/* Like object_store_open, but resolves a link, such as `latest` of a series, once at the start,
 * because the link may move while the backup is read. */
struct object_store *backup_folder_open(const char *location,
                                        const struct object_store_options *options,
                                        char *error,
                                        size_t error_size);
/* Deletes the manifest and then the data files of a backup. No other backup may refer to its files.
 * Returns the store's result. */
int backup_folder_clear(struct object_store *backup);

/* Returns the names of the folders that match a glob, in ascending order. The caller owns the
 * array. Returns NULL on failure; see object_store_error. */
json_t *backup_folders_list(struct object_store *parent, const char *pattern);
/* Adds to `references`, as {folder: {file: true}}, the files of other backups that `manifest`
 * refers to. */
void backup_folders_note_references(const json_t *manifest, json_t *references);
/* In the matching folders that have no manifest, deletes the data files that no backup in `parent`
 * refers to. No backup may be under way in them. If a manifest cannot be read, nothing is deleted.
 * Returns Q_OK, or an error code with a message in `error`. */
int backup_folders_collect(struct object_store *parent,
                           const char *pattern,
                           char *error,
                           size_t error_size);

#endif

/* Carries out a stored removal (node/control/map/removal.h) on the data directory. */
#ifndef Q_SERVER_DIRECTORY_REMOVED_DATA_H
#define Q_SERVER_DIRECTORY_REMOVED_DATA_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

struct node_options;

/* Whether the directory holds a removed node, or a crash has interrupted removed_data_clear. */
bool removed_data_is_pending(const char *directory);
/* Deletes a removed node's data or moves it to removed-TIME, if that is pending. No node may run on
 * the directory. Returns as data_directory_open. */
int removed_data_clear(const char *directory, char *error, size_t error_size);
/* Copies the node's files to removed-TIME, if the node has stopped for that. The caller has locked
 * the directory, and has not opened its engine. Q_OK, or the storage error with a text. */
int removed_data_copy(const char *directory, char *error, size_t error_size);
/* For --auto-join: renames the directory, and each one set aside in it, to DIRECTORY.removed-TIME.
 * `out_path` gets the new path of the former. False: see errno. */
bool removed_data_move_beside(const char *directory, char *out_path, size_t path_size);
/* For --auto-join: moves the directory as above, and puts an empty one in its place. That of a
 * listed node, which could found a cluster, records that its cluster exists. It is prepared first,
 * as DIRECTORY.rejoining. Q_OK, or an error with a text. */
int removed_data_replace(const char *directory,
                         const struct node_options *options,
                         char *out_aside,
                         size_t aside_size,
                         char *error,
                         size_t error_size);
/* Puts the prepared directory in place, if a crash came after the old one was moved. Every start
 * calls this before it creates the directory. Q_OK, or Q_EIO with a text. */
int removed_data_finish_replace(const char *directory, char *error, size_t error_size);
/* Tells the node what is set aside in its directory, or by --auto-join beside it. False: nothing.
 */
bool removed_data_report(const char *directory, struct control *control);

#endif

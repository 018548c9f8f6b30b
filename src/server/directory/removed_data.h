/* Deletes or sets aside the data of a node that was removed from its cluster.
 * node/control/map/removal.h stores the removal in the data directory. */
#ifndef Q_SERVER_DIRECTORY_REMOVED_DATA_H
#define Q_SERVER_DIRECTORY_REMOVED_DATA_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

struct node_options;

/* Whether the directory holds a removed node, or a crash has interrupted removed_data_clear. */
bool removed_data_is_pending(const char *directory);
/* Whether that removal is one after which every node starts over (removal.rejoins). */
bool removed_data_rejoins(const char *directory);
/* Deletes a removed node's data or moves it to removed-TIME, if that is pending. No node may run on
 * the directory. Returns as data_directory_open. */
int removed_data_clear(const char *directory, char *error, size_t error_size);
/* For --auto-join: renames the directory, and each set-aside directory in it, to
 * DIRECTORY.removed-TIME. `out_path` gets the directory's new path. False: see errno. */
bool removed_data_move_beside(const char *directory, char *out_path, size_t path_size);
/* For --auto-join: calls removed_data_move_beside, and puts an empty directory in the old place.
 * The empty one is prepared first, as DIRECTORY.rejoining. If the node is listed in --cluster, and
 * so could found a cluster, the new directory records that its cluster already exists. Returns
 * Q_OK, or an error with `error` filled. */
int removed_data_replace(const char *directory,
                         const struct node_options *options,
                         char *out_aside,
                         size_t aside_size,
                         char *error,
                         size_t error_size);
/* Puts the prepared directory in place, if a crash came after the old one was moved. Every start
 * calls this before it creates the directory. Q_OK, or Q_EIO with a text. */
int removed_data_finish_replace(const char *directory, char *error, size_t error_size);
/* Tells the node which data is set aside in its directory or, by --auto-join, beside it. Returns
 * false if there is none. */
bool removed_data_report(const char *directory, struct control *control);

#endif

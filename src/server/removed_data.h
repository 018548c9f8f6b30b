/* Carries out a stored removal (node/control/map/removal.h) on the data directory. */
#ifndef Q_SERVER_REMOVED_DATA_H
#define Q_SERVER_REMOVED_DATA_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

/* Whether the directory holds a removed node, or a crash has interrupted removed_data_clear. */
bool removed_data_is_pending(const char *directory);
/* Deletes a removed node's data or moves it to removed-TIME, if that is pending. No node may run on
 * the directory. Returns as data_directory_open. */
int removed_data_clear(const char *directory, char *error, size_t error_size);
/* Tells the node what is set aside in its directory, or by --auto-join beside it. False: nothing.
 */
bool removed_data_report(const char *directory, struct control *control);

#endif

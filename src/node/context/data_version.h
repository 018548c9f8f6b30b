/* Reads and raises the file VERSION of a data directory, which names the newest cluster version
 * whose formats the directory may contain.
 *
 * A program refuses a directory whose version it does not support. The node raises the version
 * before it stores anything in a newer format, and never lowers it.
 */
#ifndef Q_NODE_CONTEXT_DATA_VERSION_H
#define Q_NODE_CONTEXT_DATA_VERSION_H

#include "base/bytes.h"
#include "core/cluster/version.h"
#include "store/file.h"

#define DATA_VERSION_PATH     "VERSION"
#define DATA_VERSION_PATH_NEW "VERSION.new" /* The file's name while it is being written. */
#define DATA_VERSION_FORMAT   "quorate-data %d\n"
/* The version of a directory that belongs to no cluster yet. Every release accepts it. */
#define DATA_VERSION_EMPTY ((uint16_t)1)

/* Returns the version that the file's contents name; 0 if this program does not support it. */
uint16_t data_version_parse(struct bytes text);

/* Returns Q_OK or Q_EIO. The file was checked when the directory was opened
 * (server/directory/data_directory.h), so a missing or unsupported one simply reads as
 * DATA_VERSION_EMPTY. */
int data_version_load(struct files *files, uint16_t *out_version);

/* Makes the version at least `version`; durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int data_version_raise(struct files *files, uint16_t version);

#endif

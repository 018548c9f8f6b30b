/* A marker file for a data directory whose cluster was given up, by a disaster recovery or by the
 * operator.
 *
 * No node starts on such a directory again, so a majority of abandoned nodes cannot bring their
 * cluster back. The data is untouched, and a disaster recovery can still read it.
 */
#ifndef Q_NODE_CONTROL_DISASTER_ABANDONED_H
#define Q_NODE_CONTROL_DISASTER_ABANDONED_H

#include "node/parts.h"
#include "store/file.h"

#define ABANDONED_PATH      "abandoned"
#define ABANDONED_TEXT_SIZE 1024

/* Stores the marker with its reason, and fails the node with Q_EGONE. */
void abandoned_stop(struct node_context *ctx, const char *reason);
/* Returns Q_OK if there is no marker, Q_EGONE with the reason in `error` if there is one, or Q_EIO
 * with a message. */
int abandoned_check(struct files *files, char *error, size_t error_size);
/* Durably removes the marker, if there is one. Returns Q_OK or Q_EIO. */
int abandoned_clear(struct files *files);

#endif

/* The mark on a data directory whose cluster was given up, by a recovery or by the operator.
 *
 * No node starts on such a directory again, so a majority of abandoned nodes cannot bring their
 * cluster back. The data is untouched, and a recovery can still read it.
 */
#ifndef Q_NODE_CONTROL_DISASTER_ABANDONED_H
#define Q_NODE_CONTROL_DISASTER_ABANDONED_H

#include "node/parts.h"
#include "store/file.h"

#define ABANDONED_PATH      "abandoned"
#define ABANDONED_PATH_NEW  "abandoned.new"
#define ABANDONED_TEXT_SIZE 1024

/* Stores the mark with its reason, and fails the node with Q_EGONE. */
void abandoned_stop(struct node_context *ctx, const char *reason);
/* Q_OK without a mark; Q_EGONE with the reason; Q_EIO with a text. */
int abandoned_check(struct files *files, char *error, size_t error_size);
/* Durable when it returns Q_OK, also when there was no mark. Q_EIO. */
int abandoned_clear(struct files *files);

#endif

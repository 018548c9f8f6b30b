/* FLUSHDB as an operation: it empties one shard (db/machine/layout.h). */
#ifndef Q_DB_TYPES_KEY_FLUSH_H
#define Q_DB_TYPES_KEY_FLUSH_H

#include "db/request.h"

enum op flush_op(void);
/* Checks the words after FLUSHDB or FLUSHALL: none, ASYNC or SYNC, which all mean the same here. */
bool flush_takes_arguments(const struct bytes *args, size_t count);

#endif

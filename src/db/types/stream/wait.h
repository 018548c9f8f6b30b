/* What a client that waits in XREAD or XREADGROUP needs to know of a stream. These only read, and
 * return Q_OK or the engine's error. */
#ifndef Q_DB_TYPES_STREAM_WAIT_H
#define Q_DB_TYPES_STREAM_WAIT_H

#include "db/machine/machine.h"

/* Appends the id that "$" means, as text: "0-0" for no key or another type. */
int stream_print_last_id(struct machine *machine, struct bytes key, struct buf *out);
/* 1 if there is an entry after `id`, a text that XREAD accepts other than "$"; 0 if there is none
 * or no key; -1 for another type. */
int stream_has_entry_after(struct machine *machine,
                           struct bytes key,
                           struct bytes id,
                           int64_t *out_has);
/* How many entries the group has not been delivered. -1 if the key, the group or, unless it is
 * NULL, the consumer is missing, or for another type. */
int stream_count_undelivered(struct machine *machine,
                             struct bytes key,
                             struct bytes group,
                             const struct bytes *consumer,
                             int64_t *out_count);
/* Runs a read of a stream on the committed rows, even if its key is locked or frozen. */
int stream_read_committed(struct machine *machine, const struct request *read, struct buf *reply);

#endif

/* Queries on a stream for a client that is blocked in XREAD or XREADGROUP. These functions only
 * read, and return Q_OK or the engine's error. */
#ifndef Q_DB_TYPES_STREAM_WAIT_H
#define Q_DB_TYPES_STREAM_WAIT_H

#include "db/blocking.h"
#include "db/machine/machine.h"

/* Appends the id that "$" stands for, as text. Appends "0-0" if the key is missing or has another
 * type. */
int stream_print_last_id(struct machine *machine, struct bytes key, struct buf *out);
/* Sets *out_has to 1 if there is an entry after `id`, to 0 if there is none or the key is missing,
 * and to -1 if the key has another type. `id` is an id argument of XREAD other than "$". */
int stream_has_entry_after(struct machine *machine,
                           struct bytes key,
                           struct bytes id,
                           int64_t *out_has);
/* Counts the entries not yet delivered to the group. *out_count is -1 if the key has another type,
 * or if the key, the group or a non-NULL `consumer` does not exist. */
int stream_count_undelivered(struct machine *machine,
                             struct bytes key,
                             struct bytes group,
                             const struct bytes *consumer,
                             int64_t *out_count);
/* As wait_supply for WAIT_CLAIM, at `now_ms` or at the machine's time if that is later. `name` is
 * the group's. The count may include entries that were deleted, until a read has passed over them.
 */
int stream_count_claimable(struct machine *machine,
                           struct bytes key,
                           struct bytes name,
                           uint64_t idle_ms,
                           uint64_t now_ms,
                           struct supply *out_supply);
/* Runs a stream read on the committed rows, even if the key is locked by a transaction or frozen by
 * a slot migration. */
int stream_read_committed(struct machine *machine, const struct request *read, struct buf *reply);

#endif

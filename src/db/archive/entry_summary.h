/* What an archiver needs to know of a log entry without applying it.
 *
 * `payload` is that of a command entry, and `scratch` has room for REQUEST_ARGS_MAX. A payload that
 * cannot be decoded gives false.
 */
#ifndef Q_DB_ARCHIVE_ENTRY_SUMMARY_H
#define Q_DB_ARCHIVE_ENTRY_SUMMARY_H

#include "base/bytes.h"
#include "base/limits.h"

/* Whether it asks to flush its keyspace. Across shards, that is the DECIDE alone. The shard may
 * have refused it. */
bool entry_is_flush(struct bytes payload, struct bytes *scratch);
/* Whether it only takes or ends locks, as the pause of a backup does. A transaction that writes
 * has at least one other entry. */
bool entry_is_locking(struct bytes payload, struct bytes *scratch);
/* A measure of the work of applying it, at least 1: its commands, or its pairs of arguments. */
size_t entry_step_count(struct bytes payload, struct bytes *scratch);
/* The time to which the entry sets its shard's clock back; 0 = it does not. */
uint64_t entry_rewind_ms(struct bytes payload, struct bytes *scratch);

#endif

/* Tells a log archiver what it needs to know about a log entry without applying it.
 *
 * In all functions, `payload` is the payload of a command entry, and `scratch` has room for
 * REQUEST_ARGS_MAX arguments. The predicates return false for a payload that cannot be decoded.
 */
#ifndef Q_DB_ARCHIVE_ENTRY_SUMMARY_H
#define Q_DB_ARCHIVE_ENTRY_SUMMARY_H

#include "base/bytes.h"
#include "base/limits.h"

struct raft_entry;

/* Whether the entry asks to flush its keyspace. A transaction across shards has such an entry in
 * each shard that it flushes. The shard may have refused the flush. */
bool entry_is_flush(struct bytes payload, struct bytes *scratch);
/* Whether the entry only takes or releases locks, as when a backup pauses shards. A transaction
 * that writes has at least one entry for which this is false. */
bool entry_is_locking(struct bytes payload, struct bytes *scratch);
/* Whether a shard's entry may hold a client's write. Raft's own entries, locks, checksums and the
 * passing of time do not. */
bool entry_may_write(const struct raft_entry *entry, struct bytes *scratch);
/* Estimates the work of applying the entry, at least 1: the number of its commands, or of its pairs
 * of arguments. */
size_t entry_step_count(struct bytes payload, struct bytes *scratch);
/* Returns the time to which the entry sets its shard's clock back; 0 if it does not. */
uint64_t entry_rewind_ms(struct bytes payload, struct bytes *scratch);

#endif

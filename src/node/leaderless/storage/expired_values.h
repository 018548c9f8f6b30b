/* Frees the values of expired keys while a disk is short of space (docs/internals/disk-space.md).
 *
 * An expired key is purged only below the stable time, which stands still while a replica is full
 * or down. So a replica writes an *empty copy* of it: a version with the same stamp and expiry, a
 * new dot and no value (core/leaderless/version.h). It replicates like any write. Its stamp makes
 * it replace the expired version and lose against every later one, also one that this replica has
 * not seen. Its expiry makes it read and merge like the expired version. A replica that has
 * had that version and holds it no longer refuses the copy (core/leaderless/empty_copy.h).
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_EXPIRED_VALUES_H
#define Q_NODE_LEADERLESS_STORAGE_EXPIRED_VALUES_H

#include "node/leaderless/shards.h"

/* Writes a bounded number of empty copies, if any are due. Needs cluster version 5. */
void expired_values_tick(struct leaderless_replica *replica);
/* If the record's string is a copy that was written after its expiry: that expiry; otherwise 0. The
 * string has expired whatever the reader's clock says. */
hlc_time expired_values_emptied_at(const struct leaderless_record *record);
/* Whether an encoded write is an empty copy. */
bool expired_values_is_empty_copy(struct bytes encoded);
/* Whether an applied write is an empty copy of a string that the replica no longer holds. A new
 * replica must not be sent such a copy, because it has no V by which to refuse it. */
bool expired_values_is_obsolete(struct leaderless_replica *replica, struct bytes encoded);
/* The dot of the record's newest write; for an empty copy, that of the string it stands for. */
struct dot expired_values_version(const struct leaderless_record *record);

#endif

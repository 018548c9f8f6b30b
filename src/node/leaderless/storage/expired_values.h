/* Frees the values of expired leaderless keys while a disk is short of space
 * (docs/internals/disk-space.md).
 *
 * An expired key is purged only once all replicas have all writes up to its expiry, which cannot
 * happen while a replica is full or down. So a replica writes an *empty copy* of it: a version with
 * the same stamp (ordering timestamp) and expiry, a new dot (write id) and no value
 * (core/leaderless/version.h).
 *
 * The copy replicates like any write. Its stamp makes it replace the expired version and lose
 * against every later one, even one that this replica has not seen. Its expiry makes it read and
 * merge like the expired version. A replica that has already purged or replaced the expired version
 * refuses the copy (core/leaderless/empty_copy.h).
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_EXPIRED_VALUES_H
#define Q_NODE_LEADERLESS_STORAGE_EXPIRED_VALUES_H

#include "node/leaderless/shards.h"

/* Writes a bounded number of empty copies, if any are due. */
void expired_values_tick(struct leaderless_replica *replica);
/* Returns the expiry time if the record's string is an empty copy, and otherwise 0. Such a string
 * has expired whatever the reader's clock says. */
hlc_time expired_values_emptied_at(const struct leaderless_record *record);
/* Whether an encoded write is an empty copy. */
bool expired_values_is_empty_copy(struct bytes encoded);
/* Whether an applied write is an empty copy of a string that the replica no longer holds. A new
 * replica must not be sent such a copy, because it has no version vector by which to refuse it. */
bool expired_values_is_obsolete(struct leaderless_replica *replica, struct bytes encoded);
/* Returns the dot of the record's newest write; for an empty copy, the dot of the string it
 * replaced. */
struct dot expired_values_version(const struct leaderless_record *record);

#endif

/* The target shard's side of a slot copy (slot_copy.h): it *stages* the rows that arrive until it
 * owns them.
 *
 * Staged rows are stored under their final storage keys, but clients cannot see them until the last
 * part makes the shard their owner. Parts are applied once each and in order. A shard stages one
 * copy for each source: the first part of another copy deletes what was staged, in bounded steps.
 *
 * Only a key's owner can report its expiry, because the source may still extend the time of a
 * staged key. So from cluster version 5 on, the purge of expired keys skips staged keys, and the
 * last part makes the purge restart at the earliest expiry time among them. For the same reason the
 * source does not purge frozen keys, which the target may own already. The source records that rule
 * by storing an empty staging record under its own shard index.
 */
#ifndef Q_DB_MACHINE_MIGRATION_STAGING_H
#define Q_DB_MACHINE_MIGRATION_STAGING_H

#include "db/machine/machine.h"

/* Whether a copy from that source is unfinished. An error fails the entry. */
bool staging_is_open(struct machine *machine, uint16_t source);
/* Records a Q.RESUMEEXPIRY, so that a new shard does not inherit a Q.HOLDEXPIRY from a part that
 * was sent before the hold ended. */
void staging_note_resumed(struct machine *machine);
/* Makes the shard purge no frozen key for the rest of this reshard. */
void staging_keep_frozen(struct machine *machine);

/* Why a key must not be purged yet. */
enum deferral { DEFERRAL_NONE, DEFERRAL_STAGED, DEFERRAL_FROZEN };

/* Caches, during one purge of expired keys, which source shards' staging records were read and
 * which of them defer expiry; one bit for each source. Zeroed = nothing was read. */
struct deferral_cache {
    uint64_t is_read[CLUSTER_SHARDS_MAX / 64];
    uint64_t defers[CLUSTER_SHARDS_MAX / 64];
};

/* Tells whether the purge must skip the key. An error fails the entry. */
enum deferral staging_deferral(struct machine *machine,
                               struct deferral_cache *cache,
                               struct bytes key);
/* Whether any key may have DEFERRAL_STAGED. An error fails the entry. */
bool staging_defers_any_expiry(struct machine *machine);
/* Deletes some rows of unfinished copies. True when none is left. An error fails the entry. */
bool staging_discard_all(struct machine *machine);

/* ---- what STAGE shares with TAKE (migration_apply.c) ---- */

/* Returns false after replying why the shard cannot take the part now. */
bool migration_admits_part(struct machine *machine,
                           const struct request *request,
                           struct migration_head *out_head,
                           struct buf *reply);
/* Stores one migrated row. `rest` is a storage key without its group. Returns Q_EPROTO if it is
 * malformed. */
int migration_take_row(struct machine *machine, struct bytes rest, struct bytes value);
/* Records the request ids that the source has evicted, so that retries with them are not executed
 * here. */
void migration_take_evicted(struct machine *machine, const struct migration_head *head);
/* Makes the shard the owner of the source's slots below `head->end`. */
void migration_take_slots(struct machine *machine, const struct migration_head *head);

#endif

/* Stores CRDTs (core/leaderless/crdt/crdt.h) in a replica, and turns requests into their deltas.
 *
 * An incoming version is merged with the stored one when it is applied. A delta cannot be computed
 * from the stored value alone, because two increments within one sync would start from the same
 * number. So it also takes the logged, unapplied entries into account. Keyspaces without CRDTs skip
 * that work.
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_CRDT_STORE_H
#define Q_NODE_LEADERLESS_STORAGE_CRDT_STORE_H

#include "node/leaderless/shards.h"

struct round;

/* Memory for merging, which holds nothing between two calls. The caller owns the result. */
struct crdt_store *crdt_store_new(void);
void crdt_store_free(struct crdt_store *merging);

/* Puts what both make together in the place of `before`, which may be nothing. Either may be a
 * plain version. True if `news` has changed the value or the writes that it names. */
bool crdt_store_store(struct leaderless_replica *replica,
                      const struct leaderless_record *before,
                      const struct leaderless_record *news);
/* The most bytes of tombstones that are not stable yet in any one value here. */
size_t crdt_store_tombstones_size(const struct leaderless_shards *shards);
/* The key's newest dot, as a confirmation reports it (write_round_newest). */
struct dot crdt_store_newest(const struct leaderless_replica *replica,
                             const struct leaderless_record *record);

/* The shard has merged values, in the state or in the log. */
bool crdt_store_is_used(const struct leaderless_replica *replica);
/* The record's newest write is a SET or DEL, of which the last writer wins. */
bool crdt_store_newest_is_set_or_del(const struct leaderless_record *record);
/* As crdt_has_parts: of a record, and of what the state has of a key. */
bool crdt_store_record_has_parts(const struct leaderless_record *record);
bool crdt_store_has_parts(struct leaderless_replica *replica, struct bytes key);
/* The version that the state has of a key; zeroed when there is none. */
struct crdt_stored {
    hlc_time time;
    size_t size; /* Of the value. */
};
struct crdt_stored crdt_stored_of(struct leaderless_replica *replica, struct bytes key);
/* The version of the round's key once the log is applied. Of a merged value, dot and stamp are
 * those of its last SET or DEL. `out_is_same`: that write did what the round asks for. False if the
 * storage failed. */
bool crdt_store_predict_version(struct leaderless_replica *replica,
                                const struct round *round,
                                struct version *out_version,
                                bool *out_is_same);
/* Another replica's record, or its head with a key, has a write that neither the state nor the log
 * has. */
bool crdt_has_unseen_write(struct leaderless_replica *replica,
                           const struct leaderless_record *record);

/* Finds what a new write's timestamp must exceed, and whether the write is an addition. */
void crdt_store_begin(struct round *round);
/* The write merges, or the shard or the client's past has such values: its write has to be made by
 * crdt_store_write. */
bool crdt_store_is_due(const struct leaderless_replica *replica, const struct round *round);
/* Turns `record`, with its version filled in, into the delta of the round's write; its value is
 * borrowed until the next call here. False when the key is of another type or the like: the round
 * is over. */
bool crdt_store_write(struct round *round,
                      struct leaderless_replica *replica,
                      struct leaderless_record *record);

/* What a read shows at `now`, also of a plain version. */
void crdt_store_view(const struct leaderless_record *record,
                     hlc_time now,
                     struct crdt_view *out_view);

#endif

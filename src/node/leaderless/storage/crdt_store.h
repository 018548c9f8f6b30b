/* Stores CRDTs (core/leaderless/crdt/crdt.h) in a replica, and turns requests into their deltas.
 *
 * An incoming version is merged with the stored one when it is applied. A delta cannot be computed
 * from the stored value alone, because two increments within one sync would start from the same
 * number. So it also takes the logged, unapplied entries into account. A SET or DEL of a key that
 * holds only a string needs no delta, and stays a plain version.
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_CRDT_STORE_H
#define Q_NODE_LEADERLESS_STORAGE_CRDT_STORE_H

#include "node/leaderless/shards.h"

struct round;

/* Allocates scratch memory for merging. The caller owns the result. */
struct crdt_store *crdt_store_new(void);
void crdt_store_free(struct crdt_store *merging);

/* Merges `news` into `before`, which may be absent, and stores the result. Either may be a plain
 * (non-CRDT) version. Returns true if `news` changed the value or the set of writes that it
 * includes. */
bool crdt_store_store(struct leaderless_replica *replica,
                      const struct leaderless_record *before,
                      const struct leaderless_record *news);
/* Returns the largest size, in any one local value, of tombstones that not all replicas have
 * yet. */
size_t crdt_store_tombstones_size(const struct leaderless_shards *shards);

/* Whether the shard has CRDT values, stored or in the log. */
bool crdt_store_is_used(const struct leaderless_replica *replica);
/* Whether every replica has all CRDT deltas that this one has. Needs replica->knows_newest. */
bool crdt_store_is_stable(const struct leaderless_replica *replica);
/* Whether the key, as stored or logged, may hold anything that a newer string does not replace by
 * itself. Also true if the key cannot be read. */
bool crdt_store_has_parts(struct leaderless_replica *replica, struct bytes key);
/* Whether the record's newest write is a SET or DEL, for which the last writer wins. */
bool crdt_store_newest_is_set_or_del(const struct leaderless_record *record);
/* Timestamp and size of a key's stored version; zero if there is none. */
struct crdt_stored {
    hlc_time time;
    size_t size;    /* Size of the value. */
    bool is_merged; /* The value is a CRDT. */
};
struct crdt_stored crdt_stored_of(struct leaderless_replica *replica, struct bytes key);
/* Predicts the version of the round's key once the log is applied. For a CRDT value, `dot` and
 * `stamp` are those of its last SET or DEL. *out_is_same tells whether that write equals the
 * round's. Returns false if the storage failed. */
bool crdt_store_predict_version(struct leaderless_replica *replica,
                                const struct round *round,
                                struct version *out_version,
                                bool *out_is_same);
/* Whether another replica's record has a write that is neither stored nor logged here. The record
 * may be a head (without value) if its key is set. */
bool crdt_has_unseen_write(struct leaderless_replica *replica,
                           const struct leaderless_record *record);

/* Finds what a new write's timestamp must exceed, and whether the write adds to a CRDT value. */
void crdt_store_begin(struct round *round);
/* Whether the round's write must be built by crdt_store_write: it adds to a CRDT value, or has to
 * remove parts of one, which the replica has or the client may have seen. */
bool crdt_store_is_due(struct leaderless_replica *replica, const struct round *round);
/* Turns `record`, whose version is filled in, into the delta of the round's write. Its value is
 * valid until the next call to this module. Returns false if the write is refused, as for a wrong
 * type; the round has then ended. */
bool crdt_store_write(struct round *round,
                      struct leaderless_replica *replica,
                      struct leaderless_record *record);

/* Computes what a read of the record shows at `now`. Also works for a plain version. */
void crdt_store_view(const struct leaderless_record *record,
                     hlc_time now,
                     struct crdt_view *out_view);
/* Returns a validated record's CRDT value, which has no entries if it is a plain version. */
struct crdt crdt_store_decode(const struct leaderless_record *record);

#endif

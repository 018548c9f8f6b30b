/* The state of a leaderless shard: for each key its version (core/leaderless/version), in the rows
 * that any shard has.
 *
 * A KEY row is a value header (machine/keys.h), then
 *
 *     origin u32 | flags u8 [| 2: stamp, as in a record] [| 1: token of who wrote it] | value
 *
 * A deletion is a row of type 'T'; it says of itself that it expired in 1970, so that whoever walks
 * over keys (SCAN, DBSIZE) needs to know nothing of deletions. A value that merges with others
 * (core/leaderless/crdt/crdt.h) is one of type 'M' when it is a set, 'D' when a hash, else 'C', and
 * says the same when nothing is left of it; how many there are is META's count of lists, which
 * copies have not. Rows that can be forgotten one day have one in EXPIRY, at the time from which on
 * that may be.
 *
 * Which version stays is for core/leaderless to say. Replicas log different entries in different
 * orders, so what META counts is not the same on them; the KEY rows are, in the end.
 */
#ifndef Q_DB_MACHINE_VERSIONS_H
#define Q_DB_MACHINE_VERSIONS_H

#include "core/leaderless/record.h"
#include "db/machine/machine_private.h"

/* A value that merges and is neither set nor hash. */
#define VALUE_CRDT 'C'

static inline bool value_is_merged(uint8_t type)
{
    return type == VALUE_CRDT || type == VALUE_SET || type == VALUE_MAP;
}

/* A version with what belongs to it; value and key are borrowed until stored_release. */
struct stored_version {
    struct leaderless_record record; /* version.dot.hlc 0: there is none. */
    struct value row;
};

/* Moves behind what stands before the value in a row's contents. */
void stored_skip_head(struct reader *r);
/* Reads a key through the overlay. Q_OK, also when there is nothing; Q_ECORRUPT or the engine's
 * error. */
int stored_read(struct machine *machine, struct bytes key, struct stored_version *out_stored);
void stored_release(struct machine *machine, struct stored_version *stored);
/* Puts a version in the place of `before`. */
void stored_write(struct machine *machine,
                  const struct leaderless_record *record,
                  const struct leaderless_record *before);

struct stored_purge {
    hlc_time stable;
    size_t limit;
    void (*tell)(void *context, const struct leaderless_record *record);
    void *context;
    /* Result: EXPIRY rows that were removed because they did not match their keys. Only damage
     * leaves such rows. */
    size_t stale_count;
};

/* Forgets up to `limit` keys that are gone for everybody (version_may_be_purged). The overlay must
 * be empty, and is committed. Tells of each. */
int stored_purge(struct machine *machine, struct stored_purge *purge);

/* Visits a group's versions from *place on, until `visit` returns false or so
 * many keys were looked at. *place is then the one to go on from, 0 at the end. */
typedef bool (*stored_visit_fn)(void *context, const struct leaderless_record *record);
int stored_walk(struct engine *engine,
                group_id group,
                uint64_t *place,
                size_t keys_max,
                stored_visit_fn visit,
                void *context);

/* Visits the versions that may be purged in [from_ms, until_ms], in that order, until `visit`
 * returns false. It continues at `position`, which is empty at first, and leaves it at the version
 * for which `visit` returned false, or behind the last. */
int stored_walk_expiring(struct machine *machine,
                         struct buf *position,
                         uint64_t from_ms,
                         uint64_t until_ms,
                         stored_visit_fn visit,
                         void *context);

/* Goes on with what reads find of one version by `now`, which is not gone. */
uint64_t stored_hash_one(const struct leaderless_record *record, hlc_time now, uint64_t hash);
/* The same for replicas in which reads find the same versions by `now`: some may have forgotten
 * deletions that others have not. O(n). */
int stored_hash(struct machine *machine, hlc_time now, uint64_t *out_hash);

#endif

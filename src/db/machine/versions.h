/* Stores the state of a leaderless shard: for each key its version (core/leaderless/version), in
 * the same kinds of rows that a Raft shard has.
 *
 * A KEY row is a value header (machine/keys.h), then
 *     origin u32 | flags u8 | stamp, as in a record, if flag 2 | part_expires u64, if flag 4 |
 *     dependencies (deps.h), if flag 1 | value
 *
 * A deletion (tombstone) is a row of type 'T' with an expiry time in 1970, so that code that walks
 * over keys (SCAN, DBSIZE) needs to know nothing of deletions. A CRDT value
 * (core/leaderless/crdt/crdt.h) has the type 'M' for a set, 'D' for a hash, else 'C', and has the
 * same expiry time once it is empty. shard_meta.list_count, which has no other use here, counts the
 * CRDT values. A row that can be purged one day has a row in EXPIRY, at the earliest time for that,
 * or at its `part_expires`.
 *
 * core/leaderless decides which version wins. Replicas log different entries in different orders,
 * so their META counters differ; their KEY rows converge.
 */
#ifndef Q_DB_MACHINE_VERSIONS_H
#define Q_DB_MACHINE_VERSIONS_H

#include "core/leaderless/record.h"
#include "db/machine/machine_private.h"

/* A CRDT value that is neither a set nor a hash. */
#define VALUE_CRDT 'C'

static inline bool value_is_merged(uint8_t type)
{
    return type == VALUE_CRDT || type == VALUE_SET || type == VALUE_MAP;
}

/* A key's stored version; value and key are borrowed until stored_release. */
struct stored_version {
    struct leaderless_record record; /* version.dot.hlc is 0 if nothing is stored. */
    struct value row;
};

/* Advances `r` past the fields that precede the value in a row's contents. */
void stored_skip_head(struct reader *r);
/* Reads a key through the overlay. Q_OK, also when there is nothing; Q_ECORRUPT or the engine's
 * error. The dependencies are not checked: most are overwritten unread. */
int stored_read(struct machine *machine, struct bytes key, struct stored_version *out_stored);
void stored_release(struct machine *machine, struct stored_version *stored);
/* Stores `record`, replacing the version `before`. */
void stored_write(struct machine *machine,
                  const struct leaderless_record *record,
                  const struct leaderless_record *before);

struct stored_purge {
    hlc_time stable;
    /* Timestamps may be ahead of the time by which keys expire, which this is. Purging stops at
     * the first key that has not expired by it. */
    hlc_time now;
    size_t limit;
    void (*tell)(void *context, const struct leaderless_record *record);
    void *context;
    /* Output: the number of EXPIRY rows that were removed because they did not match their keys.
     * Only damage leaves such rows. */
    size_t stale_count;
};

/* Removes up to `limit` keys that are gone on all replicas (version_may_be_purged), and calls
 * `tell` for each, and for values whose `part_expires` has come. The overlay must be empty, and is
 * committed afterwards. */
int stored_purge(struct machine *machine, struct stored_purge *purge);

/* stored_walk visits a group's versions from the scan position *place on, until `visit` returns
 * false or `keys_max` keys were looked at. *place is then where to continue, or 0 at the end.
 * Malformed dependencies give Q_ECORRUPT. */
typedef bool (*stored_visit_fn)(void *context, const struct leaderless_record *record);
int stored_walk(struct engine *engine,
                group_id group,
                uint64_t *place,
                size_t keys_max,
                stored_visit_fn visit,
                void *context);

/* Visits the versions that may be purged in [from_ms, until_ms], in order of time, until `visit`
 * returns false. It continues at `position`, which is empty at first, and leaves `position` at the
 * version for which `visit` returned false, or after the last. */
int stored_walk_expiring(struct machine *machine,
                         struct buf *position,
                         uint64_t from_ms,
                         uint64_t until_ms,
                         stored_visit_fn visit,
                         void *context);

/* Extends `hash` with what a read at time `now` would find in one version, which must not be
 * deleted or expired. */
uint64_t stored_hash_one(const struct leaderless_record *record, hlc_time now, uint64_t hash);
/* Computes a hash that is equal on replicas in which reads at time `now` find the same versions,
 * even if only some of them have purged a deletion. O(n). */
int stored_hash(struct machine *machine, hlc_time now, uint64_t *out_hash);

#endif

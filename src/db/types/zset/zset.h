/* A sorted set: a collection of two trees (docs/decisions/0059).
 *
 *   order  key: score u64, member   Defines the set. A member's rank is its position here.
 *   index  key: hash u64, member    value: score u64. For lookups, and the order of ZSCAN.
 *
 * Scores are encoded so that their bytes sort like the numbers. Removing a long range of ranks
 * leaves stale entries in the index, which have no match in the order tree; later writes sweep them
 * away. The collection's header holds the index rank at which that sweep continues.
 *
 * Errors are sticky, as in db/collection/collection.h: zset_close returns them.
 */
#ifndef Q_DB_TYPES_ZSET_ZSET_H
#define Q_DB_TYPES_ZSET_ZSET_H

#include "db/collection/collection.h"
#include "db/machine/machine_private.h"
#include "db/types/prefixed_key.h"
#include "db/types/work.h"

/* Work steps (db/types/work.h) charged for sorting or looking up a member, and for storing a member
 * (in addition to what work_write charges). */
#define ZSET_WORK_MEMBER 64
#define ZSET_WORK_STORE  160

struct zset {
    struct collection collection;
    struct machine *machine;
    struct prefixed_key key;
};

struct zset_member {
    struct bytes name; /* Borrowed until the next call on the set. */
    double score;
};

/* Ranks [from, end). */
struct zset_span {
    uint64_t from;
    uint64_t end;
};

/* As collection_open, collection_open_value and collection_open_new. */
bool zset_open(struct zset *zset, struct machine *machine, struct bytes key, struct buf *reply);
void zset_open_value(struct zset *zset,
                     struct machine *machine,
                     struct bytes key,
                     struct value *value);
void zset_open_new(struct zset *zset, struct machine *machine, struct bytes key);
/* Writes the changes. Removes the key if the set is empty. */
void zset_save(struct zset *zset);
int zset_close(struct zset *zset);

uint64_t zset_count(const struct zset *zset);
/* Reads the member at `rank`. Returns false if there is no such rank. */
bool zset_at(struct zset *zset, uint64_t rank, struct zset_member *out_member);
/* Looks up a member's score. Returns false if `name` is not a member. */
bool zset_score(struct zset *zset, struct bytes name, double *out_score);
uint64_t zset_rank(struct zset *zset, struct zset_member member);
/* Counts the members with a score below `score`; with `or_equal`, also those with exactly that
 * score. */
uint64_t zset_count_below(struct zset *zset, double score, bool or_equal);

/* Adds a member that is not yet in the set. Its score must not be NaN; -0 is stored as 0. */
void zset_add(struct zset *zset, struct zset_member member);
/* The two halves of zset_add, for a caller that fills each tree in that tree's own order. */
void zset_add_to_index(struct zset *zset, struct zset_member member);
void zset_add_to_order(struct zset *zset, struct zset_member member);
/* Change the score of, or remove, a member. `member` must be in the set with the given score. */
void zset_rescore(struct zset *zset, struct zset_member member, double new_score);
void zset_remove(struct zset *zset, struct zset_member member);
/* Removes a span of ranks. The work is bounded, regardless of the span's length. */
void zset_remove_span(struct zset *zset, struct zset_span span);

/* zset_scan visits at least `count` members in hash order, from `cursor` on, or until `visit`
 * returns false. It visits fewer if it meets stale index entries. Returns the next cursor, or 0
 * when all members were visited. */
typedef bool (*zset_visit_fn)(void *context, struct zset_member member);
uint64_t zset_scan(
    struct zset *zset, uint64_t cursor, uint64_t count, zset_visit_fn visit, void *context);

/* Appends the member's name, and its score if wanted. */
void zset_reply_member(const struct machine *machine,
                       struct buf *reply,
                       struct zset_member member,
                       bool with_score);
/* Appends the array header of a reply of `count` members. */
void zset_reply_head(struct buf *reply, uint64_t count, bool with_scores);

/* Charges the work of storing a member. Returns false if the work limit is exceeded. */
bool zset_work_store(struct work *work, struct bytes name);

#endif

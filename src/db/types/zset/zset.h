/* A sorted set: a collection of two trees (docs/decisions/0061-sorted-sets.md).
 *
 *   order  key: score u64, member        Its ranks are the members' ranks. It defines the set.
 *   index  key: hash u64, member         value: score u64. For lookups, and the order of ZSCAN.
 *
 * Scores are stored so that their bytes sort as the numbers do. Removing a long range of ranks
 * leaves stale entries in the index, which the order does not confirm; later writes sweep them. The
 * header holds the rank in the index at which that sweep goes on.
 *
 * Errors are sticky, as in db/collection/collection.h: zset_close returns them.
 */
#ifndef Q_DB_TYPES_ZSET_ZSET_H
#define Q_DB_TYPES_ZSET_ZSET_H

#include "db/collection/collection.h"
#include "db/machine/machine_private.h"
#include "db/types/prefixed_key.h"
#include "db/types/work.h"

/* Steps of work (db/types/work.h) for a member that is sorted or looked up; and for one that is
 * stored, besides those of work_write. */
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
/* Writes the changes; without members it removes the key. */
void zset_save(struct zset *zset);
int zset_close(struct zset *zset);

uint64_t zset_count(const struct zset *zset);
/* False: there is no such rank. */
bool zset_at(struct zset *zset, uint64_t rank, struct zset_member *out_member);
/* False: it is no member. */
bool zset_score(struct zset *zset, struct bytes name, double *out_score);
uint64_t zset_rank(struct zset *zset, struct zset_member member);
/* The number of members with a lower score; with `or_equal`, also of those with that score. */
uint64_t zset_count_below(struct zset *zset, double score, bool or_equal);

/* Adds a member that is not there. Its score is no NaN; -0 is stored as 0. */
void zset_add(struct zset *zset, struct zset_member member);
/* The two halves of zset_add, for a caller that fills each tree in that tree's own order. */
void zset_add_to_index(struct zset *zset, struct zset_member member);
void zset_add_to_order(struct zset *zset, struct zset_member member);
/* Of a member that is there with that score. */
void zset_rescore(struct zset *zset, struct zset_member member, double new_score);
void zset_remove(struct zset *zset, struct zset_member member);
/* Its work is bounded, whatever the length of the span. */
void zset_remove_span(struct zset *zset, struct zset_span span);

/* Visits at least `count` members in the order of their hashes, from `cursor` on, or until `visit`
 * returns false; fewer if it meets stale entries. Returns the next cursor; 0 = all were visited. */
typedef bool (*zset_visit_fn)(void *context, struct zset_member member);
uint64_t zset_scan(
    struct zset *zset, uint64_t cursor, uint64_t count, zset_visit_fn visit, void *context);

/* Appends the member's name, and its score if wanted. */
void zset_reply_member(const struct machine *machine,
                       struct buf *reply,
                       struct zset_member member,
                       bool with_score);
/* The head of a reply of `count` members. */
void zset_reply_head(struct buf *reply, uint64_t count, bool with_scores);

/* Counts storing a member. False: the limit is passed. */
bool zset_work_store(struct work *work, struct bytes name);

#endif

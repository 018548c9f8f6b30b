/* Picks random fields of a hash, and random members of a set or a sorted set. */
#ifndef Q_DB_TYPES_PICK_H
#define Q_DB_TYPES_PICK_H

#include "base/prng.h"
#include "db/types/fields/fields.h"

/* The most picks with repeats in one command; the second limit is for a key that is still in the
 * layout of release 0.1.0. */
#define PICKS_MAX      1000000
#define PICKS_ROWS_MAX 10000

/* Fills `ranks` with a uniform sample of `count` ranks below `total`, in ascending order. Unless
 * they may repeat, `count` is at most `total`. An interrupted command leaves them undefined. */
void pick_ranks(struct time_slice *slice,
                struct prng *prng,
                uint64_t total,
                bool repeats,
                uint64_t *ranks,
                size_t count);
/* Reads the count of SRANDMEMBER or HRANDFIELD. False after appending an error reply. */
bool pick_read_count(struct bytes text, int64_t *out_count, struct buf *error);
/* As pick_read_count, for the arguments "key [count [WORD]]", where `word` asks for values. Without
 * a count it outputs PICK_ONE. */
bool pick_read_options(const struct request *request,
                       const char *word,
                       int64_t *out_count,
                       struct buf *error);
/* Replies with fields that the seed chooses. For a positive `wanted`, that is an array of at most
 * that many distinct fields; for a negative one, of exactly -wanted fields that may repeat; for
 * PICK_ONE, one name or nil. With values the array is of pairs. It stops once the reply exceeds
 * REPLY_SIZE_MAX, and the caller replaces such a reply by an error. */
void pick_reply(
    struct fields *fields, uint64_t seed, int64_t wanted, bool has_values, struct buf *reply);

/* Any collection whose elements can be read by rank (position). */
struct pick_source {
    struct machine *machine;
    uint64_t total;
    const char *noun; /* What the collection holds, for error messages. */
    /* Appends the name at a rank, and its value if wanted. False after a storage error. */
    bool (*append)(void *context, uint64_t rank, bool has_value, struct buf *out);
    void *context;
};

/* As pick_reply, for any pick_source. */
void pick_by_rank(const struct pick_source *source,
                  uint64_t seed,
                  int64_t wanted,
                  bool has_values,
                  struct buf *reply);

#endif

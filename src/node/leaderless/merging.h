/* Values that merge (core/leaderless/cells.h) in the state of a copy, and the writes that make
 * them.
 *
 * What comes in, by whatever way, is merged with what is there when it is applied. A write is made
 * from what the key will be by then: two that follow each other faster than the disk must not count
 * from the same number. Keyspaces pay for this only where they have such values.
 */
#ifndef Q_NODE_LEADERLESS_MERGING_H
#define Q_NODE_LEADERLESS_MERGING_H

#include "node/leaderless/copies.h"

struct round;

/* Memory for merging, which holds nothing between two calls. The caller owns the result. */
struct merging *merging_new(void);
void merging_free(struct merging *merging);

/* Puts what both make together in the place of `before`, which may be nothing. Either may be a
 * plain version. */
void merging_store(struct copy *copy,
                   const struct leaderless_record *before,
                   const struct leaderless_record *news);
/* The most bytes of tombstones that are not stable yet in any one value here. */
size_t merging_tombstones_size(const struct copies *copies);
/* What a replica that has a write says of the key since (write_round_newest). */
struct dot merging_newest(const struct copy *copy, const struct leaderless_record *record);

/* The shard has merged values, in the state or in the log. */
bool merging_is_used(const struct copy *copy);
/* The record's newest write is a SET or DEL, of which the last writer wins. */
bool merging_newest_is_set_or_del(const struct leaderless_record *record);
/* As cells_have_parts: of a record, and of what the state has of a key. */
bool merging_record_has_parts(const struct leaderless_record *record);
bool merging_has_parts(struct copy *copy, struct bytes key);
/* The version that the state has of a key; zeroed when there is none. */
struct merging_stored {
    hlc_time time;
    size_t size; /* Of the value. */
};
struct merging_stored merging_stored_of(struct copy *copy, struct bytes key);
/* Another replica's record, or its head with a key, has a write that neither the state nor the log
 * has. */
bool merging_is_news(struct copy *copy, const struct leaderless_record *record);

/* Of a write that was just begun: what its stamp must be above, and whether it is an addition. */
void merging_begin(struct round *round);
/* The write merges, or the shard or the client's past has such values: its write has to be made by
 * merging_write. */
bool merging_is_due(const struct copy *copy, const struct round *round);
/* Turns `record`, with its version filled in, into the delta of the round's write; its value is
 * borrowed until the next call here. False when the key is of another type or the like: the round
 * is over. */
bool merging_write(struct round *round, struct copy *copy, struct leaderless_record *record);

/* What a read shows at `now`, also of a plain version. */
void merging_view(const struct leaderless_record *record,
                  hlc_time now,
                  struct cells_view *out_view);

#endif

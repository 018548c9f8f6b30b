/* Tracks which key ranges of a shard that is replayed from an archive have been found equal to the
 * source cluster's data (a "match"), each with its latest match. Keys are storage keys without the
 * group. */
#ifndef Q_SERVER_RESTORE_AT_MATCHED_RANGES_H
#define Q_SERVER_RESTORE_AT_MATCHED_RANGES_H

#include "base/bytes.h"
#include "base/ids.h"

/* The shard's state at a match. All zero = no match. */
struct rows_match {
    hlc_time stamp;
    uint64_t last_id; /* The highest collection id at the match. */
    uint64_t command_count;
    uint64_t size; /* Bytes of the rows that have matched. */
};

/* All zero = none. */
struct matched_ranges {
    struct matched_range *items; /* Owned; ascending. Each ends where the next begins. */
    size_t count;
};

/* Replaces earlier matches of the keys [from, to), which are copied; from < to. */
void matched_ranges_add(struct matched_ranges *ranges,
                        struct bytes from,
                        struct bytes to,
                        struct rows_match match);
/* NULL or all zero if the key has no match. Borrowed until the next change. */
struct rows_match *matched_ranges_find(struct matched_ranges *ranges, struct bytes key);
void matched_ranges_deinit(struct matched_ranges *ranges);

#endif

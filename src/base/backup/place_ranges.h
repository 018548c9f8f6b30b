/* Encodes the key ranges that an incremental backup requests from a backup snapshot
 * (docs/formats/backup.md).
 *
 * A place is a key's position in storage order (db/machine/keys.h). The ranges are encoded as their
 * ascending bounds. Each bound omits the leading bytes that it shares with the previous bound, and
 * its trailing zero bytes, so a bound from place_between takes two or three bytes.
 */
#ifndef Q_BASE_BACKUP_PLACE_RANGES_H
#define Q_BASE_BACKUP_PLACE_RANGES_H

#include "base/cursor.h"

#define PLACE_END ((uint64_t)1 << 62)
/* The most ranges in one request. */
#define PLACE_RANGES_MAX     ((size_t)32768)
#define PLACE_RANGE_SIZE_MAX ((size_t)18)
/* How many low bytes of a range's digest a node sends. */
#define PLACE_RANGE_DIGEST_SIZE ((size_t)4)

/* [from, to), not empty. */
struct place_range {
    uint64_t from;
    uint64_t to;
};

/* The place in (low, high] that has the shortest encoding. */
uint64_t place_between(uint64_t low, uint64_t high);
/* The ranges ascend and do not overlap. */
void place_ranges_write(struct writer *w, const struct place_range *ranges, size_t count);
/* Returns the number of ranges, or 0 if the input is malformed or has more than `count_max`. */
size_t place_ranges_read(struct bytes in, size_t count_max, struct place_range *out_ranges);

#endif

/* The times of request ids that a shard may have evicted, as a few ranges.
 *
 * One watermark is enough while time only goes forward. But when the shard's clock is set back
 * after running ahead, some evicted ids have times in the future. A single watermark would then
 * refuse all new ids until that time. Ranges only ever grow: when there are too many, two are
 * joined.
 */
#ifndef Q_DB_MACHINE_REQUEST_IDS_ID_RANGES_H
#define Q_DB_MACHINE_REQUEST_IDS_ID_RANGES_H

#include "base/cursor.h"

#define ID_RANGES_MAX      8
#define ID_RANGES_SIZE_MAX (1 + 16 * ID_RANGES_MAX)

/* In ms since 1970, both ends included. */
struct id_range {
    uint64_t from_ms;
    uint64_t to_ms;
};

/* Invariant: ascending and disjoint. Zeroed: none. */
struct id_ranges {
    size_t count;
    struct id_range of[ID_RANGES_MAX + 1]; /* One spare, while a range is added. */
};

/* The first range that ends at `ms` or later; NULL = none. */
const struct id_range *id_ranges_next(const struct id_ranges *ranges, uint64_t ms);
bool id_ranges_have(const struct id_ranges *ranges, uint64_t ms);
/* Adds a range. If there are then too many, two neighbours are joined; `now_ms`, the shard time,
 * decides which. Cannot fail. */
void id_ranges_add(struct id_ranges *ranges, struct id_range range, uint64_t now_ms);

/* Count u8, then from u64 and to u64 of each. Reading fails `r` unless the invariant holds. */
void id_ranges_write(struct writer *w, const struct id_ranges *ranges);
void id_ranges_read(struct reader *r, struct id_ranges *out_ranges);

#endif

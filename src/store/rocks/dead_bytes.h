/* Estimates, for each range of keys, the bytes in an engine's files that later writes have made
 * obsolete ("garbage").
 *
 * Ranges are coarse: keys are told apart by their first DEAD_PREFIX_SIZE bytes, which are the shard
 * and the kind of row. A wrong estimate only causes a needless compaction or a late one.
 */
#ifndef Q_STORE_ROCKS_DEAD_BYTES_H
#define Q_STORE_ROCKS_DEAD_BYTES_H

#include "base/bytes.h"

#define DEAD_PREFIX_SIZE 5

struct dead_range {
    uint64_t first; /* Prefixes, both included. */
    uint64_t last;
    uint64_t size;
};

/* Zeroed: none. */
struct dead_bytes {
    struct dead_range *ranges; /* Owned; disjoint and ascending. */
    size_t count;
};

uint64_t dead_bytes_prefix_of(struct bytes key);

/* Keys that enclose a range: all of its keys are in [from, to). */
struct dead_bounds {
    uint8_t from[DEAD_PREFIX_SIZE];
    uint8_t to[DEAD_PREFIX_SIZE + 8];
};
struct dead_bounds dead_bytes_bounds_of(const struct dead_range *range);

/* Adds the range, merging it with the ranges that it overlaps. */
void dead_bytes_add(struct dead_bytes *garbage, struct dead_range range);
/* Subtracts up to range.size from the ranges that overlap `range`. Returns their total size before
 * the subtraction. */
uint64_t dead_bytes_remove(struct dead_bytes *garbage, struct dead_range range);
uint64_t dead_bytes_size(const struct dead_bytes *garbage);
void dead_bytes_deinit(struct dead_bytes *garbage);

/* The estimate is kept across restarts in a file that is not synced. A missing or damaged file
 * reads as no garbage, and a failure to write it is ignored. */
void dead_bytes_load(struct dead_bytes *garbage, const char *path);
void dead_bytes_save(const struct dead_bytes *garbage, const char *path);

#endif

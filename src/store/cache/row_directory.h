/* The slots of the row cache's hash table, which grows and shrinks one small segment at a time.
 *
 * Rehashing millions of rows at once would stop the event loop for seconds, so this is extendible
 * hashing. The high bits of a key's 32-bit hash select a directory entry, which points to a
 * segment. The low bits select a slot in that segment, with linear probing. A full segment is split
 * by one more high bit, and two sparse halves are merged again. A directory with one segment starts
 * small, and doubles that segment up to the full size.
 */
#ifndef Q_STORE_CACHE_ROW_DIRECTORY_H
#define Q_STORE_CACHE_ROW_DIRECTORY_H

#include "store/cache/row.h"

#define ROW_SEGMENT_SLOTS 4096
#define ROW_HASH_BITS     32

struct row_slot {
    uint32_t hash;
    uint32_t size : 31; /* row_size of the row, which saves reading the row. */
    /* The row is of a deleted, absent or scan-only key (see row_cache_evict_disposable). */
    uint32_t is_disposable : 1;
    struct row *row; /* NULL = the slot is free, and all its fields are 0. */
};

/* A segment of depth d has 2^(directory's depth - d) adjacent entries. */
struct row_segment {
    struct row_slot *slots; /* Owned by the segment's first entry. */
    uint32_t count;         /* Rows in the segment. Valid only in its first entry. */
    uint32_t depth;         /* High bits that the hashes of its rows have in common. */
};

struct row_directory {
    struct row_segment *entries; /* Owned; there are 2^depth. */
    uint32_t depth;
    size_t slot_mask; /* Slots of each segment, less one. */
    size_t segment_count;
    size_t deepest_count; /* Segments that have only one entry. */
};

void row_directory_init(struct row_directory *directory);
/* Frees the segments, but not their rows. */
void row_directory_deinit(struct row_directory *directory);

static inline size_t row_directory_index(const struct row_directory *directory, uint64_t hash)
{
    return (size_t)((hash & UINT32_MAX) >> (ROW_HASH_BITS - directory->depth));
}

/* The slots of the segment that a hash belongs to. */
static inline struct row_slot *row_directory_slots(const struct row_directory *directory,
                                                   uint64_t hash)
{
    return directory->entries[row_directory_index(directory, hash)].slots;
}

/* The first entry of the segment that has the entry `index`. */
static inline struct row_segment *row_directory_segment(const struct row_directory *directory,
                                                        size_t index)
{
    const uint32_t unused_bits = directory->depth - directory->entries[index].depth;
    return &directory->entries[index >> unused_bits << unused_bits];
}

/* Bytes of all segments and entries. */
static inline size_t row_directory_size(const struct row_directory *directory)
{
    return directory->segment_count * (directory->slot_mask + 1) * sizeof(struct row_slot) +
           (((size_t)1 << directory->depth) - 1) * sizeof(struct row_segment);
}

/* Counts a row that the caller has put into a free slot. May move the slots of its segment. */
void row_directory_note_added(struct row_directory *directory, uint64_t hash);
/* Frees the slot `at`, and closes the gap with later slots of its probe sequence. */
void row_directory_remove(const struct row_directory *directory,
                          struct row_segment *segment,
                          size_t at);
/* After removals: merges the segment with its other half if both are sparse. That invalidates
 * pointers to segments and slots. It reuses one half's slots, because above a cgroup's memory.high
 * each new page would delay the shrinking cache by seconds. */
void row_directory_merge(struct row_directory *directory, struct row_segment *segment);

#endif

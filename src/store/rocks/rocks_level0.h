/* When RocksDB compacts level 0, and how far behind that is. Internal to store/rocks*.
 *
 * Every flush contains a shard's applied index, so it overlaps most of the base level, and each
 * compaction of level 0 rewrites that level. Collecting more flushes first saves writes, but costs
 * disk space and read time (docs/decisions/0142-level-0-batches.md).
 */
#ifndef Q_STORE_ROCKS_ROCKS_LEVEL0_H
#define Q_STORE_ROCKS_ROCKS_LEVEL0_H

#include "store/rocks/rocks_properties.h"

enum compaction_backlog {
    BACKLOG_NONE,
    BACKLOG_LATE,   /* Compactions get a larger share of a core. */
    BACKLOG_BEHIND, /* Compactions are not paced. */
    BACKLOG_FULL    /* Flushes wait, too. */
};

/* Chooses between large batches of flushes and RocksDB's default. Writes and syncs a file. */
void rocks_level0_set_batching(rocksdb_t *db, bool is_batching);
enum compaction_backlog rocks_level0_backlog(rocksdb_t *db,
                                             struct level0_size level,
                                             bool is_batching);

/* A compaction of level 0 holds one block of each file, and a block contains whole rows. */
#define LEVEL0_REMEMBERED_FILES 32
struct level0_memory {
    uint64_t limit;                            /* For these rows, in bytes; 0 = none. */
    uint64_t largest[LEVEL0_REMEMBERED_FILES]; /* Rows of the last files, newest first; or 0. */
    uint64_t readahead; /* Size of each input file's buffer, which holds its block again; or 0. */
};
void rocks_level0_note_file(struct level0_memory *memory, uint64_t largest_row);
/* About how many bytes a compaction of the last `files` holds before it has written a row. */
uint64_t rocks_level0_compaction_bytes(const struct level0_memory *memory, uint64_t files);
/* Whether a compaction of so many files is due, and their rows reach the limit. */
bool rocks_level0_is_crowded(const struct level0_memory *memory, uint64_t files);
/* Whether a large batch of files like the last ones stays below the limit. */
bool rocks_level0_may_batch(const struct level0_memory *memory);

#endif

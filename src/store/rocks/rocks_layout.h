/* Derives from a database's table files how much space a compaction takes and frees. Internal to
 * store/rocks. All functions may block, so they are not for the event loop. */
#ifndef Q_STORE_ROCKS_ROCKS_LAYOUT_H
#define Q_STORE_ROCKS_ROCKS_LAYOUT_H

#include "base/bytes.h"

#include <rocksdb/c.h>
#include <stdatomic.h>

/* RocksDB's default. Level 0 is compacted at this size, into a level that aims at no more. */
#define ROCKS_BASE_LEVEL_SIZE ((uint64_t)256 * 1024 * 1024)

/* In bytes. */
struct rocks_layout {
    struct {
        uint64_t files;
        uint64_t size;
    } level0;
    uint64_t size;
    uint64_t unmerged;       /* Bytes above the last level, which may hide as many older ones. */
    uint64_t compaction_max; /* About the input of the largest single compaction. */
};

struct rocks_layout rocks_layout_of(rocksdb_t *db);
/* The sizes of up to `count_max` files of level 0, the newest first. Returns their count. */
size_t rocks_layout_level0_sizes(rocksdb_t *db, size_t count_max, uint64_t *out_sizes);

struct key_range {
    struct bytes first;
    struct bytes last;
};
/* The bounds of a file, including those of its range deletions. Borrowed from `files`. */
struct key_range rocks_layout_keys_of(const rocksdb_livefiles_t *files, int index);

/* Free bytes of the file system; UINT64_MAX if it does not say. */
uint64_t rocks_free_space(const char *directory);

/* Call before compacting the keys from `from` to `to`. A flush is ingested into the lowest free
 * level, where it can span the whole level below. Its compaction would then rewrite all of that
 * before it frees anything. This has each file that overlaps more than `overlap_max` bytes
 * rewritten first, which splits it. */
void rocks_layout_split_wide(rocksdb_t *db,
                             struct bytes from,
                             struct bytes to,
                             uint64_t overlap_max);

/* Whether all live rows fit in `size` bytes without compression. Stops reading once they exceed
 * that, or when *is_cancelled is set. */
bool rocks_layout_rows_fit(rocksdb_t *db, uint64_t size, const atomic_bool *is_cancelled);

/* Deletes the table files that are neither live nor being read. RocksDB looks for them only when a
 * compaction or an iterator ends. If a get or a flush was the last to use a compaction's input,
 * that input would stay until the end of the next compaction. */
void rocks_layout_delete_obsolete(rocksdb_t *db, const char *directory);

/* Call when a compaction begins. The input of an earlier one stays on the disk while an iterator
 * reads it. This waits for its deletion, for up to ten minutes, if the disk cannot hold both. */
void rocks_layout_await_space(rocksdb_t *db, const char *directory);

#endif

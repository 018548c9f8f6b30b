/* Derives from a database's table files how much space a compaction takes and frees. Internal to
 * store/rocks. All functions may block, so they are not for the event loop. */
#ifndef Q_STORE_ROCKS_ROCKS_LAYOUT_H
#define Q_STORE_ROCKS_ROCKS_LAYOUT_H

#include "base/bytes.h"

#include <rocksdb/c.h>
#include <stdatomic.h>

/* RocksDB's default size of the base level, the first used level below level 0. Level 0 is also
 * compacted when it reaches this size. */
#define ROCKS_BASE_LEVEL_SIZE ((uint64_t)256 * 1024 * 1024)

/* In bytes. */
struct rocks_layout {
    struct {
        uint64_t files;
        uint64_t size;
    } level0;
    uint64_t size;
    uint64_t unmerged; /* Bytes above the last level. They may make as many older bytes obsolete. */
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

/* Call before compacting the keys from `from` to `to`, to bound the disk space that this needs. A
 * flushed file is ingested into the deepest level that it does not overlap, and may span the whole
 * next level. Compacting it would rewrite that whole level before any space is freed. So this
 * arranges that each file that overlaps more than `overlap_max` bytes of the next level is first
 * rewritten into smaller files. */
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

/* Call when a compaction begins. The input files of an earlier compaction stay on the disk while an
 * iterator reads them. If the disk has no room for the new output beside them, this waits for their
 * deletion, for up to ten minutes. */
void rocks_layout_await_space(rocksdb_t *db, const char *directory);

#endif

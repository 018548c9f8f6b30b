#include "store/rocks/rocks_level0.h"

#include "store/rocks/rocks_options.h"

#include <string.h>

/* A compaction begins at so many files, or at 256 MiB. */
#define DEFAULT_FILES 4
#define BATCH_FILES   12

/* Level 0 is late or behind with so many files more than that. From so many MiB on, a compaction
 * has begun because of the size, so the files count from DEFAULT_FILES. */
#define LATE_FILES   1
#define LATE_MIB     288
#define BEHIND_FILES 3
#define BEHIND_MIB   320
/* RocksDB lets the base level grow with level 0, so these limits bound the size of a compaction. */
#define FULL_FILES     20
#define FULL_MIB       384
#define FULL_FILES_MIN 8 /* For FULL_MIB, which a single flush of a large cache can exceed. */

/* Limits of the bytes that wait for compaction in all levels. */
#define BEHIND_PENDING ((uint64_t)1 << 30)
#define LATE_PENDING   (BEHIND_PENDING / 2)

/* Besides its rows, a compaction holds a data block, an index block and iterators for each input
 * file. Its output has a write buffer, an index and a filter. */
#define INPUT_FILE_BYTES ((uint64_t)16 * 1024)
#define OUTPUT_BYTES     ((uint64_t)2 * 1024 * 1024)

static unsigned trigger_of(bool is_batching)
{
    return is_batching ? BATCH_FILES : DEFAULT_FILES;
}

static bool exceeds_trigger(struct level0_size level,
                            bool is_batching,
                            uint64_t extra_files,
                            uint64_t mib)
{
    return level.files >= trigger_of(is_batching && level.mib < mib) + extra_files;
}

void rocks_level0_set_batching(rocksdb_t *db, bool is_batching)
{
    rocks_set_option(db, "level0_file_num_compaction_trigger", trigger_of(is_batching));
}

enum compaction_backlog rocks_level0_backlog(rocksdb_t *db,
                                             struct level0_size level,
                                             bool is_batching)
{
    if (level.files >= (level.mib >= FULL_MIB ? FULL_FILES_MIN : FULL_FILES)) {
        return BACKLOG_FULL;
    }
    const uint64_t pending = rocks_number(db, ROCKS_PENDING_SIZE);
    if (pending >= BEHIND_PENDING ||
        exceeds_trigger(level, is_batching, BEHIND_FILES, BEHIND_MIB)) {
        return BACKLOG_BEHIND;
    }
    const bool is_late =
        pending >= LATE_PENDING || exceeds_trigger(level, is_batching, LATE_FILES, LATE_MIB);
    return is_late ? BACKLOG_LATE : BACKLOG_NONE;
}

void rocks_level0_note_file(struct level0_memory *memory, uint64_t largest_row)
{
    memmove(memory->largest + 1, memory->largest, sizeof memory->largest - sizeof *memory->largest);
    memory->largest[0] = largest_row;
}

/* Files that are no longer remembered count as the mean of the others. */
static uint64_t row_bytes(const struct level0_memory *memory, uint64_t files)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < files && i < LEVEL0_REMEMBERED_FILES; i++) {
        sum += memory->largest[i];
    }
    sum *= memory->readahead > 0 ? 2 : 1;
    return files > LEVEL0_REMEMBERED_FILES ? sum * files / LEVEL0_REMEMBERED_FILES : sum;
}

uint64_t rocks_level0_compaction_bytes(const struct level0_memory *memory, uint64_t files)
{
    return row_bytes(memory, files) + files * INPUT_FILE_BYTES + OUTPUT_BYTES +
           (files + 1) * memory->readahead; /* One is for the level below. */
}

static bool reaches_limit(const struct level0_memory *memory, uint64_t files)
{
    return memory->limit != 0 && row_bytes(memory, files) >= memory->limit;
}

bool rocks_level0_is_crowded(const struct level0_memory *memory, uint64_t files)
{
    return files >= DEFAULT_FILES && reaches_limit(memory, files);
}

bool rocks_level0_may_batch(const struct level0_memory *memory)
{
    return !reaches_limit(memory, BATCH_FILES);
}

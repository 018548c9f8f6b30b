#include "store/rocks_scratch.h"

#include "base/min_max.h"
#include "store/rocks_ingester.h"
#include "store/rocks_layout.h"
#include "store/rocks_options.h"
#include "store/rocks_properties.h"

#include <unistd.h>

#define MIB (UINT64_C(1) << 20)

#define BASE_LEVEL_SIZE (32 * MIB)
/* The upper levels then add a quarter to the last one. */
#define LEVEL_FACTOR 5
/* Few enough to stay open. */
#define FILE_COUNT       256
#define FILE_SIZE_MIN    (4 * MIB)
#define FILE_SIZE_MAX    (64 * MIB)
#define COMPACTION_FILES 8
/* Compactions are behind when the upper levels have this much, and this part of all files. */
#define BEHIND_SIZE (40 * MIB)
#define BEHIND_PART 3
#define POLL_US     10000
/* RocksDB reports no compaction for a moment between two. */
#define IDLE_POLLS_MAX 2

void rocks_scratch_configure(struct engine *engine, uint64_t expected_size)
{
    rocksdb_t *db = rocks_handles_of(engine).db;
    const uint64_t file_size =
        min_u64(max_u64(expected_size / FILE_COUNT, FILE_SIZE_MIN), FILE_SIZE_MAX);
    rocks_set_option(db, "max_bytes_for_level_base", BASE_LEVEL_SIZE);
    rocks_set_option(db, "max_bytes_for_level_multiplier", LEVEL_FACTOR);
    rocks_set_option(db, "target_file_size_base", file_size);
    rocks_set_option(db, "max_compaction_bytes", COMPACTION_FILES * file_size);
}

void rocks_scratch_await_compactions(struct engine *engine)
{
    rocksdb_t *db = rocks_handles_of(engine).db;
    for (unsigned idle_polls = 0; idle_polls < IDLE_POLLS_MAX;) {
        const struct rocks_layout layout = rocks_layout_of(db);
        if (layout.unmerged < max_u64(BEHIND_SIZE, layout.size / BEHIND_PART)) {
            return;
        }
        idle_polls = rocks_is_compacting(db) ? 0 : idle_polls + 1;
        (void)usleep(POLL_US);
    }
}

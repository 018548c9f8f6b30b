#include "store/rocks/rocks_layout.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/rocks/rocks_cursor.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_manifest.h"
#include "store/rocks/rocks_properties.h"
#include "store/rocks/rocks_space.h"

#include <dirent.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SPACE_POLL_US      50000
#define SPACE_POLLS        12000
#define POLLS_PER_DELETION 10
/* For what the node writes during a compaction. */
#define SPACE_MARGIN ((uint64_t)32 * 1024 * 1024)

#define LEVEL_COUNT 7
/* No stored key is this long (store/cache/write_cache.h). */
#define ABSENT_KEY_SIZE ((size_t)64 * 1024)
/* Overhead of a row in a table file: its header, its sequence number and its part of the filter. */
#define ROW_OVERHEAD 16
/* The index and the block trailers take less than this part of a file. */
#define INDEX_PART 32

struct rocks_layout rocks_layout_of(rocksdb_t *db)
{
    uint64_t levels[LEVEL_COUNT] = {0};
    struct rocks_layout layout = {0};
    const rocksdb_livefiles_t *files = rocksdb_livefiles(db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const uint64_t level = (uint64_t)rocksdb_livefiles_level(files, i);
        levels[min_u64(level, LEVEL_COUNT - 1)] += rocksdb_livefiles_size(files, i);
        layout.size += rocksdb_livefiles_size(files, i);
        layout.level0.files += level == 0;
    }
    rocksdb_livefiles_destroy(files);
    size_t base = 1;
    while (base < LEVEL_COUNT - 1 && levels[base] == 0) {
        base++;
    }
    if (base == LEVEL_COUNT - 1 && levels[base] > ROCKS_BASE_LEVEL_SIZE) {
        base--; /* RocksDB opens an empty level above the last one. */
    }
    layout.level0.size = levels[0];
    /* Level 0 is compacted as a whole. Other compactions exceed their limit by a file or two. */
    const uint64_t of_level_0 = levels[0] + min_u64(levels[base], ROCKS_COMPACTION_SIZE_MAX);
    const uint64_t of_others = ROCKS_COMPACTION_SIZE_MAX + ROCKS_COMPACTION_SIZE_MAX / 4;
    layout.unmerged = layout.size - levels[LEVEL_COUNT - 1];
    layout.compaction_max = min_u64(layout.size, max_u64(of_level_0, of_others));
    return layout;
}

size_t rocks_layout_level0_sizes(rocksdb_t *db, size_t count_max, uint64_t *out_sizes)
{
    size_t count = 0;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(db);
    for (int i = 0; i < rocksdb_livefiles_count(files) && count < count_max; i++) {
        if (rocksdb_livefiles_level(files, i) == 0) {
            out_sizes[count++] = rocksdb_livefiles_size(files, i);
        }
    }
    rocksdb_livefiles_destroy(files);
    return count;
}

uint64_t rocks_free_space(const char *directory)
{
    struct statvfs status;
    const bool is_known = statvfs(directory, &status) == 0 && status.f_blocks > 0;
    return is_known ? (uint64_t)status.f_bavail * status.f_frsize : UINT64_MAX;
}

struct key_range rocks_layout_keys_of(const rocksdb_livefiles_t *files, int index)
{
    struct key_range range;
    range.first.data = (const void *)rocksdb_livefiles_smallestkey(files, index, &range.first.size);
    range.last.data = (const void *)rocksdb_livefiles_largestkey(files, index, &range.last.size);
    return range;
}

static bool ranges_overlap(struct key_range a, struct key_range b)
{
    return bytes_compare(a.first, b.last) <= 0 && bytes_compare(b.first, a.last) <= 0;
}

static uint64_t size_below(const rocksdb_livefiles_t *files, int index)
{
    const struct key_range range = rocks_layout_keys_of(files, index);
    const int below = rocksdb_livefiles_level(files, index) + 1;
    uint64_t size = 0;
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        if (rocksdb_livefiles_level(files, i) == below &&
            ranges_overlap(range, rocks_layout_keys_of(files, i))) {
            size += rocksdb_livefiles_size(files, i);
        }
    }
    return size;
}

/* Forces the next manual compaction to rewrite the files that span `key`, by deleting a key just
 * after it that cannot exist. That compaction flushes the tombstone to level 0, and merges it into
 * each such file on its way down. */
static void add_tombstone(rocksdb_t *db, struct bytes key)
{
    char *absent = heap_alloc(ABSENT_KEY_SIZE);
    memcpy(absent, key.data, min_u64(key.size, ABSENT_KEY_SIZE));
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(write, 1);
    rocksdb_writeoptions_set_no_slowdown(write, 1);
    char *error = NULL;
    rocksdb_delete(db, write, absent, ABSENT_KEY_SIZE, &error);
    /* Fails if writes stall; the many files of level 0 then force the rewrite. */
    rocksdb_free(error);
    rocksdb_writeoptions_destroy(write);
    heap_free(absent);
}

void rocks_layout_split_wide(rocksdb_t *db,
                             struct bytes from,
                             struct bytes to,
                             uint64_t overlap_max)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const int level = rocksdb_livefiles_level(files, i);
        const struct key_range range = rocks_layout_keys_of(files, i);
        if (level > 0 && level < LEVEL_COUNT - 1 &&
            ranges_overlap(range, (struct key_range){from, to}) &&
            size_below(files, i) > overlap_max) {
            add_tombstone(db, bytes_compare(range.first, from) > 0 ? range.first : from);
        }
    }
    rocksdb_livefiles_destroy(files);
}

bool rocks_layout_rows_fit(rocksdb_t *db, uint64_t size, const atomic_bool *is_cancelled)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(read, 0);
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, db, read);
    rocks_cursor_seek(&cursor, bytes_of(NULL, 0));
    uint64_t used = size / INDEX_PART;
    while (used <= size && cursor.is_valid && !atomic_load(is_cancelled)) {
        used += rocks_cursor_row_size(&cursor) + ROW_OVERHEAD;
        rocks_cursor_advance(&cursor);
    }
    const bool fit = cursor.error == NULL && used <= size && !cursor.is_valid;
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    return fit;
}

struct rocks_files rocks_files_in(const char *directory)
{
    struct rocks_files files = {0};
    DIR *listing = opendir(directory);
    if (listing == NULL) {
        return files;
    }
    for (const struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        const bool is_table = fnmatch("*.sst", entry->d_name, 0) == 0;
        struct stat status;
        if ((is_table || strcmp(entry->d_name, "incoming") == 0) &&
            fstatat(dirfd(listing), entry->d_name, &status, 0) == 0) {
            *(is_table ? &files.tables : &files.flushing) += (uint64_t)status.st_size;
        }
    }
    (void)closedir(listing); /* Nothing was written through it. */
    return files;
}

void rocks_layout_delete_obsolete(rocksdb_t *db, const char *directory)
{
    if (rocks_files_in(directory).tables <= rocks_number(db, ROCKS_LIVE_SIZE)) {
        return;
    }
    /* Enabling deletions makes RocksDB look for the files. The calls nest, so deletions stay off if
     * they were disabled after an error. */
    rocks_disable_deletions(db);
    rocks_enable_deletions(db);
}

void rocks_layout_await_space(rocksdb_t *db, const char *directory)
{
    for (int i = 0; i < SPACE_POLLS; i++) {
        const uint64_t live = rocks_number(db, ROCKS_LIVE_SIZE);
        const uint64_t need = min_u64(live, ROCKS_COMPACTION_NEED) + SPACE_MARGIN;
        if (rocks_free_space(directory) >= need || rocks_files_in(directory).tables <= live) {
            return;
        }
        if (i % POLLS_PER_DELETION == 0) {
            rocks_layout_delete_obsolete(db, directory);
        }
        (void)usleep(SPACE_POLL_US);
    }
}

bool rocks_list_tables(const char *directory, struct buf *out_names)
{
    struct engine *engine = NULL;
    char error[512];
    if (rocks_open_to_read(directory, &engine, error, sizeof error) != Q_OK) {
        return false;
    }
    const rocksdb_livefiles_t *files = rocksdb_livefiles(rocks_handles_of(engine).db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        buf_append_format(out_names, "%s\n", rocksdb_livefiles_name(files, i));
    }
    rocksdb_livefiles_destroy(files);
    engine->ops->close(engine);
    return true;
}

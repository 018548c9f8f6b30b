/* store/rocks/rocks_cursor: whichever block of whichever file cannot be read, a scan returns
 * correct rows until it fails, and a compaction loses nothing. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/engine.h"
#include "store/rocks/rocks_cursor.h"
#include "store/rocks/rocks_ingester.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#define KEYS       600
#define VALUE_SIZE 500
#define BLOCK_SIZE 4096
#define FD_MAX     256

struct sample {
    struct temporary_directory directory;
    struct engine *engine;
    rocksdb_t *db;
    uint8_t versions[KEYS]; /* Of each key's value; 0 = deleted. */
    glob_t files;
};

struct key {
    char text[8];
};

static struct key key_of(unsigned number)
{
    struct key key;
    (void)snprintf(key.text, sizeof key.text, "%04u", number % 10000);
    return key;
}

static void set_option(struct sample *sample, const char *name, const char *value)
{
    char *error = NULL;
    rocksdb_set_options(sample->db, 1, &name, &value, &error);
    REQUIRE(error == NULL);
}

static int open_sample(struct sample *sample, bool to_read)
{
    char error[512];
    const char *path = sample->directory.path;
    const int err = to_read ? rocks_open_to_read(path, &sample->engine, error, sizeof error)
                            : rocks_open(path, &sample->engine, error, sizeof error);
    sample->db = err == Q_OK ? rocks_handles_of(sample->engine).db : NULL;
    return err;
}

static void close_sample(struct sample *sample)
{
    sample->engine->ops->close(sample->engine);
}

static void put_keys(struct sample *sample, unsigned step, uint8_t version)
{
    uint8_t value[VALUE_SIZE];
    memset(value, version, sizeof value);
    for (unsigned i = 0; i < KEYS; i += step) {
        const struct key key = key_of(i);
        const struct engine_operation put = {ENGINE_PUT, bytes_of(key.text, 4),
                                             bytes_of(value, sizeof value)};
        REQUIRE(sample->engine->ops->write(sample->engine, &put, 1) == Q_OK);
        sample->versions[i] = version;
    }
}

static void delete_keys(struct sample *sample, unsigned from, unsigned to)
{
    const struct key bounds[] = {key_of(from), key_of(to)};
    const struct engine_operation range = {ENGINE_DELETE_RANGE, bytes_of(bounds[0].text, 4),
                                           bytes_of(bounds[1].text, 4)};
    REQUIRE(sample->engine->ops->write(sample->engine, &range, 1) == Q_OK);
    memset(sample->versions + from, 0, to - from);
}

static void flush(struct sample *sample)
{
    REQUIRE(sample->engine->ops->flush(sample->engine, true) == Q_OK);
}

/* The last level has several files. Above it are a file with rows and their range deletion, and a
 * file of rows that interleave with that deletion. Each is a way to lose an error. */
static void make_sample(struct sample *sample)
{
    temporary_directory_prefer_memory();
    temporary_directory_make(&sample->directory);
    REQUIRE(open_sample(sample, false) == Q_OK);
    set_option(sample, "compression", "kNoCompression");
    set_option(sample, "target_file_size_base", "50000");
    for (uint8_t version = 1; version <= 2; version++) {
        put_keys(sample, 1, version);
        rocksdb_compact_range(sample->db, NULL, 0, NULL, 0);
    }
    put_keys(sample, 3, 3);
    struct engine_snapshot *keeps_rows = sample->engine->ops->snapshot_new(sample->engine);
    delete_keys(sample, 120, 260);
    for (unsigned from = 300; from < 500; from += 4) {
        delete_keys(sample, from, from + 2);
    }
    flush(sample);
    sample->engine->ops->snapshot_free(sample->engine, keeps_rows);
    put_keys(sample, 5, 4);
    flush(sample);
    close_sample(sample);
    char pattern[128];
    (void)snprintf(pattern, sizeof pattern, "%s/*.sst", sample->directory.path);
    REQUIRE(glob(pattern, 0, NULL, &sample->files) == 0 && sample->files.gl_pathc >= 6);
}

static void remove_sample(struct sample *sample)
{
    globfree(&sample->files);
    temporary_directory_remove(&sample->directory);
}

static unsigned next_live(const struct sample *sample, unsigned from)
{
    while (from < KEYS && sample->versions[from] == 0) {
        from++;
    }
    return from;
}

/* Requires that the scan returns the sample's rows in order, and all of them unless it fails. */
static int scan(struct sample *sample, int tier)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(read, tier);
    rocksdb_readoptions_set_fill_cache(read, 0);
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, sample->db, read);
    unsigned next = next_live(sample, 0);
    for (rocks_cursor_seek(&cursor, bytes_of(NULL, 0)); cursor.is_valid;
         rocks_cursor_advance(&cursor)) {
        const struct key key = key_of(next);
        REQUIRE(next < KEYS && bytes_equal(rocks_cursor_key(&cursor), bytes_of(key.text, 4)));
        REQUIRE(rocks_cursor_value(&cursor).data[0] == sample->versions[next]);
        next = next_live(sample, next + 1);
    }
    const int err = rocks_error_code(cursor.error != NULL ? strdup(cursor.error) : NULL);
    REQUIRE(err != Q_OK || next == KEYS);
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    return err;
}

static off_t size_of(const char *path)
{
    struct stat status;
    REQUIRE(stat(path, &status) == 0);
    return status.st_size;
}

static void flip_bit(const char *path, off_t offset)
{
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    uint8_t byte = 0;
    REQUIRE(fd >= 0 && pread(fd, &byte, 1, offset) == 1);
    byte ^= 1;
    REQUIRE(pwrite(fd, &byte, 1, offset) == 1 && close(fd) == 0);
}

/* Returns whether the scan failed. Damage may also keep the database from opening. */
static bool scan_with_damage(struct sample *sample, const char *path, off_t offset)
{
    int err = Q_OK;
    flip_bit(path, offset);
    if (open_sample(sample, true) == Q_OK) {
        err = scan(sample, ROCKS_READ_TIER_ALL);
        close_sample(sample);
    }
    flip_bit(path, offset);
    REQUIRE(err == Q_OK || err == Q_ECORRUPT);
    return err != Q_OK;
}

TEST(a_scan_beside_any_damaged_block_is_whole_or_fails)
{
    struct sample sample;
    make_sample(&sample);
    for (size_t i = 0; i < sample.files.gl_pathc; i++) {
        const char *path = sample.files.gl_pathv[i];
        size_t failures = 0;
        for (off_t offset = 100; offset < size_of(path); offset += BLOCK_SIZE) {
            failures += scan_with_damage(&sample, path, offset);
        }
        EXPECT(failures > 0);
    }
    remove_sample(&sample);
}

/* Makes every read of the open file fail, by putting a directory in the place of its descriptor. */
static void break_descriptor(const char *path)
{
    struct stat wanted;
    REQUIRE(stat(path, &wanted) == 0);
    const int directory = open("/", O_RDONLY | O_CLOEXEC);
    for (int fd = 0; fd < FD_MAX; fd++) {
        struct stat status;
        if (fstat(fd, &status) == 0 && status.st_ino == wanted.st_ino &&
            status.st_dev == wanted.st_dev) {
            REQUIRE(dup2(directory, fd) == fd);
        }
    }
    REQUIRE(close(directory) == 0);
}

TEST(a_scan_beside_any_unreadable_file_fails_with_an_io_error)
{
    struct sample sample;
    make_sample(&sample);
    for (size_t i = 0; i < sample.files.gl_pathc; i++) {
        REQUIRE(open_sample(&sample, true) == Q_OK);
        EXPECT(scan(&sample, ROCKS_READ_TIER_ALL) == Q_OK);
        break_descriptor(sample.files.gl_pathv[i]);
        EXPECT(scan(&sample, ROCKS_READ_TIER_ALL) == Q_EIO);
        close_sample(&sample);
    }
    remove_sample(&sample);
}

/* Caches the blocks that a scan needs until it reaches `end`. */
static void cache_until(struct sample *sample, unsigned end)
{
    const struct key key = key_of(end);
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_iterate_upper_bound(read, key.text, 4);
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, sample->db, read);
    rocks_cursor_seek(&cursor, bytes_of(NULL, 0));
    while (cursor.is_valid) {
        rocks_cursor_advance(&cursor);
    }
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
}

TEST(a_scan_of_the_cache_stops_at_the_first_cold_block)
{
    struct sample sample;
    make_sample(&sample);
    REQUIRE(open_sample(&sample, true) == Q_OK);
    for (unsigned end = 1; end < KEYS - 20; end++) {
        cache_until(&sample, end);
        EXPECT(scan(&sample, ROCKS_READ_TIER_CACHE) == Q_EAGAIN);
    }
    cache_until(&sample, KEYS);
    EXPECT(scan(&sample, ROCKS_READ_TIER_CACHE) == Q_OK);
    close_sample(&sample);
    remove_sample(&sample);
}

TEST(a_compaction_that_meets_a_damaged_block_keeps_its_input)
{
    for (size_t i = 0, file_count = 1; i < file_count; i++) {
        for (off_t part = 0; part < 3; part++) {
            struct sample sample;
            make_sample(&sample);
            file_count = sample.files.gl_pathc;
            const char *path = sample.files.gl_pathv[i];
            const off_t offset = 100 + size_of(path) * part * 4 / 10;
            flip_bit(path, offset);
            REQUIRE(open_sample(&sample, false) == Q_OK);
            rocksdb_compact_range(sample.db, NULL, 0, NULL, 0);
            close_sample(&sample);
            flip_bit(path, offset);
            REQUIRE(open_sample(&sample, true) == Q_OK);
            EXPECT(scan(&sample, ROCKS_READ_TIER_ALL) == Q_OK);
            close_sample(&sample);
            remove_sample(&sample);
        }
    }
}

/* store/rocks/rocks_key_type_hook: a manifest with RocksDB 9's type of a first key opens. */
#include "base/bytes.h"
#include "base/prng.h"
#include "base/varint.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/rocks_key_type_hook.h"
#include "store/rocks/rocks_options.h"

#include <glob.h>
#include <stdio.h>

#define KEY_SIZE_MAX   400
#define RECORD_HEAD    7 /* Checksum u32, size u16 and kind u8. */
#define RANGE_DELETION 0x0F
#define TRUNCATED      0x1A

/* RocksDB's masked CRC-32C. */
static uint32_t checksum_of(const uint8_t *data, size_t size)
{
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < size; i++) {
        crc ^= data[i];
        for (int bit = 0; bit < 8; bit++) {
            crc = crc >> 1 ^ (crc & 1 ? 0x82F63B78U : 0);
        }
    }
    crc = ~crc;
    return (crc >> 15 | crc << 17) + 0xA282EAD8U;
}

/* Gives the file that begins with a range deletion at `key` the type that RocksDB 9.10 writes. */
static void retype_first_key(const char *directory, struct bytes key)
{
    char pattern[512];
    (void)snprintf(pattern, sizeof pattern, "%s/MANIFEST-*", directory);
    glob_t paths;
    REQUIRE(glob(pattern, 0, NULL, &paths) == 0 && paths.gl_pathc == 1);
    FILE *file = fopen(paths.gl_pathv[0], "r+");
    globfree(&paths);
    uint8_t manifest[8192];
    const size_t size = fread(manifest, 1, sizeof manifest, file);
    size_t changes = 0;
    for (size_t at = 0, length = 0; at < size; at += RECORD_HEAD + length) {
        uint8_t *record = manifest + at;
        length = record[4] | (size_t)record[5] << 8;
        uint8_t *found = memmem(record + RECORD_HEAD, length, key.data, key.size);
        if (found != NULL && found[key.size] == RANGE_DELETION) {
            found[key.size] = TRUNCATED;
            const uint32_t checksum = checksum_of(record + RECORD_HEAD - 1, length + 1);
            memcpy(record, &checksum, sizeof checksum);
            changes++;
        }
    }
    REQUIRE(changes == 1 && fseek(file, 0, SEEK_SET) == 0);
    REQUIRE(fwrite(manifest, 1, size, file) == size && fclose(file) == 0);
}

/* Writes the batch as one table file, and empties it. */
static void flush(rocksdb_t *db, rocksdb_writebatch_t *batch)
{
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    char *error = NULL;
    rocksdb_write(db, write, batch, &error);
    rocksdb_flush(db, options, &error);
    REQUIRE(error == NULL);
    rocksdb_writebatch_clear(batch);
    rocksdb_flushoptions_destroy(options);
    rocksdb_writeoptions_destroy(write);
}

static bool has_key(rocksdb_t *db, const char *key, size_t size)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    char *error = NULL;
    rocksdb_pinnableslice_t *value = rocksdb_get_pinned(db, read, key, size, &error);
    REQUIRE(error == NULL);
    const bool exists = value != NULL;
    rocksdb_pinnableslice_destroy(value);
    rocksdb_readoptions_destroy(read);
    return exists;
}

TEST(a_truncated_range_deletion_opens_and_still_deletes_its_first_key)
{
    struct prng prng;
    prng_init(&prng, 1);
    rocksdb_options_t *options = rocks_options_new(1 << 20);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    char key[KEY_SIZE_MAX];
    memset(key, 'k', sizeof key);
    for (int round = 0; round < 8; round++) {
        const size_t size = 8 + prng_below(&prng, KEY_SIZE_MAX - 8);
        struct temporary_directory directory;
        temporary_directory_make(&directory);
        char *error = NULL;
        rocksdb_t *db = rocksdb_open(options, directory.path, &error);
        REQUIRE(error == NULL);
        rocksdb_writebatch_put(batch, "a", 1, "", 0);
        rocksdb_writebatch_put(batch, key, size, "", 0);
        rocksdb_writebatch_put(batch, "z", 1, "", 0);
        flush(db, batch);
        rocksdb_writebatch_delete_range(batch, key, size, "z", 1);
        flush(db, batch);
        rocksdb_close(db);

        retype_first_key(directory.path, bytes_of(key, size));
        db = rocksdb_open(options, directory.path, &error);
        REQUIRE(error == NULL);
        EXPECT(has_key(db, "a", 1) && !has_key(db, key, size) && has_key(db, "z", 1));
        rocksdb_compact_range(db, NULL, 0, NULL, 0);
        EXPECT(has_key(db, "a", 1) && !has_key(db, key, size) && has_key(db, "z", 1));
        rocksdb_close(db);
        temporary_directory_remove(&directory);
    }
    EXPECT(!rocks_key_type_hook_is_unproven());
    rocksdb_writebatch_destroy(batch);
    rocksdb_options_destroy(options);
}

TEST(only_an_unknown_type_of_a_whole_first_key_is_changed)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 10000; round++) {
        uint8_t entry[4 * VARINT_SIZE_MAX + KEY_SIZE_MAX];
        for (size_t i = 0; i < sizeof entry; i++) {
            entry[i] = (uint8_t)prng_next(&prng);
        }
        uint8_t *key = entry;
        for (int field = 0; field < 3; field++) {
            const uint64_t bits = prng_next(&prng);
            key = varint_put(key, bits >> prng_below(&prng, 64));
        }
        const size_t key_size = prng_below(&prng, KEY_SIZE_MAX);
        const size_t end = (size_t)(varint_put(key, key_size) - entry) + key_size;
        const size_t size = prng_below(&prng, sizeof entry + 1);
        uint8_t expected[sizeof entry];
        memcpy(expected, entry, sizeof entry);
        if (key_size >= 8 && end <= size && expected[end - 8] >= 0x18) {
            expected[end - 8] = RANGE_DELETION;
        }
        rocks_key_type_hook_edit(entry, size);
        EXPECT(memcmp(entry, expected, sizeof entry) == 0);
    }
}

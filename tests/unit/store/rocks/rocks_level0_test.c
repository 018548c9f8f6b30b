/* store/rocks/rocks_level0: the backlog follows the files that RocksDB reports. */
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks/rocks_level0.h"

static void add_file(rocksdb_t *db)
{
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    char *error = NULL;
    rocksdb_put(db, write, "k", 1, "v", 1, &error);
    rocksdb_flush(db, flush, &error);
    REQUIRE(error == NULL);
    rocksdb_flushoptions_destroy(flush);
    rocksdb_writeoptions_destroy(write);
}

static rocksdb_t *open_without_compactions(struct temporary_directory *directory)
{
    temporary_directory_make(directory);
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_disable_auto_compactions(options, 1);
    char *error = NULL;
    rocksdb_t *db = rocksdb_open(options, directory->path, &error);
    REQUIRE(error == NULL);
    rocksdb_options_destroy(options);
    return db;
}

TEST(the_backlog_grows_with_the_files_and_later_when_batching)
{
    struct temporary_directory directory;
    rocksdb_t *db = open_without_compactions(&directory);
    char plain[21] = {0};
    char batching[21] = {0};
    for (size_t i = 0; i < 20; i++) {
        add_file(db);
        plain[i] = ".LBF"[rocks_level0_backlog(db, rocks_level0_measure(db), false)];
        batching[i] = ".LBF"[rocks_level0_backlog(db, rocks_level0_measure(db), true)];
    }
    EXPECT(strcmp(plain, "....LLBBBBBBBBBBBBBF") == 0);
    EXPECT(strcmp(batching, "............LLBBBBBF") == 0);
    rocksdb_close(db);
    temporary_directory_remove(&directory);
}

TEST(level_0_is_crowded_by_the_largest_rows_of_its_own_files_once_a_compaction_is_due)
{
    struct temporary_directory directory;
    rocksdb_t *db = open_without_compactions(&directory);
    struct level0_memory memories[] = {{.limit = 0}, {.limit = 10}, {.limit = 60}, {.limit = 121}};
    static const char *const WANTED[] = {"........", "...CCCCC", ".....CCC", "........"};
    for (size_t m = 0; m < 4; m++) {
        rocks_level0_note_file(&memories[m], 1000); /* It has been compacted. */
    }
    for (size_t i = 0; i < 8; i++) {
        add_file(db);
        for (size_t m = 0; m < 4; m++) {
            rocks_level0_note_file(&memories[m], 10);
            const uint64_t files = rocks_level0_measure(db).files;
            EXPECT(rocks_level0_is_crowded(&memories[m], files) == (WANTED[m][i] == 'C'));
        }
    }
    EXPECT(rocks_level0_compaction_bytes(&memories[0], rocks_level0_measure(db).files) ==
           80 + 8 * 16 * 1024 + 2 * 1024 * 1024);
    EXPECT(rocks_level0_may_batch(&memories[0]));
    for (size_t i = 8; i < 12; i++) {
        EXPECT(!rocks_level0_may_batch(&memories[3]));
        rocks_level0_note_file(&memories[3], 10);
    }
    EXPECT(rocks_level0_may_batch(&memories[3]));
    rocksdb_close(db);
    temporary_directory_remove(&directory);
}

TEST_MAIN(CASE(the_backlog_grows_with_the_files_and_later_when_batching),
          CASE(level_0_is_crowded_by_the_largest_rows_of_its_own_files_once_a_compaction_is_due))

/* store/rocks_level0: the backlog follows the files that RocksDB reports. */
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "store/rocks_level0.h"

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

TEST(the_backlog_grows_with_the_files_and_later_when_batching)
{
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_disable_auto_compactions(options, 1);
    char *error = NULL;
    rocksdb_t *db = rocksdb_open(options, directory.path, &error);
    REQUIRE(error == NULL);
    char plain[21] = {0};
    char batching[21] = {0};
    for (size_t i = 0; i < 20; i++) {
        add_file(db);
        plain[i] = ".LBF"[rocks_level0_backlog(db, false)];
        batching[i] = ".LBF"[rocks_level0_backlog(db, true)];
    }
    EXPECT(strcmp(plain, "....LLBBBBBBBBBBBBBF") == 0);
    EXPECT(strcmp(batching, "............LLBBBBBF") == 0);
    rocksdb_close(db);
    rocksdb_options_destroy(options);
    temporary_directory_remove(&directory);
}

TEST_MAIN(CASE(the_backlog_grows_with_the_files_and_later_when_batching))

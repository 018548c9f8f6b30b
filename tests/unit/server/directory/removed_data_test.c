/* A stored removal empties the data directory, also after an interruption. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "node/context/data_version.h"
#include "node/context/identity.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/removal.h"
#include "server/directory/aside_directory.h"
#include "server/directory/data_directory.h"
#include "server/directory/removed_data.h"

#include <inttypes.h>
#include <sys/stat.h>

static struct temporary_directory directory;
static struct files *files;
static char error[512];

static bool has(const char *name)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", directory.path, name);
    return access(path, F_OK) == 0;
}

static void store_removed_node(bool keeps_data)
{
    static const struct identity identity = {
        .nonce = 9, .incarnation = 1, .self = 1, .cluster_id = 7, .address = {"a:1"}};
    const struct removal removal = {.cluster_id = 7, .nonce = 9, .keeps_data = keeps_data};
    REQUIRE(data_version_raise(files, CLUSTER_VERSION_5) == Q_OK);
    REQUIRE(identity_store(files, &identity) == Q_OK && removal_store(files, &removal) == Q_OK);
    REQUIRE(files->make_directory(files->context, "wal") == Q_OK);
}

static void begin(bool keeps_data)
{
    temporary_directory_make(&directory);
    files = os_files_new(directory.path);
    store_removed_node(keeps_data);
}

static void expect_cleared(uint32_t kept)
{
    uint16_t version = 0;
    REQUIRE(!removed_data_is_pending(directory.path));
    REQUIRE(has(REMOVAL_PATH) && !has(IDENTITY_PATH) && !has("wal"));
    REQUIRE(data_version_load(files, &version) == Q_OK && version == CLUSTER_VERSION_1);
    static const char *const KEPT[] = {"wal", IDENTITY_PATH, REMOVAL_PATH, DATA_VERSION_PATH};
    for (size_t i = 0; i < sizeof KEPT / sizeof KEPT[0]; i++) {
        REQUIRE(aside_directory_list(directory.path, ASIDE_REMOVED, KEPT[i]).count == kept);
    }
}

static void end(void)
{
    os_files_free(files);
    temporary_directory_remove(&directory);
}

TEST(later_removals_leave_earlier_data_alone)
{
    begin(true);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK);
    expect_cleared(1);
    store_removed_node(false);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK);
    expect_cleared(1);
    store_removed_node(true);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK);
    expect_cleared(2);
    end();
}

TEST(an_interrupted_move_is_finished)
{
    begin(true);
    REQUIRE(files->make_directory(files->context, "removed-moving") == Q_OK);
    REQUIRE(files->rename(files->context, IDENTITY_PATH, "removed-moving/identity") == Q_OK);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK);
    expect_cleared(1);
    end();
}

TEST(a_directory_in_use_is_not_touched)
{
    struct data_directory lock;
    begin(false);
    REQUIRE(data_directory_open(directory.path, &lock, error, sizeof error) == Q_OK);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_ELOCKED && has("wal"));
    data_directory_close(&lock);
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK);
    expect_cleared(0);
    end();
}

static void make_file(const char *name)
{
    REQUIRE(whole_file_replace(files, name, "new", bytes_of_text("x")) == Q_OK);
}

TEST(saved_writes_stay_when_the_rest_is_deleted)
{
    begin(false);
    make_file(HANDOVER_PREFIX "7" HANDOVER_PENDING);
    make_file(HANDOVER_PREFIX "5");
    EXPECT(removed_data_clear(directory.path, error, sizeof error) == Q_OK && !has("wal"));
    EXPECT(has(HANDOVER_PREFIX "7" HANDOVER_PENDING));
    const struct aside_list aside = aside_directory_list(directory.path, HANDOVER_PREFIX, NULL);
    EXPECT(aside.count == 1 && aside.newest == 5);
    end();
}

TEST(auto_join_moves_a_copy_to_where_it_is_still_reported)
{
    char data[128];
    char moved[256];
    begin(true);
    REQUIRE(files->make_directory(files->context, "data") == Q_OK);
    REQUIRE(files->make_directory(files->context, "data/removed-7") == Q_OK);
    make_file("data/removed-7/" REMOVAL_PATH);
    (void)snprintf(data, sizeof data, "%s/data", directory.path);
    EXPECT(removed_data_move_beside(data, moved, sizeof moved) && access(moved, F_OK) == 0);
    EXPECT(has("data.removed-7/" REMOVAL_PATH) && !has("data"));
    end();
}

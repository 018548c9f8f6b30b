/* server/recover/cells: a start brings the cells of one process to the same side of a failover. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "node/control/disaster/failover_order.h"
#include "node/control/map/removal.h"
#include "server/config/cell_config.h"
#include "server/directory/data_directory.h"
#include "server/recover/cells.h"

static struct temporary_directory directory;
static struct config config;
static char paths[2][sizeof config.data_directory];
static struct files *files[2];
static struct failover_order order;
static char error[512];

/* The cells are nodes 1 and 2. */
static void begin(void)
{
    temporary_directory_make(&directory);
    config.cell_count = 2;
    (void)snprintf(config.data_directory, sizeof config.data_directory, "%s", directory.path);
    for (node_id cell = 0; cell < 2; cell++) {
        const struct identity identity = {
            .nonce = 9, .incarnation = 1, .self = cell + 1, .cluster_id = 7, .address = {"a:1"}};
        struct data_directory lock;
        REQUIRE(cell_config_directory(&config, cell, paths[cell], sizeof paths[cell]));
        REQUIRE(data_directory_open(paths[cell], &lock, error, sizeof error) == Q_OK);
        data_directory_close(&lock);
        files[cell] = os_files_new(paths[cell]);
        REQUIRE(identity_store(files[cell], &identity) == Q_OK);
    }
}

static void end(void)
{
    os_files_free(files[0]);
    os_files_free(files[1]);
    temporary_directory_remove(&directory);
}

static void store_order(size_t cell, enum failover_kind kind, size_t survivor_count)
{
    order = (struct failover_order){.kind = kind,
                                    .cluster_id = 7,
                                    .zone = {"west"},
                                    .survivor_count = survivor_count,
                                    .survivors = {{.id = 1}, {.id = 2}}};
    struct buf body = {0};
    failover_order_write(&order, &body);
    REQUIRE(failover_order_store(files[cell], buf_bytes(&body)) == Q_OK);
    buf_deinit(&body);
}

TEST(a_stopped_cell_gets_only_a_plan_that_has_it)
{
    for (size_t survivor_count = 1; survivor_count <= 2; survivor_count++) {
        begin();
        store_order(0, FAILOVER_APPLY, survivor_count);
        store_order(1, FAILOVER_STOP, 2);
        struct buf body = {0};
        EXPECT(recover_cells_align(&config, error, sizeof error) == Q_OK);
        EXPECT(failover_order_load(files[1], &body, &order, error, sizeof error) == Q_OK);
        EXPECT(order.kind == (survivor_count == 2 ? FAILOVER_APPLY : FAILOVER_STOP));
        buf_deinit(&body);
        end();
    }
}

TEST(a_cell_that_is_in_use_is_not_marked_as_removed)
{
    begin();
    struct removal removal = {.cluster_id = 7,
                              .nonce = 9,
                              .keeps_data = true,
                              .rejoins = true,
                              .member_count = 1,
                              .members = {{"b:1"}}};
    struct data_directory lock;
    REQUIRE(removal_store(files[0], &removal) == Q_OK);
    REQUIRE(data_directory_open(paths[1], &lock, error, sizeof error) == Q_OK);
    EXPECT(recover_cells_align(&config, error, sizeof error) == Q_ELOCKED);
    EXPECT(!removal_is_pending(files[1], &removal));
    data_directory_close(&lock);
    EXPECT(recover_cells_align(&config, error, sizeof error) == Q_OK);
    EXPECT(removal_load(files[1], &removal) == Q_OK && !removal_is_pending(files[1], &removal));
    end();
}

#include "server/recover/cells.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "node/control/disaster/failover_order.h"
#include "node/control/map/removal.h"
#include "server/config/cell_config.h"
#include "server/directory/data_directory.h"
#include "server/directory/removed_data.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define DIRECTORY_SIZE sizeof((struct config *)NULL)->data_directory
#define STOP_WAIT_MS   5000
#define STOP_POLL_MS   10

struct cell_order {
    struct buf body;
    struct failover_order order;
    struct identity identity;
};

/* Returns NULL if the cell has no directory. The caller owns the result. */
static struct files *open_cell(const struct config *config, size_t cell, char out[DIRECTORY_SIZE])
{
    const bool exists =
        cell_config_directory(config, cell, out, DIRECTORY_SIZE) && access(out, F_OK) == 0;
    return exists ? os_files_new(out) : NULL;
}

/* A file that cannot be read counts as none here; it keeps its cell from starting. */
static void load_order(const struct config *config, size_t cell, struct cell_order *out)
{
    char directory[DIRECTORY_SIZE];
    char unused[256];
    struct files *files = open_cell(config, cell, directory);
    if (files == NULL || identity_load(files, &out->identity) != Q_OK ||
        failover_order_load(files, &out->body, &out->order, unused, sizeof unused) != Q_OK) {
        out->order.kind = FAILOVER_NONE;
    }
    os_files_free(files);
}

static int store_order(
    const struct config *config, size_t cell, struct bytes order, char *error, size_t error_size)
{
    char directory[DIRECTORY_SIZE];
    struct data_directory lock;
    struct files *files = open_cell(config, cell, directory);
    int err = data_directory_open(directory, &lock, error, error_size);
    if (err == Q_OK) {
        err = failover_order_store(files, order);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, "writing %s/" FAILOVER_PATH " failed: %s", directory,
                           err_text(err));
        }
        data_directory_close(&lock);
    }
    os_files_free(files);
    return err;
}

static bool awaits_plan(const struct cell_order *cell, const struct failover_order *plan)
{
    return cell->order.kind == FAILOVER_STOP && plan->kind == FAILOVER_APPLY &&
           cell->order.cluster_id == plan->cluster_id &&
           failover_order_find(plan, cell->identity.self) < plan->survivor_count;
}

static int share_plan(const struct config *config, char *error, size_t error_size)
{
    struct cell_order *cells = heap_alloc(config->cell_count * sizeof *cells);
    for (size_t i = 0; i < config->cell_count; i++) {
        load_order(config, i, &cells[i]);
    }
    int err = Q_OK;
    for (size_t to = 0; to < config->cell_count && err == Q_OK; to++) {
        for (size_t from = 0; from < config->cell_count && err == Q_OK; from++) {
            if (awaits_plan(&cells[to], &cells[from].order)) {
                err = store_order(config, to, buf_bytes(&cells[from].body), error, error_size);
                break;
            }
        }
    }
    for (size_t i = 0; i < config->cell_count; i++) {
        buf_deinit(&cells[i].body);
    }
    heap_free(cells);
    return err;
}

/* A further cell always joins through the first, so its removal names no members. */
static int mark_removed(struct files *files)
{
    struct identity identity;
    if (identity_load(files, &identity) != Q_OK || identity.cluster_id == 0) {
        return Q_OK;
    }
    const struct removal removal = {
        .cluster_id = identity.cluster_id, .nonce = identity.nonce, .keeps_data = true};
    return removal_store(files, &removal);
}

static int set_cell_aside(const struct config *config, size_t cell, char *error, size_t error_size)
{
    char directory[DIRECTORY_SIZE];
    struct files *files = open_cell(config, cell, directory);
    if (files == NULL) {
        return Q_OK;
    }
    struct data_directory lock;
    int err = data_directory_open(directory, &lock, error, error_size);
    if (err == Q_OK) {
        err = mark_removed(files);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, "writing %s/" REMOVAL_PATH " failed: %s", directory,
                           err_text(err));
        }
        data_directory_close(&lock);
    }
    os_files_free(files);
    return err == Q_OK ? removed_data_clear(directory, error, error_size) : err;
}

void recover_cells_await_stop(atomic_uint *stopped, const struct config *config)
{
    ++*stopped;
    for (int ms = 0; *stopped < config->cell_count && ms < STOP_WAIT_MS; ms += STOP_POLL_MS) {
        (void)poll(NULL, 0, STOP_POLL_MS);
    }
}

int recover_cells_align(const struct config *config, char *error, size_t error_size)
{
    if (config->cell_count == 1) {
        return Q_OK;
    }
    if (!removed_data_rejoins(config->data_directory)) {
        return share_plan(config, error, error_size);
    }
    int err = Q_OK;
    for (size_t cell = 1; cell < config->cell_count && err == Q_OK; cell++) {
        err = set_cell_aside(config, cell, error, error_size);
    }
    return err;
}

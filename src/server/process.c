#include "server/process.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/identity.h"
#include "server/cell_config.h"
#include "server/server_private.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

struct process {
    struct config config;
    struct exchange *exchange;               /* NULL with one cell. */
    struct server *cells[PROCESS_CELLS_MAX]; /* Owned, until a thread has it; NULL = it has left. */
};

static void log_as(const struct config *config, size_t cell)
{
    log_set_cell(config->cell_count > 1 ? (unsigned)cell + 1 : 0);
}

/* Of the directory of that cell; 0 when there is none, or it cannot be read. */
static uint64_t read_nonce(const struct config *config, size_t cell)
{
    char path[sizeof config->data_directory];
    if (!cell_config_directory(config, cell, path, sizeof path) || access(path, F_OK) != 0) {
        return 0;
    }
    struct files *files = os_files_new(path);
    struct identity identity;
    const int result = identity_load(files, &identity);
    os_files_free(files);
    return result == Q_OK ? identity.nonce : 0;
}

/* A member that is simply not started would leave its shards a replica short. */
static int check_none_left_out(const struct process *process, char *error, size_t error_size)
{
    const struct cluster_map *map = node_map(process->cells[0]->node);
    for (size_t count = PROCESS_CELLS_MAX; map != NULL && count > process->config.cell_count;
         count--) {
        const struct cluster_node *member =
            cluster_map_node_by_nonce(map, read_nonce(&process->config, count - 1));
        if (member != NULL) {
            (void)snprintf(error, error_size,
                           "%s/cell-%zu is node %u of the cluster: start with --cells %zu; to have "
                           "fewer, let that node leave first (quorate member remove %u)",
                           process->config.data_directory, count, member->id, count, member->id);
            return Q_EINVAL;
        }
    }
    return Q_OK;
}

static int open_cell(struct process *process, size_t cell, char *error, size_t error_size)
{
    const struct server_place place = {.process = &process->config,
                                       .exchange = process->exchange,
                                       .cell = cell,
                                       .first_cell =
                                           cell > 0 ? read_nonce(&process->config, 0) : 0};
    if (cell > 0 && place.first_cell == 0) {
        (void)snprintf(error, error_size, "the identity file of the first cell cannot be read");
        return Q_EIO;
    }
    log_as(&process->config, cell);
    return server_new(&place, &process->cells[cell], error, error_size);
}

static int open_further_cell(struct process *process, size_t cell, char *error, size_t error_size)
{
    char directory[sizeof process->config.data_directory];
    (void)cell_config_directory(&process->config, cell, directory, sizeof directory); /* It fits. */
    /* The cells before it have taken space, and it may be on a disk of its own. */
    if (!data_directory_has_space(process->config.data_directory) ||
        !data_directory_has_space(directory)) {
        (void)snprintf(error, error_size, "too little is free for %s", directory);
        return Q_ENOSPC;
    }
    char reason[900];
    const int result = open_cell(process, cell, reason, sizeof reason);
    if (result == Q_EGONE) {
        log_event(LOG_WARN, "cell_left", "reason=\"%s\"", reason);
        return Q_OK;
    }
    if (result != Q_OK) {
        (void)snprintf(error, error_size, "cell %zu: %s", cell + 1, reason);
        return result;
    }
    const uint64_t cluster_id = node_cluster_id(process->cells[cell]->node);
    if (cluster_id != 0 && cluster_id != node_cluster_id(process->cells[0]->node)) {
        (void)snprintf(error, error_size,
                       "%s is of another cluster than the first cell: quorate recover apply needs "
                       "the directory of each cell; move away one that was given up",
                       process->cells[cell]->config.data_directory);
        return Q_EINVAL;
    }
    return Q_OK;
}

int process_new(const struct config *config,
                struct process **out_process,
                char *error,
                size_t error_size)
{
    struct process *process = heap_alloc(sizeof *process);
    process->config = *config;
    process->config.connections_max = clients_possible(config->connections_max, config->cell_count);
    if (config->cell_count > 1) {
        process->exchange = exchange_new(config->cell_count);
        /* All that jansson keeps for the whole process. */
        json_set_alloc_funcs(heap_alloc_raw, heap_free);
        json_object_seed(0);
    }
    int result = open_cell(process, 0, error, error_size);
    if (result == Q_OK) {
        result = check_none_left_out(process, error, error_size);
    }
    for (size_t cell = 1; cell < config->cell_count && result == Q_OK; cell++) {
        result = open_further_cell(process, cell, error, error_size);
    }
    log_as(config, 0);
    if (result != Q_OK) {
        process_free(process);
        return result;
    }
    *out_process = process;
    return Q_OK;
}

static void *run_cell(void *context)
{
    struct server *server = context;
    log_as(&server->config, server->place.cell);
    server_run(server);
    server_free(server);
    return NULL;
}

void process_run(struct process *process, const struct server_hooks *hooks)
{
    pthread_t threads[PROCESS_CELLS_MAX];
    size_t thread_count = 0;
    server_watch_signals(process->cells[0], hooks);
    for (size_t cell = 1; cell < process->config.cell_count; cell++) {
        struct server *server = process->cells[cell];
        process->cells[cell] = NULL;
        if (server != NULL) {
            server_watch_signals(server, hooks);
            Q_CHECK(pthread_create(&threads[thread_count++], NULL, run_cell, server) == 0);
        }
    }
    (void)run_cell(process->cells[0]);
    process->cells[0] = NULL;
    for (size_t i = 0; i < thread_count; i++) {
        Q_CHECK(pthread_join(threads[i], NULL) == 0);
    }
}

void process_free(struct process *process)
{
    for (size_t cell = 0; cell < process->config.cell_count; cell++) {
        server_free(process->cells[cell]);
    }
    exchange_free(process->exchange);
    heap_free(process);
    log_set_cell(0);
}

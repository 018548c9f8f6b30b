#include "server/process.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/processes.h"
#include "node/context/identity.h"
#include "server/config/cell_config.h"
#include "server/memory/allocator.h"
#include "server/memory/row_limit.h"
#include "server/probe.h"
#include "server/server_private.h"
#include "server/standby.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

struct process {
    struct config config;
    struct exchange *exchange;               /* NULL with one cell. */
    struct server *cells[PROCESS_CELLS_MAX]; /* Owned until its thread starts; NULL = removed. */
    uint64_t nonces[PROCESS_CELLS_MAX]; /* From read_nonce, also for cells that are not started. */
    atomic_uint compaction_reasons;
    atomic_uint stopped_cells;
    struct process_memory memory;
};

static void log_as(const struct config *config, size_t cell)
{
    log_set_cell(config->cell_count > 1 ? (unsigned)cell + 1 : 0);
}

/* Returns the nonce (random identity) stored in the cell's directory, or 0 if it is missing or
 * unreadable. */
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

static bool is_replaced(const struct cluster_map *map, node_id id)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].replaces == id) {
            return true;
        }
    }
    return false;
}

/* True if the shard cannot rebuild node `id`'s replica: it has no other replica or, under Raft, the
 * others are no majority. */
static bool depends_on(const struct cluster_map *map, const struct cluster_shard *shard, node_id id)
{
    const size_t enough = cluster_shard_is_leaderless(map, shard) ? 2 : 3;
    return shard->replicas.count < enough && cluster_members_have(&shard->replicas, id);
}

static bool is_indispensable(const struct cluster_map *map, node_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (depends_on(map, &map->shards[i], id)) {
            return true;
        }
    }
    return depends_on(map, &map->root, id);
}

/* Checks a member cell whose directory is missing. An empty cell at its address would replace that
 * member permanently. */
static int check_lost_cell(const struct config *config,
                           const struct cluster_map *map,
                           const struct cluster_node *member,
                           char *error,
                           size_t error_size)
{
    if (config->gives_up_cells || is_replaced(map, member->id)) {
        return Q_OK;
    }
    const size_t cell = cell_config_at(config, member->peer.text);
    if (cell == config->cell_count) {
        (void)snprintf(error, error_size,
                       "node %u at %s is a cell of this process, but %s has no readable directory "
                       "of it: mount it or put it back, and give --cells as before; if it is lost, "
                       "start with --give-up-cells and run quorate member remove %u",
                       member->id, member->peer.text, config->data_directory, member->id);
        return Q_EINVAL;
    }
    if (is_indispensable(map, member->id)) {
        (void)snprintf(error, error_size,
                       "%s/cell-%zu does not hold node %u, whose shards cannot go on without it: "
                       "mount it or put it back; if it is lost, see quorate recover, or serve the "
                       "other shards with --give-up-cells",
                       config->data_directory, cell + 1, member->id);
        return Q_EINVAL;
    }
    return Q_OK;
}

/* Refuses to start without a member cell of this process, since its shards would lack a replica. */
static int check_further_cell(const struct process *process,
                              const struct cluster_map *map,
                              const struct cluster_node *member,
                              char *error,
                              size_t error_size)
{
    size_t cell = 0;
    while (cell < PROCESS_CELLS_MAX && process->nonces[cell] != member->nonce) {
        cell++;
    }
    if (cell == PROCESS_CELLS_MAX) {
        return check_lost_cell(&process->config, map, member, error, error_size);
    }
    if (cell >= process->config.cell_count) {
        (void)snprintf(
            error, error_size,
            "%s/cell-%zu is node %u of the cluster: start with --cells %zu or more; to have "
            "fewer, let that node leave first (quorate member remove %u)",
            process->config.data_directory, cell + 1, member->id, cell + 1, member->id);
        return Q_EINVAL;
    }
    return Q_OK;
}

/* Checks that the process has the cells that the first cell's cluster map lists for it. */
static int check_against_map(const struct process *process, char *error, size_t error_size)
{
    const struct node_context *ctx = process->cells[0]->node->ctx;
    const struct cluster_map *map = node_map(ctx);
    const struct cluster_node *self = map != NULL ? cluster_map_node(map, node_self(ctx)) : NULL;
    if (self == NULL) {
        return Q_OK;
    }
    const struct cluster_node *first = cluster_map_node_by_nonce(map, self->first_cell);
    if (first != NULL) {
        (void)snprintf(error, error_size,
                       "%s is node %u, a further cell in the process of node %u: give that node's "
                       "directory as --data-dir, with --cells",
                       process->config.data_directory, self->id, first->id);
        return Q_EINVAL;
    }
    int result = Q_OK;
    for (const struct cluster_node *member = cluster_next_cell(map, self, NULL);
         member != NULL && result == Q_OK; member = cluster_next_cell(map, self, member)) {
        result = check_further_cell(process, map, member, error, error_size);
    }
    return result;
}

static int open_cell(struct process *process, size_t cell, char *error, size_t error_size)
{
    const struct server_place place = {.process = &process->config,
                                       .exchange = process->exchange,
                                       .cell = cell,
                                       .nonces = process->nonces,
                                       .compaction_reasons = &process->compaction_reasons,
                                       .stopped_cells = &process->stopped_cells,
                                       .memory = &process->memory};
    if (cell > 0 && process->nonces[0] == 0) {
        (void)snprintf(error, error_size, "the identity file of the first cell cannot be read");
        return Q_EIO;
    }
    log_as(&process->config, cell);
    const int result = server_new(&place, &process->cells[cell], error, error_size);
    if (result == Q_OK) {
        /* May have just been created. */
        process->nonces[cell] = read_nonce(&process->config, cell);
    }
    return result;
}

static int open_further_cell(struct process *process, size_t cell, char *error, size_t error_size)
{
    char directory[sizeof process->config.data_directory];
    /* The path fits. */
    (void)cell_config_directory(&process->config, cell, directory, sizeof directory);
    /* Check the free space again: earlier cells have used some, and this directory may be on its
     * own disk. */
    if (!data_directory_has_space(process->config.data_directory) ||
        !data_directory_has_space(directory)) {
        (void)snprintf(error, error_size, "too little disk space is free for %s", directory);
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
    const uint64_t cluster_id = node_cluster_id(process->cells[cell]->node->ctx);
    if (cluster_id != 0 && cluster_id != node_cluster_id(process->cells[0]->node->ctx)) {
        (void)snprintf(error, error_size,
                       "%s is of another cluster than the first cell: quorate recover apply needs "
                       "the directory of each cell; move away one that was given up",
                       process->cells[cell]->config.data_directory);
        return Q_EINVAL;
    }
    return Q_OK;
}

static int open_client_ports(struct process *process, char *error, size_t error_size)
{
    int result = Q_OK;
    for (size_t cell = 0; cell < process->config.cell_count && result == Q_OK; cell++) {
        const size_t used =
            cell > 0 ? (size_t)snprintf(error, error_size, "cell %zu: ", cell + 1) : 0;
        if (process->cells[cell] != NULL) {
            log_as(&process->config, cell);
            result = server_open_listeners(process->cells[cell], error + used, error_size - used);
        }
    }
    return result;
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
        /* Set jansson's process-wide state before the threads start. */
        json_set_alloc_funcs(heap_alloc_raw, heap_free);
        json_object_seed(0);
    }
    for (size_t cell = 1; cell < PROCESS_CELLS_MAX; cell++) {
        process->nonces[cell] = read_nonce(config, cell);
    }
    struct standby_thread *standby = standby_thread_new(config);
    int result = open_cell(process, 0, error, error_size);
    if (result == Q_OK) {
        result = check_against_map(process, error, error_size);
    }
    for (size_t cell = 1; cell < config->cell_count && result == Q_OK; cell++) {
        result = open_further_cell(process, cell, error, error_size);
    }
    standby_thread_free(standby);
    if (result == Q_OK) {
        result = open_client_ports(process, error, error_size);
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
    /* The trimmer returns freed memory to the system. With a memory budget, the first cell's
     * trimmer does that for all cells. */
    struct allocator_trimmer *trimmer = NULL;
    if (server->place.process->memory.size == 0) {
        allocator_take_own_arena();
        trimmer = allocator_trimmer_new(server->loop, 0);
    }
    server_run(server);
    allocator_trimmer_free(trimmer);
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
    struct server *first = process->cells[0];
    struct probe *probe = probe_new(first->loop, process->config.probe_socket);
    struct probe *may_stop =
        probe_new_may_stop(first->loop, process->config.probe_socket, first->node);
    struct allocator_trimmer *trimmer =
        allocator_trimmer_new(first->loop, process->config.memory.size);
    log_as(&process->config, 0);
    server_run(first);
    allocator_trimmer_free(trimmer);
    probe_free(may_stop);
    probe_free(probe);
    server_free(first);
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

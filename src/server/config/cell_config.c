#include "server/config/cell_config.h"

#include "base/min_max.h"

#include <stdio.h>
#include <string.h>

/* The least that --table-memory and --log-keep-bytes allow. */
#define BUDGET_MIN ((size_t)65536)

/* Moves a port to the cell's range. Port 0 ("any") is unchanged. */
static void shift(const struct config *process, size_t cell, struct address *address)
{
    if (address->port != 0) {
        address->port = (uint16_t)(address->port + (cell + 1) * process->cell_port_step);
    }
}

static struct address own_address(const struct config *process)
{
    struct address own = {0};
    (void)address_parse(process->node.self, &own); /* Validated earlier. */
    return own;
}

static size_t highest_port(const struct config *process)
{
    size_t port = max_u64(process->peer.port, own_address(process).port);
    for (size_t i = 0; i < process->listener_count; i++) {
        port = max_u64(port, process->listeners[i].listen.port);
        port = max_u64(port, process->listeners[i].advertise.port);
    }
    for (size_t i = 0; i < process->http_count; i++) {
        port = max_u64(port, process->http[i].listen.port);
        port = max_u64(port, process->http[i].advertise.port);
        port = max_u64(port, process->http[i].published.port);
    }
    return port;
}

bool cell_config_check(const struct config *process, char *error, size_t error_size)
{
    if (process->cell_count == 1) {
        return true;
    }
    const size_t port = highest_port(process) + process->cell_count * process->cell_port_step;
    char directory[sizeof process->data_directory];
    if (port > UINT16_MAX) {
        (void)snprintf(error, error_size,
                       "cells: the last one would need port %zu; give lower ports, or a smaller "
                       "--cell-port-step",
                       port);
        return false;
    }
    if (own_address(process).port == 0) {
        (void)snprintf(error, error_size,
                       "cells: several cells need a fixed port in --peer, not 0");
        return false;
    }
    if (!cell_config_directory(process, process->cell_count - 1, directory, sizeof directory)) {
        (void)snprintf(error, error_size, "data-dir: the path is too long");
        return false;
    }
    return true;
}

static void divide_budgets(struct config *config)
{
    const size_t count = config->cell_count;
    config->connections_max = max_u64(config->connections_max / count, 1);
    memory_budget_divide(&config->memory, count);
    config->client_memory_max /= count;
    config->table_memory = max_u64(config->table_memory / count, BUDGET_MIN);
    config->memory.rows = max_u64(config->memory.rows, config->table_memory);
    config->node.log_retain_min /= count;
    config->node.log_keep_bytes = max_u64(config->node.log_keep_bytes / count, BUDGET_MIN);
    config->node.parked_max = max_u64(config->node.parked_max / count, 1);
}

/* Fills the address list of a cell other than the first. Such a cell never founds a cluster, and
 * uses the list only to find members that have moved to new addresses
 * (node/control/membership/join/joining.h). So the list has the expected address of every cell of
 * every configured process. */
static void list_all_cells(const struct config *process, struct node_options *node)
{
    const struct node_options *first = &process->node;
    node->address_count = 0;
    for (size_t i = 0; i < first->address_count + first->contact_count; i++) {
        const char *text = i < first->address_count ? first->addresses[i]
                                                    : first->contacts[i - first->address_count];
        for (size_t cell = 0; cell < process->cell_count; cell++) {
            struct address address = {0};
            char shifted[ADDRESS_SIZE_MAX];
            (void)address_parse(text, &address); /* Validated earlier. */
            if (cell > 0) {
                shift(process, cell, &address);
            }
            address_format(&address, shifted);
            if (node->address_count < CLUSTER_NODES_MAX &&
                strlen(shifted) < NODE_ADDRESS_SIZE_MAX) {
                memcpy(node->addresses[node->address_count++], shifted, strlen(shifted) + 1);
            }
        }
    }
}

void cell_config_make(const struct config *process, size_t cell, struct config *out_config)
{
    *out_config = *process;
    if (process->cell_count == 1) {
        return;
    }
    divide_budgets(out_config);
    for (size_t i = 0; i < process->listener_count; i++) {
        shift(process, cell, &out_config->listeners[i].listen);
        shift(process, cell, &out_config->listeners[i].advertise);
    }
    if (cell == 0) {
        return; /* The first cell keeps the process's peer and HTTP addresses. */
    }
    for (size_t i = 0; i < process->http_count; i++) {
        shift(process, cell, &out_config->http[i].listen);
        shift(process, cell, &out_config->http[i].advertise);
        shift(process, cell, &out_config->http[i].published);
    }
    shift(process, cell, &out_config->peer);
    (void)cell_config_directory(process, cell, out_config->data_directory,
                                sizeof out_config->data_directory); /* The path fits. */
    struct node_options *node = &out_config->node;
    cell_config_address(process, cell, node->self);
    cell_config_address(process, 0, node->contacts[0]);
    node->contact_count = 1;
    list_all_cells(process, node);
    node->await_invite = false;
}

bool cell_config_directory(const struct config *process, size_t cell, char *out, size_t size)
{
    const int length = cell == 0
                           ? snprintf(out, size, "%s", process->data_directory)
                           : snprintf(out, size, "%s/cell-%zu", process->data_directory, cell + 1);
    return length > 0 && (size_t)length < size;
}

void cell_config_address(const struct config *process, size_t cell, char out[NODE_ADDRESS_SIZE_MAX])
{
    memcpy(out, process->node.self, NODE_ADDRESS_SIZE_MAX);
    char *colon = strrchr(out, ':');
    if (cell > 0 && colon != NULL) {
        struct address own = own_address(process);
        shift(process, cell, &own);
        (void)snprintf(colon, NODE_ADDRESS_SIZE_MAX - (size_t)(colon - out), ":%u", own.port);
    }
}

size_t cell_config_at(const struct config *process, const char *address)
{
    for (size_t cell = 0; cell < process->cell_count; cell++) {
        char own[NODE_ADDRESS_SIZE_MAX];
        cell_config_address(process, cell, own);
        if (strcmp(own, address) == 0) {
            return cell;
        }
    }
    return process->cell_count;
}

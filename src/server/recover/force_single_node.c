/* Forces a node to continue as a cluster of one (compat/common/node/force_single_node.h): stops the
 * node, converts its directory, and starts it again, while the clients stay connected. */
#include "compat/common/node/force_single_node.h"

#include "base/err.h"
#include "base/os/log.h"
#include "front/force_single_node.h"
#include "server/server_private.h"

#include <stdio.h>
#include <unistd.h>

/* Reads the state as `quorate recover plan` does. */
static int decide_from_disk(struct server *server, char *error, size_t error_size)
{
    char path[sizeof server->config.data_directory + 8];
    (void)snprintf(path, sizeof path, "%s/db", server->config.data_directory);
    struct recover_disk disk = {.files = os_files_new(server->config.data_directory)};
    int err = rocks_open_to_read(path, &disk.engine, error, error_size);
    if (err == Q_OK) {
        err = force_single_node_decide(&disk, error, error_size);
        disk.engine->ops->close(disk.engine);
    }
    os_files_free(disk.files);
    return err;
}

static bool become_alone(struct server *server)
{
    char error[1024] = "";
    server_stop_node(server);
    const int err = decide_from_disk(server, error, sizeof error);
    if (err != Q_OK) {
        log_event(LOG_ERROR, "cannot_go_on_alone", "reason=\"%s\"", error);
    }
    if (server_start_node(server, error, sizeof error) != Q_OK) {
        log_event(LOG_ERROR, "node_failed", "reason=\"%s\"", error);
        _exit(EXIT_ERROR);
    }
    server->front.node = server->node;
    server_publish_addresses(server);
    server->peers_version = UINT64_MAX;
    server_follow_peers(server);
    return err == Q_OK;
}

void server_force_single_node(struct server *server)
{
    if (server->front.force_single_node != NULL && server->stage == SERVER_SERVING &&
        force_single_node_turn(&server->front) && !worker_is_busy(server->log_thread)) {
        force_single_node_restarted(&server->front, become_alone(server));
    }
}

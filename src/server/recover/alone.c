/* Stops the node, has its directory go on as a cluster of its own
 * (compat/common/node/rescue_alone.h), and starts it again, while the clients stay connected.
 */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "compat/common/node/rescue_alone.h"
#include "front/going_alone.h"
#include "node/control/health/local_status.h"
#include "server/server_private.h"

#include <stdio.h>
#include <unistd.h>

#define EXIT_ERROR 1
#define LOOK_MS    20

/* Reads the state as `quorate recover plan` does. */
static int decide(struct server *server, char *error, size_t error_size)
{
    char path[sizeof server->config.data_directory + 8];
    (void)snprintf(path, sizeof path, "%s/db", server->config.data_directory);
    struct rescue_disk disk = {.files = os_files_new(server->config.data_directory)};
    int err = rocks_open_to_read(path, &disk.engine, error, error_size);
    if (err == Q_OK) {
        err = rescue_alone_decide(&disk, error, error_size);
        disk.engine->ops->close(disk.engine);
    }
    os_files_free(disk.files);
    return err;
}

static bool become_alone(struct server *server)
{
    char error[1024] = "";
    server_stop_node(server);
    const int err = decide(server, error, sizeof error);
    if (err != Q_OK) {
        log_event(LOG_ERROR, "cannot_go_on_alone", "reason=\"%s\"", error);
    }
    if (server_start_node(server, error, sizeof error) != Q_OK) {
        log_event(LOG_ERROR, "node_failed", "reason=\"%s\"", error);
        _exit(EXIT_ERROR);
    }
    server->front.node = server->node;
    server_tell_addresses(server);
    server->peers_version = UINT64_MAX;
    server_follow_peers(server);
    return err == Q_OK;
}

/* Nothing is under way that would have to be answered by a node that is not there. */
static bool is_quiet(const struct server *server)
{
    struct node_status status;
    node_status(server->node, &status);
    return status.waiting == 0 && !worker_is_busy(server->log_thread);
}

static void finish(struct server *server, bool is_alone)
{
    struct going_alone *going = server->front.going_alone;
    server->front.going_alone = NULL;
    going->done(going, is_alone);
}

void server_go_on_alone(struct server *server)
{
    struct going_alone *going = server->front.going_alone;
    if (going == NULL || server->stage != SERVER_SERVING) {
        return;
    }
    const bool is_late = clock_monotonic_ms() >= going->until_ms;
    if (going->is_alone) {
        if (is_late || node_takes_writes(server->node->control)) {
            finish(server, true);
        }
    } else if (is_late || !node_can_go_on_alone(server->node->ctx, going->lost)) {
        finish(server, false);
    } else if (links_silent_ms(server->node->links, going->lost) >= ALONE_SILENCE_MS &&
               is_quiet(server)) {
        going->is_alone = become_alone(server);
        if (!going->is_alone) {
            finish(server, false);
        }
    }
}

uint64_t server_alone_deadline(const struct server *server)
{
    return server->front.going_alone != NULL ? clock_monotonic_ms() + LOOK_MS : LOOP_NO_DEADLINE;
}

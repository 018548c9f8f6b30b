/* Signal handling, periodic housekeeping and orderly shutdown of a running node.
 *
 * On TERM or INT the node first transfers leadership while it still serves. If Sentinel named it as
 * the master, it serves a moment beyond the announcement of its successor, so that its clients hear
 * of that while they are connected. Then it drains: it reads no more requests, answers those it has
 * read, and ends its loop. The transfer has half of drain-ms. A former leader stays a moment
 * longer, because peers may still forward requests to it, and their clients would otherwise get
 * "outcome unknown". A node with leaderless replicas stays for that moment too. A second TERM or
 * INT stops the node at once. HUP reloads certificates and log settings; USR1 logs the node's
 * state.
 *
 * Every cell of a process gets each signal. A drained cell stays until all are drained, because
 * their requests may need its shards. Only the first cell notifies systemd.
 */
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "core/cluster/processes.h"
#include "node/control/map/handover.h"
#include "node/control/membership/sentinel_master.h"
#include "node/leaderless/inspect/replica_status.h"
#include "server/directory/removed_data.h"
#include "server/notify.h"
#include "server/server_private.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define HOUSEKEEPING_MS 500
/* A former leader or master stays for this many heartbeats, by when all nodes know the new one. */
#define STAY_HEARTBEATS 3
/* Interval at which a stopping node checks whether it is done; no event signals that. */
#define STOP_LOOK_MS 10

static const int watched[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1};

static void dump_state(struct server *server)
{
    struct node_status status;
    node_status(server->node, &status);
    log_event(LOG_INFO, "state",
              "node=%u role=%s leader=%u term=%llu commit=%llu applied=%llu first=%llu last=%llu "
              "waiting=%zu forwarded=%llu elections=%llu log_syncs=%llu log_disk_bytes=%llu",
              status.self, raft_role_name(status.role), status.leader,
              (unsigned long long)status.term, (unsigned long long)status.commit_index,
              (unsigned long long)status.applied_index, (unsigned long long)status.first_index,
              (unsigned long long)status.last_index, status.waiting,
              (unsigned long long)status.forwarded, (unsigned long long)status.elections,
              (unsigned long long)status.wal.syncs, (unsigned long long)status.wal.disk_bytes);
    for (size_t i = 0; i < status.peer_count; i++) {
        const struct node_peer_status *peer = &status.peers[i];
        const struct peer_link *link = server_link_to(server, peer->id);
        const struct peer_link_stats sent =
            link != NULL ? peer_link_stats(link) : (struct peer_link_stats){0};
        log_event(LOG_INFO, "state_peer",
                  "node=%u address=\"%s\" connected=%d heard=%d match=%llu sent=%llu dropped=%llu",
                  peer->id, peer->address, peer->connected, peer->heard,
                  (unsigned long long)peer->match_index, (unsigned long long)sent.messages,
                  (unsigned long long)sent.dropped);
    }
    const char *name = NULL;
    const struct client_listener *listener = server_listener_at(server, 0, &name);
    for (size_t i = 1; listener != NULL; i++) {
        const struct listener_stats stats = listener_stats(listener->listener);
        log_event(LOG_INFO, "state_clients",
                  "door=%s open=%zu accepted=%llu refused=%llu slow_closed=%llu silent_closed=%llu "
                  "memory_closed=%llu",
                  name, stats.open, (unsigned long long)stats.accepted,
                  (unsigned long long)stats.refused, (unsigned long long)stats.slow_closed,
                  (unsigned long long)stats.silent_closed, (unsigned long long)stats.memory_closed);
        listener = server_listener_at(server, i, &name);
    }
}

static uint64_t stay_ms(const struct server *server)
{
    return min_u64((uint64_t)STAY_HEARTBEATS * server->config.node.heartbeat_ms,
                   server->config.drain_ms / 2);
}

/* Starts draining once other nodes have taken over, or have not in time. */
static void await_successors(struct server *server,
                             const struct node_status *status,
                             uint64_t now_ms)
{
    const struct node *node = server->node;
    const struct cluster_map *map = node_map(node->ctx);
    const bool is_alone =
        status->peer_count <= 1 || (map != NULL && cluster_count_processes(map, NULL) == 1);
    const bool is_resigning = node_is_resigning(node->groups);
    server->has_handed_over |= is_resigning;
    if (!is_alone && now_ms < server->resign_until_ms) {
        if (node_awaits_sentinel_successor(node->control)) {
            server->stay_until_ms = now_ms + stay_ms(server);
        }
        if (is_resigning) {
            return;
        }
    }
    if (now_ms < server->stay_until_ms) {
        return;
    }
    server->stage = SERVER_DRAINING;
    if ((server->has_handed_over || node_leaderless_count(node->leaderless) > 0) &&
        status->peer_count > 1) {
        server->stay_until_ms = now_ms + stay_ms(server);
    }
    server_drain_listeners(server);
}

static void start_stopping(struct server *server, int number)
{
    if (server->stage != SERVER_SERVING) {
        log_event(LOG_WARN, "stopping_at_once", "signal=%d", number);
        loop_stop(server->loop);
        return;
    }
    log_event(LOG_INFO, "stopping", "signal=%d drain_ms=%u", number, server->config.drain_ms);
    if (server->place.cell == 0) {
        notify_send("STOPPING=1");
    }
    if (server->endpoint != NULL) {
        endpoint_advance(server->endpoint, CELL_STOPPING);
    }
    const uint64_t now_ms = clock_monotonic_ms();
    server->stage = SERVER_RESIGNING;
    server->resign_until_ms = now_ms + server->config.drain_ms / 2;
    server->drain_until_ms = now_ms + server->config.drain_ms;
    node_prepare_stop(server->node);
    server->has_handed_over = node_is_resigning(server->node->groups);
}

static bool are_all_drained(struct server *server)
{
    if (server->endpoint == NULL) {
        return true;
    }
    endpoint_advance(server->endpoint, CELL_DRAINED);
    return exchange_least_stage(server->place.exchange) >= CELL_DRAINED;
}

void server_advance_stop(struct server *server)
{
    if (server->stage == SERVER_SERVING && server->place.cell > 0 &&
        exchange_stage(server->place.exchange, 0) == CELL_ENDED) {
        start_stopping(server, SIGTERM); /* This cell started too late for the signal. */
    }
    if (server->stage == SERVER_SERVING) {
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    struct node_status status;
    node_status(server->node, &status);
    node_prepare_stop(server->node);
    if (server->stage == SERVER_RESIGNING) {
        await_successors(server, &status, now_ms);
        return;
    }
    const bool is_quiet = server_clients(server) == 0 && status.waiting == 0 &&
                          now_ms >= server->stay_until_ms && !worker_is_busy(server->log_thread);
    if ((is_quiet && are_all_drained(server)) || now_ms >= server->drain_until_ms) {
        loop_stop(server->loop);
    }
}

uint64_t server_stop_deadline(const struct server *server)
{
    return server->stage == SERVER_SERVING ? LOOP_NO_DEADLINE : clock_monotonic_ms() + STOP_LOOK_MS;
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct server *server = handle->data;
    switch (number) {
    case SIGHUP:
        certificates_reload(&server->certificates);
        if (server->place.cell == 0) {
            server->hooks.reload(server->hooks.context);
        }
        break;
    case SIGUSR1: dump_state(server); break;
    default: start_stopping(server, number); break;
    }
}

static void notify_systemd(struct server *server)
{
    struct node_status status;
    node_status(server->node, &status);
    char text[sizeof server->status_text];
    if (status.booted) {
        (void)snprintf(text, sizeof text, "STATUS=node %u, %s, leader %u, term %llu", status.self,
                       raft_role_name(status.role), status.leader, (unsigned long long)status.term);
    } else {
        (void)snprintf(text, sizeof text, "STATUS=starting: %.480s", status.waiting_for);
    }
    if (strcmp(text, server->status_text) != 0) {
        (void)snprintf(server->status_text, sizeof server->status_text, "%s", text);
        notify_send(text);
    }
}

/* The process always uses the "C" locale, which has the day and month names that HTTP requires. */
static void update_http_date(struct front *front)
{
    const time_t now = (time_t)(clock_wall_ms() / 1000);
    struct tm utc;
    (void)gmtime_r(&now, &utc);
    if (strftime(front->http_date, sizeof front->http_date, "%a, %d %b %Y %H:%M:%S GMT", &utc) ==
        0) {
        front->http_date[0] = '\0';
    }
}

static void on_housekeeping(uv_timer_t *timer)
{
    struct server *server = timer->data;
    if (server->place.cell == 0) {
        notify_systemd(server);
    }
    server_check_directory(server);
    server->has_set_aside =
        (server->has_set_aside || handover_has_set_aside(server->node->control)) &&
        removed_data_report(server->config.data_directory, server->node->control);
    storage_watch_reclaim(server);
    recent_misses_sample(&server->recent_misses,
                         read_counts_of(write_cache_stats(server->write_cache)),
                         uv_now(timer->loop));
    server_sample_links(server, uv_now(timer->loop));
    certificates_watch(&server->certificates);
    if (front_call_waiting(&server->front) && budget_is_short(&server->client_memory)) {
        /* Clients are waiting for reply memory. Close one of its holders, because readers that are
         * slow, but not slow enough to time out, must not keep the memory forever. */
        budget_make_room(&server->client_memory);
    }
    update_http_date(&server->front);
    history_recorder_tick(server);
    if (server->watchdog_ms > 0) { /* On every tick, since a skipped one could be too late. */
        notify_send("WATCHDOG=1");
    }
}

void server_watch_signals(struct server *server, const struct server_hooks *hooks)
{
    server->hooks = *hooks;
    (void)signal(SIGPIPE, SIG_IGN);
    uv_loop_t *uv = loop_uv(server->loop);
    for (size_t i = 0; i < sizeof watched / sizeof watched[0]; i++) {
        (void)uv_signal_init(uv, &server->signals[i]);
        server->signals[i].data = server;
        (void)uv_signal_start(&server->signals[i], on_signal, watched[i]);
    }
    server->watchdog_ms = server->place.cell == 0 ? notify_watchdog_ms() : 0;
    uint64_t every_ms = HOUSEKEEPING_MS;
    if (server->watchdog_ms > 0 && server->watchdog_ms < every_ms) {
        every_ms = server->watchdog_ms;
    }
    (void)uv_timer_init(uv, &server->housekeeping);
    server->housekeeping.data = server;
    (void)uv_timer_start(&server->housekeeping, on_housekeeping, 0, every_ms);
    server->has_handles = true;
}

void server_close_handles(struct server *server)
{
    if (!server->has_handles) {
        return;
    }
    server->has_handles = false;
    for (size_t i = 0; i < sizeof watched / sizeof watched[0]; i++) {
        uv_close((uv_handle_t *)&server->signals[i], NULL);
    }
    uv_close((uv_handle_t *)&server->housekeeping, NULL);
}

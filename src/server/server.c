#include "server/server.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/binary_text.h"
#include "base/os/clock.h"
#include "base/os/cpu_clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "cli/admin/doctor/doctor.h"
#include "compat/common/node/force_single_node.h"
#include "compat/common/server/console_profiles.h"
#include "compat/replicas/front/replicas.h"
#include "core/cluster/processes.h"
#include "db/machine/keys.h"
#include "db/machine/memory/meter.h"
#include "front/acl/directory.h"
#include "front/broadcast_receiver.h"
#include "front/force_single_node.h"
#include "front/http/overflow.h"
#include "front/session/turn.h"
#include "front/stats/history.h"
#include "node/background/pacer.h"
#include "node/context/apply_timer.h"
#include "node/control/map/removal.h"
#include "node/control/membership/boot/ignored_list.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/offline/failover/survivor.h"
#include "node/raft/inspect/trace.h"
#include "node/raft/log/group_commit.h"
#include "server/config/cell_config.h"
#include "server/console_files.h"
#include "server/damage/damage.h"
#include "server/directory/removed_data.h"
#include "server/memory/allocator.h"
#include "server/memory/out_of_memory.h"
#include "server/notify.h"
#include "server/recover/cells.h"
#include "server/server_private.h"
#include "store/cache/cache_loader.h"
#include "store/ingester.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

uint64_t server_monotonic_ms(void *context)
{
    (void)context;
    return clock_monotonic_ms();
}

static uint64_t wall_ms(void *context)
{
    (void)context;
    return clock_wall_ms();
}

static uint64_t cpu_ms(void *context)
{
    (void)context;
    return cpu_clock_ms(pthread_self());
}

static void log_start(void *context)
{
    struct server *server = context;
    /* Send to peers before waking the log thread: their path is longer, and the thread may take
     * this core. */
    worker_start(server->log_thread, LOOP_PEERS);
}

static void flush(void *context)
{
    const struct server *server = context;
    loop_flush(server->loop, LOOP_PEERS);
}

/* Runs in the log thread. */
static int execute_log_job(void *context)
{
    struct server *server = context;
    struct wal *wal = node_wal(server->node->ctx);
    int result = wal_job_write(wal);
    result = result == Q_OK ? wal_job_sync(wal) : result;
    server->is_log_unlinked = data_directory_is_unlinked(&server->directory);
    return result;
}

void server_check_directory(const struct server *server)
{
    const char *path = server->config.data_directory;
    const char *missing = data_directory_find_missing(&server->directory, path);
    if (missing != NULL) {
        log_event(LOG_ERROR, "node_failed",
                  "reason=\"the data directory was deleted or moved while the node ran: %s/%s is "
                  "gone, so nothing more can be stored\"",
                  path, missing);
        _exit(EXIT_ERROR);
    }
}

static void log_job_done(void *context, int result)
{
    struct server *server = context;
    /* Writes to deleted files succeed, and must not be acknowledged. */
    if (result != Q_OK || server->is_log_unlinked) {
        server_check_directory(server);
    }
    histogram_add(&server->metrics.log_writes, worker_took_us(server->log_thread));
    pacer_note_sync(node_pacer(server->node->ctx), clock_monotonic_ms(),
                    worker_took_us(server->log_thread));
    node_log_done(server->node, result);
    slow_disk_note_write(server->node->control, worker_took_us(server->log_thread));
}

static bool mark_damage(const struct server *server, int result, const char *reason)
{
    return result == Q_ECORRUPT && server->config.heals_damage &&
           damage_mark(server->config.data_directory, reason);
}

static void pace_store(struct server *server)
{
    const struct write_cache_stats stats = write_cache_stats(server->write_cache);
    const struct rocks_foreground foreground = {
        .reads = read_counts_of(stats).reads,
        .written = stats.written,
        .disk_percent = pacer_disk_percent(node_pacer(server->node->ctx), clock_monotonic_ms())};
    rocks_note_foreground(server->rocks, foreground);
}

static struct timer_orders read_timer_orders(const void *context)
{
    const struct server *server = context;
    /* `quorate dev` can hold the election timers, and ends a hold when it orders a timeout. The
     * hold is read first, so that the end of a hold is never seen without its timeout. */
    const bool holds = lab_board_holds_timers(server->lab);
    return (struct timer_orders){.timeout_count =
                                     lab_board_timeout_count(server->lab, server->lab_place),
                                 .holds = holds,
                                 .skips_pre_vote = server->lab->skips_pre_vote};
}

static void follow_lab(struct server *server)
{
    if (server->lab != NULL && server->lab->is_recording) {
        raft_trace_select(server->node->groups, server->lab->recorded_group, clock_monotonic_us,
                          (struct timer_order_source){server, read_timer_orders});
        timer_control_poll(server->node->groups);
    }
}

static bool restarts_for_failover(const struct server *server, int health)
{
    return node_restarts_for_failover(server->node->ctx) ||
           (health == Q_EGONE && removed_data_rejoins(server->config.data_directory));
}

static void run_turn(void *context)
{
    struct server *server = context;
    if (server->node == NULL) {
        return; /* The loop only runs to close what a failed start had opened. */
    }
    const uint64_t began_us = clock_monotonic_us();
    server_begin_turn(server);
    follow_lab(server);
    node_turn(server->node);
    front_turn(&server->front);
    memory_host_turn(server);
    row_limit_turn(server, began_us / 1000);
    if (group_commit_is_on(server->node->groups)) {
        /* Group commit waits for clients and peers, which may share this core. */
        loop_yield(server->loop);
    }
    server_follow_idle_timeout(server);
    pace_store(server);
    histogram_add(&server->metrics.turns, clock_monotonic_us() - began_us);
    server_follow_peers(server);
    if (server->peer_input != NULL) {
        gate_turn(server->gate, began_us / 1000);
    }
    const char *reason = NULL;
    const int health = node_health(server->node->ctx, &reason);
    if (health == Q_EGONE && server->place.cell > 0) {
        log_event(LOG_WARN, "cell_left", "reason=\"%s\"", reason);
        loop_stop(server->loop);
        return;
    }
    if (health != Q_OK && server->stage == SERVER_SERVING &&
        restarts_for_failover(server, health)) {
        log_event(LOG_WARN, "failover_restart", "reason=\"%s\"",
                  health == Q_EGONE ? reason
                                    : "this node has stored an order of quorate recover zone");
        loop_flush(server->loop, LOOP_CLIENTS); /* The command waits for its answer. */
        if (health != Q_EGONE && !node_is_stopped_for_failover(server->node->ctx)) {
            recover_cells_await_stop(server->place.stopped_cells, server->place.process);
        }
        server->hooks.start_again(server->hooks.context);
    }
    if (health != Q_OK) {
        log_event(LOG_ERROR, "node_failed", "reason=\"%s\"", reason);
        if (health == Q_ENOSPC || mark_damage(server, health, reason)) {
            server->hooks.start_again(server->hooks.context);
        } else if (health == Q_EGONE && server->config.node.starts_over &&
                   removed_data_is_pending(server->config.data_directory)) {
            loop_flush(server->loop, LOOP_CLIENTS); /* A client may have requested the removal. */
            server->hooks.start_again(server->hooks.context);
        }
        _exit(EXIT_ERROR);
    }
    if (server->endpoint != NULL && node_map(server->node->ctx) != NULL) {
        endpoint_advance(server->endpoint, CELL_SERVING);
    }
    server_advance_stop(server);
    server_force_single_node(server);
}

static uint64_t next_deadline(void *context)
{
    const struct server *server = context;
    if (server->node == NULL) {
        return LOOP_NO_DEADLINE;
    }
    const uint64_t node_ms =
        min_u64(node_next_deadline(server->node), front_deadline(&server->front));
    const uint64_t stop_ms =
        min_u64(server_stop_deadline(server), force_single_node_deadline(&server->front));
    const uint64_t at_ms = min_u64(min_u64(node_ms, stop_ms), row_limit_deadline(server));
    server_expect_turn(server, at_ms);
    return at_ms;
}

/* Every client needs a file descriptor. The default soft limit of 1024 exists for programs that use
 * select, so it can be raised. */
size_t clients_possible(size_t wanted, size_t cell_count)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return wanted;
    }
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* On failure the soft limit stays; it is read next. */
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    /* Reserved for the engine's files, peers, the log and HTTP clients. */
    const rlim_t reserved = cell_count * (512 + HTTP_CLIENTS_MAX + HTTP_OVERFLOW_MAX);
    const rlim_t possible = limit.rlim_cur > reserved + 64 ? limit.rlim_cur - reserved : 64;
    if (wanted <= possible) {
        return wanted;
    }
    log_event(LOG_WARN, "clients_limited", "clients_max=%zu possible=%llu reason=\"%s\"", wanted,
              (unsigned long long)possible, "limit on open files (ulimit -n)");
    return (size_t)possible;
}

static void fill_front(struct server *server)
{
    struct front *front = &server->front;
    front->node = server->node;
    front->env = &server->env;
    front_receive_broadcasts(front);
    uint8_t random[20];
    if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random) {
        log_event(LOG_WARN, "no_random",
                  "run_id=0 reason=\"getrandom failed, so INFO shows a run id of zeros\"");
        memset(random, 0, sizeof random);
    }
    (void)hex_write(bytes_of(random, sizeof random), front->run_id);
    front->started_at_ms = clock_monotonic_ms();
    front->started_at_s = clock_wall_ms() / 1000;
    front->process_id = getpid();
    front->value_size_max = server->config.node.value_size_max;
    front->bitmap_size_max = server->config.node.bitmap_size_max;
    front->clients_max = server->config.connections_max;
    front->share.memory = &server->client_memory;
    front->share.writes_max =
        min_nonzero(FAIR_WRITES_MAX, server->config.memory.requests / FAIR_WRITES_PART);
    front->idle_timeout_ms = server->config.idle_timeout_ms;
    front->slow_log.least_us = server->config.slow_log_us;
    server->metrics.now_us = clock_monotonic_us;
    server->metrics.print_process = server_print_process;
    server->metrics.process_usage = allocator_process_usage;
    server->metrics.release_memory = allocator_release;
    server->metrics.shrinkable_memory = row_limit_shrinkable;
    server->metrics.client_traffic = server_client_traffic;
    server->metrics.context = server;
    server->metrics.history = front_history_new(clock_wall_ms(), front->started_at_ms);
    front->metrics = &server->metrics;
    server->lab = lab_board_open();
    front->console = (struct front_console){.files = console_files, .doctor = doctor_examine};
    front->console.options = &server->config.node;
    front->console.profile = console_profiles_find(server->config.profile);
    if (server->lab != NULL) {
        server->lab_place =
            lab_board_place(server->lab, &server->config.peer, server->config.cell_count,
                            server->config.cell_port_step);
        front->console.lab_port = server->lab->port;
        front->console.lab_token = server->lab->token;
        front->console.lab_peers = server->lab->peers;
    }
    front->data_directory = server->config.data_directory;
    const struct node_options *options = &server->config.node;
    front->partition_size = server->config.node.partition_size;
    front->awaits_invite = node_awaits_invite(server->node->ctx);
    for (size_t i = 0; i < options->address_count; i++) {
        if (strcmp(options->addresses[i], options->self) == 0) {
            front->place = (unsigned)i;
        }
    }
}

static void open_users(struct server *server)
{
    const struct password_hasher hasher =
        password_worker_init(&server->password_worker, server->loop);
    const char *token = getenv(REPLICAS_TOKEN_VARIABLE);
    if (token != NULL && token[0] != '\0' && !server->config.skips_auth) {
        (void)directory_new_with_token(&server->front, &hasher, bytes_of_text(token));
        return;
    }
    (void)directory_new(&server->front, &hasher, server->config.skips_auth,
                        bytes_of_text(server->config.admin_password)); /* Stored in `front`. */
    if (server->config.skips_auth) {
        log_event(LOG_WARN, "auth_skipped", "reason=\"%s\"",
                  "--skip-auth: whoever reaches this node may do everything");
    }
}

/* Warns if the configured list names nodes that have never been members. The list has no effect
 * once the cluster has formed, and need not follow later changes of its members. */
static void compare_list(const struct server *server)
{
    const struct node *node = server->node;
    const struct node_options *options = &server->config.node;
    struct cluster_address nonmember;
    if (node_ignored_list(node->control, &nonmember) != IGNORED_LIST_OWN) {
        return;
    }
    const size_t members = cluster_count_processes(node_map(node->ctx), NULL);
    if (members > 1 &&
        strcmp(node_address(node->links, node_self(node->ctx)), options->self) != 0) {
        return; /* A node that has moved uses its list to find the others. */
    }
    log_event(LOG_WARN, "cluster_list_ignored", "members=%zu listed=%zu reason=\"%s\"", members,
              options->address_count,
              "the data directory belongs to a cluster with other members; they are changed "
              "with quorate member");
}

static int open_engines(struct server *server, uint64_t hash_seed, char *error, size_t error_size)
{
    char path[sizeof server->config.data_directory + 8];
    (void)snprintf(path, sizeof path, "%s/db", server->config.data_directory);
    const struct memory_budget *budget = &server->config.memory;
    const struct rocks_settings settings = {.urgency = &server->flush_thread.urgency,
                                            .process_reasons = server->place.compaction_reasons,
                                            .cache_size = budget->block_cache,
                                            .starts_paused = storage_watch_is_tight(server),
                                            .level0_rows_max = budget->compaction_rows};
    const int result = rocks_open_below_cache(path, &settings, &server->rocks, error, error_size);
    if (result == Q_OK) {
        const struct write_cache_options options = {.memory_max = budget->rows,
                                                    .unflushed_max = server->config.table_memory,
                                                    .uses_slabs = budget->rows >= ROW_LIMIT_LARGE,
                                                    .is_scan_only = storage_key_is_scan_only,
                                                    .hash_seed = hash_seed,
                                                    .allocation_failures = out_of_memory_failures(),
                                                    .flusher =
                                                        flush_thread_init(&server->flush_thread)};
        server->write_cache = write_cache_new(server->rocks, &options);
        server->recent_misses = (struct recent_misses){0};
        server->write_cache->ingester =
            rocks_ingester_new(server->write_cache, server->rocks, server->config.data_directory,
                               flush_thread_init(&server->ingest_thread));
        server->fetch_threads =
            fetch_threads_new(server->loop, server->write_cache, server->rocks, &server->node);
    }
    return result;
}

static int check_rocksdb(char *error, size_t error_size)
{
    const int result = rocks_check_library(error, error_size);
    const struct rocks_missing_hooks missing = rocks_missing_hooks();
    for (size_t i = 0; result == Q_OK && i < missing.count; i++) {
        log_event(LOG_WARN, "rocksdb_hook_missing",
                  "reason=\"this RocksDB library bypasses a fix for one of its faults, so %s; use "
                  "the archive, the image, or the library of Debian 12 or 13\"",
                  missing.effects[i]);
    }
    return result;
}

int server_start_node(struct server *server, char *error, size_t error_size)
{
    uint64_t seeds[2];
    if (getrandom(seeds, sizeof seeds, 0) != (ssize_t)sizeof seeds) {
        /* The node's identity comes from the seed, so two nodes must never share a seed. */
        (void)snprintf(error, error_size, "the system has no random numbers");
        return Q_EIO;
    }
    struct node_options *options = &server->config.node;
    options->seed = seeds[0];
    options->log_memory_max = server->config.memory.log;
    options->waiting_bytes_max = server->config.memory.requests;
    options->command_memory_max = server->config.memory.command;
    options->entry_memory_max =
        meter_ceiling_of_limit(meter_limit_of_budget(server->config.memory.size));
    options->log_pending_max = server->config.memory.log_pending;
    options->window_bytes_max = server->config.memory.peer_window;
    options->pieces_bytes_max = server->config.memory.peer_pieces;
    options->changes_bytes_max = server->config.memory.changes;
    options->stream_history_max = server->config.memory.stream_history;
    int result = server->place.cell == 0 ? check_rocksdb(error, error_size) : Q_OK;
    result = result == Q_OK ? open_engines(server, seeds[1], error, error_size) : result;
    if (result != Q_OK) {
        return result;
    }
    row_limit_init(server);
    memory_host_init(server);
    server->files = os_files_new(server->config.data_directory);
    server->env = (struct env){
        .context = server,
        .files = server->files,
        .engine = server->write_cache,
        .cache_loader = cache_loader_new(server->write_cache, rocks_measure_rows),
        .fetcher = fetch_threads_fetcher(server->fetch_threads),
        .monotonic_ms = server_monotonic_ms,
        .wall_ms = wall_ms,
        .cpu_ms = cpu_ms,
        .peer_begin = server_peer_begin,
        .peer_begin_control = server_peer_begin_control,
        .peer_end = server_peer_end,
        .log_start = log_start,
        .log_read_start = log_reader_start,
        .flush = flush,
        .ledger = &server->memory.ledger,
    };
    const struct recover_disk disk = {server->files, server->write_cache,
                                      options->wal_segment_size};
    result = force_single_node_finish(&disk, error, error_size);
    if (result == Q_OK) {
        result = failover_finish(&disk, error, error_size);
    }
    if (result == Q_OK) {
        result = node_start(options, &server->env, &server->node, error, error_size);
    }
    if (result == Q_OK) {
        node_set_apply_timer(server->node->ctx,
                             (struct apply_timer){clock_monotonic_us, &server->metrics.applies});
        memory_host_started(server);
        storage_watch_start(server);
        server->has_set_aside =
            removed_data_report(server->config.data_directory, server->node->control);
    }
    return result;
}

void server_stop_node(struct server *server)
{
    memory_host_stop(server);
    fetch_threads_close(server->fetch_threads);
    server->fetch_threads = NULL;
    log_reader_stop(&server->log_reader);
    front_stop(&server->front);
    node_free(server->node);
    server->node = NULL;
    if (server->write_cache != NULL) {
        if (server->write_cache->ops->flush(server->write_cache, true) != Q_OK) {
            log_event(LOG_WARN, "flush_failed", "reason=\"%s\"",
                      "the log will be replayed at the next start");
        }
        server->write_cache->ingester->destroy(server->write_cache->ingester);
        server->write_cache->ops->close(server->write_cache);
        server->rocks->ops->close(server->rocks);
        server->write_cache = NULL;
        server->rocks = NULL;
    }
    os_files_free(server->files);
    server->files = NULL;
}

static int open_everything(struct server *server, char *error, size_t error_size)
{
    if (!certificates_open(&server->certificates, &server->config.tls, error, error_size)) {
        return Q_EINVAL;
    }
    int result =
        data_directory_open(server->config.data_directory, &server->directory, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    server->has_directory = true;
    const struct loop_owner owner = {server, run_turn, next_deadline};
    server->loop = loop_new(&owner);
    server_open_endpoint(server);
    const struct worker_owner log_owner = {server, execute_log_job, log_job_done};
    server->log_thread = worker_new(server->loop, "log", &log_owner);
    server->send_thread = server->config.has_send_thread ? send_thread_new(server->loop) : NULL;
    result = server_start_node(server, error, error_size);
    if (result != Q_OK) {
        /* serve.c heals the damage if it finds the mark. */
        (void)mark_damage(server, result, error);
        return result;
    }
    compare_list(server);
    fill_front(server);
    open_users(server);
    return server_open_peers(server, error, error_size);
}

int server_new(const struct server_place *place,
               struct server **out_server,
               char *error,
               size_t error_size)
{
    struct server *server = heap_alloc(sizeof *server);
    server->place = *place;
    front_init(&server->front);
    cell_config_make(place->process, place->cell, &server->config);
    server->config.node.first_cell = place->cell > 0 ? place->nonces[0] : 0;
    budget_init(&server->client_memory, server->config.client_memory_max);
    const int result = open_everything(server, error, error_size);
    if (result != Q_OK) {
        server_free(server);
        return result;
    }
    *out_server = server;
    return Q_OK;
}

/* Prints "host:port" with the port that was bound, or "-" if the listener is not open. */
static void print_listener(const struct address *address,
                           const struct client_listener *listener,
                           char out[280])
{
    (void)snprintf(out, 280, "-");
    if (listener->listener != NULL) {
        (void)snprintf(
            out, 280, "%s:%u", address->host,
            listener_port(listener->shared != NULL ? listener->shared : listener->listener));
    }
}

void server_run(struct server *server)
{
    char resp[280];
    char http[280];
    char peer[ADDRESS_SIZE_MAX];
    address_format(&server->config.peer, peer);
    print_listener(&server->config.listeners[0].listen, &server->resp[0], resp);
    print_listener(&server->config.http[0].listen, &server->http[0], http);
    log_event(LOG_INFO, "serving",
              "version=%s pid=%ld node=%u resp=%s http=%s profile=%s "
              "data=\"%s\" peer=%s advertise=%s",
              QUORATE_VERSION, (long)getpid(), node_self(server->node->ctx), resp, http,
              server->config.profile != NULL ? server->config.profile : "-",
              server->config.data_directory, peer, server->config.node.self);
    if (server->place.cell == 0) {
        notify_send("READY=1");
    }
    loop_run(server->loop);
    keepalive_free(server->keepalive);
    server->keepalive = NULL;
}

void server_free(struct server *server)
{
    if (server == NULL) {
        return;
    }
    server_close_handles(server);
    server_close_listeners(server); /* Cancels what their sessions have in flight. */
    send_thread_close(server->send_thread);
    server_close_peers(server);
    int result = Q_OK;
    if (server->log_thread != NULL && worker_close(server->log_thread, &result)) {
        node_log_done(server->node, result);
    }
    server_stop_node(server);
    password_worker_stop(&server->password_worker);
    loop_free(server->loop);
    directory_free(server->front.directory);
    front_history_free(server->metrics.history);
    lab_board_close(server->lab);
    peer_input_free(server->peer_input);
    gate_free(server->gate);
    certificates_close(&server->certificates);
    if (server->has_directory) {
        data_directory_close(&server->directory);
    }
    heap_free(server);
}

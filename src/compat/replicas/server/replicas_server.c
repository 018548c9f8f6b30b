#include "compat/replicas/server/replicas_server.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "cli/connect/credentials.h"
#include "compat/common/server/console_profiles.h"
#include "front/acl/initial_admin.h"
#include "front/http/session.h"
#include "server/directory/data_directory.h"
#include "server/notify.h"
#include "server/probe.h"
#include "server/server_private.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS     20
#define PATIENCE_MS 5000 /* Interval between warnings while the nodes are not ready. */
/* After this time the server starts with only some nodes ready. The shorter time applies if a node
 * is not running. */
#define ENOUGH_MS       30000
#define ENOUGH_CRASH_MS 10000
/* The nodes' ports are this far above the manager's port, or below it if there is no room above. */
#define NODE_PORTS_AWAY 10000
#define NODE_PORTS      (DEV_PORTS_PER_NODE * NODES_MAX)

struct replicas_server {
    struct replicas replicas;
    struct replicas_host host;
    struct data_directory directory;
    struct env env; /* Only its clock is set. */
    struct front front;
    struct replicas_dialect dialect;
    struct loop *loop;
    struct listener *listener;
    uv_signal_t signals[2];
    uv_timer_t look;
    uv_async_t look_now;
    uv_work_t replacement;
    bool is_replacing;
    struct batch_task *gathered; /* The reads of this turn of the loop, or NULL. */
    struct loop_work end_of_turn;
};

/* One request that a thread of the pool carries out. */
struct task {
    struct http_task base; /* Must be the first member. */
    uv_work_t work;
    struct replicas *replicas;
    struct http_session *http; /* NULL: the client is gone. */
    struct replicas_request request;
    struct replicas_answer answer;
};

/* Reads that a thread of the pool tries together. */
struct batch_task {
    uv_work_t work;
    struct replicas *replicas;
    struct replicas_batch batch;
    struct task *tasks[REPLICAS_BATCH_MAX];
};

/* ---- requests ---- */

static void run_task(uv_work_t *work)
{
    struct task *task = work->data;
    replicas_carry_out(task->replicas, &task->request, &task->answer);
}

static void task_done(uv_work_t *work, int status)
{
    struct task *task = work->data;
    Q_CHECK(status == 0); /* Nobody cancels work. */
    if (task->http != NULL) {
        http_task_ended(task->http);
        replicas_answer(task->http, &task->request, &task->answer);
        session_wake(task->http->session);
    }
    replicas_request_deinit(&task->request);
    replicas_answer_deinit(&task->answer);
    heap_free(task);
}

static void queue_work(uv_loop_t *uv, uv_work_t *work, uv_work_cb run, uv_after_work_cb done)
{
    const int queued = uv_queue_work(uv, work, run, done);
    Q_CHECK(queued == 0);
}

static void run_batch(uv_work_t *work)
{
    struct batch_task *reads = work->data;
    replicas_read_batch(reads->replicas, &reads->batch);
}

static void batch_done(uv_work_t *work, int status)
{
    struct batch_task *reads = work->data;
    for (size_t i = 0; i < reads->batch.count; i++) {
        if (reads->batch.reads[i].is_done) {
            task_done(&reads->tasks[i]->work, status);
        } else {
            queue_work(work->loop, &reads->tasks[i]->work, run_task, task_done);
        }
    }
    heap_free(reads);
}

static void send_gathered(struct loop_work *work)
{
    struct replicas_server *server = LIST_ITEM(work, struct replicas_server, end_of_turn);
    if (server->gathered != NULL) {
        queue_work(loop_uv(server->loop), &server->gathered->work, run_batch, batch_done);
        server->gathered = NULL;
    }
}

static void gather_read(struct replicas_server *server, struct task *task)
{
    if (server->gathered == NULL) {
        server->gathered = heap_alloc(sizeof *server->gathered);
        server->gathered->work.data = server->gathered;
        server->gathered->replicas = &server->replicas;
        loop_mark(server->loop, LOOP_LAST, &server->end_of_turn);
    }
    struct replicas_batch *batch = &server->gathered->batch;
    server->gathered->tasks[batch->count] = task;
    batch->reads[batch->count++] =
        (struct replicas_batched_read){.request = &task->request, .answer = &task->answer};
    if (batch->count == REPLICAS_BATCH_MAX) {
        send_gathered(&server->end_of_turn);
    }
}

/* The client has disconnected. The task continues, so that a recovery is not left half done. */
static void abandon(struct http_task *base)
{
    struct task *task = (struct task *)(void *)base;
    task->http = NULL;
}

static void send_task(void *context,
                      struct http_session *http,
                      const struct replicas_request *request)
{
    struct replicas_server *server = context;
    struct task *task = heap_alloc(sizeof *task);
    task->base.abandon = abandon;
    task->work.data = task;
    task->replicas = &server->replicas;
    task->http = http;
    task->request = *request;
    http_await(http, &task->base);
    if (request->verb == REPLICAS_READ) {
        gather_read(server, task);
    } else {
        queue_work(loop_uv(server->loop), &task->work, run_task, task_done);
    }
}

static void *on_connection(void *context, struct connection *connection, const char *peer)
{
    struct replicas_server *server = context;
    struct session *session =
        session_new(&server->front, SESSION_HTTP, peer, clients_wake, connection);
    session_set_dialect(session, &server->dialect.http);
    return session;
}

/* ---- the loop ---- */

static void on_signal(uv_signal_t *handle, int number)
{
    struct replicas_server *server = handle->data;
    log_event(LOG_INFO, "stopping", "signal=%d drain_ms=0", number);
    server->replicas.is_stopping = true;
    loop_stop(server->loop);
}

static void run_replacement(uv_work_t *work)
{
    struct replicas_server *server = work->data;
    replicas_repair(&server->replicas);
}

static void replacement_done(uv_work_t *work, int status)
{
    struct replicas_server *server = work->data;
    Q_CHECK(status == 0);
    server->is_replacing = false;
}

static void on_look(uv_timer_t *timer)
{
    struct replicas_server *server = timer->data;
    replicas_look_after(&server->replicas);
    if (!server->is_replacing && replicas_needs_repair(&server->replicas)) {
        server->is_replacing = true;
        server->replacement.data = server;
        queue_work(loop_uv(server->loop), &server->replacement, run_replacement, replacement_done);
    }
}

static void on_look_now(uv_async_t *handle)
{
    struct replicas_server *server = handle->data;
    replicas_look_after(&server->replicas);
}

static void wake(void *context)
{
    struct replicas_server *server = context;
    (void)uv_async_send(&server->look_now); /* If this fails, the timer does the same soon. */
}

static void open_handles(struct replicas_server *server)
{
    static const int numbers[] = {SIGTERM, SIGINT};
    uv_loop_t *uv = loop_uv(server->loop);
    for (size_t i = 0; i < 2; i++) {
        (void)uv_signal_init(uv, &server->signals[i]);
        server->signals[i].data = server;
        (void)uv_signal_start(&server->signals[i], on_signal, numbers[i]);
    }
    (void)uv_timer_init(uv, &server->look);
    server->look.data = server;
    (void)uv_timer_start(&server->look, on_look, LOOK_MS, LOOK_MS);
    (void)uv_async_init(uv, &server->look_now, on_look_now);
    server->look_now.data = server;
    loop_work_init(&server->end_of_turn, send_gathered);
    server->replicas.wake_context = server;
    server->replicas.wake = wake;
}

static void close_handles(struct replicas_server *server)
{
    send_gathered(&server->end_of_turn);
    uv_close((uv_handle_t *)&server->signals[0], NULL);
    uv_close((uv_handle_t *)&server->signals[1], NULL);
    uv_close((uv_handle_t *)&server->look, NULL);
    replicas_lock(&server->replicas, REPLICAS_LOCK_STATE);
    server->replicas.wake = NULL;
    replicas_unlock(&server->replicas, REPLICAS_LOCK_STATE);
    uv_close((uv_handle_t *)&server->look_now, NULL);
}

/* ---- startup ---- */

static int listen_to_clients(struct replicas_server *server,
                             const struct replicas_config *config,
                             char *error,
                             size_t error_size)
{
    server->env.monotonic_ms = server_monotonic_ms;
    front_init(&server->front);
    server->front.env = &server->env;
    server->front.http_hosts = config->http_hosts;
    server->dialect = (struct replicas_dialect){.token = config->token,
                                                .port = config->listen.port,
                                                .context = server,
                                                .carry_out = send_task};
    replicas_dialect_init(&server->dialect);
    struct listener_options options = {
        .address = config->listen,
        .limits = clients_limits(SESSION_HTTP),
        .refusal = bytes_of_text("HTTP/1.1 503 Service Unavailable\r\n"
                                 "Content-Length: 0\r\nConnection: close\r\n\r\n"),
        .owner = clients_owner(server, on_connection),
    };
    options.limits.connections_max = clients_possible(config->connections_max, 1);
    return listener_new(server->loop, &options, &server->listener, error, error_size);
}

static size_t count_serving(struct replicas *replicas)
{
    size_t serving = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        json_t *status = replicas_status(replicas, i);
        serving += status != NULL ? 1 : 0;
        json_decref(status);
    }
    return serving;
}

static bool do_all_run(struct replicas *replicas)
{
    bool all_run = true;
    for (size_t i = 0; i < replicas->count; i++) {
        all_run = all_run && replicas_is_alive(replicas, i);
    }
    return all_run;
}

/* Blocks until the nodes are ready; clients wait in the listen backlog. After a timeout it proceeds
 * with the nodes that serve, so that a node with a broken disk cannot block the server forever. */
static void wait_for_nodes(struct replicas *replicas, const char *directory)
{
    const uint64_t began_ms = clock_monotonic_ms();
    uint64_t tell_at_ms = began_ms + PATIENCE_MS;
    for (;;) {
        replicas_look_after(replicas);
        const enum replicas_stage stage = replicas_open(replicas);
        const uint64_t now_ms = clock_monotonic_ms();
        const uint64_t enough_ms = do_all_run(replicas) ? ENOUGH_MS : ENOUGH_CRASH_MS;
        if (stage == REPLICAS_COMPLETE ||
            (stage == REPLICAS_SERVING && now_ms >= began_ms + enough_ms)) {
            return;
        }
        if (now_ms >= tell_at_ms) {
            tell_at_ms = now_ms + PATIENCE_MS;
            log_event(LOG_WARN, "waiting_for_nodes", "serving=%zu of=%zu logs=\"%s/node-*/log\"",
                      count_serving(replicas), replicas->count, directory);
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
}

static void run_server(struct replicas_server *server, const struct replicas_config *config)
{
    wait_for_nodes(&server->replicas, config->directory);
    open_handles(server);
    log_event(LOG_INFO, "serving",
              "version=%s pid=%ld node=- resp=- http=%s:%u profile=replicas data=\"%s\"",
              QUORATE_VERSION, (long)getpid(), config->listen.host, (unsigned)config->listen.port,
              config->directory);
    notify_send("READY=1");
    struct probe *probe = probe_new(server->loop, config->probe_socket);
    loop_run(server->loop);
    probe_free(probe);
    close_handles(server);
}

/* Makes the nodes demand a token of the user's own, and the manager log in with it. */
static bool share_token(const char *token)
{
    if (strcmp(token, REPLICAS_TOKEN_DEFAULT) == 0) {
        credentials_replace(bytes_of(NULL, 0), bytes_of(NULL, 0));
        return unsetenv(REPLICAS_TOKEN_VARIABLE) == 0;
    }
    credentials_replace(bytes_of_text(USER_ADMIN), bytes_of_text(token));
    return setenv(REPLICAS_TOKEN_VARIABLE, token, 1) == 0;
}

int replicas_serve(const struct replicas_config *config, char *error, size_t error_size)
{
    if (!share_token(config->token)) {
        (void)snprintf(error, error_size, "cannot pass the token to the nodes");
        return Q_EIO;
    }
    struct replicas_server *server = heap_alloc(sizeof *server);
    struct replicas_host *host = &server->host;
    int result = data_directory_open(config->directory, &server->directory, error, error_size);
    if (result != Q_OK) {
        heap_free(server);
        return result;
    }
    char threads[8];
    (void)snprintf(threads, sizeof threads, "%d", REPLICAS_CONNECTIONS_MAX);
    (void)setenv("UV_THREADPOOL_SIZE", threads, 1); /* Read when the pool is first used. */
    (void)signal(SIGPIPE, SIG_IGN);
    json_set_alloc_funcs(heap_alloc_raw, heap_free); /* Set before any thread uses JSON. */
    server->loop = loop_new(NULL);                   /* All work happens in callbacks. */
    result = listen_to_clients(server, config, error, error_size);
    const uint32_t port = config->listen.port;
    const bool has_room_above = port + NODE_PORTS_AWAY + NODE_PORTS <= UINT16_MAX;
    const uint32_t base = has_room_above ? port + NODE_PORTS_AWAY : port - NODE_PORTS_AWAY;
    console_profiles_mark_managed((uint16_t)base);
    (void)snprintf(host->directory, sizeof host->directory, "%s", config->directory);
    host->launch = (struct dev_launch){.flags = config->flags, .flag_count = config->flag_count};
    if (result == Q_OK && !replicas_host_init(host, &server->replicas, config->node_count,
                                              (uint16_t)base, error, error_size)) {
        result = Q_EIO;
    }
    if (result == Q_OK) {
        run_server(server, config);
        replicas_host_deinit(host);
    }
    listener_close(server->listener);
    loop_free(server->loop); /* Waits for the threads. */
    up_to_date_deinit(&server->replicas);
    data_directory_close(&server->directory);
    heap_free(server);
    return result;
}

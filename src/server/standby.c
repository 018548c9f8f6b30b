#include "server/standby.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "front/http/answer.h"
#include "server/config/cell_config.h"
#include "server/notify.h"
#include "server/probe.h"
#include "server/program.h"
#include "server/server_private.h"

#include <pthread.h>
#include <signal.h>

#define SERVE_MS       1000
#define QUICK_START_MS 1000
#define THREAD_POLL_MS 5

struct standby {
    struct http_dialect dialect; /* First, so that a session's dialect is its struct standby. */
    struct env env;              /* Provides only a clock. */
    struct front front;
    struct certificates certificates;
    struct loop *loop;
    struct listener *listener; /* NULL when the address is taken. */
    struct probe *probe;
    /* NULL while the node loads its data, so that a container's stop hook waits. */
    struct probe *may_stop;
    uv_signal_t signals[2];
    bool is_stopping;
    const char *message;
    const char *detail; /* Borrowed during standby_serve. */
};

struct standby_thread {
    const struct config *config;
    pthread_t thread;
    bool has_thread;
    atomic_bool is_done;
};

static void serve(struct http_session *http)
{
    const struct standby *standby = (const void *)http->dialect;
    if (bytes_equal(http->request.path, bytes_of_text("/livez")) ||
        bytes_equal(http->request.path, bytes_of_text("/healthz"))) {
        http_answer_json(http, 200, json_pack("{s:b}", "alive", 1));
        return;
    }
    http_answer_error(http, 503, "not_ready", standby->message, bytes_of_text(standby->detail));
}

/* No login can be checked yet. A client that sends one must still get the 503, so that it retries,
 * and that answer holds no data. */
static bool has_login(const struct http_session *http)
{
    struct bytes unused;
    return http_header_find(&http->request, "AUTHORIZATION", &unused);
}

static void *on_opened(void *context, struct connection *connection, const char *peer)
{
    struct standby *standby = context;
    struct session *session =
        session_new(&standby->front, SESSION_HTTP, peer, clients_wake, connection);
    session_set_dialect(session, &standby->dialect);
    return session;
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct standby *standby = handle->data;
    log_event(LOG_INFO, "stopping", "signal=%d drain_ms=0", number);
    standby->is_stopping = true;
}

static struct standby *open_ports(const struct config *config, const char *message)
{
    struct standby *standby = heap_alloc(sizeof *standby);
    standby->dialect =
        (struct http_dialect){.name = "standby", .serve = serve, .has_login = has_login};
    standby->env.monotonic_ms = server_monotonic_ms;
    front_init(&standby->front);
    standby->front.env = &standby->env;
    standby->front.http_hosts = config->http_hosts;
    standby->front.is_encrypted = clients_is_encrypted;
    standby->message = message;
    standby->detail = "";
    standby->loop = loop_new(NULL);
    struct config *first = heap_alloc(sizeof *first);
    cell_config_make(config, 0, first);
    struct listener_options options = {.address = first->http[0].listen,
                                       .limits = connection_limits_default(),
                                       .owner = clients_owner(standby, on_opened)};
    char error[256];
    if (certificates_open(&standby->certificates, &config->tls, error, sizeof error) &&
        first->http_count > 0 && first->http[0].dialect == &http_native) {
        clients_set_tls(&options, SESSION_HTTP, &standby->certificates);
        (void)listener_new(standby->loop, &options, &standby->listener, error, sizeof error);
    }
    heap_free(first);
    (void)signal(SIGPIPE, SIG_IGN);
    standby->probe = probe_new(standby->loop, config->probe_socket);
    return standby;
}

static void close_ports(struct standby *standby)
{
    probe_free(standby->may_stop);
    probe_free(standby->probe);
    listener_close(standby->listener);
    loop_free(standby->loop);
    certificates_close(&standby->certificates);
    heap_free(standby);
}

static void *run_thread(void *context)
{
    struct standby_thread *thread = context;
    const uint64_t open_at_ms = clock_monotonic_ms() + QUICK_START_MS;
    struct standby *standby = NULL;
    while (!atomic_load(&thread->is_done)) {
        if (standby != NULL) {
            loop_run_once(standby->loop, THREAD_POLL_MS);
        } else if (clock_monotonic_ms() >= open_at_ms) {
            standby = open_ports(thread->config, "this node is starting");
        } else {
            uv_sleep(THREAD_POLL_MS);
        }
    }
    if (standby != NULL) {
        close_ports(standby);
    }
    return NULL;
}

struct standby *standby_new(const struct config *config, const char *message)
{
    struct standby *standby = open_ports(config, message);
    standby->may_stop = probe_new_may_stop(standby->loop, config->probe_socket, NULL);
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGUSR1, SIG_IGN);
    for (size_t i = 0; i < 2; i++) {
        (void)uv_signal_init(loop_uv(standby->loop), &standby->signals[i]);
        standby->signals[i].data = standby;
        (void)uv_signal_start(&standby->signals[i], on_signal, i == 0 ? SIGTERM : SIGINT);
    }
    notify_send("READY=1");
    return standby;
}

bool standby_serve(struct standby *standby, const char *detail)
{
    return standby_serve_for(standby, detail, SERVE_MS);
}

bool standby_serve_for(struct standby *standby, const char *detail, uint32_t ms)
{
    standby->detail = detail;
    certificates_watch(&standby->certificates);
    const uint64_t until_ms = clock_monotonic_ms() + ms;
    while (!standby->is_stopping && clock_monotonic_ms() < until_ms) {
        notify_send("WATCHDOG=1");
        loop_run_once(standby->loop, ms / 10);
    }
    standby->detail = "";
    return !standby->is_stopping;
}

struct loop *standby_loop(const struct standby *standby)
{
    return standby->loop;
}

void standby_free(struct standby *standby)
{
    for (size_t i = 0; i < 2; i++) {
        uv_close((uv_handle_t *)&standby->signals[i], NULL);
    }
    program_catch_stop();
    close_ports(standby);
}

struct standby_thread *standby_thread_new(const struct config *config)
{
    struct standby_thread *thread = heap_alloc(sizeof *thread);
    thread->config = config;
    thread->has_thread = pthread_create(&thread->thread, NULL, run_thread, thread) == 0;
    return thread;
}

void standby_thread_free(struct standby_thread *thread)
{
    atomic_store(&thread->is_done, true);
    if (thread->has_thread) {
        Q_CHECK(pthread_join(thread->thread, NULL) == 0);
    }
    heap_free(thread);
}

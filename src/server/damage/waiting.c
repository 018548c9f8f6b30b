/* A process with damaged data, until it can heal: alive for supervisors, and ready for nobody. */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "front/http/http_answer.h"
#include "server/config/cell_config.h"
#include "server/damage/damage.h"
#include "server/notify.h"
#include "server/probe.h"
#include "server/server_private.h"

#include <signal.h>
#include <stdio.h>

#define LOOK_MS 1000
/* The peers must run at so many looks in a row: what has hit all nodes at once is no bad disk. */
#define LOOKS_NEEDED 3
#define LOG_EVERY    30 /* Looks. */

struct waiting {
    struct http_dialect dialect; /* First, so that a session's dialect is its struct waiting. */
    struct env env;              /* A clock. */
    struct front front;
    struct certificates certificates;
    struct loop *loop;
    struct listener *listener; /* NULL when the address is taken. */
    uv_signal_t signals[2];
    bool is_stopping;
    char why[DAMAGE_TEXT_SIZE];
};

static void serve(struct http_session *http)
{
    const struct waiting *waiting = (const void *)http->dialect;
    if (bytes_equal(http->request.path, bytes_of_text("/livez")) ||
        bytes_equal(http->request.path, bytes_of_text("/healthz"))) {
        http_answer_json(http, 200, json_pack("{s:b}", "alive", 1));
        return;
    }
    http_answer_error(http, 503, "not_ready", "this node's data are damaged",
                      bytes_of_text(waiting->why));
}

static void refuse(struct http_session *http, int status, const char *reason)
{
    http_answer_error(http, status, "bad_request", reason, bytes_of_text(""));
}

static void *opened(void *context, struct connection *connection, const char *peer)
{
    struct waiting *waiting = context;
    struct session *session =
        session_new(&waiting->front, SESSION_HTTP, peer, clients_wake, connection);
    session_set_dialect(session, &waiting->dialect);
    return session;
}

static uint64_t now_ms(void *context)
{
    (void)context;
    return clock_monotonic_ms();
}

static void no_turn(void *context)
{
    (void)context;
}

static uint64_t no_deadline(void *context)
{
    (void)context;
    return LOOP_NO_DEADLINE;
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct waiting *waiting = handle->data;
    log_event(LOG_INFO, "stopping", "signal=%d drain_ms=0", number);
    waiting->is_stopping = true;
}

static void open_waiting(struct waiting *waiting, const struct config *config)
{
    waiting->dialect = (struct http_dialect){.name = "damaged", .serve = serve, .refuse = refuse};
    waiting->env.monotonic_ms = now_ms;
    waiting->front.env = &waiting->env;
    (void)snprintf(waiting->why, sizeof waiting->why, "they are about to be set aside");
    waiting->loop = loop_new(&(struct loop_owner){waiting, no_turn, no_deadline});
    struct config *first = heap_alloc(sizeof *first);
    cell_config_make(config, 0, first);
    struct listener_options options = {.address = first->http[0].listen,
                                       .limits = connection_limits_default(),
                                       .owner = clients_owner(waiting, opened)};
    char error[256];
    if (certificates_open(&waiting->certificates, &config->tls, error, sizeof error) &&
        first->http_count > 0 && first->http[0].dialect == &http_native) {
        clients_set_tls(&options, SESSION_HTTP, &waiting->certificates);
        /* Without it the log still says everything. */
        (void)listener_new(waiting->loop, &options, &waiting->listener, error, sizeof error);
    }
    heap_free(first);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGUSR1, SIG_IGN);
    for (size_t i = 0; i < 2; i++) {
        (void)uv_signal_init(loop_uv(waiting->loop), &waiting->signals[i]);
        waiting->signals[i].data = waiting;
        (void)uv_signal_start(&waiting->signals[i], on_signal, i == 0 ? SIGTERM : SIGINT);
    }
}

static void serve_until_next_look(struct waiting *waiting)
{
    const uint64_t until_ms = clock_monotonic_ms() + LOOK_MS;
    while (!waiting->is_stopping && clock_monotonic_ms() < until_ms) {
        notify_send("WATCHDOG=1");
        loop_run_once(waiting->loop, LOOK_MS / 10);
    }
}

static void wait_and_heal(struct waiting *waiting, const struct config *config)
{
    unsigned good_looks = 0;
    for (unsigned bad_looks = 0; !waiting->is_stopping && damage_is_marked(config);) {
        bool is_fine = damage_can_heal(config, waiting->why);
        good_looks = is_fine ? good_looks + 1 : 0;
        if (good_looks >= LOOKS_NEEDED) {
            is_fine = damage_set_aside(config, waiting->why);
            if (is_fine) {
                return;
            }
        }
        if (!is_fine && bad_looks++ % LOG_EVERY == 0) {
            log_event(LOG_ERROR, "damaged", "reason=\"%s\"", waiting->why);
        }
        certificates_watch(&waiting->certificates);
        serve_until_next_look(waiting);
    }
}

int damage_heal(const struct config *config, char *error, size_t error_size)
{
    struct data_directory directory;
    const int result = data_directory_open(config->data_directory, &directory, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    struct waiting *waiting = heap_alloc(sizeof *waiting);
    open_waiting(waiting, config);
    struct probe *probe = probe_new(waiting->loop, config->probe_socket);
    notify_send("READY=1");
    notify_send("STATUS=damaged data; see the log");
    wait_and_heal(waiting, config);
    const bool is_stopping = waiting->is_stopping;
    probe_free(probe);
    listener_close(waiting->listener);
    for (size_t i = 0; i < 2; i++) {
        uv_close((uv_handle_t *)&waiting->signals[i], NULL);
    }
    loop_free(waiting->loop);
    certificates_close(&waiting->certificates);
    heap_free(waiting);
    data_directory_close(&directory);
    return is_stopping ? Q_EAGAIN : Q_OK;
}

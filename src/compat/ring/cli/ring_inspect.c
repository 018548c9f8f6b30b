/* The inspector of the dialect `ring`: prints the keys that each server holds, and warns where
 * replicas differ. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/text/terminal.h"
#include "compat/ring/cli/ring_shell.h"

#include <inttypes.h>

struct held {
    bool is_there;
    int64_t time;
    struct buf value; /* Owned. */
};

struct server_view {
    bool answers;
    struct held held[RING_CLIENT_KEYS];
};

/* Returns false, with a message in `error`, if the server stops answering. */
static bool fetch_server_view(const char *address,
                              int timeout_ms,
                              struct server_view *view,
                              char error[400])
{
    struct ring_client client = {.address = address, .timeout_ms = timeout_ms};
    view->answers = true;
    for (int32_t key = 0; key < RING_CLIENT_KEYS && view->answers; key++) {
        const struct thrift_call call = {.method = THRIFT_SERVER_GET,
                                         .kv = {.key = key, .has_key = true}};
        view->answers = ring_client_send(&client, &call, error, 400) == Q_OK;
    }
    for (int32_t key = 0; key < RING_CLIENT_KEYS && view->answers; key++) {
        struct thrift_reply reply;
        view->answers = ring_client_receive(&client, THRIFT_SERVER_GET, &reply, error, 400) == Q_OK;
        if (view->answers && reply.kind != THRIFT_RESPONSE) {
            (void)snprintf(error, 400, "%s says: %.*s", address, (int)reply.text.size,
                           (const char *)reply.text.data);
            view->answers = false;
        }
        if (view->answers && reply.has_kv) {
            struct held *held = &view->held[key];
            held->is_there = true;
            held->time = reply.kv.time;
            buf_append(&held->value, reply.kv.value);
        }
    }
    ring_client_close(&client);
    return view->answers;
}

static void print_held(struct buf *out, int32_t key, const struct held *held)
{
    ring_print_kv(out, &(struct thrift_kv){.key = key,
                                           .value = buf_bytes(&held->value),
                                           .time = held->time,
                                           .has_key = true,
                                           .has_value = true,
                                           .has_time = true});
}

static void print_server(unsigned number, const struct server_view *view, FILE *out)
{
    struct buf line = {0};
    const char *comma = "";
    buf_append_format(&line, "{'serverID': %u, 'kvMem': {", number);
    for (int32_t key = 0; key < RING_CLIENT_KEYS; key++) {
        if (view->held[key].is_there) {
            buf_append_format(&line, "%s%" PRId32 ": ", comma, key);
            print_held(&line, key, &view->held[key]);
            comma = ", ";
        }
    }
    buf_append_text(&line, "}}\n");
    terminal_write(out, buf_bytes(&line), TERMINAL_MESSAGE);
    buf_deinit(&line);
}

static bool is_same(const struct held *a, const struct held *b)
{
    return a->is_there == b->is_there && a->time == b->time &&
           bytes_equal(buf_bytes(&a->value), buf_bytes(&b->value));
}

/* Prints a warning if the servers' copies of the key differ. */
static void compare_copies(const struct server_view *views, int32_t key, FILE *errors)
{
    const struct held *first = NULL;
    bool differs = false;
    struct buf line = {0};
    buf_append_format(&line, "warning: copies of key %" PRId32 " differ:", key);
    for (unsigned i = 0; i < RING_CLIENT_SERVERS; i++) {
        const struct held *held = &views[i].held[key];
        if (!views[i].answers || (!ring_is_replica(i, key) && !held->is_there)) {
            continue;
        }
        differs = differs || (first != NULL && !is_same(first, held));
        buf_append_format(&line, "%s server %u has ", first != NULL ? "," : "", i);
        if (held->is_there) {
            print_held(&line, key, held);
        } else {
            buf_append_text(&line, "nothing");
        }
        first = held;
    }
    buf_append_text(&line, "\n");
    if (differs) {
        terminal_write(errors, buf_bytes(&line), TERMINAL_MESSAGE);
    }
    buf_deinit(&line);
}

enum cli_exit ring_inspect(const struct ring_servers *servers,
                           int timeout_ms,
                           FILE *out,
                           FILE *errors)
{
    struct server_view *views = heap_alloc(RING_CLIENT_SERVERS * sizeof *views);
    enum cli_exit code = CLI_OK;
    for (unsigned i = 0; i < RING_CLIENT_SERVERS; i++) {
        char error[400] = "";
        if (fetch_server_view(servers->addresses[i], timeout_ms, &views[i], error)) {
            print_server(i, &views[i], out);
        } else {
            (void)fprintf(errors, "warning: server %u is missing: %s\n", i, error);
            code = CLI_ERROR;
        }
    }
    for (int32_t key = 0; key < RING_CLIENT_KEYS; key++) {
        compare_copies(views, key, errors);
    }
    for (unsigned i = 0; i < RING_CLIENT_SERVERS; i++) {
        for (int32_t key = 0; key < RING_CLIENT_KEYS; key++) {
            buf_deinit(&views[i].held[key].value);
        }
    }
    heap_free(views);
    return code;
}

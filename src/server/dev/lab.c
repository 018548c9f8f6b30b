#include "server/dev/lab.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "front/http/answer.h"
#include "front/http/keys/options.h"
#include "front/http/origin.h"
#include "server/dev/lab_faults.h"
#include "server/probe.h"
#include "server/server_private.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define RAFT_KEYS_GROUP 1

struct lab_dialect {
    struct http_dialect http; /* First, so that a session's dialect leads to its lab. */
    struct lab *lab;
};

struct lab {
    struct lab_dialect dialect;
    struct env env; /* Provides only a clock. */
    struct front front;
    struct loop *loop;
    struct listener *listener;
    struct probe *probe; /* Owned; may be NULL. */
    struct lab_board *board;
    struct dev_layout *layout; /* Borrowed. */
    struct lab_faults faults;
};

/* --- Requests --- */

/* Adds a node if the request starts the one after the last. False: `error` says why that failed. */
static bool grow_on_request(const struct lab *lab,
                            const struct http_request *request,
                            char *error,
                            size_t error_size)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/v1/lab/nodes/%zu/start", lab->layout->count + 1);
    const bool is_wanted =
        request->method == HTTP_METHOD_POST && bytes_equal(request->path, bytes_of_text(path));
    return !is_wanted || !dev_layout_can_grow(lab->layout) ||
           dev_layout_grow(lab->layout, error, error_size);
}

/* Adds the outcome of the last `start`, if there was one. */
static void describe_start(const struct dev_child *child, json_t *node)
{
    if (child->awaited_until_ms == 0) {
        return;
    }
    const char *outcome = child->has_failed ? "failed" : "pending";
    if (child->is_ready) {
        outcome = child->is_idle ? "idle" : "ready";
    }
    (void)json_object_set_new(node, "start", json_string(outcome));
    (void)json_object_set_new(node, "reason", json_string(child->reason));
}

static json_t *make_state(const struct lab *lab)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < lab->layout->count; i++) {
        const struct dev_child *child = &lab->layout->children[i];
        json_t *address = child->server[0] != '\0'
                              ? json_string(child->server)
                              : json_sprintf("127.0.0.1:%u", (unsigned)child->port);
        json_t *node = json_pack("{s:i,s:o,s:s,s:b,s:s,s:o,s:i}", "number", (int)child->number,
                                 "http", json_sprintf("127.0.0.1:%u", child->port + 1U), "state",
                                 lab_faults_state_of(child), "isolated",
                                 (lab_board_partition(lab->board) >> i & 1) != 0, "name",
                                 child->name, "address", address, "pid", (int)child->pid);
        (void)json_object_set_new(node, "peer", json_string(child->peer));
        describe_start(child, node);
        (void)json_array_append_new(nodes, node);
    }
    json_t *state = json_pack("{s:o}", "nodes", nodes);
    lab_faults_describe(&lab->faults, state);
    return state;
}

static struct lab *lab_of(const struct http_session *http)
{
    return ((const struct lab_dialect *)(const void *)http->dialect)->lab;
}

static bool has_token(const struct http_session *http)
{
    const struct http_request *request = &http->request;
    char wanted[LAB_TOKEN_SIZE + 8];
    struct bytes sent = {0};
    (void)snprintf(wanted, sizeof wanted, "Bearer %s", lab_of(http)->board->token);
    if (!http_header_find(request, "AUTHORIZATION", &sent) || sent.size != strlen(wanted)) {
        return false;
    }
    unsigned difference = 0; /* In constant time. */
    for (size_t i = 0; i < sent.size; i++) {
        difference |= sent.data[i] ^ (uint8_t)wanted[i];
    }
    return difference == 0;
}

/* True if `origin` is the console served by a node of this cluster. */
static bool is_console(const struct lab *lab, struct bytes origin)
{
    for (size_t i = 0; i < lab->layout->count; i++) {
        if (http_origin_is_at(origin, "127.0.0.1", (uint16_t)(lab->layout->children[i].port + 1))) {
            return true;
        }
    }
    return false;
}

static void answer_conflict(struct http_session *http, const char *message)
{
    http_answer_error(http, 409, "conflict", message, bytes_of(NULL, 0));
}

static void answer_result(struct http_session *http, const struct lab *lab, enum lab_result result)
{
    switch (result) {
    case LAB_DONE: http_answer_json(http, 200, make_state(lab)); break;
    case LAB_NOT_RECORDING:
        answer_conflict(http, "timers and pre-vote are those of the recorded group: first POST "
                              "/v1/lab/record/SHARD");
        break;
    case LAB_LEASE_TAKEN: answer_conflict(http, "another experiment is running"); break;
    case LAB_NEEDS_LEASE:
        http_answer_error(http, 400, "bad_parameter", "name the lease with ?lease=NUMBER",
                          bytes_of_text("lease"));
        break;
    case LAB_UNKNOWN_PATH:
        http_answer_error(
            http, 404, "not_found",
            "possible here: GET /v1/lab, POST /v1/lab/heal, POST /v1/lab/nodes/N/ "
            "with stop, kill, start, restart, pause, resume, isolate, rejoin or timeout, POST "
            "/v1/lab/links/A/B/ with cut or restore, POST /v1/lab/timers/ with hold or release, "
            "POST /v1/lab/pre-vote/ with off or on, POST /v1/lab/lease/ with take or return, "
            "POST /v1/lab/record/SHARD",
            http->request.path);
        break;
    }
}

/* Serves a request that has the token. */
static void serve_authorized(struct http_session *http, struct lab *lab)
{
    const struct http_request *request = &http->request;
    int64_t lease = 0;
    char error[400];
    if (!http_query_number(http, "lease", 1, UINT32_MAX, &lease)) {
        answer_result(http, lab, LAB_NEEDS_LEASE);
    } else if (lease != 0 && !lab_faults_renew(&lab->faults, (uint32_t)lease)) {
        answer_conflict(http, "the experiment's lease has ended, and its faults are undone");
    } else if (!grow_on_request(lab, request, error, sizeof error)) {
        answer_conflict(http, error);
    } else if (request->method == HTTP_METHOD_POST) {
        answer_result(http, lab, lab_faults_apply(&lab->faults, request->path, lease != 0));
    } else {
        const bool is_known = request->method == HTTP_METHOD_GET &&
                              bytes_equal(request->path, bytes_of_text("/v1/lab"));
        answer_result(http, lab, is_known ? LAB_DONE : LAB_UNKNOWN_PATH);
    }
}

static void serve(struct http_session *http)
{
    struct lab *lab = lab_of(http);
    struct bytes origin = {0};
    const bool is_page = http_header_find(&http->request, "ORIGIN", &origin);
    if (is_page && !is_console(lab, origin)) {
        http_answer_error(http, 403, "foreign_origin",
                          "only the console of this cluster may use the lab", origin);
        return;
    }
    if (is_page && !http_origin_allow(http, origin)) {
        return;
    }
    if (!has_token(http)) {
        buf_append_text(&http->headers, "WWW-Authenticate: Bearer\r\n");
        http_answer_error(http, 401, "unauthorized",
                          "send Authorization: Bearer with the token of a node's /v1/cluster/lab",
                          bytes_of(NULL, 0));
        return;
    }
    serve_authorized(http, lab);
}

/* --- Life cycle --- */

static void *on_opened(void *context, struct connection *connection, const char *peer)
{
    struct lab *lab = context;
    struct session *session =
        session_new(&lab->front, SESSION_HTTP, peer, clients_wake, connection);
    session_set_dialect(session, &lab->dialect.http);
    return session;
}

/* Answers a container's health check in place of the nodes, any of which the lab may stop. */
static void take_probe(struct lab *lab)
{
    char error[100];
    const char *name = getenv("QUORATE_PROBE_SOCKET");
    if (name != NULL &&
        probe_name_check(name, error, sizeof error)) { /* The nodes report an invalid name. */
        lab->probe = probe_new(lab->loop, name);
        (void)unsetenv("QUORATE_PROBE_SOCKET");
    }
}

struct lab *lab_new(struct dev_layout *layout,
                    const struct dev_launch *launch,
                    char *error,
                    size_t error_size)
{
    struct lab *lab = heap_alloc(sizeof *lab);
    lab->dialect =
        (struct lab_dialect){{.name = "lab", .serve = serve, .has_login = has_token}, lab};
    lab->env.monotonic_ms = server_monotonic_ms;
    front_init(&lab->front);
    lab->front.env = &lab->env;
    lab->loop = loop_new(NULL);
    lab->layout = layout;
    json_set_alloc_funcs(heap_alloc_raw, heap_free); /* Sessions set the same allocator later. */
    struct address address = {0};
    (void)snprintf(address.host, sizeof address.host, "%s", dev_launch_host(launch));
    address.port = launch->is_open ? (uint16_t)(layout->children[0].port + DEV_LAB_OFFSET) : 0;
    const struct listener_options options = {.address = address,
                                             .limits = connection_limits_default(),
                                             .owner = clients_owner(lab, on_opened)};
    if (listener_new(lab->loop, &options, &lab->listener, error, error_size) == Q_OK) {
        lab->board = lab_board_create(listener_port(lab->listener));
        (void)snprintf(error, error_size, "cannot share memory: %s", strerror(errno));
    }
    if (lab->board == NULL) {
        lab_free(lab);
        return NULL;
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        (void)address_parse(layout->children[i].peer, &lab->board->peers[i]); /* Empty if unused. */
    }
    lab_faults_init(&lab->faults, lab->board, layout);
    lab->board->recorded_group = RAFT_KEYS_GROUP;
    lab->board->is_recording = layout->profile->system == DEV_RAFT_KEYS;
    take_probe(lab);
    return lab;
}

void lab_free(struct lab *lab)
{
    if (lab == NULL) {
        return;
    }
    lab_faults_deinit(&lab->faults);
    listener_close(lab->listener);
    probe_free(lab->probe);
    loop_free(lab->loop);
    lab_board_close(lab->board);
    heap_free(lab);
}

const struct lab_board *lab_board_of(const struct lab *lab)
{
    return lab->board;
}

void lab_serve(struct lab *lab, uint32_t wait_ms)
{
    loop_run_once(lab->loop, wait_ms);
    lab_faults_expire(&lab->faults);
}

#include "server/dev/lab.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "front/http/http_answer.h"
#include "front/http/http_origin.h"
#include "server/server_private.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

struct lab {
    struct http_dialect dialect; /* First, so that a session's dialect is its struct lab. */
    struct env env;              /* A clock. */
    struct front front;
    struct loop *loop;
    struct listener *listener;
    struct lab_board *board;
    struct dev_layout *layout; /* Borrowed. */
};

/* --- Faults --- */

static void send_signal(const struct dev_child *child, int number)
{
    if (child->pid != 0) {
        (void)kill(child->pid, number); /* One that has just ended is reaped at the next look. */
    }
}

static uint32_t bit_of(const struct dev_child *child)
{
    return UINT32_C(1) << (child->number - 1);
}

static void kill_node(const struct lab *lab, struct dev_child *child)
{
    (void)lab;
    child->fault = DEV_FAULT_KILLED;
    send_signal(child, SIGKILL);
}

static void restart_node(const struct lab *lab, struct dev_child *child)
{
    (void)lab;
    child->fault = DEV_FAULT_RESTARTING;
    child->restart_at_ms = 0;
    send_signal(child, SIGKILL);
}

static void pause_node(const struct lab *lab, struct dev_child *child)
{
    (void)lab;
    if (child->fault == DEV_FAULT_NONE && child->pid != 0) {
        child->fault = DEV_FAULT_PAUSED;
        send_signal(child, SIGSTOP);
    }
}

static void resume_node(const struct lab *lab, struct dev_child *child)
{
    (void)lab;
    if (child->fault == DEV_FAULT_PAUSED) {
        child->fault = DEV_FAULT_NONE;
        send_signal(child, SIGCONT);
    }
}

static void stop_node(const struct lab *lab, struct dev_child *child)
{
    resume_node(lab, child);
    child->fault = DEV_FAULT_KILLED;
    send_signal(child, SIGTERM);
}

/* Leaves a running process alone. The supervisor then asks the node until it is ready. */
static void start_node(const struct lab *lab, struct dev_child *child)
{
    resume_node(lab, child);
    if (child->pid == 0 || child->fault == DEV_FAULT_KILLED) {
        child->fault = DEV_FAULT_RESTARTING;
    }
    child->is_ready = false;
    child->has_failed = false;
    child->reason[0] = '\0';
    child->awaited_until_ms = clock_monotonic_ms() + DEV_START_WAIT_MS;
}

static void isolate_node(const struct lab *lab, struct dev_child *child)
{
    lab->board->isolated |= bit_of(child);
}

static void rejoin_node(const struct lab *lab, struct dev_child *child)
{
    lab->board->isolated &= ~bit_of(child);
}

/* False: the path names no action. */
static bool act(const struct lab *lab, struct bytes path)
{
    static const struct {
        const char *name;
        void (*run)(const struct lab *lab, struct dev_child *child);
    } actions[] = {{"kill", kill_node},     {"restart", restart_node}, {"pause", pause_node},
                   {"resume", resume_node}, {"isolate", isolate_node}, {"rejoin", rejoin_node},
                   {"stop", stop_node},     {"start", start_node}};
    if (bytes_equal(path, bytes_of_text("/v1/lab/heal"))) {
        lab->board->isolated = 0;
        return true;
    }
    for (size_t i = 0; i < lab->layout->count; i++) {
        for (size_t j = 0; j < sizeof actions / sizeof actions[0]; j++) {
            char wanted[64];
            (void)snprintf(wanted, sizeof wanted, "/v1/lab/nodes/%u/%s",
                           lab->layout->children[i].number, actions[j].name);
            if (bytes_equal(path, bytes_of_text(wanted))) {
                actions[j].run(lab, &lab->layout->children[i]);
                return true;
            }
        }
    }
    return false;
}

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

/* --- Requests --- */

static const char *state_text(const struct dev_child *child)
{
    switch (child->fault) {
    case DEV_FAULT_KILLED: return "killed";
    case DEV_FAULT_RESTARTING: return "restarting";
    case DEV_FAULT_PAUSED: return "paused";
    case DEV_FAULT_NONE: break;
    }
    return child->pid != 0 ? "running" : "exited";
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
        json_t *node =
            json_pack("{s:i,s:o,s:s,s:b,s:s,s:o,s:i}", "number", (int)child->number, "http",
                      json_sprintf("127.0.0.1:%u", child->port + 1U), "state", state_text(child),
                      "isolated", (lab_board_partition(lab->board) & bit_of(child)) != 0, "name",
                      child->name, "address", address, "pid", (int)child->pid);
        describe_start(child, node);
        (void)json_array_append_new(nodes, node);
    }
    return json_pack("{s:o}", "nodes", nodes);
}

static bool has_token(const struct lab *lab, const struct http_request *request)
{
    char wanted[LAB_TOKEN_SIZE + 8];
    struct bytes sent = {0};
    (void)snprintf(wanted, sizeof wanted, "Bearer %s", lab->board->token);
    if (!http_header_find(request, "AUTHORIZATION", &sent) || sent.size != strlen(wanted)) {
        return false;
    }
    unsigned difference = 0; /* In constant time. */
    for (size_t i = 0; i < sent.size; i++) {
        difference |= sent.data[i] ^ (uint8_t)wanted[i];
    }
    return difference == 0;
}

/* The page is one that a node of this cluster has served. */
static bool is_console(const struct lab *lab, struct bytes origin)
{
    for (size_t i = 0; i < lab->layout->count; i++) {
        if (http_origin_is_at(origin, "127.0.0.1", (uint16_t)(lab->layout->children[i].port + 1))) {
            return true;
        }
    }
    return false;
}

static void serve(struct http_session *http)
{
    const struct lab *lab = (const void *)http->dialect;
    const struct http_request *request = &http->request;
    struct bytes origin = {0};
    const bool is_page = http_header_find(request, "ORIGIN", &origin);
    if (is_page && !is_console(lab, origin)) {
        http_answer_error(http, 403, "foreign_origin",
                          "only the console of this cluster may use the lab", origin);
        return;
    }
    if (is_page && !http_origin_allow(http, origin)) {
        return;
    }
    if (!has_token(lab, request)) {
        buf_append_text(&http->headers, "WWW-Authenticate: Bearer\r\n");
        http_answer_error(http, 401, "unauthorized",
                          "send Authorization: Bearer with the token of a node's /v1/cluster/lab",
                          bytes_of(NULL, 0));
        return;
    }
    char error[400];
    if (!grow_on_request(lab, request, error, sizeof error)) {
        http_answer_error(http, 409, "conflict", error, bytes_of(NULL, 0));
        return;
    }
    const bool is_known = request->method == HTTP_METHOD_POST
                              ? act(lab, request->path)
                              : request->method == HTTP_METHOD_GET &&
                                    bytes_equal(request->path, bytes_of_text("/v1/lab"));
    if (!is_known) {
        http_answer_error(http, 404, "not_found",
                          "possible here: GET /v1/lab, POST /v1/lab/heal, POST /v1/lab/nodes/N/ "
                          "with stop, kill, start, restart, pause, resume, isolate or rejoin",
                          request->path);
        return;
    }
    http_answer_json(http, 200, make_state(lab));
}

static void refuse(struct http_session *http, int status, const char *reason)
{
    http_answer_error(http, status, "bad_request", reason, bytes_of(NULL, 0));
}

/* --- Life cycle --- */

static void *opened(void *context, struct connection *connection, const char *peer)
{
    struct lab *lab = context;
    struct session *session =
        session_new(&lab->front, SESSION_HTTP, peer, clients_wake, connection);
    session_set_dialect(session, &lab->dialect);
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

struct lab *lab_new(struct dev_layout *layout, char *error, size_t error_size)
{
    struct lab *lab = heap_alloc(sizeof *lab);
    lab->dialect = (struct http_dialect){.name = "lab", .serve = serve, .refuse = refuse};
    lab->env.monotonic_ms = now_ms;
    lab->front.env = &lab->env;
    lab->loop = loop_new(&(struct loop_owner){lab, no_turn, no_deadline});
    lab->layout = layout;
    const struct listener_options options = {.address = {.host = "127.0.0.1"},
                                             .limits = connection_limits_default(),
                                             .owner = clients_owner(lab, opened)};
    if (listener_new(lab->loop, &options, &lab->listener, error, error_size) == Q_OK) {
        lab->board = lab_board_create(listener_port(lab->listener));
        (void)snprintf(error, error_size, "cannot share memory: %s", strerror(errno));
    }
    if (lab->board == NULL) {
        lab_free(lab);
        return NULL;
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        (void)address_parse(layout->children[i].peer, &lab->board->peers[i]); /* Or it is unused. */
    }
    return lab;
}

void lab_free(struct lab *lab)
{
    if (lab == NULL) {
        return;
    }
    for (size_t i = 0; lab->board != NULL && i < lab->layout->count; i++) {
        resume_node(lab, &lab->layout->children[i]);
        rejoin_node(lab, &lab->layout->children[i]);
    }
    listener_close(lab->listener);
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
}

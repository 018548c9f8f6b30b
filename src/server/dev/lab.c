#include "server/dev/lab.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "front/http/answer.h"
#include "front/http/origin.h"
#include "server/probe.h"
#include "server/server_private.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define LAB_FAULTS_MAX 64
/* A hold of the nodes' election timers ends after this time, even if the console that ordered it
 * has crashed. */
#define LAB_HOLD_MS     60000
#define NODES_PATH      "/v1/lab/nodes/"
#define HOLD_PATH       "/v1/lab/timers/hold"
#define RELEASE_PATH    "/v1/lab/timers/release"
#define RECORD_PATH     "/v1/lab/record/"
#define RAFT_KEYS_GROUP 1

struct lab {
    struct http_dialect dialect; /* First, so that a session's dialect is its struct lab. */
    struct env env;              /* Provides only a clock. */
    struct front front;
    struct loop *loop;
    struct listener *listener;
    struct probe *probe; /* Owned; may be NULL. */
    struct lab_board *board;
    struct dev_layout *layout; /* Borrowed. */
    json_t *faults;            /* Owned: the latest actions, for replays. */
};

/* --- Faults --- */

static void send_signal(const struct dev_child *child, int number)
{
    if (child->pid != 0) {
        (void)kill(child->pid, number); /* Harmless if the child has just ended. */
    }
}

static uint64_t bit_of(const struct dev_child *child)
{
    return UINT64_C(1) << (child->number - 1);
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

/* Starts the node unless its process is running. The supervisor then polls the node until it is
 * ready. */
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
    lab->board->partition |= bit_of(child);
}

static void rejoin_node(const struct lab *lab, struct dev_child *child)
{
    lab->board->partition &= ~bit_of(child);
}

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

/* Lists the pairs of nodes that cannot reach each other. */
static json_t *make_cut_links(const struct lab *lab)
{
    json_t *links = json_array();
    for (size_t a = 0; a < lab->layout->count; a++) {
        for (size_t b = a + 1; b < lab->layout->count; b++) {
            if (lab_separates(lab->board->partition, a, b)) {
                (void)json_array_append_new(links, json_pack("[i,i]", (int)a + 1, (int)b + 1));
            }
        }
    }
    return links;
}

/* Records an action in `faults`, and takes ownership of `nodes`. `at_us` is taken before the
 * action, so that it precedes the action's effects. */
static void note_fault(const struct lab *lab, const char *action, json_t *nodes, uint64_t at_us)
{
    json_t *states = json_array();
    for (size_t i = 0; i < lab->layout->count; i++) {
        (void)json_array_append_new(states, json_string(state_text(&lab->layout->children[i])));
    }
    if (json_array_size(lab->faults) == LAB_FAULTS_MAX) {
        (void)json_array_remove(lab->faults, 0);
    }
    (void)json_array_append_new(lab->faults,
                                json_pack("{s:I,s:s,s:o,s:o,s:o}", "at_us", (json_int_t)at_us,
                                          "action", action, "nodes", nodes, "states", states,
                                          "cut_links", make_cut_links(lab)));
}

/* Restoring a link that crosses the partition replaces the partition by cuts of single links. */
static void restore_link(const struct lab *lab, size_t a, size_t b)
{
    const uint64_t partition = lab->board->partition & ~lab_link_bit(a, b);
    uint64_t cuts = 0;
    for (size_t i = 0; i < lab->layout->count; i++) {
        for (size_t j = 0; j < i; j++) {
            cuts |= lab_separates(partition, i, j) ? lab_link_bit(i, j) : 0;
        }
    }
    lab->board->partition = lab_separates(partition, a, b) ? cuts & ~lab_link_bit(a, b) : partition;
}

static bool names_link(struct bytes path, size_t a, size_t b, const char *action)
{
    char wanted[80];
    (void)snprintf(wanted, sizeof wanted, "/v1/lab/links/%zu/%zu/%s", a + 1, b + 1, action);
    return a != b && bytes_equal(path, bytes_of_text(wanted));
}

static bool act_on_link(const struct lab *lab, struct bytes path, uint64_t at_us)
{
    for (size_t a = 0; a < lab->layout->count; a++) {
        for (size_t b = 0; b < lab->layout->count; b++) {
            const bool cuts = names_link(path, a, b, "cut");
            if (cuts) {
                lab->board->partition |= lab_link_bit(a, b);
            } else if (names_link(path, a, b, "restore")) {
                restore_link(lab, a, b);
            } else {
                continue;
            }
            note_fault(lab, cuts ? "cut" : "restore", json_pack("[i,i]", (int)a + 1, (int)b + 1),
                       at_us);
            return true;
        }
    }
    return false;
}

static bool choose_recording(const struct lab *lab, struct bytes path)
{
    const size_t start = strlen(RECORD_PATH);
    int64_t group = 0;
    if (!bytes_starts_with(path, RECORD_PATH) ||
        !bytes_to_int64(bytes_of(path.data + start, path.size - start), &group) || group < 0 ||
        group > UINT32_MAX) {
        return false;
    }
    lab->board->recorded_group = (uint32_t)group;
    lab->board->is_recording = true;
    return true;
}

/* Reads /v1/lab/nodes/LIST/ACTION. Returns a bit for each listed node; 0 for another path. */
static uint64_t parse_nodes(const struct lab *lab, struct bytes path, struct bytes *out_action)
{
    if (!bytes_starts_with(path, NODES_PATH)) {
        return 0;
    }
    uint64_t places = 0;
    for (size_t at = strlen(NODES_PATH); at + 1 < path.size; at += 2) {
        const size_t place = (size_t)path.data[at] - '1'; /* NODES_MAX has one digit. */
        if (place >= lab->layout->count) {
            return 0;
        }
        places |= UINT64_C(1) << place;
        if (path.data[at + 1] == '/') {
            *out_action = bytes_of(path.data + at + 2, path.size - at - 2);
            return places;
        }
        if (path.data[at + 1] != ',') {
            return 0;
        }
    }
    return 0;
}

static json_t *make_numbers(uint64_t places)
{
    json_t *numbers = json_array();
    for (size_t i = 0; i < NODES_MAX; i++) {
        if ((places >> i & 1) != 0) {
            (void)json_array_append_new(numbers, json_integer((json_int_t)i + 1));
        }
    }
    return numbers;
}

static bool act_on_nodes(const struct lab *lab, struct bytes path, uint64_t at_us)
{
    static const struct {
        const char *name;
        void (*run)(const struct lab *lab, struct dev_child *child);
    } actions[] = {{"kill", kill_node},     {"restart", restart_node}, {"pause", pause_node},
                   {"resume", resume_node}, {"isolate", isolate_node}, {"rejoin", rejoin_node},
                   {"stop", stop_node},     {"start", start_node}};
    struct bytes action = {0};
    const uint64_t places = parse_nodes(lab, path, &action);
    for (size_t j = 0; places != 0 && j < sizeof actions / sizeof actions[0]; j++) {
        if (!bytes_equal(action, bytes_of_text(actions[j].name))) {
            continue;
        }
        for (size_t i = 0; i < lab->layout->count; i++) {
            if ((places >> i & 1) != 0) {
                actions[j].run(lab, &lab->layout->children[i]);
            }
        }
        note_fault(lab, actions[j].name, make_numbers(places), at_us);
        return true;
    }
    return false;
}

/* Returns a bit for each node that the path tells to time out. */
static uint64_t parse_timeouts(const struct lab *lab, struct bytes path)
{
    struct bytes action = {0};
    const uint64_t places = parse_nodes(lab, path, &action);
    return bytes_equal(action, bytes_of_text("timeout")) ? places : 0;
}

static bool needs_recording(const struct lab *lab, struct bytes path)
{
    return parse_timeouts(lab, path) != 0 || bytes_equal(path, bytes_of_text(HOLD_PATH)) ||
           bytes_equal(path, bytes_of_text(RELEASE_PATH));
}

static bool act_on_timers(const struct lab *lab, struct bytes path, uint64_t at_us)
{
    const uint64_t places = parse_timeouts(lab, path);
    const bool holds = bytes_equal(path, bytes_of_text(HOLD_PATH));
    if (places != 0) {
        lab_board_order_timeouts(lab->board, places);
        note_fault(lab, "timeout", make_numbers(places), at_us);
        return true;
    }
    if (!holds && !bytes_equal(path, bytes_of_text(RELEASE_PATH))) {
        return false;
    }
    lab->board->holds_until_ms = holds ? clock_monotonic_ms() + LAB_HOLD_MS : 0;
    note_fault(lab, holds ? "hold" : "release", json_array(), at_us);
    return true;
}

/* False: the path names no action. */
static bool apply_action(const struct lab *lab, struct bytes path)
{
    const uint64_t at_us = clock_monotonic_us();
    if (bytes_equal(path, bytes_of_text("/v1/lab/heal"))) {
        lab->board->partition = 0;
        lab->board->holds_until_ms = 0;
        note_fault(lab, "heal", json_array(), at_us);
        return true;
    }
    return act_on_nodes(lab, path, at_us) || act_on_timers(lab, path, at_us) ||
           act_on_link(lab, path, at_us) || choose_recording(lab, path);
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
        (void)json_object_set_new(node, "peer", json_string(child->peer));
        describe_start(child, node);
        (void)json_array_append_new(nodes, node);
    }
    return json_pack("{s:o,s:o,s:b,s:O}", "nodes", nodes, "cut_links", make_cut_links(lab),
                     "holds_timers", lab_board_holds_timers(lab->board), "faults", lab->faults);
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
    if (request->method == HTTP_METHOD_POST && !lab->board->is_recording &&
        needs_recording(lab, request->path)) {
        http_answer_error(http, 409, "conflict",
                          "timers are those of the recorded group: first POST /v1/lab/record/SHARD",
                          bytes_of(NULL, 0));
        return;
    }
    const bool is_known = request->method == HTTP_METHOD_POST
                              ? apply_action(lab, request->path)
                              : request->method == HTTP_METHOD_GET &&
                                    bytes_equal(request->path, bytes_of_text("/v1/lab"));
    if (!is_known) {
        http_answer_error(
            http, 404, "not_found",
            "possible here: GET /v1/lab, POST /v1/lab/heal, POST /v1/lab/nodes/N/ "
            "with stop, kill, start, restart, pause, resume, isolate, rejoin or timeout, POST "
            "/v1/lab/links/A/B/ with cut or restore, POST /v1/lab/timers/ with hold or release, "
            "POST /v1/lab/record/SHARD",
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

static void *on_opened(void *context, struct connection *connection, const char *peer)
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

/* Answers a container's health check in place of the nodes, any of which the lab may stop. */
static void take_probe(struct lab *lab)
{
    char error[100];
    const char *name = getenv("QUORATE_PROBE_SOCKET");
    if (name != NULL &&
        probe_name_check(name, error, sizeof error)) { /* Else the nodes refuse it. */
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
    lab->dialect = (struct http_dialect){.name = "lab", .serve = serve, .refuse = refuse};
    lab->env.monotonic_ms = now_ms;
    lab->front.env = &lab->env;
    lab->loop = loop_new(&(struct loop_owner){lab, no_turn, no_deadline});
    lab->layout = layout;
    json_set_alloc_funcs(heap_alloc_raw, heap_free); /* Sessions set the same allocator later. */
    lab->faults = json_array();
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
    for (size_t i = 0; lab->board != NULL && i < lab->layout->count; i++) {
        resume_node(lab, &lab->layout->children[i]);
        lab->board->partition = 0;
        lab->board->holds_until_ms = 0;
    }
    json_decref(lab->faults);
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
}

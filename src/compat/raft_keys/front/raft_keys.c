#include "compat/raft_keys/front/raft_keys.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "node/control/health/local_status.h"
#include "wire/frame.h"

#include <stdio.h>

#define TEXT       "text/plain"
#define KEY_PREFIX "/keys/"

/* Arguments reserved for the EXEC and RPUSH that carry a list's values. */
#define ARGS_BESIDE_VALUES 4
/* Most arguments of a write request: EXEC has a key and two commands. */
#define WRITE_ARGS_MAX 3

#define NOT_VALID       "The request is not valid"
#define VALUE_NOT_VALID "The request value is not valid"
#define TYPE_NOT_KNOWN  "The request type is not correct"

static void answer_text(struct http_session *http, int status, const char *text)
{
    http_answer_as(http, status, TEXT, bytes_of_text(text));
}

static void answer_empty(struct http_session *http, int status)
{
    http_answer_as(http, status, NULL, bytes_of(NULL, 0));
}

static void refuse(struct http_session *http, int status, const char *reason)
{
    answer_text(http, status, reason);
}

/* --- What the node answers -------------------------------------------------------------------- */

static bool is_within_reach(const struct control *control, const struct node_peer_status *peer)
{
    return peer->connected && node_is_alive(control, peer->id);
}

/* Returns whether this node and the nodes that it can reach are a majority. */
static bool has_quorum(const struct control *control, const struct node_status *status)
{
    size_t count = 0;
    for (size_t i = 0; i < status->peer_count; i++) {
        count += is_within_reach(control, &status->peers[i]) ? 1 : 0;
    }
    return 2 * count > status->peer_count;
}

/* If there is no majority, appends which members are missing and what an operator can do. */
static void explain_outage(const struct node *node, struct buf *out)
{
    struct node_status status;
    node_status(node, &status);
    if (!status.booted) {
        buf_append_format(out, "%s%s", status.waiting_for[0] != '\0' ? "; " : "",
                          status.waiting_for);
        return;
    }
    if (has_quorum(node->control, &status)) {
        return;
    }
    const char *joint = "; no answer from the members at ";
    for (size_t i = 0; i < status.peer_count; i++) {
        if (!is_within_reach(node->control, &status.peers[i])) {
            buf_append_format(out, "%s%s", joint, status.peers[i].address);
            joint = ", ";
        }
    }
    buf_append_text(out, ". Start them on their data directories; if a majority has lost its data, "
                         "stop all nodes and run quorate recover on a surviving directory");
}

/* Errors other than a wrong type or size pass when the nodes or the disk recover, so they are
 * 503. */
static void answer_error(struct http_session *http, enum error_code error, struct bytes text)
{
    int status = 503;
    if (error == ERROR_WRONGTYPE) {
        status = 409;
    } else if (error == ERROR_TOOBIG) {
        status = 413;
    }
    struct buf body = {0};
    buf_append(&body, text);
    if (error == ERROR_CLUSTERDOWN) {
        explain_outage(http->session->front->node, &body);
    }
    http_answer_as(http, status, TEXT, buf_bytes(&body));
    buf_deinit(&body);
}

static void answer_list(struct http_session *http, struct reader *r, int64_t count)
{
    struct buf body = {0};
    struct reply_item item;
    buf_append_text(&body, "[");
    for (int64_t i = 0; i < count && reply_read(r, &item); i++) {
        if (!json_text_is_sound(item.bytes)) {
            answer_text(http, 409, "an element is not UTF-8 text: read it with LRANGE");
            buf_deinit(&body);
            return;
        }
        buf_append_text(&body, i > 0 ? ", " : "");
        json_text_print(&body, item.bytes);
    }
    buf_append_text(&body, "]");
    http_answer_as(http, 200, "application/json", buf_bytes(&body));
    buf_deinit(&body);
}

static void on_list(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ARRAY) {
        answer_list(http, &r, item.integer);
    } else if (item.kind == REPLY_NIL) {
        answer_empty(http, 404);
    } else {
        answer_error(http, request->error, item.bytes);
    }
    session_wake(http->session);
}

static void on_written(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR) {
        answer_error(http, request->error, item.bytes);
    } else {
        answer_empty(http, 204);
    }
    session_wake(http->session);
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* Saves a write in http->kept during the quorum check. Layout: arrival time u64, op u8, flags u32,
 * and each argument as u32 size, bytes. */

static void keep_request(struct http_session *http, const struct request *request)
{
    const struct env *env = http->session->front->env;
    size_t size = 13;
    for (size_t i = 0; i < request->arg_count; i++) {
        size += 4 + request->args[i].size;
    }
    buf_clear(&http->kept);
    struct writer w = writer_of(buf_reserve(&http->kept, size), size);
    write_u64(&w, env->monotonic_ms(env->context));
    write_u8(&w, (uint8_t)request->op);
    write_u32(&w, request->flags);
    for (size_t i = 0; i < request->arg_count; i++) {
        write_sized(&w, request->args[i]);
    }
    Q_CHECK(!w.failed && writer_size(&w) == size);
    buf_added(&http->kept, size);
}

static void write_kept(struct http_session *http)
{
    const struct env *env = http->session->front->env;
    struct reader r = reader_of(buf_bytes(&http->kept));
    const uint64_t waited_ms = env->monotonic_ms(env->context) - read_u64(&r);
    struct request request = {.op = (enum op)read_u8(&r), .flags = read_u32(&r)};
    struct bytes args[WRITE_ARGS_MAX];
    while (reader_left(&r) > 0) {
        Q_CHECK(request.arg_count < WRITE_ARGS_MAX);
        args[request.arg_count++] = read_sized(&r);
    }
    request.args = args;
    http->node_request = (struct node_request){
        .request = request,
        .timeout_ms =
            waited_ms < RAFT_KEYS_TIMEOUT_MS ? RAFT_KEYS_TIMEOUT_MS - (uint32_t)waited_ms : 1};
    http_ask_node(http, on_written);
    buf_deinit(&http->kept);
}

static void on_quorum(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind != REPLY_ERROR) {
        write_kept(http);
        return;
    }
    buf_deinit(&http->kept);
    answer_error(http, request->error, item.bytes);
    session_wake(http->session);
}

/* A leader that has just lost its followers would still append a write to its log. The write would
 * be answered 503, yet take effect when they return. So if no quorum is reachable, an empty
 * linearizable read goes first, and the write is submitted only if that read succeeds. */
static void write_with_quorum(struct http_session *http, const struct request *request)
{
    const struct node *node = http->session->front->node;
    struct node_status status;
    node_status(node, &status);
    keep_request(http, request);
    if (has_quorum(node->control, &status)) {
        write_kept(http);
        return;
    }
    http->node_request =
        (struct node_request){.request = {.op = OP_NOTHING, .level = LEVEL_LINEARIZABLE},
                              .timeout_ms = RAFT_KEYS_TIMEOUT_MS};
    http_ask_node(http, on_quorum);
}

static void encode_command(struct buf *out, const struct request *command)
{
    const size_t size = request_encoded_size(command);
    struct writer w = writer_of(buf_reserve(out, size), size);
    request_encode(command, &w);
    Q_CHECK(!w.failed && writer_size(&w) == size);
    buf_added(out, size);
}

/* Deletes the old value and pushes the new list in one log entry, so the replacement is atomic. */
static void replace_list(struct http_session *http,
                         struct bytes key,
                         const struct bytes *args,
                         size_t arg_count)
{
    struct buf remove = {0};
    struct buf push = {0};
    encode_command(&remove, &(struct request){.op = OP_DEL, .args = &key, .arg_count = 1});
    encode_command(&push, &(struct request){.op = OP_RPUSH, .args = args, .arg_count = arg_count});
    const struct bytes commands[] = {key, buf_bytes(&remove), buf_bytes(&push)};
    write_with_quorum(http, &(struct request){.op = OP_EXEC, .args = commands, .arg_count = 3});
    buf_deinit(&remove);
    buf_deinit(&push);
}

/* --- Bodies ----------------------------------------------------------------------------------- */

static bool fits_limits(const struct front *front, struct bytes value)
{
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, KEYSPACE_NONE);
    return value.size <= front->value_size_max &&
           (keyspace == NULL || value.size <= keyspace->value_size_max);
}

static struct bytes text_of(const json_t *json)
{
    return bytes_of(json_string_value(json), json_string_length(json));
}

static void refuse_size(struct http_session *http)
{
    const struct front *front = http->session->front;
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, KEYSPACE_NONE);
    const bool is_of_keyspace =
        keyspace != NULL && keyspace->value_size_max < front->value_size_max;
    char text[128];
    (void)snprintf(text, sizeof text,
                   "a list has at most %d strings, a string %zu bytes: the value exceeds a limit",
                   (int)(REQUEST_ARGS_FEW - ARGS_BESIDE_VALUES),
                   is_of_keyspace ? (size_t)keyspace->value_size_max : front->value_size_max);
    refuse(http, 413, text);
}

static void serve_list(struct http_session *http, struct bytes key, const json_t *value)
{
    const size_t count = json_array_size(value); /* 0 if `value` is not an array. */
    bool is_valid = json_is_array(value);
    bool is_small = true;
    struct bytes *args = heap_alloc_raw((1 + count) * sizeof *args);
    args[0] = key;
    for (size_t i = 0; i < count && is_valid; i++) {
        const json_t *element = json_array_get(value, i);
        is_valid = json_is_string(element);
        args[1 + i] = is_valid ? text_of(element) : bytes_of(NULL, 0);
        is_small = is_small && fits_limits(http->session->front, args[1 + i]);
    }
    if (!is_valid) {
        answer_text(http, 400, VALUE_NOT_VALID);
    } else if (!is_small) {
        refuse_size(http);
    } else if (count == 0) {
        const struct bytes nothing[] = {key, bytes_of(NULL, 0)};
        write_with_quorum(http, &(struct request){.op = OP_SET, .args = nothing, .arg_count = 2});
    } else {
        replace_list(http, key, args, 1 + count);
    }
    heap_free(args);
}

/* A list that is too long is refused before its JSON tree is built. */
static void serve_put(struct http_session *http, struct bytes key, struct bytes value)
{
    if (json_scan_array_size(value) > REQUEST_ARGS_FEW - ARGS_BESIDE_VALUES) {
        refuse_size(http);
        return;
    }
    json_t *list = value.data[0] == '[' ? json_text_load(value, JSON_ALLOW_NUL) : NULL;
    serve_list(http, key, list);
    json_decref(list);
}

static void serve_append(struct http_session *http, struct bytes key, struct bytes value)
{
    struct buf text = {0};
    if (!json_scan_string(value, &text)) {
        answer_text(http, 400, VALUE_NOT_VALID);
    } else if (!fits_limits(http->session->front, buf_bytes(&text))) {
        refuse_size(http);
    } else {
        const struct bytes args[] = {key, buf_bytes(&text)};
        write_with_quorum(
            http, &(struct request){
                      .op = OP_RPUSH, .flags = REQUEST_EMPTY_LIST, .args = args, .arg_count = 2});
    }
    buf_deinit(&text);
}

static void serve_post(struct http_session *http, struct bytes key)
{
    struct json_member members[] = {{.name = "type"}, {.name = "value"}};
    struct json_fault fault;
    struct buf type = {0};
    const bool is_json = json_scan(http->request.body, members, 2, &fault);
    const struct bytes value = members[1].value;
    if (!is_json && fault.is_limit) {
        refuse(http, 400, fault.text);
    } else if (!is_json || members[0].value.size == 0 || value.size == 0) {
        answer_text(http, 400, NOT_VALID);
    } else if (json_scan_string(members[0].value, &type) &&
               bytes_equal(buf_bytes(&type), bytes_of_text("PUT"))) {
        serve_put(http, key, value);
    } else if (bytes_equal(buf_bytes(&type), bytes_of_text("APPEND"))) {
        serve_append(http, key, value);
    } else {
        answer_text(http, 400, TYPE_NOT_KNOWN);
    }
    buf_deinit(&type);
}

static void serve_get(struct http_session *http, struct bytes key)
{
    http->node_request = (struct node_request){.request = {.op = OP_LRANGE,
                                                           .flags = REQUEST_EMPTY_LIST,
                                                           .b = -1,
                                                           .args = &key,
                                                           .arg_count = 1},
                                               .timeout_ms = RAFT_KEYS_TIMEOUT_MS};
    http_ask_node(http, on_list);
}

/* --- Status ----------------------------------------------------------------------------------- */

static void print_peers(struct buf *out,
                        const struct control *control,
                        const struct node_status *status)
{
    size_t readers = 0;
    buf_append_format(out, ", 'partner_nodes_count': %zu", status->peer_count - 1);
    for (size_t i = 0; i < status->peer_count; i++) {
        const struct node_peer_status *peer = &status->peers[i];
        readers += peer->is_learner ? 1 : 0;
        if (peer->id != status->self) {
            buf_append_format(out, ", 'partner_node_status_server_%s': %d", peer->address,
                              is_within_reach(control, peer) ? 2 : 0);
        }
    }
    buf_append_format(out, ", 'readonly_nodes_count': %zu", readers);
}

/* Prints an index for each follower, which only the leader knows. */
static void print_progress(struct buf *out,
                           const struct node_status *status,
                           const char *name,
                           raft_index (*index_of)(const struct node_peer_status *peer))
{
    const bool leads = status->role == RAFT_LEADER;
    buf_append_format(out, ", '%s_count': %zu", name, leads ? status->peer_count - 1 : 0);
    for (size_t i = 0; leads && i < status->peer_count; i++) {
        const struct node_peer_status *peer = &status->peers[i];
        if (peer->id != status->self) {
            buf_append_format(out, ", '%s_server_%s': %llu", name, peer->address,
                              (unsigned long long)index_of(peer));
        }
    }
}

static raft_index next_index_of(const struct node_peer_status *peer)
{
    return peer->next_index;
}

static raft_index match_index_of(const struct node_peer_status *peer)
{
    return peer->match_index;
}

static void print_node(struct buf *out, const struct node_status *status, node_id id)
{
    for (size_t i = 0; i < status->peer_count; i++) {
        if (status->peers[i].id == id) {
            buf_append_format(out, "TCPNode('%s')", status->peers[i].address);
            return;
        }
    }
    buf_append_text(out, "None");
}

static int state_of(enum raft_role role)
{
    switch (role) {
    case RAFT_FOLLOWER: return 0;
    case RAFT_PRE_CANDIDATE:
    case RAFT_CANDIDATE: return 1;
    case RAFT_LEADER: return 2;
    }
    return 0;
}

static void serve_status(struct http_session *http)
{
    struct front *front = http->session->front;
    struct node_status status;
    node_ask_silent(front->node->control);
    node_status(front->node, &status);
    struct buf out = {0};
    buf_append_format(&out, "{'version': '%s', 'revision': '%u', 'self': ", QUORATE_VERSION,
                      FRAME_VERSION);
    print_node(&out, &status, status.self);
    buf_append_format(&out, ", 'state': %d, 'leader': ", state_of(status.role));
    print_node(&out, &status, status.leader);
    buf_append_format(&out, ", 'has_quorum': %s",
                      has_quorum(front->node->control, &status) ? "True" : "False");
    print_peers(&out, front->node->control, &status);
    buf_append_format(&out,
                      ", 'log_len': %llu, 'last_applied': %llu, 'commit_idx': %llu, "
                      "'raft_term': %llu",
                      (unsigned long long)(status.last_index + 1 - status.first_index),
                      (unsigned long long)status.applied_index,
                      (unsigned long long)status.commit_index, (unsigned long long)status.term);
    print_progress(&out, &status, "next_node_idx", next_index_of);
    print_progress(&out, &status, "match_idx", match_index_of);
    const uint64_t up_ms = front->env->monotonic_ms(front->env->context) - front->started_at_ms;
    buf_append_format(&out,
                      ", 'leader_commit_idx': %llu, 'uptime': %llu, 'self_code_version': 0, "
                      "'enabled_code_version': 0}",
                      (unsigned long long)status.commit_index, (unsigned long long)up_ms / 1000);
    http_answer_as(http, 200, TEXT, buf_bytes(&out));
    buf_deinit(&out);
}

/* --- Requests --------------------------------------------------------------------------------- */

/* A key has at least one byte, and no slash. */
static bool cut_key(struct bytes path, struct bytes *out_key)
{
    const size_t prefix = sizeof KEY_PREFIX - 1;
    if (path.size <= prefix || memcmp(path.data, KEY_PREFIX, prefix) != 0) {
        return false;
    }
    *out_key = bytes_of(path.data + prefix, path.size - prefix);
    return memchr(out_key->data, '/', out_key->size) == NULL;
}

static void answer_no_such(struct http_session *http, const char *allow)
{
    buf_append_format(&http->headers, "Allow: %s\r\n", allow);
    answer_empty(http, 405);
}

static void serve(struct http_session *http)
{
    const struct http_request *request = &http->request;
    const bool gets = request->method == HTTP_METHOD_GET;
    struct bytes key;
    if (!gets && request->method != HTTP_METHOD_POST) {
        answer_empty(http, 501);
    } else if (cut_key(request->path, &key)) {
        (gets ? serve_get : serve_post)(http, key);
    } else if (!bytes_equal(request->path, bytes_of_text("/admin/status"))) {
        answer_no_such(http, "");
    } else if (gets) {
        serve_status(http);
    } else {
        answer_no_such(http, "GET");
    }
}

const struct http_dialect raft_keys_dialect = {
    .name = "raft-keys", .serve = serve, .refuse = refuse};

#include "compat/sharded/front/sharded.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/common/front/view.h"
#include "db/reply.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "node/context/causal.h"
#include "node/control/health/local_status.h"
#include "node/control/membership/split_brain.h"
#include "node/leaderless/rounds/retry.h"

#include <stdio.h>

#define KEYS          "/kvs/"
#define KEY_CHARS_MAX 50
/* Clients give up after a second. */
#define TIMEOUT_MS 1000

#define NOT_SATISFIED  "Causal dependencies not satisfied; try again later"
#define CANNOT_FORWARD "Cannot forward request"
#define NOT_TEXT       "Value is not UTF-8 text: it was written through another interface"

/* Clients expect to be told that a replica is behind, early enough to ask again. */
static const struct retry_policy RETRY = {
    .replica_ms = 600, .deletes_only_existing = true, .reports_lag = true};

void sharded_describe(size_t node_count, size_t shard_count, struct own_keyspace *out_own)
{
    *out_own = (struct own_keyspace){.has_guests = true,
                                     .keyspace = {.number = CLUSTER_NUMBER_NONE,
                                                  .engine = CLUSTER_ENGINE_LEADERLESS,
                                                  .placement = CLUSTER_PLACEMENT_MOD,
                                                  .level = CLUSTER_LEVEL_CAUSAL,
                                                  .floor = CLUSTER_LEVEL_ONE,
                                                  .shard_count = (uint16_t)shard_count,
                                                  .value_size_max = VALUE_SIZE_DEFAULT}};
    const int err = cluster_name_set(&out_own->keyspace.name, bytes_of_text(SHARDED_KEYSPACE));
    Q_CHECK(err == Q_OK && shard_count > 0 && shard_count <= node_count &&
            node_count <= CLUSTER_NODES_MAX);
    for (size_t i = 0; i < node_count; i++) {
        struct own_shard *shard = &out_own->shards[i * shard_count / node_count];
        shard->places[shard->count++] = (uint8_t)i;
    }
}

const struct cluster_keyspace *sharded_keyspace(const struct http_session *http)
{
    return node_keyspace_by_name(http->session->front->node->ctx, bytes_of_text(SHARDED_KEYSPACE));
}

/* --- Answers ---------------------------------------------------------------------------------- */

void sharded_answer(struct http_session *http, int status, json_t *json)
{
    if (http->is_older) {
        status = sharded_legacy_answer(http->request.method, status, json);
    }
    http_answer_json(http, status, json);
}

void sharded_answer_error(struct http_session *http, int status, const char *text)
{
    char wait[VIEW_REASON_SIZE_MAX] = "";
    if (status == 503 && strcmp(text, VIEW_NO_QUORUM) != 0) {
        (void)view_explain_wait(http->session->front->node, wait); /* `wait` is used either way. */
    }
    json_t *json = json_pack("{s:s}", "error", text);
    if (wait[0] != '\0') {
        (void)json_object_set_new(json, "detail", json_string(wait));
    }
    sharded_answer(http, status, json);
}

void sharded_answer_result(struct http_session *http, int status, const char *text)
{
    sharded_answer(http, status, json_pack("{s:s}", "result", text));
}

static void refuse(struct http_session *http, int status, const char *reason)
{
    http->is_older = false;
    sharded_answer_error(http, status, reason);
}

static json_t *shard_id_of(const struct http_session *http, struct bytes key)
{
    const struct node_context *ctx = http->session->front->node->ctx;
    const struct cluster_keyspace *keyspace = sharded_keyspace(http);
    const struct cluster_map *map = node_map(ctx);
    const group_id group = keyspace != NULL ? node_group_of_key(ctx, keyspace->id, key) : 0;
    for (size_t i = 0; group != 0 && i < map->shard_count; i++) {
        if (map->shards[i].group == group) {
            return json_integer(map->shards[i].index + 1);
        }
    }
    return json_null();
}

static json_t *make_done(struct http_session *http, const char *result, bool has_value)
{
    char token[CAUSAL_TEXT_MAX];
    session_print_token(http->session, http->token, token);
    json_t *json = json_object();
    (void)json_object_set_new(json, "result", json_string(result));
    if (has_value) {
        (void)json_object_set_new(json, "value", json_null());
    }
    (void)json_object_set_new(json, SHARDED_METADATA, json_string(token));
    (void)json_object_set_new(json, "shard-id", shard_id_of(http, buf_bytes(&http->kept)));
    return json;
}

/* The stored value is never parsed into a JSON tree: it replaces a null in the printed answer. */
static void answer_found(struct http_session *http, struct bytes stored)
{
    json_t *json = make_done(http, "found", true);
    const int status = http->is_older ? sharded_legacy_answer(HTTP_METHOD_GET, 200, json) : 200;
    struct buf printed = {0};
    http_print_json(&printed, json);
    const struct bytes frame = buf_bytes(&printed);
    struct json_member null = {.name = "value"};
    struct json_fault fault;
    const bool is_json = json_scan(frame, &null, 1, &fault);
    Q_CHECK(is_json && null.value.size > 0);
    const size_t begin = (size_t)(null.value.data - frame.data);
    const size_t end = begin + null.value.size;
    struct buf body = {0};
    buf_append(&body, bytes_of(frame.data, begin));
    if (json_text_print_stored(&body, stored)) {
        buf_append(&body, bytes_of(frame.data + end, frame.size - end));
        http_answer(http, status, buf_bytes(&body));
    } else {
        sharded_answer_error(http, 409, NOT_TEXT);
    }
    buf_deinit(&body);
    buf_deinit(&printed);
}

static size_t value_size_max(const struct http_session *http)
{
    const struct cluster_keyspace *keyspace = sharded_keyspace(http);
    const size_t of_node = http->session->front->value_size_max;
    return keyspace != NULL && keyspace->value_size_max < of_node ? keyspace->value_size_max
                                                                  : of_node;
}

static void answer_too_large(struct http_session *http)
{
    char text[64];
    (void)snprintf(text, sizeof text, "Value is too large: at most %zu bytes",
                   value_size_max(http));
    sharded_answer_error(http, 413, text);
}

/* TRYAGAIN: the replica cannot take writes for a moment, after a start or in a reshard. */
static void answer_failure(struct http_session *http, enum error_code error)
{
    if (error == ERROR_TOOBIG) {
        answer_too_large(http);
    } else if (http->node_request.request.op == OP_GET && error == ERROR_WRONGTYPE) {
        sharded_answer_error(http, 409, NOT_TEXT);
    } else if (error == ERROR_CAUSAL || error == ERROR_TRYAGAIN) {
        sharded_answer_error(http, 503, NOT_SATISFIED);
    } else {
        sharded_answer_error(http, 503, CANNOT_FORWARD);
    }
}

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    const enum op op = request->request.op;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR) {
        answer_failure(http, request->error);
    } else if (op == OP_SET) {
        sharded_answer(http, item.integer > 0 ? 200 : 201,
                       make_done(http, item.integer > 0 ? "replaced" : "created", false));
    } else if (op == OP_DEL && item.integer > 0) {
        sharded_answer(http, 200, make_done(http, "deleted", false));
    } else if (op == OP_GET && item.kind == REPLY_BULK) {
        answer_found(http, item.bytes);
    } else {
        sharded_answer_error(http, 404, SHARDED_NO_KEY);
    }
    buf_deinit(&http->kept);
    session_wake(http->session);
}

/* --- Requests --------------------------------------------------------------------------------- */

bool sharded_read_body(struct http_session *http, struct json_member *members, size_t count)
{
    struct json_fault fault;
    if (http->request.body.size == 0 || json_scan(http->request.body, members, count, &fault)) {
        return true;
    }
    char text[sizeof fault.text + 32];
    (void)snprintf(text, sizeof text, "%s %s",
                   fault.is_limit ? "The body has" : "The body is not JSON:", fault.text);
    sharded_answer_error(http, 400, text);
    return false;
}

/* Parses the client's causal metadata into http->token. Returns false after answering with an
 * error. */
static bool take_metadata(struct http_session *http, struct bytes json)
{
    if (http->token == NULL) {
        http->token = heap_alloc(sizeof *http->token);
    }
    *http->token = (struct token){0};
    /* Older clients begin with an empty text. */
    if (json.size == 0 || bytes_equal(json, bytes_of_text("null")) ||
        bytes_equal(json, bytes_of_text("\"\""))) {
        return true;
    }
    struct buf text = {0};
    const bool is_token = json_scan_string(json, &text) &&
                          session_take_token(http->session, buf_bytes(&text), http->token);
    buf_deinit(&text);
    if (!is_token) {
        sharded_answer_error(http, 400, "Causal metadata is not what an answer of this store had");
    }
    return is_token;
}

/* Counts UTF-8 characters, by skipping continuation bytes. */
static size_t count_characters(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        count += (text.data[i] & 0xc0) != 0x80;
    }
    return count;
}

/* Returns whether all replicas of the key's shard are already known to be unreachable. */
static bool is_out_of_reach(const struct node *node, keyspace_id keyspace, struct bytes key)
{
    const struct cluster_map *map = node_map(node->ctx);
    const group_id group = node_group_of_key(node->ctx, keyspace, key);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_members *members = &map->shards[i].replicas;
        for (size_t k = 0; map->shards[i].group == group && k < members->count; k++) {
            if (node_may_answer(node->control, members->nodes[k])) {
                return false;
            }
        }
    }
    return true;
}

static void submit_request(struct http_session *http,
                           enum op op,
                           struct bytes key,
                           struct bytes value)
{
    const struct cluster_keyspace *keyspace = sharded_keyspace(http);
    if (keyspace == NULL) {
        sharded_answer_error(http, 503, SHARDED_NOT_READY);
        return;
    }
    if (op != OP_GET && node_refuses_writes(http->session->front->node->ctx)) {
        sharded_answer_error(http, 503, VIEW_NO_WRITES);
        return;
    }
    if (is_out_of_reach(http->session->front->node, keyspace->id, key)) {
        sharded_answer_error(http, 503, CANNOT_FORWARD);
        return;
    }
    buf_clear(&http->kept);
    buf_append(&http->kept, key); /* Kept because the answer names the key's shard. */
    const struct bytes args[] = {key, value};
    http->node_request =
        (struct node_request){.request = {.op = op,
                                          .flags = op == OP_SET ? REQUEST_SAY_REPLACED : 0,
                                          .level = LEVEL_CAUSAL,
                                          .keyspace = keyspace->id,
                                          .args = args,
                                          .arg_count = op == OP_SET ? 2 : 1},
                              .token = http->token,
                              .timeout_ms = TIMEOUT_MS,
                              .retry = &RETRY};
    http_ask_node(http, on_reply);
}

static void put_key(struct http_session *http,
                    struct bytes key,
                    struct bytes value,
                    struct bytes metadata)
{
    struct buf stored = {0};
    if (value.size == 0) {
        sharded_answer_error(http, 400, "PUT request does not specify a value");
    } else if (count_characters(key) > KEY_CHARS_MAX) {
        sharded_answer_error(http, 400, "Key is too long");
    } else if (!json_scan_fit(value, value_size_max(http), &stored)) {
        answer_too_large(http);
    } else if (take_metadata(http, metadata)) {
        submit_request(http, OP_SET, key, buf_bytes(&stored));
    }
    buf_deinit(&stored);
}

static void serve_key(struct http_session *http, struct bytes key)
{
    if (sharded_keyspace(http) == NULL) {
        sharded_answer_error(http, 503, SHARDED_NOT_READY);
        return;
    }
    struct json_member members[] = {{.name = "value"}, {.name = SHARDED_METADATA}};
    if (!sharded_read_body(http, members, 2)) {
        return;
    }
    const struct bytes metadata = members[1].value;
    switch (http->request.method) {
    case HTTP_METHOD_PUT: put_key(http, key, members[0].value, metadata); break;
    case HTTP_METHOD_GET:
    case HTTP_METHOD_DELETE:
        if (take_metadata(http, metadata)) {
            submit_request(http, http->request.method == HTTP_METHOD_GET ? OP_GET : OP_DEL, key,
                           bytes_of(NULL, 0));
        }
        break;
    case HTTP_METHOD_HEAD:
    case HTTP_METHOD_POST:
    case HTTP_METHOD_PATCH:
    case HTTP_METHOD_OTHER: http_answer_method(http, "GET, PUT, DELETE"); break;
    }
}

static void serve_path(struct http_session *http, struct bytes path)
{
    const size_t begin = sizeof KEYS - 1;
    if (path.size > begin && memcmp(path.data, KEYS, begin) == 0) {
        serve_key(http, bytes_of(path.data + begin, path.size - begin));
    } else if (!sharded_view_serve(http, path)) {
        sharded_answer_error(http, 404, "There is no such page");
    }
}

static void serve(struct http_session *http)
{
    struct buf today = {0};
    http->is_older = sharded_legacy_path(http->request.path, &today);
    serve_path(http, http->is_older ? buf_bytes(&today) : http->request.path);
    buf_deinit(&today);
}

const struct http_dialect sharded_dialect = {
    .name = "sharded",
    .keyspace = SHARDED_KEYSPACE,
    .serve = serve,
    .refuse = refuse,
};

#include "front/http/keys/keys.h"

#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/condition.h"
#include "front/http/keys/options.h"
#include "front/http/refusal.h"
#include "node/router/key_stats/hit_counts.h"

#include <stdio.h>

/* --- Answers --- */

static void answer_no_key(struct http_session *http)
{
    http_answer_error(http, 404, "no_key", "there is no such key", bytes_of(NULL, 0));
}

/* Converts alternating names and values to a JSON object. */
static json_t *object_of(struct reader *r, int64_t count)
{
    json_t *object = json_object();
    struct reply_item name;
    struct reply_item value;
    for (int64_t i = 0; i + 1 < count && reply_read(r, &name) && reply_read(r, &value); i += 2) {
        char text[16];
        (void)snprintf(text, sizeof text, "%.*s", (int)name.bytes.size,
                       (const char *)name.bytes.data);
        http_json_set(object, text,
                      value.kind == REPLY_INTEGER ? http_json_of_count((uint64_t)value.integer)
                                                  : http_json_of_bytes(value.bytes));
    }
    return object;
}

/* Answers with {replicas: [...]}: what each replica holds. */
static void answer_inspection(struct http_session *http, struct bytes reply)
{
    json_t *replicas = json_array();
    struct reader r = reader_of(reply);
    struct reply_item item;
    (void)reply_read(&r, &item);
    for (int64_t left = item.integer; left > 0 && reply_read(&r, &item); left--) {
        http_json_append(replicas, object_of(&r, item.integer));
    }
    http_answer_json(http, 200, json_pack("{s:o}", "replicas", replicas));
}

static void answer_found(struct http_session *http, const struct http_outcome *outcome)
{
    if (!http_condition_stops_read(http, outcome->version)) {
        http_condition_add_etag(http, outcome->version);
        http_answer_value(http, outcome->item.bytes);
    }
}

/* Answers with {done: true}, plus the result of APPEND or INCRBY. */
static void answer_written(struct http_session *http,
                           enum op op,
                           const struct http_outcome *outcome)
{
    json_t *body = json_object();
    http_json_set(body, "done", json_true());
    if (op == OP_APPEND || op == OP_INCRBY) {
        http_json_set(body, op == OP_APPEND ? "size" : "number",
                      json_integer(outcome->item.integer));
    }
    http_condition_add_etag(http, outcome->version);
    http_answer_json(http, 200, body);
}

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    const enum op op = request->request.op;
    const struct http_outcome outcome = http_outcome_of(request, reply);
    const struct reply_item *item = &outcome.item;
    http_causal_add_header(http, request);
    if (op == OP_GET && outcome.is_read && item->kind != REPLY_ERROR) {
        const bool is_hit = item->kind == REPLY_BULK;
        hit_counts_add(http->session->front->node->router, request->request.keyspace,
                       (struct hit_count){.hits = is_hit, .misses = !is_hit});
    }
    if (!outcome.is_read) {
        http_answer_error(http, 500, "internal", "the node gave no answer", bytes_of(NULL, 0));
    } else if (item->kind == REPLY_ERROR) {
        http_refuse(http, item->bytes);
    } else if (op == OP_INSPECT) {
        answer_inspection(http, reply);
    } else if (outcome.is_refused) {
        http_condition_refuse(http, outcome.version);
    } else if (op == OP_GET && item->kind == REPLY_BULK) {
        answer_found(http, &outcome);
    } else if (op == OP_GET && http_condition_stops_read(http, (struct dot){0})) {
        /* Already answered 412: If-Match needs the key, which does not exist. */
    } else if (op == OP_GET || (op == OP_DEL && item->integer == 0)) {
        answer_no_key(http);
    } else {
        answer_written(http, op, &outcome);
    }
    session_wake(http->session);
}

/* --- Requests --- */

/* HTTP/1.0 has no chunked encoding, so a value without Content-Length would be taken as empty.
 * Returns false after answering 411. */
static bool has_length(struct http_session *http)
{
    struct bytes length;
    if (http->request.minor > 0 || http_header_find(&http->request, "CONTENT-LENGTH", &length)) {
        return true;
    }
    http->close_after = true; /* The bytes that follow may be the body. */
    http_answer_error(http, 411, "length_required",
                      "nothing was done: in HTTP/1.0 a value needs a Content-Length",
                      bytes_of_text("Content-Length"));
    return false;
}

/* Asks the node for one operation on one key. `request` has its op, numbers and flags. */
static void submit_operation(struct http_session *http,
                             const struct http_words *words,
                             struct request request,
                             const struct bytes *value)
{
    const struct cluster_keyspace *keyspace = http_options_keyspace(http, words->at[0]);
    struct node_request whole = {.request = request, .may_skip_log = true};
    if (keyspace == NULL || !http_access_has_key(http, request.op, words->at[1]) ||
        (value != NULL && !has_length(http)) || !http_options_take(http, keyspace, &whole) ||
        !http_condition_take(http, keyspace, &whole.request) ||
        (value != NULL && !http_options_value_fits(http, keyspace, value->size))) {
        return;
    }
    const struct bytes args[] = {words->at[1], value != NULL ? *value : bytes_of(NULL, 0)};
    whole.request.args = args;
    whole.request.arg_count = value != NULL ? 2 : 1;
    http->node_request = whole;
    http_ask_node(http, on_reply);
}

static bool is_one_of(struct bytes text, const char *upper_word, const char *digit)
{
    return bytes_equal_word(text, upper_word) || bytes_equal_word(text, digit);
}

void http_key_read(struct http_session *http, const struct http_words *words)
{
    struct bytes text = bytes_of_text("0");
    struct bytes tags;
    (void)http_query_find(http->request.query, "inspect", &text);
    const bool inspects = text.size == 0 || is_one_of(text, "TRUE", "1");
    if (!inspects && !is_one_of(text, "FALSE", "0")) {
        http_answer_error(http, 400, "bad_parameter", "?inspect is 1 or 0",
                          bytes_of_text("inspect"));
        return;
    }
    if (inspects && (http_header_find(&http->request, "IF-MATCH", &tags) ||
                     http_header_find(&http->request, "IF-NONE-MATCH", &tags))) {
        http_answer_error(http, 400, "bad_condition",
                          "If-Match and If-None-Match do not apply to ?inspect", tags);
        return;
    }
    submit_operation(http, words, (struct request){.op = inspects ? OP_INSPECT : OP_GET}, NULL);
}

void http_key_put(struct http_session *http, const struct http_words *words)
{
    struct request request = {.op = OP_SET};
    struct bytes text = {0};
    if (http_query_find(http->request.query, "ttl", &text)) {
        if (!bytes_to_int64(text, &request.a) || request.a <= 0 || request.a > TTL_MS_MAX) {
            http_answer_error(http, 400, "bad_ttl", "ttl is a positive number of ms", text);
            return;
        }
        request.flags = REQUEST_EXPIRES;
    }
    submit_operation(http, words, request, &http->request.body);
}

void http_key_delete(struct http_session *http, const struct http_words *words)
{
    submit_operation(http, words, (struct request){.op = OP_DEL}, NULL);
}

void http_key_post(struct http_session *http, const struct http_words *words)
{
    struct request request = {.op = OP_INCRBY};
    struct bytes text = {0};
    if (!http_options_type_is(&http->request, "APPLICATION/OCTET-STREAM")) {
        http_answer_error(http, 415, "bad_type", "send Content-Type: application/octet-stream",
                          bytes_of(NULL, 0));
        return;
    }
    if (!http_query_find(http->request.query, "increment", &text)) {
        submit_operation(http, words, (struct request){.op = OP_APPEND}, &http->request.body);
        return;
    }
    if (!bytes_to_int64(text, &request.a)) {
        http_answer_error(http, 400, "bad_increment", "increment is an integer of 64 bits", text);
        return;
    }
    submit_operation(http, words, request, NULL);
}

#include "front/http/keys/options.h"

#include "db/text/request_id.h"
#include "front/acl/directory.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "front/http/keys/causal.h"
#include "front/request_level.h"

#include <stdio.h>

const struct cluster_keyspace *http_options_keyspace(struct http_session *http, struct bytes name)
{
    const struct node *node = http->session->front->node;
    const struct cluster_keyspace *keyspace = node_keyspace_by_name(node->ctx, name);
    if (!http_access_has_keyspace(http, keyspace, name)) {
        return NULL;
    }
    if (keyspace == NULL && node_keyspace_count(node->ctx) == 0) {
        struct node_status status;
        node_status(node, &status);
        http_answer_error(http, 503, "not_ready", "this node does not know its cluster yet",
                          bytes_of_text(status.waiting_for));
    } else if (keyspace == NULL) {
        http_answer_error(http, 404, "no_keyspace",
                          "there is no keyspace of that name: `quorate keyspace list` shows them",
                          name);
    }
    return keyspace;
}

/* --- Options --- */

static void refuse_level(struct http_session *http,
                         const struct cluster_keyspace *keyspace,
                         const struct request *request,
                         struct bytes level)
{
    const bool writes = op_writes(request->op);
    char possible[REQUEST_LEVELS_SIZE];
    char message[CLUSTER_NAME_SIZE_MAX + 64 + sizeof possible];
    request_levels_print(keyspace, writes, possible);
    (void)snprintf(message, sizeof message, "a %s in keyspace '%s' can be: %s",
                   writes ? "write" : "read", keyspace->name.text, possible);
    http_answer_error(http, 400, "bad_level", message, level);
}

/* Returns false after answering with an error. */
static bool take_level(struct http_session *http,
                       const struct cluster_keyspace *keyspace,
                       struct request *request)
{
    const bool writes = op_writes(request->op);
    enum cluster_level level = keyspace->level;
    struct bytes text = {0};
    if (!http_query_find(http->request.query, "level", &text)) {
        const enum cluster_level own = session_user_level(http->session);
        if (own != 0 && cluster_engine_serves(keyspace->engine, own)) {
            level = cluster_level_is_below(own, keyspace->floor) ? keyspace->floor : own;
        }
        if (request_level_is_possible(keyspace, writes, level) &&
            level != CLUSTER_LEVEL_LINEARIZABLE) {
            request->level = request_level_of(level);
        }
        return true;
    }
    if (!cluster_level_parse(text, &level) || !request_level_is_possible(keyspace, writes, level)) {
        refuse_level(http, keyspace, request, text);
        return false;
    }
    request->level = request_level_of(level);
    return true;
}

/* For a read. Returns false after answering with an error. */
static bool take_max_stale(struct http_session *http, struct request *request)
{
    struct bytes text = {0};
    int64_t ms = 0;
    if (!http_query_find(http->request.query, "maxstale", &text)) {
        return true;
    }
    if (request->level != LEVEL_LOCAL || !bytes_to_int64(text, &ms) || ms <= 0) {
        http_answer_error(http, 400, "bad_maxstale",
                          "maxstale is a positive number of ms, and for level local", text);
        return false;
    }
    request->max_stale_ms = (uint64_t)ms;
    return true;
}

/* For a write. Returns false after answering with an error. */
static bool take_id(struct http_session *http, struct request *request)
{
    struct bytes text = {0};
    if (!http_header_find(&http->request, "IDEMPOTENCY-KEY", &text)) {
        return true;
    }
    if (!request_id_is_sound(text)) {
        http_answer_error(http, 400, "bad_id",
                          "Idempotency-Key must be <unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->", text);
        return false;
    }
    request->request_id = text;
    return true;
}

static bool take_wait(struct http_session *http, struct node_request *request)
{
    struct bytes text = {0};
    int64_t ms = 0;
    if (!http_query_find(http->request.query, "wait", &text)) {
        return true;
    }
    if (!bytes_to_int64(text, &ms) || ms <= 0 || ms > HTTP_WAIT_MAX_MS) {
        http_answer_error(http, 400, "bad_wait", "wait is a number of ms, from 1 to 60000", text);
        return false;
    }
    request->timeout_ms = (uint32_t)ms;
    return true;
}

bool http_options_take(struct http_session *http,
                       const struct cluster_keyspace *keyspace,
                       struct node_request *request)
{
    struct request *what = &request->request;
    if (!take_level(http, keyspace, what) ||
        !(op_writes(what->op) ? take_id(http, what) : take_max_stale(http, what)) ||
        !take_wait(http, request) || !http_causal_take(http, keyspace, what->level)) {
        return false;
    }
    what->keyspace = keyspace->id;
    request->token = http->tells_token ? http->token : NULL;
    return true;
}

/* --- Bodies --- */

/* Returns the largest value size that both the keyspace and this node allow. */
static uint64_t http_options_value_max(const struct http_session *http,
                                       const struct cluster_keyspace *keyspace)
{
    const uint64_t here = http->session->front->value_size_max;
    return keyspace->value_size_max < here ? keyspace->value_size_max : here;
}

bool http_options_value_fits(struct http_session *http,
                             const struct cluster_keyspace *keyspace,
                             size_t size)
{
    const uint64_t limit = http_options_value_max(http, keyspace);
    if (size <= limit) {
        return true;
    }
    char message[CLUSTER_NAME_SIZE_MAX + 80];
    (void)snprintf(message, sizeof message,
                   "a value in keyspace '%s' may have at most %llu bytes here", keyspace->name.text,
                   (unsigned long long)limit);
    http_answer_error(http, 413, "too_big", message, bytes_of(NULL, 0));
    return false;
}

bool http_options_type_is(const struct http_request *request, const char *upper_type)
{
    struct bytes type = {0};
    if (!http_header_find(request, "CONTENT-TYPE", &type)) {
        return false;
    }
    size_t size = 0;
    while (size < type.size && type.data[size] != ';' && type.data[size] != ' ') {
        size++;
    }
    return bytes_equal_word(bytes_of(type.data, size), upper_type);
}

/* --- Single values --- */

bool http_query_number(
    const struct http_session *http, const char *name, int64_t least, int64_t most, int64_t *out)
{
    struct bytes text;
    return !http_query_find(http->request.query, name, &text) ||
           (bytes_to_int64(text, out) && *out >= least && *out <= most);
}

bool http_query_text(const struct http_session *http, const char *name, struct buf *out)
{
    struct bytes text = {0};
    size_t size = 0;
    if (!http_query_find(http->request.query, name, &text) || text.size == 0) {
        return true;
    }
    const bool is_sound = http_form_decode(text, buf_reserve(out, text.size), &size);
    buf_added(out, is_sound ? size : 0);
    return is_sound;
}

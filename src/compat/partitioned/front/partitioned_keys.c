/* Serves GET, PUT and DELETE /kvs, the single-key requests of the dialect `partitioned`.
 *
 * DESIGN
 *
 *   GET                    find        -> the value, or 404
 *   PUT with a payload     put         -> 201 for a new key, 200 for an existing one
 *   PUT without            find, write -> the same
 *   DELETE                 find, write -> 200, or 404 and nothing is written
 *
 * Find is a causal read. Without a causal_payload the nearest replica may be behind, so all
 * reachable replicas are searched before a key is reported missing. The write needs only one
 * replica's acknowledgement, so it works on every side of a network partition. It waits briefly for
 * the others, so that the next request finds it on any node.
 *
 * Put is a write that also finds (write_copy.h). If it is refused, the other stages follow. A
 * DELETE cannot do so: once it has gone to a silent replica, no 404 could promise that nothing is
 * written.
 *
 * Before cluster version 8, a write neither finds nor waits. It is followed by spread, a read at
 * level ALL whose read repair copies it to the other replicas.
 *
 * Clients wait 1 s. Each stage is one node request, which the node retries on another replica if
 * needed.
 */
#include "base/min_max.h"
#include "base/os/heap.h"
#include "compat/common/front/view.h"
#include "compat/partitioned/front/partitioned.h"
#include "db/reply.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "node/context/causal.h"
#include "node/control/membership/split_brain.h"
#include "node/leaderless/rounds/retry.h"
#include "node/leaderless/rounds/write_copy.h"

#define ALL_MS 800 /* Timeout of the whole client request. */
/* Timeout of the search and spread stages, which may fail. */
#define SPREAD_MS WRITE_COPY_SPREAD_MS

_Static_assert(WRITE_COPY_READ_WINDOW_MS < ALL_MS, "a put is not logged after it has timed out");

#define NO_KEY   "key does not exist"
#define NOT_TEXT "value is not UTF-8 text: it was written through another interface"

/* A read at level ALL falls back to a majority. */
static const struct retry_policy RETRY = {.weakest = LEVEL_QUORUM};
static const struct retry_policy WRITE = {.spreads = true};
static const struct retry_policy PUT = {.reports_lag = true, .reads_key = true, .spreads = true};

enum stage { PUTTING, FINDING, SEARCHING, WRITING, SPREADING };

struct key_work {
    struct http_task task;
    struct http_session *http; /* Borrowed: the session that waits for the answer. */
    enum op op;                /* GET, SET or DEL. */
    enum stage stage;
    uint64_t until_ms;
    bool has_payload;
    bool has_version_8; /* The cluster's, when the request came. */
    bool existed;
    uint64_t written_ms; /* When the value was written or the key deleted. */
    struct buf key;
    struct buf value;
};

static uint64_t now_ms(const struct http_session *http)
{
    const struct env *env = http->session->front->env;
    return env->monotonic_ms(env->context);
}

/* --- Answers --- */

static struct key_work *work_of(const struct http_session *http)
{
    return LIST_ITEM(http->task, struct key_work, task);
}

static void free_work(struct http_session *http)
{
    struct key_work *work = work_of(http);
    http->task = NULL;
    buf_deinit(&work->key);
    buf_deinit(&work->value);
    heap_free(work);
}

static void abandon(struct http_task *task)
{
    struct http_session *http = LIST_ITEM(task, struct key_work, task)->http;
    if (http->is_waiting) {
        router_cancel(http->session->front->node->router, &http->node_request);
    }
    free_work(http);
}

static void fail_work(struct http_session *http, int status, const char *text)
{
    free_work(http);
    partitioned_refuse(http, status, text);
}

/* Appends the fields that end every successful answer, frees the work, and sends the answer. */
static void end_answer(struct http_session *http, int status, struct buf *body)
{
    const struct key_work *work = work_of(http);
    char payload[CAUSAL_TEXT_MAX];
    session_print_token(http->session, http->token, payload);
    if (work->op != OP_DEL) {
        buf_append_format(
            body, ",\"partition_id\":%u",
            partitioned_id_of(http->session->front->node->ctx, buf_bytes(&work->key)));
    }
    buf_append_format(body, ",\"causal_payload\":\"%s\",\"timestamp\":%llu}\n", payload,
                      (unsigned long long)work->written_ms);
    free_work(http);
    http_answer(http, status, buf_bytes(body));
    buf_deinit(body);
}

static void answer_value(struct http_session *http, struct bytes value)
{
    if (!json_text_is_sound(value)) {
        fail_work(http, 409, NOT_TEXT);
        return;
    }
    struct buf body = {0};
    buf_append_text(&body, "{\"msg\":\"success\",\"value\":");
    json_text_print(&body, value);
    end_answer(http, 200, &body);
}

static void answer_written(struct http_session *http)
{
    const struct key_work *work = work_of(http);
    struct buf body = {0};
    buf_append_text(&body, "{\"msg\":\"success\"");
    end_answer(http, work->op == OP_SET && !work->existed ? 201 : 200, &body);
}

/* --- Requests to the node --- */

static void on_reply(struct node_request *request, struct bytes reply);

static const struct retry_policy *policy_of(const struct key_work *work)
{
    if (work->stage == PUTTING) {
        return &PUT;
    }
    return work->stage == WRITING && work->has_version_8 ? &WRITE : &RETRY;
}

/* Returns false if the time is up or the keyspace does not exist. */
static bool submit_request(struct http_session *http, enum level level)
{
    struct key_work *work = work_of(http);
    const bool is_bounded = work->stage == SEARCHING || work->stage == SPREADING;
    const uint64_t now = now_ms(http);
    const struct cluster_keyspace *keyspace = partitioned_keyspace(http->session->front->node->ctx);
    if (now >= work->until_ms || keyspace == NULL) {
        return false;
    }
    const uint64_t timeout_ms = min_u64(work->until_ms - now, is_bounded ? SPREAD_MS : ALL_MS);
    const struct bytes args[] = {buf_bytes(&work->key), buf_bytes(&work->value)};
    const bool writes = work->stage == WRITING || work->stage == PUTTING;
    const enum op op = writes || (work->op == OP_GET) ? work->op : OP_EXISTS;
    http->node_request = (struct node_request){
        .request = {.op = op,
                    .flags = work->stage == PUTTING ? REQUEST_SAY_REPLACED : 0,
                    .level = level,
                    .keyspace = keyspace->id,
                    .args = args,
                    .arg_count = op == OP_SET ? 2 : 1},
        .timeout_ms = (uint32_t)timeout_ms,
        .retry = policy_of(work),
        .token = http->token};
    http_ask_node(http, on_reply);
    return true;
}

static void enter_stage(struct http_session *http, enum stage stage, enum level level)
{
    struct key_work *work = work_of(http);
    work->stage = stage;
    if (!submit_request(http, level)) {
        if (stage == SPREADING) {
            answer_written(http);
        } else {
            fail_work(http, 503, "partition is not reachable");
        }
    }
}

/* --- Replies from the node --- */

/* Continues once it is known whether the key exists. */
static void on_key_lookup(struct http_session *http, const struct reply_item *item)
{
    struct key_work *work = work_of(http);
    work->existed = item->kind == REPLY_BULK || (item->kind == REPLY_INTEGER && item->integer > 0);
    if (!work->existed && work->op != OP_SET) {
        fail_work(http, 404, NO_KEY);
    } else if (work->op == OP_GET) {
        answer_value(http, item->bytes);
    } else {
        enter_stage(http, WRITING, LEVEL_CAUSAL);
    }
}

static void on_failure(struct http_session *http)
{
    if (work_of(http)->stage == PUTTING && !http->node_request.maybe_executed) {
        enter_stage(http, FINDING, LEVEL_CAUSAL);
        return;
    }
    switch (work_of(http)->stage) {
    case FINDING: fail_work(http, 503, "partition is not reachable"); return;
    case PUTTING:
    case WRITING:
        fail_work(http, 503, "partition does not answer, the write may take effect");
        return;
    case SEARCHING: on_key_lookup(http, &(struct reply_item){.kind = REPLY_NIL}); return;
    case SPREADING: answer_written(http); return;
    }
}

static void advance_stage(struct http_session *http, const struct reply_item *item)
{
    struct key_work *work = work_of(http);
    const bool is_missing =
        item->kind == REPLY_NIL || (item->kind == REPLY_INTEGER && item->integer == 0);
    if (work->stage != SPREADING) {
        work->written_ms = http->node_request.version.hlc >> HLC_COUNTER_BITS;
    }
    switch (work->stage) {
    case PUTTING: work->existed = !is_missing; break;
    case FINDING:
        if (is_missing && !work->has_payload) {
            enter_stage(http, SEARCHING, LEVEL_ALL);
            return;
        }
        on_key_lookup(http, item);
        return;
    case SEARCHING: on_key_lookup(http, item); return;
    case WRITING:
        if (!work->has_version_8) {
            enter_stage(http, SPREADING, LEVEL_ALL);
            return;
        }
        break;
    case SPREADING: break;
    }
    answer_written(http);
}

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (work_of(http)->op == OP_GET && request->error == ERROR_WRONGTYPE) {
        fail_work(http, 409, NOT_TEXT);
    } else if (item.kind == REPLY_ERROR) {
        on_failure(http);
    } else {
        advance_stage(http, &item);
    }
    session_wake(http->session);
}

/* --- Requests --------------------------------------------------------------------------------- */

static bool is_key(struct bytes key)
{
    bool is_sound = key.size > 0 && key.size <= PARTITIONED_KEY_MAX;
    for (size_t i = 0; i < key.size && is_sound; i++) {
        const uint8_t c = key.data[i];
        is_sound =
            (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
    }
    return is_sound;
}

/* Parses causal_payload into http->token. Returns false if it is not a token of this cluster. */
static bool take_payload(struct http_session *http, struct key_work *work)
{
    struct buf text = {0};
    if (http->token == NULL) {
        http->token = heap_alloc(sizeof *http->token);
    }
    *http->token = (struct token){0};
    if (partitioned_field(http, "causal_payload", &text) == FORM_TOO_LARGE) {
        buf_deinit(&text);
        return false;
    }
    work->has_payload = buf_size(&text) > 0;
    const bool is_sound =
        !work->has_payload || session_take_token(http->session, buf_bytes(&text), http->token);
    buf_deinit(&text);
    return is_sound;
}

/* Returns NULL, or the error message for the client. */
static const char *read_request(struct http_session *http, struct key_work *work)
{
    const struct form form = partitioned_form(http);
    const char *problem = form_problem(&form);
    if (problem != NULL) {
        return problem;
    }
    const enum form_result key = partitioned_field(http, "key", &work->key);
    const enum form_result value =
        work->op == OP_SET ? partitioned_field(http, "value", &work->value) : FORM_FOUND;
    if (form.kind == FORM_JSON && (key == FORM_ABSENT || value == FORM_ABSENT)) {
        return "the body is JSON: send the fields as a form, or in the query";
    }
    if (!is_key(buf_bytes(&work->key))) {
        /* An invalid key cannot exist, so GET and DELETE report it as missing. */
        return work->op == OP_SET ? "key is not valid: 1 to 250 letters, digits and _" : NO_KEY;
    }
    if (value != FORM_FOUND) {
        return value == FORM_ABSENT ? "value is missing" : "value is too large: at most 1.5 MiB";
    }
    return take_payload(http, work) ? NULL : "causal_payload is not valid";
}

void partitioned_serve_key(struct http_session *http)
{
    enum op op = OP_GET;
    switch (http->request.method) {
    case HTTP_METHOD_GET: break;
    case HTTP_METHOD_PUT: op = OP_SET; break;
    case HTTP_METHOD_DELETE: op = OP_DEL; break;
    case HTTP_METHOD_HEAD:
    case HTTP_METHOD_POST:
    case HTTP_METHOD_PATCH:
    case HTTP_METHOD_OTHER: partitioned_refuse(http, 405, "method not allowed"); return;
    }
    struct key_work *work = heap_alloc(sizeof *work);
    work->op = op;
    work->until_ms = now_ms(http) + ALL_MS;
    work->task.abandon = abandon;
    work->http = http;
    http->task = &work->task;
    const char *wrong = read_request(http, work);
    if (wrong != NULL) {
        fail_work(http, 404, wrong);
        return;
    }
    if (op != OP_GET && node_refuses_writes(http->session->front->node->ctx)) {
        fail_work(http, 503, VIEW_NO_WRITES);
        return;
    }
    work->has_version_8 = node_has_version(http->session->front->node->ctx, CLUSTER_VERSION_8);
    const bool puts = op == OP_SET && work->has_payload && work->has_version_8;
    enter_stage(http, puts ? PUTTING : FINDING, LEVEL_CAUSAL);
}

#include "front/http/keys/scan.h"

#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/reply.h"
#include "db/text/version_text.h"
#include "front/acl/http_access.h"
#include "front/http/accept.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/options.h"
#include "front/http/keys/value.h"
#include "front/http/refusal.h"
#include "front/stats/metrics.h"
#include "node/router/scan/scan_cursor.h"
#include "node/router/scan/scan_snapshot.h"

#include <stdio.h>

#define LINES_TYPE "application/x-ndjson"

#define LIMIT_DEFAULT 100
#define LIMIT_MAX     10000
/* Keys requested per page of a stream. */
#define LINES_AT_ONCE 1000
/* With a prefix, each request examines at least this many keys, however few are wanted. */
#define FILTERED_AT_ONCE 1000
/* A JSON page that has keys is sent short of its limit once it has this size, or has taken this
 * many requests, so that neither its memory nor its time grows with the keyspace. */
#define PAGE_SIZE_ENOUGH     ((size_t)512 * 1024)
#define PAGE_REQUESTS_ENOUGH 100

struct scan {
    struct http_task task;
    struct http_session *http;
    struct scan_snapshot *snapshot; /* Owned; NULL = each page reads the newest state. */
    struct node_request ask;
    struct request request; /* Template for each page's request, without the cursor. */
    struct buf pattern;     /* Owned. */
    struct buf after;       /* Owned: keys up to this one are skipped. */
    bool has_after;
    bool has_prefix;
    bool was_short; /* A page had fewer keys than were wanted. */
    bool has_values;
    bool is_lines;
    bool wants_snapshot;
    bool is_begun;      /* The stream's HTTP head has been sent. */
    bool is_asking;     /* `ask` is in flight. */
    bool is_submitting; /* A reply that comes during the submit call is handled after it. */
    bool is_over;
    int64_t left; /* Keys that are still wanted. */
    struct http_timer timer;
    uint64_t cursor;
    enum scan_order order; /* Key order of the last requested page. */
    struct buf items;      /* Owned: printed, but not sent yet. */
    size_t reply_count;
    struct buf reply; /* The node's reply, until it is handled. */
};

static void scan_free(struct scan *scan)
{
    if (scan->snapshot != NULL) {
        scan_snapshot_free(scan->snapshot);
    }
    buf_deinit(&scan->pattern);
    buf_deinit(&scan->after);
    buf_deinit(&scan->items);
    buf_deinit(&scan->reply);
    heap_free(scan);
}

static void abandon(struct http_task *task)
{
    struct scan *scan = LIST_ITEM(task, struct scan, task);
    if (scan->is_asking && scan->snapshot == NULL) {
        router_cancel(scan->http->session->front->node->router, &scan->ask);
    }
    scan_free(scan);
}

/* ---- printing ---- */

/* Prints {"key":..., "value":..., "version":"..."}. A value that is not a string is null. */
static void print_item(struct buf *out,
                       struct bytes key,
                       const struct reply_item *value,
                       hlc_time at)
{
    char version[VERSION_TEXT_SIZE];
    buf_append_text(out, "{\"key\":");
    http_key_print(out, key);
    if (value != NULL) {
        buf_append_text(out, ",");
        if (value->kind == REPLY_BULK) {
            http_value_print(out, value->bytes);
        } else {
            buf_append_text(out, "\"value\":null");
        }
        version_print((struct dot){.hlc = at, .origin = ORIGIN_RAFT}, version);
        buf_append_format(out, ",\"version\":\"%s\"", version);
    }
    buf_append_text(out, "}");
}

/* Returns the cursor at which a scan resumes with this key. */
static uint64_t cursor_of_key(const struct scan *scan, struct bytes key)
{
    return scan_cursor_at(scan->order, key_place(key));
}

/* Returns whether the client already has the key. The scan resumes at the hash position of `after`,
 * which that key and earlier ones may share. */
static bool was_told(const struct scan *scan, struct bytes key)
{
    const struct bytes after = buf_bytes(&scan->after);
    return scan->has_after && scan_place_of(key) == scan_place_of(after) &&
           !scan_is_behind(key, after);
}

/* Reads the keys of a page and appends the wanted ones, each with its separator. If the page has
 * more than are wanted, the cursor is moved back to the first unused key. */
static void print_items(struct scan *scan, struct reader *r, int64_t count, struct buf *out)
{
    struct reply_item key;
    struct bytes last = {0};
    for (int64_t i = 0; i < count && reply_read(r, &key); i += scan->has_values ? 3 : 1) {
        struct reply_item value = {0};
        struct reply_item version = {0};
        if (scan->has_values && (!reply_read(r, &value) || !reply_read(r, &version))) {
            break;
        }
        if (was_told(scan, key.bytes)) {
            continue;
        }
        if (scan->left <= 0 && scan_place_of(key.bytes) != scan_place_of(last)) {
            scan->cursor = cursor_of_key(scan, key.bytes);
            break;
        }
        buf_append_text(out, buf_size(out) > 0 && !scan->is_lines ? "," : "");
        if (scan->has_values || scan->is_lines) {
            print_item(out, key.bytes, scan->has_values ? &value : NULL, (hlc_time)version.integer);
        } else {
            http_key_print(out, key.bytes);
        }
        buf_append_text(out, scan->is_lines ? "\n" : "");
        scan->left--;
        last = key.bytes;
    }
}

static void print_cursor(struct buf *out, const struct scan *scan)
{
    const uint64_t cursor = scan_cursor_for_client(scan->order, scan->cursor);
    if (cursor == 0) {
        buf_append_text(out, "{\"cursor\":null");
    } else {
        buf_append_format(out, "{\"cursor\":\"%llu\"", (unsigned long long)cursor);
    }
}

/* ---- finishing ---- */

/* Call after answering. Frees the scan. */
static void end_scan(struct scan *scan)
{
    struct http_session *http = scan->http;
    http_task_ended(http);
    scan_free(scan);
    session_wake(http->session);
}

/* Ends a stream with a last line that has the cursor to resume from, and the error if there was
 * one. */
static void end_lines(struct scan *scan, const struct bytes *error)
{
    struct buf line = {0};
    print_cursor(&line, scan);
    if (error != NULL) {
        const struct http_refusal refusal = http_refusal_of(*error);
        buf_append_format(&line, ",\"error\":\"%s\",\"message\":\"%s\",\"detail\":", refusal.error,
                          refusal.message);
        json_text_print(&line, *error);
    }
    buf_append_text(&line, "}\n");
    http_stream_add(scan->http, buf_bytes(&line));
    http_stream_end(scan->http);
    buf_deinit(&line);
    end_scan(scan);
}

static void answer_page(struct scan *scan, struct bytes items)
{
    struct buf body = {0};
    http_causal_add_header(scan->http, &scan->ask);
    print_cursor(&body, scan);
    buf_append_text(&body, scan->has_values ? ",\"items\":[" : ",\"keys\":[");
    buf_append(&body, items);
    buf_append_text(&body, "]}\n");
    http_answer(scan->http, 200, buf_bytes(&body));
    buf_deinit(&body);
    end_scan(scan);
}

/* ---- fetching pages ---- */

/* Parses the reply [cursor, keys], leaving the keys in `r`. Returns false with the reason in
 * `out_error`. */
static bool read_page(struct reader *r,
                      int64_t *out_cursor,
                      int64_t *out_count,
                      struct bytes *out_error)
{
    struct reply_item item = {0};
    *out_error = bytes_of_text("ERR the node gave no answer");
    if (!reply_read(r, &item) || item.kind != REPLY_ARRAY) {
        *out_error = item.kind == REPLY_ERROR ? item.bytes : *out_error;
        return false;
    }
    if (!reply_read(r, &item) || item.kind != REPLY_BULK ||
        !bytes_to_int64(item.bytes, out_cursor) || !reply_read(r, &item)) {
        return false;
    }
    *out_count = item.integer;
    return item.kind == REPLY_ARRAY;
}

/* Sends the items, unless a JSON page has room for more. Such a page may be empty only at the end,
 * so that the client always has a key for ?after. Returns false if the scan has ended and is
 * freed. */
static bool send_items(struct scan *scan)
{
    const struct bytes items = buf_bytes(&scan->items);
    if (!scan->is_lines) {
        const bool has_enough = scan->left <= 0 || items.size >= PAGE_SIZE_ENOUGH ||
                                scan->reply_count >= PAGE_REQUESTS_ENOUGH;
        const bool goes_on = scan->cursor != 0 && (items.size == 0 || !has_enough);
        if (!goes_on) {
            answer_page(scan, items);
        }
        return goes_on;
    }
    if (!scan->is_begun) {
        http_stream_begin(scan->http, LINES_TYPE);
        scan->is_begun = true;
    }
    http_stream_add(scan->http, items);
    buf_clear(&scan->items);
    if (scan->cursor == 0 || scan->left <= 0 || scan->http->is_head) {
        end_lines(scan, NULL);
        return false;
    }
    return true;
}

/* Handles the node's reply. Returns false if the scan has ended and is freed. */
static bool take_reply(struct scan *scan)
{
    struct reader r = reader_of(buf_bytes(&scan->reply));
    int64_t cursor = 0;
    int64_t count = 0;
    struct bytes error;
    const bool is_page = read_page(&r, &cursor, &count, &error);
    if (!is_page && !scan->is_begun) {
        http_refuse(scan->http, error);
        end_scan(scan);
        return false;
    }
    if (!is_page) {
        end_lines(scan, &error);
        return false;
    }
    scan->reply_count++;
    scan->cursor = scan_cursor_from_client((uint64_t)cursor);
    print_items(scan, &r, count, &scan->items);
    scan->was_short = scan->left > 0;
    return send_items(scan);
}

static void on_reply(struct node_request *ask, struct bytes reply);

static bool has_room(const struct scan *scan)
{
    return buf_size(&scan->http->output) < SESSION_OUTPUT_MAX;
}

/* Returns how many keys the node should examine. That is the number wanted only while every key is
 * expected to match; otherwise a small limit would need a request for every few keys that do
 * not. */
static int64_t count_to_ask(const struct scan *scan)
{
    const int64_t most = scan->is_lines ? LINES_AT_ONCE : LIMIT_MAX;
    if (scan->was_short || scan->left >= most) {
        return most;
    }
    const int64_t wanted = scan->left + (scan->has_after ? 1 : 0);
    return scan->has_prefix && wanted < FILTERED_AT_ONCE ? FILTERED_AT_ONCE : wanted;
}

/* Records the key order that the node will use from the current cursor. */
static void note_order(struct scan *scan)
{
    const struct node_context *ctx = scan->http->session->front->node->ctx;
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, scan->request.keyspace);
    if (keyspace != NULL) {
        scan->order = scan_order_of(keyspace, scan->cursor);
    }
}

/* Requests one page. The next page waits for the next turn of the loop, even if this one arrives at
 * once. Otherwise a scan of many keys with few matches would block all other clients. */
static void request_page(struct scan *scan)
{
    const struct front *front = scan->http->session->front;
    if (scan->is_asking || !has_room(scan)) {
        return;
    }
    const struct bytes pattern = buf_bytes(&scan->pattern);
    struct request request = scan->request;
    request.a = (int64_t)scan->cursor;
    request.b = count_to_ask(scan);
    request.args = &pattern;
    request.arg_count = 1;
    note_order(scan);
    buf_clear(&scan->reply);
    scan->ask = (struct node_request){.request = request,
                                      .timeout_ms = scan->ask.timeout_ms,
                                      .token = scan->ask.token,
                                      .pipeline = scan->ask.pipeline,
                                      .done = on_reply,
                                      .owner = scan};
    http_timer_start(scan->http, &scan->timer, &scan->ask);
    scan->is_asking = true;
    scan->is_submitting = true;
    if (scan->snapshot != NULL) {
        scan_snapshot_read(scan->snapshot, &scan->ask);
    } else {
        router_submit(front->node->router, &scan->ask);
    }
    scan->is_submitting = false;
    if (!scan->is_asking && take_reply(scan)) {
        session_wake(scan->http->session);
    }
}

static void on_reply(struct node_request *ask, struct bytes reply)
{
    struct scan *scan = ask->owner;
    metrics_check(scan->http->session->front->metrics, reply);
    http_timer_stop(scan->http, &scan->timer, ask);
    buf_append(&scan->reply, reply);
    scan->is_asking = false;
    if (!scan->is_submitting && take_reply(scan)) {
        session_wake(scan->http->session);
    }
}

static void advance(struct http_task *task)
{
    struct scan *scan = LIST_ITEM(task, struct scan, task);
    if (!scan->is_submitting) {
        request_page(scan);
    }
}

/* ---- the request ---- */

/* Builds the glob pattern from ?prefix. Returns false if the parameter is malformed. */
static bool take_prefix(struct scan *scan)
{
    struct buf prefix = {0};
    const bool is_sound = http_query_text(scan->http, "prefix", &prefix);
    const size_t room = 2 * buf_size(&prefix) + 1;
    buf_added(&scan->pattern, glob_quote(buf_bytes(&prefix), buf_reserve(&scan->pattern, room)));
    buf_append_text(&scan->pattern, "*");
    scan->has_prefix = buf_size(&prefix) > 0;
    buf_deinit(&prefix);
    return is_sound;
}

static bool take_after(struct scan *scan)
{
    const bool is_sound = http_query_text(scan->http, "after", &scan->after);
    scan->has_after = buf_size(&scan->after) > 0;
    return is_sound;
}

static bool take_query(struct scan *scan)
{
    const struct http_session *http = scan->http;
    int64_t cursor = 0;
    int64_t values = 0;
    int64_t snapshot = 0;
    scan->is_lines = http_accept_prefers(&http->request, "APPLICATION/X-NDJSON");
    scan->left = scan->is_lines ? INT64_MAX : LIMIT_DEFAULT;
    if (!take_after(scan) || !take_prefix(scan) ||
        !http_query_number(http, "limit", 1, INT64_MAX, &scan->left) ||
        !http_query_number(http, "values", 0, INT64_MAX, &values) ||
        !http_query_number(http, "snapshot", 0, INT64_MAX, &snapshot) ||
        !http_query_number(http, "cursor", 0, INT64_MAX, &cursor) ||
        (cursor > 0 && scan->has_after)) {
        return false;
    }
    scan->left = scan->is_lines || scan->left < LIMIT_MAX ? scan->left : LIMIT_MAX;
    scan->cursor = scan_cursor_from_client((uint64_t)cursor);
    scan->has_values = values > 0;
    scan->wants_snapshot = snapshot > 0;
    scan->request.flags = scan->has_values ? REQUEST_SCAN_VALUES : 0;
    return true;
}

/* Returns false after answering with an error. */
static bool may_have_snapshot(const struct scan *scan, const struct cluster_keyspace *keyspace)
{
    struct http_session *http = scan->http;
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        http_answer_error(http, 400, "needs_raft",
                          "a snapshot needs a raft keyspace: in a leaderless one no replica alone "
                          "has the newest of each key; list the keys without it",
                          http->request.query);
        return false;
    }
    if (!scan->is_lines) {
        http_answer_error(http, 400, "bad_query",
                          "a snapshot lasts for one answer: send Accept: " LINES_TYPE,
                          http->request.query);
        return false;
    }
    return true;
}

void http_scan_read(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace = http_options_keyspace(http, words->at[0]);
    if (keyspace == NULL || !http_access_has_prefix(http, "scan")) {
        return;
    }
    struct scan *scan = heap_alloc(sizeof *scan);
    scan->http = http;
    scan->task =
        (struct http_task){.abandon = abandon, .advance = advance, .keyspace = keyspace->id};
    scan->ask.request.op = OP_SCAN;
    scan->request.keyspace = keyspace->id;
    if (!take_query(scan)) {
        http_answer_error(
            http, 400, "bad_query",
            "cursor is of the answer before, limit, values and snapshot are numbers, prefix and "
            "after texts; and cursor or after, not both",
            http->request.query);
        scan_free(scan);
        return;
    }
    if (scan->has_values && keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        http_answer_error(http, 400, "needs_raft",
                          "values of all keys at once need a raft keyspace: in a leaderless one no "
                          "replica alone has the newest of each; list the keys, and read them",
                          words->at[0]);
        scan_free(scan);
        return;
    }
    if ((scan->has_values && !http_access_has_prefix(http, "get")) ||
        (scan->wants_snapshot && !may_have_snapshot(scan, keyspace)) ||
        !http_options_take(http, keyspace, &scan->ask)) {
        scan_free(scan);
        return;
    }
    if (scan->has_after) {
        note_order(scan);
        scan->cursor = cursor_of_key(scan, buf_bytes(&scan->after));
    }
    scan->ask.pipeline = &http->session->pipeline;
    scan->request.op = OP_SCAN;
    scan->request.level = scan->ask.request.level;
    scan->request.max_stale_ms = scan->ask.request.max_stale_ms;
    if (scan->wants_snapshot) {
        scan->ask.request = scan->request;
        scan->snapshot = scan_snapshot_new(http->session->front->node->router, &scan->ask);
    }
    http_await(http, &scan->task);
    request_page(scan);
}

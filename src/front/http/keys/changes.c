#include "front/http/keys/changes.h"

#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/text/version_text.h"
#include "front/acl/http_access.h"
#include "front/http/accept.h"
#include "front/http/answer.h"
#include "front/http/form.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/options.h"
#include "front/http/keys/value.h"
#include "front/http/long_poll.h"
#include "front/http/overflow.h"
#include "front/http/refusal.h"
#include "front/watch/feed.h"

/* How long a browser waits before it asks for more. */
#define RETRY_MS 100
/* Default wait of an event stream. */
#define STREAM_WAIT_MS 20000

struct changes {
    struct http_task task;
    struct http_session *http;
    struct feed feed;
    bool is_stream;
};

static void abandon(struct http_task *task)
{
    struct changes *changes = LIST_ITEM(task, struct changes, task);
    feed_deinit(&changes->feed);
    heap_free(changes);
}

/* Prints the next change as a JSON object. Returns false at the end. */
static bool print_change(struct reader *r, struct buf *out)
{
    struct change_event event;
    char text[VERSION_TEXT_SIZE];
    if (!change_event_read(r, &event)) {
        return false;
    }
    version_print(event.version, text);
    buf_append_text(out, "{\"key\":");
    http_key_print(out, event.key);
    buf_append_text(out, ",\"change\":\"");
    buf_append(out, event.name);
    buf_append_format(out, "\",\"version\":\"%s\"}", text);
    return true;
}

static void print_page(const struct changes *changes, struct bytes position, struct buf *out)
{
    struct reader r = reader_of(buf_bytes(&changes->feed.found));
    buf_append_text(out, "{\"position\":\"");
    buf_append(out, position);
    buf_append_format(out, "\",\"missed\":%s,\"changes\":[",
                      changes->feed.has_missed ? "true" : "false");
    while (reader_left(&r) > 0 && print_change(&r, out)) {
        buf_append_text(out, reader_left(&r) > 0 ? "," : "");
    }
    buf_append_text(out, "]}\n");
}

/* Prints a `change` event for each change, and then a `position` event, whose id the browser sends
 * back when it reconnects. */
static void print_events(const struct changes *changes, struct bytes position, struct buf *out)
{
    struct reader r = reader_of(buf_bytes(&changes->feed.found));
    buf_append_format(out, "retry: %d\n\n", RETRY_MS);
    while (reader_left(&r) > 0) {
        buf_append_text(out, "event: change\ndata: ");
        (void)print_change(&r, out);
        buf_append_text(out, "\n\n");
    }
    buf_append_text(out, "id: ");
    buf_append(out, position);
    buf_append_format(out, "\nevent: position\ndata: {\"missed\":%s}\n\n",
                      changes->feed.has_missed ? "true" : "false");
}

static void on_done(struct feed *feed, struct bytes error)
{
    struct changes *changes = feed->owner;
    struct http_session *http = changes->http;
    struct buf position = {0};
    struct buf body = {0};
    http_task_ended(http);
    if (error.size > 0) {
        http_refuse(http, error);
    } else {
        const struct node_request read = {
            .request = {.level = LEVEL_CAUSAL, .keyspace = feed->keyspace}, .token = feed->token};
        http_causal_add_header(http, &read);
        feed_print_position(feed, &position);
        (changes->is_stream ? print_events : print_page)(changes, buf_bytes(&position), &body);
        http_answer_as(http, 200, changes->is_stream ? HTTP_EVENT_STREAM : "application/json",
                       buf_bytes(&body));
    }
    buf_deinit(&position);
    buf_deinit(&body);
    abandon(&changes->task);
    session_wake(http->session);
}

/* ---- the request ---- */

static bool take_query(struct changes *changes, struct buf *prefix, struct buf *position)
{
    const struct http_session *http = changes->http;
    struct bytes last = {0};
    changes->is_stream = http->is_event_source;
    int64_t wait_ms = changes->is_stream ? STREAM_WAIT_MS : 0;
    int64_t limit = FEED_COUNT_DEFAULT;
    const bool is_sound = http_query_text(http, "prefix", prefix) &&
                          http_query_text(http, "from", position) &&
                          http_query_number(http, "wait", 0, HTTP_WAIT_MAX_MS, &wait_ms) &&
                          http_query_number(http, "limit", 1, FEED_COUNT_MAX, &limit);
    if (http_header_find(&http->request, "LAST-EVENT-ID", &last)) {
        buf_clear(position);
        buf_append(position, last);
    }
    /* A position for many shards is too large for the request head, so it may come in the body. */
    const struct form form = form_of(bytes_of_text(""), http->request.body);
    if (buf_size(position) == 0 &&
        form_get(&form, "from", HTTP_BODY_MAX, position) == FORM_TOO_LARGE) {
        return false;
    }
    changes->feed.count_max = (size_t)limit;
    /* A client without a position gets one at once. */
    changes->feed.wait_ms = buf_size(position) > 0 ? (uint64_t)wait_ms : 0;
    return is_sound;
}

/* Returns false after answering with an error. */
static bool begin(struct changes *changes, const struct cluster_keyspace *keyspace)
{
    struct http_session *http = changes->http;
    struct buf prefix = {0};
    struct buf position = {0};
    bool is_begun = false;
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        if (!http_causal_take(http, keyspace, LEVEL_CAUSAL)) {
            return false;
        }
        changes->feed.token = http->token;
    }
    if (!take_query(changes, &prefix, &position)) {
        http_answer_error(http, 400, "bad_query",
                          "prefix and from are texts, wait is up to 60000 ms, limit 1 to 10000",
                          http->request.query);
    } else if (!feed_init(&changes->feed, buf_bytes(&prefix), buf_bytes(&position))) {
        http_answer_error(http, 400, "bad_position",
                          "that is no position of this cluster: begin without one",
                          buf_bytes(&position));
    } else {
        is_begun = true;
    }
    buf_deinit(&prefix);
    buf_deinit(&position);
    return is_begun;
}

bool http_changes_is_event_source(const struct http_request *request)
{
    return glob_matches(bytes_of_text("/v1/cluster/keyspaces/*/changes*"), request->path,
                        GLOB_EXACT) &&
           http_accept_prefers(request, "TEXT/EVENT-STREAM");
}

void http_changes_read(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace = http_options_keyspace(http, words->at[0]);
    if (keyspace == NULL || !http_access_has_prefix(http, "q.watch")) {
        return;
    }
    struct changes *changes = heap_alloc(sizeof *changes);
    changes->http = http;
    changes->task = (struct http_task){.abandon = abandon};
    changes->feed = (struct feed){
        .front = http->session->front, .keyspace = keyspace->id, .done = on_done, .owner = changes};
    if (!begin(changes, keyspace)) {
        heap_free(changes);
        return;
    }
    if (!http_overflow_admits_wait(http, &changes->feed.wait_ms)) {
        abandon(&changes->task);
        return;
    }
    http_await(http, &changes->task);
    long_poll_start(http->session, &changes->feed);
}

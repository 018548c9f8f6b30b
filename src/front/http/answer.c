#include "front/http/answer.h"

#include "base/check.h"
#include "base/text/utf8.h"

#define JSON_TYPE      "application/json"
#define EVENT_RETRY_MS 1000

static void print_head(struct http_session *http, struct http_head *head)
{
    audit_request_end(http, head->status);
    struct buf *out = &http->output;
    const size_t head_max = HTTP_HEAD_PRINTED_MAX + buf_size(&http->headers);
    struct writer w = writer_of(buf_reserve(out, head_max), head_max);
    http->close_after = http->close_after || http->is_last;
    head->close = http->close_after;
    head->date = http->session->front->http_date;
    head->more = buf_bytes(&http->headers);
    http_print_head(&w, head);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    buf_clear(&http->headers);
}

static void answer(
    struct http_session *http, int status, const char *type, const char *allow, struct bytes body)
{
    struct http_head head = {
        .status = status, .content_type = type, .content_length = body.size, .allow = allow};
    print_head(http, &head);
    if (!http->is_head) {
        buf_append(&http->output, body);
    }
    http->is_closing = http->close_after;
}

void http_stream_begin(struct http_session *http, const char *type)
{
    http->stream = http->request.minor == 0 ? HTTP_FRAMING_CLOSE : HTTP_FRAMING_CHUNKED;
    http->close_after = http->close_after || http->stream == HTTP_FRAMING_CLOSE;
    struct http_head head = {.status = 200, .content_type = type, .framing = http->stream};
    print_head(http, &head);
}

void http_stream_add(struct http_session *http, struct bytes piece)
{
    struct buf *out = &http->output;
    if (http->is_head || piece.size == 0) {
        return; /* An empty chunk would end the stream. */
    }
    if (http->stream == HTTP_FRAMING_CHUNKED) {
        buf_append_format(out, "%zx\r\n", piece.size);
    }
    buf_append(out, piece);
    buf_append_text(out, http->stream == HTTP_FRAMING_CHUNKED ? "\r\n" : "");
}

void http_stream_end(struct http_session *http)
{
    if (!http->is_head && http->stream == HTTP_FRAMING_CHUNKED) {
        buf_append_text(&http->output, "0\r\n\r\n");
    }
    http->is_closing = http->close_after;
}

static int append_json(const char *text, size_t size, void *out)
{
    buf_append(out, bytes_of(text, size));
    return 0;
}

void http_print_json(struct buf *out, json_t *json)
{
    const int dumped = json_dump_callback(json, append_json, out, JSON_COMPACT);
    Q_CHECK(dumped == 0);
    buf_append_text(out, "\n");
    json_decref(json);
}

json_t *http_json_of_bytes(struct bytes bytes)
{
    char text[1024];
    return json_stringn(text, utf8_copy_printable(bytes, text, sizeof text));
}

json_t *http_json_of_members(const struct cluster_members *members)
{
    json_t *json = json_array();
    for (size_t i = 0; i < members->count; i++) {
        http_json_append(json, http_json_of_count(members->nodes[i]));
    }
    return json;
}

void http_answer(struct http_session *http, int status, struct bytes body)
{
    answer(http, status, JSON_TYPE, NULL, body);
}

void http_answer_value(struct http_session *http, struct bytes value)
{
    answer(http, 200, "application/octet-stream", NULL, value);
}

void http_answer_as(struct http_session *http, int status, const char *type, struct bytes body)
{
    answer(http, status, type, NULL, body);
}

static void answer_json(struct http_session *http, int status, const char *allow, json_t *json)
{
    struct buf body = {0};
    http_print_json(&body, json);
    answer(http, status, JSON_TYPE, allow, buf_bytes(&body));
    buf_deinit(&body);
}

void http_answer_json(struct http_session *http, int status, json_t *json)
{
    answer_json(http, status, NULL, json);
}

static json_t *make_error(const char *error, const char *message, struct bytes detail)
{
    json_t *json = json_object();
    http_json_set(json, "error", json_string(error));
    http_json_set(json, "message", http_json_of_bytes(bytes_of_text(message)));
    http_json_set(json, "detail", http_json_of_bytes(detail));
    return json;
}

void http_answer_error(struct http_session *http,
                       int status,
                       const char *error,
                       const char *message,
                       struct bytes detail)
{
    if (!http->is_event_source || (status != 503 && status != 504)) {
        answer_json(http, status, NULL, make_error(error, message, detail));
        return;
    }
    /* No empty line follows: it would dispatch an event, which resets the client's position. */
    struct buf body = {0};
    buf_append_format(&body, "retry: %d\n: ", EVENT_RETRY_MS);
    http_print_json(&body, make_error(error, message, detail));
    answer(http, 200, HTTP_EVENT_STREAM, NULL, buf_bytes(&body));
    buf_deinit(&body);
}

void http_turn_away(struct http_session *http,
                    int status,
                    const char *error,
                    const char *message,
                    struct bytes detail)
{
    if (http->dialect->refuse != NULL) {
        http->dialect->refuse(http, status, message);
    } else {
        http_answer_error(http, status, error, message, detail);
    }
}

void http_answer_method(struct http_session *http, const char *allow)
{
    char message[128];
    struct writer w = writer_of((uint8_t *)message, sizeof message - 1);
    write_bytes(&w, bytes_of_text("possible here: "));
    write_bytes(&w, bytes_of_text(allow));
    message[writer_size(&w)] = '\0';
    answer_json(http, 405, allow, make_error("method_not_allowed", message, http->request.path));
}

#include "front/http/inputs.h"

#include "base/os/percent.h"
#include "front/http/answer.h"

#include <stdio.h>

/* Most names listed in the header Quorate-Ignored, and the size to which each is truncated. */
#define IGNORED_COUNT_MAX 8
#define IGNORED_SIZE_MAX  40
/* Longest possible encoding of a known name, with every byte percent-encoded. */
#define NAME_SIZE_MAX 96

#define TEXT(literal)                                                                              \
    {                                                                                              \
        (const uint8_t *)(literal), sizeof(literal) - 1                                            \
    }

static const struct http_input inputs[HTTP_INPUT_COUNT] = {
#define X(constant, is_header, name, component) {is_header, TEXT(name), component},
    HTTP_INPUT_ROWS(X)
#undef X
};

/* Headers that any request may have: the session reads them, or they describe the client and the
 * proxies. A final '-' matches any ending. */
static const struct bytes general_headers[] = {
    TEXT("Host"),
    TEXT("Content-Length"),
    TEXT("Content-Type"),
    TEXT("User-Agent"),
    TEXT("Accept"),
    TEXT("Accept-"),
    TEXT("Connection"),
    TEXT("Authorization"),
    TEXT("Cache-Control"),
    TEXT("Cookie"),
    TEXT("Date"),
    TEXT("Expect"),
    TEXT("Forwarded"),
    TEXT("From"),
    TEXT("HTTP2-Settings"),
    TEXT("Keep-Alive"),
    TEXT("Origin"),
    TEXT("Pragma"),
    TEXT("Priority"),
    TEXT("Quorate-Cluster"),
    TEXT("Referer"),
    TEXT("Sec-"),
    TEXT("TE"),
    TEXT("Transfer-Encoding"),
    TEXT("Upgrade"),
    TEXT("Upgrade-"),
    TEXT("Via"),
    TEXT("X-Forwarded-"),
    TEXT("X-Real-IP"),
};

/* A parameter or header of the request. */
struct sent {
    bool is_header;
    bool has_value;
    struct bytes name; /* As it was sent. */
    struct bytes value;
};

struct check {
    struct http_session *http;
    uint64_t declared;
    uint64_t found;
    struct bytes values[HTTP_INPUT_COUNT]; /* Values of the inputs in `found`. */
    size_t ignored_count;
    struct bytes ignored[IGNORED_COUNT_MAX];
};

const struct http_input *http_input(enum http_input_id id)
{
    return &inputs[id];
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c | 0x20 : c;
}

bool http_names_equal(struct bytes a, struct bytes b)
{
    size_t same = 0;
    while (a.size == b.size && same < a.size && lower(a.data[same]) == lower(b.data[same])) {
        same++;
    }
    return a.size == b.size && same == a.size;
}

static bool is_general_header(struct bytes name)
{
    for (size_t i = 0; i < sizeof general_headers / sizeof general_headers[0]; i++) {
        const struct bytes known = general_headers[i];
        const bool is_prefix = known.data[known.size - 1] == '-' && name.size > known.size;
        if (http_names_equal(known, is_prefix ? bytes_of(name.data, known.size) : name)) {
            return true;
        }
    }
    return false;
}

/* Returns the row with that name, preferring a declared one; HTTP_INPUT_COUNT if the name is
 * unknown. */
static size_t find_input(const struct check *check, const struct sent *sent)
{
    uint8_t decoded[NAME_SIZE_MAX];
    struct bytes name = sent->name;
    size_t size = 0;
    if (!sent->is_header && name.size <= sizeof decoded && http_form_decode(name, decoded, &size)) {
        name = bytes_of(decoded, size);
    }
    size_t found = HTTP_INPUT_COUNT;
    for (size_t i = 0; i < HTTP_INPUT_COUNT; i++) {
        if (http_names_equal(inputs[i].name, name) &&
            (found == HTTP_INPUT_COUNT || (check->declared >> i & 1) != 0)) {
            found = i;
        }
    }
    return found;
}

/* ---- refusals ---- */

static void append_name(struct buf *out, const struct http_input *input)
{
    buf_append_text(out, input->is_header ? "" : "?");
    buf_append(out, input->name);
}

/* The name comes from the client, so everything but letters, digits and "-._%" is
 * percent-encoded. */
static void append_unknown(struct buf *out, struct bytes name)
{
    const size_t size = name.size < IGNORED_SIZE_MAX ? name.size : IGNORED_SIZE_MAX;
    percent_encode(out, bytes_of(name.data, size), "-._%");
    buf_append_text(out, name.size > IGNORED_SIZE_MAX ? "..." : "");
}

static void append_declared(struct buf *out, uint64_t declared)
{
    const char *separator = "; it takes ";
    for (size_t i = 0; i < HTTP_INPUT_COUNT; i++) {
        if ((declared >> i & 1) != 0 && i != HTTP_INPUT_ENCODING && i != HTTP_INPUT_RANGE) {
            buf_append_text(out, separator);
            append_name(out, &inputs[i]);
            separator = ", ";
        }
    }
}

/* Returns why a declared input was sent wrongly, or NULL if it is fine. */
static const char *why_not(const struct check *check, const struct sent *sent, size_t id)
{
    if (sent->is_header != inputs[id].is_header) {
        return sent->is_header ? " is a query parameter, not a header"
                               : " is a header, not a query parameter";
    }
    if (!sent->is_header && !bytes_equal(sent->name, inputs[id].name)) {
        return " must be written exactly so: in lower case, and without escapes";
    }
    if (!sent->has_value) {
        return " needs a value";
    }
    const bool is_twice = (check->found >> id & 1) != 0;
    return is_twice && !bytes_equal(sent->value, check->values[id])
               ? " is given twice, with different values"
               : NULL;
}

/* Returns false after answering with an error. */
static bool check_sent(struct check *check, const struct sent *sent)
{
    const size_t id = find_input(check, sent);
    const bool is_known = id < HTTP_INPUT_COUNT;
    const bool is_read = check->http->is_head || check->http->request.method == HTTP_METHOD_GET;
    if (!is_known && (is_read || sent->is_header)) {
        if (check->ignored_count < IGNORED_COUNT_MAX) {
            check->ignored[check->ignored_count] = sent->name;
        }
        check->ignored_count++;
        return true;
    }
    const bool is_declared = is_known && (check->declared >> id & 1) != 0;
    const char *why = is_declared ? why_not(check, sent, id) : " does not apply to this request";
    if (is_declared && why == NULL) {
        check->found |= UINT64_C(1) << id;
        check->values[id] = sent->value;
        return true;
    }
    struct buf message = {0};
    buf_append_text(&message, "nothing was done: ");
    if (is_known) {
        append_name(&message, &inputs[id]);
    } else {
        buf_append_text(&message, "the unknown parameter ?");
        append_unknown(&message, sent->name);
    }
    buf_append_text(&message, why);
    append_declared(&message, is_declared ? 0 : check->declared);
    buf_append(&message, bytes_of("", 1));
    http_answer_error(check->http, 400, "bad_parameter", (const char *)buf_bytes(&message).data,
                      sent->name);
    buf_deinit(&message);
    return false;
}

static bool check_query(struct check *check)
{
    struct bytes rest = check->http->request.query;
    bool is_fine = true;
    while (rest.size > 0 && is_fine) {
        const uint8_t *end = memchr(rest.data, '&', rest.size);
        const size_t size = end != NULL ? (size_t)(end - rest.data) : rest.size;
        const uint8_t *equals = memchr(rest.data, '=', size);
        const size_t name_size = equals != NULL ? (size_t)(equals - rest.data) : size;
        const struct sent sent = {.has_value = equals != NULL,
                                  .name = bytes_of(rest.data, name_size),
                                  .value = equals != NULL
                                               ? bytes_of(equals + 1, size - name_size - 1)
                                               : (struct bytes){0}};
        is_fine = name_size == 0 || check_sent(check, &sent);
        rest = end != NULL ? bytes_of(end + 1, rest.size - size - 1) : (struct bytes){0};
    }
    return is_fine;
}

static bool check_headers(struct check *check)
{
    const struct http_request *request = &check->http->request;
    bool is_fine = true;
    for (size_t i = 0; i < request->header_count && is_fine; i++) {
        const struct sent sent = {.is_header = true,
                                  .has_value = true,
                                  .name = request->headers[i].name,
                                  .value = request->headers[i].value};
        is_fine = is_general_header(sent.name) || check_sent(check, &sent);
    }
    return is_fine;
}

/* Refuses an encoded or partial body (RFC 9110, 8.4 and 14.5). Returns false after answering. */
static bool check_body(const struct check *check)
{
    struct http_session *http = check->http;
    const struct bytes encoding = check->values[HTTP_INPUT_ENCODING];
    if (encoding.size > 0 && !bytes_equal_word(encoding, "IDENTITY")) {
        buf_append_text(&http->headers, "Accept-Encoding: identity\r\n");
        http_answer_error(http, 415, "bad_encoding",
                          "nothing was done: a body is not decoded; send it without "
                          "Content-Encoding",
                          encoding);
        return false;
    }
    if ((check->found & HTTP_TAKES(RANGE)) == 0) {
        return true;
    }
    char whole[64];
    const size_t size = http->request.body.size;
    const struct bytes range = check->values[HTTP_INPUT_RANGE];
    (void)snprintf(whole, sizeof whole, "BYTES 0-%zu/%zu", size - 1, size);
    if (size > 0 && bytes_equal_word(range, whole)) {
        return true;
    }
    http_answer_error(http, 400, "bad_range",
                      "a part of a value cannot be written: send all of it, without Content-Range",
                      range);
    return false;
}

/* ---- unknown names ---- */

static void report_ignored(const struct check *check)
{
    struct buf *out = &check->http->headers;
    for (size_t i = 0; i < check->ignored_count && i < IGNORED_COUNT_MAX; i++) {
        buf_append_text(out, i == 0 ? "Quorate-Ignored: " : ", ");
        append_unknown(out, check->ignored[i]);
    }
    buf_append_text(out, check->ignored_count > IGNORED_COUNT_MAX ? ", ...\r\n" : "\r\n");
}

bool http_inputs_admit(struct http_session *http, uint64_t declared)
{
    struct check check = {.http = http, .declared = declared};
    if (!check_query(&check) || !check_headers(&check) || !check_body(&check)) {
        return false;
    }
    if (check.ignored_count > 0) {
        report_ignored(&check);
    }
    return true;
}

/* `quorate bench` over HTTP/1.1, with connections that are kept alive.
 *
 * usage: http_load 'METHOD TARGET[\nHEADER]...[\n\nBODY]' [flags of quorate bench]
 *
 * These words are replaced in each request:
 *
 *     {number} the ten digits of a key: at first the generator's, so --fill works; then drawn ones
 *     {value}  random letters, digits, `-` and `_`, of --value-size
 *     {past}   the causal metadata of this connection's last answer; empty at first
 *
 * 404 is a miss. Other statuses from 300 on are errors, and so is a member "error" in the body, as
 * a failed operation of a batch has. Chunked answers are refused. A login is sent as a header.
 */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "cli/connect/credentials.h"
#include "cli/connect/socket.h"
#include "cli/load/protocol.h"
#include "server/commands/commands.h"

#include <unistd.h>

#define KEY_DIGITS 10

static const char ALPHABET[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

struct http_protocol {
    struct load_protocol protocol; /* First, so that the plan's pointer leads here. */
    struct bytes line;             /* The method and the target. */
    struct buf headers;            /* Whole lines. */
    struct bytes body;
};

struct session {
    const struct http_protocol *template;
    uint64_t key_count;
    struct prng prng;
    bool has_used_key; /* The request that is being encoded has had its first {number}. */
    struct buf body;   /* Of that request. */
    struct buf past;
    struct buf due; /* A queue of the times of the requests in flight. */
};

/* Returns what precedes `separator`, or everything, and removes both from `rest`. */
static struct bytes take_until(struct bytes *rest, const char *separator)
{
    const uint8_t *end = memmem(rest->data, rest->size, separator, strlen(separator));
    const struct bytes part = {rest->data, end != NULL ? (size_t)(end - rest->data) : rest->size};
    const size_t taken = part.size + (end != NULL ? strlen(separator) : 0);
    *rest = bytes_of(rest->data + taken, rest->size - taken);
    return part;
}

static bool take_prefix(struct bytes *rest, const char *prefix)
{
    if (!bytes_starts_with(*rest, prefix)) {
        return false;
    }
    *rest = bytes_of(rest->data + strlen(prefix), rest->size - strlen(prefix));
    return true;
}

/* --- Requests --------------------------------------------------------------------------------- */

static void append_number(struct session *session,
                          const struct load_request *request,
                          struct buf *out)
{
    if (session->has_used_key) {
        buf_append_format(out, "%0*llu", KEY_DIGITS,
                          (unsigned long long)prng_below(&session->prng, session->key_count));
        return;
    }
    buf_append(out, bytes_of(request->key + LOAD_KEY_SIZE - KEY_DIGITS, KEY_DIGITS));
    session->has_used_key = true;
}

static void append_as_text(struct buf *out, struct bytes value)
{
    uint8_t *at = buf_reserve(out, value.size);
    for (size_t i = 0; i < value.size; i++) {
        at[i] = (uint8_t)ALPHABET[value.data[i] % (sizeof ALPHABET - 1)];
    }
    buf_added(out, value.size);
}

static void expand(struct session *session,
                   struct bytes text,
                   const struct load_request *request,
                   struct buf *out)
{
    while (text.size > 0) {
        const size_t size = text.size;
        const struct bytes literal = take_until(&text, "{");
        buf_append(out, literal);
        if (take_prefix(&text, "number}")) {
            append_number(session, request, out);
        } else if (take_prefix(&text, "value}")) {
            append_as_text(out, request->value);
        } else if (take_prefix(&text, "past}")) {
            buf_append(out, buf_bytes(&session->past));
        } else if (literal.size < size) {
            buf_append_text(out, "{");
        }
    }
}

static void append(struct load_link *link, const struct load_request *request)
{
    struct session *session = link->state;
    session->has_used_key = false;
    expand(session, session->template->line, request, &link->out);
    buf_clear(&session->body);
    expand(session, session->template->body, request, &session->body);
    buf_append_format(&link->out, " HTTP/1.1\r\nHost: %s\r\nContent-Length: %zu\r\n", link->address,
                      buf_size(&session->body));
    buf_append(&link->out, buf_bytes(&session->template->headers));
    buf_append_text(&link->out, "\r\n");
    buf_append(&link->out, buf_bytes(&session->body));
    buf_append(&session->due, bytes_of(&request->due_us, sizeof request->due_us));
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Reads a head as Quorate prints it. Returns Q_OK, Q_EAGAIN until the body is whole, or Q_EPROTO.
 */
static int take_answer(struct buf *in, int64_t *out_status, struct bytes *out_body)
{
    struct bytes rest = buf_bytes(in);
    struct bytes head = take_until(&rest, "\r\n\r\n");
    if (head.size == buf_size(in)) {
        return Q_EAGAIN;
    }
    int64_t status = 0;
    if (!take_prefix(&head, "HTTP/1.1 ") || !bytes_to_int64(take_until(&head, " "), &status)) {
        return Q_EPROTO;
    }
    int64_t size = 0;
    while (head.size > 0) {
        struct bytes line = take_until(&head, "\r\n");
        if (take_prefix(&line, "Transfer-Encoding:") ||
            (take_prefix(&line, "Content-Length: ") && !bytes_to_int64(line, &size))) {
            return Q_EPROTO;
        }
    }
    if (rest.size < (size_t)size) {
        return Q_EAGAIN;
    }
    *out_status = status;
    *out_body = bytes_of(rest.data, (size_t)size);
    buf_trim(in, buf_size(in) - rest.size + (size_t)size);
    return Q_OK;
}

/* The member is "causal-metadata" in `sharded`, and "causal_payload" in `partitioned`. */
static void keep_past(struct session *session, struct bytes body)
{
    (void)take_until(&body, "\"causal"); /* Only skipped. */
    (void)take_until(&body, "\":\"");    /* The rest of the member's name. */
    if (body.size > 0) {
        buf_clear(&session->past);
        buf_append(&session->past, take_until(&body, "\""));
    }
}

static enum load_outcome outcome_of(int64_t status, struct bytes body)
{
    if (status == 404) {
        return LOAD_MISS;
    }
    (void)take_until(&body, "\"error\":"); /* Only skipped. */
    return status >= 300 || body.size > 0 ? LOAD_ERROR : LOAD_DONE;
}

static int take(struct load_link *link, struct load_reply *out_reply)
{
    struct session *session = link->state;
    int64_t status = 0;
    struct bytes body = {0};
    const int err = take_answer(&link->in, &status, &body);
    if (err != Q_OK) {
        return err;
    }
    if (buf_size(&session->due) == 0) {
        return Q_EPROTO;
    }
    keep_past(session, body);
    out_reply->outcome = outcome_of(status, body);
    out_reply->error = body;
    memcpy(&out_reply->due_us, buf_bytes(&session->due).data, sizeof out_reply->due_us);
    buf_trim(&session->due, sizeof out_reply->due_us);
    return Q_OK;
}

/* --- Connections ------------------------------------------------------------------------------ */

static bool open_link(struct load_link *link,
                      const struct load_plan *plan,
                      char error[LOAD_ERROR_SIZE])
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)plan->timeout_ms;
    if (socket_dial(link->address, NULL, until_ms, &link->transport, error, LOAD_ERROR_SIZE) !=
        Q_OK) {
        return false;
    }
    struct session *session = heap_alloc(sizeof *session);
    session->template = (const struct http_protocol *)plan->protocol;
    session->key_count = plan->key_count;
    prng_init(&session->prng, clock_monotonic_us() << 16 | (uint16_t)link->transport.fd);
    link->state = session;
    return true;
}

static void free_state(void *state)
{
    struct session *session = state;
    buf_deinit(&session->body);
    buf_deinit(&session->past);
    buf_deinit(&session->due);
    heap_free(session);
}

int main(int argc, char **argv)
{
    if (argc < 2 || argv[1][0] == '\0' || argv[1][0] == '-') {
        (void)fputs("usage: http_load 'METHOD TARGET...' [flags of quorate bench]\n", stderr);
        return CLI_USAGE;
    }
    struct http_protocol http = {
        .protocol = {.open = open_link, .free_state = free_state, .append = append, .take = take},
        .body = bytes_of_text(argv[1])};
    struct bytes head = take_until(&http.body, "\n\n");
    http.line = take_until(&head, "\n");
    while (head.size > 0) {
        buf_append(&http.headers, take_until(&head, "\n"));
        buf_append_text(&http.headers, "\r\n");
    }
    credentials_append_header(&http.headers);
    const int code = bench_load_main(&http.protocol, argc - 2, argv + 2, environ);
    buf_deinit(&http.headers);
    return code;
}

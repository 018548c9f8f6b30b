#include "sim/dialect/sockets.h"

#include "base/os/heap.h"
#include "front/http/json_scan.h"
#include "sim/dialect/driver.h"

#include <stdio.h>

#define TRACED_SIZE_MAX 400
/* The arguments for "%.*s". */
#define TRACED(buf)                                                                                \
    (int)(buf_size(buf) < TRACED_SIZE_MAX ? buf_size(buf) : TRACED_SIZE_MAX),                      \
        (const char *)buf_bytes(buf).data

static void on_output(void *context, struct session *session)
{
    (void)context; /* sockets_step polls every session. */
    (void)session;
}

static void wake_reader(const struct testbed_socket *socket)
{
    if (socket->reader != NULL) {
        socket->reader->wake_at_ms = 0;
    }
}

static void move_bytes(struct testbed *bed, struct testbed_socket *socket)
{
    const size_t size = buf_size(&socket->out);
    if (size > 0 && !bed->hosts[socket->place].is_ending) {
        memcpy(session_input_reserve(socket->session, size), buf_bytes(&socket->out).data, size);
        session_input_added(socket->session, size);
        buf_clear(&socket->out);
        testnet_touch(&bed->testnet, socket->place);
    }
    struct buf *output = session_output(socket->session);
    if (buf_size(output) > 0) {
        testbed_note(bed, buf_bytes(output));
        buf_append(&socket->in, buf_bytes(output));
        buf_trim(output, buf_size(output));
        session_resume(socket->session);
        wake_reader(socket);
    }
}

/* What follows the first occurrence of `text`; its data is NULL if there is none. */
static struct bytes find_after(struct bytes bytes, const char *text)
{
    const uint8_t *at = memmem(bytes.data, bytes.size, text, strlen(text));
    if (at == NULL) {
        return bytes_of(NULL, 0);
    }
    at += strlen(text);
    return bytes_of(at, bytes.size - (size_t)(at - bytes.data));
}

/* False while the answer is incomplete. */
static bool parse_answer(struct bytes in, struct http_trip *trip)
{
    const struct bytes body = find_after(in, "\r\n\r\n");
    int64_t status = 0;
    int64_t size = 0;
    if (body.data == NULL || !bytes_to_int64(bytes_of(in.data + strlen("HTTP/1.1 "), 3), &status)) {
        return false;
    }
    buf_clear(&trip->answer_head);
    buf_append(&trip->answer_head, bytes_of(in.data, in.size - body.size));
    (void)bytes_to_int64(http_trip_header(trip, "Content-Length"), &size); /* A 204 has none. */
    if (body.size != (size_t)size) {
        return false;
    }
    buf_append(&trip->answer, body);
    trip->status = (int)status;
    return true;
}

struct testbed_socket *sockets_open(struct testbed *bed, node_id place, enum session_kind kind)
{
    if (place != TESTBED_MANAGER && testnet_node(&bed->testnet, place) == NULL) {
        return NULL;
    }
    struct testbed_socket *socket = heap_alloc(sizeof *socket);
    socket->place = place;
    socket->session = session_new(&bed->hosts[place].front, kind, "10.1.0.1:1", on_output, NULL);
    if (kind == SESSION_HTTP) {
        session_set_dialect(socket->session,
                            place == TESTBED_MANAGER ? bed->manager_http : bed->driver->http);
    }
    list_init(&socket->link);
    list_append(&bed->sockets, &socket->link);
    return socket;
}

void sockets_close(struct testbed_socket *socket)
{
    socket->is_closed = true;
}

bool sockets_await(struct testbed *bed, struct testbed_socket *socket, uint64_t until_ms)
{
    const size_t size = buf_size(&socket->in);
    if (socket->session != NULL && testbed_now(bed) < until_ms) {
        socket->reader = bed->running;
        testbed_sleep(bed, until_ms - testbed_now(bed));
        socket->reader = NULL;
    }
    return buf_size(&socket->in) > size;
}

void sockets_reset(struct testbed *bed, node_id place)
{
    for (struct list *link = bed->sockets.next; link != &bed->sockets; link = link->next) {
        struct testbed_socket *socket = LIST_ITEM(link, struct testbed_socket, link);
        if (socket->place == place) {
            session_free(socket->session);
            socket->session = NULL;
            wake_reader(socket);
        }
    }
}

void sockets_step(struct testbed *bed)
{
    struct list *link = bed->sockets.next;
    while (link != &bed->sockets) {
        struct testbed_socket *socket = LIST_ITEM(link, struct testbed_socket, link);
        link = link->next;
        if (testbed_now(bed) < bed->testnet.places[socket->place].paused_until_ms) {
            continue;
        }
        if (socket->is_closed && (socket->session == NULL || buf_size(&socket->out) == 0)) {
            list_remove(&socket->link);
            session_free(socket->session);
            buf_deinit(&socket->in);
            buf_deinit(&socket->out);
            heap_free(socket);
        } else if (socket->session != NULL) {
            move_bytes(bed, socket);
        }
    }
}

void http_trip_deinit(struct http_trip *trip)
{
    buf_deinit(&trip->path);
    buf_deinit(&trip->headers);
    buf_deinit(&trip->body);
    buf_deinit(&trip->answer_head);
    buf_deinit(&trip->answer);
}

int http_trip_send(struct testbed *bed, node_id place, struct http_trip *trip)
{
    buf_clear(&trip->answer_head);
    buf_clear(&trip->answer);
    struct testbed_socket *socket = sockets_open(bed, place, SESSION_HTTP);
    trip->status = socket != NULL ? HTTP_NO_ANSWER : HTTP_NOT_SENT;
    if (socket == NULL) {
        return trip->status;
    }
    buf_append_format(&socket->out, "%s ", trip->method);
    buf_append(&socket->out, buf_bytes(&trip->path));
    buf_append_format(&socket->out, " HTTP/1.1\r\nHost: 10.0.0.%u\r\n", place);
    buf_append(&socket->out, buf_bytes(&trip->headers));
    buf_append_format(&socket->out, "Content-Length: %zu\r\n\r\n", buf_size(&trip->body));
    buf_append(&socket->out, buf_bytes(&trip->body));
    const uint64_t until_ms =
        testbed_now(bed) + (trip->timeout_ms != 0 ? trip->timeout_ms : SOCKET_PATIENCE_MS);
    bool is_whole = false;
    while (!is_whole && sockets_await(bed, socket, until_ms)) {
        is_whole = parse_answer(buf_bytes(&socket->in), trip);
    }
    sockets_close(socket);
    testbed_trace(bed, "http at %u: %s %.*s %.*s -> %d %.*s", place, trip->method,
                  TRACED(&trip->path), TRACED(&trip->body), trip->status, TRACED(&trip->answer));
    if (trip->timeout_ms == 0 && testbed_now(bed) >= until_ms) {
        violation_report(&bed->violation, "deadline", "host %u never answers %s %.*s", place,
                         trip->method, TRACED(&trip->path));
    }
    return trip->status;
}

bool http_trip_contains(const struct http_trip *trip, const char *text)
{
    return find_after(buf_bytes(&trip->answer), text).data != NULL;
}

struct bytes http_trip_header(const struct http_trip *trip, const char *name)
{
    char start[64];
    (void)snprintf(start, sizeof start, "\r\n%s: ", name);
    struct bytes value = find_after(buf_bytes(&trip->answer_head), start);
    if (value.data != NULL) {
        value.size -= find_after(value, "\r").size + 1;
    }
    return value;
}

struct bytes http_trip_member(const struct http_trip *trip, const char *name)
{
    struct json_member member = {.name = name};
    struct json_fault fault;
    return json_scan(buf_bytes(&trip->answer), &member, 1, &fault) ? member.value
                                                                   : bytes_of(NULL, 0);
}

void http_trip_take_string(struct testbed *bed,
                           const struct http_trip *trip,
                           const char *name,
                           struct buf *out)
{
    buf_clear(out);
    if (!json_scan_string(http_trip_member(trip, name), out)) {
        (void)http_trip_unexpected(bed, trip); /* The run has failed. */
    }
}

enum history_outcome http_trip_unexpected(struct testbed *bed, const struct http_trip *trip)
{
    if (trip->status > HTTP_NO_ANSWER) {
        violation_report(&bed->violation, "protocol", "%s %.*s %.*s is answered with %d %.*s",
                         trip->method, TRACED(&trip->path), TRACED(&trip->body), trip->status,
                         TRACED(&trip->answer));
    }
    return trip->status == HTTP_NOT_SENT ? HISTORY_FAILED : HISTORY_UNKNOWN;
}

int64_t http_trip_get_number(struct testbed *bed, node_id place, const char *path, const char *name)
{
    struct http_trip trip = {.method = "GET"};
    int64_t number = -1;
    buf_append_text(&trip.path, path);
    if (http_trip_send(bed, place, &trip) == 200) {
        const struct bytes value = http_trip_member(&trip, name);
        if (!bytes_to_int64(value, &number) && bytes_starts_with(value, "[")) {
            number = (int64_t)json_scan_array_size(value);
        }
    }
    http_trip_deinit(&trip);
    return number;
}

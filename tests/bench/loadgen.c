/* `quorate bench` with one more protocol: that of etcd, gRPC over cleartext HTTP/2.
 *
 * usage: loadgen resp|etcd [flags of quorate bench]
 *
 * etcd is not measured through its slower JSON gateway. Here is as much of RFC 9113 and 7541 as Put
 * and Range need. Headers are indexed from the second request on, as a real client's are. Those of
 * replies are not decoded: gRPC ends a call that failed without a DATA frame.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/socket.h"
#include "cli/load/protocol.h"
#include "server/commands/commands.h"

#include <poll.h>
#include <unistd.h>

#define HEAD_SIZE            9
#define HTTP2_FRAME_SIZE_MAX 16384
#define FIRST_WINDOW         65535
#define OUR_WINDOW           (1u << 30) /* So that it never holds the server back. */
#define INITIAL_WINDOW_SIZE  4          /* A setting. */
#define STATIC_HEADERS       61
#define GRPC_PREFIX_SIZE     5

enum frame_type { DATA, HEADERS, RST_STREAM = 3, SETTINGS, PING = 6, GOAWAY, WINDOW_UPDATE };
enum frame_flag { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
enum header { PUT_PATH, RANGE_PATH, AUTHORITY, CONTENT_TYPE, TE, HEADER_COUNT };

static const char *const HEADER_TEXTS[HEADER_COUNT][2] = {{":path", "/etcdserverpb.KV/Put"},
                                                          {":path", "/etcdserverpb.KV/Range"},
                                                          {":authority", "etcd"},
                                                          {"content-type", "application/grpc"},
                                                          {"te", "trailers"}};

struct frame {
    uint8_t type;
    uint8_t flags;
    uint32_t stream;
    struct bytes payload;
};

struct stream {
    uint32_t id; /* 0: free. */
    bool is_read;
    enum load_outcome outcome;
    uint64_t due_us;
    int64_t credit; /* Its window, less the initial one, which the server may change. */
    struct buf unsent;
};

struct session {
    uint32_t next_id;
    int64_t window;
    int64_t initial_window;
    size_t received;               /* Since our window was last widened. */
    uint8_t entries[HEADER_COUNT]; /* Which entry of the server's table it became, from 1. */
    uint8_t entry_count;
    struct buf scratch;
    size_t stream_count;
    struct stream streams[];
};

static void append_big_endian(struct buf *out, uint64_t value, size_t width)
{
    buf_append_uint(out, __builtin_bswap64(value) >> (64 - 8 * width), width);
}

static uint32_t big_endian(const uint8_t *at, size_t width)
{
    uint32_t value = 0;
    for (size_t i = 0; i < width; i++) {
        value = value << 8 | at[i];
    }
    return value;
}

static void append_head(struct buf *out, size_t size, uint8_t type, uint8_t flags, uint32_t stream)
{
    append_big_endian(out, size << 16 | (size_t)type << 8 | flags, 5);
    append_big_endian(out, stream, 4);
}

static void widen_our_window(struct buf *out, size_t size)
{
    append_head(out, 4, WINDOW_UPDATE, 0, 0);
    append_big_endian(out, size, 4);
}

/* A string of protobuf; below 127 bytes, one of HPACK too. */
static void append_string(struct buf *out, struct bytes bytes)
{
    size_t rest = bytes.size;
    for (; rest >= 0x80; rest >>= 7) {
        buf_append_uint(out, (rest & 0x7f) | 0x80, 1);
    }
    buf_append_uint(out, rest, 1);
    buf_append(out, bytes);
}

static struct stream *find_stream(struct session *session, uint32_t id)
{
    for (size_t i = 0; i < session->stream_count; i++) {
        if (session->streams[i].id == id) {
            return &session->streams[i];
        }
    }
    return NULL;
}

/* --- Requests --------------------------------------------------------------------------------- */

static void append_headers(struct session *session, const struct stream *stream, struct buf *out)
{
    const enum header headers[] = {stream->is_read ? RANGE_PATH : PUT_PATH, AUTHORITY, CONTENT_TYPE,
                                   TE};
    struct buf *block = &session->scratch;
    buf_clear(block);
    buf_append_text(block, "\x83\x86"); /* :method POST, :scheme http. */
    for (size_t i = 0; i < sizeof headers / sizeof headers[0]; i++) {
        uint8_t *entry = &session->entries[headers[i]];
        if (*entry > 0) {
            buf_append_uint(block, 0x80u + STATIC_HEADERS + 1 + session->entry_count - *entry, 1);
            continue;
        }
        *entry = ++session->entry_count;
        buf_append_uint(block, 0x40, 1); /* A literal, to be indexed. */
        append_string(block, bytes_of_text(HEADER_TEXTS[headers[i]][0]));
        append_string(block, bytes_of_text(HEADER_TEXTS[headers[i]][1]));
    }
    append_head(out, buf_size(block), HEADERS, END_HEADERS, stream->id);
    buf_append(out, buf_bytes(block));
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* As much as both windows allow. */
static void append_data(struct session *session, struct stream *stream, struct buf *out)
{
    for (;;) {
        const struct bytes unsent = buf_bytes(&stream->unsent);
        const int64_t window = smaller(session->window, session->initial_window + stream->credit);
        const int64_t size = smaller(smaller(window, HTTP2_FRAME_SIZE_MAX), (int64_t)unsent.size);
        if (size <= 0) {
            return;
        }
        append_head(out, (size_t)size, DATA, (size_t)size == unsent.size ? END_STREAM : 0,
                    stream->id);
        buf_append(out, bytes_of(unsent.data, (size_t)size));
        buf_trim(&stream->unsent, (size_t)size);
        session->window -= size;
        stream->credit -= size;
    }
}

static void append(struct load_link *link, const struct load_request *request)
{
    struct session *session = link->state;
    struct stream *stream = find_stream(session, 0);
    Q_CHECK(stream != NULL);
    *stream = (struct stream){.id = session->next_id,
                              .is_read = request->is_read,
                              .outcome = LOAD_ERROR,
                              .due_us = request->due_us,
                              .unsent = stream->unsent};
    session->next_id += 2;
    append_headers(session, stream, &link->out);

    struct buf *message = &session->scratch;
    buf_clear(message);
    buf_append_text(message, "\x0a"); /* Field 1. */
    append_string(message, bytes_of(request->key, LOAD_KEY_SIZE));
    if (!request->is_read) {
        buf_append_text(message, "\x12"); /* Field 2. */
        append_string(message, request->value);
    }
    append_big_endian(&stream->unsent, buf_size(message), GRPC_PREFIX_SIZE);
    buf_append(&stream->unsent, buf_bytes(message));
    append_data(session, stream, &link->out);
}

/* --- Replies ---------------------------------------------------------------------------------- */

static bool take_frame(struct buf *in, struct frame *out_frame)
{
    const struct bytes all = buf_bytes(in);
    if (all.size < HEAD_SIZE || all.size < HEAD_SIZE + big_endian(all.data, 3)) {
        return false;
    }
    *out_frame = (struct frame){.type = all.data[3],
                                .flags = all.data[4],
                                .stream = big_endian(all.data + 5, 4),
                                .payload = bytes_of(all.data + HEAD_SIZE, big_endian(all.data, 3))};
    buf_trim(in, HEAD_SIZE + out_frame->payload.size);
    return true;
}

static void on_connection_frame(struct session *session, const struct frame *frame, struct buf *out)
{
    const struct bytes payload = frame->payload;
    if (frame->type == SETTINGS && (frame->flags & ACK) == 0) {
        for (size_t at = 0; at + 6 <= payload.size; at += 6) {
            if (big_endian(payload.data + at, 2) == INITIAL_WINDOW_SIZE) {
                session->initial_window = big_endian(payload.data + at + 2, 4);
            }
        }
        append_head(out, 0, SETTINGS, ACK, 0);
    } else if (frame->type == PING && (frame->flags & ACK) == 0) {
        append_head(out, payload.size, PING, ACK, 0);
        buf_append(out, payload);
    } else if (frame->type == WINDOW_UPDATE && payload.size == 4) {
        session->window += big_endian(payload.data, 4);
    }
    for (size_t i = 0; i < session->stream_count; i++) {
        append_data(session, &session->streams[i], out);
    }
}

/* A RangeResponse without a key is its first field alone: a tag, a size, and the header. */
static bool is_miss(struct bytes data)
{
    return data.size >= GRPC_PREFIX_SIZE + 2 &&
           big_endian(data.data + 1, 4) == 2u + data.data[GRPC_PREFIX_SIZE + 1];
}

/* True: the stream has ended. */
static bool on_stream_frame(struct session *session,
                            struct stream *stream,
                            const struct frame *frame,
                            struct buf *out)
{
    if (frame->type == WINDOW_UPDATE && frame->payload.size == 4) {
        stream->credit += big_endian(frame->payload.data, 4);
        append_data(session, stream, out);
    } else if (frame->type == DATA) {
        session->received += frame->payload.size;
        if (stream->outcome == LOAD_ERROR) {
            stream->outcome = stream->is_read && is_miss(frame->payload) ? LOAD_MISS : LOAD_DONE;
        }
    } else if (frame->type == RST_STREAM) {
        stream->outcome = LOAD_ERROR;
        return true;
    }
    return frame->type == HEADERS && (frame->flags & END_STREAM) != 0;
}

static int take(struct load_link *link, struct load_reply *out_reply)
{
    struct session *session = link->state;
    struct frame frame;
    while (take_frame(&link->in, &frame)) {
        if (frame.type == GOAWAY) {
            return Q_EPROTO;
        }
        if (frame.stream == 0) {
            on_connection_frame(session, &frame, &link->out);
            continue;
        }
        struct stream *stream = find_stream(session, frame.stream);
        if (stream != NULL && on_stream_frame(session, stream, &frame, &link->out)) {
            *out_reply = (struct load_reply){.outcome = stream->outcome,
                                             .error = bytes_of_text("a gRPC error"),
                                             .due_us = stream->due_us};
            stream->id = 0;
            buf_clear(&stream->unsent);
            return Q_OK;
        }
    }
    if (session->received >= OUR_WINDOW / 2) {
        widen_our_window(&link->out, session->received);
        session->received = 0;
    }
    return Q_EAGAIN;
}

/* --- Connections ------------------------------------------------------------------------------ */

static bool open_link(struct load_link *link,
                      const struct load_plan *plan,
                      char error[LOAD_ERROR_SIZE])
{
    if (strcmp(plan->keyspace, "0") != 0 || plan->level[0] != '\0') {
        (void)snprintf(error, LOAD_ERROR_SIZE, "etcd takes neither --keyspace nor --level");
        return false;
    }
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)plan->timeout_ms;
    const struct transport_tls *tls = NULL;
    if (!cli_tls_transport(&tls, error, LOAD_ERROR_SIZE) ||
        socket_dial(link->address, tls, until_ms, &link->transport, error, LOAD_ERROR_SIZE) !=
            Q_OK) {
        return false;
    }
    struct session *session = heap_alloc(sizeof *session + plan->pipeline * sizeof(struct stream));
    session->next_id = 1;
    session->window = FIRST_WINDOW;
    session->initial_window = FIRST_WINDOW;
    session->stream_count = plan->pipeline;
    link->state = session;
    buf_append_text(&link->out, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    append_head(&link->out, 6, SETTINGS, 0, 0);
    append_big_endian(&link->out, INITIAL_WINDOW_SIZE, 2);
    append_big_endian(&link->out, OUR_WINDOW, 4);
    widen_our_window(&link->out, OUR_WINDOW);
    /* A new connection is costly to etcd, and that must not fall into the run. What fails here
     * fails again there, and is told then. */
    if (socket_send(&link->transport, buf_bytes(&link->out), &link->in, until_ms) == Q_OK) {
        (void)socket_receive(&link->transport, &link->in, until_ms);
    }
    buf_clear(&link->out);
    return true;
}

static void free_state(void *state)
{
    struct session *session = state;
    for (size_t i = 0; i < session->stream_count; i++) {
        buf_deinit(&session->streams[i].unsent);
    }
    buf_deinit(&session->scratch);
    heap_free(session);
}

int main(int argc, char **argv)
{
    static const struct load_protocol etcd = {
        .open = open_link, .free_state = free_state, .append = append, .take = take};
    const bool is_etcd = argc > 1 && strcmp(argv[1], "etcd") == 0;
    if (!is_etcd && (argc < 2 || strcmp(argv[1], "resp") != 0)) {
        (void)fputs("usage: loadgen resp|etcd [flags of quorate bench]\n", stderr);
        return CLI_USAGE;
    }
    return bench_load_main(is_etcd ? &etcd : &load_resp, argc - 2, argv + 2, environ);
}

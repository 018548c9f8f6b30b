#include "net/peer_link.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/dialer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#define BACKOFF_FIRST_MS      50
#define BACKOFF_MAX_MS        500
#define UNACKNOWLEDGED_MAX_MS 3000
/* An empty node on a loopback address waits only 250 ms for its cluster to dial. These are the
 * pause between failed dials of such an address, and the longest pause after a short connection. */
#define BACKOFF_LOOPBACK_MS     50
#define BACKOFF_LOOPBACK_MAX_MS 100
/* While dialling fails, a new reason is logged at most this often. */
#define REASON_EVERY_MS 5000
/* A connection that ends sooner was refused by the peer (another cluster, a wrong list): dialling
 * it anew at once, and saying so each time, would only make noise. */
#define SHORT_LIFE_MS 1000
/* A queue that grew past this is given back when empty. */
#define KEEP_SIZE ((size_t)16 * 1024 * 1024)
/* Of the queue, what is encrypted for one write. With TLS headers it fits a 256 KiB buffer. */
#define SEAL_SIZE ((size_t)240 * 1024)

enum link_state { LINK_WAITING, LINK_DIALLING, LINK_HANDSHAKING, LINK_CONNECTED, LINK_BREAKING };

struct peer_link {
    uv_tcp_t socket; /* Open in HANDSHAKING, CONNECTED and BREAKING. */
    uv_timer_t timer;
    struct dialer *dialer; /* Owned until it is closing. */
    uv_write_t write;
    struct loop_work work;
    struct loop *loop;
    struct peer_link_options options;
    enum link_state state;
    struct buf queue;   /* Owned. Sealed frames, and at its end maybe one being made. */
    struct buf writing; /* Owned. What uv_write has in hand while is_writing. */
    size_t message_at;  /* Size of `queue` when the current message began. */
    bool is_control;
    bool is_writing;
    bool in_message;
    bool is_closing;
    bool timer_is_open;
    uint32_t backoff_ms;
    uint32_t failures;    /* Dials in a row without success: only the first is logged. */
    uint32_t short_lives; /* Connections in a row that ended at once; likewise. */
    uint64_t connected_at_ms;
    char reason[DIALER_REASON_SIZE]; /* Of the failure that was logged last. */
    uint64_t reason_at_ms;
    struct peer_link_stats stats;
    /* The peer seldom writes here; reading also tells us when it hangs up. */
    uint8_t input[PEER_BACK_SIZE_MAX];
    size_t input_size;
    bool ignores_input; /* Of this connection: it has brought something other than such frames. */
    struct tls_channel *tls; /* Owned; NULL = this connection is plain. */
    uint8_t ciphertext[4096];
    bool has_answered;    /* In this handshake. */
    bool was_turned_down; /* The last handshake failed: another address may be the right one. */
    bool tries_plain;     /* At the next dial. */
};

static void dial_later(struct peer_link *link);

static void release(struct peer_link *link)
{
    if (link->is_closing && link->state == LINK_WAITING && !link->timer_is_open) {
        buf_deinit(&link->queue);
        buf_deinit(&link->writing);
        heap_free(link);
    }
}

static void socket_closed(uv_handle_t *handle)
{
    struct peer_link *link = handle->data;
    link->state = LINK_WAITING;
    link->is_writing = false;
    buf_clear(&link->writing);
    tls_channel_free(link->tls);
    link->tls = NULL;
    if (link->is_closing) {
        release(link);
    } else {
        dial_later(link);
    }
}

static void note_life(struct peer_link *link)
{
    if (clock_monotonic_ms() - link->connected_at_ms < SHORT_LIFE_MS) {
        link->short_lives++;
    } else {
        link->short_lives = 0;
        link->backoff_ms = BACKOFF_FIRST_MS;
    }
}

static void note_failure(struct peer_link *link, const char *reason)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_news =
        strcmp(reason, link->reason) != 0 && now_ms >= link->reason_at_ms + REASON_EVERY_MS;
    if ((link->failures++ == 0 || is_news) && !link->is_control) {
        (void)snprintf(link->reason, sizeof link->reason, "%s", reason);
        link->reason_at_ms = now_ms;
        log_event(LOG_WARN, "peer_unreachable", "peer=%u address=\"%s:%u\" reason=\"%s\"",
                  link->options.peer, link->options.address.host, link->options.address.port,
                  reason);
    }
}

static void give_up_handshake(struct peer_link *link, const char *reason)
{
    if (!link->is_closing) {
        char text[DIALER_REASON_SIZE];
        (void)snprintf(text, sizeof text, "TLS: %s", reason);
        if (!link->tries_plain) {
            note_failure(link, text);
            link->was_turned_down = true;
        }
        (void)uv_timer_stop(&link->timer);
    }
    link->state = LINK_BREAKING;
    loop_unmark(&link->work);
    uv_close((uv_handle_t *)&link->socket, socket_closed);
}

/* The connection is over. */
static void break_off(struct peer_link *link, const char *reason)
{
    if (link->state == LINK_HANDSHAKING) {
        give_up_handshake(link, reason);
    }
    if (link->state != LINK_CONNECTED) {
        return;
    }
    if (!link->is_closing && link->short_lives == 0 && !link->is_control) {
        log_event(LOG_WARN, "peer_lost", "peer=%u address=\"%s:%u\" reason=\"%s\"",
                  link->options.peer, link->options.address.host, link->options.address.port,
                  reason);
    }
    note_life(link);
    link->state = LINK_BREAKING;
    loop_unmark(&link->work);
    uv_close((uv_handle_t *)&link->socket, socket_closed);
    if (!link->in_message) {
        buf_clear(&link->queue);
    }
    if (!link->is_closing) {
        link->options.changed(link->options.context, link->options.peer, false);
    }
}

static void break_with_error(struct peer_link *link, int error)
{
    link->stats.timeouts += error == UV_ETIMEDOUT;
    break_off(link, error == UV_EOF ? "closed by the peer" : uv_strerror(error));
}

static void reserve(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)suggested;
    struct peer_link *link = handle->data;
    if (link->tls != NULL) {
        *out = uv_buf_init((char *)link->ciphertext, sizeof link->ciphertext);
        return;
    }
    *out = uv_buf_init((char *)link->input + link->input_size,
                       (unsigned)(sizeof link->input - link->input_size));
}

static void take_frames(struct peer_link *link)
{
    const struct peer_link_options *options = &link->options;
    while (!link->ignores_input && !link->is_closing) {
        struct frame frame;
        size_t size = 0;
        const int result = frame_parse(bytes_of(link->input, link->input_size), &frame, &size);
        if (result == Q_EAGAIN && link->input_size < sizeof link->input) {
            return;
        }
        if (result != Q_OK || options->receive == NULL || frame.from != options->peer ||
            !frame_is_for(&frame, options->self(options->context))) {
            link->ignores_input = true;
            break;
        }
        options->receive(options->context, &frame);
        link->input_size -= size;
        memmove(link->input, link->input + size, link->input_size);
    }
    link->input_size = 0;
}

static void on_written(uv_write_t *request, int status)
{
    struct peer_link *link = request->data;
    link->is_writing = false;
    buf_recycle(&link->writing, KEEP_SIZE);
    if (status != 0) {
        break_with_error(link, status);
    } else if (!link->is_closing) {
        loop_mark(link->loop, LOOP_PEERS, &link->work);
    }
}

/* Leaves `output` empty: what the socket does not take now is handed to uv_write. */
static void write_all(struct peer_link *link, struct buf *output)
{
    const struct bytes all = buf_bytes(output);
    if (link->is_writing || all.size == 0) {
        return;
    }
    /* uv_buf_t has no const; writing only reads. */
    uv_buf_t piece = {.base = (char *)(uintptr_t)all.data, .len = all.size};
    const int written = uv_try_write((uv_stream_t *)&link->socket, &piece, 1);
    if (written < 0 && written != UV_EAGAIN) {
        break_with_error(link, written);
        return;
    }
    buf_trim(output, written > 0 ? (size_t)written : 0);
    if (buf_size(output) == 0) {
        return;
    }
    const struct buf spare = link->writing;
    link->writing = *output;
    *output = spare;
    const struct bytes rest = buf_bytes(&link->writing);
    piece = (uv_buf_t){.base = (char *)(uintptr_t)rest.data, .len = rest.size};
    link->is_writing = true;
    link->write.data = link;
    const int result = uv_write(&link->write, (uv_stream_t *)&link->socket, &piece, 1, on_written);
    if (result != 0) {
        break_off(link, uv_strerror(result));
    }
}

static void flush_tls(struct peer_link *link)
{
    if (!tls_channel_revalidate(link->tls, link->options.tls)) {
        break_off(link, "its CA is no longer trusted");
        return;
    }
    do {
        if (!tls_channel_seal(link->tls, &link->queue, SEAL_SIZE)) {
            break_off(link, tls_stream_error(link->tls->stream));
            return;
        }
        write_all(link, &link->tls->out);
    } while (link->state == LINK_CONNECTED && !link->is_writing && buf_size(&link->queue) > 0);
}

static void flush(struct loop_work *work)
{
    struct peer_link *link = LIST_ITEM(work, struct peer_link, work);
    if ((link->state != LINK_CONNECTED && link->state != LINK_HANDSHAKING) || link->is_writing) {
        return;
    }
    Q_CHECK(!link->in_message);
    if (link->tls != NULL) {
        flush_tls(link);
    } else {
        write_all(link, &link->queue);
    }
    if (buf_size(&link->queue) == 0) {
        buf_recycle(&link->queue, KEEP_SIZE);
    }
}

static void become_connected(struct peer_link *link)
{
    link->state = LINK_CONNECTED;
    link->connected_at_ms = clock_monotonic_ms();
    link->failures = 0;
    link->was_turned_down = false;
    link->input_size = 0;
    link->ignores_input = false;
    link->stats.connects++;
    if (link->short_lives == 0 && !link->is_control) {
        log_event(LOG_INFO, "peer_connected", "peer=%u address=\"%s:%u\" tls=%d",
                  link->options.peer, link->options.address.host, link->options.address.port,
                  link->tls != NULL);
    }
    link->options.changed(link->options.context, link->options.peer, true);
}

static void take_ciphertext(struct peer_link *link, struct bytes ciphertext)
{
    struct tls_stream *stream = link->tls->stream;
    if (!tls_channel_feed(link->tls, ciphertext)) {
        write_all(link, &link->tls->out); /* The alert tells the peer why. */
        break_off(link, tls_stream_error(stream));
        return;
    }
    loop_mark(link->loop, LOOP_PEERS, &link->work);
    if (link->state == LINK_HANDSHAKING && link->tls->is_established) {
        (void)uv_timer_stop(&link->timer);
        become_connected(link);
    }
    for (bool has_more = true; has_more && link->state == LINK_CONNECTED;) {
        const size_t room = sizeof link->input - link->input_size;
        const ssize_t size = tls_stream_read(stream, link->input + link->input_size, room);
        has_more = size == (ssize_t)room;
        link->input_size += size > 0 ? (size_t)size : 0;
        take_frames(link);
    }
    if (tls_stream_has_ended(stream)) {
        break_off(link, tls_stream_error(stream));
    }
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *room)
{
    struct peer_link *link = stream->data;
    if (size < 0 && link->state == LINK_HANDSHAKING && !link->has_answered) {
        link->tries_plain = link->options.tls->allows_plain;
        break_off(link, "it hung up without an answer; does it run without TLS?");
    } else if (size < 0) {
        break_with_error(link, (int)size);
    } else if (link->tls == NULL) {
        link->input_size += (size_t)size;
        take_frames(link);
    } else if (size > 0) {
        link->has_answered = true;
        take_ciphertext(link, bytes_of(room->base, (size_t)size));
    }
}

static void handshake_timed_out(uv_timer_t *timer)
{
    break_off(timer->data, "the handshake took too long");
}

static void begin_handshake(struct peer_link *link)
{
    link->state = LINK_HANDSHAKING;
    link->has_answered = false;
    link->tls = tls_channel_new(link->options.tls, TLS_DIAL_NODE, link->options.address.host);
    (void)uv_timer_start(&link->timer, handshake_timed_out, TLS_HANDSHAKE_MS, 0);
    take_ciphertext(link, bytes_of_text(""));
}

static void on_dial_failed(void *context, const char *reason, bool is_refused)
{
    struct peer_link *link = context;
    note_failure(link, reason);
    link->tries_plain = false;
    link->was_turned_down = false;
    link->state = LINK_WAITING;
    dial_later(link);
    if (is_refused && link->options.refused != NULL) {
        link->options.refused(link->options.context, link->options.peer);
    }
}

static void on_dialled(void *context, int fd)
{
    struct peer_link *link = context;
    Q_CHECK(uv_tcp_init(loop_uv(link->loop), &link->socket) == 0);
    link->socket.data = link;
    const bool is_open = uv_tcp_open(&link->socket, fd) == 0;
    if (!is_open) {
        (void)close(fd);
    }
    if (!is_open || uv_read_start((uv_stream_t *)&link->socket, reserve, on_read) != 0) {
        link->state = LINK_BREAKING;
        uv_close((uv_handle_t *)&link->socket, socket_closed);
        return;
    }
    /* These fail only on a socket that is dead already; reading it will tell. */
    (void)uv_tcp_nodelay(&link->socket, 1);
    const unsigned timeout_ms = UNACKNOWLEDGED_MAX_MS;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    buf_clear(&link->queue);
    const bool is_plain = link->options.tls == NULL || link->tries_plain;
    link->tries_plain = false;
    if (is_plain) {
        become_connected(link);
    } else {
        begin_handshake(link);
    }
}

/* Frames of a node without a number are for whoever is there, so a wrong node takes them. */
static bool is_in_doubt(void *context)
{
    const struct peer_link *link = context;
    return link->options.self(link->options.context) == NODE_NONE;
}

static void on_moved(void *context)
{
    break_off(context, "its name has another address now");
}

static void dial(uv_timer_t *timer)
{
    struct peer_link *link = timer->data;
    link->state = LINK_DIALLING;
    dialer_start(link->dialer, link->short_lives > 0 || link->was_turned_down);
}

static void dial_later(struct peer_link *link)
{
    if (link->tries_plain) {
        (void)uv_timer_start(&link->timer, dial, 0, 0);
        return;
    }
    const bool is_loopback = address_names_loopback(link->options.address.host);
    const bool awaits_local_start = is_loopback && link->failures > 0 && !link->was_turned_down;
    const uint32_t wait_ms = awaits_local_start ? BACKOFF_LOOPBACK_MS : link->backoff_ms;
    const uint32_t max_ms = is_loopback ? BACKOFF_LOOPBACK_MAX_MS : BACKOFF_MAX_MS;
    link->backoff_ms = wait_ms * 2 < max_ms ? wait_ms * 2 : max_ms;
    link->stats.pause_ms = wait_ms;
    /* Jitter keeps nodes that lost each other at the same moment from dialling in step. */
    const uint32_t jitter_ms = (uint32_t)(clock_monotonic_us() % (wait_ms / 4 + 1));
    (void)uv_timer_start(&link->timer, dial, wait_ms - jitter_ms, 0);
}

struct peer_link *peer_link_new(struct loop *loop, const struct peer_link_options *options)
{
    struct peer_link *link = heap_alloc(sizeof *link);
    link->loop = loop;
    link->options = *options;
    if (link->options.queue_size_max == 0) {
        link->options.queue_size_max = PEER_QUEUE_SIZE_MAX;
    }
    link->backoff_ms = BACKOFF_FIRST_MS;
    const struct dialer_owner owner = {.context = link,
                                       .connected = on_dialled,
                                       .failed = on_dial_failed,
                                       .is_in_doubt = is_in_doubt,
                                       .moved = on_moved};
    link->is_control = options->control_address != NULL;
    link->dialer =
        dialer_new(loop, link->is_control ? options->control_address : &options->address, &owner);
    loop_work_init(&link->work, flush);
    (void)uv_timer_init(loop_uv(loop), &link->timer);
    link->timer.data = link;
    link->timer_is_open = true;
    (void)uv_timer_start(&link->timer, dial, 0, 0);
    return link;
}

static void timer_closed(uv_handle_t *handle)
{
    struct peer_link *link = handle->data;
    link->timer_is_open = false;
    release(link);
}

void peer_link_close(struct peer_link *link)
{
    if (link == NULL || link->is_closing) {
        return;
    }
    link->is_closing = true;
    loop_unmark(&link->work);
    uv_close((uv_handle_t *)&link->timer, timer_closed);
    dialer_close(link->dialer);
    if (link->state == LINK_DIALLING) {
        link->state = LINK_WAITING;
    } else {
        break_off(link, "shutting down");
    }
}

void peer_link_redial(struct peer_link *link)
{
    /* Not after a connection that was closed: two nodes that reject each other would spin. */
    if (link->failures == 0 || link->was_turned_down || link->is_closing) {
        return;
    }
    link->backoff_ms = BACKOFF_FIRST_MS; /* A dial that is under way may have come too early. */
    if (link->state == LINK_WAITING) {
        (void)uv_timer_start(&link->timer, dial, 0, 0);
    }
}

void peer_link_reset(struct peer_link *link)
{
    if (link->state == LINK_CONNECTED) {
        break_off(link, "the peer does not answer over this connection");
    }
}

struct buf *peer_link_begin(struct peer_link *link)
{
    Q_CHECK(!link->in_message);
    if (link->state != LINK_CONNECTED || link->is_closing) {
        return NULL;
    }
    if (buf_size(&link->queue) + buf_size(&link->writing) >= link->options.queue_size_max) {
        link->stats.dropped++;
        return NULL;
    }
    link->in_message = true;
    link->message_at = buf_size(&link->queue);
    (void)buf_reserve(&link->queue, FRAME_HEADER_SIZE);
    buf_added(&link->queue, FRAME_HEADER_SIZE);
    return &link->queue;
}

void peer_link_end(struct peer_link *link)
{
    Q_CHECK(link->in_message);
    link->in_message = false;
    const size_t size = buf_size(&link->queue) - link->message_at;
    const node_id self = link->options.self(link->options.context);
    const bool knows_peer = self != NODE_NONE && link->options.peer < LINK_NONMEMBER_FIRST;
    const struct frame frame = {
        .flags = link->is_control ? FRAME_CONTROL : 0,
        .cluster_id = link->options.cluster_id(link->options.context),
        .from = self,
        .to = knows_peer ? link->options.peer : NODE_NONE,
    };
    uint8_t *start = link->queue.data + link->queue.start + link->message_at;
    if (frame_seal(start, size, &frame) != Q_OK) {
        log_event(LOG_ERROR, "peer_message_too_big", "peer=%u bytes=%zu", link->options.peer, size);
        buf_chop_to(&link->queue, link->message_at);
        return;
    }
    link->stats.messages++;
    link->stats.bytes += size;
    loop_mark(link->loop, LOOP_PEERS, &link->work);
}

bool peer_link_is_connected(const struct peer_link *link)
{
    return link->state == LINK_CONNECTED;
}

bool peer_link_remote(const struct peer_link *link, struct sockaddr_storage *out_address)
{
    int size = (int)sizeof *out_address;
    return link->state == LINK_CONNECTED &&
           uv_tcp_getpeername(&link->socket, (struct sockaddr *)out_address, &size) == 0;
}

const char *peer_link_tls_host(const struct peer_link *link)
{
    return link->tls != NULL ? link->options.address.host : "";
}

struct peer_link_stats peer_link_stats(const struct peer_link *link)
{
    return link->stats;
}

const struct peer_link_options *peer_link_options(const struct peer_link *link)
{
    return &link->options;
}

#include "net/peer/peer_link.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/listener/connection.h"
#include "net/peer/peer_link_private.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#define BACKOFF_FIRST_MS      50
#define BACKOFF_MAX_MS        500
#define UNACKNOWLEDGED_MAX_MS 3000
/* An empty node on a loopback address waits only 250 ms for its cluster to dial it, so loopback
 * addresses are redialled faster. These are the pause between failed dials, and the longest pause
 * after a short-lived connection. */
#define BACKOFF_LOOPBACK_MS     50
#define BACKOFF_LOOPBACK_MAX_MS 100
/* While dialling fails, a new reason is logged at most this often. */
#define REASON_EVERY_MS 5000
/* A connection that ends sooner than this was rejected by the peer (another cluster, or a different
 * node list). Redialling immediately and logging each attempt would only make noise. */
#define SHORT_LIFE_MS 1000
/* A queue that has grown beyond this is freed when empty. */
#define KEEP_SIZE ((size_t)16 * 1024 * 1024)
/* A larger queue is moved to the carrier instead of copied, so that it is not in memory twice. */
#define COPY_SIZE_MAX ((size_t)512 * 1024)
/* The most queued bytes that are encrypted for one write. With TLS headers they fit into a 256 KiB
 * buffer. */
#define SEAL_SIZE ((size_t)240 * 1024)
/* The size of one read: the first if the peer may return frames, else the second. */
#define READ_SIZE       ((size_t)64 * 1024)
#define SMALL_READ_SIZE ((size_t)4 * 1024)

static void dial_later(struct peer_link *link);

static void release_link(struct peer_link *link)
{
    if (link->is_closing && link->state == LINK_WAITING && !link->timer_is_open) {
        buf_deinit(&link->queue);
        buf_deinit(&link->writing);
        buf_deinit(&link->greetings);
        buf_deinit(&link->input);
        buf_deinit(&link->ciphertext);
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
        release_link(link);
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

static size_t carrier_queue_size(const struct peer_link *link)
{
    return link->carrier != NULL ? buf_size(&link->carrier->out) : 0;
}

void link_log_loss(const struct peer_link *link, const char *reason)
{
    if (!link->is_closing && link->short_lives == 0 && !link->is_control) {
        log_event(LOG_WARN, "peer_lost", "peer=%u address=\"%s:%u\" reason=\"%s\"",
                  link->options.peer, link->options.address.host, link->options.address.port,
                  reason);
    }
}

void link_break_off(struct peer_link *link, const char *reason)
{
    if (link->state == LINK_HANDSHAKING) {
        give_up_handshake(link, reason);
    }
    if (link->state != LINK_CONNECTED) {
        return;
    }
    link_log_loss(link, reason);
    note_life(link);
    link->state = LINK_BREAKING;
    duplex_reset(&link->duplex);
    /* A carrier with queued frames is closed by become_connected. Until then it shows that a peer
     * whose proxy refuses connections is still running. */
    if (carrier_queue_size(link) == 0) {
        link_leave_carrier(link, false);
    }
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
    link_break_off(link, error == UV_EOF ? "closed by the peer" : uv_strerror(error));
}

/* After a hang-up, the peer's last frames may still be unread. The connection is then left open,
 * and reading finds the end after those frames. */
static void fail_write(struct peer_link *link, int error)
{
    if (link->state != LINK_CONNECTED || (error != UV_EPIPE && error != UV_ECONNRESET)) {
        break_with_error(link, error);
    }
}

static bool shares(const struct peer_link *link)
{
    return link->options.shares != NULL && link->options.shares(link->options.context);
}

static bool gets_returned_frames(const struct peer_link *link)
{
    const struct peer_link_options *options = &link->options;
    return options->peer < LINK_NONMEMBER_FIRST &&
           options->self(options->context) < options->peer && shares(link);
}

static size_t read_size(const struct peer_link *link)
{
    return gets_returned_frames(link) ? READ_SIZE : SMALL_READ_SIZE;
}

static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)suggested;
    struct peer_link *link = handle->data;
    const size_t size = read_size(link);
    uint8_t *room = link->tls != NULL ? buf_reserve(&link->ciphertext, size)
                                      : frame_input_reserve(&link->input, size);
    *out = uv_buf_init((char *)room, (unsigned)size);
}

static void take_greeting(struct peer_link *link, const struct frame *frame)
{
    const struct peer_link_options *options = &link->options;
    struct greeting *greeting = &link->greeting;
    const bool was_waiting = greeting->is_waiting;
    options->guard->receive(options->guard->context, options->peer, greeting, frame,
                            &link->greetings);
    loop_mark(link->loop, LOOP_PEERS, &link->work);
    if (greeting->is_proven && greeting->has_withheld) {
        greeting->has_withheld = false;
        link->is_up = false;
        options->changed(options->context, options->peer, false);
    }
    if (!link->is_up && was_waiting) {
        (void)uv_timer_stop(&link->timer);
        link->is_up = true;
        options->changed(options->context, options->peer, true);
    }
}

static void take_frame(struct peer_link *link, const struct frame *frame)
{
    if (greeting_trusts(&link->greeting, link->options.guard, frame) &&
        duplex_accept_returned(&link->duplex, link->is_control, frame, link_turn_ms(link))) {
        link->options.receive(link->options.context, frame);
    }
}

/* Returns false if the input is not a frame from the peer to this node. */
static bool take_frames(struct peer_link *link)
{
    const struct peer_link_options *options = &link->options;
    while (link->state == LINK_CONNECTED) {
        struct frame frame;
        size_t size = 0;
        const int result = frame_parse(buf_bytes(&link->input), &frame, &size);
        if (result == Q_EAGAIN) {
            return frame_announced_size(buf_bytes(&link->input)) <= PEER_BACK_SIZE_MAX ||
                   gets_returned_frames(link);
        }
        if (result == Q_OK && (frame.flags & FRAME_GREETING) != 0 && options->guard != NULL &&
            buf_size(&link->greetings) < SMALL_READ_SIZE) {
            take_greeting(link, &frame);
        } else if (result != Q_OK || options->receive == NULL || frame.from != options->peer ||
                   !frame_is_for(&frame, options->self(options->context))) {
            return false;
        } else {
            take_frame(link, &frame);
        }
        buf_trim(&link->input, size);
    }
    return true;
}

static void take_input(struct peer_link *link, size_t size)
{
    if (size == 0) {
        return;
    }
    if (!link->ignores_input) {
        buf_added(&link->input, size);
        if (!greeting_is_lacking(&link->greeting, link->options.guard)) {
            frame_input_report(&link->input, FRAME_SHARES, link->options.data_arrived,
                               link->options.context);
        }
        link->ignores_input = !take_frames(link);
    }
    if (link->ignores_input) {
        buf_clear(&link->input);
        if (gets_returned_frames(link)) {
            link_break_off(link, "it has sent a damaged frame, or something else");
        }
    }
    frame_input_recycle(&link->input);
}

static void on_written(uv_write_t *request, int status)
{
    struct peer_link *link = request->data;
    link->is_writing = false;
    buf_recycle(&link->writing, KEEP_SIZE);
    if (status != 0) {
        fail_write(link, status);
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
        buf_clear(output);
        fail_write(link, written);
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
        link_break_off(link, uv_strerror(result));
    }
}

/* Writes on the link's own connection. With TLS, a part of `frames` may stay. */
static void write_frames(struct peer_link *link, struct buf *frames)
{
    if (link->tls == NULL) {
        write_all(link, frames);
        return;
    }
    if (!tls_channel_revalidate(link->tls, link->options.tls)) {
        link_break_off(link, "its CA is no longer trusted");
        return;
    }
    do {
        if (!tls_channel_seal(link->tls, frames, SEAL_SIZE)) {
            link_break_off(link, tls_stream_error(link->tls->stream));
            return;
        }
        write_all(link, &link->tls->out);
    } while (link->state == LINK_CONNECTED && !link->is_writing && buf_size(frames) > 0);
}

static void return_queue(struct peer_link *link)
{
    struct peer_carrier *carrier = link->carrier;
    Q_CHECK(carrier != NULL);
    link->stats.returned_bytes += buf_size(&link->queue);
    if (buf_size(&carrier->out) == 0 && buf_size(&link->queue) > COPY_SIZE_MAX) {
        buf_deinit(&carrier->out);
        carrier->out = link->queue;
        link->queue = (struct buf){0};
    } else {
        buf_append(&carrier->out, buf_bytes(&link->queue));
        buf_clear(&link->queue);
    }
    connection_write_now(carrier->connection);
}

static void flush_link(struct loop_work *work)
{
    struct peer_link *link = LIST_ITEM(work, struct peer_link, work);
    if ((link->state != LINK_CONNECTED && link->state != LINK_HANDSHAKING) || link->is_writing) {
        return;
    }
    Q_CHECK(!link->in_message);
    if (buf_size(&link->greetings) > 0 && !link->is_in_frame) {
        write_frames(link, &link->greetings);
        if (link->state != LINK_CONNECTED || link->is_writing) {
            return;
        }
    }
    const size_t size = buf_size(&link->queue);
    if (size > 0 && duplex_choose(&link->duplex, link->is_control, size, link_turn_ms(link))) {
        return_queue(link);
    }
    write_frames(link, &link->queue);
    link->is_in_frame = buf_size(&link->queue) > 0;
    if (!link->is_in_frame) {
        buf_recycle(&link->queue, KEEP_SIZE);
    }
}

static void handshake_timed_out(uv_timer_t *timer)
{
    link_break_off(timer->data, "the handshake took too long");
}

static void become_connected(struct peer_link *link)
{
    /* Close a carrier with a backlog, which must not arrive among new frames. Bytes that the kernel
     * or TLS has already taken still may. */
    link_leave_carrier(link, carrier_queue_size(link) > 0);
    link->state = LINK_CONNECTED;
    link->connected_at_ms = clock_monotonic_ms();
    link->failures = 0;
    link->was_turned_down = false;
    buf_deinit(&link->input);
    link->ignores_input = false;
    link->stats.connects++;
    if (link->short_lives == 0 && !link->is_control) {
        log_event(LOG_INFO, "peer_connected", "peer=%u address=\"%s:%u\" tls=%d",
                  link->options.peer, link->options.address.host, link->options.address.port,
                  link->tls != NULL);
    }
    link->is_up = link->options.guard == NULL || !link->options.guard->has_secret;
    if (link->is_up) {
        link->options.changed(link->options.context, link->options.peer, true);
    } else {
        (void)uv_timer_start(&link->timer, handshake_timed_out, TLS_HANDSHAKE_MS, 0);
        peer_link_greet(link);
    }
}

static void take_ciphertext(struct peer_link *link, struct bytes ciphertext)
{
    struct tls_stream *stream = link->tls->stream;
    if (!tls_channel_feed(link->tls, ciphertext)) {
        write_all(link, &link->tls->out); /* The alert tells the peer why. */
        link_break_off(link, tls_stream_error(stream));
        return;
    }
    loop_mark(link->loop, LOOP_PEERS, &link->work);
    if (link->state == LINK_HANDSHAKING && link->tls->is_established) {
        (void)uv_timer_stop(&link->timer);
        become_connected(link);
    }
    for (bool has_more = true; has_more && link->state == LINK_CONNECTED;) {
        const size_t room = read_size(link);
        const ssize_t size = tls_stream_read(stream, frame_input_reserve(&link->input, room), room);
        has_more = size == (ssize_t)room;
        take_input(link, size > 0 ? (size_t)size : 0);
    }
    if (tls_stream_has_ended(stream)) {
        link_break_off(link, tls_stream_error(stream));
    }
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *room)
{
    struct peer_link *link = stream->data;
    if (size < 0 && link->state == LINK_HANDSHAKING && !link->has_answered) {
        link->tries_plain = link->options.tls->allows_plain;
        link_break_off(link, "it hung up without an answer; does it run without TLS?");
    } else if (size < 0) {
        break_with_error(link, (int)size);
    } else if (link->tls == NULL) {
        take_input(link, (size_t)size);
    } else if (size > 0) {
        link->has_answered = true;
        take_ciphertext(link, bytes_of(room->base, (size_t)size));
    }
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

/* Errors are ignored: these calls fail only on a dead socket, which the next read reports. */
void link_set_socket_options(int fd)
{
    const unsigned is_on = 1;
    const unsigned timeout_ms = UNACKNOWLEDGED_MAX_MS;
    const unsigned system_default = 0;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &is_on, sizeof is_on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &system_default, sizeof system_default);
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
    if (!is_open || uv_read_start((uv_stream_t *)&link->socket, on_allocate, on_read) != 0) {
        link->state = LINK_BREAKING;
        uv_close((uv_handle_t *)&link->socket, socket_closed);
        return;
    }
    link_set_socket_options(fd);
    link->baseline = (struct tcp_baseline){0};
    buf_clear(&link->queue);
    buf_clear(&link->greetings);
    link->greeting = (struct greeting){0};
    link->is_in_frame = false;
    const bool is_plain = link->options.tls == NULL || link->tries_plain;
    link->tries_plain = false;
    if (is_plain) {
        become_connected(link);
    } else {
        begin_handshake(link);
    }
}

/* A node without an id addresses its frames to any node, so a wrong node would accept them. */
static bool is_in_doubt(void *context)
{
    const struct peer_link *link = context;
    return link->options.self(link->options.context) == NODE_NONE;
}

static void on_moved(void *context)
{
    link_break_off(context, "its name has another address now");
}

static void dial_peer(uv_timer_t *timer)
{
    struct peer_link *link = timer->data;
    link->state = LINK_DIALLING;
    dialer_start(link->dialer, link->short_lives > 0 || link->was_turned_down);
}

static void dial_later(struct peer_link *link)
{
    if (link->tries_plain) {
        (void)uv_timer_start(&link->timer, dial_peer, 0, 0);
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
    (void)uv_timer_start(&link->timer, dial_peer, wait_ms - jitter_ms, 0);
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
    /* Start at an arbitrary number, because the peer may still echo a number of this link's
     * predecessor. */
    link->duplex.stamped = (uint16_t)clock_monotonic_us();
    const struct dialer_owner owner = {.context = link,
                                       .connected = on_dialled,
                                       .failed = on_dial_failed,
                                       .is_in_doubt = is_in_doubt,
                                       .moved = on_moved};
    link->is_control = options->control_address != NULL;
    link->dialer =
        dialer_new(loop, link->is_control ? options->control_address : &options->address, &owner);
    loop_work_init(&link->work, flush_link);
    (void)uv_timer_init(loop_uv(loop), &link->timer);
    link->timer.data = link;
    link->timer_is_open = true;
    (void)uv_timer_start(&link->timer, dial_peer, 0, 0);
    return link;
}

static void timer_closed(uv_handle_t *handle)
{
    struct peer_link *link = handle->data;
    link->timer_is_open = false;
    release_link(link);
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
    link_leave_carrier(link, carrier_queue_size(link) > 0);
    if (link->state == LINK_DIALLING) {
        link->state = LINK_WAITING;
    } else {
        link_break_off(link, "shutting down");
    }
}

void peer_link_redial(struct peer_link *link)
{
    /* Only after a failed dial, not after a closed connection: two nodes that reject each other
     * would redial in a tight loop. */
    if (link->failures == 0 || link->was_turned_down || link->is_closing) {
        return;
    }
    link->backoff_ms = BACKOFF_FIRST_MS; /* A dial in progress may have come too early. */
    if (link->state == LINK_WAITING) {
        (void)uv_timer_start(&link->timer, dial_peer, 0, 0);
    }
}

void peer_link_reset(struct peer_link *link)
{
    if (link->state == LINK_CONNECTED) {
        link_leave_carrier(link, duplex_has_returned_frames(&link->duplex));
        link_break_off(link, "the peer does not answer over this connection");
    }
}

void peer_link_greet(struct peer_link *link)
{
    if (peer_link_greeting(link) != NULL) {
        const struct peer_guard *guard = link->options.guard;
        guard->greet(guard->context, link->options.peer, &link->greeting, &link->greetings);
        loop_mark(link->loop, LOOP_PEERS, &link->work);
    }
}

const struct greeting *peer_link_greeting(const struct peer_link *link)
{
    return link != NULL && link->state == LINK_CONNECTED ? &link->greeting : NULL;
}

struct buf *peer_link_begin(struct peer_link *link)
{
    Q_CHECK(!link->in_message);
    if (!peer_link_is_connected(link) || link->is_closing) {
        return NULL;
    }
    if (buf_size(&link->queue) + buf_size(&link->writing) + carrier_queue_size(link) >=
        link->options.queue_size_max) {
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
    uint8_t *start = link->queue.data + link->queue.start + link->message_at;
    const struct bytes body = bytes_of(start + FRAME_HEADER_SIZE, size - FRAME_HEADER_SIZE);
    if (greeting_is_lacking(&link->greeting, link->options.guard) &&
        !link->options.guard->is_public(body, false)) {
        link->greeting.has_withheld = true;
        buf_chop_to(&link->queue, link->message_at);
        return;
    }
    const node_id self = link->options.self(link->options.context);
    const bool knows_peer = self != NODE_NONE && link->options.peer < LINK_NONMEMBER_FIRST;
    struct frame frame = {
        .flags = link->is_control ? FRAME_CONTROL : 0,
        .cluster_id = link->options.cluster_id(link->options.context),
        .from = self,
        .to = knows_peer ? link->options.peer : NODE_NONE,
    };
    if (knows_peer && size <= FRAME_SIZE_MAX && shares(link)) {
        duplex_stamp(&link->duplex, &frame);
    }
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
    return link->state == LINK_CONNECTED && link->is_up;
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

void peer_link_sample(struct peer_link *link, struct tcp_usage *usage)
{
    uv_os_fd_t fd = -1;
    if (link->state == LINK_CONNECTED && uv_fileno((uv_handle_t *)&link->socket, &fd) == 0) {
        tcp_usage_sample(usage, fd, &link->baseline);
    }
    if (link->carrier != NULL) {
        tcp_usage_sample(usage, connection_descriptor(link->carrier->connection),
                         &link->carrier->baseline);
    }
}

struct peer_link_stats peer_link_stats(const struct peer_link *link)
{
    return link->stats;
}

const struct peer_link_options *peer_link_options(const struct peer_link *link)
{
    return &link->options;
}

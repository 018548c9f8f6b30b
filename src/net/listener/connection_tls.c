/* The TLS side of an accepted connection: telling TLS clients from plain ones, the handshake, and
 * its time limits.
 *
 * The first byte decides which kind a client is. So one port can serve both while a cluster
 * migrates to TLS, and a plain client of a port that requires TLS gets an error in its own
 * protocol.
 */
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/listener/listener_private.h"

/* Failures are logged at most this often, because a refused peer keeps redialling, and anybody may
 * connect. */
#define LOG_EVERY_MS 5000
/* A client process that opens many connections handles their handshakes one by one. So the time
 * limit grows by this much for each open handshake (the "crowd" allowance). Stalled handshakes are
 * still evicted when the port is full. */
#define CROWD_MS_EACH 200
#define CROWD_MS_MAX  115000
/* The crowd allowance is divided by this while no handshake on the port completes. */
#define IDLE_CROWD_PART 10
/* While handshakes are queued, one that the node has answered is safe from eviction for this
 * long. */
#define ANSWER_MS 1000
/* Room for the names of a client's certificate. */
#define NAMES_SIZE 4096

static void note_failure(struct connection *connection, const char *reason)
{
    struct listener *listener = connection->listener;
    const uint64_t now_ms = clock_monotonic_ms();
    listener->stats.tls_failed++;
    if (now_ms < listener->tls_log_at_ms) {
        return;
    }
    listener->tls_log_at_ms = now_ms + LOG_EVERY_MS;
    char from[ADDRESS_TEXT_SIZE_MAX];
    connection_print_peer(connection, from);
    log_event(LOG_WARN, "tls_refused", "from=%s port=%u reason=\"%s\"", from,
              (unsigned)listener->port, reason);
}

static void start_clock(struct connection *connection)
{
    if (connection->handshake_by_ms == 0) {
        connection->handshake_by_ms =
            clock_monotonic_ms() + connection->listener->options.limits.handshake_ms;
        admission_add_candidate(connection);
        connection->listener->handshake_count++;
    }
}

static void note_crowd(struct connection *connection)
{
    const uint64_t crowd_ms = (connection->listener->handshake_count - 1) * CROWD_MS_EACH;
    connection->crowd_ms = (uint32_t)min_u64(max_u64(connection->crowd_ms, crowd_ms), UINT32_MAX);
}

static void stop_clock(struct connection *connection)
{
    if (connection->handshake_by_ms != 0) {
        note_crowd(connection);
        connection->crowd_until_ms =
            clock_monotonic_ms() + min_u64(connection->crowd_ms, CROWD_MS_MAX);
        connection->handshake_by_ms = 0;
        connection->listener->handshake_count--;
    }
}

static bool is_overdue(struct connection *connection, uint64_t now_ms)
{
    note_crowd(connection);
    const struct listener *listener = connection->listener;
    const bool is_idle = now_ms >= listener->completed_ms + listener->options.limits.handshake_ms;
    const uint64_t crowd_ms = connection->crowd_ms / (is_idle ? IDLE_CROWD_PART : 1);
    const uint64_t extra_ms = handshake_is_trickling(connection) ? 0 : crowd_ms;
    return now_ms >= connection->handshake_by_ms + min_u64(extra_ms, CROWD_MS_MAX);
}

void connection_tls_begin(struct connection *connection)
{
    struct listener *listener = connection->listener;
    connection->is_undecided = true;
    if (listener->ciphertext == NULL) {
        listener->ciphertext = heap_alloc_raw(listener->options.limits.read_size);
    }
    /* If plain clients are allowed, a client may stay silent for as long as it likes. */
    if (!listener->options.tls->allows_plain) {
        start_clock(connection);
    }
}

void connection_tls_end(struct connection *connection)
{
    handshake_queue_remove(connection);
    stop_clock(connection);
    if (connection->is_plain) {
        connection->is_plain = false;
        connection->listener->stats.plain--;
    }
}

/* Returns false if the client was refused. */
static bool accept_plain(struct connection *connection)
{
    struct listener *listener = connection->listener;
    if (!listener->options.tls->allows_plain) {
        note_failure(connection, "it does not speak TLS");
        connection_dismiss(connection, listener->options.plain_refusal);
        return false;
    }
    connection->is_undecided = false;
    connection->is_plain = true;
    listener->stats.plain++;
    return true;
}

/* Copies a plain client's first input, which was read into the listener's buffer, to the owner. */
static void pass_on(struct connection *connection, struct bytes input)
{
    while (input.size > 0 && connection->session != NULL) {
        const uv_buf_t room = connection_reserve_input(connection);
        const size_t size = input.size < room.len ? input.size : room.len;
        memcpy(room.base, input.data, size);
        input = bytes_of(input.data + size, input.size - size);
        connection_take_input(connection, (ssize_t)size);
    }
}

static void decrypt_input(struct connection *connection)
{
    struct tls_stream *stream = connection->tls->stream;
    for (bool has_more = true; has_more && connection->session != NULL;) {
        const uv_buf_t room = connection_reserve_input(connection);
        const ssize_t size = tls_stream_read(stream, (uint8_t *)room.base, room.len);
        has_more = size == (ssize_t)room.len;
        connection_take_input(connection, size > 0 ? size : 0);
    }
    if (connection->session != NULL && tls_stream_has_ended(stream)) {
        connection_take_input(connection, tls_stream_was_closed(stream) ? UV_EOF : UV_EPROTO);
    }
}

static void pass_certificate(const struct connection *connection)
{
    const struct connection_owner *owner = &connection->listener->options.owner;
    char names[NAMES_SIZE];
    const char *fault = NULL;
    if (owner->certified != NULL && connection->session != NULL &&
        tls_stream_identify(connection->tls->stream, names, sizeof names, &fault)) {
        owner->certified(connection->session, names, fault);
    }
}

void connection_tls_input(struct connection *connection, struct bytes input)
{
    if (connection->is_undecided && input.data[0] == TLS_FIRST_BYTE) {
        start_clock(connection);
        handshake_queue_add(connection, input);
    } else if (connection->tls == NULL) {
        if (!connection->is_undecided || accept_plain(connection)) {
            pass_on(connection, input);
        }
    } else if (connection->tls->is_established) {
        connection_tls_feed(connection, input);
    } else {
        handshake_queue_add(connection, input);
    }
}

void connection_tls_feed(struct connection *connection, struct bytes input)
{
    /* The channel is created in the first step, because creating one for each of many new
     * connections would take too long for one turn. */
    if (connection->is_undecided) {
        const struct listener_options *options = &connection->listener->options;
        connection->is_undecided = false;
        connection->tls = tls_channel_new(options->tls, options->tls_role, NULL);
    }
    struct tls_channel *tls = connection->tls;
    if (!tls_channel_feed(tls, input)) {
        note_failure(connection, tls_stream_error(tls->stream));
        connection_dismiss(connection, bytes_of_text(""));
        return;
    }
    connection_wake(connection);
    if (tls->is_established) {
        if (connection->handshake_by_ms != 0) {
            connection->listener->completed_ms = connection->heard_ms;
            pass_certificate(connection);
        }
        stop_clock(connection);
        decrypt_input(connection);
    }
}

bool connection_tls_check(struct connection *connection, uint64_t now_ms)
{
    struct listener *listener = connection->listener;
    if (connection->handshake_by_ms != 0 && is_overdue(connection, now_ms)) {
        note_failure(connection, "the handshake took too long");
        return false;
    }
    if (connection->tls == NULL ||
        connection->tls->generation == listener->options.tls->generation ||
        listener->revalidations_left == 0) {
        return true;
    }
    listener->revalidations_left--;
    if (!tls_channel_revalidate(connection->tls, listener->options.tls)) {
        note_failure(connection, "its CA is no longer trusted");
        return false;
    }
    return true;
}

/* Whether the handshake waits for its client rather than for this node. Unread input does not count
 * for a trickling client, which could always have one more byte on its way. */
static bool is_stalled(const struct connection *connection, uint64_t now_ms)
{
    const bool is_just_answered = connection->step.count > 0 &&
                                  now_ms < connection->heard_ms + ANSWER_MS &&
                                  !list_is_empty(&connection->listener->steps.fresh);
    return handshake_is_trickling(connection) ||
           (!is_just_answered && !connection_has_unread_input(connection));
}

bool connection_tls_evict(struct connection *connection)
{
    if (!is_stalled(connection, clock_monotonic_ms())) {
        return false;
    }
    note_failure(connection, "its handshake was not done when its place was needed");
    connection_close(connection);
    return true;
}

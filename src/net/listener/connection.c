#include "net/listener/connection.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/listener/connection_memory.h"
#include "net/listener/listener_private.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* How long a client may take to close its side after we have shut down ours. */
#define LEAVE_MS 1000

/* Replies that have made no progress for this long are not being read. */
#define STUCK_MS 100

/* The most unsent output that the kernel may buffer. By default it would take up to 4 MiB per
 * connection, on top of the memory that we count. */
#define UNSENT_MAX (64 * 1024)

static const struct connection_owner *owner_of(const struct connection *connection)
{
    return &connection->listener->options.owner;
}

static const struct connection_limits *limits_of(const struct connection *connection)
{
    return &connection->listener->options.limits;
}

size_t connection_unwritten(const struct connection *connection)
{
    size_t size = connection->is_writing ? buf_size(&connection->writing) : 0;
    size += connection->tls != NULL ? buf_size(&connection->tls->out) : 0;
    if (connection->session != NULL) {
        const struct buf *output = owner_of(connection)->output(connection->session);
        size += output != NULL ? buf_size(output) : 0;
    }
    return size;
}

bool connection_has_stalled_for(const struct connection *connection, uint64_t ms, uint64_t now_ms)
{
    return connection->is_writing && now_ms >= connection->moved_ms + ms;
}

size_t connection_unread_size(const struct connection *connection)
{
    int size = 0;
    return ioctl(connection_descriptor(connection), FIONREAD, &size) == 0 ? (size_t)size : 0;
}

bool connection_has_unread_input(const struct connection *connection)
{
    return handshake_is_queued(connection) || connection_unread_size(connection) > 0;
}

uint64_t connection_active_ms(const struct connection *connection)
{
    return connection->heard_ms > connection->moved_ms ? connection->heard_ms
                                                       : connection->moved_ms;
}

static void notify_closed(struct connection *connection)
{
    admission_release(connection);
    connection_release_request(connection);
    sender_queue_leave(connection);
    connection_tls_end(connection);
    read_ahead_clear(&connection->ahead);
    if (connection->session != NULL) {
        void *session = connection->session;
        connection->session = NULL;
        connection->listener->stats.serving--;
        owner_of(connection)->closed(session);
    }
}

static void handle_closed(uv_handle_t *handle)
{
    struct connection *connection = handle->data;
    struct listener *listener = connection->listener;
    list_remove(&connection->link);
    listener->stats.open--;
    buf_deinit(&connection->writing);
    tls_channel_free(connection->tls);
    heap_free(connection);
    listener_release(listener);
}

void connection_close_socket(struct connection *connection)
{
    uv_close((uv_handle_t *)&connection->socket, handle_closed);
}

void connection_close(struct connection *connection)
{
    if (connection->is_closing) {
        return;
    }
    connection->is_closing = true;
    loop_unmark(&connection->work);
    if (connection->listener->options.budget != NULL) {
        budget_leave(connection->listener->options.budget, &connection->held);
    }
    notify_closed(connection);
    if (connection->is_in_send_thread) {
        (void)uv_read_stop((uv_stream_t *)&connection->socket); /* on_sent closes it. */
    } else {
        connection_close_socket(connection);
    }
}

/* --- Memory --- */

/* Called when the budget is used up, for a connection that does not read and holds about as much
 * memory as the others, or more. */
static void give_up(struct budget_holder *held)
{
    struct connection *connection = LIST_ITEM(held, struct connection, held);
    connection->listener->stats.memory_closed++;
    log_event(LOG_WARN, "client_closed",
              "reason=\"does not read, and client-memory-max is used up\" bytes=%zu", held->size);
    connection_close(connection);
}

/* Tells the budget what the connection holds now. May close any connection, this one included. */
static void update_budget(struct connection *connection)
{
    struct budget *budget = connection->listener->options.budget;
    const struct connection_owner *owner = owner_of(connection);
    if (budget == NULL || owner->memory == NULL || connection->session == NULL) {
        return;
    }
    const size_t size = owner->memory(connection->session) + connection->writing.capacity +
                        connection->ahead.memory +
                        (connection->tls != NULL ? connection->tls->out.capacity : 0);
    budget_hold(budget, &connection->held,
                budget->ledger != NULL ? sender_queue_count(connection, size) : size,
                connection->has_moved);
    connection->has_moved = false;
    if (budget->ledger != NULL) {
        connection_reserve_request(connection, size);
    }
    budget_enforce(budget);
}

/* --- Reading --- */

static size_t read_size(const struct connection *connection)
{
    const struct budget *budget = connection->listener->options.budget;
    const size_t wanted = limits_of(connection)->read_size;
    const size_t allowed = budget != NULL ? budget_allowance(budget) : wanted;
    return allowed < wanted ? allowed : wanted;
}

static bool may_read_ahead(const struct connection *connection)
{
    const struct budget *budget = connection->listener->options.budget;
    return connection->is_stuck && !connection->listener->is_draining &&
           budget->used < budget->limit - budget->limit / REPLIES_PART;
}

static bool reads_ahead(const struct connection *connection)
{
    return connection->is_stuck || connection->is_overrun ||
           !read_ahead_is_empty(&connection->ahead);
}

uv_buf_t connection_reserve_input(struct connection *connection)
{
    size_t size = read_size(connection);
    uint8_t *room = reads_ahead(connection)
                        ? read_ahead_reserve(&connection->ahead, &size)
                        : owner_of(connection)->reserve(connection->session, size);
    return uv_buf_init((char *)room, (unsigned)size);
}

static bool may_read_ciphertext(const struct connection *connection)
{
    return connection->tls != NULL || connection->is_undecided;
}

static void reserve(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    (void)suggested;
    struct connection *connection = handle->data;
    if (may_read_ciphertext(connection)) {
        *out =
            uv_buf_init((char *)connection->listener->ciphertext, (unsigned)read_size(connection));
    } else if (connection->session == NULL) {
        /* The connection is closing and discards its input, so the old output buffer will do. */
        const size_t size = read_size(connection);
        *out = uv_buf_init((char *)buf_reserve(&connection->writing, size), (unsigned)size);
    } else {
        *out = connection_reserve_input(connection);
    }
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *room);
static void flush_connection(struct loop_work *work);

static void start_reading(struct connection *connection)
{
    if (!connection->is_reading) {
        connection->is_reading = true;
        if (uv_read_start((uv_stream_t *)&connection->socket, reserve, on_read) != 0) {
            connection_close(connection);
        }
    }
}

void connection_stop_reading(struct connection *connection)
{
    if (connection->is_reading) {
        connection->is_reading = false;
        (void)uv_read_stop((uv_stream_t *)&connection->socket);
    }
}

void connection_wake(struct connection *connection)
{
    if (!connection->is_closing) {
        loop_mark(connection->listener->loop, LOOP_CLIENTS, &connection->work);
    }
}

void connection_finish(struct connection *connection)
{
    if (connection->session != NULL && owner_of(connection)->finish != NULL) {
        owner_of(connection)->finish(connection->session);
    }
    connection_wake(connection);
}

/* Tells the owner, once, that the client has stopped sending. */
static void notify_input_end(struct connection *connection)
{
    const struct connection_owner *owner = owner_of(connection);
    if (owner->probe != NULL && !connection->is_probed) {
        connection->is_probed = true;
        owner->probe(connection->session);
        connection_wake(connection);
    }
}

void connection_break(struct connection *connection)
{
    if (connection->session == NULL || !limits_of(connection)->finishes_at_eof) {
        connection_close(connection);
        return;
    }
    connection->is_gone = true;
    connection->is_stuck = false;
    connection->moved_ms = clock_monotonic_ms();
    if (owner_of(connection)->gone != NULL) {
        owner_of(connection)->gone(connection->session);
    }
    notify_input_end(connection);
    connection_finish(connection);
}

bool connection_is_short_of_memory(const struct connection *connection)
{
    const struct budget *budget = connection->listener->options.budget;
    return budget != NULL && budget_allowance(budget) < limits_of(connection)->output_stop;
}

static void on_read_ahead(struct connection *connection, size_t size)
{
    read_ahead_added(&connection->ahead, size);
    if (connection->is_overrun) {
        read_ahead_clear(&connection->ahead);
        return;
    }
    if (size > 0) {
        connection->heard_ms = clock_monotonic_ms();
        connection->moved_ms = connection->heard_ms; /* Progress towards reading. */
        connection->has_moved = true;
    }
    connection_stop_reading(connection); /* Until the budget has been checked. */
    connection_wake(connection);
}

/* Gives the owner one piece of what was read ahead, if it has room. */
static void catch_up(struct connection *connection)
{
    const struct connection_owner *owner = owner_of(connection);
    if (read_ahead_is_empty(&connection->ahead) || connection->listener->is_draining ||
        owner->is_full(connection->session) || owner->wants_close(connection->session)) {
        return;
    }
    const struct bytes piece = read_ahead_peek(&connection->ahead);
    if (piece.size > 0) {
        memcpy(owner->reserve(connection->session, piece.size), piece.data, piece.size);
        owner->added(connection->session, piece.size);
    }
    read_ahead_drop(&connection->ahead);
    connection->heard_ms = clock_monotonic_ms();
    connection_wake(connection);
}

void connection_take_input(struct connection *connection, ssize_t size)
{
    connection->listener->stats.input_bytes += size > 0 ? (uint64_t)size : 0;
    connection->listener->stats.reads += size > 0 ? 1 : 0;
    if (size >= 0 && connection->session != NULL && reads_ahead(connection)) {
        on_read_ahead(connection, (size_t)size);
        return;
    }
    if (size == 0) {
        /* Nothing was read; the owner may want its buffer back. */
        if (connection->session != NULL) {
            owner_of(connection)->added(connection->session, 0);
        }
        return;
    }
    if (size < 0) {
        connection->has_timed_out |= size == UV_ETIMEDOUT;
        if (size != UV_EOF || connection->session == NULL) {
            connection_break(connection);
        }
        if (connection->is_closing) {
            return;
        }
        /* "printf ... | nc" ends its side at once and still wants the answers. */
        connection->is_finished = true;
        connection_stop_reading(connection);
        if (limits_of(connection)->finishes_at_eof) {
            notify_input_end(connection);
            connection_finish(connection);
        }
        connection_wake(connection);
        return;
    }
    if (connection->session == NULL) {
        return;
    }
    connection->heard_ms = clock_monotonic_ms();
    connection->has_moved = true;
    admission_touch(connection);
    owner_of(connection)->added(connection->session, (size_t)size);
    connection_wake(connection);
    if (connection_is_short_of_memory(connection)) {
        /* Send the replies now if possible, before some connection has to be closed for their
         * memory. */
        loop_unmark(&connection->work);
        flush_connection(&connection->work);
    }
}

static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *room)
{
    struct connection *connection = stream->data;
    if (connection->is_closing) {
        return;
    }
    if (size < 0 || !may_read_ciphertext(connection)) {
        connection_take_input(connection, size);
    } else if (size > 0 && connection->session != NULL) {
        connection_tls_input(connection, bytes_of(room->base, (size_t)size));
    }
}

/* A best-effort write of as much as the socket accepts immediately. */
static void try_write(struct connection *connection, struct bytes bytes)
{
    if (bytes.size > 0) {
        const uv_buf_t piece = {.base = (char *)(uintptr_t)bytes.data, .len = bytes.size};
        (void)uv_try_write((uv_stream_t *)&connection->socket, &piece, 1);
    }
}

static void on_shutdown(uv_shutdown_t *request, int status)
{
    struct connection *connection = request->handle->data;
    if (status != 0) {
        connection_close(connection);
    }
}

static void finish_connection(struct connection *connection)
{
    notify_closed(connection);
    if (connection->tls != NULL) {
        tls_stream_shutdown(connection->tls->stream);
        try_write(connection, buf_bytes(&connection->tls->out));
        buf_deinit(&connection->tls->out);
    }
    if (connection->is_finished || connection->is_gone) {
        connection_close(connection);
        return;
    }
    connection->is_leaving = true;
    connection->leave_by_ms = clock_monotonic_ms() + LEAVE_MS;
    if (uv_shutdown(&connection->shutdown, (uv_stream_t *)&connection->socket, on_shutdown) != 0) {
        connection_close(connection);
        return;
    }
    start_reading(connection);
}

/* Writes the output, and resumes an owner that was held: once before the write, so that new replies
 * join it, and once after, since the owner may have waited for that output to leave. An owner with
 * partial input is resumed too: it may have become full and been freed again by replies since the
 * last flush, leaving input that nobody else would look at. Returns false if the connection
 * broke. */
static bool resume_owner(struct connection *connection, void *session)
{
    const struct connection_owner *owner = owner_of(connection);
    struct buf *output = owner->output(session);
    const bool was_held =
        connection->is_held || owner->is_full(session) || owner->is_mid_command(session);
    if (was_held) {
        owner->resume(session);
    } else if (owner->is_output_early != NULL && owner->is_output_early(session) &&
               connection_unwritten(connection) == buf_size(output)) {
        return true;
    }
    if (output != NULL && !connection_send_output(connection, output)) {
        return false;
    }
    if (was_held) {
        owner->resume(session);
        if (output != NULL && buf_size(output) > 0 && !connection->is_writing) {
            connection_wake(connection);
        }
        /* The resumed commands need a turn of the loop's owner before the loop sleeps. */
        loop_again(connection->listener->loop);
    }
    return true;
}

/* Whether the listener is draining and no further request is expected from this client. */
static bool is_drained(const struct connection *connection)
{
    const uint32_t linger_ms = limits_of(connection)->linger_ms;
    return connection->listener->is_draining &&
           (linger_ms == 0 ||
            (clock_monotonic_ms() >= connection_active_ms(connection) + linger_ms &&
             !connection_has_unread_input(connection)));
}

/* After an overrun, once all input that the owner was given is answered, sends the overrun error in
 * place of the next reply. */
static void reply_input_overrun(struct connection *connection)
{
    const struct connection_owner *owner = owner_of(connection);
    if (connection->is_overrun && !connection->was_told && !owner->is_busy(connection->session) &&
        !owner->is_full(connection->session)) {
        connection->was_told = true;
        owner->refuse_input(connection->session, connection->listener->options.overrun);
        connection_wake(connection);
    }
}

static bool wants_input(const struct connection *connection)
{
    if (connection->is_finished || connection->awaits_memory || handshake_is_queued(connection) ||
        sender_queue_holds_back(connection) || is_drained(connection)) {
        return false;
    }
    if (reads_ahead(connection)) {
        return connection->is_overrun || may_read_ahead(connection);
    }
    return !connection->is_held && !owner_of(connection)->wants_close(connection->session);
}

static void flush_connection(struct loop_work *work)
{
    struct connection *connection = LIST_ITEM(work, struct connection, work);
    const struct connection_owner *owner = owner_of(connection);
    void *session = connection->session;
    if (connection->is_closing || session == NULL) {
        return;
    }
    if (!resume_owner(connection, session)) {
        connection_break(connection);
        return;
    }
    catch_up(connection);
    update_budget(connection);
    if (connection->is_closing) {
        return;
    }
    if (connection_unwritten(connection) == 0) {
        reply_input_overrun(connection);
    }
    const size_t left = connection_unwritten(connection);
    if (left > limits_of(connection)->output_max) {
        connection->listener->stats.slow_closed++;
        log_event(LOG_WARN, "client_closed", "reason=\"too much unread output\" bytes=%zu", left);
        connection_close(connection);
        return;
    }
    const bool is_sent = connection->is_finished && read_ahead_is_empty(&connection->ahead);
    const bool is_last =
        (connection->is_overrun ? connection->was_told : is_sent) || is_drained(connection);
    if (left == 0 && (owner->wants_close(session) || (is_last && !owner->is_busy(session)))) {
        finish_connection(connection);
        return;
    }
    connection->is_held = owner->is_full(session) || left > limits_of(connection)->output_stop;
    if (wants_input(connection)) {
        start_reading(connection);
    } else {
        connection_stop_reading(connection);
    }
}

/* Checks the socket for an error. While nothing is read or written, no event reports that the
 * client has gone. End of file alone is no sign: the client may still want its replies. */
static bool is_broken(const struct connection *connection)
{
    int error = 0;
    socklen_t size = sizeof error;
    return !connection->is_reading && !connection->is_writing &&
           getsockopt(connection_descriptor(connection), SOL_SOCKET, SO_ERROR, &error, &size) ==
               0 &&
           error != 0;
}

bool connection_has_ended(const struct connection *connection)
{
    struct pollfd state = {.fd = connection_descriptor(connection), .events = POLLRDHUP};
    return !connection->is_reading && poll(&state, 1, 0) == 1 && (state.revents & POLLRDHUP) != 0;
}

/* A client that has closed completely looks like one that has only shut down its sending side,
 * until something is sent to it. */
static void probe(struct connection *connection)
{
    if (owner_of(connection)->probe != NULL && !connection->is_probed &&
        connection_has_ended(connection)) {
        notify_input_end(connection);
    }
}

/* For a connection with unwritten output: detects a client that is blocked in a write and so does
 * not read, and starts reading ahead. Ends the connection if its input does not fit into the
 * budget. */
static void check_stuck(struct connection *connection, uint64_t now_ms)
{
    const struct listener_options *options = &connection->listener->options;
    if (options->overrun.size == 0 || options->budget == NULL || connection->is_reading ||
        connection->is_overrun || connection->listener->is_draining ||
        connection_is_anonymous(connection) ||
        !connection_has_stalled_for(connection, STUCK_MS, now_ms) ||
        !connection_has_unread_input(connection)) {
        return;
    }
    connection->is_stuck = true;
    connection_wake(connection);
    if (!may_read_ahead(connection) &&
        now_ms >= connection->moved_ms + options->limits.overrun_ms) {
        log_event(LOG_WARN, "client_closed",
                  "reason=\"its pipeline does not fit into client-memory-max\" bytes=%zu",
                  connection->ahead.memory);
        connection->listener->stats.memory_closed++;
        connection->listener->stats.overruns++;
        connection->is_overrun = true;
        read_ahead_clear(&connection->ahead);
        connection_finish(connection);
    }
}

void connection_check_time(struct connection *connection, uint64_t now_ms)
{
    struct listener *listener = connection->listener;
    const struct connection_limits *limits = limits_of(connection);
    if (connection->is_leaving) {
        if (now_ms >= connection->leave_by_ms) {
            connection_close(connection);
        }
        return;
    }
    if (connection->session == NULL || handshake_is_queued(connection)) {
        return;
    }
    if (is_broken(connection)) {
        connection_break(connection);
        return;
    }
    if ((connection->is_gone && now_ms >= connection->moved_ms + limits->stall_ms) ||
        !connection_tls_check(connection, now_ms)) {
        connection_close(connection);
        return;
    }
    sender_queue_check(connection, now_ms);
    if (is_drained(connection)) {
        connection_wake(connection);
    }
    if (connection_unwritten(connection) > 0) {
        check_stuck(connection, now_ms);
        if (connection_has_stalled_for(connection, limits->stall_ms, now_ms)) {
            listener->stats.slow_closed++;
            log_event(LOG_WARN, "client_closed", "reason=\"does not read its replies\"");
            connection_close(connection);
        }
        return;
    }
    const struct connection_owner *owner = owner_of(connection);
    const uint64_t silent_ms = now_ms > connection->heard_ms ? now_ms - connection->heard_ms : 0;
    const bool half = silent_ms >= limits->half_command_ms && !connection->is_held &&
                      owner->is_mid_command(connection->session);
    const bool idle =
        limits->idle_ms > 0 && silent_ms >= limits->idle_ms && !owner->is_busy(connection->session);
    if (half || idle) {
        listener->stats.silent_closed++;
        log_event(LOG_INFO, "client_closed", "reason=\"%s\" silent_ms=%llu",
                  half ? "half a command, then silence" : "idle", (unsigned long long)silent_ms);
        connection_close(connection);
        return;
    }
    probe(connection);
}

/* Errors are ignored: these calls fail on a Unix socket, which needs no options, and on a dead
 * socket, which the next read reports. */
static void set_options(struct connection *connection)
{
    const int unsent_max = UNSENT_MAX;
    (void)uv_tcp_nodelay(&connection->socket, 1);
    (void)uv_tcp_keepalive(&connection->socket, 1, limits_of(connection)->keepalive_s);
    (void)setsockopt(connection_descriptor(connection), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max,
                     sizeof unsent_max);
}

void connection_dismiss(struct connection *connection, struct bytes last_words)
{
    if (connection->is_writing) {
        connection_close(connection); /* A graceful close would read into the write's buffer. */
        return;
    }
    if (connection->tls == NULL) {
        try_write(connection, last_words);
    } else if (connection->tls->is_established) {
        (void)tls_stream_write(connection->tls->stream,
                               last_words); /* finish_connection sends it. */
    }
    connection->is_leaving = true;
    finish_connection(connection);
}

void connection_refuse(struct connection *connection)
{
    struct listener *listener = connection->listener;
    listener->stats.refused++;
    /* A TLS client would conclude from plain text that the server has no TLS. */
    const bool expects_tls = connection->is_undecided && !listener->options.tls->allows_plain;
    connection_dismiss(connection, expects_tls ? bytes_of_text("") : listener->options.refusal);
}

void connection_print_peer(const struct connection *connection, char *out)
{
    struct sockaddr_storage from = {0};
    int size = (int)sizeof from;
    (void)uv_tcp_getpeername(&connection->socket, (struct sockaddr *)&from, &size);
    if (from.ss_family == AF_UNIX) {
        connection_print_local(connection, out); /* A Unix client has no address. */
    } else {
        address_unmap(&from);
        address_print(&from, out);
    }
}

void connection_print_local(const struct connection *connection, char *out)
{
    struct sockaddr_storage own = {0};
    int size = (int)sizeof own;
    (void)uv_tcp_getsockname(&connection->socket, (struct sockaddr *)&own, &size);
    address_unmap(&own);
    address_print(&own, out);
}

int connection_descriptor(const struct connection *connection)
{
    uv_os_fd_t fd = -1;
    (void)uv_fileno((const uv_handle_t *)&connection->socket, &fd); /* On failure it stays -1. */
    return fd;
}

static bool is_unix(const struct connection *connection)
{
    int domain = AF_UNSPEC;
    socklen_t size = sizeof domain;
    return getsockopt(connection_descriptor(connection), SOL_SOCKET, SO_DOMAIN, &domain, &size) ==
               0 &&
           domain == AF_UNIX;
}

static bool attach_socket(struct connection *connection, int fd)
{
    if (fd < 0) {
        return uv_accept((uv_stream_t *)&connection->listener->socket,
                         (uv_stream_t *)&connection->socket) == 0;
    }
    if (uv_tcp_open(&connection->socket, fd) != 0) {
        (void)close(fd);
        return false;
    }
    return true;
}

void connection_accept(struct listener *listener, int fd)
{
    struct connection *connection = heap_alloc(sizeof *connection);
    connection->listener = listener;
    connection->held.give_up = give_up;
    connection->held.is_stalled = connection_is_stalled;
    loop_work_init(&connection->work, flush_connection);
    list_init(&connection->candidate_link);
    list_append(&listener->connections, &connection->link);
    listener->stats.open++;
    Q_CHECK(uv_tcp_init(loop_uv(listener->loop), &connection->socket) == 0);
    connection->socket.data = connection;
    if (!attach_socket(connection, fd)) {
        connection_close(connection);
        return;
    }
    listener->stats.accepted++;
    connection->heard_ms = clock_monotonic_ms();
    connection->moved_ms = connection->heard_ms;
    const bool is_admitted = admission_admit(connection);
    if (listener->options.tls != NULL && !is_unix(connection)) {
        connection_tls_begin(connection);
    }
    if (!is_admitted) {
        connection_refuse(connection);
        return;
    }
    set_options(connection);
    char peer[ADDRESS_TEXT_SIZE_MAX];
    connection_print_peer(connection, peer);
    connection->session =
        listener->options.owner.opened(listener->options.owner.context, connection, peer);
    if (connection->session == NULL) {
        connection_refuse(connection);
        return;
    }
    listener->stats.serving++;
    if (connection->pool == &listener->overflow) {
        listener->options.owner.overflowed(connection->session);
    }
    start_reading(connection);
}

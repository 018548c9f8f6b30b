/* Writes a connection's output: at once, through the send thread, or when the socket has room. */
#include "base/os/clock.h"
#include "net/listener/listener_private.h"

/* An output buffer that has grown beyond this is freed when empty, so that ten thousand clients
 * that once read something large do not keep the memory. */
#define KEEP_SIZE ((size_t)16 * 1024)
/* The most output that is encrypted at once: about as much as the kernel accepts (UNSENT_MAX). */
#define SEAL_SIZE ((size_t)128 * 1024)
/* The size of the piece that is passed to uv_write in order to wait for room in the socket. */
#define PIECE_SIZE ((size_t)4 * 1024)

static void end_write(struct connection *connection, int status)
{
    connection->is_writing = false;
    connection->is_stuck = false;
    buf_deinit(&connection->writing);
    if (status != 0) {
        connection->has_timed_out |= status == UV_ETIMEDOUT;
        connection_break(connection);
        return;
    }
    connection->moved_ms = clock_monotonic_ms();
    connection->has_moved = true;
    admission_touch(connection);
    connection_wake(connection);
}

static void on_written(uv_write_t *request, int status)
{
    end_write(request->data, status);
}

/* Moves the first `size` bytes of `output` to the connection's own buffer. */
static void begin_write(struct connection *connection, struct buf *output, size_t size)
{
    buf_append(&connection->writing, bytes_of(buf_bytes(output).data, size));
    buf_trim(output, size);
    connection->listener->stats.output_bytes += size;
    connection->listener->stats.writes++;
    connection->is_writing = true;
}

/* Call when the socket is full. Passes the `writing` buffer to uv_write, whose callback signals
 * that there is room again. */
static bool write_later(struct connection *connection)
{
    const struct bytes rest = buf_bytes(&connection->writing);
    const uv_buf_t piece = {.base = (char *)(uintptr_t)rest.data, .len = rest.size};
    connection->write.data = connection;
    connection->is_writing = uv_write(&connection->write, (uv_stream_t *)&connection->socket,
                                      &piece, 1, on_written) == 0;
    return connection->is_writing;
}

static void on_sent(void *context, size_t sent)
{
    struct connection *connection = context;
    connection->is_in_send_thread = false;
    buf_trim(&connection->writing, sent);
    if (connection->is_closing) {
        connection_close_socket(connection);
    } else if (buf_size(&connection->writing) == 0) {
        end_write(connection, 0);
    } else if (!write_later(connection)) {
        connection_break(connection);
    }
}

/* Returns true if the send thread has taken all of `output`. That needs a copy, so large output is
 * not handed over. */
static bool write_in_thread(struct connection *connection, struct buf *output)
{
    struct send_thread *thread = connection->listener->options.send_thread;
    if (thread == NULL || output->capacity > KEEP_SIZE ||
        connection_is_short_of_memory(connection) || connection->listener->is_draining ||
        !send_thread_offer(thread)) {
        return false;
    }
    begin_write(connection, output, buf_size(output));
    connection->is_in_send_thread = true;
    connection->has_moved = true;
    send_thread_add(thread, &(struct send_job){.fd = connection_descriptor(connection),
                                               .bytes = buf_bytes(&connection->writing),
                                               .done = on_sent,
                                               .context = connection});
    return true;
}

/* Returns false if the connection broke. */
static bool write_output(struct connection *connection, struct buf *output)
{
    const struct bytes all = buf_bytes(output);
    if (all.size == 0 || connection->is_writing) {
        return true;
    }
    connection->moved_ms = clock_monotonic_ms(); /* Or it starts to wait now. */
    admission_touch(connection);
    if (write_in_thread(connection, output)) {
        return true;
    }
    /* uv_buf_t has no const; uv_try_write only reads. */
    const uv_buf_t piece = {.base = (char *)(uintptr_t)all.data, .len = all.size};
    const int written = uv_try_write((uv_stream_t *)&connection->socket, &piece, 1);
    if (written < 0 && written != UV_EAGAIN) {
        connection->has_timed_out |= written == UV_ETIMEDOUT;
        return false;
    }
    if (written > 0) {
        connection->has_moved = true;
        connection->listener->stats.output_bytes += (uint64_t)written;
        connection->listener->stats.writes++;
        buf_trim(output, (size_t)written);
    }
    if (buf_size(output) > 0) {
        begin_write(connection, output,
                    buf_size(output) < PIECE_SIZE ? buf_size(output) : PIECE_SIZE);
        return write_later(connection);
    }
    if (output->capacity > KEEP_SIZE) {
        buf_deinit(output);
    }
    return true;
}

/* Like write_output, but through TLS if the connection uses it. Output that the socket does not
 * accept yet stays plaintext, so a slow reader costs no second copy. */
static bool send_output(struct connection *connection, struct buf *output)
{
    struct tls_channel *tls = connection->tls;
    connection->sender.has_replied |= buf_size(output) > 0;
    if (connection->is_gone) {
        connection->moved_ms = buf_size(output) > 0 ? clock_monotonic_ms() : connection->moved_ms;
        buf_deinit(output);
        if (tls != NULL) {
            buf_deinit(&tls->out);
        }
        return true;
    }
    if (tls == NULL) {
        return connection->is_undecided || write_output(connection, output);
    }
    bool has_more = true;
    while (has_more && !connection->is_writing) {
        if ((buf_size(&tls->out) == 0 && !tls_channel_seal(tls, output, SEAL_SIZE)) ||
            !write_output(connection, &tls->out)) {
            return false;
        }
        has_more = tls->is_established && buf_size(output) > 0;
    }
    if (buf_size(output) == 0 && output->capacity > KEEP_SIZE) {
        buf_deinit(output);
    }
    return true;
}

bool connection_send_output(struct connection *connection, struct buf *output)
{
    const struct connection_owner *owner = &connection->listener->options.owner;
    const size_t before = buf_size(output);
    if (before == 0 && connection->tls == NULL && !connection->is_gone) {
        return true;
    }
    const bool is_whole = send_output(connection, output);
    if (owner->sent != NULL) {
        owner->sent(connection->session, before - buf_size(output));
    }
    return is_whole;
}

void connection_write_now(struct connection *connection)
{
    struct buf *output = connection->listener->options.owner.output(connection->session);
    (void)connection_send_output(connection, output); /* The next read reports a failure. */
}

bool connection_has_timed_out(const struct connection *connection)
{
    return connection->has_timed_out;
}

bool connection_is_encrypted(const struct connection *connection)
{
    return connection->tls != NULL;
}

#include "cli/connect/socket.h"

#include "base/err.h"
#include "base/os/clock.h"

#include <errno.h>
#include <poll.h>

#define READ_SIZE ((size_t)64 * 1024)

/* Waits until `fd` is ready for `events` of poll(2); false when the time is up. */
static bool wait_for(int fd, short events, uint64_t until_ms)
{
    for (;;) {
        const uint64_t now_ms = clock_monotonic_ms();
        if (now_ms >= until_ms) {
            return false;
        }
        struct pollfd watched = {.fd = fd, .events = events};
        const int ready = poll(&watched, 1, (int)(until_ms - now_ms));
        if (ready > 0) {
            return true;
        }
        if (ready < 0 && errno != EINTR) {
            return false;
        }
    }
}

int socket_dial(const char *address,
                const struct transport_tls *tls,
                uint64_t until_ms,
                struct transport *out,
                char *error,
                size_t size)
{
    int result = transport_open(out, address, tls, error, size);
    while (result == Q_OK && !out->is_connected) {
        const bool goes_on = wait_for(out->fd, out->awaits_input ? POLLIN : POLLOUT, until_ms)
                                 ? transport_advance(out, error, size)
                                 : transport_try_next(out, ETIMEDOUT, error, size);
        result = goes_on ? Q_OK : Q_EUNAVAILABLE;
    }
    if (result != Q_OK) {
        transport_close(out);
    }
    return result;
}

static ssize_t read_some(struct transport *transport, struct buf *in)
{
    const ssize_t size = transport_read(transport, buf_reserve(in, READ_SIZE), READ_SIZE);
    buf_added(in, size > 0 ? (size_t)size : 0);
    return size;
}

int socket_send(struct transport *transport, struct bytes bytes, struct buf *in, uint64_t until_ms)
{
    while (bytes.size > 0) {
        const ssize_t size = transport_write(transport, bytes);
        if (size == 0 && !wait_for(transport->fd, POLLIN | POLLOUT, until_ms)) {
            return Q_EAGAIN;
        }
        if (size < 0 || (size == 0 && read_some(transport, in) < 0)) {
            return Q_EUNAVAILABLE;
        }
        bytes = bytes_of(bytes.data + size, bytes.size - (size_t)size);
    }
    return Q_OK;
}

int socket_receive(struct transport *transport, struct buf *in, uint64_t until_ms)
{
    for (;;) {
        const ssize_t size = read_some(transport, in);
        if (size != 0) {
            return size > 0 ? Q_OK : Q_EUNAVAILABLE;
        }
        if (!wait_for(transport->fd, POLLIN, until_ms)) {
            return Q_EAGAIN;
        }
    }
}

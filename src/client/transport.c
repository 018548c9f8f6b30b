#include "client/transport.h"

#include "base/err.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

int transport_open(struct transport *transport, const char *address, char *error, size_t size)
{
    *transport = (struct transport){.fd = -1, .address = address};
    char host[NI_MAXHOST];
    const char *colon = strrchr(address, ':');
    if (colon == NULL || colon == address || colon - address >= NI_MAXHOST || colon[1] == '\0') {
        (void)snprintf(error, size, "'%.100s' is not an address HOST:PORT", address);
        return Q_EINVAL;
    }
    const bool has_brackets = address[0] == '[' && colon[-1] == ']';
    (void)snprintf(host, sizeof host, "%.*s", (int)(colon - address - (has_brackets ? 2 : 0)),
                   address + (has_brackets ? 1 : 0));
    struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    int result = getaddrinfo(host, colon + 1, &hints, &transport->addresses);
    if (result == EAI_NONAME) {
        hints.ai_flags = 0;
        result = getaddrinfo(host, colon + 1, &hints, &transport->addresses);
    }
    if (result != 0) {
        transport->addresses = NULL;
        (void)snprintf(error, size, "cannot reach %s: %s", address, gai_strerror(result));
        return Q_EUNAVAILABLE;
    }
    transport->next = transport->addresses;
    return transport_try_next(transport, 0, error, size) ? Q_OK : Q_EUNAVAILABLE;
}

void transport_close(struct transport *transport)
{
    if (transport->fd >= 0) {
        (void)close(transport->fd);
    }
    if (transport->addresses != NULL) {
        freeaddrinfo(transport->addresses);
    }
    *transport = (struct transport){.fd = -1};
}

bool transport_advance(struct transport *transport, char *error, size_t size)
{
    int reason = 0;
    socklen_t reason_size = sizeof reason;
    if (getsockopt(transport->fd, SOL_SOCKET, SO_ERROR, &reason, &reason_size) != 0) {
        reason = errno;
    }
    transport->is_connected = reason == 0;
    return transport->is_connected || transport_try_next(transport, reason, error, size);
}

bool transport_try_next(struct transport *transport, int reason, char *error, size_t size)
{
    while (transport->next != NULL) {
        const struct addrinfo *to = transport->next;
        transport->next = to->ai_next;
        if (transport->fd >= 0) {
            (void)close(transport->fd);
        }
        transport->fd =
            socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, to->ai_protocol);
        if (transport->fd >= 0) {
            const int yes = 1;
            (void)setsockopt(transport->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
            if (connect(transport->fd, to->ai_addr, to->ai_addrlen) == 0 || errno == EINPROGRESS) {
                return true;
            }
        }
        reason = errno;
    }
    (void)snprintf(error, size, "cannot reach %s: %s", transport->address, strerrordesc_np(reason));
    return false;
}

static ssize_t moved(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : result;
}

ssize_t transport_write(struct transport *transport, struct bytes bytes)
{
    return bytes.size > 0 ? moved(send(transport->fd, bytes.data, bytes.size, MSG_NOSIGNAL)) : 0;
}

ssize_t transport_read(struct transport *transport, uint8_t *memory, size_t size)
{
    const ssize_t result = recv(transport->fd, memory, size, 0);
    if (result == 0) {
        errno = 0;
        return -1;
    }
    return moved(result);
}

#include "client/transport.h"

#include "base/err.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

void transport_tls_free(struct transport_tls *tls)
{
    if (tls != NULL) {
        tls->release(tls);
    }
}

bool transport_host(const char *address, char *out_host, size_t size)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL || colon == address || (size_t)(colon - address) >= size ||
        colon[1] == '\0') {
        return false;
    }
    const bool has_brackets = address[0] == '[' && colon[-1] == ']';
    (void)snprintf(out_host, size, "%.*s", (int)(colon - address - (has_brackets ? 2 : 0)),
                   address + (has_brackets ? 1 : 0));
    return true;
}

int transport_open(struct transport *transport,
                   const char *address,
                   const struct transport_tls *tls,
                   char *error,
                   size_t size)
{
    *transport = (struct transport){.fd = -1, .address = address, .tls = tls};
    char host[NI_MAXHOST];
    if (!transport_host(address, host, sizeof host)) {
        (void)snprintf(error, size, "'%.100s' is not an address HOST:PORT", address);
        return Q_EINVAL;
    }
    const char *colon = strrchr(address, ':');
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

static void hang_up(struct transport *transport)
{
    if (transport->stream != NULL) {
        transport->tls->end(transport->stream);
    }
    if (transport->fd >= 0) {
        (void)close(transport->fd);
    }
    transport->stream = NULL;
    transport->awaits_input = false;
}

void transport_close(struct transport *transport)
{
    hang_up(transport);
    if (transport->addresses != NULL) {
        freeaddrinfo(transport->addresses);
    }
    *transport = (struct transport){.fd = -1};
}

bool transport_advance(struct transport *transport, char *error, size_t size)
{
    if (transport->stream != NULL) {
        return transport->tls->handshake(transport, error, size);
    }
    int reason = 0;
    socklen_t reason_size = sizeof reason;
    if (getsockopt(transport->fd, SOL_SOCKET, SO_ERROR, &reason, &reason_size) != 0) {
        reason = errno;
    }
    if (reason == 0 && transport->tls != NULL) {
        return transport->tls->handshake(transport, error, size);
    }
    transport->is_connected = reason == 0;
    return transport->is_connected || transport_try_next(transport, reason, error, size);
}

bool transport_try_next(struct transport *transport, int reason, char *error, size_t size)
{
    while (transport->next != NULL) {
        const struct addrinfo *to = transport->next;
        transport->next = to->ai_next;
        hang_up(transport);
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
    (void)snprintf(error, size, "cannot reach %s: %s", transport->address,
                   transport->stream != NULL ? "no answer to the TLS handshake; does it speak TLS?"
                                             : strerrordesc_np(reason));
    return false;
}

static ssize_t moved(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : result;
}

ssize_t transport_write(struct transport *transport, struct bytes bytes)
{
    if (transport->stream != NULL) {
        return transport->tls->write(transport->stream, bytes);
    }
    return bytes.size > 0 ? moved(send(transport->fd, bytes.data, bytes.size, MSG_NOSIGNAL)) : 0;
}

ssize_t transport_read(struct transport *transport, uint8_t *memory, size_t size)
{
    if (transport->stream != NULL) {
        return transport->tls->read(transport->stream, memory, size);
    }
    const ssize_t result = recv(transport->fd, memory, size, 0);
    if (result == 0) {
        errno = 0;
        return -1;
    }
    return moved(result);
}

const char *transport_failure(const struct transport *transport, int reason)
{
    if (reason == EPROTO && transport->stream != NULL) {
        return transport->tls->error(transport->stream);
    }
    const char *text = reason == 0 ? "it has closed the connection" : strerrordesc_np(reason);
    return text != NULL ? text : "it cannot be reached";
}

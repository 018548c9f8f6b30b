/* Blocking calls on a client/transport, with deadlines: times are those of clock_monotonic_ms. */
#ifndef Q_CLI_CONNECT_SOCKET_H
#define Q_CLI_CONNECT_SOCKET_H

#include "base/os/buf.h"
#include "client/transport.h"

/* Connects to HOST:PORT, with TLS if cli/connect/cli_tls.h says so. Q_OK: the caller calls
 * transport_close; Q_EINVAL, Q_EUNAVAILABLE: `error` says why. */
int socket_dial(
    const char *address, uint64_t until_ms, struct transport *out, char *error, size_t size);
/* The same for a server that is no node: with `tls`, or plain if that is NULL. */
int socket_dial_with(const char *address,
                     const struct transport_tls *tls,
                     uint64_t until_ms,
                     struct transport *out,
                     char *error,
                     size_t size);
/* Sends all of it. A server may wait for its replies to be taken before it reads on, so what comes
 * meanwhile is appended to `in`. Q_OK; Q_EUNAVAILABLE: the connection has failed; Q_EAGAIN: the
 * time is up. */
int socket_send(struct transport *transport, struct bytes bytes, struct buf *in, uint64_t until_ms);
/* Waits until something has been appended to `in`. As socket_send. */
int socket_receive(struct transport *transport, struct buf *in, uint64_t until_ms);

#endif

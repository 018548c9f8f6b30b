/* Blocking connect, send and receive on a transport (client/transport.h). Deadlines are times of
 * clock_monotonic_ms. */
#ifndef Q_CLI_CONNECT_SOCKET_H
#define Q_CLI_CONNECT_SOCKET_H

#include "base/os/buf.h"
#include "client/transport.h"

/* Connects to HOST:PORT with `tls`, or without TLS if that is NULL. After Q_OK the caller must call
 * transport_close. Otherwise returns Q_EINVAL or Q_EUNAVAILABLE, with a message in `error`. */
int socket_dial(const char *address,
                const struct transport_tls *tls,
                uint64_t until_ms,
                struct transport *out,
                char *error,
                size_t size);
/* Sends all of `bytes`. A server may stop reading until its replies are read, so whatever arrives
 * meanwhile is appended to `in`. Returns Q_OK, Q_EUNAVAILABLE if the connection has failed, or
 * Q_EAGAIN on a timeout. */
int socket_send(struct transport *transport, struct bytes bytes, struct buf *in, uint64_t until_ms);
/* Waits until at least one byte has been appended to `in`. The results are as for socket_send. */
int socket_receive(struct transport *transport, struct buf *in, uint64_t until_ms);

#endif

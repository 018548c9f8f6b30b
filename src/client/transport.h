/* A client's TCP or TLS connection to a server. It never blocks, except to look up a host name.
 *
 * libquorate, the subcommands and the load generator open, read and write their connections only
 * through this module. It allocates nothing that can end the process.
 */
#ifndef Q_CLIENT_TRANSPORT_H
#define Q_CLIENT_TRANSPORT_H

#include "base/bytes.h"

#include <sys/types.h>

struct tls_context;
struct tls_stream;
struct transport;

/* The CAs and the certificate for TLS connections. A transport reaches TLS only through these
 * pointers, so a statically linked program that uses none needs no OpenSSL. */
struct transport_tls {
    struct tls_context *context; /* Owned. */
    bool (*handshake)(struct transport *transport, char *error, size_t size);
    ssize_t (*read)(struct tls_stream *stream, uint8_t *memory, size_t size);
    ssize_t (*write)(struct tls_stream *stream, struct bytes bytes);
    const char *(*error)(const struct tls_stream *stream);
    void (*end)(struct tls_stream *stream);
    void (*release)(struct transport_tls *tls);
};

/* The files are as in struct tls_settings. NULL: `error` says why. The caller owns the result. */
struct transport_tls *transport_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size);
/* After the transports that use it are closed. NULL is fine. */
void transport_tls_free(struct transport_tls *tls);

struct transport {
    int fd;            /* For poll and epoll; -1 = none. */
    bool is_connected; /* With TLS: the handshake is done. */
    bool awaits_input; /* The handshake goes on when `fd` is readable, rather than writable. */
    const struct transport_tls *tls; /* Borrowed; NULL = plain. */
    struct tls_stream *stream;       /* Owned; from the start of the handshake on. */
    const char *address;             /* Borrowed until it is connected. */
    struct addrinfo *addresses;      /* Owned. Those that the name has, */
    struct addrinfo *next;           /* ... and the one to try next; NULL = none is left. */
};

/* The host of HOST:PORT, without brackets. False: it is no such address, or does not fit. */
bool transport_host(const char *address, char *out_host, size_t size);

/* Begins to connect to HOST:PORT. Until it is connected, call transport_advance whenever `fd` is
 * ready (see awaits_input). Q_OK; Q_EINVAL, Q_EUNAVAILABLE: `error` says why. In every case the
 * caller calls transport_close. */
int transport_open(struct transport *transport,
                   const char *address,
                   const struct transport_tls *tls,
                   char *error,
                   size_t size);
void transport_close(struct transport *transport);

/* The attempt has gone on, or has failed and the next address is tried, with a new `fd`. False
 * when there is none left, or the TLS handshake has failed. */
bool transport_advance(struct transport *transport, char *error, size_t size);
/* Gives up the address being tried, because of `reason`, an errno. As transport_advance. */
bool transport_try_next(struct transport *transport, int reason, char *error, size_t size);

/* Both return how many bytes they moved, 0 when they would have to wait, or -1 when the connection
 * has failed: errno says why, and is 0 if the server closed it. What a write did not take must be
 * offered again. A read needs room for 64 KiB. */
ssize_t transport_write(struct transport *transport, struct bytes bytes);
ssize_t transport_read(struct transport *transport, uint8_t *memory, size_t size);
/* In words, why a read or a write has failed with that errno. Borrowed. */
const char *transport_failure(const struct transport *transport, int reason);

#endif

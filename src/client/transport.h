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

/* Loads the CA, certificate and key from the files at these paths (see struct tls_settings). On
 * failure returns NULL and fills `error`. The caller owns the result. */
struct transport_tls *transport_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size);
/* Call only after the transports that use `tls` are closed. Accepts NULL. */
void transport_tls_free(struct transport_tls *tls);

struct transport {
    int fd;                          /* For poll and epoll; -1 = none. */
    bool is_connected;               /* With TLS: the handshake is done. */
    bool awaits_input;               /* The handshake needs `fd` readable rather than writable. */
    const struct transport_tls *tls; /* Borrowed; NULL = plain. */
    struct tls_stream *stream;       /* Owned; set when the handshake starts. */
    const char *address;             /* Borrowed until the transport is connected. */
    struct addrinfo *addresses;      /* Owned: the addresses that the name resolves to. */
    struct addrinfo *next;           /* The address to try next; NULL = none is left. */
};

/* Extracts the host of HOST:PORT, without brackets. Returns false if the address is malformed or
 * the host does not fit. */
bool transport_host(const char *address, char *out_host, size_t size);

/* Starts connecting to HOST:PORT. Until `is_connected`, call transport_advance whenever `fd` is
 * ready (see awaits_input). Returns Q_OK, or Q_EINVAL or Q_EUNAVAILABLE with the reason in `error`.
 * The caller must call transport_close in every case. */
int transport_open(struct transport *transport,
                   const char *address,
                   const struct transport_tls *tls,
                   char *error,
                   size_t size);
void transport_close(struct transport *transport);

/* Continues connecting. If the attempt has failed, tries the next address with a new `fd`. Returns
 * false if no address is left or the TLS handshake has failed. */
bool transport_advance(struct transport *transport, char *error, size_t size);
/* Abandons the current address because of `reason`, an errno, and tries the next. Returns as
 * transport_advance does. */
bool transport_try_next(struct transport *transport, int reason, char *error, size_t size);

/* Both return how many bytes they moved, 0 when they would have to wait, or -1 when the connection
 * has failed: errno says why, and is 0 if the server closed it. What a write did not take must be
 * offered again. A read needs room for 64 KiB. */
ssize_t transport_write(struct transport *transport, struct bytes bytes);
ssize_t transport_read(struct transport *transport, uint8_t *memory, size_t size);
/* Returns a borrowed description of why a read or write failed with the errno `reason`. */
const char *transport_failure(const struct transport *transport, int reason);

#endif

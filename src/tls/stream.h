/* One TLS connection, over a non-blocking socket or over functions that move its ciphertext.
 *
 * Nothing blocks, and nothing raises SIGPIPE. A stream belongs to one thread.
 */
#ifndef Q_TLS_STREAM_H
#define Q_TLS_STREAM_H

#include "base/bytes.h"
#include "tls/context.h"

#include <sys/types.h>

/* The first byte that a TLS client sends. No plain protocol of ours begins with it. */
#define TLS_FIRST_BYTE 0x16

struct tls_stream;

enum tls_role {
    TLS_DIAL,             /* Verifies that the server's certificate names the host. */
    TLS_DIAL_NODE,        /* ... and that it is a node certificate. */
    TLS_ACCEPT,           /* Asks for no certificate. */
    TLS_ACCEPT_CERTIFIED, /* Requires a certificate that is valid for a client. */
    TLS_ACCEPT_NODE       /* Requires a node certificate. */
};

enum tls_step { TLS_DONE, TLS_WANTS_READ, TLS_WANTS_WRITE, TLS_FAILED };

/* Both return how many bytes they moved, 0 for "not now", or -1 with errno (0: end of file). */
struct tls_io {
    void *context;
    ssize_t (*read)(void *context, uint8_t *memory, size_t size);
    ssize_t (*write)(void *context, struct bytes bytes);
};

/* `host` is for the dialling roles: a DNS name or an IP address, borrowed during the call. NULL
 * when there is no memory. The caller owns the result: tls_stream_free. */
struct tls_stream *tls_stream_new(struct tls_context *context,
                                  enum tls_role role,
                                  const char *host,
                                  const struct tls_io *io);
/* The same over a socket, which stays the caller's. */
struct tls_stream *tls_stream_new_socket(struct tls_context *context,
                                         enum tls_role role,
                                         const char *host,
                                         int fd);
/* NULL is fine. */
void tls_stream_free(struct tls_stream *stream);

/* Call until it is done; then read and write. In TLS 1.3 a client learns only from its first read
 * that its own certificate was refused. */
enum tls_step tls_stream_handshake(struct tls_stream *stream);

/* Both return as the functions of struct tls_io do; errno is EPROTO for a failure of TLS itself.
 *
 * Over a struct tls_io, a read that returns less than `size` has used up all input. Over a socket,
 * `size` is at least 64 KiB, and no plaintext is left behind that poll(2) would not report. */
ssize_t tls_stream_read(struct tls_stream *stream, uint8_t *memory, size_t size);
/* What was not taken must be offered again, perhaps with more behind it. None of it has reached the
 * other side in a form that it can read. */
ssize_t tls_stream_write(struct tls_stream *stream, struct bytes bytes);
/* Announces the end (close_notify), if that can be written at once. */
void tls_stream_shutdown(struct tls_stream *stream);

/* Whether it has failed or was closed, perhaps behind what the last read returned. */
bool tls_stream_has_ended(const struct tls_stream *stream);
/* ... and whether that was an orderly end by the other side. */
bool tls_stream_was_closed(const struct tls_stream *stream);
/* After a failure: the cause, about the other side ("its certificate ..."). Borrowed. */
const char *tls_stream_error(const struct tls_stream *stream);
/* Whether a newer context accepts the certificate that the other side showed, expired or not. */
bool tls_stream_is_trusted(const struct tls_stream *stream, const struct tls_context *context);

#endif

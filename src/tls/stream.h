/* One TLS connection, over a non-blocking socket or over functions that move its ciphertext.
 *
 * Nothing blocks, and nothing raises SIGPIPE. A stream belongs to one thread.
 */
#ifndef Q_TLS_STREAM_H
#define Q_TLS_STREAM_H

#include "base/bytes.h"
#include "tls/context.h"

#include <sys/types.h>

/* The first byte that a TLS client sends. None of our plain protocols begins with it. */
#define TLS_FIRST_BYTE 0x16

struct tls_stream;

enum tls_role {
    TLS_DIAL,             /* Verifies that the server's certificate names the host. */
    TLS_DIAL_NODE,        /* Also verifies that it is a node certificate. */
    TLS_ACCEPT,           /* Asks for a certificate if there is a CA file, but needs none. */
    TLS_ACCEPT_CERTIFIED, /* Requires a certificate that is valid for a client. */
    TLS_ACCEPT_NODE       /* Requires a node certificate. */
};

enum tls_step { TLS_DONE, TLS_WANTS_READ, TLS_WANTS_WRITE, TLS_FAILED };

/* Both functions return the number of bytes moved, 0 if they would block, or -1 with errno set
 * (errno 0 = end of file). */
struct tls_io {
    void *context;
    ssize_t (*read)(void *context, uint8_t *memory, size_t size);
    ssize_t (*write)(void *context, struct bytes bytes);
};

/* `host` is used by the dialling roles: a DNS name or an IP address, borrowed during the call.
 * Returns NULL if out of memory. Free the result with tls_stream_free. */
struct tls_stream *tls_stream_new(struct tls_context *context,
                                  enum tls_role role,
                                  const char *host,
                                  const struct tls_io *io);
/* Like tls_stream_new, but over a socket. The caller keeps ownership of `fd`. */
struct tls_stream *tls_stream_new_socket(struct tls_context *context,
                                         enum tls_role role,
                                         const char *host,
                                         int fd);
/* `stream` may be NULL. */
void tls_stream_free(struct tls_stream *stream);

/* Call until it returns TLS_DONE, before reading or writing. In TLS 1.3 a client learns that its
 * own certificate was refused only from its first read. */
enum tls_step tls_stream_handshake(struct tls_stream *stream);

/* Reading and writing return the same results as the functions of struct tls_io; errno is EPROTO
 * for a failure of TLS itself.
 *
 * Over a struct tls_io, a read that returns less than `size` has consumed all input. Over a socket,
 * `size` must be at least 64 KiB, and no plaintext stays buffered that poll(2) would not report.
 */
ssize_t tls_stream_read(struct tls_stream *stream, uint8_t *memory, size_t size);
/* Bytes that were not accepted must be passed again, possibly followed by more. None of them has
 * reached the other side in a form that it can decrypt. */
ssize_t tls_stream_write(struct tls_stream *stream, struct bytes bytes);
/* Sends close_notify, if that can be written immediately. */
void tls_stream_shutdown(struct tls_stream *stream);

/* Whether the stream has failed or was closed, possibly after the data that the last read
 * returned. */
bool tls_stream_has_ended(const struct tls_stream *stream);
/* Whether the stream has ended by an orderly close from the other side. */
bool tls_stream_was_closed(const struct tls_stream *stream);
/* After a failure, returns the cause. In the text, "it" is the other side ("its certificate ...").
 * Borrowed. */
const char *tls_stream_error(const struct tls_stream *stream);
/* After the handshake: returns whether the other side has shown a certificate. If that is valid,
 * `out_names` gets its names (certificate_print_names) and *out_fault NULL. Otherwise the names are
 * empty, and *out_fault is a static text that says why. */
bool tls_stream_identify(const struct tls_stream *stream,
                         char *out_names,
                         size_t size,
                         const char **out_fault);
/* Whether a newer context accepts the certificate that the other side showed, ignoring its expiry.
 * True if it showed no valid one, and needed none. */
bool tls_stream_is_trusted(const struct tls_stream *stream, const struct tls_context *context);

#endif

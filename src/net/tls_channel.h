/* TLS for a connection of the event loop: a codec between its socket and its owner.
 *
 * DESIGN
 *
 * The channel does no I/O. The connection reads ciphertext as it would read plaintext, feeds it in,
 * and has all of it decrypted before it returns to the loop, so no plaintext waits where the kernel
 * cannot report it. Output is encrypted at the end of a turn into `out`, and leaves in one write
 * however many records that makes.
 */
#ifndef Q_NET_TLS_CHANNEL_H
#define Q_NET_TLS_CHANNEL_H

#include "base/os/buf.h"
#include "tls/stream.h"

/* A handshake must be done so long after it began, or after the connection if TLS is required. */
#define TLS_HANDSHAKE_MS 5000

/* What all connections of a loop go by. Its owner replaces the context between turns. */
struct tls_policy {
    struct tls_context *context;
    uint64_t generation; /* Changes with the context. */
    bool allows_plain;   /* While a cluster moves to TLS. */
};

struct tls_channel {
    struct tls_stream *stream; /* Owned. */
    struct bytes in;           /* Borrowed: ciphertext that was fed in and is not used up. */
    struct buf out;            /* Owned: ciphertext for the socket. The connection trims it. */
    uint64_t generation;       /* Of the policy that has accepted the other side. */
    bool is_established;
};

/* `host` as for tls_stream_new. The caller owns the result. */
struct tls_channel *tls_channel_new(const struct tls_policy *policy,
                                    enum tls_role role,
                                    const char *host);
/* NULL is fine. */
void tls_channel_free(struct tls_channel *channel);

/* Takes ciphertext, and goes on with the handshake. Once that is done, the caller calls
 * tls_stream_read until it returns less than was asked for. False: the handshake has failed, and
 * `out` may have an alert. */
bool tls_channel_feed(struct tls_channel *channel, struct bytes ciphertext);
/* Moves up to `size_max` bytes from the front of `plaintext` to `out`; nothing during the
 * handshake. False: the stream has failed. */
bool tls_channel_seal(struct tls_channel *channel, struct buf *plaintext, size_t size_max);
/* False when the policy has changed, and no longer accepts the other side's certificate. */
bool tls_channel_revalidate(struct tls_channel *channel, const struct tls_policy *policy);

#endif

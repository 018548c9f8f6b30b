/* TLS for a connection of the event loop: a codec between its socket and its owner.
 *
 * DESIGN
 *
 * The channel does no I/O. The connection reads ciphertext as it would read plaintext, feeds it in,
 * and decrypts all of it before returning to the loop. So no plaintext is left buffered where
 * polling the socket would not reveal it. Output is encrypted into `out` at the end of a turn, and
 * is sent in one write, however many TLS records it takes.
 */
#ifndef Q_NET_TLS_CHANNEL_H
#define Q_NET_TLS_CHANNEL_H

#include "base/os/buf.h"
#include "tls/stream.h"

/* The time limit for a handshake, counted from its start, or from the connect if TLS is
 * required. */
#define TLS_HANDSHAKE_MS 5000

/* The TLS settings of all connections of a loop. The owner may replace the context between
 * turns. */
struct tls_policy {
    struct tls_context *context;
    uint64_t generation; /* Changes with the context. */
    bool allows_plain;   /* Set while a cluster migrates to TLS. */
};

struct tls_channel {
    struct tls_stream *stream; /* Owned. */
    struct bytes in;           /* Borrowed: ciphertext that was fed in and is not consumed yet. */
    struct buf out;            /* Owned: ciphertext for the socket. The connection trims it. */
    uint64_t generation;       /* The policy generation that accepted the other side. */
    bool is_established;
};

/* `host` as for tls_stream_new. The caller owns the result. */
struct tls_channel *tls_channel_new(const struct tls_policy *policy,
                                    enum tls_role role,
                                    const char *host);
/* `channel` may be NULL. */
void tls_channel_free(struct tls_channel *channel);

/* Feeds in ciphertext and continues the handshake. Once the handshake is done, the caller calls
 * tls_stream_read until it returns less than was asked for. Returns false if the handshake failed;
 * `out` may then hold an alert. */
bool tls_channel_feed(struct tls_channel *channel, struct bytes ciphertext);
/* Encrypts up to `size_max` bytes from the start of `plaintext` into `out`, and removes them from
 * `plaintext`. Does nothing during the handshake. Returns false if the stream has failed. */
bool tls_channel_seal(struct tls_channel *channel, struct buf *plaintext, size_t size_max);
/* Returns false if the policy has changed and no longer accepts the other side's certificate. */
bool tls_channel_revalidate(struct tls_channel *channel, const struct tls_policy *policy);

#endif

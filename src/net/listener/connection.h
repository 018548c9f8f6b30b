/* One accepted TCP connection: moves bytes in and out, and decides when to read and when to stop.
 *
 * DESIGN
 *
 * A connection knows nothing about commands. Input is read straight into the owner's buffer. Output
 * is taken from the owner's output buffer and written with uv_try_write at the end of the loop's
 * turn. When the socket is full, a small piece is passed to uv_write, whose callback signals that
 * there is room again. (Passing all the output would lock it in a second buffer, while the owner's
 * buffer could fill up again behind it.)
 *
 * A connection stops reading while its owner is full or its unwritten output is above a limit. So a
 * client that does not read its replies stops being served before it costs much memory, and it is
 * closed when its output has made no progress for a while. The memory of all connections comes out
 * of one budget (base/resources/budget.h); when that is used up, clients that do not read are
 * closed first. Within the budget, the input of a client that writes before it reads is read ahead
 * (net/listener/read_ahead.h).
 *
 * With TLS the bytes pass through a net/tls_channel.h, and the owner sees only plaintext.
 *
 * When the owner asks to close, the close is graceful: the output is written, our side is shut
 * down, and further input is discarded for a moment. A plain close would answer that input with a
 * TCP reset, which would destroy an error message that is still on its way.
 */
#ifndef Q_NET_LISTENER_CONNECTION_H
#define Q_NET_LISTENER_CONNECTION_H

#include "base/bytes.h"
#include "base/os/buf.h"
#include "net/loop.h"

struct connection;
struct listener;

/* The callbacks of the protocol that runs on a listener's connections. `session` is what `opened`
 * returned. */
struct connection_owner {
    void *context;
    /* `peer` is the client's address as text, borrowed. Return NULL to refuse the client, which is
     * then counted and closed. */
    void *(*opened)(void *context, struct connection *connection, const char *peer);
    /* The client has shown a certificate (tls_stream_identify); no input has come yet. May be
     * NULL. */
    void (*certified)(void *session, const char *names, const char *fault);
    /* `reserve` returns room for at least `size` bytes; `added` reports how many bytes were
     * read. */
    uint8_t *(*reserve)(void *session, size_t size);
    void (*added)(void *session, size_t size);
    /* Returns the bytes to write, which the connection trims. NULL if this owner never writes. */
    struct buf *(*output)(void *session);
    /* Reports how many bytes were trimmed from the output. May be NULL. */
    void (*sent)(void *session, size_t size);
    /* Whether the output should wait for more, which will wake the connection. NULL = never. */
    bool (*is_output_early)(void *session);
    /* Returns true to pause reading. */
    bool (*is_full)(void *session);
    /* Continues with held input. Called if the owner was full, after output was written or
     * connection_wake was called. */
    void (*resume)(void *session);
    /* Returns true to close once the output is written. */
    bool (*wants_close)(void *session);
    /* Whether only part of a request has arrived. */
    bool (*is_mid_command)(void *session);
    /* The memory that the session uses for its client. NULL = not counted. */
    size_t (*memory)(void *session);
    /* Whether replies are still pending. The connection waits for them after the client's end of
     * file. */
    bool (*is_busy)(void *session);
    /* The client has stopped sending; it may be waiting for replies, or have gone. If the protocol
     * has bytes that clients ignore, output them: a client that has gone answers with a TCP reset.
     * May be NULL. */
    void (*probe)(void *session);
    /* Answers the next request with `error`. Needed only if the listener has an `overrun` text. */
    void (*refuse_input)(void *session, struct bytes error);
    /* The socket has broken, and all further output is discarded. May be NULL. */
    void (*gone)(void *session);
    /* The connection will end soon: answer long polls now, and announce the end in the last answer.
     * May be NULL. */
    void (*finish)(void *session);
    /* Whether the session waits in a long poll, which `finish` would end. Needed only with
     * overflow_max. */
    bool (*is_polling)(void *session);
    /* Called after `opened` for a connection above the limit, which must end after one request.
     * Needed only with overflow_max. */
    void (*overflowed)(void *session);
    /* Whether the client must log in and has not done so, in which case stricter limits apply. NULL
     * = never. */
    bool (*is_anonymous)(void *session);
    /* The connection is gone. Called once for each session that `opened` returned. */
    void (*closed)(void *session);
};

/* Call when output has appeared or the owner is no longer full, since a reply may come later than
 * its request. Only schedules a flush, and is cheap to repeat. */
void connection_wake(struct connection *connection);
/* Writes the owner's output now, instead of at the end of the turn. Never closes the connection, so
 * the input of a broken connection is still read. */
void connection_write_now(struct connection *connection);
bool connection_is_encrypted(const struct connection *connection);
/* Whether a read or write has failed with a TCP timeout. May be called during `closed`. */
bool connection_has_timed_out(const struct connection *connection);

/* For the listener only: accepts or refuses the client of `fd`. An `fd` of -1 means the next client
 * waiting on the listening socket. */
void connection_accept(struct listener *listener, int fd);
/* Closes immediately. Must not be called from a callback of this connection. */
void connection_close(struct connection *connection);
/* For the listener only: enforces the time limits. */
void connection_check_time(struct connection *connection, uint64_t now_ms);
/* The address that the client connected to; `out` has ADDRESS_TEXT_SIZE_MAX bytes. */
void connection_print_local(const struct connection *connection, char *out);
/* The bytes that have arrived, and wait in the kernel. */
size_t connection_unread_size(const struct connection *connection);
/* For display and socket options only. */
int connection_descriptor(const struct connection *connection);

#endif

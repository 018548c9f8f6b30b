/* One accepted TCP connection: bytes in, bytes out, and the rules of when to read and when to stop.
 *
 * DESIGN
 *
 * A connection knows no command. What arrives is read straight into its owner's buffer; what the
 * owner wants to say stands in the owner's output buffer and is written when the loop's turn ends,
 * by uv_try_write. When the socket takes no more, a small piece goes through uv_write, which tells
 * when there is room again. (All of it there would be a second buffer that nobody may touch: with
 * as much output behind it as in it.)
 *
 * A connection stops reading while its owner is full or its unwritten output passes a limit, so a
 * client that does not read its replies stops being served before it costs memory, and is closed
 * when nothing of its output moved for a while. What all connections hold together comes out of a
 * budget (base/resources/budget.h); when it is used up, those that do not read are closed first.
 * Within the budget, a client that writes before it reads is read ahead
 * (net/listener/read_ahead.h).
 *
 * With TLS the bytes pass through a net/tls_channel.h, and the owner sees only plaintext.
 *
 * Closing by the owner's wish is gentle: the output is written, our side shut down, and what the
 * client still sends is thrown away for a moment. A plain close would answer it with a reset, and
 * the reset would destroy the error message on its way.
 */
#ifndef Q_NET_LISTENER_CONNECTION_H
#define Q_NET_LISTENER_CONNECTION_H

#include "base/bytes.h"
#include "base/os/buf.h"
#include "net/loop.h"

struct connection;
struct listener;

/* Who talks on the connections of a listener. `session` is what `opened` returned. */
struct connection_owner {
    void *context;
    /* `peer` is the client's address as text, borrowed. NULL: refused (counted, closed). */
    void *(*opened)(void *context, struct connection *connection, const char *peer);
    /* Room for at least `size` bytes; `added` tells how many came. */
    uint8_t *(*reserve)(void *session, size_t size);
    void (*added)(void *session, size_t size);
    /* What to write; the connection trims it. NULL: this owner never writes. */
    struct buf *(*output)(void *session);
    /* True: do not read on now. */
    bool (*is_full)(void *session);
    /* Was full, and output left or connection_wake was called: go on with what waits. */
    void (*resume)(void *session);
    /* True: close once the output is written. */
    bool (*wants_close)(void *session);
    /* True: half a request arrived. */
    bool (*is_mid_command)(void *session);
    /* The memory that its client has made it take. NULL: not counted. */
    size_t (*memory)(void *session);
    /* True: replies are still owed. After the client's end of file they are waited for. */
    bool (*is_busy)(void *session);
    /* The client sends no more, and is not read from. It may wait for its replies, or have gone:
     * say what means nothing, if there is such a thing here, and who has gone answers with a
     * reset. NULL: there is no such thing. */
    void (*probe)(void *session);
    /* Answers the next request with `error`. Needed only if the listener has an `overrun` text. */
    void (*refuse_input)(void *session, struct bytes error);
    /* The socket has broken, and all further output is discarded. May be NULL. */
    void (*gone)(void *session);
    /* The connection is to end soon: answer long polls now, and announce the end with the last
     * answer. NULL: there are no such things. */
    void (*finish)(void *session);
    /* Needed with overflow_max only. True: it waits in a long poll, which `finish` would end. */
    bool (*is_polling)(void *session);
    /* Likewise; follows `opened`. It came past the limit, and is to end after one request. */
    void (*overflowed)(void *session);
    /* True: the client has to log in and has not, so stricter limits apply. NULL: never. */
    bool (*is_anonymous)(void *session);
    /* The connection is gone; called once for each `opened` that was not NULL. */
    void (*closed)(void *session);
};

/* A reply may come later than its request: call this when output appeared or the owner is no longer
 * full. Takes note only; cheap to repeat. */
void connection_wake(struct connection *connection);
/* Writes the owner's output now, instead of at the end of the turn. It never closes the connection:
 * the input of a broken one is still read. */
void connection_write_now(struct connection *connection);
bool connection_is_encrypted(const struct connection *connection);
/* Whether a read or write has failed because TCP gave up. It may be asked during `closed`. */
bool connection_has_timed_out(const struct connection *connection);

/* For the listener alone: takes the client of `fd` (-1: the next that waits), or refuses it. */
void connection_accept(struct listener *listener, int fd);
/* Closes at once. Not from a callback of this connection. */
void connection_close(struct connection *connection);
/* For the listener alone: enforces the time limits. */
void connection_check_time(struct connection *connection, uint64_t now_ms);
/* The address that the client connected to; `out` has ADDRESS_TEXT_SIZE_MAX bytes. */
void connection_print_local(const struct connection *connection, char *out);
/* For display and socket options only. */
int connection_descriptor(const struct connection *connection);

#endif

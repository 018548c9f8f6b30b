/* Interleaves a listener's TLS handshakes with requests.
 *
 * A handshake step takes milliseconds of CPU time, so a burst of new clients would block the
 * connected ones for seconds. Handshake input therefore waits in a queue, and each turn of the loop
 * processes it for one time slice. Handshakes that have begun go first, so that no finished work is
 * wasted.
 */
#ifndef Q_NET_LISTENER_HANDSHAKE_QUEUE_H
#define Q_NET_LISTENER_HANDSHAKE_QUEUE_H

#include "base/os/buf.h"
#include "net/loop.h"

struct connection;

/* A listener's connections whose handshake input waits, oldest first. */
struct handshake_queue {
    struct list begun;
    struct list fresh;
    struct loop_work work;
    uint64_t paused_us; /* When the last slice ended. */
};

/* A connection's place in the queue. Zero-initialise. */
struct handshake_step {
    struct list link;
    struct buf input; /* Owned ciphertext; empty unless queued. */
    uint64_t queued_ms;
    uint32_t count; /* Steps that have run. */
};

void handshake_queue_init(struct handshake_queue *queue);
/* Queues a copy of `input`, which must not be empty. Until its step runs, the connection is not
 * read and its time limits are suspended. */
void handshake_queue_add(struct connection *connection, struct bytes input);
/* Does nothing if the connection is not queued. */
void handshake_queue_remove(struct connection *connection);
bool handshake_is_queued(const struct connection *connection);
/* Whether its client has split the handshake into more pieces than any network would. */
bool handshake_is_trickling(const struct connection *connection);

#endif

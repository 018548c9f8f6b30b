/* Lets a listener's TLS handshakes take turns with requests.
 *
 * A handshake step takes milliseconds of CPU time, so a crowd of new clients would block the
 * connected ones for seconds. Handshake input therefore waits in a queue, and each turn of the loop
 * runs a slice of it. Handshakes under way go first, so that no finished work is wasted.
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

/* A connection's place in the queue. Zeroed at first. */
struct handshake_step {
    struct list link;
    struct buf input; /* Owned ciphertext; empty unless it is queued. */
    uint64_t queued_ms;
    uint32_t count; /* Of the steps that have run. */
};

void handshake_queue_init(struct handshake_queue *queue);
/* Copies at least one byte of input. Until its turn the connection is not read, and its time limits
 * do not run. */
void handshake_queue_add(struct connection *connection, struct bytes input);
/* Does nothing if it is not queued. */
void handshake_queue_remove(struct connection *connection);
bool handshake_is_queued(const struct connection *connection);
/* Whether its client has split the handshake into more pieces than any network would. */
bool handshake_is_trickling(const struct connection *connection);

#endif

/* Bytes from one thread to one other, in order, without a lock.
 *
 * The producer appends to a buffer of its own and publishes it once per turn, as a link to a peer
 * writes once per turn. Published batches wait in a small ring; buffers are exchanged, never
 * copied. What waits is bounded: past the bound a message is refused, as a full link refuses it.
 *
 * Waking the other side is left to the caller.
 */
#ifndef Q_NET_MAILBOX_H
#define Q_NET_MAILBOX_H

#include "base/os/buf.h"

#include <stdatomic.h>

/* Turns that the producer may be ahead before its batches grow instead. */
#define MAILBOX_BATCHES 4
/* As the queue of a link. One message may go past it. */
#define MAILBOX_SIZE_MAX ((size_t)64 * 1024 * 1024)

/* Zeroed, it is empty. */
struct mailbox {
    struct buf unpublished;              /* The producer's. */
    struct buf batches[MAILBOX_BATCHES]; /* From `consumed` up to `published`: the consumer's. */
    atomic_size_t published;
    atomic_size_t consumed;
    atomic_size_t size; /* Of the batches. */
};

/* When neither side uses it any more. */
void mailbox_deinit(struct mailbox *mailbox);

/* Producer: where to append a message; NULL when too much waits. */
struct buf *mailbox_begin(struct mailbox *mailbox);
/* Producer: true when a batch was published, and the consumer is to be woken. */
bool mailbox_publish(struct mailbox *mailbox);

/* Consumer: the oldest batch, borrowed until mailbox_consume; empty when there is none. */
struct bytes mailbox_peek(struct mailbox *mailbox);
/* Consumer: is done with it. True when the ring was full: the producer is to be woken, for it may
 * have more to publish. */
bool mailbox_consume(struct mailbox *mailbox);

#endif
